/**
 * The slots of which this node was the master. A cluster client that only lists keys gets no -MOVED, and a scan can be under way
 * when a node returns. Neither would ask the new master. So this node also lists the slots that the client may still expect of it.
 *
 * A client's list need not be one that this node has ever had. It can come from a node with another view, or from before this
 * node's start. And ioredis drops each master whose connection ends, without asking who stands in.
 *
 * In doubt a key is repeated, which does less harm than a missing one.
 */
import type { Clock } from "../../base/clock.ts";
import { SLOTS } from "../../base/hash-slot.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import type { ClientFacts } from "./client.ts";

/** A node that restarts is away for longer. */
const LOOK_MS = 200;
/** Within this time, a client that uses keys is redirected, and its scans end. */
const STALE_MS = 3_600_000;
/** A client scans the masters of one list one after the other, and can ask for a new list meanwhile. */
const SCAN_MS = 300_000;
/** Until then, a new node takes peers that it has not met yet for dead. */
const START_MS = 10_000;

type Asker = Pick<ClientFacts, "connectedTick" | "routedTick">;
type Nodes = readonly { readonly id: string; readonly isSelf: boolean }[];
/** A `SlotRange` of cluster-view.ts. */
type Share = SlotInterval & { readonly members: Nodes; readonly order?: Nodes; readonly away?: Nodes };

export class PastShares {
  /** For each slot, the tick at which it was found to be another node's. */
  #endTicks: Float64Array | null = null;
  #present: readonly SlotInterval[] = [];
  readonly #askedTicks = new WeakMap<Asker, number>();
  readonly #firstAskedTicks = new WeakMap<Asker, number>();
  /** The oldest list that the present scan of a connection may follow. */
  readonly #listTicks = new WeakMap<Asker, number>();
  /** The rank at which a connection's scan continues, if that scan began after its last question for the masters. */
  readonly #informedRanks = new WeakMap<Asker, number>();
  #ranges: readonly Share[] = [];
  /** By member: when it was last seen away. */
  readonly #awayTicks = new Map<string, number>();
  #restartTick = -Infinity;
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

  /** Notes which nodes are away, and returns the shares of this one. */
  observe(ranges: readonly Share[], tick: number): readonly SlotInterval[] {
    this.#ranges = ranges;
    for (const { away = [] } of ranges) for (const { id } of away) this.#awayTicks.set(id, tick);
    return ranges.filter(({ members: [master] }) => master?.isSelf === true);
  }

  /** The last process may have stood in for any member of its groups. */
  onRestarted(tick: number): void {
    this.#restartTick = Math.max(tick, START_MS) + 1;
  }

  /** Another node has named this one to a client as the master of these slots. */
  onNamedFor(shares: readonly SlotInterval[], tick: number): void {
    // A question within the same tick may have come earlier.
    for (const { first, last } of shares) this.#endTicks?.fill(tick + 1, first, last + 1);
    for (const { first, last } of this.#present) this.#endTicks?.fill(Infinity, first, last + 1);
  }

  endTickOf(slot: number): number {
    return this.#endTicks?.[slot] ?? -Infinity;
  }

  onAskedForMasters(client: Asker, tick: number): void {
    this.#look(tick);
    this.#askedTicks.set(client, tick);
    if (!this.#firstAskedTicks.has(client)) this.#firstAskedTicks.set(client, tick);
    this.#listTicks.delete(client);
    this.#informedRanks.delete(client);
  }

  /** A client can notice the end of a node sooner than the next periodic look. */
  onScanBegun(client: Asker, tick: number): void {
    this.#look(tick);
    this.#informedRanks.set(client, 0);
    const [first, last] = [this.#firstAskedTicks.get(client), this.#askedTicks.get(client)];
    if (first !== undefined && last !== undefined)
      this.#listTicks.set(client, Math.max(first, Math.min(last, tick - SCAN_MS)));
  }

  onPage(client: Asker, from: number, next: number): void {
    if (this.#informedRanks.get(client) === from) this.#informedRanks.set(client, next);
  }

  /**
   * For SCAN, which may repeat keys. A pool opens new connections without asking for the masters again. It also continues a
   * scan of an old list on a connection that has asked since.
   */
  scannedBy(client: Asker, present: readonly SlotInterval[], from = 0): readonly SlotInterval[] {
    const { connectedTick, routedTick } = client;
    const askedTick =
      from === 0 || this.#informedRanks.get(client) === from
        ? (this.#listTicks.get(client) ?? this.#askedTicks.get(client))
        : undefined;
    const tick = Math.max(askedTick ?? Math.min(connectedTick, START_MS), routedTick - STALE_MS);
    const hasForgotten = askedTick === undefined && this.#restartTick > tick;
    const orphans = this.#ranges.filter(({ order = [] }) => {
      const place = order.findIndex(({ isSelf }) => isSelf);
      if (place >= 0) return hasForgotten || this.#wereAway(order.slice(0, place), Math.max(tick, START_MS));
      // No node leaves a whole group out of a list. So only a client that has outlasted all its members can lack it.
      return this.#wereAway(order, Math.max(tick, connectedTick, START_MS));
    });
    return this.#since(tick, [...present, ...orphans]);
  }

  #wereAway(nodes: Nodes, sinceTick: number): boolean {
    return nodes.length > 0 && nodes.every(({ id }) => (this.#awayTicks.get(id) ?? sinceTick) > sinceTick);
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
