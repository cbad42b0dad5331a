/**
 * TLS 1.3 with a pre-shared key (RFC 8446 section 2.2), which comes from the secret of a cluster. Each side proves that it has
 * the secret, and neither needs a certificate. The secret itself never travels.
 */
import { createHmac, scryptSync } from "node:crypto";
import type { Socket } from "node:net";
import type { TlsOptions } from "node:tls";

export interface SecretKey {
  /** Tells a server with several keys which one is meant. */
  readonly identity: string;
  readonly psk: Buffer;
  /** Called when a dialled server has shown that it has this key. */
  readonly onProved?: () => void;
}

const KEY_BYTES = 32;
/** OpenSSL ties a key that it gets from a callback to SHA-256. */
export const SECRET_TLS = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" } as const;

/** Enough for two rotations at once. The oldest key is forgotten. */
const MOST_KEPT_KEYS = 8;
const keptKeys = new Map<string, SecretKey>();
const identities = new WeakMap<Socket, string>();

/** Deriving is slow on purpose, because a recorded handshake lets an attacker test guesses of the secret. So the last keys are kept. */
export function keyOfSecret(secret: string, clusterId: string): SecretKey {
  const key = keptKeys.getOrInsertComputed(`${clusterId} ${secret}`, () => {
    const psk = scryptSync(secret, `plogdb ${clusterId}`, KEY_BYTES);
    return { identity: createHmac("sha256", psk).update("identity").digest("hex").slice(0, 16), psk };
  });
  if (keptKeys.size > MOST_KEPT_KEYS) keptKeys.delete(keptKeys.keys().next().value ?? "");
  return key;
}

/** A server with these options has no certificate, so no handshake succeeds without a key that `find` has. */
export function acceptingOptions(find: (identity: string) => SecretKey | undefined): TlsOptions {
  const pskCallback = (socket: Socket, identity: string): Buffer | null => {
    const key = find(identity);
    if (key !== undefined) identities.set(socket, identity);
    return key?.psk ?? null;
  };
  return { ...SECRET_TLS, pskCallback };
}

/** The key with which an accepted socket has proved itself. One that resumes an earlier session has none. */
export function identityOf(socket: Socket): string | undefined {
  return identities.get(socket);
}
