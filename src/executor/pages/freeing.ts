/**
 * Deletes pages that no present or future root reaches (C19). Its lists are only in memory. The sweep finds what a crash,
 * a full list or repeated failures leave behind.
 *
 * It deletes as fast as this node writes pages, plus a base rate. So it keeps up with writers, and the deletion of a huge
 * structure is spread over time.
 */
import type { TimerHandle } from "../../base/clock.js";
import { type Garbage, garbageBelow } from "../../values/structures/page.js";
import type { PageStore } from "./page-store.js";
import { lacksSpace, type PagesParts } from "./parts.js";

/** The deletions of a beat share a flush. */
const BEAT_TICKS = 20;
const BASE_PER_BEAT = 64;
const MAX_IN_FLIGHT = 1024;
/** With this many pages in the lists, further ones are left to the sweep. With half as many, none waits for readers. */
const MAX_WAITING = 1 << 17;
const MAX_FAILURES = 5;
const RETRY_TICKS = 1000;
const SAMPLE_TICKS = 100;
/** While a page waits for readers, writers may fill this share of the free space. */
const WAITING_SHARE = 1 / 8;

interface Item extends Garbage {
  readonly failures?: number;
}

/** Items in order of arrival, in one list per beat. */
class Waiting {
  readonly #lists: { readonly tick: number; readonly items: Item[] }[] = [];
  size = 0;

  add(item: Item, tick: number): void {
    const last = this.#lists.at(-1);
    if (last !== undefined && tick < last.tick + BEAT_TICKS) last.items.push(item);
    else this.#lists.push({ tick, items: [item] });
    this.size++;
  }

  /** Moves the items that arrived up to `tick`. */
  release(tick: number, to: Item[]): void {
    for (let list = this.#lists[0]; list !== undefined && list.tick <= tick; list = this.#lists[0]) {
      for (const item of list.items) to.push(item);
      this.size -= list.items.length;
      this.#lists.shift();
    }
  }
}

export class Freeing {
  readonly #parts: PagesParts;
  readonly #pages: PageStore;
  readonly #delayed = new Waiting();
  readonly #failed = new Waiting();
  /** A stack: a tree is deleted depth first, so only few of its names are in memory. */
  readonly #due: Item[] = [];
  #inFlight = 0;
  #timer: TimerHandle | null = null;
  #isClosed = false;
  #pagesWritten = 0;
  #sample = { tick: -Infinity, bytesWritten: 0, affordableTicks: Infinity };

  constructor(parts: PagesParts, pages: PageStore) {
    this.#parts = parts;
    this.#pages = pages;
  }

  /** Pages that are known to be garbage, without those below them. */
  get waiting(): number {
    return this.#delayed.size + this.#failed.size + this.#due.length + this.#inFlight;
  }

  get isBehind(): boolean {
    return 2 * this.waiting > MAX_WAITING;
  }

  add(garbage: readonly Garbage[], when: "now" | "after-readers"): void {
    if (garbage.length === 0) return;
    const tick = this.#parts.clock.tick();
    if (this.waiting === 0) this.#pagesWritten = this.#pages.counters.written;
    for (const item of garbage) {
      this.#pages.cache.delete(item.name);
      if (this.waiting >= MAX_WAITING) continue;
      if (when === "now") this.#due.push(item);
      else this.#delayed.add(item, tick);
    }
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (!this.#isClosed && this.waiting > 0) this.#timer ??= this.#parts.clock.after(BEAT_TICKS, this.#beat);
  }

  readonly #beat = (): void => {
    this.#timer = null;
    const { clock, options, store } = this.#parts;
    const tick = clock.tick();
    const isUrgent = lacksSpace(store) || this.isBehind;
    this.#delayed.release(
      tick - (isUrgent ? 0 : Math.min(options.freeDelayMs, this.#affordableTicks(tick))),
      this.#due,
    );
    this.#failed.release(tick - RETRY_TICKS, this.#due);
    const { written } = this.#pages.counters;
    const wanted = isUrgent ? MAX_IN_FLIGHT : BASE_PER_BEAT + written - this.#pagesWritten;
    this.#pagesWritten = written;
    const count = Math.min(wanted, MAX_IN_FLIGHT - this.#inFlight, this.#due.length);
    for (const item of this.#due.splice(this.#due.length - count)) this.#free(item);
    this.#schedule();
  };

  /** How long pages may wait at the store's present rate of writing. */
  #affordableTicks(tick: number): number {
    const last = this.#sample;
    if (tick >= last.tick + SAMPLE_TICKS && this.#delayed.size > 0) {
      const { bytesWritten, space } = this.#parts.store.stats();
      const ticksPerByte = (tick - last.tick) / Math.max(1, bytesWritten - last.bytesWritten);
      const freeBytes = Math.max(1, space.usableBytes - space.liveBytes);
      this.#sample = { tick, bytesWritten, affordableTicks: WAITING_SHARE * freeBytes * ticksPerByte };
    }
    return this.#sample.affordableTicks;
  }

  #free(item: Item): void {
    const { name, isSubtree, failures = 0 } = item;
    const end = (hasSucceeded: boolean): void => {
      this.#inFlight--;
      if (hasSucceeded || failures >= MAX_FAILURES) return;
      this.#failed.add({ name, isSubtree, failures: failures + 1 }, this.#parts.clock.tick());
    };
    this.#inFlight++;
    if (!isSubtree) {
      this.#pages.delete(name, end);
      return;
    }
    this.#pages.peek(name, (page) => {
      if (page !== null && page !== "refused")
        this.add([{ name, isSubtree: false }, ...garbageBelow(page.node)], "now");
      end(page !== "refused");
    });
  }
}
