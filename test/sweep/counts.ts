/** What the sweep counts, over all nodes of a cluster. */

/**
 * `ms` is virtual time, in which computing is free. `reads` are values that come from a disk. `lookups` are keys whose state a
 * node takes from its store, which stands for CPU time. `messages` are packets, and `runs` those of an executor or of a function.
 */
export const COUNTS = ["ms", "reads", "fsyncs", "diskBytes", "messages", "wireBytes", "lookups", "runs"] as const;

export type Count = (typeof COUNTS)[number];
export type Counts = Record<Count, number>;

export function countsBy(valueOf: (count: Count) => number): Counts {
  return Object.fromEntries(COUNTS.map((count) => [count, valueOf(count)])) as Counts; // it has each name
}

/** A change below these costs of a call means nothing. Heartbeats and repairs alone can make it. */
export const NEGLIGIBLE: Counts = {
  ms: 0.05,
  reads: 0.5,
  fsyncs: 0.5,
  diskBytes: 2048,
  messages: 4,
  wireBytes: 2048,
  lookups: 8,
  runs: 1,
};

/** Shows each call of the method to `look`, until the returned function is called. */
export function before<Name extends string, Owner extends Record<Name, (...given: never[]) => unknown>>(
  owner: Owner,
  name: Name,
  look: (...given: Parameters<Owner[Name]>) => unknown,
): () => void {
  const method = owner[name];
  Reflect.set(owner, name, function (this: Owner, ...given: Parameters<Owner[Name]>): unknown {
    look(...given);
    return method.apply(this, given);
  });
  return () => Reflect.set(owner, name, method);
}
