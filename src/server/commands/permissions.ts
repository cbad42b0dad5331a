/** Applies the rights of a connection's user to its commands. */
import type { Key } from "../../base/key.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { type ErrorPlan, error } from "../../redis/plans/data-plan.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { Plan } from "../calls/plan.ts";
import type { ClientFacts } from "../state/client.ts";
import type { ServerContext } from "../state/server-context.ts";

type Server = Pick<ServerContext, "refusedClients">;

/** Null: the command is allowed. A refusal is logged. */
export function refusalByRules(
  client: ClientFacts,
  command: Command,
  args: Arguments,
  database: number,
  server: Server,
  planned?: readonly Key[],
): ErrorPlan | null {
  const { user } = client;
  if (user === null || !command.needsUser) return null;
  const denial = user.rights.denial(command.rule, args, database, planned);
  if (denial === null) return null;
  const isQueued = client.queuedCommands !== null || client.lastCommand === "exec";
  server.refusedClients.onDenial(denial, user.name, client, isQueued ? "multi" : "toplevel");
  return error(denial.text ?? `NOPERM ${user.rights.explain(denial, "brief")}`);
}

/** The plan, unless it has a key that the arguments did not show and that the user may not use. */
export function permittedPlan(
  plan: Plan,
  client: ClientFacts,
  command: Command,
  args: Arguments,
  server: Server,
): Plan {
  if (plan.kind !== "call") return plan;
  return refusalByRules(client, command, args, client.database, server, plan.keys) ?? plan;
}
