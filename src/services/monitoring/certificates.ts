/** Judges the configured certificates: for how long they are valid, and whether other nodes would accept this one's. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import type { ServerConfig } from "../../config/index.ts";
import type { CertificateReport } from "./cluster-report.ts";
import { whyInvalid } from "./problems.ts";
import { OpenError } from "../common/open-error.ts";
import { peerTlsOf, readSetting, secureOptions } from "../common/tls.ts";
import { machineOf } from "../../base/workers.ts";

export type Files = Pick<ServerConfig, "tls" | "httpTls" | "peerTls">;
export type Names = Partial<Pick<ServerConfig, "clusterId" | "nodeId">>;

export const SECTIONS = ["tls", "httpTls", "peerTls"] as const;
const PEM = /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END [A-Z0-9 ]*CERTIFICATE-----/g;

/** Throws an OpenError. */
function read(setting: string, path: string): X509Certificate[] {
  const blocks = readSetting(setting, path).toString("latin1").match(PEM);
  if (blocks === null) throw new OpenError("CONFIG", `${setting}: ${path} contains no certificate in PEM format`);
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch (error) {
    throw new OpenError("CONFIG", `${setting}: ${path} contains a damaged certificate`, error);
  }
}

function signersOf(chain: readonly X509Certificate[], authorities: readonly X509Certificate[]): X509Certificate[] {
  return authorities.filter(({ publicKey }) => chain.some((one) => one.verify(publicKey)));
}

/** A chain needs all of its certificates. Of several authorities, one is enough. */
function reportOf(setting: string, all: readonly X509Certificate[], needs: "all" | "one"): CertificateReport {
  const [first, last] = needs === "all" ? [Math.max, Math.min] : [Math.min, Math.max];
  return {
    setting,
    validFromMs: first(...all.map(({ validFrom }) => Date.parse(validFrom))),
    validUntilMs: last(...all.map(({ validTo }) => Date.parse(validTo))),
  };
}

/** One report for each configured file with certificates. Throws an OpenError. */
export function certificatesOf(config: Files): CertificateReport[] {
  return SECTIONS.flatMap((name) => {
    const files = config[name];
    if (files === null) return [];
    const chain = read(`${name}.cert`, files.cert);
    const own = reportOf(`${name}.cert`, chain, "all");
    const [setting, path] = "clientCa" in files ? [`${name}.clientCa`, files.clientCa] : [`${name}.ca`, files.ca];
    if (path === null) return [own];
    const authorities = read(setting, path);
    const signers = name === "peerTls" ? signersOf(chain, authorities) : [];
    return [own, reportOf(setting, signers.length > 0 ? signers : authorities, "one")];
  });
}

/** Checks that connections can be made with the configured files now. Throws an OpenError. */
export function checkFiles(config: Files & Names): void {
  const { tls, httpTls, peerTls } = config;
  if (tls !== null) secureOptions("tls", tls);
  if (httpTls !== null) secureOptions("httpTls", httpTls);
  if (peerTls !== null) peerTlsOf(peerTls);
  for (const name of SECTIONS) checkWhole(name, config[name]);
  for (const one of certificatesOf(config)) {
    const why = whyInvalid(one, Date.now());
    if (why === null) continue;
    const fix = "renew it: see docs/operate/security.md#renew-or-rotate-certificates";
    throw new OpenError("CONFIG", `${one.setting}: the certificate ${why}, so new connections fail; ${fix}`);
  }
  const why = whyPeersRefuse(config);
  if (why !== null) throw new OpenError("CONFIG", `peerTls.cert: ${why}, so the other nodes refuse it`);
}

/** Certificate, key, and the authorities that the node itself uses. */
export function pathsOf(files: Files[keyof Files]): string[] {
  if (files === null) return [];
  return [files.cert, files.key, "clientCa" in files ? files.clientCa : files.ca].flatMap((path) => path ?? []);
}

/** OpenSSL accepts a list of authorities that is cut off, and a key of another algorithm than the certificate's. */
function checkWhole(name: string, files: Files[keyof Files]): void {
  if (files === null) return;
  for (const path of pathsOf(files)) {
    const text = readSetting(name, path).toString("latin1");
    if (text.lastIndexOf("-----BEGIN") > text.lastIndexOf("-----END"))
      throw new OpenError("CONFIG", `${name}: ${path} is cut off`);
  }
  if (read(name, files.cert)[0]?.checkPrivateKey(keyIn(name, files.key)) !== true)
    throw new OpenError("CONFIG", `${name}: ${files.cert} and ${files.key} do not make a certificate with its key`);
}

function keyIn(name: string, path: string): KeyObject {
  try {
    return createPrivateKey(readSetting(name, path));
  } catch (error) {
    throw new OpenError("CONFIG", `${name}.key: ${path} contains no key`, error);
  }
}

/** Checks that a running server can change to the files of `next`, and reports on them. Throws an OpenError. */
export function checkRenewal(running: Files, next: Files & Names): CertificateReport[] {
  if (SECTIONS.some((name) => (running[name] === null) !== (next[name] === null))) {
    throw new OpenError("CONFIG", "tls: switching TLS on or off needs a restart");
  }
  checkFiles(next);
  return certificatesOf(next);
}

function whyPeersRefuse({ peerTls, clusterId, nodeId }: Files & Names): string | null {
  if (peerTls === null) return null;
  const chain = read("peerTls.cert", peerTls.cert);
  if (signersOf(chain, read("peerTls.ca", peerTls.ca)).length === 0) {
    return `no authority in ${peerTls.ca} has signed ${peerTls.cert}`;
  }
  if (nodeId === undefined || clusterId === undefined) return null;
  const subject = chain[0]?.toLegacyObject().subject;
  const isOwn = subject?.CN === machineOf(nodeId) && subject.O === clusterId;
  return isOwn ? null : `the subject of ${peerTls.cert} is not O=${clusterId}, CN=${machineOf(nodeId)}`;
}
