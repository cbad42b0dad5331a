/** Iterations that can also be collected at once. */

/** An async generator with `toArray`. */
export interface Listing<Item> extends AsyncGenerator<Item> {
  /**
   * All remaining items. After a rejection, the listing keeps rejecting.
   *
   * @example
   * ```js
   * await store.keys({ prefix: "user:" }).toArray(); // => []
   * ```
   */
  toArray(): Promise<Item[]>;
}

export function listingOf<Item>(items: AsyncGenerator<Item>): Listing<Item> {
  /** A generator that has thrown would look like one that has yielded everything. */
  let failure: { readonly error: unknown } | undefined;
  const step = items.next.bind(items);
  const fail = (error: unknown): never => {
    failure ??= { error };
    throw failure.error;
  };
  const unlessFailed = (result: IteratorResult<Item>): IteratorResult<Item> =>
    result.done === true && failure !== undefined ? fail(failure.error) : result;
  const next = (): Promise<IteratorResult<Item>> => step().then(unlessFailed, fail);
  const toArray = (): Promise<Item[]> => Array.fromAsync(items);
  return Object.assign(items, { next, toArray });
}
