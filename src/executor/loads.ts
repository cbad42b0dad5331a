/** The states and pages that one attempt has loaded (C7, C17). It loads in portions, and stops at the limit of bytes. */
import type { Key } from "../base/key.ts";
import type { KeyState } from "../values/content.ts";
import {
  decodePage,
  type Garbage,
  type NewPage,
  type Page,
  type PageCache,
  type PageNames,
  type PageSource,
  type TreeLimits,
} from "../values/structures/tree.ts";
import type { CallFailure, Meter } from "./call.ts";
import type { Steps } from "./deadlines.ts";
import { type Commits, HAS_INTENT, type IfIntent, type Loaded, type LoadKind } from "./transactions/commits.ts";
import { STILL_LOCKED } from "./transactions/intents/resolver.ts";
import { LOAD_PORTION } from "./tuning.ts";
import { isOutOfSpace } from "../values/operation.ts";
import type { Purpose } from "../values/purpose.ts";

export type Refusal = Extract<CallFailure, { status: "not-applied" }>;
export type How = LoadKind | { readonly ageMs: number; readonly claimMs: number };
type PageRefusal = Pick<Refusal, "code" | "message">;

/** What attempts need of the node's pages. No callback runs during the call that brought it. */
export interface PageStore {
  readonly cache: PageCache;
  readonly names: PageNames;
  readonly limits: TreeLimits;
  /** Null: the page does not exist. The list ends early when its pages exceed `maxBytes`. */
  load(
    names: readonly Key[],
    done: (all: readonly (Uint8Array | null | PageRefusal)[]) => void,
    maxBytes: number,
  ): void;
  write(pages: readonly NewPage[], done: (refusal: PageRefusal | null) => void, purpose?: Purpose): void;
  /** A joint commit has written the page. */
  onWritten(page: NewPage): void;
  /** The pages that a commit has replaced. */
  free(garbage: readonly Garbage[]): void;
  /** The pages of an attempt that certainly failed. */
  discard(pages: readonly Pick<NewPage, "name">[]): void;
}

export class Loads implements PageSource {
  readonly states = new Map<Key, KeyState>();
  /** All states were current at one moment after all calls of this attempt had arrived (T12). */
  areJoint = false;
  /** Keys that could not be read, or whose pages could not. */
  readonly refused = new Map<Key, Refusal>();
  /** Those of them that were refused for their intents. */
  readonly withIntents: Key[] = [];
  /** They stay here, because the cache can drop them before the next run. */
  readonly pages = new Map<Key, Uint8Array>();
  readonly #commits: Commits;
  readonly #store: PageStore;
  readonly #meter: Meter | undefined;
  /** It learns of each portion that has arrived whole. */
  readonly #steps: Steps;
  readonly #ifIntent: IfIntent;
  #bytes = 0;

