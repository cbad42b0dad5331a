/** How a node answers the requests of locks. */
import type { Key } from "../../base/key.ts";
import { writeKey } from "../../node/promises.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import type { Operation, WriteOutcome } from "../../values/operation.ts";
import type { Answers, Requests } from "../calls/backend.ts";
import { callError, closedError, writeError } from "../errors.ts";
import type { ExecutorCalls } from "./calls.ts";
import type { Lifetime } from "./lifetime.ts";
import type { ServingNode } from "./serving.ts";
import { type AttemptResult, queueOf, take, withdraw } from "../calls/lock-steps.ts";

/** For the answer of a renewal, and the bytes that it compares. */
const RENEWAL_BYTES = 4096;

type LockRequests = Pick<Requests, "lock.take" | "lock.renew" | "lock.release" | "lock.withdraw">;

export function lockAnswers(
  { clock, service }: ServingNode,
  life: Lifetime,
  calls: ExecutorCalls,
): Answers<LockRequests> {
  const { nowMs } = calls.host;
  const atOnce = <T>(run: () => Promise<T>): Promise<T> =>
    life.hasEnded ? Promise.reject(closedError("not-applied")) : life.count(run());
  const write = async (key: Key, operation: Operation): Promise<Extract<WriteOutcome, { status: "ok" | "failed" }>> => {
    const outcome = await atOnce(() => writeKey(service, key, operation));
    if (outcome.status === "ok" || outcome.status === "failed") return outcome;
    throw writeError(outcome);
  };
  return {
    "lock.take": (key, attempt) => {
      const [keys, sinceUs] = [[key, queueOf(key)] as const, clock.microseconds()];
      const run = (keyspace: Keyspace): AttemptResult => {
        const [waitedUs, { wallMs, refusal }] = [clock.microseconds() - sinceUs, service.now()];
        return take(keyspace, keys, attempt, {
          nowMs: Math.max(keyspace.nowMs, refusal === null ? wallMs : 0),
          waitedUs,
        });
      };
      // A life cannot begin while the time of the cluster is unknown.
      return calls.runInOrder({ keys, access: "write", run }, nowMs);
    },
    "lock.renew": async (key, value, ttlMs) => {
      // An earlier renewal can arrive after this one, and must not shorten the life.
      const step = { kind: "expire-if", rule: "later", expiryMs: Math.ceil(nowMs() + ttlMs), ttlMs } as const;
      const condition = { kind: "equal", value } as const;
      const outcome = await write(key, { kind: "steps", condition, steps: [step], maxBytes: RENEWAL_BYTES });
      return outcome.status === "ok" || outcome.reason === "unchanged";
    },
    "lock.release": async (key, value) =>
      (await write(key, { kind: "remove", condition: { kind: "equal", value }, returnOld: false })).status === "ok",
    "lock.withdraw": async (key, withdrawal) => {
      const keys = [key, queueOf(key)] as const;
      const run = (keyspace: Keyspace): null => withdraw(keyspace, keys, withdrawal);
      const outcome = await atOnce(() => calls.runNow({ keys, access: "write", run }));
      if (outcome.status !== "ok") throw callError(outcome, "write");
      return null;
    },
  };
}
