/** Transforms, merges and sorts sequences that need not fit into memory. */
import type { Element } from "../structures/tree-range.ts";
import { Tree } from "../structures/tree.ts";
import { type Flow, PAUSE, type Steps, TreeWriter, type Work } from "./work.ts";

type Keyed = readonly [key: string, value: unknown];

/** Sorted runs of this many bytes for each of `longElements`. Further runs go to the disks. */
const RUN_BYTES = 16;
const MAX_RUNS_IN_MEMORY = 256;
/** Flows that hardly overlap give few items in a round of a merge. Several such rounds share a step. */
const SMALL_BATCH = 512;
const ROUNDS_PER_STEP = 16;

export function* mapped<From, To>(flow: Flow<From>, map: (item: From) => To): Flow<To> {
  for (const batch of flow) yield batch.map(map);
}

export function* filtered<Item>(flow: Flow<Item>, passes: (item: Item) => boolean): Flow<Item> {
  for (const batch of flow) yield batch.filter(passes);
}

/** The items from index `from` to below `to`. */
export function* sliced<Item>(flow: Flow<Item>, from: number, to: number): Flow<Item> {
  let seen = 0;
  for (const batch of flow) {
    yield batch.slice(Math.max(0, from - seen), Math.max(0, to - seen));
    seen += batch.length;
    if (seen > 0 && seen >= to) return;
  }
}

/** Merges flows whose keys ascend strictly. Items with equal keys come in one batch, in the order of their flows. */
export function* merged<Item extends Keyed>(flows: readonly Flow<Item>[]): Flow<Item> {
  let heads = flows.map((flow) => ({ flow, items: [] as Item[], enough: 1, isDone: false }));
  const batch: Item[] = [];
  for (let rounds = 1; heads.length > 0; rounds++) {
    let bound: string | undefined;
    for (const head of heads) {
      // All flows are refilled early, because the shortest reach bounds each round.
      while (head.items.length < head.enough && !head.isDone) {
        const next = head.flow.next();
        if (next.done === true) head.isDone = true;
        else if (next.value.length === 0) yield PAUSE;
        else [head.items, head.enough] = [head.items.concat(next.value), next.value.length];
      }
      const last = head.items.at(-1)?.[0];
      if (last !== undefined && (bound === undefined || last < bound)) bound = last;
    }
    for (const { items } of heads) {
      const beyond = items.findIndex(([key]) => key > (bound ?? ""));
      if (beyond !== 0) for (const item of items.splice(0, beyond < 0 ? items.length : beyond)) batch.push(item);
    }
    heads = heads.filter(({ items, isDone }) => items.length > 0 || !isDone);
    if (heads.length > 0 && batch.length < SMALL_BATCH && rounds % ROUNDS_PER_STEP !== 0) continue;
    yield batch.splice(0).sort((a, b) => (a[0] < b[0] ? -1 : Number(a[0] !== b[0])));
  }
}

/** An external merge sort of elements with different keys. Runs that do not fit into memory are temporary trees. */
export class Sorter {
  readonly #work: Work;
  readonly #stored: Uint8Array[] = [];
  #runs: Tree[] = [];
  #open: Tree;

  constructor(work: Work) {
    this.#work = work;
    this.#open = Tree.open(null, work.host);
  }

  *add(elements: readonly Element[]): Steps {
    const { host } = this.#work;
    const runBytes = RUN_BYTES * host.limits.longElements;
    for (const [key, value] of elements) this.#open.add(key, value);
    yield PAUSE;
    if (this.#open.changedBytes < runBytes) return;
    this.#open.range(0, 1); // sorts the run now, and packs it into one string
    this.#runs.push(this.#open);
    this.#open = Tree.open(null, host);
    const bytes = this.#runs.reduce((sum, { changedBytes }) => sum + changedBytes, 0);
    if (bytes < runBytes * Math.min(MAX_RUNS_IN_MEMORY, host.limits.longElements)) return;
    const writer = new TreeWriter(this.#work);
    yield* writer.add(this.#merged(this.#runs));
    this.#stored.push((yield* writer.seal()).root);
    this.#runs = [];
  }

  *sorted(): Flow<Element> {
    const { host } = this.#work;
    try {
      yield* this.#merged([...this.#stored.map((root) => Tree.open(root, host)), ...this.#runs, this.#open]);
    } finally {
      for (const root of this.#stored) host.drop(root);
    }
  }

  #merged(runs: readonly Tree[]): Flow<Element> {
    // A run's share of a batch follows its size, so that all reach about equally far.
    const total = runs.reduce((sum, { size }) => sum + size, 0);
    return merged(runs.map((run) => this.#work.read(run, 0, run.size, total / Math.max(1, run.size))));
  }
}

export function* sorted(work: Work, elements: Flow<Element>): Flow<Element> {
  const sorter = new Sorter(work);
  for (const batch of elements) yield* sorter.add(batch);
  yield* sorter.sorted();
}
