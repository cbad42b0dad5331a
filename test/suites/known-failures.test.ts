// Goal: a listed test of another project's suite cannot fail for a new reason unnoticed.
import { expect, it } from "vitest";
import { isKnown } from "./known-failures.mjs";

it("a failure is known only in its part, under its name and with its error", () => {
  const digits = {
    name: "ZSCORE - listpack",
    problem: "Expected '0.85159505757111831' to be equal to '0.8515950575711183'",
  };
  expect(isKnown("zset", digits)).toBe(true);
  expect(isKnown("list", digits)).toBe(false);
  expect(isKnown("zset", { ...digits, name: "ZRANK" })).toBe(false);
  expect(isKnown("zset", { ...digits, problem: "Expected '0.5' to be equal to ''" })).toBe(false);
  expect(isKnown("zset", { ...digits, problem: "UNKNOWN the write" })).toBe(false);
});
