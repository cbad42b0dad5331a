/** How the commands of operators find the nodes of a running cluster, and authenticate. */
import { loadConfig } from "../../config/index.ts";
import { CommandError, EXIT } from "./exit.ts";
import { type Access, type ClientCertificate, clientTlsOf } from "./node-client.ts";
import { type PeerOptions, peerProofOf } from "./peers.ts";
import { readPasswordFile } from "./secrets.ts";

/** Options with which the commands find the nodes and authenticate. */
export interface AdminOptions extends ClientCertificate, PeerOptions {
  readonly config: string;
  readonly user?: string;
  readonly passwordFile?: string;
}

export function accessOf(options: AdminOptions): Access {
  const { config, user, passwordFile } = options;
  const way = peerProofOf(options) ?? { tls: clientTlsOf(loadConfig(config, process.env, {}), options) };
  if (user === undefined && passwordFile === undefined) return { user: null, password: "", ...way };
  if (passwordFile === undefined) throw new CommandError(EXIT.usage, "--user needs --password-file");
  const password = readPasswordFile("--password-file", passwordFile);
  return { user: user ?? "default", password, ...way };
}
