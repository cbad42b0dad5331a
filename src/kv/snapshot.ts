/** The reads that snapshots and transactions share, and the snapshot itself. */
import type { OnlyKnown } from "../config/known-options.ts";
import type { Key } from "../base/key.ts";
import { keysIn, queryOf, type Range, RangeIterator, type RangeOptions, type ValueOf } from "./range.ts";
import { type Bytes, keyOf } from "./values.ts";
import type { MomentView, View } from "./views.ts";
import { type Listing, listingOf } from "../callers/listing.ts";
import { refuseSurplusArguments } from "../callers/no-options.ts";

export interface StableView extends View {
  /** Null: the key is absent. */
  expiresAt(key: Key): Promise<number | null>;
  /** The view of a range that begins now. Later writes of a transaction do not change it. */
  frozen(): View;
}

/** Reads that other writers do not disturb. They reject with "closed", "snapshot-too-old" and "corrupt". */
export class Reader {
  readonly #view: StableView;

  /** @internal */
  constructor(view: StableView) {
    this.#view = view;
  }

  /**
   * The value, or null if the key is absent.
   *
   * @example
   * ```js
   * const [from, to] = await store.transaction((tx) => Promise.all([tx.get("account:1"), tx.get("account:2")]));
   * ```
   */
  async get(key: Bytes): Promise<Uint8Array | null> {
    return this.#view.get(keyOf(key));
  }

  /**
   * Whether the key exists. This reads nothing from the disk.
   *
   * @example
   * ```js
   * await store.transaction((tx) => tx.has("nothing")); // => false
   * ```
   */
  async has(key: Bytes): Promise<boolean> {
    return (await this.#view.expiresAt(keyOf(key))) !== null;
  }

  /**
   * Keys and values in byte order.
   *
   * @example
   * ```js
   * const snapshot = store.snapshot();
   * await store.put("job:1", "mail");
   * await snapshot.range({ prefix: "job:" }).toArray(); // => []
   * snapshot.close();
   * ```
   */
  range<const Options extends RangeOptions>(options?: OnlyKnown<Options, RangeOptions>): Range<ValueOf<Options>> {
    return new RangeIterator(this.#view.frozen(), queryOf("range", options));
  }

  /**
   * Keys in byte order.
   *
   * @example
   * ```js
   * await store.put("cart:7:tea", "1");
   * await store.transaction(async (tx) => {
   *   for await (const key of tx.keys({ prefix: "cart:7:" })) tx.delete(key);
   * });
   * ```
   */
  keys(options?: RangeOptions): Listing<Uint8Array> {
    return listingOf(keysIn(this.#view.frozen(), queryOf("keys", options)));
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
      frozen: () => view,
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

  /**
   * Frees the memory of the snapshot, and rejects its unfinished reads. The garbage collector does that too, but later.
   *
   * @example
   * ```js
   * const snapshot = store.snapshot();
   * try {
   *   await snapshot.get("greeting");
   * } finally {
   *   snapshot.close();
   * }
   * ```
   */
  close(): void {
    unreachable.unregister(this.#moment);
    this.#moment.close();
  }

  /**
   * `using` closes at the end of the block.
   *
   * @example
   * ```js
   * store.snapshot()[Symbol.dispose](); // what `using` calls
   * ```
   */
  [Symbol.dispose](): void {
    this.close();
  }
}

export const READER_ARGUMENTS = { get: 1, has: 1, range: 1, keys: 1 };
refuseSurplusArguments(Snapshot.prototype, { ...READER_ARGUMENTS, close: 0 });
