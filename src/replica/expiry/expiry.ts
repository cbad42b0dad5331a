/**
 * Removes expired values in the background (P25). Every second, the store names the keys whose expiry times have
 * passed. The leader of a key's next position proposes the tombstone, because the leader needs only one round. If the
 * leader does not, the other replicas step in one after the other.
 *
 * The pace follows the clients, because everything that they write may expire. So the node proposes tombstones at the
 * recent rate of its clients' writes, plus BASE_RATE.
 */
import type { Key } from "../../base/key.js";
import { expiryTimeOf, headOf, isPinned } from "../../codec/record.js";
import type { ReplicaId } from "../../paxos/ballot.js";
import { isSuspected } from "../../paxos/context.js";
import { type Cursor, DIGEST_BUCKETS, MAX_DUE_SECOND, type Store } from "../../storage/store.js";
import type { ReplySink } from "../../values/keys.js";
import type { ExpiryHost } from "./host.js";
import { ExpiryUpgrade } from "./upgrade.js";

/** Number of headers that the store examines in one call of `beat`. That takes about a tenth of a millisecond. */
const HEADERS_PER_BEAT = 2048;
/** Tombstones per second on top of the clients' rate. */
const BASE_RATE = 1000;
/** The rate of tombstones is multiplied by this while no client waits, or while the store is out of space. */
const FREE_FACTOR = 8;
/**
 * The remembered rate of the clients' writes halves in this time. The time is long, because values can expire long
 * after they were written.
 */
const RATE_HALF_LIFE_TICKS = 600_000;
const RATE_SAMPLE_TICKS = 1000;
/**
 * Number of tombstones that are proposed together. So they share flushes, and the disks are free for clients in
 * between. All nodes search at the beginning of a second, so they flush at the same time.
 */
const BURST = 64;
const MAX_IN_FLIGHT = 256;
/** A replica waits this long for each replica that has its turn earlier, before it removes a value itself. */
const STAGGER_SECONDS = 10;
/** When a walk has seen this many expired values, they are a fair sample of those in the rest of the store. */
const SAMPLE_KEYS = 1000;

export class Expiry implements ReplySink {
  readonly #host: ExpiryHost;
  readonly #upgrade: ExpiryUpgrade;
  /** Where this replica begins its walk over the keys. Each replica begins elsewhere, and wraps around at the end. */
  readonly #ownPlace: bigint;
  #cursors: Cursor[] = [];
  /** The walk looks for expiry times at or before this second. */
  #second = 0;
  readonly #found: Key[] = [];
  #inFlight = 0;
  #seen = 0;
  #waiting = 0;
  /** How many tombstones may be proposed now. */
  #allowance = 0;
  #tick: number;
  readonly #startedTick: number;
  /** Writes of clients per second: the highest recent rate, which decays. */
  #writeRate = 0;
  #sampledTick: number;
  #sampledWrites = 0;

  constructor(host: ExpiryHost) {
    this.#host = host;
    this.#upgrade = new ExpiryUpgrade(host);
    const { context, store } = host;
    this.#ownPlace = store.placeOfBucket(Math.floor((context.self * DIGEST_BUCKETS) / context.replicas));
    this.#tick = context.tick;
    this.#startedTick = context.tick;
    this.#sampledTick = context.tick;
  }

  /** Expired values that the last complete walk found. During a long walk, an estimate of all that it will find. */
  get waiting(): number {
    return this.#waiting;
  }

  /** True during a walk over the keys. A walk advances only with `beat`. */
  get isWalking(): boolean {
    return this.#cursors.length > 0 || this.#found.length > 0 || this.#upgrade.isWalking;
  }

  /** True while expired values wait. Their removal would take minutes with the beats of a resting node. */
  get needsBeats(): boolean {
    return this.#waiting > 0 || this.#seen > 0;
  }

