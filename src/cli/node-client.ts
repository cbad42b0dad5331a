/** Sends one RESP command to one node and returns the reply as text, for the commands of operators. */
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { type Address, formatAddress, type ServerConfig } from "../config/index.js";
import { Connection, ConnectionLost, type Word } from "./connection.js";
import { type Reply, ReplyError } from "./reply-parser.js";

export type Answer =
  | { readonly kind: "text"; readonly text: string }
  /** The node replied with an error. */
  | { readonly kind: "error"; readonly text: string }
  /** There was no reply in time, or no connection. */
  | { readonly kind: "silent"; readonly text: string };

/** Paths of PEM files. */
interface ClientTls {
  /** Sent to nodes that ask for a certificate. */
  readonly cert: string;
  readonly key: string;
  /** A node's certificate must be one of these, or be signed by one of them. */
  readonly trusted: readonly string[];
}

/** User name and password, and the TLS files if the port uses TLS. A null user skips authentication. */
export interface Access {
  readonly user: string | null;
  /** One character per byte. */
  readonly password: string;
  readonly tls: ClientTls | null;
}

const NO_ACCESS: Access = { user: null, password: "", tls: null };

/** The certificate of the configured node, and every authority that its configuration trusts. */
export function clientTlsOf({ tls, peerTls }: Pick<ServerConfig, "tls" | "peerTls">): ClientTls | null {
  if (tls === null) return null;
  const { cert, key, ca, clientCa } = tls;
  const authorities = [ca ?? null, clientCa, peerTls?.ca ?? null].filter((path) => path !== null);
  return { cert, key, trusted: [...new Set([cert, ...authorities])] };
}

/**
 * Connects to a node. The host name is not checked against the certificate: certificates made by hand often have none.
 */
export function dial({ host, port }: Address, tls: ClientTls | null): Socket {
  if (tls === null) return connect({ port, host });
  const [cert, key] = [readFileSync(tls.cert), readFileSync(tls.key)];
  const ca = tls.trusted.map((path) => readFileSync(path));
  return connectTls({ host, port, cert, key, ca, minVersion: "TLSv1.3", checkServerIdentity: () => undefined });
}

/** The first command on a connection. */
export function loginOf({ user, password }: Access): readonly Word[] {
  return user === null ? ["PING"] : ["AUTH", Buffer.from(user), password];
}

export async function askNode(
  address: Address,
  words: readonly string[],
  timeoutMs: number,
  access: Access = NO_ACCESS,
): Promise<Answer> {
  const connection = new Connection(dial(address, access.tls), formatAddress(address));
  const timer = setTimeout(() => connection.close(`no reply within ${timeoutMs} ms`), timeoutMs);
  try {
    if (access.user !== null) await connection.call(...loginOf(access));
    const reply = await connection.call(...words.map((word) => Buffer.from(word)));
    return { kind: "text", text: textOf(reply) };
  } catch (error) {
    if (error instanceof ReplyError) return { kind: "error", text: utf8Of(error.message) };
    if (error instanceof ConnectionLost) return { kind: "silent", text: error.why };
    throw error;
  } finally {
    clearTimeout(timer);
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
