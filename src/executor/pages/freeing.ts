/**
 * Deletes pages that no present or future root reaches (C19). Its lists are only in memory. The sweep finds what a crash,
 * a full list or repeated failures leave behind.
 *
 * It deletes as many pages as this node writes, so writers pay for the pages that they replace. The rest, such as the
 * pages of a huge structure, is background work.
 */
import type { TimerHandle } from "../../base/clock.ts";
import type { Account } from "../../base/budget.ts";
import { copyOfName } from "../../values/structures/page-names.ts";
import { type Garbage, garbageBelow } from "../../values/structures/page.ts";
import type { PageStore } from "./page-store.ts";
import { lacksSpace, type PagesParts } from "./parts.ts";
import { CLASS_PAGE } from "../../codec/record.ts";

/** The deletions of a beat share a flush. */
const BEAT_TICKS = 20;
const PORTION = { least: 16, most: 256 } as const;
/** The estimate for the deletion or the test of a page (B5). */
export const PAGE_US = 100;
/** See DebtReport. */
const MOST_GROWTH = 1 << 15;
const MAX_IN_FLIGHT = 1024;
/**
 * Background work has as many pages in flight as it has lately deleted within this time. More would only wait,
 * and their late rounds would be repeated until nodes have no time for anything else.
 */
const WINDOW_TICKS = 200;
const LEAST_WINDOW = 64;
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
  /** `deleted` counts since the last sample. */
  readonly #background = { window: LEAST_WINDOW, inFlight: 0, deleted: 0 };
  #timer: TimerHandle | null = null;
  #isClosed = false;
  #pagesWritten = 0;
  readonly #account: Account;
  /** The fewest pages in the store, since deletions have been due without a break. */
  #fewestPages = Infinity;
  /** `affordableTicks`: how long pages may wait at the store's present rate of writing. */
  #sample = { tick: -Infinity, bytesWritten: 0, pages: 0, affordableTicks: Infinity };

  constructor(parts: PagesParts, pages: PageStore) {
    this.#parts = parts;
    this.#pages = pages;
    this.#account = parts.budget.account("pages");
    // The list has only the tops of trees. The growth of the store shows whether writers add garbage faster than it goes.
    this.#account.debt.add(() => ({
      waiting: this.#due.length + this.#growth(),
      mostGrowth: MOST_GROWTH,
      lacksSpace: lacksSpace(parts.store) || this.isBehind,
    }));
  }

  /** Pages that are known to be garbage, without those below them. */
  get waiting(): number {
    return this.#delayed.size + this.#failed.size + this.#due.length + this.#inFlight;
  }

  get isBehind(): boolean {
    return 2 * this.waiting > MAX_WAITING;
  }

  #growth(): number {
    return Math.max(0, this.#sample.pages - this.#fewestPages);
  }

  add(garbage: readonly Garbage[], when: "now" | "after-readers"): void {
    if (garbage.length === 0) return;
    const tick = this.#parts.clock.tick();
    if (this.waiting === 0) this.#pagesWritten = this.#pages.counters.written;
    for (const { name, isSubtree } of garbage) {
      this.#pages.cache.delete(name);
      if (this.waiting >= MAX_WAITING) continue;
      const item = { name: copyOfName(name), isSubtree };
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
    if (tick >= this.#sample.tick + SAMPLE_TICKS) this.#takeSample(tick);
    const { affordableTicks, pages } = this.#sample;
    this.#delayed.release(tick - (isUrgent ? 0 : Math.min(options.freeDelayMs, affordableTicks)), this.#due);
    this.#failed.release(tick - RETRY_TICKS, this.#due);
    const { written } = this.#pages.counters;
    for (const item of this.#take(written - this.#pagesWritten)) this.#free(item, null);
    this.#pagesWritten = written;
    // If writers outrun the deletions, the budget must be the limit, because only it can brake them (B4).
    const window = this.#background.window + this.#growth();
    const most = Math.min(PORTION.most, this.#due.length, window - this.#background.inFlight);
    const portion = this.#take(this.#account.portion(PAGE_US, PORTION.least, most));
    this.#account.spend(portion.length * PAGE_US);
    for (const item of portion) this.#freeInBackground(item);
    this.#fewestPages = this.#due.length === 0 ? Infinity : Math.min(this.#fewestPages, pages);
    this.#schedule();
  };

  #takeSample(tick: number): void {
    const [last, background] = [this.#sample, this.#background];
    background.window = Math.max(LEAST_WINDOW, Math.floor((background.deleted * WINDOW_TICKS) / (tick - last.tick)));
    background.deleted = 0;
    const { bytesWritten, space, keysByClass } = this.#parts.store.stats();
    const ticksPerByte = (tick - last.tick) / Math.max(1, bytesWritten - last.bytesWritten);
    const freeBytes = Math.max(1, space.usableBytes - space.liveBytes);
    const pages = keysByClass[CLASS_PAGE] ?? 0;
    this.#sample = { tick, bytesWritten, pages, affordableTicks: WAITING_SHARE * freeBytes * ticksPerByte };
  }

  #take(wanted: number): Item[] {
    return this.#due.splice(Math.max(0, this.#due.length - Math.min(wanted, MAX_IN_FLIGHT - this.#inFlight)));
  }

  #freeInBackground(item: Item): void {
    this.#background.inFlight++;
    this.#free(item, (hasSucceeded) => {
      this.#background.inFlight--;
      if (hasSucceeded && !item.isSubtree) this.#background.deleted++;
    });
  }

  #free(item: Item, done: ((hasSucceeded: boolean) => void) | null): void {
    const { name, isSubtree, failures = 0 } = item;
    const end = (hasSucceeded: boolean): void => {
      this.#inFlight--;
      done?.(hasSucceeded);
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