  constructor(commits: Commits, store: PageStore, meter: Meter | undefined, steps: Steps, ifIntent: IfIntent) {
    this.#ifIntent = ifIntent;
    this.#commits = commits;
    this.#store = store;
    this.#meter = meter;
    this.#steps = steps;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** A single value is never too large. */
  get isTooLarge(): boolean {
    return this.#bytes > this.#commits.options.limits.bytes && this.states.size + this.pages.size > 1;
  }

  get(name: Key): Page | undefined {
    const cached = this.#store.cache.get(name);
    const bytes = cached === undefined ? this.pages.get(name) : undefined;
    if (bytes === undefined) return cached;
    const page = decodePage(bytes);
    this.#store.cache.set(name, page);
    return page;
  }

  put(key: Key, state: KeyState): void {
    this.#bytes += (state.content?.value.length ?? 0) - (this.states.get(key)?.content?.value.length ?? 0);
    this.states.set(key, state);
    this.areJoint = false;
  }

  /** `done` gets the keys that had another stamp here before. After a refusal, the later portions count as refused. */
  loadKeys(keys: readonly Key[], how: How, done: (changed: readonly Key[]) => void): void {
    const changed: Key[] = [];
    const loadFrom = (from: number): void => {
      if (from >= keys.length || this.isTooLarge) {
        done(changed);
        return;
      }
      const most = typeof how === "string" ? this.#commits.options.jointKeys : LOAD_PORTION;
      const wanted = keys.length <= most && from === 0 ? keys : keys.slice(from, from + most);
      this.#ask(wanted, how === "joint" && wanted !== keys ? "past" : how, (all, areJoint) => {
        const [first] = all;
        const isStrong = first?.status === "ok" && first.isStrong;
        let refusal: Refusal | null = null;
        for (let at = 0; at < all.length; at++) refusal = this.#take(wanted[at] as Key, all[at], changed) ?? refusal;
        if (refusal !== null) for (const key of keys.slice(from + all.length)) this.#refuse(key, refusal);
        else this.#steps.onAnswer(isStrong ? "majority" : "anywhere");
        this.areJoint =
          all.length === this.states.size && refusal === null && (areJoint || (all.length === 1 && isStrong));
        loadFrom(refusal === null ? from + all.length : keys.length);
      });
    };
    loadFrom(0);
  }

  /** `missed` has the owner of each page. `done` gets the owners of the missed pages that do not exist. */
  loadPages(missed: ReadonlyMap<Key, Key>, readsAhead: boolean, done: (incomplete: readonly Key[]) => void): void {
    const all = [...(readsAhead ? this.#withNeighbours(missed) : missed)];
    const incomplete = new Set<Key>();
    const loadFrom = (from: number): void => {
      const portion = all.slice(from, from + LOAD_PORTION).filter(([, owner]) => !this.refused.has(owner));
      if (portion.length === 0 || incomplete.size > 0 || this.isTooLarge) {
        done([...incomplete]);
        return;
      }
      const names = portion.map(([name]) => name);
      const take = (loaded: readonly (Uint8Array | null | PageRefusal)[]): void => {
        for (const [at, [name, owner]] of portion.slice(0, loaded.length).entries()) {
          const page = loaded[at] ?? null;
          if (page === null && !missed.has(name)) continue; // a neighbour may belong to an older root
          if (page === null) incomplete.add(owner);
          else if (page instanceof Uint8Array) {
            this.pages.set(name, page);
            this.#bytes += page.length;
          } else this.#refuse(owner, { status: "not-applied", code: page.code, message: page.message });
        }
        if (this.refused.size === 0) this.#steps.onAnswer("anywhere");
        loadFrom(from + LOAD_PORTION);
      };
      this.#store.load(names, take, this.#commits.options.limits.bytes - this.#bytes);
    };
    loadFrom(0);
  }

  /**
   * `missed` and the leaves of the same parents. A script that walks through a structure misses one page in each run, and
   * would otherwise run as often as the structure has pages.
   */
  #withNeighbours(missed: ReadonlyMap<Key, Key>): ReadonlyMap<Key, Key> {
    const wanted = new Map(missed);
    if (this.#bytes > this.#commits.options.limits.bytes / 4) return wanted;
    for (const name of this.pages.keys()) {
      const page = this.get(name);
      if (page?.node.children.some(({ target }) => typeof target === "string" && missed.has(target)) !== true) continue;
      for (const { target } of page.node.children) {
        if (typeof target === "string" && !this.pages.has(target)) wanted.set(target, page.owner);
      }
    }
    return wanted;
  }

  #ask(keys: readonly Key[], how: How, done: (first: readonly Loaded[], areJoint: boolean) => void): void {
    const end: typeof done = (first, areJoint) => {
      this.#meter?.end();
      done(first, areJoint);
    };
    this.#meter?.begin();
    if (typeof how === "string") this.#commits.load(keys, how, end, this.#ifIntent);
    else {
      this.#commits.claim(keys, how.ageMs, how.claimMs, (all) => {
        // A claim is a write. Calls that read or delete must work on a full disk too.
        const isFull = all.some((loaded) => loaded.status === "refused" && isOutOfSpace(loaded.code));
        if (isFull) this.#commits.load(keys, "strong", end);
        else end(all, false);
      });
    }
  }

  #take(key: Key, loaded: Loaded | undefined, changed: Key[]): Refusal | null {
    if (loaded === HAS_INTENT) this.withIntents.push(key);
    if (loaded?.status !== "ok") {
      const { code = "FAILED", message = "the answer was lost" } = loaded ?? {};
      return this.#refuse(key, {
        status: "not-applied",
        code,
        message,
        ...(loaded === STILL_LOCKED && { isLocked: true }),
      });
    }
    const before = this.states.get(key);
    if (before !== undefined && before.stamp !== loaded.stamp) changed.push(key);
    this.put(key, loaded);
    return null;
  }

  #refuse(key: Key, refusal: Refusal): Refusal {
    this.refused.set(key, refusal);
    return refusal;
  }
}
