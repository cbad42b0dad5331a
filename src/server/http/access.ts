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
import type { Role } from "../../config/index.js";
import type { ServerContext } from "../state/server-context.js";
import { mayDo, type User } from "../state/users.js";
import { HttpError } from "./http-error.js";
import type { RequestTarget } from "./request-target.js";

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

/** The user of the request's Basic credentials. Rejects with an HttpError. */
export async function userOf(
  { users, counters, refusedClients }: ServerContext,
  { headers, socket }: IncomingMessage,
): Promise<User> {
  if (users.initial !== null) return users.initial;
  const [, encoded = ""] = /^basic +([A-Za-z0-9+/=]+)$/i.exec(headers.authorization ?? "") ?? [];
  const credentials = Buffer.from(encoded, "base64").toString("latin1");
  const colon = credentials.indexOf(":");
  if (colon < 0) throw new HttpError(401, "NOAUTH", "Authentication required");
  const name = credentials.slice(0, colon);
  const verdict = await new Promise<string>((resolve) => users.verify(name, credentials.slice(colon + 1), resolve));
  if (verdict === "busy") throw new HttpError(503, "BUSY", "too many passwords are being checked; try again later");
  const user = users.find(name);
  if (verdict === "ok" && user !== null) return user;
  counters.failedHandshakes++;
  refusedClients.onLogin(name, socket.remoteAddress);
  throw new HttpError(401, "WRONGPASS", "invalid username-password pair");
}

/** Throws an HttpError. */
export function checkRole(user: User, role: Role): void {
  if (mayDo(user, role)) return;
  const what = role === "write" ? "may not write" : `needs the role ${role} for this`;
  throw new HttpError(403, "NOPERM", `user ${user.name} ${what}`);
}
