/**
 * Access control for the routes that expose the clients' data or the state of the cluster.
 *
 * Web pages in a browser on this machine can reach the port, too. So GET changes nothing, and POST takes only JSON. Before
 * a page can send that or other methods, the browser asks the server (CORS). Without TLS, a request is refused unless its Host
 * field is localhost, an IP address or a configured name. Otherwise a page could point its own name to this machine (DNS rebinding) and
 * read responses. With TLS, the page's name does not match the certificate.
 */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { assert } from "../../base/assert.ts";
import { TextArguments } from "../../redis/resp/stored-arguments.ts";
import { HELD } from "../state/restore-hold.ts";
import type { ServerContext } from "../state/server-context.ts";
import { type Login, UNCONFIRMED, type User } from "../state/users.ts";
import { HttpError } from "./http-error.ts";
import type { RequestTarget } from "./request-target.ts";
import { recovering } from "./key-operations.ts";

/** Kubernetes completes the name of a pod with the domain of its cluster. */
const plainName = (host: string): string =>
  host
    .toLowerCase()
    .replace(/\.$/, "")
    .replace(/(?<=\.svc)\.cluster\.local$/, "");

/** Throws an HttpError. */
export function checkHost({ config }: Pick<ServerContext, "config">, { host }: Pick<RequestTarget, "host">): void {
  const name = plainName(host.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1"));
  if (config.httpTls !== null || name === "localhost" || isIP(name) !== 0) return;
  const known = config.nodes.flatMap(({ peer, client }) => [peer.host, client.host]);
  if (name !== "" && known.some((one) => plainName(one) === name)) return;
  throw new HttpError(
    403,
    "ERR",
    "without TLS this port answers only under an IP address, as localhost, or under a name in nodes",
  );
}

function unconfirmed(): HttpError {
  return new HttpError(503, "NOQUORUM", UNCONFIRMED);
}

/** The user of the request's Basic credentials. Rejects with an HttpError. */
export function loginOf(context: ServerContext, { headers, socket }: IncomingMessage): Promise<Login> {
  const [, encoded = ""] = /^basic +([A-Za-z0-9+/=]+)$/i.exec(headers.authorization ?? "") ?? [];
  const text = Buffer.from(encoded, "base64").toString("latin1");
  const colon = text.indexOf(":");
  return logIn(context, colon < 0 ? null : [text.slice(0, colon), text.slice(colon + 1)], socket.remoteAddress ?? "?");
}

/** The credentials have one character per byte. Rejects with an HttpError. */
export async function logIn(
  { users, counters, refusedClients, restoreHold }: ServerContext,
  credentials: readonly [name: string, password: string] | null,
  address: string,
): Promise<Login> {
  const [name = "", password = ""] = credentials ?? [];
  const isKnown = credentials !== null && (users.areKnown || Boolean(users.find(name)?.entry));
  if (users.initial !== null && credentials === null && !(await users.confirm("default"))) throw unconfirmed();
  // While there are no users, credentials are ignored. A proxy may pass its own on.
  if (users.initial !== null && (credentials === null || users.all.length === 1)) return { user: users.initial };
  if (credentials === null) throw new HttpError(401, "NOAUTH", "Authentication required");
  if (!isKnown) throw recovering();
  const verdict = await users.verify(name, password);
  if (verdict === "busy") throw new HttpError(503, "BUSY", "too many passwords are being checked; try again later");
  if (verdict === "unconfirmed") throw unconfirmed();
  if (verdict !== "wrong") return verdict;
  counters.failedHandshakes++;
  refusedClients.onLogin(name, address);
  if (restoreHold.isHeld && !users.find(name)?.entry) throw new HttpError(503, "LOADING", HELD);
  throw new HttpError(401, "WRONGPASS", "invalid username-password pair");
}

/** Throws an HttpError unless the user may send this Redis command now. */
export type Permit = (words: readonly string[], database?: number) => void;

/** A request needs the rights of the commands that do the same. Rejects with an HttpError. */
export async function accessOf(
  context: ServerContext,
  request: IncomingMessage,
): Promise<{ user: User; permit: Permit }> {
  const login = await loginOf(context, request);
  if (context.node === null) throw recovering();
  return { user: login.user, permit: permitOf(context, login, request.socket.remoteAddress ?? "?", "http") };
}

export function permitOf(context: ServerContext, login: Login, address: string, where: "http" | "toplevel"): Permit {
  const { commands, users, refusedClients } = context;
  const { user } = login;
  return (words, database = 0) => {
    if (!users.isValid(login)) throw new HttpError(401, "WRONGPASS", "the user was removed or replaced");
    if (users.doubtAbout(user) !== null) throw unconfirmed();
    const args = new TextArguments(words);
    const command = commands.resolve(args);
    assert(command !== null, "a route names a command that exists");
    if (!users.mayRunYet(user, command)) throw recovering();
    const denial = user.rights.denial(command.rule, args, database);
    const { mode } = context.pause;
    if (denial === null && mode !== null && (command.role === "write" || (command.role === "read" && mode === "all")))
      throw new HttpError(503, "BUSY", "an operator has paused the clients (CLIENT PAUSE); try again later");
    if (denial === null && context.restoreHold.refuses(command, args, "", database))
      throw new HttpError(503, "LOADING", HELD);
    if (denial === null) return;
    refusedClients.onDenial(denial, user.name, address, where);
    throw new HttpError(403, "NOPERM", user.rights.explain(denial, "brief"));
  };
}
