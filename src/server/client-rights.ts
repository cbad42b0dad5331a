/** The gate of a server, for the clients of the library: their logins, their keys and spans as commands, and refusals as PlogErrors. */
import { clientBytes, type Key, userKey } from "../base/key.ts";
import { PlogError } from "../base/plog-error.ts";
import { prefixOfPattern } from "../redis/access/rights.ts";
import type { NameSpan } from "../replica/group-names.ts";
import type { ClientArrival, ClientRights, LogIn } from "../services/hosted-node.ts";
import { spanOfPrefix } from "../services/keys/ranges.ts";
import { type AccessRefusal, logIn, RECOVERING } from "./state/access/logins.ts";
import { standingOf } from "./state/access/peer-guard.ts";
import { RequestClient } from "./state/access/request-client.ts";
import type { ServerContext } from "./state/server-context.ts";
import type { Login, User } from "./state/users.ts";

/** A client repeats a call at another node after LOADING and FAILED. */
const CODES = {
  NOAUTH: "DENIED",
  WRONGPASS: "DENIED",
  NOPERM: "DENIED",
  NOQUORUM: "LOADING",
  LOADING: "LOADING",
  BUSY: "BUSY",
  FAILED: "FAILED",
} as const;

export function clientLogins(context: ServerContext): LogIn {
  return async (arrival) => {
    const { clients, counters } = context;
    const { line } = arrival;
    const hasEnded = ({ login }: RequestClient): boolean =>
      login !== null && !(context.users.isValid(login) && login.user.rules.isOn);
    const onRightsChanged = (): void => (hasEnded(client) ? client.dismiss() : line.onRightsChanged());
    const client: RequestClient = new RequestClient("library", { ...line, onRightsChanged }, context);
    if (arrival.port === "peer") counters.connections++; // a Redis port has counted its own
    client.login = await loginOf(context, client, arrival);
    client.isPeer = client.login === null;
    if (hasEnded(client)) throw new PlogError("DENIED", "the user was removed, replaced or switched off");
    if (!clients.admits("library"))
      throw new PlogError("BUSY", `the node has its limit of ${context.limits.maxClients} clients (limits.maxClients)`);
    clients.add(client);
    return rightsOf(context, client);
  };
}

/** Null: the client is a peer. */
async function loginOf(
  context: ServerContext,
  client: RequestClient,
  { credentials, wire }: ClientArrival,
): Promise<Login | null> {
  const standing = standingOf(context, wire);
  if (standing === "foreign") throw new PlogError("DENIED", "the certificate is not one of this cluster");
  if (standing === "peer" && credentials === null) return null;
  const bytesOf = (text: string): string => Buffer.from(text).toString("latin1");
  const given = credentials && ([bytesOf(credentials.user), bytesOf(credentials.password)] as const);
  const login = await logIn(given, client, context);
  if ("code" in login) throw errorOf(login);
  if (given !== null && given[0] !== login.user.name)
    throw context.users.areKnown ? new PlogError("DENIED", "the cluster has no such user") : errorOf(RECOVERING);
  if (standing === "needs a user" && login.user === context.users.initial)
    throw new PlogError(
      "DENIED",
      "with the certificate of a client, this node takes only a stored user with a password",
    );
  return login;
}

function rightsOf(context: ServerContext, client: RequestClient): ClientRights {
  const { users, gate, config } = context;
  const { login, user } = client;
  const wordsOf = (command: string, on: Key | NameSpan | null): string[] => {
    const key = typeof on === "string" ? clientBytes(on) : on !== null && user !== null ? prefixAround(on, user) : "0";
    return [...command.split(" "), key, ...(command.endsWith("streams") ? ["0"] : [])]; // an id follows each stream
  };
  const check = (refusal: AccessRefusal | null): void => {
    if (refusal !== null) throw errorOf(refusal);
  };
  return {
    user: user?.name,
    isFree: () => !client.isDismissed && user?.rights.isFree !== false && gate.isOpenTo(client),
    isEarly: () => !users.knowsRulesOf(user) && client.ageMs < config.timeouts.requestMs,
    permit: (command, on) => {
      const words = wordsOf(command, on);
      check(client.refusal(login, words) ?? (isSpan(on) ? client.denial(words, "prefix") : null));
    },
    permitByRules: (command, on) => check(client.denial(wordsOf(command, on), isSpan(on) ? "prefix" : "key")),
    rules: () => user?.rights,
    areRulesCertain: () => !client.isDismissed && users.doubtAbout(user) === null && users.knowsRulesOf(user),
    doubt: () => users.doubtAbout(user),
    confirm: () => (user === null ? Promise.resolve() : users.confirm(user.name)),
    count: (name, keys) => client.count(name, keys),
    traffic: context.trafficOf(client),
    leave: () => context.clients.delete(client),
  };
}

function isSpan(on: Key | NameSpan | null): boolean {
  return typeof on === "object" && on !== null;
}

/** A listing that left out the keys of others would look complete, so it is refused. */
function prefixAround({ low, high }: NameSpan, { rights }: User): string {
  const prefixes = (rights.visibleKeys(0) ?? ["*"]).flatMap((pattern) => prefixOfPattern(pattern) ?? []);
  const around = prefixes.filter((prefix) => {
    const span = spanOfPrefix(userKey(prefix));
    return span.low <= low && high <= span.high;
  });
  const [longest] = around.toSorted((a, b) => b.length - a.length);
  if (longest !== undefined) return longest;
  throw new PlogError(
    "DENIED",
    "the user may list only within a prefix whose keys it may all read, as with ~prefix*",
    "not-applied",
  );
}

function errorOf({ code, message }: AccessRefusal): PlogError {
  return new PlogError(CODES[code], message, "not-applied");
}
