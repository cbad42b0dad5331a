/** Runs one task in steps, between which the node does other work. It loads and stores the task's pages (C41). */
import type { Clock } from "../../base/clock.ts";
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import {
  decodePage,
  garbageOf,
  type NewPage,
  type Page,
  PageCache,
  type Sealed,
  type Tree,
  type TreeLimits,
} from "../../values/structures/tree.ts";
import { type DoneTask, stepsOfTask, type TaskOrder } from "../../values/tasks/task.ts";
import type { Steps, WorkHost } from "../../values/tasks/work.ts";
import type { CallFailure } from "../call.ts";
import type { PageStore } from "../loads.ts";
import type { Purpose } from "../../values/purpose.ts";

/** A task reads most pages once, so they stay out of the node's cache. */
const CACHE_BYTES = 8 << 20;

/** "incomplete": a page is absent. */
export type TaskOutcome = DoneTask | CallFailure | "incomplete";

export class TaskRunner implements WorkHost {
  readonly limits: TreeLimits;
  /** The pages that it has written and not freed. */
  readonly #written = new Set<Key>();
  readonly #store: PageStore;
  readonly #clock: Pick<Clock, "defer">;
  readonly #order: TaskOrder;
  readonly #purpose: Purpose | undefined;
  readonly #done: (outcome: TaskOutcome) => void;
  readonly #steps: Steps<DoneTask>;
  #cache = new PageCache(CACHE_BYTES);
  /** What the present step has loaded. The cache could drop it before the step is repeated. */
  readonly #held = new Map<Key, Page>();
  readonly #missed = new Set<Key>();
  #unwritten: NewPage[] = [];

  constructor(
    store: PageStore,
    clock: Pick<Clock, "defer">,
    order: TaskOrder,
    done: (outcome: TaskOutcome) => void,
    purpose?: Purpose,
  ) {
    this.#purpose = purpose;
    this.limits = store.limits;
    this.#store = store;
    this.#clock = clock;
    this.#order = order;
    this.#done = done;
    this.#steps = stepsOfTask(order, this);
    clock.defer(() => this.#step());
  }

  /** Frees all its pages. No root may reach them, now or later. */
  discard(): void {
    this.#store.discard([...this.#written].map((name) => ({ name })));
    this.#written.clear();
  }

  get(name: Key): Page | undefined {
    const page = this.#cache.get(name) ?? this.#held.get(name) ?? this.#store.cache.get(name);
    if (page === undefined) this.#missed.add(name);
    return page;
  }

  onProgress(): void {
    this.#held.clear();
  }

  seal(tree: Tree): Omit<Sealed, "pages"> {
    const { origin } = this.#order;
    assert(origin !== null, "only a task with a target writes");
    assert(this.#unwritten.length === 0, "a task pauses after each seal");
    const { root, pages, garbage } = tree.seal({ ...origin, names: this.#store.names, limits: this.limits });
    this.#unwritten = pages;
    for (const { name } of pages) this.#written.add(name);
    // No key has ever reached an own page. But pages of the target's present tree can lie below it.
    const own = new Set(garbage.filter(({ name, isSubtree }) => !isSubtree && this.#written.delete(name)));
    this.#store.discard([...own]);
    return { root, garbage: garbage.filter((item) => !own.has(item)) };
  }

  drop(root: Uint8Array): void {
    this.#store.free(garbageOf(root));
  }

  #step(loaded: ReadonlyMap<Key, Uint8Array> = new Map()): void {
    const outcome = this.#compute(loaded);
    if (outcome !== null) this.#done(outcome);
    else if (this.#unwritten.length > 0) {
      this.#store.write(
        this.#unwritten.splice(0),
        (refusal) => {
          if (refusal === null) this.#clock.defer(() => this.#step());
          else this.#done({ status: "not-applied", code: refusal.code, message: refusal.message });
        },
        this.#purpose,
      );
    } else if (this.#missed.size > 0) this.#load([...this.#missed]);
    else this.#clock.defer(() => this.#step());
  }

  #compute(loaded: ReadonlyMap<Key, Uint8Array>): TaskOutcome | null {
    this.#missed.clear();
    try {
      for (const [name, bytes] of loaded) {
        const page = decodePage(bytes);
        this.#held.set(name, page);
        this.#cache.set(name, page);
      }
      const step = this.#steps.next();
      if (step.done !== true) return null;
      // It stays until the commit, as the owner of its pages.
      this.#cache = new PageCache(0);
      if (step.value.written === null) this.discard();
      return step.value;
    } catch (error) {
      return { status: "thrown", error };
    }
  }

  #load(names: readonly Key[]): void {
    const onLoaded: Parameters<PageStore["load"]>[1] = (all) => {
      const loaded = new Map<Key, Uint8Array>();
      for (const [at, name] of names.entries()) {
        const page = all[at] ?? null;
        if (!(page instanceof Uint8Array)) {
          this.#done(page === null ? "incomplete" : { status: "not-applied", code: page.code, message: page.message });
          return;
        }
        loaded.set(name, page);
      }
      // The replies of this turn leave first.
      this.#clock.defer(() => this.#step(loaded));
    };
    this.#store.load(names, onLoaded, Infinity);
  }
}