  /** Runs while the node serves. `hasPressure`: clients wait longer than usual. */
  beat(hasPressure: boolean): void {
    const { context, store, turns } = this.#host;
    this.#fill(hasPressure);
    if (turns.slots.isEmpty || !context.mayVote || !context.storeWorks) {
      this.#waiting = this.#seen = 0; // this replica removes nothing, so its counts would never fall
      return;
    }
    this.#upgrade.beat(hasPressure);
    if (this.#found.length < BURST) this.#walk(store);
    const count = Math.min(this.#found.length, BURST, MAX_IN_FLIGHT - this.#inFlight);
    const isComplete = this.#cursors.length === 0 || this.#found.length >= BURST;
    if (!isComplete || this.#allowance < count) return;
    this.#allowance -= count;
    for (const key of this.#found.splice(0, count)) this.#expire(key);
  }

  #fill(hasPressure: boolean): void {
    const { context, clients } = this.#host;
    this.#sampleWrites();
    const ticks = Math.max(0, context.tick - this.#tick);
    this.#tick = context.tick;
    const isFree = context.diskFull || (clients.waiting === this.#inFlight && !hasPressure);
    const rate = (BASE_RATE + this.#writeRate) * (isFree ? FREE_FACTOR : 1);
    this.#allowance = Math.min(BURST * (isFree ? FREE_FACTOR : 1), this.#allowance + (ticks * rate) / 1000);
  }

  #sampleWrites(): void {
    const { context, counters } = this.#host;
    const ticks = context.tick - this.#sampledTick;
    if (ticks < RATE_SAMPLE_TICKS) return;
    const rate = ((counters.writes - this.#sampledWrites) * 1000) / ticks;
    this.#writeRate = Math.max(rate, this.#writeRate * 2 ** (-ticks / RATE_HALF_LIFE_TICKS));
    this.#sampledTick = context.tick;
    this.#sampledWrites = counters.writes;
  }

  /** Looks for more keys. The next walk begins when all keys of the last one are done. */
  #walk(store: Store): void {
    const { slots } = this.#host.turns;
    const cursor = this.#cursors[0] ?? (this.#found.length === 0 ? this.#beginWalk(store) : null);
    if (cursor === null) return;
    store.iterateDue(cursor, HEADERS_PER_BEAT, this.#second, (key, _position, header) => {
      if (!slots.isOpen(key) || isPinned(header)) return;
      this.#seen++;
      if (this.#isDueHere(header)) this.#found.push(key);
    });
    if (cursor.done) this.#cursors.shift();
    if (this.#cursors.length === 0) this.#waiting = this.#seen;
    else if (!cursor.done) this.#estimateWaiting(store, cursor);
  }

  /**
   * A walk waits for its tombstones, so it takes many minutes if millions of values expire at once. Collections can
   * forget them much sooner (F12), but must know that there are many (F16). Keys are spread evenly by their hashes.
   */
  #estimateWaiting(store: Store, cursor: Cursor): void {
    const all = Number(store.placeOfBucket(DIGEST_BUCKETS) - store.placeOfBucket(0));
    const walked = (Number(cursor.position - this.#ownPlace) + all) % all;
    if (walked === 0) return;
    const estimate = Math.round((Math.max(this.#seen, SAMPLE_KEYS) * all) / walked);
    this.#waiting = this.#seen >= SAMPLE_KEYS ? estimate : Math.min(this.#waiting, estimate);
  }

  #beginWalk(store: Store): Cursor | null {
    const second = Math.min(Math.floor(this.#host.context.wallMs / 1000), MAX_DUE_SECOND);
    if (second === this.#second) return null;
    this.#second = second;
    this.#seen = 0;
    this.#cursors = [store.beginIteration(this.#ownPlace)];
    if (this.#host.context.self > 0) this.#cursors.push(store.beginIteration(0n, this.#ownPlace));
    return this.#cursors[0] ?? null;
  }

  /** True for the leader, and for each further replica if those before it did not remove the value in time. */
  #isDueHere(header: Uint8Array): boolean {
    const { context } = this.#host;
    const leader = headOf(header, context.replicas)?.leader ?? 0;
    const before = this.#replicasBefore(leader);
    if (before === 0) return true;
    const overdue = this.#second - (expiryTimeOf(header) ?? 0);
    const started = (context.tick - this.#startedTick) / 1000;
    return Math.min(overdue, started) >= before * STAGGER_SECONDS;
  }

  /** Number of reachable replicas whose turn comes before this one's. The turns begin at the leader. */
  #replicasBefore(leader: ReplicaId): number {
    const { context } = this.#host;
    let count = 0;
    for (let replica = leader; replica !== context.self; replica = (replica + 1) % context.replicas) {
      if (!isSuspected(context, replica)) count++;
    }
    return count;
  }

  #expire(key: Key): void {
    if (this.#host.clients.isFull) return;
    this.#inFlight++;
    this.#host.requests.expire(key, this, 0);
  }

  onWrite(): void {
    this.#inFlight--;
  }

  /** Called only when the node stops. */
  onRead(): void {
    this.#inFlight--;
  }
}
