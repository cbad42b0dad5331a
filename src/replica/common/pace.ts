/**
 * Limits how fast keys are repaired (P26): keys and bytes per second, with only small bursts. The size of an entry is
 * known only when it has arrived, so bytes are subtracted afterwards.
 */
import { DEFAULT_REPAIR } from "./options.js";

/** Unused allowance accumulates for at most this many ticks. */
const BURST_TICKS = 50;
/**
 * While clients wait, the rate is halved at most once per SLOW_DOWN_TICKS, down to LEAST_SHARE of the full rate. The
 * share then rises by REGAIN_PER_TICK.
 */
const SLOW_DOWN_TICKS = 50;
const LEAST_SHARE = 1 / 32;
/** Repair keeps a higher share, because the data have less redundancy until it ends. */
const LEAST_REPAIR_SHARE = 1 / 16;
const REGAIN_PER_TICK = 1 / 10_000;
/**
 * Share of the full rate after a peer has connected. It is low, because the peer's first report that its clients wait
 * can come late.
 */
const FIRST_SHARE = 1 / 16;
/** Keys that are fetched together share their frames and their flush. */
const PORTION_KEYS = 32;
/** Keys that are written in bulk cost so much less than those that are fetched one by one. */
const BULK_PER_SINGLE = 16;
/** A limit up to this rate applies to both alike. */
const SINGLES_PER_SECOND = 20_000;
/** Listing a key costs less than fetching it. A low limit for fetching does not slow down the search for differences. */
const LISTED_PER_FETCHED = 4;
const LEAST_LISTED_PER_SECOND = 80_000;

class Bucket {
  readonly #perTick: number;
  #level: number;
  #limit: number;

  constructor(perSecond: number) {
    this.#perTick = perSecond / 1000;
    this.#level = this.#limit = this.#most();
  }

  #most(): number {
    return Math.max(1, this.#perTick * BURST_TICKS);
  }

  get level(): number {
    return this.#level;
  }

  /** True if the bucket holds this amount, or is full. */
  has(amount: number): boolean {
    return this.#level >= Math.min(amount, this.#limit);
  }

  fill(ticks: number, share: number): void {
    this.#limit = Math.max(1, this.#most() * share);
    this.#level = Math.min(this.#limit, this.#level + ticks * this.#perTick * share);
  }

  take(amount: number): void {
    this.#level -= amount;
  }
}

export interface PaceOptions {
  readonly keysPerSecond: number;
  readonly bytesPerSecond: number;
}

export class Pace {
  readonly #keys: Bucket;
  readonly #bytes: Bucket;
  readonly #listed: Bucket;
  readonly #leastShare: number;
  /** At the full rate, so many keys in bulk count as one. */
  readonly #bulkGain: number;
  #tick: number;
  #share = 1;
  #slowedTick = 0;

  constructor({ keysPerSecond, bytesPerSecond }: PaceOptions, tick: number, leastShare = LEAST_SHARE) {
    this.#leastShare = leastShare;
    const singles = Math.min(keysPerSecond, Math.max(SINGLES_PER_SECOND, keysPerSecond / BULK_PER_SINGLE));
    this.#bulkGain = keysPerSecond / singles;
    this.#listed = new Bucket(Math.max(LEAST_LISTED_PER_SECOND, LISTED_PER_FETCHED * singles));
    this.#keys = new Bucket(singles);
    this.#bytes = new Bucket(bytesPerSecond);
    this.#tick = tick;
  }

  advance(tick: number): void {
    const ticks = Math.max(0, tick - this.#tick);
    this.#tick = tick;
    this.#share = Math.min(1, this.#share + ticks * REGAIN_PER_TICK);
    this.#fill(ticks);
  }

  #fill(ticks: number): void {
    this.#listed.fill(ticks, this.#share);
    this.#keys.fill(ticks, this.#share);
    this.#bytes.fill(ticks, this.#share);
  }

  /**
   * Lowers the rate to FIRST_SHARE, because there may be much to repair at once. The full rate is reached within
   * seconds.
   */
  begin(): void {
    this.#share = Math.min(this.#share, FIRST_SHARE);
    this.#fill(0);
  }

  /** Clients wait. This halves the rate, at most once per SLOW_DOWN_TICKS. It recovers within seconds. */
  slowDown(): void {
    if (this.#tick < this.#slowedTick + SLOW_DOWN_TICKS) return;
    this.#slowedTick = this.#tick;
    this.#share = Math.max(this.#leastShare, this.#share / 2);
  }

  get mayTake(): boolean {
    return this.#keys.level >= 1 && this.#bytes.level > 0;
  }

  /** Enough allowance has accumulated to take several keys at once. */
  get hasPortion(): boolean {
    return this.#keys.has(PORTION_KEYS);
  }

  get mayList(): boolean {
    return this.#listed.level > 0;
  }

  takeListed(keys: number): void {
    this.#listed.take(keys);
  }

  takeKey(): void {
    this.#keys.take(1);
  }

  /** How many keys may be written in bulk now. */
  get bulkKeys(): number {
    return this.mayTake ? Math.floor(this.#keys.level * this.#gain()) : 0;
  }

  takeBulk(keys: number): void {
    this.#keys.take(keys / this.#gain());
  }

  /** Bulk work can take a whole core, so it yields more while clients wait. */
  #gain(): number {
    return Math.max(1, this.#bulkGain * Math.sqrt(this.#share));
  }

  takeBytes(bytes: number): void {
    this.#bytes.take(bytes);
  }
}

/** All replicas of a node share one pace, as they share its event loop and its disk. */
export function newRepairPace(options: Partial<PaceOptions> | undefined, tick: number): Pace {
  return new Pace({ ...DEFAULT_REPAIR, ...options }, tick, LEAST_REPAIR_SHARE);
}
