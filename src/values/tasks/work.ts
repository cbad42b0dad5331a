/**
 * What a task works with (C41): trees to read, and trees that it writes piece by piece. A task is a generator and does no
 * I/O. Whenever it yields, its host loads the pages that it has missed, stores its new pages, and serves other clients.
 */
import { assert } from "../../base/assert.ts";
import type { Element } from "../structures/tree-range.ts";
import { type Garbage, PAGE_MISS, type PageSource, type Sealed, Tree, type TreeLimits } from "../structures/tree.ts";

/** A sequence in batches. Its reader yields after each one, also after an empty one. */
export type Flow<Item> = Generator<readonly Item[], void, undefined>;
export type Steps<Result = void> = Generator<readonly never[], Result, undefined>;

export const PAUSE: readonly never[] = [];

const LEAVES_PER_STEP = 32;
/** A writer seals after this many bytes for each of `longElements`. Scattered changes touch more pages than a series. */
const SEALED_BYTES = { series: 32, scattered: 8 };

export interface WorkHost extends PageSource {
  readonly limits: TreeLimits;
  /** The pages that were loaded so far may leave the memory. */
  onProgress(): void;
  /** Its garbage has only the pages that must stay until the commit. Throws PAGE_MISS. */
  seal(tree: Tree): Omit<Sealed, "pages">;
  /** Frees a tree that the task has written from nothing. */
  drop(root: Uint8Array): void;
}

export interface WrittenTree {
  readonly root: Uint8Array;
  /** What the tree reached at first, and the new root does not. */
  readonly garbage: readonly Garbage[];
}

export class Work {
  readonly host: WorkHost;
  /** The elements of one step. */
  readonly batchSize: number;
  /** The new value of the target. `isEdit`: it shares pages with the old one. */
  written: (WrittenTree & { readonly isEdit: boolean }) | null = null;
  readonly #sources: readonly Tree[];

  constructor(host: WorkHost, sources: readonly Tree[]) {
    this.host = host;
    this.batchSize = Math.ceil(host.limits.longElements / 4);
    this.#sources = sources;
  }

  source(index = 0): Tree {
    const tree = this.#sources[index];
    assert(tree !== undefined, "a task uses only the sources of its order");
    return tree;
  }

  /** Repeats `step` until it misses no page. */
  *retry<Result>(step: () => Result): Steps<Result> {
    for (;;) {
      try {
        const result = step();
        this.host.onProgress();
        return result;
      } catch (error) {
        if (error !== PAGE_MISS) throw error;
      }
      yield PAUSE;
    }
  }

  /** The elements in a half-open range of ranks. `sharers`: the number of flows that are read side by side. */
  *read(tree: Tree, from = 0, to = tree.size, sharers = 1): Flow<Element> {
    const count = Math.ceil(this.batchSize / Math.min(sharers, 128));
    for (let rank = from; rank < to;) {
      const batch = yield* this.retry(() => tree.range(rank, Math.min(to, rank + count), LEAVES_PER_STEP));
      assert(batch.length > 0, "a task reads within its tree");
      rank += batch.length;
      yield batch;
    }
  }

  /** Gives the target a new tree. */
  *create(fill: (writer: TreeWriter) => Steps): Steps {
    const writer = new TreeWriter(this);
    yield* fill(writer);
    this.written = { ...(yield* writer.seal()), isEdit: false };
  }

  /** Changes the target, which is the first source. That source keeps showing the old elements. */
  *edit(change: (writer: TreeWriter) => Steps): Steps {
    const writer = new TreeWriter(this, Tree.ofImage(this.source().image(), this.host));
    yield* change(writer);
    this.written = { ...(yield* writer.seal()), isEdit: true };
  }
}

/** Changes a tree in bounded memory. That is cheap if the changes come in the order of their keys. */
export class TreeWriter {
  /** Another object after each pause. */
  tree: Tree;
  readonly #work: Work;
  readonly #garbage: Garbage[] = [];

  constructor(work: Work, tree = Tree.open(null, work.host)) {
    this.#work = work;
    this.tree = tree;
  }

  /** The keys must be new, and ascend. */
  *add(elements: Flow<Element>): Steps {
    for (const batch of elements) {
      this.tree.addSorted(batch);
      yield* this.pause();
    }
  }

  /** The elements must be present. */
  *remove(elements: Flow<Element>): Steps {
    for (const batch of elements) {
      for (const element of batch) this.tree.remove(element);
      yield* this.pause("scattered");
    }
  }

  /** Follows each batch of changes. */
  *pause(changes: keyof typeof SEALED_BYTES = "series"): Steps {
    yield PAUSE;
    if (this.tree.changedBytes >= SEALED_BYTES[changes] * this.#work.host.limits.longElements) yield* this.seal();
  }

  *seal(): Steps<WrittenTree> {
    const { host } = this.#work;
    const { root, garbage } = yield* this.#work.retry(() => host.seal(this.tree));
    for (const item of garbage) this.#garbage.push(item);
    this.tree = Tree.open(root, host);
    yield PAUSE;
    return { root, garbage: this.#garbage };
  }
}
