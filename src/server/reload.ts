/** The settings that change while a server runs: by a new configuration, or by renewed files of certificates and secrets. */
import type { Logger } from "pino";
import { changedKeys } from "../config/changed-keys.ts";
import type { ServerConfig } from "../config/index.ts";
import { limitsFrom } from "../redis/limits.ts";
import { type SecretSettings, secretsOf } from "../services/common/tls.ts";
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
  readonly replica: Pick<RunningNode, "renewCertificates" | "secrets">;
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
  const { secrets } = replica;
  if (node !== null) watchCertificates({ config: () => inUse, renew, secrets, vitals, log, clock: node.background });
  return (next) => {
    const [before, after] = [inUse, withChangeable(inUse, next)];
    if (after.users.length > 0 && !mayDemandLogins(context))
      throw new OpenError("CONFIG", `users: ${OPEN_PEER_PORT}, and restart them`);
    const certificates = checkRenewal(before, after);
    const nextSecrets = secretsOf(after);
    context.users.replace(after.users);
    if (nextSecrets !== null) secrets?.renew(nextSecrets);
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
  return { ...withSecretOf(running, next), users, tls, httpTls, peerTls, logLevel, nodes, limits };
}

const hasSecret = ({ secret, secretFile }: SecretSettings): boolean => (secret ?? secretFile) !== undefined;

/** Whether the port of the peers asks for a secret at all is decided at the start. */
function withSecretOf(running: ServerConfig, next: ServerConfig): ServerConfig {
  if (!hasSecret(running) || !hasSecret(next)) return running;
  const { secret: _secret, secretFile: _secretFile, ...others } = running;
  const { secret, secretFile } = next;
  return {
    ...others,
    ...(secret === undefined ? {} : { secret }),
    ...(secretFile === undefined ? {} : { secretFile }),
  };
}
