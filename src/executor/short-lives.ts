/**
 * A replica of another group gets only the absolute time of an expiry, which can pass while the operation waits there. So a
 * write with a short duration becomes a call, at whichever entrance it arrives (C30).
 */
import type { Key } from "../base/key.ts";
import type { Keyspace } from "../values/keyspace.ts";
import type { Operation, Step, WriteOutcome } from "../values/operation.ts";
import { writeOutcomeOf } from "../values/steps.ts";
import type { Call } from "./call.ts";

export function isShortLife(
  key: Key,
  operation: Operation,
  requestMs: number,
  node: { holds(key: Key): boolean },
): boolean {
  const ttlMs = "ttlMs" in operation ? operation.ttlMs : undefined;
  return ttlMs !== undefined && ttlMs <= requestMs && !node.holds(key);
}

export function callOfWrite(key: Key, step: Step): Call<WriteOutcome> {
  const run = (keyspace: Keyspace): WriteOutcome => {
    const answer = keyspace.apply(key, step);
    keyspace.stampOf(key); // the answer shows the version
    return writeOutcomeOf(answer, 0);
  };
  return { keys: [key], access: "write", run };
}
