/** Iterations that can also be collected at once. */

/** An async generator with `toArray`. */
export interface Listing<Item> extends AsyncGenerator<Item> {
  /**
   * All remaining items.
   *
   * @example
   * ```js
   * await store.keys({ prefix: "user:" }).toArray(); // => []
   * ```
   */
  toArray(): Promise<Item[]>;
}

export function listingOf<Item>(items: AsyncGenerator<Item>): Listing<Item> {
  const toArray = async (): Promise<Item[]> => {
    const all: Item[] = [];
    for await (const item of items) all.push(item);
    return all;
  };
  return Object.assign(items, { toArray });
}
