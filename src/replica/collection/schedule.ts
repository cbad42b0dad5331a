/**
 * Decides which hash ranges this replica collects, and when (F16). A steady pass goes over all hash ranges slowly. The
 * replicas divide the hash ranges among themselves, and swap their shares after each pass. So no hash range depends on a
 * single replica to begin its collection. When so many keys are dead that it pays, an urgent pass takes its place.
 */
import { HASH_RANGES } from "../../codec/collection.ts";
import { CLASS_DELETED, CLASS_LIVE, CLASS_NOTHING, CLASS_PAGE } from "../../codec/record.ts";
import type { Store, StoreStats } from "../../storage/store.ts";
import type { CollectionOptions } from "../common/options.ts";
import type { OpenSlots } from "../gate/open-slots.ts";
import { deadRanges } from "../gate/survey.ts";
import type { Account } from "../../base/budget.ts";
import { CLOCK_MARGIN_MS, cutoffAt } from "./collector.ts";
import { isShortOfMemory, UNLIMITED_MEMORY } from "../../storage/memory-limit.ts";

/**
 * An attempt costs as much as many writes, however few keys it forgets. So dead keys gather until they take a noticeable
 * part of the disk, within these bounds, and until there is one for every LIVE_PER_DEAD live keys.
 */
const MANY_DEAD = { least: 10_000, most: 32 * HASH_RANGES } as const;
const DISK_BYTES_PER_DEAD = 4096;
const LIVE_PER_DEAD = 4;
/** Expired values pay sooner, because each would cost a tombstone. */
const MANY_EXPIRED = 8 * HASH_RANGES;
const LIVE_PER_EXPIRED = 16;
/** The estimates for an attempt and for each key in its hash range, at all replicas together (B5). */
const COST_US = { attempt: 1200, key: 6 } as const;
/** Replaces LIVE_PER_DEAD while clients wait for free space. MANY_DEAD does not apply then. */
const LIVE_PER_DEAD_IF_HARD = 100;
/** In an urgent pass, so many times more attempts run at a time. */
const HURRY_AT_ONCE = 8;
/** Limit for urgent passes. A pass examines each header a few times, which takes about a microsecond. */
const MOST_KEYS_PER_SECOND = 50_000;
/** Attempts that begin together share frames and flushes. */
const LEAST_TOGETHER = 4;
/** An urgent pass examines blocks of hash ranges with about this many keys. */
const BLOCK_KEYS = 256;
const MOST_BLOCK_RANGES = 64;
/** Even, and far from the powers of two. */
const STRIDE = 1566;
const SHORTEST_SECONDS = 1;
const MOST_LATE_TICKS = 100;
/** A steady pass that was delayed is up to so many times as fast, until it has caught up with the clock. */
const CATCH_UP = 4;
/** Each steady pass ends a little early. Otherwise an outage at the same minute of each hour would always hit the same hash ranges. */
const PASS_SHARE = 0.971;
const ROUNDING = 1e-6;
const MAX_RETRY_DOUBLINGS = 9;
const HURRY_RETRY_DOUBLINGS = 3;

/**
 * The class of the node's own records, such as those of hash ranges. Clients' keys and the registers have other
 * classes.
 */
const CLASS_OWN = 0;
/** Number of the node's own records that belong to no hash range: the identity, its copy, and ANY_RANGE_KEY. */
const OTHER_OWN = 3;

/**
 * Approximate number of deleted keys in the store. The engine counts registers as deleted keys too, so they are
 * subtracted. A hash range with a register usually has a record as well, so the number of these records serves as an
 * estimate. `registers`: the number of registers that are known to be held, which is used if it is higher. `ofLedger`:
 * the node's own records about joint commits.
 */
export function countDead({ keysByClass }: StoreStats, registers: number, ofLedger: number): number {
  const [own = 0, deleted = 0, nothing = 0] = [CLASS_OWN, CLASS_DELETED, CLASS_NOTHING].map((of) => keysByClass[of]);
  return Math.max(0, deleted + nothing - Math.max(0, own - OTHER_OWN - ofLedger, registers));
}

