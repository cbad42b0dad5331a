/** A connection as CLIENT LIST, ACL LOG and the log describe it. */
import type { Logger } from "pino";
import { type AnyClientFacts, type ClientFacts, speaksRedis } from "./client.ts";

/** As in Redis, a connection belongs to "default" until it authenticates. */
export function userNameOf({ user, isPeer }: AnyClientFacts): string {
  return user?.name ?? (isPeer ? "(peer)" : "default");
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
export function redirectOf({ tracker }: Pick<ClientFacts, "tracker">): number {
  return tracker === null ? -1 : (tracker.options.redirect?.id ?? 0);
}

/** Clients need all fields to parse a line, so the other entrances show those of an idle Redis client. */
const IDLE = {
  ...{ isMonitor: false, isBlocked: false, resp3: false, queuedCommands: null, tracker: null },
  ...{ subscriptions: 0, patterns: 0, shardChannels: 0 },
  ...{ pendingInputBytes: 0, pendingReplies: 0, pendingOutputBytes: 0 },
} satisfies Partial<ClientFacts>;

export function describeClient(client: AnyClientFacts): string {
  const redis = speaksRedis(client) ? client : IDLE;
  const flags =
    (redis.isMonitor ? "O" : "") +
    (redis.isBlocked ? "b" : "") +
    (redis.subscriptions > 0 ? "P" : "") +
    (redis.queuedCommands === null ? "" : "x") +
    (redis.tracker === null ? "" : "t") +
    (redis.tracker?.isRedirectBroken === true ? "R" : "") +
    (redis.tracker?.options.mode === "bcast" ? "B" : "");
  const channels = redis.subscriptions - redis.patterns - redis.shardChannels;
  return (
    `id=${client.id} addr=${client.remoteAddress} laddr=${client.localAddress} fd=-1 name=${client.name} ` +
    `age=${Math.floor(client.ageMs / 1000)} idle=${Math.floor(client.idleMs / 1000)} ` +
    `flags=${flags || "N"} db=${client.database} sub=${channels} psub=${redis.patterns} ssub=${redis.shardChannels} multi=${redis.queuedCommands ?? -1} ` +
    `qbuf=${redis.pendingInputBytes} qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 ` +
    `oll=${redis.pendingReplies} omem=${redis.pendingOutputBytes} tot-mem=0 events=r ` +
    `cmd=${client.lastCommand} user=${userNameOf(client)} redir=${redirectOf(redis)} resp=${redis.resp3 ? "3" : "2"} ` +
    `lib-name=${client.libName} lib-ver=${client.libVersion}\n`
  );
}
