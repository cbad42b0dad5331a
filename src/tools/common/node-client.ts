/** Sends one RESP command to one node and returns the reply as text, for the commands of operators. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { atEachDial, dial, type DialProof, type Trust } from "../../net/dial.ts";
import {
  type Address,
  formatAddress,
  hasClientPort,
  type NodeEntry,
  type ServerConfig,
  type TlsFiles,
} from "../../config/index.ts";
import type { Word } from "./command-writer.ts";
import { Connection, ConnectionLost, reasonOf } from "./connection.ts";
import { CommandError, errorCodeOf, EXIT } from "./exit.ts";
import { type Reply, ReplyError } from "./reply-parser.ts";
import { readSecretFile, secureContextOf } from "./secrets.ts";

export type Answer =
  | { readonly kind: "text"; readonly text: string }
  /** The node replied with an error. */
  | { readonly kind: "error"; readonly text: string }
  /** There was no reply in time, or no connection. */
  | { readonly kind: "silent"; readonly text: string };

/** Paths of PEM files, for nodes that ask for a certificate. */
export interface ClientCertificate {
  readonly clientCert?: string;
  readonly clientKey?: string;
}

/** User name and password, and the certificates if the port uses TLS. A null user skips authentication. */
export interface Access {
  readonly user: string | null;
  /** One character per byte. */
  readonly password: string;
  /** Reads the proofs for a dial. */
  readonly tls: (() => readonly DialProof[]) | null;
  /** The tool comes through the ports of the peers, so it also reaches nodes inside programs. */
  readonly usesPeers?: boolean;
}

export function canAsk(node: Pick<NodeEntry, "client" | "peer">, { usesPeers }: Access): boolean {
  return usesPeers === true || hasClientPort(node);
}

/** A node that works accepts a connection in this time. */
export const DIAL_MS = 5000;

const NO_ACCESS: Access = { user: null, password: "", tls: null };

/** Trusts the certificate of the configured node, and every authority that its configuration trusts. */
export function clientTlsOf(
  config: Pick<ServerConfig, "clusterId" | "tls" | "peerTls">,
  certificate: ClientCertificate = {},
): Access["tls"] {
  const [{ tls }, { clientCert, clientKey }] = [config, certificate];
  if (clientKey !== undefined && clientCert === undefined)
    throw new CommandError(EXIT.usage, "--client-key needs --client-cert");
  if (tls === null) {
    if (clientCert === undefined) return null;
    throw new CommandError(EXIT.usage, "--client-cert needs a configuration with tls");
  }
  return atEachDial(() => [trustOf({ ...config, tls }, certificate)]);
}

function trustOf(
  { clusterId, tls, peerTls }: Pick<ServerConfig, "clusterId" | "peerTls"> & { readonly tls: TlsFiles },
  { clientCert, clientKey }: ClientCertificate,
): Trust {
  const trusted = [tls.cert, tls.ca ?? null, tls.clientCa, peerTls?.ca ?? null].filter((path) => path !== null);
  const own =
    clientCert === undefined
      ? certificateOfNode(tls)
      : {
          cert: readSecretFile("--client-cert", clientCert),
          key: readSecretFile("--client-key", clientKey ?? clientCert),
        };
  const context = secureContextOf({ ...own, ca: trusted.map((path) => readFileSync(path)), minVersion: "TLSv1.3" });
  return { context, cluster: clusterId, fingerprint: new X509Certificate(readFileSync(tls.cert)).fingerprint256 };
}

/** Often only the node's own user can read its key. Other users need none, unless the node asks for a certificate. */
function certificateOfNode({ cert, key, clientCa }: TlsFiles): { cert?: Buffer; key?: Buffer } {
  try {
    return { cert: readFileSync(cert), key: readFileSync(key) };
  } catch (error) {
    if (clientCa === null) return {};
    const text = `the nodes ask for a certificate, and ${cert} or its key cannot be read (${errorCodeOf(error)})`;
    throw new CommandError(EXIT.usage, `${text}: name your own with --client-cert and --client-key`);
  }
}

/** Rejects with ConnectionLost. */
export function dialNode(address: Address, tls: Access["tls"], timeoutMs: number): Promise<Socket> {
  const { host, port } = address;
  return new Promise((resolve, reject) => {
    const fail = (why: string): void => {
      clearTimeout(timer);
      reject(new ConnectionLost(formatAddress(address), why));
    };
    const giveUp = dial<Socket>({ host, port }, tls?.() ?? [null], {
      plain: () => connect({ port, host }),
      secure: (socket) => socket,
      socketOf: (socket) => socket,
      onOpen: (socket) => {
        clearTimeout(timer);
        resolve(socket.on("error", () => socket.destroy()));
      },
      onFailure: (error) => fail(reasonOf(error)),
    });
    const timer = setTimeout(() => {
      fail(`no reply within ${timeoutMs} ms`);
      giveUp();
    }, timeoutMs);
  });
}

/** The first command on a connection. */
export function loginOf({ user, password }: Access): readonly Word[] {
  return user === null ? ["PING"] : ["AUTH", Buffer.from(user), password];
}

/** While a command takes longer than this, the node must answer PING within this time. */
const ALIVE_MS = 5000;
const PING_EVERY_MS = 2000;
const LOGIN_ERRORS = ["NOAUTH", "WRONGPASS", "NOPERM"];
const LOGIN_HINT = " (name a user of the role admin with --user and --password-file)";

export async function askNode(
  address: Address,
  words: readonly string[],
  timeoutMs: number,
  access: Access = NO_ACCESS,
): Promise<Answer> {
  const untilMs = performance.now() + timeoutMs;
  let connection: Connection;
  try {
    connection = new Connection(
      await dialNode(address, access.tls, Math.min(timeoutMs, DIAL_MS)),
      formatAddress(address),
    );
  } catch (error) {
    if (error instanceof ConnectionLost) return { kind: "silent", text: error.why };
    throw error;
  }
  const timer = setTimeout(
    () => connection.close(`no reply within ${timeoutMs} ms`),
    Math.max(1, untilMs - performance.now()),
  );
  const ping = async (): Promise<void> => {
    const { kind, text } = await askNode(address, ["PING"], ALIVE_MS, access);
    if (kind === "silent") connection.close(`PING: ${text}`);
  };
  const pings = timeoutMs > ALIVE_MS ? setInterval(() => void ping(), PING_EVERY_MS) : undefined;
  try {
    if (access.user !== null) await connection.call(...loginOf(access));
    const reply = await connection.call(...words.map((word) => Buffer.from(word)));
    return { kind: "text", text: textOf(reply) };
  } catch (error) {
    if (error instanceof ReplyError)
      return { kind: "error", text: utf8Of(error.message) + (LOGIN_ERRORS.includes(error.code) ? LOGIN_HINT : "") };
    if (error instanceof ConnectionLost) return { kind: "silent", text: error.why };
    throw error;
  } finally {
    clearTimeout(timer);
    clearInterval(pings);
    connection.close();
  }
}

function textOf(reply: Reply): string {
  if (typeof reply === "string") return utf8Of(reply);
  return Buffer.isBuffer(reply) ? reply.toString() : String(reply ?? "");
}

function utf8Of(latin1: string): string {
  return Buffer.from(latin1, "latin1").toString();
}
