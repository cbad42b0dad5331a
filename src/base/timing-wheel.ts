/**
 * A timing wheel. Adding and removing an item take constant time; advancing takes time in proportion to the ticks that
 * pass. A removed item is unlinked at once. Otherwise the wheel would keep the item in memory, with everything that the
 * item refers to.
 */
import { assert } from "./assert.ts";

/** The fields that an item needs. Only the wheel changes them. */
export interface Sleeper<T> {
  /** The tick at which the item wakes, 0 = never. */
  wakeTick: number;
  /** The list of the wheel that holds the item. */
  wakeList: number;
  /** The previous item of that list. */
  wakesAfter: T | null;
  /** The next item of that list. */
  wakesBefore: T | null;
}

const BUCKETS = 4096;
/** Index of the list for distant items: those that wake more than one turn of the wheel later. */
const FAR = BUCKETS;
/** Interval for moving distant items into the wheel. Half a turn, so that none is moved too late. */
const SWEEP_TICKS = BUCKETS / 2;

export class TimingWheel<T extends Sleeper<T>> {
  /** The first item of each list. */
  readonly #first = new Array<T | null>(BUCKETS + 1).fill(null);
  #sweepTick: number;
  #now: number;
  /** Number of items in the wheel, without the distant ones. No item wakes before `#earliest`. */
  #entries = 0;
  #earliest: number;

  /** `tick`: the current one. Items wake later than that. */
  constructor(tick: number) {
    this.#now = tick;
    this.#earliest = tick;
    this.#sweepTick = tick + SWEEP_TICKS;
  }

  /** Wakes `item` at `tick` only. A tick that has passed counts as the next one. */
  add(item: T, tick: number): void {
    const wakeTick = Math.max(tick, this.#now + 1);
    if (item.wakeTick === wakeTick) return;
    this.remove(item);
    this.#insert(item, wakeTick);
  }

  /** Cancels the wake-up of `item`. */
  remove(item: T): void {
    if (item.wakeTick === 0) return;
    const { wakeList, wakesAfter, wakesBefore } = item;
    if (wakesAfter === null) this.#first[wakeList] = wakesBefore;
    else wakesAfter.wakesBefore = wakesBefore;
    if (wakesBefore !== null) wakesBefore.wakesAfter = wakesAfter;
    item.wakesAfter = item.wakesBefore = null;
    item.wakeTick = 0;
    if (wakeList !== FAR) this.#entries--;
  }

  #insert(item: T, wakeTick: number): void {
    const isFar = wakeTick - this.#now >= BUCKETS;
    const list = isFar ? FAR : wakeTick % BUCKETS;
    const next = this.#first[list] ?? null;
    item.wakeTick = wakeTick;
    item.wakeList = list;
    item.wakesBefore = next;
    if (next !== null) next.wakesAfter = item;
    this.#first[list] = item;
    if (isFar) return;
    this.#entries++;
    this.#earliest = Math.min(this.#earliest, wakeTick);
  }

  /** Advances to `tick` and calls `wake` for each item that is due. `wake` may add and remove items. */
  advance(tick: number, wake: (item: T) => void): void {
    assert(tick >= this.#now, "time does not go back");
    const first = Math.max(this.#now + 1, tick - BUCKETS + 1);
    this.#now = tick;
    if (tick >= this.#sweepTick) this.#sweepFar();
    const from = Math.max(first, this.#earliest);
    for (let at = from; at <= tick && this.#entries > 0; at++) this.#wakeList(at % BUCKETS, wake);
  }

  /** Moves the distant items that have come near into the wheel. If time has jumped past one, it is due now. */
  #sweepFar(): void {
    this.#sweepTick = this.#now + SWEEP_TICKS;
    let item = this.#first[FAR] ?? null;
    while (item !== null) {
      const next: T | null = item.wakesBefore;
      const { wakeTick } = item;
      if (wakeTick - this.#now < BUCKETS) {
        this.remove(item);
        this.#insert(item, Math.max(wakeTick, this.#now));
      }
      item = next;
    }
  }

  #wakeList(list: number, wake: (item: T) => void): void {
    let item = this.#first[list] ?? null;
    while (item !== null) {
      if (item.wakeTick > this.#now) {
        item = item.wakesBefore; // not due: `wake` added it after time had jumped by a whole turn of the wheel
        continue;
      }
      this.remove(item);
      wake(item);
      item = this.#first[list] ?? null;
    }
  }

  /** The next tick with work to do, 0 = none. It can be too early, but never too late. */
  nextTick(): number {
    if (this.#entries === 0) return this.#first[FAR] === null ? 0 : this.#sweepTick;
    let at = Math.max(this.#now + 1, this.#earliest);
    while (this.#first[at % BUCKETS] === null) at++;
    this.#earliest = at;
    return at;
  }
}
