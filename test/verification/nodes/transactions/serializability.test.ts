/** Goal: the checker of histories over several keys rejects each known anomaly, and accepts what a correct store may do. */
import { expect, it } from "vitest";
import { type HistoryCall, judgeSerializability } from "./serializability.ts";

type Values = Record<string, string | null>;

function call(start: number, end: number, reads: Values, writes: Values = {}): HistoryCall {
  return { start, end, reads: new Map(Object.entries(reads)), writes: new Map(Object.entries(writes)) };
}

const both = call(0, 9, {}, { a: "1", b: "2" });
const unknown = { ...both, end: Infinity };
const expiring = { ...both, expiry: 20 };

it.each([
  ["half a transaction", [both, call(1, 2, { a: "1", b: null })]],
  ["half a transaction, by two reads", [unknown, call(1, 2, { a: "1" }), call(3, 4, { b: null })]],
  ["a stale read", [both, call(10, 11, { a: null })]],
  ["a value from the future", [call(-2, -1, { a: "1" }), unknown]],
  ["a value that nobody wrote", [call(0, 1, { a: "1" })]],
  ["a lost update", [call(0, 9, { a: null }, { a: "1" }), call(0, 9, { a: null }, { a: "2" })]],
  ["write skew", [call(0, 9, { a: null }, { b: "1" }), call(0, 9, { b: null }, { a: "2" })]],
  ["an early expiry", [expiring, call(10, 11, { a: null })]],
  ["the return of an expired value", [expiring, call(21, 22, { a: null }), call(23, 24, { a: "1" })]],
])("rejects %s", (_name, history) => {
  expect(judgeSerializability(history).verdict).toBe("wrong");
});

it.each([
  ["reads on both sides of a commit", [both, call(1, 2, { a: null }), call(3, 4, { a: "1", b: "2" })]],
  ["an unknown outcome that is applied late", [unknown, call(50, 51, { a: null }), call(60, 61, { b: "2" })]],
  [
    "an unknown deletion",
    [both, call(10, Infinity, {}, { a: null }), call(11, 12, { a: "1" }), call(13, 14, { a: null })],
  ],
  ["an expiry", [expiring, call(21, 22, { a: null })]],
])("accepts %s", (_name, history) => {
  expect(judgeSerializability(history).verdict).toBe("ok");
});

it("does not pass a history that it has not decided", () => {
  expect(judgeSerializability([both, call(10, 11, { a: "1" })], 1).verdict).toBe("undecided");
});
