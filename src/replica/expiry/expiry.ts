/**
 * Removes expired values in the background (P25). Every second, the store names the keys whose expiry times have
 * passed. The leader of a key's next position proposes the tombstone, because the leader needs only one round. If the
 * leader does not, the other replicas step in one after the other.
 *
 * If many values expire at once, collections forget them, without a round of Paxos for each (F12). This file then only
 * counts them, and removes those that may have pages.
 */
import type { Key } from "../../base/key.ts";
import { CLASS_PAGE, expiryTimeOf, headOf, isPinned, kindOf } from "../../codec/record.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { isAside, isSuspected } from "../../paxos/context.ts";
import { type Cursor, DIGEST_BUCKETS, MAX_DUE_SECOND, type Store } from "../../storage/store.ts";
import type { ReplySink } from "../../values/keys.ts";
import type { ExpiryHost } from "./host.ts";
import { ExpiryUpgrade } from "./upgrade.ts";
import type { DebtReport } from "../../base/debt.ts";
import { estimateExpired } from "./census.ts";

/** Number of headers that the store examines in one call of `beat`. That takes about a tenth of a millisecond. */
const HEADERS_PER_BEAT = 2048;
/** The estimate for a tombstone, at all replicas together (B5). */
const TOMBSTONE_US = 150;
/** See DebtReport. */
const MOST_GROWTH = 250_000;
/** The pause between two walks that only look for values with pages. */
const PAGES_PAUSE_SECONDS = 15;
/**
 * Number of tombstones that are proposed together. So they share flushes, and the disks are free for clients in
 * between. All nodes search at the beginning of a second, so they flush at the same time.
 */
const BURST = 64;
const LEAST_BURST = 16;
const MAX_IN_FLIGHT = 256;
/** A replica waits this long for each replica that has its turn earlier, before it removes a value itself. */
const STAGGER_SECONDS = 10;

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
  readonly #startedTick: number;
  /** The present walk leaves values to collections. */
  #onlyCounts = false;
  #hasPages = false;
  #walkedSecond = 0;
  #estimatedSecond = 0;

  constructor(host: ExpiryHost) {
    this.#host = host;
    this.#upgrade = new ExpiryUpgrade(host);
    const { context, store } = host;
    this.#ownPlace = store.placeOfBucket(Math.floor((context.self * DIGEST_BUCKETS) / context.replicas));
    this.#startedTick = context.tick;
  }

  /** Expired values that the last complete walk found. While walks are long or rare, an estimate that is renewed each second. */
  get waiting(): number {
    return this.#waiting;
  }

  get debt(): DebtReport {
    if (this.#onlyCounts) return { waiting: this.#waiting };
    return { waiting: this.#waiting, mostGrowth: MOST_GROWTH, lacksSpace: !this.#host.context.space.hasEnough };
  }

  /** True during a walk over the keys. A walk advances only with `beat`. */
  get isWalking(): boolean {
    return this.#cursors.length > 0 || this.#found.length > 0 || this.#upgrade.isWalking;
  }

  /** True while expired values wait. Their removal would take minutes with the beats of a resting node. */
  get needsBeats(): boolean {
    return this.#waiting > 0 || this.#seen > 0;
  }

  /** Runs while the node serves. */
  beat(): void {
    const { context, store, turns, account } = this.#host;
    if (turns.slots.isEmpty || !context.mayVote || !context.storeWorks) {
      this.#waiting = this.#seen = 0; // this replica removes nothing, so its counts would never fall
      return;
    }
    this.#upgrade.beat();
    this.#followCollections();
    if (this.#found.length < BURST) this.#walk(store);
    this.#estimateWaiting();
    if (this.#cursors.length > 0 && this.#found.length < BURST) return;
    const count = account.portion(
      TOMBSTONE_US,
      LEAST_BURST,
      Math.min(this.#found.length, BURST, MAX_IN_FLIGHT - this.#inFlight),
    );
    account.spend(count * TOMBSTONE_US);
    for (const key of this.#found.splice(0, count)) this.#expire(key);
  }

  /** A walk is given up when collections begin or end to take the expired values. */
  #followCollections(): void {
    const { store } = this.#host;
    if (this.#host.areCollected() === this.#onlyCounts) return;
    this.#onlyCounts = !this.#onlyCounts;
    this.#cursors = [];
    this.#found.length = 0;
    this.#hasPages = (store.stats().keysByClass[CLASS_PAGE] ?? 0) > 0;
    this.#walkedSecond = 0;
  }

  /** Looks for more keys. The next walk begins when all keys of the last one are done. */
  #walk(store: Store): void {
    const cursor = this.#cursors[0] ?? (this.#found.length === 0 ? this.#beginWalk(store) : null);
    const { account, context } = this.#host;
    if (cursor === null || !account.mayWork()) return;
    account.run(() =>
      store.iterateDue(cursor, HEADERS_PER_BEAT, this.#second, (key, _position, header) => {
        if (!this.#isRemovable(key, header)) return;
        this.#seen++;
        // Only a tombstone frees the pages of its value at once (C19).
        const needsTombstone = !this.#onlyCounts || kindOf(header) !== "string";
        if (needsTombstone && this.#isDueHere(header)) this.#found.push(key);
      }),
    );
    if (cursor.done) this.#cursors.shift();
    if (this.#cursors.length > 0) return;
    // A longer walk has removed much of what it has seen, and has missed what has expired meanwhile.
    if (this.#presentSecond() <= this.#second + 1 || this.#seen === 0) this.#waiting = this.#seen;
    this.#walkedSecond = context.wallMs / 1000;
  }

  readonly #isRemovable = (key: Key, header: Uint8Array): boolean =>
    this.#host.turns.slots.isOpen(key) && !isPinned(header);

  #presentSecond(): number {
    return Math.min(Math.floor(this.#host.context.wallMs / 1000), MAX_DUE_SECOND);
  }

  /** It does not wait for the budget, which needs the result. Only a whole walk can show that nothing is left. */
  #estimateWaiting(): void {
    const second = this.#presentSecond();
    const isLong = second !== this.#second || (this.#cursors.length > 0 && this.#seen >= BURST);
    if (second === this.#estimatedSecond || !(isLong || this.#onlyCounts)) return;
    const { store, account } = this.#host;
    this.#estimatedSecond = second;
    const estimate = account.run(() => estimateExpired(store, second, this.#isRemovable));
    this.#waiting = Math.max(estimate, Math.min(1, this.#waiting));
  }

  #beginWalk(store: Store): Cursor | null {
    const second = this.#presentSecond();
    if (second === this.#second) return null;
    if (this.#onlyCounts && (!this.#hasPages || Math.abs(second - this.#walkedSecond) < PAGES_PAUSE_SECONDS))
      return null;
    this.#second = second;
    this.#seen = 0;
    this.#cursors = [store.beginIteration(this.#ownPlace)];
    if (this.#host.context.self > 0) this.#cursors.push(store.beginIteration(0n, this.#ownPlace));
    return this.#cursors[0] ?? null;
  }

  /** True for the leader, and for each further replica if those before it did not remove the value in time. */
  #isDueHere(header: Uint8Array): boolean {
    const { context } = this.#host;
    if (isAside(context, context.self)) return false;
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
      if (!isSuspected(context, replica) && !isAside(context, replica)) count++;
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
