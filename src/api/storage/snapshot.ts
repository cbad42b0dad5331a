/** The reads that snapshots and transactions share, and the snapshot itself. */
import type { Key } from "../../base/key.js";
import { keysIn, queryOf, type Range, RangeIterator, type RangeOptions, type ValueOf } from "./range.js";
import { type Bytes, keyOf } from "./values.js";
import type { MomentView, View } from "./views.js";

export interface StableView extends View {
  /** Null: the key is absent. */
  expiresAt(key: Key): Promise<number | null>;
}

/** Reads that other writers do not disturb. They reject with "closed", "snapshot-too-old" and "corrupt". */
export class Reader {
  readonly #view: StableView;

  /** @internal */
  constructor(view: StableView) {
    this.#view = view;
  }

  /** The value, or null if the key is absent. */
  async get(key: Bytes): Promise<Uint8Array | null> {
    return this.#view.get(keyOf(key));
  }

  /** Whether the key exists. This reads nothing from the disk. */
  async has(key: Bytes): Promise<boolean> {
    return (await this.#view.expiresAt(keyOf(key))) !== null;
  }

  /** Keys and values in byte order. */
  range<const Options extends RangeOptions>(options?: Options): Range<ValueOf<Options>> {
    return new RangeIterator(this.#view, queryOf("range", options));
  }

  /** Keys in byte order. */
  keys(options?: RangeOptions): AsyncGenerator<Uint8Array> {
    return keysIn(this.#view, queryOf("keys", options));
  }
}

const unreachable = new FinalizationRegistry<MomentView>((moment) => moment.close());

/** The store as it was at one moment. Time stands still in it, so no key expires. */
export class Snapshot extends Reader {
  readonly #moment: MomentView;

  /** @internal */
  constructor(moment: MomentView) {
    // The snapshot, its iterators and its running reads hold this object. When all are gone, the moment can end.
    const view: StableView = {
      check: () => moment.check(),
      prepare: () => moment.prepare(),
      page: (span, limit, withValues) => moment.page(span, limit, withValues),
      get: (key) => moment.get(key).finally(() => view),
      expiresAt: (key) => moment.expiresAt(key).finally(() => view),
    };
    super(view);
    this.#moment = moment;
    unreachable.register(view, moment, moment);
  }

  /** Frees the memory of the snapshot, and rejects its unfinished reads. The garbage collector does that too, but later. */
  close(): void {
    unreachable.unregister(this.#moment);
    this.#moment.close();
  }

  /** `using` closes at the end of the block. */
  [Symbol.dispose](): void {
    this.close();
  }
}
