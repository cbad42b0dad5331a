// Goal: no two changes of a key are shown with one stamp, and a shown stamp holds back no call on another key (C10).
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { type RunParts, runCalls } from "../../src/executor/run.ts";

const ABSENT = { content: null, stamp: 4, position: 1 };

/** Each call changes one key, and returns its stamp. */
function run(names: readonly string[], declared: readonly string[] | null = names) {
  const states = new Map(names.map((name) => [userKey(name), ABSENT]));
  const input = { states, nowMs: 1, maxValueBytes: 100, seed: 1, stopsAtMiss: false, recordsEvents: false };
  const keysOfCall = (at: number) => [userKey(declared?.[at] ?? "")];
  return runCalls(
    input,
    { ...({} as RunParts), ...(declared !== null && { keysOfCall }) },
    names.length,
    (at, keyspace) => {
      const key = userKey(names[at] ?? "");
      keyspace.setString(key, Uint8Array.of(at));
      return keyspace.stampOf(key);
    },
  );
}

it("ends a run only before the next call on a key whose new stamp was seen", () => {
  const { calls, changes } = run(["a", "b", "c", "a", "d"]);
  expect(calls.map(({ value }) => value)).toEqual([5, 5, 5]);
  expect(changes.size).toBe(3);
});

it("commits nothing if a call changes such a key without declaring it", () => {
  const { spoilers, changes } = run(["a", "b", "a"], ["a", "b", "c"]);
  expect([spoilers, changes.size]).toEqual([[2], 0]);
});

it("ends at once where the keys of the calls are unknown", () => {
  expect(run(["a", "b"], null).calls).toHaveLength(1);
});
