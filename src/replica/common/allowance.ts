/**
 * How many keys some background work may handle now. It prices keys for the work's account, and applies the fixed upper
 * limits of the configuration (P26). The size of an entry is known only when it has arrived, so bytes are subtracted
 * afterwards.
 */
import { type Account, Budget } from "../../base/budget.ts";
import type { Clock } from "../../base/clock.ts";
import { Health } from "../../base/health.ts";
import type { Sizes } from "../../base/sizes.ts";
import { DEFAULT_REPAIR } from "./options.ts";
import { PAGE } from "./page-reader.ts";

/** Estimates for a key that gets an instance, one that is stored in bulk, and one that is only listed (B5). */
const COST_US = { single: 30, bulk: 4, listed: 2 } as const;
/** Unused allowance accumulates for at most this many ticks. */
const BURST_TICKS = 50;
/** Keys that are fetched together share their frames and their flush. */
const PORTION_KEYS = 32;
const PORTION_BULK_KEYS = 256;
/** Of a limit above SINGLES_PER_SECOND, a key that is fetched alone takes up to this many times as much as one in bulk. */
const BULK_PER_SINGLE = 16;
const SINGLES_PER_SECOND = 20_000;

class Bucket {
  level: number;
  readonly most: number;
  readonly #perTick: number;

  constructor(perSecond: number) {
    this.#perTick = perSecond / 1000;
    this.level = this.most = Math.max(1, this.#perTick * BURST_TICKS);
  }

  fill(ticks: number): void {
    this.level = Math.min(this.most, this.level + ticks * this.#perTick);
  }
}

export interface RateLimits {
  readonly keysPerSecond: number;
  readonly bytesPerSecond: number;
}

export class Allowance {
  readonly account: Account;
  readonly #keys: Bucket;
  readonly #bytes: Bucket;
  /** So many keys in bulk count as one. */
  readonly #bulkGain: number;
  #tick = 0;
  /** Keys that are left of the portion which the account has granted. */
  #granted = 0;

  constructor(account: Account, { keysPerSecond, bytesPerSecond }: RateLimits) {
    const singles = Math.min(keysPerSecond, Math.max(SINGLES_PER_SECOND, keysPerSecond / BULK_PER_SINGLE));
    this.account = account;
    this.#bulkGain = keysPerSecond / singles;
    this.#keys = new Bucket(singles);
    this.#bytes = new Bucket(bytesPerSecond);
  }

  advance(tick: number): void {
    const ticks = Math.max(0, tick - this.#tick);
    this.#tick = tick;
    this.#keys.fill(ticks);
    this.#bytes.fill(ticks);
  }

  #isWithinLimits(): boolean {
    return this.#keys.level >= 1 && this.#bytes.level > 0;
  }

  get mayTake(): boolean {
    if (!this.#isWithinLimits()) return false;
    if (this.#granted <= 0 && this.account.mayWork()) this.#granted = PORTION_KEYS;
    return this.#granted > 0;
  }

  /** The limits allow several keys at once. */
  get hasPortion(): boolean {
    return this.#keys.level >= Math.min(PORTION_KEYS, this.#keys.most);
  }

  /** A low limit for fetching does not slow down the search for differences. */
  get mayList(): boolean {
    return this.account.mayWork();
  }

  /** How many keys may be written in bulk now. */
  get bulkKeys(): number {
    const most = this.#isWithinLimits() ? Math.floor(this.#keys.level * this.#bulkGain) : 0;
    return this.account.portion(COST_US.bulk, PORTION_BULK_KEYS, most);
  }

  get hasClients(): boolean {
    return this.account.hasClients;
  }

  /** The keys to ask a peer for at once. Its clients wait while it makes the page. */
  get pageKeys(): number {
    const usual = this.hasClients ? PORTION_BULK_KEYS : PAGE.keys;
    return Math.min(usual, this.account.sizes.pageKeys, Math.ceil(this.#keys.most * this.#bulkGain));
  }

  takeListed(keys: number): void {
    this.account.spend(keys * COST_US.listed);
  }

  takeKey(): void {
    this.#keys.level--;
    this.#granted--;
    this.account.spend(COST_US.single);
  }

  takeBulk(keys: number): void {
    this.#keys.level -= keys / this.#bulkGain;
    this.account.spend(keys * COST_US.bulk);
  }

  takeBytes(bytes: number): void {
    this.#bytes.level -= bytes;
  }
}

export interface Background {
  readonly budget: Budget;
  readonly health: Health;
  readonly repairAllowance: Allowance;
}

interface BackgroundOptions {
  readonly nodeId: string;
  readonly repair?: Partial<RateLimits> | undefined;
  readonly sizes?: Sizes;
  /** See Health. */
  readonly processorMs?: () => number;
}

/** All replicas of a node share these, as they share its event loop and its disk. */
export function newBackground({ nodeId, repair, sizes, processorMs }: BackgroundOptions, clock: Clock): Background {
  const budget = new Budget(clock, sizes);
  return {
    budget,
    health: new Health(nodeId, clock, processorMs),
    repairAllowance: new Allowance(budget.account("repair"), { ...DEFAULT_REPAIR, ...repair }),
  };
}
