/** Several workers, which take their work from one list. */

/**
 * Calls `run` for each item. When one call fails, no further one begins, `hasFailed` returns true in the others, and the
 * error is thrown after their end.
 */
export async function shareWork<Item>(
  items: Iterable<Item>,
  workers: number,
  run: (item: Item, worker: number, hasFailed: () => boolean) => Promise<void>,
): Promise<void> {
  const left = items[Symbol.iterator]();
  const failures: unknown[] = [];
  const hasFailed = (): boolean => failures.length > 0;
  const running = Array.from({ length: workers }, async (_, worker) => {
    try {
      for (let next = left.next(); next.done !== true && !hasFailed(); next = left.next())
        await run(next.value, worker, hasFailed);
    } catch (error) {
      failures.push(error);
    }
  });
  await Promise.all(running);
  for (const failure of failures) throw failure;
}

export function* inLots<Item>(items: Iterable<Item>, size: number): Generator<readonly Item[]> {
  const lot: Item[] = [];
  for (const item of items) if (lot.push(item) === size) yield lot.splice(0);
  if (lot.length > 0) yield lot;
}
