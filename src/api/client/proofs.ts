/** What a client proves itself with. Its files are read at each dial, so it follows their renewal. */
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext } from "node:tls";
import { PlogError } from "../../base/plog-error.ts";
import { keepingSecrets, readSecrets, type Secrets } from "../../config/secret.ts";
import { atEachDial, type DialProof } from "../../net/dial.ts";
import { keyOfSecret } from "../../net/secret-tls.ts";
import type { DialledAddress } from "../../net/sockets.ts";

/** A path, or the PEM itself. */
type Pem = string | Buffer;

export interface ProofOptions {
  readonly cluster: string;
  readonly nodes: readonly DialledAddress[];
  readonly secret?: Secrets | undefined;
  readonly secretFile?: string | undefined;
  readonly tls?: { readonly ca: Pem; readonly cert?: Pem | undefined; readonly key?: Pem | undefined } | undefined;
}

export function refuse(option: string, problem: string): never {
  throw new PlogError("CONFIG", `${option}: ${problem}`);
}

/** Throws a PlogError if the files are wrong now. */
export function proofsOf(options: ProofOptions): () => readonly DialProof[] {
  const { cluster, nodes, secret, secretFile, tls } = options;
  if (secret !== undefined && secretFile !== undefined) refuse("secretFile", "give either it or `secret`");
  if (tls !== undefined && (secret ?? secretFile) !== undefined)
    refuse("tls", "a port takes either certificates or a `secret`");
  if (tls !== undefined)
    return atEachDial(() => [{ context: contextOf(tls), cluster, hosts: nodes.map(({ host }) => host) }]);
  const keys = keepingSecrets(
    () => secretsOf(options),
    (secret) => keyOfSecret(secret, cluster),
  );
  return atEachDial(keys);
}

function secretsOf({ secret = [null], secretFile }: ProofOptions): Secrets {
  if (secretFile === undefined) return secret;
  const read = readSecrets(secretFile);
  return read.ok ? read.value : refuse("secretFile", read.problem);
}

function contextOf(tls: NonNullable<ProofOptions["tls"]>): SecureContext {
  try {
    const [ca, cert, key] = [tls.ca, tls.cert, tls.key ?? tls.cert].map((pem) =>
      typeof pem === "string" ? readFileSync(pem) : pem,
    );
    // Without any, Node would trust the public authorities.
    if (ca?.includes("CERTIFICATE-----") !== true) throw new Error("`ca` contains no certificate in PEM format");
    return createSecureContext({ ca, cert, key, minVersion: "TLSv1.3" });
  } catch (error) {
    return refuse("tls", error instanceof Error ? error.message : String(error));
  }
}