/** What the store holds for collections. */
export interface Garbage {
  readonly keys: number;
  readonly dead: number;
  /** Dead keys matter to memory or disk. Clients would rather wait for a collection than for space. */
  readonly isUrgent: boolean;
  /** The expired values alone are worth a pass. */
  readonly hasManyExpired: boolean;
  readonly lacksSpace: boolean;
}

/** Approximate numbers of the `deleted` keys, and of the `expired` values that the store still counts as live. */
export function garbageOf(stats: StoreStats, deleted: number, expired: number, memory = UNLIMITED_MEMORY): Garbage {
  const { keys, keysByClass, space } = stats;
  const live = Math.max(0, (keysByClass[CLASS_LIVE] ?? 0) - expired) + (keysByClass[CLASS_PAGE] ?? 0);
  const dead = deleted + expired;
  const lacksSpace = space.level === "hard" || space.level === "full" || isShortOfMemory(memory);
  const freeBytes = space.usableBytes - space.liveBytes;
  const many = Math.min(MANY_DEAD.most, Math.max(MANY_DEAD.least, freeBytes / DISK_BYTES_PER_DEAD));
  const hasManyExpired = expired > Math.min(many, MANY_EXPIRED) && expired * LIVE_PER_EXPIRED > live;
  const hasManyDead = lacksSpace ? dead * LIVE_PER_DEAD_IF_HARD > live : dead > many && dead * LIVE_PER_DEAD > live;
  return { keys, dead, isUrgent: hasManyDead || hasManyExpired, hasManyExpired, lacksSpace };
}

/**
 * Replicas see the need for it at different times, so each goes over all hash ranges. It does so in an order of its own, and
 * leaves out those that the others have just collected.
 */
interface UrgentPass {
  readonly leastDead: number;
  /** A power of two. */
  readonly blockRanges: number;
  readonly blockTicks: number;
  examined: number;
  takesExpired: boolean;
}

type FindDead = (from: number, to: number, leastDead: number) => number[];

export class Schedule {
  readonly #options: CollectionOptions;
  readonly #self: number;
  readonly #replicas: number;
  readonly #account: Account;
  #urgent: UrgentPass | null = null;
  #keysPerRange = 0;
  /** Tick of the end of the last pass. */
  passedTick: number;
  /** The next step of the steady pass. Steps count from the clock's zero, and each examines one hash range. */
  #next = Infinity;
  #hadTime = false;
  /** Since when the next step, or the next block of an urgent pass, has been the next one. */
  #nextTick = -1;
  #found: number[] = [];
  readonly #failures = new Map<number, { readonly count: number; readonly tick: number }>();

  constructor(options: CollectionOptions, account: Account, self: number, replicas: number, tick: number) {
    this.passedTick = tick;
    this.#options = options;
    this.#account = account;
    this.#self = self;
    this.#replicas = replicas;
  }

  get isUrgent(): boolean {
    return this.#urgent !== null;
  }

  get takesExpired(): boolean {
    return this.#urgent?.takesExpired === true;
  }

