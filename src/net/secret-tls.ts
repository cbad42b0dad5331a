/**
 * TLS 1.3 with a pre-shared key (RFC 8446 section 2.2), which comes from the secret of a cluster. Each side proves that it has
 * the secret, and neither needs a certificate. The secret itself never travels.
 */
import { createHmac, scryptSync } from "node:crypto";
import type { ConnectionOptions, TlsOptions } from "node:tls";

export interface SecretKey {
  /** Tells a server with several keys which one is meant. */
  readonly identity: string;
  readonly psk: Buffer;
}

const KEY_BYTES = 32;
/** OpenSSL ties a key that it gets from a callback to SHA-256. */
const COMMON = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" } as const;

/** It is slow on purpose, because whoever records a handshake can test guesses of the secret. */
export function keyOfSecret(secret: string, clusterId: string): SecretKey {
  const psk = scryptSync(secret, `plogdb ${clusterId}`, KEY_BYTES);
  return { identity: createHmac("sha256", psk).update("identity").digest("hex").slice(0, 16), psk };
}

/** A server with these options has no certificate, so no handshake succeeds without one of the keys. */
export function acceptingOptions(keys: readonly SecretKey[]): TlsOptions {
  return { ...COMMON, pskCallback: (_socket, identity) => keys.find((key) => key.identity === identity)?.psk ?? null };
}

export function diallingOptions(key: SecretKey): ConnectionOptions {
  return {
    ...COMMON,
    pskCallback: () => key,
    // Node asks this only if the server has ignored the key, and presents a certificate instead.
    checkServerIdentity: () => new Error("the server does not have the secret"),
  };
}
