/**
 * Decides which hash ranges this replica collects, and when (F16). A pass goes over all hash ranges at a steady pace.
 * The replicas divide the hash ranges among themselves, and swap their shares after each pass. So no hash range depends
 * on a single replica to begin its collection.
 */
import { HASH_RANGES } from "../../codec/collection.js";
import { CLASS_DELETED, CLASS_LIVE, CLASS_NOTHING, CLASS_PAGE } from "../../codec/record.js";
import type { Store, StoreStats } from "../../storage/store.js";
import type { CollectionOptions } from "../common/options.js";
import type { OpenSlots } from "../gate/open-slots.js";
import { deadRanges } from "../gate/survey.js";

/** Collections are urgent when dead keys exceed both MANY_DEAD and the number of live keys / LIVE_PER_DEAD. */
const MANY_DEAD = 10_000;
const LIVE_PER_DEAD = 4;
/** Replaces LIVE_PER_DEAD while clients wait for free space. MANY_DEAD does not apply then. */
const LIVE_PER_DEAD_IF_HARD = 100;
/** An urgent pass is shorter by this factor, and more attempts run at a time. */
const HURRY = 120;
const HURRY_AT_ONCE = 8;
/** Limit for urgent passes. A pass examines each header a few times, which takes about a microsecond. */
const MOST_KEYS_PER_SECOND = 50_000;
const SHORTEST_SECONDS = 1;
const MOST_LATE_TICKS = 100;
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
 * estimate. `registers`: the number of registers that are known to be held, which is used if it is higher.
 */
export function countDead({ keysByClass }: StoreStats, registers = 0): number {
  const [own = 0, deleted = 0, nothing = 0] = [CLASS_OWN, CLASS_DELETED, CLASS_NOTHING].map((of) => keysByClass[of]);
  return Math.max(0, deleted + nothing - Math.max(0, own - OTHER_OWN, registers));
}

/** How fast hash ranges are collected at present. */
export interface Pace {
  readonly passTicks: number;
  readonly atOnce: number;
  /** Dead keys take much of the memory and the disk. Clients would rather wait for a collection than for space. */
  readonly isUrgent: boolean;
}

/** `expired`: approximate number of expired values that the store still counts as live. */
export function paceOf(options: CollectionOptions, stats: StoreStats, expired: number): Pace {
  const { passSeconds, atOnce } = options;
  const { keys, keysByClass, space } = stats;
  const live = Math.max(0, (keysByClass[CLASS_LIVE] ?? 0) - expired) + (keysByClass[CLASS_PAGE] ?? 0);
  const dead = countDead(stats) + expired;
  const isHard = space.level === "hard" || space.level === "full";
  const isUrgent = isHard ? dead * LIVE_PER_DEAD_IF_HARD > live : dead > MANY_DEAD && dead * LIVE_PER_DEAD > live;
  if (!isUrgent) return { passTicks: passSeconds * 1000, atOnce, isUrgent };
  const shortest = Math.max(SHORTEST_SECONDS, keys / MOST_KEYS_PER_SECOND);
  const wanted = space.level === "plenty" ? Math.max(passSeconds / HURRY, shortest) : shortest;
  return { passTicks: Math.min(passSeconds, wanted) * 1000, atOnce: atOnce * HURRY_AT_ONCE, isUrgent };
}

export class Schedule {
  readonly #options: CollectionOptions;
  readonly #self: number;
  readonly #replicas: number;
  #passes = 0;
  /** Tick of the end of the last pass. */
  passedTick: number;
  /** The next hash range to examine, and since when it has been the next one. */
  #next = 0;
  #nextTick = -1;
  #found: number[] = [];
  readonly #failures = new Map<number, { readonly count: number; readonly tick: number }>();

  constructor(options: CollectionOptions, self: number, replicas: number, tick: number) {
    this.passedTick = tick;
    this.#options = options;
    this.#self = self;
    this.#replicas = replicas;
  }

  /** The next hash range to collect, or -1 if none is due. */
  take(tick: number, store: Store, slots: OpenSlots, cutoff: number, pace: Pace): number {
    if (this.#found.length === 0) this.#look(tick, store, slots, cutoff, pace);
    return this.#found.shift() ?? -1;
  }

  #look(tick: number, store: Store, slots: OpenSlots, cutoff: number, pace: Pace): void {
    if (this.#nextTick < 0) this.#nextTick = tick;
    const rangeTicks = pace.passTicks / HASH_RANGES;
    // A pass that was delayed does not speed up afterwards to catch up.
    this.#nextTick = Math.max(this.#nextTick, tick - Math.max(rangeTicks, MOST_LATE_TICKS));
    const count = Math.min(HASH_RANGES - this.#next, Math.floor((tick - this.#nextTick) / rangeTicks));
    if (count < 1) return;
    this.#nextTick = Math.max(this.#nextTick + count * rangeTicks, tick - rangeTicks);
    const share = (this.#self + this.#passes) % this.#replicas;
    this.#found = deadRanges(store, slots, this.#next, this.#next + count, cutoff).filter(
      (range) => range % this.#replicas === share && !this.#waits(range, tick, pace),
    );
    this.#next += count;
    if (this.#next < HASH_RANGES) return;
    this.#next = 0;
    this.#passes++;
    this.passedTick = tick;
  }

  /** True if the last attempt has failed, and it is too early for another one. */
  #waits(range: number, tick: number, { isUrgent }: Pace): boolean {
    const failed = this.#failures.get(range);
    if (failed === undefined) return false;
    const doublings = Math.min(failed.count - 1, isUrgent ? HURRY_RETRY_DOUBLINGS : MAX_RETRY_DOUBLINGS);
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
