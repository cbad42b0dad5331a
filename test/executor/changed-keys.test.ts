// Goal: a call that changes more keys than a node's heap can commit is refused, and has no effect.
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { type RunParts, runCalls } from "../../src/executor/run.ts";

it("refuses one changed key more than the limit", () => {
  const input = { states: new Map(), nowMs: 0, maxValueBytes: 9, seed: 1, stopsAtMiss: false, recordsEvents: false };
  const value = Uint8Array.of(1);
  const { calls, changes } = runCalls(input, {} as RunParts, 1, (_, keyspace) => {
    for (let at = 0; at <= 262_144; at++) keyspace.setString(userKey(String(at)), value);
  });
  expect(String(calls[0]?.value)).toContain("may change at most 262144 keys");
  expect(changes.size).toBe(0);
});
