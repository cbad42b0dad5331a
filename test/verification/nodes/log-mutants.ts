/** The rules of logs and followers (decision 0015), each broken on purpose. */
import { Delivery } from "../../../src/executor/logs/delivery.ts";
import { Follower } from "../../../src/executor/logs/follower.ts";
import { LogCalls, ok } from "../../../src/executor/logs/log-calls.ts";
import { type Append, Log } from "../../../src/values/structures/log.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import type { NodesMutant } from "./profile.ts";

function mutant(name: string, rule: string, apply: NodesMutant["apply"]): NodesMutant {
  return { name: `log-${name}`, rule, apply, plan: { nodes: 3, changes: [], thinkMs: 10 } };
}

const ignoring = (option: keyof Append) => () =>
  replaced(
    Log.prototype,
    "append",
    (append) =>
      function (this: Log, request, run) {
        return append.call(this, { ...request, [option]: undefined }, run);
      },
  );

export const LOG_MUTANTS: readonly NodesMutant[] = [
  mutant("ignores-request-ids", "a repeated append is applied once", ignoring("requestId")),
  mutant("forgotten-is-new", "a request that may be forgotten is refused", ignoring("after")),
  mutant("ignores-expected-index", "an entry gets only its expected index", ignoring("expectedIndex")),
  mutant("skips-trimmed", "a read has no gaps", () =>
    replaced(
      Log.prototype,
      "read",
      (read) =>
        function (this: Log, from, ...limits) {
          return read.call(this, Math.max(from, this.head.first), ...limits);
        },
    ),
  ),
  mutant("trims-beyond-snapshot", "the snapshot covers all trimmed entries", () =>
    replaced(
      Log.prototype,
      "completeUpload",
      (complete) =>
        function (this: Log, index, bytes, _keep, nowMs) {
          complete.call(this, index, bytes, index - this.head.last, nowMs);
        },
    ),
  ),
  mutant("mixes-uploads", "only the latest upload continues", () =>
    replaced(
      Log.prototype,
      "isUploading",
      (isUploading) =>
        function (this: Log, upload) {
          return isUploading.call(this, upload) || isUploading.call(this, upload + 1);
        },
    ),
  ),
  mutant("mixes-downloads", "all parts come from one snapshot", () =>
    replaced(LogCalls.prototype, "isSameSnapshot", () => () => true),
  ),
  mutant("steps-overlap", "a log has one step at a time", () =>
    replaced(
      Delivery.prototype,
      "step",
      (step) =>
        function (this: Delivery, key, count, done) {
          step.call(this, key, count, () => undefined);
          step.call(this, key, count, done);
        },
    ),
  ),
  mutant("shares-older-read", "a strong read needs a read that began after it", () => {
    const waiting = new WeakMap<Follower, Map<string, Parameters<Follower["sync"]>[1][]>>();
    return replaced(
      Follower.prototype,
      "sync",
      (sync) =>
        function (this: Follower, key, done) {
          const byKey = waiting.get(this) ?? new Map();
          const all = byKey.get(key) ?? [];
          waiting.set(this, byKey.set(key, all));
          if (all.push(done) > 1) return;
          sync.call(this, key, (outcome) => {
            for (const one of all.splice(0)) one(outcome);
          });
        },
    );
  }),
  mutant("reads-before-applying", "a strong read waits for the end of the log", () =>
    replaced(
      Delivery.prototype,
      "step",
      (step) =>
        function (this: Delivery, key, count, done) {
          step.call(this, key, count, (outcome) =>
            done(outcome.status === "ok" ? ok({ ...outcome.result, last: outcome.result.applied }) : outcome),
          );
        },
    ),
  ),
];
