/** Reads the secrets, certificates and keys for TLS, at the start and on reload, and converts them to options of node:tls. */
import { readFileSync } from "node:fs";
import type { TlsOptions } from "node:tls";
import { createSecureContext } from "node:tls";
import type { PeerTlsFiles, ServerConfig, TlsFiles } from "../../config/index.ts";
import { readSecrets, type Secrets } from "../../config/secret.ts";
import type { PeerSecrets, PeerTls } from "../../net/options.ts";
import { keyOfSecret } from "../../net/secret-tls.ts";
import { OpenError } from "./open-error.ts";

/** A client that does not complete its handshake in this time is disconnected. */
const HANDSHAKE_MS = 10_000;

export type TlsName = "tls" | "httpTls";

/** Reads the file that a configuration key names. Throws an OpenError. */
export function readSetting(key: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const why = error instanceof Error && "code" in error ? String(error.code) : String(error);
    throw new OpenError("CONFIG", `${key}: ${path} cannot be read (${why})`, error);
  }
}

/** The node's certificate and key, and the common authority. Throws an OpenError that names the configuration key. */
export function peerTlsOf(files: PeerTlsFiles): PeerTls {
  const tls = {
    cert: readSetting("peerTls.cert", files.cert),
    key: readSetting("peerTls.key", files.key),
    ca: readSetting("peerTls.ca", files.ca),
  };
  check("peerTls", files, tls);
  return tls;
}

export interface NodeSecrets {
  readonly inUse: Secrets;
  /** Also ends the connections that have proved none of them. */
  renew(secrets: Secrets): void;
}

export type SecretSettings = Pick<ServerConfig, "secret" | "secretFile">;

/** Null: the node has no secret. Throws an OpenError. */
export function secretsOf({ secret, secretFile }: SecretSettings): Secrets | null {
  if (secretFile === undefined) return secret ?? null;
  const read = readSecrets(secretFile);
  if (read.ok) return read.value;
  throw new OpenError("CONFIG", `secretFile: ${read.problem}`);
}

export function peerSecretsOf(secrets: Secrets, clusterId: string): PeerSecrets {
  return { keys: secrets.map((one) => (one === null ? null : keyOfSecret(one, clusterId))) };
}

function check(name: string, files: { readonly cert: string; readonly key: string }, options: TlsOptions): void {
  try {
    createSecureContext(options);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    const text = `${name}: ${files.cert} and ${files.key} do not make a certificate with its key: ${why}`;
    throw new OpenError("CONFIG", text, error);
  }
}

/**
 * The TLS options that may change while the server runs. `name` is the section of the configuration that names the
 * files. Throws an OpenError that names the configuration key.
 */
export function secureOptions(name: TlsName, files: TlsFiles): Pick<TlsOptions, "cert" | "key" | "ca" | "minVersion"> {
  const options: TlsOptions = {
    cert: readSetting(`${name}.cert`, files.cert),
    key: readSetting(`${name}.key`, files.key),
    minVersion: "TLSv1.3",
    ...(files.clientCa === null ? {} : { ca: readSetting(`${name}.clientCa`, files.clientCa) }),
  };
  check(name, files, options);
  return options;
}

export function serverOptions(name: TlsName, files: TlsFiles): TlsOptions {
  const isMutual = files.clientCa !== null;
  return {
    ...secureOptions(name, files),
    requestCert: isMutual,
    rejectUnauthorized: isMutual,
    handshakeTimeout: HANDSHAKE_MS,
  };
}
