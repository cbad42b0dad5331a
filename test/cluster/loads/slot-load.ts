// Clients that know the slots. Each request goes to the node that is listed first, and the result of each first attempt
// is recorded.
import { SLOTS, slotOfKey } from "../../../src/base/hash-slot.ts";
import type { Cluster } from "../../support/cluster.mjs";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import { RespFailure } from "../../support/resp.mjs";
import { holdersBySlot as listed } from "../../support/slot-holders.mjs";
import { Load, REPLY_MS, type Sent } from "./load.ts";

export const CALLERS = 24;

export interface FirstFailure {
  readonly node: number;
  readonly why: string;
}

export { listed };

/**
 * The nodes of each slot, as soon as all nodes are first for equal shares. A node that has just started, or whose last flushes were slow,
 * is listed later. So clients write meanwhile.
 */
export async function listedEvenly(cluster: Cluster, through: number): Promise<number[][]> {
  let bySlot = await listed(cluster, through);
  const load = new SlotLoad(cluster, bySlot, -1, cluster.nodes.length).start();
  const shareOf = (node: number): number => bySlot.filter(([first]) => first === node).length / SLOTS;
  try {
    await until("each node is listed first for its share", async () => {
      bySlot = await listed(cluster, through);
      return cluster.nodes.every((_, node) => shareOf(node) > 0.9 / cluster.nodes.length);
    });
  } finally {
    await load.stop();
  }
  return bySlot;
}

/** Clients that wait for each reply, with keys of their own. */
export class SlotLoad extends Load {
  readonly acknowledged = new Map<string, string>();
  readonly failures: FirstFailure[] = [];
  /** First attempts on keys whose first node is the watched one, counted by the node that answered. */
  readonly takenOver = new Map<number, number>();
  firstAttempts = 0;
  readonly bySlot: readonly (readonly number[])[];
  readonly #watched: number;
  /** Nodes that have ended or refused a connection. Clients use the next one instead. */
  readonly #gone = new Set<number>();
  /** Counts over all loads, so that no write can hide the loss of an earlier one. */
  static #serial = 0;

  constructor(cluster: Cluster, bySlot: readonly (readonly number[])[], watched = -1, callers = CALLERS) {
    super(cluster, callers);
    this.bySlot = bySlot;
    this.#watched = watched;
  }

  protected async send(caller: number): Promise<Sent> {
    const key = `key:${SlotLoad.#serial++}`;
    const order = this.bySlot[slotOfKey(Buffer.from(key))] ?? [];
    let isFirst = true;
    for (const node of order.filter((one) => !this.#gone.has(one))) {
      const client = await this.connection(caller, node);
      const why = client === null ? "lost" : await set(client, key);
      if (why === "lost") this.#gone.add(node);
      if (client === null) continue;
      if (isFirst) this.#noteFirstAttempt(order, node, why);
      isFirst = false;
      if (why !== null) continue;
      this.acknowledged.set(key, `value of ${key}`);
      return { node, isWrite: true };
    }
    if (isFirst) this.#noteFirstAttempt(order, -1, "no node left");
    return null;
  }

  #noteFirstAttempt(order: readonly number[], node: number, why: string | null): void {
    this.firstAttempts++;
    if (order[0] === this.#watched) this.takenOver.set(node, (this.takenOver.get(node) ?? 0) + 1);
    if (why !== null) this.failures.push({ node, why });
  }
}

/** Null: the write was acknowledged. Else the reason why not. */
async function set(client: RespClient, key: string): Promise<string | null> {
  const answer = await client.call(["SET", key, `value of ${key}`], REPLY_MS);
  if (answer.status !== "reply") return answer.status;
  return answer.value instanceof RespFailure ? answer.value.message : null;
}

const AT_ONCE = 1000;

/** Calls `step` for all items, many at a time. */
export async function each<Item>(items: Iterable<Item>, step: (item: Item) => Promise<void>): Promise<void> {
  const left = items[Symbol.iterator]();
  const callers = Array.from({ length: AT_ONCE }, async () => {
    for (let next = left.next(); next.done !== true; next = left.next()) await step(next.value);
  });
  await Promise.all(callers);
}

/** Above this number, each key is read through one node only. */
const FEW_KEYS = 100_000;

/** The keys whose value differs from the acknowledged one, read through each running node of their group. */
export async function lost(
  cluster: Cluster,
  bySlot: readonly (readonly number[])[],
  expected: ReadonlyMap<string, string>,
) {
  const clients = new Map<number, RespClient>();
  for (const [i, node] of cluster.nodes.entries()) if (node.alive) clients.set(i, await node.connect());
  const wrong: string[] = [];
  const check = async (key: string, value: string): Promise<void> => {
    const all = bySlot[slotOfKey(Buffer.from(key))] ?? [];
    const running = all.filter((node) => clients.has(node));
    const nodes = expected.size > FEW_KEYS ? running.slice(key.length % running.length).slice(0, 1) : running;
    for (const node of nodes) {
      const found = await clients.get(node)?.readInTime("GET", key);
      if (found !== undefined && found !== value)
        wrong.push(`${key} through n${String(node + 1)}: ${JSON.stringify(found)}`);
    }
  };
  await each(expected, ([key, value]) => check(key, value));
  for (const client of clients.values()) client.close();
  return wrong.slice(0, 5);
}