  /** Begins an urgent pass if it pays. That pass goes on to its end, because the remaining hash ranges pay as well as the first. */
  judge(tick: number, { keys, dead, isUrgent, hasManyExpired, lacksSpace }: Garbage): void {
    this.#keysPerRange = keys / HASH_RANGES;
    if (!isUrgent) return;
    const seconds = Math.min(this.#options.passSeconds, Math.max(SHORTEST_SECONDS, keys / MOST_KEYS_PER_SECOND));
    const blockRanges = Math.min(
      MOST_BLOCK_RANGES,
      2 ** Math.max(0, Math.round(Math.log2(BLOCK_KEYS / this.#keysPerRange))),
    );
    // Values that have just expired lie above the cutoff.
    if (this.#urgent === null && hasManyExpired) this.#nextTick = tick + CLOCK_MARGIN_MS;
    this.#urgent ??= {
      leastDead: lacksSpace ? 1 : Math.max(1, Math.floor(dead / HASH_RANGES / 3)),
      blockRanges,
      blockTicks: (seconds * 1000 * blockRanges) / HASH_RANGES,
      examined: 0,
      takesExpired: false,
    };
    this.#urgent.takesExpired ||= hasManyExpired;
  }

  /** The hash ranges to collect now, while `running` attempts are under way. Null if none is due. */
  take(tick: number, store: Store, slots: OpenSlots, wallMs: number, running: number): number[] | null {
    const [account, urgent] = [this.#account, this.#urgent];
    const costUs = COST_US.attempt + COST_US.key * this.#keysPerRange;
    const count = account.portion(
      costUs,
      LEAST_TOGETHER,
      this.#options.atOnce * (urgent === null ? 1 : HURRY_AT_ONCE) - running,
    );
    if (count === 0) return [];
    if (this.#found.length === 0) {
      const find: FindDead = (from, to, least) =>
        account
          .run(() => deadRanges(store, slots, from, to, cutoffAt(wallMs), least))
          .filter((range) => !this.#waits(range, tick));
      if (urgent === null) this.#look(tick, wallMs, find);
      else this.#lookUrgently(urgent, tick, find);
    }
    if (urgent === null && this.#found.length === 0) return null;
    const ranges = this.#found.splice(0, count);
    account.spend(ranges.length * costUs);
    return ranges;
  }

  /** The number of steps that the pace allows. A pause causes no burst. */
  #due(tick: number, rangeTicks: number): number {
    if (this.#nextTick < 0) this.#nextTick = tick;
    this.#nextTick = Math.max(this.#nextTick, tick - Math.max(rangeTicks, MOST_LATE_TICKS));
    return Math.floor((tick - this.#nextTick) / rangeTicks + ROUNDING);
  }

  #lookUrgently(pass: UrgentPass, tick: number, find: FindDead): void {
    const { blockRanges, blockTicks, leastDead } = pass;
    if (this.#due(tick, blockTicks) < 1) return;
    this.#nextTick += blockTicks;
    const blocks = HASH_RANGES / blockRanges;
    // An odd step reaches every block.
    const block =
      (Math.floor((this.#self * blocks) / this.#replicas) + pass.examined++ * (1 + STRIDE * this.#self)) % blocks;
    this.#found = find(block * blockRanges, (block + 1) * blockRanges, leastDead);
    if (pass.examined < blocks) return;
    this.#urgent = null;
    this.passedTick = tick;
  }

  /** The pass follows the clock, so that the shares of the replicas fit together also after restarts and pauses. */
  #look(tick: number, wallMs: number, find: FindDead): void {
    const rangeTicks = (this.#options.passSeconds * 1000 * PASS_SHARE) / HASH_RANGES;
    // The time of the cluster is 0 while it is unknown.
    const hasTime = wallMs > 0;
    const present = Math.floor((hasTime ? wallMs : tick) / rangeTicks);
    const cycle = HASH_RANGES * this.#replicas;
    this.#next = hasTime === this.#hadTime ? Math.min(this.#next, present) : present;
    this.#hadTime = hasTime;
    // Leaving out whole cycles of shares neglects no hash range.
    this.#next += cycle * Math.max(0, Math.floor((present - this.#next) / cycle) - 1);
    const [from, stepTicks] = [this.#next % HASH_RANGES, rangeTicks / CATCH_UP];
    const count = Math.min(HASH_RANGES - from, present - this.#next, this.#due(tick, stepTicks));
    if (count < 1) return;
    this.#nextTick = Math.max(this.#nextTick + count * stepTicks, tick - stepTicks);
    const share = (this.#self + Math.floor(this.#next / HASH_RANGES)) % this.#replicas;
    this.#found = find(from, from + count, 1).filter((range) => range % this.#replicas === share);
    this.#next += count;
    if (from + count === HASH_RANGES) this.passedTick = tick;
  }

  /** True if the last attempt has failed, and it is too early for another one. */
  #waits(range: number, tick: number): boolean {
    const failed = this.#failures.get(range);
    if (failed === undefined) return false;
    const doublings = Math.min(failed.count - 1, this.isUrgent ? HURRY_RETRY_DOUBLINGS : MAX_RETRY_DOUBLINGS);
    return tick < failed.tick + this.#options.retryMs * 2 ** doublings;
  }

  /** An attempt has ended. */
  onEnd(range: number, isCollected: boolean, tick: number): void {
    if (isCollected) {
      this.#failures.delete(range);
      return;
    }
    this.#failures.set(range, { count: (this.#failures.get(range)?.count ?? 0) + 1, tick });
  }
}
