/** Restores the order of writes that have waited in different places before they reach their key instance (P15). */
import type { Input } from "../../paxos/step.ts";

/** Sorts the writes among `items` by their request ids, which is the order of their calls. Other items stay in place. */
export function inCallOrder<T>(items: readonly T[], inputOf: (item: T) => Input): readonly T[] {
  if (items.length < 2) return items;
  const counterOf = (item: T): number => {
    const input = inputOf(item);
    return input.type === "write" ? input.request.counter : -1;
  };
  const writes = items.filter((item) => counterOf(item) >= 0).sort((a, b) => counterOf(a) - counterOf(b));
  let next = 0;
  return writes.length < 2 ? items : items.map((item) => (counterOf(item) >= 0 ? (writes[next++] ?? item) : item));
}
