/** A TransientMap behaves like a Map, also while it replaces the one inside. */
import { expect, it } from "vitest";
import { Random } from "../../src/base/random.ts";
import { TransientMap } from "../../src/base/transient-map.ts";

it("keeps the entries of a Map, in the same order, through many deletions", () => {
  const random = new Random(1);
  const [map, plain] = [new TransientMap<number, number>(), new Map<number, number>()];
  for (let step = 0; step < 5000; step++) {
    const key = random.below(40);
    const isDeletion = random.chance(0.5);
    for (const one of [map, plain]) {
      if (isDeletion) one.delete(key);
      else one.set(key, step);
    }
    expect([map.size, map.has(key), map.get(key)]).toEqual([plain.size, plain.has(key), plain.get(key)]);
  }
  expect([[...map.keys()], [...map.values()]]).toEqual([[...plain.keys()], [...plain.values()]]);
});
