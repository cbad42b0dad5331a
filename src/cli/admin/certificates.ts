/**
 * `plogdb certificates`: uses openssl to create an authority, a certificate for each node of a configuration, and one
 * for clients. Existing files are kept, so a second call adds only the certificates of new nodes.
 */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chmodSync, existsSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadConfig, type NodeEntry } from "../../config/index.ts";
import { makeDirectory } from "../../storage/make-directory.ts";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import type { Output } from "../../tools/common/output.ts";
import { machineOf } from "../../base/workers.ts";

const AUTHORITY = "ca";
const CLIENT = "client";
/** The authority outlives every certificate that it signs. */
const AUTHORITY_DAYS = 3650;
const NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];

export interface CertificateOptions {
  readonly config: string;
  readonly to: string;
  readonly days: number;
}

export function makeCertificates({ config, to, days }: CertificateOptions, output: Output): ExitCode {
  if (days < 1 || days > AUTHORITY_DAYS) {
    throw new CommandError(EXIT.usage, `--days: use 1 to ${AUTHORITY_DAYS}`);
  }
  const { clusterId, nodes: all } = loadConfig(config, process.env, {});
  const nodes = all.map((node) => ({ ...node, id: machineOf(node.id) })); // workers share one certificate
  const taken = nodes.find(({ id }) => id === AUTHORITY || id === CLIENT);
  if (taken !== undefined) {
    const text = `"${taken.id}" is also the name of other files that this command writes; rename the node`;
    throw new CommandError(EXIT.usage, text);
  }
  makeDirectory(to);
  const signer = new Signer(to, days);
  const made = signer.makeAuthority(clusterId) ? [AUTHORITY] : [];
  for (const node of nodes)
    if (signer.make(node.id, [`O=${clusterId}`, `CN=${node.id}`], namesOf(node))) made.push(node.id);
  if (signer.make(CLIENT, [`O=${clusterId}`, `CN=${CLIENT}`], [])) made.push(CLIENT);
  output.event("certificates", { directory: to, made });
  output.line(
    made.length === 0 ? `${to} has all certificates already` : `${to} has new certificates: ${made.join(", ")}`,
  );
  output.line(
    "Copy ca.crt, NODE.crt and NODE.key to each node. Keep ca.key safe: it can create certificates for any node.",
  );
  return EXIT.ok;
}

/** Names and addresses by which clients reach the node. A certificate without them is refused by most clients. */
function namesOf({ peer, client }: NodeEntry): string[] {
  return [...new Set([client.host, peer.host, "localhost", "127.0.0.1", "::1"])].map(
    (host) => `${isIP(host) === 0 ? "DNS" : "IP"}:${host}`,
  );
}

class Signer {
  readonly #directory: string;
  readonly #days: number;

  constructor(directory: string, days: number) {
    this.#directory = directory;
    this.#days = days;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  /** Creates the authority's certificate and key. Returns false if they already exist. */
  makeAuthority(clusterId: string): boolean {
    const [certificate, key] = [this.#path(`${AUTHORITY}.crt`), this.#path(`${AUTHORITY}.key`)];
    if (existsSync(certificate) && existsSync(key)) return false;
    if (existsSync(certificate) || existsSync(key)) {
      throw new CommandError(
        EXIT.usage,
        `${this.#directory} has only one of ca.crt and ca.key: add the other, or remove it`,
      );
    }
    const extensions = ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"];
    this.#openssl([
      ...[
        "req",
        "-x509",
        ...NEW_KEY,
        "-days",
        String(AUTHORITY_DAYS),
        "-subj",
        subjectOf([`O=${clusterId}`, "CN=plogdb"]),
      ],
      ...extensions.flatMap((one) => ["-addext", one]),
      ...["-keyout", key, "-out", certificate],
    ]);
    chmodSync(key, 0o600);
    return true;
  }

  /**
   * Creates a certificate and its key. Returns false if the certificate already exists. A node uses the same
   * certificate as a server and as a client of other nodes.
   */
  make(name: string, subject: readonly string[], alternatives: readonly string[]): boolean {
    const [certificate, key] = [this.#path(`${name}.crt`), this.#path(`${name}.key`)];
    if (existsSync(certificate)) return false;
    using work = mkdtempDisposableSync(join(tmpdir(), "plogdb-certificates-"));
    const [request, extensions] = [join(work.path, "request"), join(work.path, "extensions")];
    const usage = alternatives.length === 0 ? "clientAuth" : "serverAuth,clientAuth";
    const names = alternatives.length === 0 ? "" : `subjectAltName=${alternatives.join(",")}\n`;
    writeFileSync(extensions, `basicConstraints=CA:FALSE\nextendedKeyUsage=${usage}\n${names}`);
    this.#openssl(["req", ...NEW_KEY, "-subj", subjectOf(subject), "-keyout", key, "-out", request]);
    chmodSync(key, 0o600);
    const authority = ["-CA", this.#path(`${AUTHORITY}.crt`), "-CAkey", this.#path(`${AUTHORITY}.key`)];
    const serial = `0x${randomBytes(15).toString("hex")}`;
    this.#openssl([
      ...["x509", "-req", "-in", request, ...authority, "-set_serial", serial, "-days", String(this.#days)],
      ...["-extfile", extensions, "-out", certificate],
    ]);
    return true;
  }

  #openssl(words: readonly string[]): void {
    const { error, status, stderr } = spawnSync("openssl", words, { encoding: "utf8" });
    if (error !== undefined) {
      throw new CommandError(EXIT.failed, `openssl does not start (${error.message}): install the package openssl`);
    }
    if (status !== 0) throw new CommandError(EXIT.failed, `openssl ${words[0] ?? ""} failed: ${stderr.trim()}`);
  }
}

/** openssl separates the parts with slashes. */
function subjectOf(parts: readonly string[]): string {
  return parts.map((part) => `/${part.replaceAll(/[\\/]/g, "\\$&")}`).join("");
}
