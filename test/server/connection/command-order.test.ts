// Goal: in the order by key, a refusal also reaches the commands behind a waiting script (C5, C29).
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { PendingPlan } from "../../../src/server/calls/plan.ts";
import { CommandOrder, isOnData } from "../../../src/server/connection/command-order.ts";
import { PendingReply, type Sequence } from "../../../src/server/connection/pending-reply.ts";

/** The order looks only at these fields. */
const PLANS = {
  script: { kind: "script", keys: [userKey("s")] },
  write: { kind: "write", key: userKey("w") },
  message: { kind: "ask", overlaps: true },
};

/** These commands wait behind a script that has just ended. They are numbered from 1. */
function behindScript(...kinds: (keyof typeof PLANS)[]) {
  const started: number[] = [];
  const refused: number[] = [];
  const owner = {
    isClosed: false,
    isRefusing: false,
    mayStart: () => true,
    start: ({ id }: PendingReply) => void started.push(id),
    refuse: ({ id }: PendingReply) => void refused.push(id),
  };
  const order = new CommandOrder(owner, { order: "key" });
  const commands = ["script" as const, ...kinds].map((kind, id) => {
    const plan = PLANS[kind] as unknown as PendingPlan;
    const pending = Object.assign(new PendingReply(id), { plan, isDone: id === 0 });
    if (isOnData(plan, null)) order.add(pending, plan);
    else order.addRequest(pending, plan);
    return pending;
  });
  const sequenceOf = (id: number) => commands[id]?.sequence as Sequence;
  order.onRoundEnded(sequenceOf(0), null);
  return { order, owner, started, refused, sequenceOf };
}

it("refuses some commands behind a sequence of a key, and sends the message that has waited for them", () => {
  const { order, started, refused, sequenceOf } = behindScript("write", "script", "message", "write");
  order.advance();
  expect(started).toEqual([1]);
  order.refuseWaiting(sequenceOf(1), ({ id }) => (id === 2 || id === 4 ? "DISKFULL" : null));
  expect({ started, refused }).toEqual({ started: [1, 3], refused: [2, 4] });
});

it("sends no message behind a write that is overdue", () => {
  const { order, owner, started } = behindScript("write", "message", "script");
  owner.isRefusing = true;
  order.advance();
  expect(started).toEqual([1]);
});
