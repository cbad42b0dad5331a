/** Passes the outcome of a plan to its renderer. */
import type { PendingPlan } from "../calls/plan.ts";
import { LOST_READ, LOST_WRITE } from "../../values/steps.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { Client } from "../state/client.ts";
import type { PendingReply } from "./pending-reply.ts";

export function renderOutcome(
  out: ReplyWriter,
  pending: PendingReply,
  plan: PendingPlan,
  client: Client,
  server: ServerContext,
): void {
  switch (plan.kind) {
    case "read":
      plan.render(out, pending.read ?? LOST_READ, server);
      if (pending.read?.status === "ok") out.endLoanWhenSent(pending.read);
      return;
    case "write":
      plan.render(out, pending.write ?? LOST_WRITE, server);
      return;
    case "read-many":
    case "write-many":
      if (pending.many !== null) plan.render(out, pending.many, server, client);
      return;
    case "inspect":
      plan.render(out, pending.views, server, client);
      return;
    case "program":
      if (pending.outcome !== null) plan.render(out, pending.outcome, server, client);
      return;
    case "ask":
    case "authenticate":
      plan.render(out, pending.text, server, client);
      return;
    case "wait":
      plan.render(out, pending.read, server, client);
  }
}
