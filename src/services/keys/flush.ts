/**
 * FLUSHDB and FLUSHALL: removes all keys that existed when the command began, whatever node they were written through.
 *
 * An acknowledged write is in the index of a majority of its group. So all keys are found when a majority of each group
 * removes all keys that it holds. The nodes work in two steps. First each node removes only its share of the keys,
 * which avoids contention. Then each node removes all keys that it still holds.
 */
import { z } from "zod";
import type { Clock } from "../../base/clock.js";
import { slotOfName } from "../../base/hash-slot.js";
import { DATABASES, databaseOf, type Key } from "../../base/key.js";
import type { KnownMap } from "../../node/index.js";
import { CUT_OFF } from "../../replica/loop/requests.js";
import type { KeyService } from "../../replica/service.js";
import type { Admission } from "../common/admission.js";
import { sleep } from "../common/timers.js";
import { KeyRemoval } from "./key-removal.js";
import type { NodeCalls } from "../common/node-calls.js";
import { encodeMessage } from "../common/node-message.js";

/** A node that reports nothing for this long is not waited for. */
const SILENCE_MS = 10_000;

/**
 * A node that has just started first compares its data with its peers. A flush waits this long until a majority of each
 * group is ready.
 */
const MAJORITY_WITHIN_MS = 10_000;
const REPEAT_MS = 100;
/** A node stores the removals of other nodes a few milliseconds late (P13). Its report waits about 40 ms at most. */
const COUNT_EVERY_MS = 2;
const MOST_COUNTS = 20;

/** The request to one node. */
const orderShape = z.object({
  databases: z.array(z.int().nonnegative().lt(DATABASES)).readonly(),
  /** The nodes that share the work; null: remove everything that is left. */
  among: z.array(z.string()).readonly().nullable(),
});
type Order = z.infer<typeof orderShape>;

/** The node's answer. */
const reportShape = z.object({
  /**
   * The groups of which the node has removed all keys that it holds. Groups in which it has lost state are left out.
   */
  groups: z.array(z.number()),
  problem: z.string().nullable(),
  /**
   * Version of the cluster map during the removal. Null: the version changed meanwhile. Nodes of earlier releases omit
   * the field.
   */
  map: z.number().nullish(),
});
type Report = z.infer<typeof reportShape>;

export interface FlushHost {
  readonly service: KeyService;
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly admission: Admission;
  readonly layout: KnownMap;
  readonly nodeId: string;
}

export class Flush {
  readonly #host: FlushHost;
  readonly #closing = new AbortController();
  /** Flushes that have not begun, by their databases. One flush serves all clients that ask for it. */
  readonly #waiting = new Map<string, Promise<string | null>>();
  /** Flushes run one after the other. */
  #latest: Promise<unknown> = Promise.resolve();

