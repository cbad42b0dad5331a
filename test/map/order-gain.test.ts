// Goal: an operator learns when further machines add only space. Method: direct calls.
import { expect, it } from "vitest";
import { warningOfGain } from "../../src/map/order-gain.ts";

it.each([
  ["one group", ["a b c"], null],
  ["three machines with two workers each", ["a.1/2 b.1/2 c.1/2", "a.2/2 b.2/2 c.2/2"], null],
  ["four machines", ["a b c", "d b c"], "4 machines can serve fewer requests than 3"],
  ["five machines", ["a b c", "d e c"], "6 machines form two separate groups"],
  ["six machines", ["a b c", "d e f"], null],
  ["six machines with five copies", ["a b c d e", "b c d e f"], "10 machines form"],
])("%s", (_, members, expected) => {
  const groups = members.map((group) => group.split(" "));
  const warning = warningOfGain({ order: { groups, pinned: [], isPaused: false } });
  expect(warning).toEqual(expected === null ? null : expect.stringContaining(expected));
});
