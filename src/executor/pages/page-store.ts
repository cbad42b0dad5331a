/** Reads, writes and deletes pages as the hidden keys that they are (C15). No callback runs during its call. */
import type { Key } from "../../base/key.ts";
import {
  NO_EXPIRY,
  type Operation,
  type Purposed,
  type RefuseCode,
  type WriteOutcome,
} from "../../values/operation.ts";
import { unlessDamaged } from "../../values/structures/byte-string.ts";
import { decodePage, type NewPage, type Page, PageCache } from "../../values/structures/tree.ts";
import type { Loaded } from "../transactions/commits.ts";
import { PageCounters } from "../../replica/common/page-figures.ts";
import { lacksSpace, type PagesParts } from "./parts.ts";
import { NO_MEMORY } from "../../paxos/space/waits.ts";
import type { Purpose } from "../../values/purpose.ts";

export interface PageRefusal {
  readonly code: RefuseCode;
  readonly message: string;
}

/** Null: a strong read found the page absent. */
export type LoadedPage = Uint8Array | null | PageRefusal;

/** One call has at most about this much in flight, so that other clients get their turn. */
const WINDOW_PAGES = 64;
const WINDOW_BYTES = 1 << 20;
/** The sizes of pages are unknown before the first ones are loaded. */
const FIRST_LOAD_PAGES = 16;

const DELETE: Operation = { kind: "delete" };
const NOT_STORED: PageRefusal = {
  code: "NOQUORUM",
  message: "a part of the structure could not be stored in time; the command was not applied and never will be",
};
const NO_SPACE: PageRefusal = {
  code: "DISKFULL",
  message: "the volumes of this node are nearly full; the command was not applied and never will be; delete keys",
};

export class PageStore {
  readonly cache: PageCache;
  readonly counters = new PageCounters();
  readonly #parts: PagesParts;

  constructor(parts: PagesParts) {
    this.#parts = parts;
    this.cache = new PageCache(parts.options.cacheBytes);
  }

  /** Ends early, with a shorter list, when the pages exceed `maxBytes`. */
  load(names: readonly Key[], maxBytes: number, done: (pages: readonly LoadedPage[]) => void): void {
    const pages: LoadedPage[] = [];
    let bytes = 0;
    let largest = 1;
    const next = (count: number): void => {
      this.#loadTogether(names.slice(pages.length, pages.length + count), (window) => {
        for (const page of window) {
          pages.push(page);
          if (!(page instanceof Uint8Array)) continue;
          bytes += page.length;
          largest = Math.max(largest, page.length);
        }
        // Without a majority, each further window would wait for its own timeout.
        const [refusal] = window;
        if (refusal !== undefined && window.every(isRefusal)) while (pages.length < names.length) pages.push(refusal);
        if (pages.length === names.length || bytes > maxBytes) done(pages);
        else next(Math.min(WINDOW_PAGES, Math.ceil(WINDOW_BYTES / largest)));
      });
    };
    next(FIRST_LOAD_PAGES);
  }

  /** Any copy of a page is right, but only a strong read shows that there is none (C17). */
  #loadTogether(names: readonly Key[], done: (pages: readonly LoadedPage[]) => void): void {
    const { commits } = this.#parts;
    this.counters.loaded += names.length;
    commits.load(names, "past", (past) => {
      const doubtful = names.filter((_, at) => mayExistElsewhere(past[at]));
      const finish = (strong: readonly Loaded[]): void => {
        let at = 0;
        const found = past.map((loaded) => (mayExistElsewhere(loaded) ? strong[at++] : loaded));
        // A load can end early. A page without its strong answer is not absent.
        const end = found.indexOf(undefined);
        done(
          found.slice(0, end < 0 ? undefined : end).flatMap((loaded) => (loaded === undefined ? [] : [pageIn(loaded)])),
        );
      };
      if (doubtful.length === 0) finish([]);
      else commits.load(doubtful, "strong", finish);
    });
  }

  /** A decoded page for background work, which does not fill the cache. Null: it is absent or invalid. */
  peek(name: Key, done: (page: Page | null | "refused") => void, stored: Uint8Array | null = null): void {
    const cached = stored === null ? this.cache.get(name) : validPage(stored);
    if (cached !== undefined) this.#parts.clock.defer(() => done(cached));
    else this.#loadTogether([name], ([page = null]) => done(isRefusal(page) ? "refused" : validPage(page)));
  }

  /** Reports null when all pages are chosen. After a failure it begins no more writes, and waits for the others. */
  write(pages: readonly NewPage[], done: (refusal: PageRefusal | null) => void, purpose?: Purpose): void {
    let [begun, ended, bytesInFlight] = [0, 0, 0];
    let refusal: PageRefusal | null = null;
    const fill = (): void => {
      while (refusal === null && begun - ended < WINDOW_PAGES && bytesInFlight < WINDOW_BYTES) {
        const page = pages[begun];
        if (page === undefined) return;
        begun++;
        bytesInFlight += page.bytes.length;
        this.#writeOne(page, purpose, this.#parts.clock.tick() + this.#parts.requestTicks / 2, (problem) => {
          ended++;
          bytesInFlight -= page.bytes.length;
          refusal ??= problem;
          fill();
          if (ended === begun) done(refusal);
        });
      }
    };
    if (pages.length === 0) this.#parts.clock.defer(() => done(null));
    else fill();
  }

  /** A name has only one value, so a write may be repeated. It is, once, if its outcome is unknown before `retryTick`. */
  #writeOne(
    page: NewPage,
    purpose: Purpose | undefined,
    retryTick: number,
    done: (refusal: PageRefusal | null) => void,
  ): void {
    const { name, bytes: value } = page;
    this.#apply(
      name,
      { kind: "set", value, expiryMs: NO_EXPIRY, condition: { kind: "none" }, returnOld: false, purpose },
      (outcome) => {
        if (outcome.status === "ok") {
          this.onWritten(page);
          done(null);
        } else if (outcome.status === "not-applied") done({ code: outcome.code, message: outcome.message });
        else if (this.#parts.clock.tick() < retryTick) this.#writeOne(page, purpose, 0, done);
        else if (this.#parts.store.memory.level === "full") done(NO_MEMORY);
        else done(lacksSpace(this.#parts.store) ? NO_SPACE : NOT_STORED);
      },
    );
  }

  /** The page is chosen. */
  onWritten({ name, bytes }: NewPage): void {
    this.counters.written++;
    this.counters.writtenBytes += bytes.length;
    this.cache.set(name, decodePage(bytes));
  }

  delete(name: Key, done: (isGone: boolean) => void): void {
    this.cache.delete(name);
    this.#apply(name, DELETE, ({ status }) => {
      if (status === "ok") this.counters.freed++;
      done(status === "ok" || status === "failed");
    });
  }

  #apply(name: Key, operation: Operation & Purposed, done: (outcome: WriteOutcome) => void): void {
    this.#parts.keys.write(name, operation, { onWrite: (_, outcome) => done(outcome), onRead: () => undefined }, 0);
  }
}

function isRefusal(page: LoadedPage): page is PageRefusal {
  return page !== null && !(page instanceof Uint8Array);
}

function mayExistElsewhere(loaded: Loaded | undefined): boolean {
  return loaded?.status === "ok" && loaded.content === null && !loaded.isStrong;
}

function pageIn(loaded: Loaded): LoadedPage {
  return loaded.status === "ok" ? (loaded.content?.value ?? null) : { code: loaded.code, message: loaded.message };
}

function validPage(bytes: Uint8Array | null): Page | null {
  return bytes === null ? null : unlessDamaged(() => decodePage(bytes));
}
