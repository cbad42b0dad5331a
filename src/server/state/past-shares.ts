/**
 * The slots of which this node was the master. A cluster client that only lists keys gets no -MOVED, and a scan can be under way
 * when a node returns. Neither would ask the new master. So this node also lists the slots that the client may still expect of it.
 * In doubt a key is repeated, which does less harm than a missing one.
 */
import type { Clock } from "../../base/clock.js";
import { SLOTS } from "../../base/hash-slot.js";
import type { SlotInterval } from "../../map/cluster-map.js";
import type { ClientFacts } from "./client.js";

/** A node that restarts is away for longer. */
const LOOK_MS = 200;
/** Within this time, a client that uses keys is redirected, and its scans end. */
const STALE_MS = 3_600_000;
/** Until then, a new node takes peers that it has not met yet for dead. */
const START_MS = 10_000;

type Asker = Pick<ClientFacts, "connectedTick" | "routedTick">;

export class PastShares {
  /** For each slot, the tick at which it was found to be another node's. */
  #endTicks: Float64Array | null = null;
  #present: readonly SlotInterval[] = [];
  readonly #askedTicks = new WeakMap<Asker, number>();
  #ownShares: () => readonly SlotInterval[] = () => [];

  /** `before`: the slots that the node has listed so far. Only the first call has an effect. */
  watch(clock: Clock, ownShares: () => readonly SlotInterval[], before: readonly SlotInterval[] = []): void {
    if (this.#endTicks !== null) return;
    this.#endTicks = new Float64Array(SLOTS).fill(-Infinity);
    this.#present = before;
    this.#ownShares = ownShares;
    const look = (): void => {
      this.#look(clock.tick());
      clock.after(LOOK_MS, look);
    };
    look();
  }

  #look(tick: number): void {
    for (const { first, last } of this.#present) this.#endTicks?.fill(tick, first, last + 1);
    this.#present = this.#ownShares();
    for (const { first, last } of this.#present) this.#endTicks?.fill(Infinity, first, last + 1);
  }

  endTickOf(slot: number): number {
    return this.#endTicks?.[slot] ?? -Infinity;
  }

  onAskedForMasters(client: Asker, tick: number): void {
    this.#look(tick);
    this.#askedTicks.set(client, tick);
  }

  /** For SCAN, which may repeat keys. A pool opens new connections without asking for the masters again. */
  scannedBy(client: Asker, present: readonly SlotInterval[]): readonly SlotInterval[] {
    const { connectedTick, routedTick } = client;
    const askedTick = this.#askedTicks.get(client) ?? Math.min(connectedTick, START_MS);
    return this.#since(Math.max(askedTick, routedTick - STALE_MS), present);
  }

  /** For KEYS, which should not repeat keys. So it covers only a connection that has had no chance of a -MOVED. */
  listedFor(client: Asker, present: readonly SlotInterval[]): readonly SlotInterval[] {
    return this.#since(Math.max(this.#askedTicks.get(client) ?? 0, client.routedTick), present);
  }

  /** `present` and the shares that have ended after `tick`, ascending and without overlaps. */
  #since(tick: number, present: readonly SlotInterval[]): readonly SlotInterval[] {
    const ends = this.#endTicks;
    if (ends === null) return present;
    const all = [...present];
    for (let first = 0, slot = 0; slot <= SLOTS; slot++) {
      if (slot < SLOTS && (ends[slot] ?? tick) > tick) continue;
      if (slot > first) all.push({ first, last: slot - 1 });
      first = slot + 1;
    }
    const joined: SlotInterval[] = [];
    for (const { first, last } of all.sort((a, b) => a.first - b.first)) {
      const next = (joined.at(-1)?.last ?? -1) + 1;
      if (last >= next) joined.push({ first: Math.max(first, next), last });
    }
    return joined;
  }
}
