/** Random choices from lists. */
import { assert } from "../../src/base/assert.ts";
import type { Random } from "../../src/base/random.ts";

export function oneOf<T>(random: Random, list: readonly T[]): T {
  assert(list.length > 0, "there is something to choose");
  return list[random.below(list.length)] as T;
}

export function shuffled<T>(random: Random, list: readonly T[]): T[] {
  const left = [...list];
  return list.flatMap(() => left.splice(random.below(left.length), 1));
}
