/** A connection as CLIENT LIST, ACL LOG and the log describe it. */
import type { Logger } from "pino";
import type { ClientFacts } from "./client.ts";

/** As in Redis, a connection belongs to "default" until it authenticates. */
export function userNameOf({ user }: ClientFacts): string {
  return user?.name ?? "default";
}

/** Records who has done something to all keys. */
export function logAction(
  log: Logger | null,
  client: ClientFacts,
  action: string,
  level: "info" | "warn" = "warn",
): void {
  const [user, { remoteAddress, name }] = [userNameOf(client), client];
  log?.[level](
    { audit: true, user, client: remoteAddress, clientName: name },
    `the user ${user} at ${remoteAddress} ${action}`,
  );
}

export function isFlush(command: string): boolean {
  return command === "flushall" || command === "flushdb";
}

export function flushText(command: string, database: number): string {
  return command === "flushall" ? "FLUSHALL" : `FLUSHDB of database ${database}`;
}

/** -1: CLIENT TRACKING is off. 0: the connection gets its invalidations itself. */
export function redirectOf({ tracker }: ClientFacts): number {
  return tracker === null ? -1 : (tracker.options.redirect?.id ?? 0);
}

export function describeClient(client: ClientFacts): string {
  const flags =
    (client.isMonitor ? "O" : "") +
    (client.isBlocked ? "b" : "") +
    (client.subscriptions > 0 ? "P" : "") +
    (client.queuedCommands === null ? "" : "x") +
    (client.tracker === null ? "" : "t") +
    (client.tracker?.isRedirectBroken === true ? "R" : "") +
    (client.tracker?.options.mode === "bcast" ? "B" : "");
  const channels = client.subscriptions - client.patterns - client.shardChannels;
  return (
    `id=${client.id} addr=${client.remoteAddress} laddr=${client.localAddress} fd=-1 name=${client.name} ` +
    `age=${Math.floor(client.ageMs / 1000)} idle=${Math.floor(client.idleMs / 1000)} ` +
    `flags=${flags || "N"} db=${client.database} sub=${channels} psub=${client.patterns} ssub=${client.shardChannels} multi=${client.queuedCommands ?? -1} ` +
    `qbuf=${client.pendingInputBytes} qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 ` +
    `oll=${client.pendingReplies} omem=${client.pendingOutputBytes} tot-mem=0 events=r ` +
    `cmd=${client.lastCommand} user=${userNameOf(client)} redir=${redirectOf(client)} resp=${client.resp3 ? "3" : "2"} ` +
    `lib-name=${client.libName} lib-ver=${client.libVersion}\n`
  );
}

/** A request of HTTP, with the fields that clients need to parse the line. */
export function describeRequest(address: string, user: string): string {
  const unused = "age idle db sub psub qbuf qbuf-free argv-mem obl oll omem tot-mem"
    .split(" ")
    .map((name) => `${name}=0`);
  return `id=0 addr=${address} multi=-1 ${unused.join(" ")} user=${user}`;
}