  constructor(host: FlushHost) {
    this.#host = host;
    host.calls.serve("flush", orderShape, (order) => this.#remove(order));
  }

  /** Resolves with null, or with why some keys may be left. Keys that are written meanwhile may stay. */
  begin(databases: readonly number[]): Promise<string | null> {
    const name = databases.join();
    const waiting = this.#waiting.get(name);
    if (waiting !== undefined) return waiting;
    const flushed = this.#latest.then(() => {
      this.#waiting.delete(name);
      return this.#run(databases);
    });
    this.#waiting.set(name, flushed);
    this.#latest = flushed;
    return flushed;
  }

  close(): void {
    this.#closing.abort();
  }

  async #run(databases: readonly number[]): Promise<string | null> {
    const { layout, nodeId, service } = this.#host;
    if (service.isCutOff) return `${nodeId}: ${CUT_OFF.code} ${CUT_OFF.message}`;
    const untilMs = this.#host.clock.tick() + MAJORITY_WITHIN_MS;
    const reachable = this.#reachable();
    const shares = await this.#order({ databases, among: reachable }, reachable);
    const problem = shares.get(nodeId)?.problem ?? null;
    if (problem !== null) return `${nodeId}: ${problem}`;
    for (;;) {
      const map = layout.routesVersion;
      const reports = await this.#order({ databases, among: null }, this.#reachable());
      const missing = this.#missing(reports, map);
      const isFinal =
        this.#host.clock.tick() > untilMs || [...reports.values()].some((report) => report.problem !== null);
      if (missing === null || isFinal) return missing;
      await sleep(this.#host.clock, REPEAT_MS);
    }
  }

  #reachable(): string[] {
    const { layout, service } = this.#host;
    return layout.memberIds.filter((id) => service.isReachable(id));
  }

  /** Sends the order to the nodes, and carries it out on this node, too. */
  async #order(order: Order, nodes: readonly string[]): Promise<ReadonlyMap<string, Report>> {
    const { nodeId, calls } = this.#host;
    const others = nodes.filter((id) => id !== nodeId);
    const [own, reports] = await Promise.all([
      this.#remove(order),
      calls.query("flush", others, encodeMessage(order), reportShape, SILENCE_MS),
    ]);
    return new Map([[nodeId, own], ...reports]);
  }

  /** Why some keys may be left: a group of which no majority has removed its keys, or slots that have moved meanwhile. */
  #missing(reports: ReadonlyMap<string, Report>, map: number): string | null {
    const { layout } = this.#host;
    const holders = new Set(layout.ranges.map(({ group }) => group));
    for (const { number, members } of layout.groups.filter((group) => holders.has(group.number))) {
      const complete = members.filter((id) => reports.get(id)?.groups.includes(number) === true);
      if (complete.length * 2 > members.length) continue;
      const [without] = members.filter((id) => !complete.includes(id));
      const problem = reports.get(without ?? "")?.problem ?? "no answer, or not all data yet";
      return `${without ?? "a node"}: ${problem}`;
    }
    const isSame = layout.routesVersion === map && [...reports.values()].every((report) => report.map === map);
    return isSame || !layout.hasAddedGroups ? null : "slots were moved meanwhile: repeat the command";
  }

  async #remove({ databases, among }: Order): Promise<Report> {
    const { service, admission, layout, nodeId } = this.#host;
    const version = layout.routesVersion;
    const before = this.#completeGroups();
    const owners = among === null ? null : ownersOf(layout, among);
    const isWanted = (key: Key): boolean =>
      databases.includes(databaseOf(key)) && (owners === null || owners[slotOfName(key)] === nodeId);
    const problem = await new KeyRemoval(service, admission, this.#host.clock, this.#closing.signal).removeAll(
      isWanted,
    );
    if (among === null && problem === null) await this.#untilUncounted(databases);
    const after = this.#completeGroups();
    const groups = problem === null ? before.filter((group) => after.includes(group)) : [];
    return { groups, problem, map: layout.routesVersion === version ? version : null };
  }

  /** Waits until DBSIZE counts no key. The wait is limited, because clients may write new keys meanwhile. */
  async #untilUncounted(databases: readonly number[]): Promise<void> {
    const { service } = this.#host;
    const hasKeys = (database: number): boolean =>
      service.countKeys() > 0 && service.countBySlot(database).some((keys) => keys > 0);
    for (let counts = 0; counts < MOST_COUNTS && !this.#closing.signal.aborted && databases.some(hasKeys); counts++) {
      await sleep(this.#host.clock, COUNT_EVERY_MS);
    }
  }

  /**
   * The groups in which this node still stores every vote that it has cast: it has lost no state, or has restored it.
   */
  #completeGroups(): number[] {
    const { service, layout, nodeId } = this.#host;
    const own = layout.groupsWith(nodeId).map(({ number }) => number);
    return service
      .groupStats()
      .filter(({ stats }) => stats.state === "serving" && stats.mode === "voter" && !stats.restoring && !stats.lossOpen)
      .map(({ group }) => group)
      .filter((group) => own.includes(group));
  }
}

/** For each slot, the node that removes the slot's keys in the first step. */
function ownersOf(layout: KnownMap, among: readonly string[]): (string | undefined)[] {
  return layout.bySlot.map(({ members }, slot) => {
    const sharing = members.filter((id) => among.includes(id));
    return sharing[slot % Math.max(1, sharing.length)];
  });
}
