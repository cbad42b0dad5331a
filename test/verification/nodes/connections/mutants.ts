/** Each mutant breaks one rule for connections of docs/internals/executor.md in the real code. */
import { ReceiverCounts } from "../../../../src/base/receiver-counts.ts";
import { AttemptCommit } from "../../../../src/executor/attempt-commit.ts";
import { Deadlines } from "../../../../src/executor/deadlines.ts";
import { Workspace } from "../../../../src/executor/workspace.ts";
import { CommandRunner } from "../../../../src/redis/calls/command-runner.ts";
import { CallStopped } from "../../../../src/redis/calls/program.ts";
import { ShortRuns } from "../../../../src/redis/scripts/short-runs.ts";
import { Dispatcher } from "../../../../src/server/commands/dispatch.ts";
import { CommandOrder } from "../../../../src/server/connection/command-order.ts";
import { Connection } from "../../../../src/server/connection/connection.ts";
import { SharedScripts } from "../../../../src/server/state/shared-scripts.ts";
import { Rights } from "../../../../src/redis/access/rights.ts";
import { Invalidations } from "../../../../src/server/state/invalidations.ts";
import { Tracker } from "../../../../src/server/state/tracker.ts";
import { ChangeStreams } from "../../../../src/services/notifications/change-streams.ts";
import { decodeBatch } from "../../../../src/services/notifications/message-batch.ts";
import { NodeCalls } from "../../../../src/services/common/node-calls.ts";
import { encodeMessage } from "../../../../src/services/common/node-message.ts";
import { LimitError } from "../../../../src/values/errors.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant } from "../profile.ts";
import { whenShed } from "./probes.ts";
import { messageDuringPartition, pipelineOfLeavingClient, readsBesideTransactions } from "./scenarios.ts";
import { PendingReply } from "../../../../src/server/connection/pending-reply.ts";
import { Pipeline } from "../../../../src/server/connection/pipeline.ts";
import { IntentCoordinator } from "../../../../src/executor/transactions/intents/coordinator.ts";
import { IntentReads } from "../../../../src/executor/transactions/intents/reads.ts";
import { Transactions } from "../../../../src/executor/transactions/transactions.ts";
import { INTENTS } from "../transactions/tuning.ts";

const CALM = { nodes: 3, changes: [], faults: [], thinkMs: 5, faultyMs: 400, patienceMs: 1500 } as const;
const BUSY = { ...CALM, thinkMs: 15, faultyMs: 1000, faults: ["slow-disk", "clog"], faultEveryMs: 100 } as const;
const BUSY_WITH_INTENTS = { ...BUSY, tuning: { commits: INTENTS } };
const OUTAGES = {
  nodes: 3,
  changes: [],
  faults: ["partition", "clog", "slow-disk"],
  faultEveryMs: 100,
  thinkMs: 10,
  clients: 8,
  tuning: { requestMs: 100 },
} as const;

