/** Applies new rules to what a connection has begun earlier: subscriptions, MONITOR and commands that wait. */
import type { Command } from "../../redis/plans/command-table.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { SubscriptionKind } from "../../services/notifications/subscriptions.ts";
import type { Client } from "../state/client.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { Login } from "../state/users.ts";
import type { PendingReply } from "./pending-reply.ts";

interface Waiting {
  readonly command: Command;
  readonly args: Arguments;
}

export function mayStay(client: Client, login: Login, waiting: readonly Waiting[], server: ServerContext): boolean {
  const { user } = login;
  if (!server.users.isValid(login) || (client.isMonitor && !server.users.mayRun(user, "monitor"))) return false;
  if (waiting.some(({ command, args }) => user.rights.denial(command.rule, args, client.database) !== null))
    return false;
  return forbiddenSubscriptions(client, server).length === 0;
}

export function forbiddenSubscriptions(
  client: Client,
  { feed }: ServerContext,
): (readonly [SubscriptionKind, string])[] {
  // At that port, no subscription receives the messages of clients.
  if (client.mode === "sentinel") return [];
  return (["channel", "shard", "pattern"] as const)
    .flatMap((kind) => feed.subscriptions.namesOf(client, kind).map((name) => [kind, name] as const))
    .filter(([kind, name]) => client.user?.rights.mayHear(name, kind) !== true);
}

export function blockingCommands(replies: readonly PendingReply[]): Waiting[] {
  return replies.flatMap(({ command, program, isDone }) => {
    if (command === null || program === null || program.timeoutMs === null || isDone) return [];
    return program.parts.flatMap((part) => ("args" in part ? [{ command, args: part.args }] : []));
  });
}
