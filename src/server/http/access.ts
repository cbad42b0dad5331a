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
import type { Key } from "../../base/key.ts";
import { type AccessRefusal, type Credentials, logIn } from "../state/access/logins.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { Login, User } from "../state/users.ts";
import { clientOf, requestUsers } from "./http-clients.ts";
import { HttpError, refused } from "./http-error.ts";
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

const STATUSES = {
  NOAUTH: 401,
  WRONGPASS: 401,
  NOPERM: 403,
  NOQUORUM: 503,
  LOADING: 503,
  BUSY: 503,
  FAILED: 503,
} as const;

function errorOf({ code, message }: AccessRefusal): HttpError {
  return new HttpError(STATUSES[code], code, message);
}

function credentialsOf({ headers }: IncomingMessage): Credentials | null {
  const [, encoded = ""] = /^basic +([A-Za-z0-9+/=]+)$/i.exec(headers.authorization ?? "") ?? [];
  const text = Buffer.from(encoded, "base64").toString("latin1");
  const colon = text.indexOf(":");
  return colon < 0 ? null : [text.slice(0, colon), text.slice(colon + 1)];
}

/** The user of the request's Basic credentials. Rejects with an HttpError. */
export async function loginOf(context: ServerContext, request: IncomingMessage): Promise<Login> {
  const client = clientOf(context, request);
  const login = await logIn(credentialsOf(request), client, context);
  if (!("code" in login)) {
    requestUsers.set(request, login.user);
    return (client.login = login);
  }
  if (login.code === "WRONGPASS") context.counters.failedHandshakes++;
  throw errorOf(login);
}

/**
 * For a page that needs no login, and has a part that does. Null: the request may not run `command`. Without credentials it never
 * waits, so that monitoring also works in an outage.
 */
export async function optionalUser(
  context: ServerContext,
  request: IncomingMessage,
  target: RequestTarget,
  command: string,
): Promise<User | null> {
  const { users } = context;
  try {
    const user = credentialsOf(request) === null ? users.initial : (await loginOf(context, request)).user;
    if (user === null || !users.knowsRulesOf(user) || users.doubtAbout(user) !== null) return null;
    if (user.rules.passwords === null) checkHost(context, target); // a web page could be this user
    return users.mayRun(user, command) ? user : null;
  } catch (error) {
    if (error instanceof HttpError) return null;
    throw error;
  }
}

/** Throws an HttpError unless the user may send this Redis command now. */
export type Permit = (words: readonly string[], database?: number) => void;

export interface Access {
  readonly user: User;
  readonly permit: Permit;
  /** Shows a request that uses no keys as the last one of its connection. */
  readonly noteUse: (name: string) => void;
  /** Counts a request on keys for operators. Throws an HttpError for a write whose client may have given it up (P12). */
  readonly begin: (name: string, access: "read" | "write", keys: readonly Key[]) => void;
}

/** A request needs the rights of the commands that do the same. Call it when the request arrives. Rejects with an HttpError. */
export async function accessOf(context: ServerContext, request: IncomingMessage): Promise<Access> {
  const [client, oldAtArrival] = [clientOf(context, request), context.service?.refusalOfInput()];
  const login = await loginOf(context, request);
  if (context.node === null) throw recovering();
  return {
    user: login.user,
    permit: (words, database) => {
      const refusal = client.refusal(login, words, database);
      if (refusal !== null) throw errorOf(refusal);
    },
    noteUse: (name) => client.noteUse(name),
    begin: (name, access, keys) => {
      const tooOld = access === "write" ? (oldAtArrival ?? context.service?.refusalOfInput()) : null;
      if (tooOld) throw refused(tooOld);
      client.count(name, () => keys);
    },
  };
}