export const CONNECTION_MUTANTS: readonly NodesMutant[] = [
  {
    name: "order-only-by-key",
    rule: "C5",
    plan: CALM,
    apply: around(Dispatcher, "plan", (plan, all) => {
      all[0].chosenOrder = "key";
      return plan(...all);
    }),
  },
  {
    name: "order-key-trusts-scripts",
    rule: "C5",
    plan: CALM,
    apply: around(Dispatcher, "plan", (plan, all) => {
      if (all[0].chosenOrder === "key") all[0].chosenOrder = "declared";
      return plan(...all);
    }),
  },
  { name: "interrupted-script-counts", rule: "C44", plan: CALM, apply: around(ShortRuns, "counts", () => true) },
  {
    name: "publish-overtakes",
    rule: "C5",
    plan: CALM,
    apply: around(CommandOrder, "addRequest", (add, [pending, plan]) =>
      add(pending, plan.kind === "ask" ? { ...plan, overlaps: false } : plan),
    ),
  },
  {
    name: "failure-spares-waiting",
    rule: "C29",
    plan: CALM,
    apply: around(CommandOrder, "refuseWaiting", () => undefined),
  },
  {
    name: "failure-spares-travelling",
    rule: "C29",
    plan: CALM,
    apply: around(Pipeline, "advance", (advance, _all, pipeline) => {
      advance();
      if (pipeline.isEmpty) pipeline.order.recover();
    }),
  },
  {
    name: "shed-command-runs",
    rule: "C52",
    plan: { ...BUSY, isOverloaded: true, tuning: { requestMs: 300 } },
    // The client gets its refusal, so only the values that others read can show the write.
    apply: whenShed(({ replies, work }, { plan }) => {
      if (plan?.kind !== "write") return;
      const unanswered = Object.assign(new PendingReply(replies.length), { plan });
      replies.push(unanswered);
      work.start(unanswered);
    }),
  },
  {
    name: "refused-watch-is-forgotten",
    plan: CALM,
    rule: "C29",
    apply: around(Dispatcher, "plan", (plan, all) => {
      if (all[0].watch?.hasFailed === true) all[0].watch = null;
      return plan(...all);
    }),
  },
  {
    name: "refusal-commits-the-rest",
    rule: "C29",
    plan: CALM,
    apply: around(CommandRunner, "run", (run, all) => {
      try {
        return run(...all);
      } catch (error) {
        if (error instanceof CallStopped || error instanceof LimitError) return { error: error.message };
        throw error;
      }
    }),
  },
  {
    name: "expiry-counts-from-arrival",
    rule: "C30",
    plan: CALM,
    apply: around(Workspace, "apply", (apply, [key, step]) =>
      apply(key, "ttlMs" in step ? { ...step, ttlMs: undefined } : step),
    ),
  },
  { name: "calls-have-no-deadline", rule: "C31", plan: OUTAGES, apply: around(Deadlines, "add", () => undefined) },
  {
    name: "overdue-call-commits",
    rule: "C31",
    plan: OUTAGES,
    apply: around(AttemptCommit, "mayDecide", () => true),
  },
  {
    name: "close-drops-commands",
    rule: "C32",
    scenario: pipelineOfLeavingClient,
    apply: around(Connection, "onSocketClosed", (onClosed, _all, connection) => {
      connection.destroy();
      onClosed();
    }),
  },
  {
    name: "scripts-stay-at-their-node",
    rule: "C33",
    plan: CALM,
    apply: around(SharedScripts, "attach", () => undefined),
  },
  { name: "scripts-count-no-receivers", rule: "C33", plan: CALM, apply: around(ReceiverCounts, "of", () => 0) },
  {
    name: "invalidation-is-dropped",
    rule: "C35",
    plan: CALM,
    apply: around(Invalidations, "send", (send, all) =>
      all[2]?.includes("cached:2") === true ? undefined : send(...all),
    ),
  },
  {
    name: "invalidation-precedes-old-value",
    rule: "C35",
    plan: CALM,
    apply: around(Tracker, "invalidate", (invalidate, [names]) => invalidate(names, 0)),
  },
  {
    name: "message-overtakes-invalidation",
    rule: "C35",
    plan: CALM,
    apply: around(ChangeStreams, "afterChanges", (_afterChanges, [run]) => run()),
  },
  {
    name: "lost-messages-are-not-repeated",
    rule: "C34",
    scenario: messageDuringPartition,
    apply: around(NodeCalls, "ask", (ask, [kind, to, request, silenceMs, done]) =>
      ask(kind, to, request, silenceMs, (answers) => {
        const batch = kind === "changes" && answers.size === 0 ? decodeBatch(request) : null;
        const taken = batch && encodeMessage({ next: batch.head.first + batch.items.length, receivers: [] });
        done(taken === null ? answers : new Map(to.map((node) => [node, taken])));
      }),
    ),
  },
  {
    name: "rules-miss-a-command",
    rule: "access rules",
    plan: CALM,
    apply: around(Rights, "denial", (denial, all) => (all[0].name === "incr" ? null : denial(...all))),
  },
  {
    name: "any-load-is-joint",
    rule: "T12",
    scenario: readsBesideTransactions,
    apply: around(Transactions, "load", (load, [keys, how, done]) =>
      load(keys, how, (all) => done(all, how !== "past")),
    ),
  },
  {
    name: "look-is-not-checked",
    rule: "T23",
    plan: BUSY_WITH_INTENTS,
    apply: around(IntentCoordinator, "checkMany", (_check, [, , done]) => done()),
  },
  {
    name: "read-passes-holding-intent",
    rule: "T23",
    plan: BUSY_WITH_INTENTS,
    apply: around(IntentReads, "complete", (complete, [key, found, done]) => complete(key, found, done, "pass")),
  },
];
