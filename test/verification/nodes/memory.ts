/**
 * The profile "memory" of `npm run sim`: long names fill the memory of one node, of a majority or of all, under faults and
 * beside the usual clients, whose histories are checked. No node passes its limit, and a read agrees with the reply to
 * each write. At last all names are deleted, and every node must take writes again by itself (D37).
 * Other seeds run backlog.ts.
 */
import { type Key, userKey } from "../../../src/base/key.ts";
import { Space } from "../../../src/paxos/space/space.ts";
import { DEFAULT_REPAIR } from "../../../src/replica/common/options.ts";
import { usualKeyLimitBytes } from "../../../src/storage/memory-limit.ts";
import type { Operation, WriteOutcome } from "../../../src/values/operation.ts";
import { oneOf } from "../draw.ts";
import { around } from "../swarm/mutants/replaced.ts";
import { KeyWorkload } from "./keys.ts";
import { type Client, HEALTHY, type NodesPlan, type Profile, type Workload, type World } from "./profile.ts";
import { BACKLOG_COUNTS, BacklogWorkload } from "./backlog.ts";
import { REQUEST_MS } from "../../../src/sim/nodes.ts";

const LIMIT_BYTES = 2 << 20;
const NAME_BYTES = 3800;
/** For each three nodes. They would take one and a half times the memory for keys. */
const NAMES = Math.ceil((1.5 * usualKeyLimitBytes(LIMIT_BYTES)) / 4096);
const PAUSE_US = 100_000;
const SET: Operation = {
  kind: "set",
  value: Uint8Array.of(1),
  condition: { kind: "none" },
  expiryMs: 0,
  returnOld: false,
};

const TUNING = { collection: {}, repair: { ...DEFAULT_REPAIR, verifySeconds: 2 } };

/**
 * A node that catches up must not pass half its margin between two measurements. The usual rate ensures that for real limits
 * and names. Here, it would take the whole margin with 50 keys.
 */
const CATCH_UP_KEYS_PER_SECOND = 200;

/** The records of collections alone would take the reserve of LIMIT_BYTES. */
export function backlogIn(limitedNodes: number): Partial<NodesPlan> {
  const firstMemories = new Array<number>(limitedNodes).fill(4 * LIMIT_BYTES);
  const disks = { capacityBytes: 64 << 20, extentBytes: 1 << 20 };
  return { ...HEALTHY, ...disks, hasBacklog: true, firstMemories, tuning: { ...TUNING, requestMs: REQUEST_MS } };
}

const ignore = (): void => undefined;

class MemoryWorkload implements Workload {
  readonly #world: World;
  readonly #usual: KeyWorkload;
  /** The names that are not deleted yet. Null: nobody knows whether the key exists. */
  readonly #names = new Map<Key, boolean | null>();

  constructor(world: World) {
    this.#world = world;
    this.#usual = new KeyWorkload(world);
  }

  next(client: Client): void {
    const { random, plan } = this.#world;
    this.#checkLimits();
    if (this.#names.size >= NAMES * Math.ceil(plan.nodes / 3) || random.chance(0.3)) return this.#usual.next(client);
    const key = userKey(`${this.#names.size}:`.padEnd(NAME_BYTES, "k"));
    this.#names.set(key, null);
    const onWrite = (_tag: number, outcome: WriteOutcome): void => {
      if (outcome.status !== "unknown") this.#names.set(key, outcome.status === "ok");
      if (outcome.status === "not-applied" && outcome.code === "OOM")
        this.#world.count(outcome.message.includes("this node") ? "OOM" : "OOM at peers");
      if (outcome.status === "ok" && this.#fullNodes().length > 0) this.#world.count("write beside a full node");
      client.done(outcome.status === "ok");
    };
    client.node.write(key, SET, { onRead: ignore, onWrite }, 0);
  }

  #checkLimits(): void {
    for (const { id, process } of this.#world.cluster.hosts) {
      if (!process?.store || process.store.memory.level !== "full") continue;
      const { keyBytes } = process.store.stats();
      if (process.store.memory.openShare < 1) this.#world.count("closed hash ranges");
      if (keyBytes > LIMIT_BYTES / 2) this.#world.report("memory", `the keys of ${id} take ${keyBytes} bytes`);
    }
  }

  #fullNodes(): string[] {
    return this.#world.cluster.hosts
      .filter(({ process }) => process?.store?.memory.level === "full")
      .map(({ id }) => id);
  }

  /** The first member has a limit in every plan, so the reads and deletions go through a full node. */
  finish(client: Client): void {
    const [name] = this.#names;
    if (name !== undefined) this.#readAndDelete(client, ...name);
    else if (this.#fullNodes().length === 0) this.#usual.finish(client);
    else this.#world.cluster.time.after(PAUSE_US, () => client.done(false));
  }

  #readAndDelete(client: Client, key: Key, exists: boolean | null): void {
    const sink: Parameters<Client["node"]["read"]>[1] = {
      onRead: (_tag, outcome) => {
        if (outcome.status !== "ok") return client.done(false);
        if (outcome.found !== (exists ?? outcome.found))
          this.#world.report("memory", `${key.slice(0, 8)} is ${exists === true ? "lost" : "there after a refusal"}`);
        this.#names.set(key, null);
        client.node.write(key, { kind: "delete" }, sink, 0);
      },
      onWrite: (_tag, { status }) => {
        if (status !== "ok" && status !== "failed") return client.done(false);
        this.#names.delete(key);
        this.finish(client);
      },
    };
    client.node.read(key, sink, 0);
  }

  check(): void {
    this.#usual.check();
  }
}

export const MEMORY: Profile = {
  name: "memory",
  plan: (random) => {
    const [nodes, limited] = oneOf(random, [
      [1, 1],
      [3, 1],
      [3, 2],
      [3, 3],
      [6, 1],
      [6, 6],
      [3, 1],
    ] as const);
    return {
      nodes,
      firstMemories: new Array<number>(limited).fill(LIMIT_BYTES),
      changes: [],
      faults: (["kill", "pause", "partition", "clog", "slow-disk"] as const).filter(() => random.chance(0.4)),
      faultEveryMs: 800,
      faultyMs: nodes > 3 ? 7000 : 4000,
      clients: 6,
      thinkMs: 30,
      patienceMs: 180_000,
      tuning: { ...TUNING, repair: { ...TUNING.repair, keysPerSecond: CATCH_UP_KEYS_PER_SECOND } },
      ...(random.chance(0.4) && backlogIn(limited)),
    };
  },
  workload: (world) => new (world.plan.hasBacklog === true ? BacklogWorkload : MemoryWorkload)(world),
  mustOccur: [
    "OOM",
    "OOM at peers",
    "write beside a full node",
    "closed hash ranges",
    "expired key beside a dead node",
    ...BACKLOG_COUNTS,
  ],
  mutants: [
    {
      name: "full-node-takes-all-keys",
      rule: "D37",
      plan: { nodes: 3, firstMemories: [LIMIT_BYTES], faults: [], hasBacklog: false, faultyMs: 4000 },
      apply: around(Space, "takeKeyMemory", () => true),
    },
  ],
};
