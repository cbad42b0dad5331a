/**
 * The page sweep walks the node's store and tests its share of the pages (C20). It is slow while it finds little, and
 * hurries while most pages are garbage or space is lacking.
 */
import type { TimerHandle } from "../../base/clock.js";
import type { Key } from "../../base/key.js";
import { CLASS_PAGE } from "../../codec/record.js";
import { keyInNamespace } from "../../storage/namespace.js";
import type { Cursor, Store } from "../../storage/store.js";
import type { Freeing } from "./freeing.js";
import { Orphans } from "./orphans.js";
import type { PageStore } from "./page-store.js";
import { lacksSpace, type PagesParts } from "./parts.js";

const PAGES_PER_STEP = 16;
const KEYS_PER_STEP = 2048;
const KEYS_PER_ITERATION = 128;
/** In a hurry, all pauses are shorter by this factor. */
const HURRY = 12;
/** On a slow disk a pause grows to this many times the duration of its step, and to this many usual pauses. */
const SLOWDOWN = 10;

function countPages(store: Store): number {
  return store.stats().keysByClass[CLASS_PAGE] ?? 0;
}

export class Sweep {
  readonly #parts: PagesParts;
  readonly #pages: PageStore;
  readonly #freeing: Freeing;
  readonly #orphans: Orphans;
  readonly #found: Key[] = [];
  #timer: TimerHandle | null = null;
  #isClosed = false;

  constructor(parts: PagesParts, pages: PageStore, freeing: Freeing) {
    this.#parts = parts;
    this.#pages = pages;
    this.#freeing = freeing;
    this.#orphans = new Orphans(parts, pages);
    this.#rest(HURRY);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #after(ticks: number, run: () => void): void {
    if (!this.#isClosed) this.#timer = this.#parts.clock.after(Math.ceil(ticks), run);
  }

  /** Waits for the next pass in several parts, to notice a lack of space. */
  #rest(partsLeft: number): void {
    const { options, store, commits } = this.#parts;
    this.#after(options.sweepPauseMs / HURRY, () => {
      if (partsLeft > 1 && !lacksSpace(store)) this.#rest(partsLeft - 1);
      // Without `isEnabled`, a load returns no stamps.
      else if (commits.isEnabled && countPages(store) > 0) this.#step(store.beginIteration());
      else this.#rest(HURRY);
    });
  }

  #step(cursor: Cursor): void {
    const { clock, options, store } = this.#parts;
    const isUrgent = lacksSpace(store);
    const names = this.#nextPages(cursor);
    if (names.length === 0 && cursor.done) {
      this.#pages.counters.sweeps++;
      this.#orphans.endPass();
      this.#rest(HURRY);
      return;
    }
    const begunTick = clock.tick();
    this.#test(names, (orphans) => {
      const pause = Math.max(options.sweepStepMs, SLOWDOWN * Math.min(options.sweepStepMs, clock.tick() - begunTick));
      const hurries = (isUrgent || 2 * orphans > names.length) && !this.#freeing.isBehind;
      this.#after(hurries ? pause / HURRY : pause, () => this.#step(cursor));
    });
  }

  #nextPages(cursor: Cursor): Key[] {
    const { store, isOwnShare } = this.#parts;
    const found = this.#found;
    // The other replicas may have enough space, and then they do not hurry.
    const takesAll = store.isOutOfSpace();
    for (
      let keys = 0;
      keys < KEYS_PER_STEP && found.length < PAGES_PER_STEP && !cursor.done;
      keys += KEYS_PER_ITERATION
    ) {
      store.iterate(cursor, KEYS_PER_ITERATION, (stored, _position, header) => {
        if (header[0] !== CLASS_PAGE) return;
        const name = keyInNamespace(stored);
        if (takesAll || isOwnShare(name)) found.push(name);
      });
    }
    return found.splice(0, PAGES_PER_STEP);
  }

  #test(names: readonly Key[], done: (orphans: number) => void): void {
    let [left, orphans] = [names.length, 0];
    if (left === 0) done(0);
    for (const name of names) {
      this.#orphans.test(name, (isOrphan) => {
        if (isOrphan) {
          orphans++;
          this.#pages.counters.swept++;
          this.#freeing.add([{ name, isSubtree: false }], "after-readers");
        }
        if (--left === 0) done(orphans);
      });
    }
  }
}
