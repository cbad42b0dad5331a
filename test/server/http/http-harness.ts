// A real node over a store in memory, with its HTTP and its Redis port, and ways to send requests to the former.
import { connect } from "node:net";
import type { ServerConfig } from "../../../src/config/index.ts";
import { type ServerLimits } from "../../../src/redis/limits.ts";
import { type RunningServer } from "../../../src/server/server.ts";
import type { RespClient } from "../../support/resp-client.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { testConfig } from "../harness.ts";

export interface HttpNode {
  /** URL of a key without its name. */
  readonly base: string;
  readonly port: number;
  /** A Redis connection to the same node, made when it is used for the first time. */
  readonly client: RespClient;
  readonly server: RunningServer;
  connect(): RespClient;
}

export async function startHttpNode(
  change: Partial<ServerConfig> = {},
  limits: Partial<ServerLimits> = {},
): Promise<HttpNode> {
  const { storage, limits: usual } = testConfig();
  const cluster = await TestCluster.plan(1, { change: { storage, limits: usual, ...change }, limits });
  const server = await cluster.open(0);
  const connect = (): RespClient => cluster.connect(0);
  let first: RespClient | undefined;
  const port = server.http?.port ?? 0;
  return {
    base: `http://127.0.0.1:${port}/v1/keys/`,
    port,
    server,
    connect,
    get client() {
      return (first ??= connect());
    },
  };
}

export interface Answer {
  readonly status: number;
  readonly etag: string | null;
  readonly text: string;
}

export async function ask(
  url: string,
  method = "GET",
  headers: Record<string, string> = {},
  body?: string,
): Promise<Answer> {
  const response = await fetch(url, { method, headers, ...(body === undefined ? {} : { body }) });
  return { status: response.status, etag: response.headers.get("etag"), text: await response.text() };
}

/** The header with which a user logs in. */
export function basicAuth(name: string, password = name) {
  return { authorization: `Basic ${Buffer.from(`${name}:${password}`).toString("base64")}` };
}

/** Everything that a socket receives after `text` (one character per byte) until the server closes it. */
export function exchange(port: number, text: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    let received = "";
    socket.on("data", (piece) => {
      received += piece.toString("latin1");
    });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(received));
    socket.write(text, "latin1");
  });
}

/** A request as a client writes it, for a connection that ends with it. */
export function requestText(method: string, target: string, headers: readonly string[] = [], body = ""): string {
  const length = body === "" ? [] : [`Content-Length: ${body.length}`];
  const lines = [`${method} ${target} HTTP/1.1`, "Host: localhost", "Connection: close", ...length, ...headers];
  return `${lines.join("\r\n")}\r\n\r\n${body}`;
}
