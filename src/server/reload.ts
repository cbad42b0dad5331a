/** The settings that change while a server runs: by a new configuration, or by renewed certificate files. */
import type { Logger } from "pino";
import { changedKeys } from "../config/changed-keys.ts";
import type { ServerConfig } from "../config/index.ts";
import { limitsFrom } from "../redis/limits.ts";
import { watchCertificates } from "../services/monitoring/certificate-watch.ts";
import { checkRenewal, type Files } from "../services/monitoring/certificates.ts";
import type { RunningNode } from "../services/replica.ts";
import type { RespListener } from "./connection/listener.ts";
import type { HttpListener } from "./http/http.ts";
import type { ServerContext } from "./state/server-context.ts";
import { mayDemandLogins, OPEN_PEER_PORT } from "./state/access/peer-guard.ts";
import { OpenError } from "../services/common/open-error.ts";

interface Parts {
  readonly context: ServerContext;
  readonly replica: Pick<RunningNode, "renewCertificates">;
  readonly resp: RespListener;
  readonly http: HttpListener | null;
  readonly log: Logger;
}

type Reload = (next: ServerConfig) => { applied: string[]; needsRestart: string[] };

/** Begins to watch the certificates of an open server, and returns its `reload`. */
export function followSettings({ context, replica, resp, http, log }: Parts): Reload {
  let inUse = context.config;
  const renew = ({ tls, httpTls, peerTls }: Files): void => {
    if (peerTls !== null) replica.renewCertificates(peerTls);
    if (tls !== null) resp.renewCertificates(tls);
    if (httpTls !== null) http?.renewCertificates(httpTls);
  };
  const { vitals, node } = context;
  if (node !== null) watchCertificates({ config: () => inUse, renew, vitals, log, clock: node.background });
  return (next) => {
    const [before, after] = [inUse, withChangeable(inUse, next)];
    if (after.users.length > 0 && !mayDemandLogins(context))
      throw new OpenError("CONFIG", `users: ${OPEN_PEER_PORT}, and restart them`);
    const certificates = checkRenewal(before, after);
    context.users.replace(after.users);
    renew(after);
    vitals.certificates = certificates;
    context.layout.readdress(after.nodes);
    // A program can have passed a logger with a level of its own.
    if (after.logLevel !== before.logLevel) log.level = after.logLevel;
    const { maxClients, maxHttpClients } = limitsFrom(after);
    context.limits = { ...context.limits, maxClients, maxHttpClients };
    resp.applyLimit();
    inUse = after;
    return { applied: changedKeys(before, after), needsRestart: changedKeys(after, next) };
  };
}

function withChangeable(running: ServerConfig, next: ServerConfig): ServerConfig {
  const { users, tls, httpTls, peerTls, logLevel } = next;
  const nodes = running.nodes.map((node) => {
    const other = next.nodes.find(({ id }) => id === node.id && id !== running.nodeId);
    return other === undefined ? node : { ...other, zone: node.zone, replica: node.replica };
  });
  const limits = { ...running.limits, maxClients: next.limits.maxClients };
  return { ...running, users, tls, httpTls, peerTls, logLevel, nodes, limits };
}
