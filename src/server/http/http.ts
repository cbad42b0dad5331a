/**
 * The HTTP port: health checks and metrics for monitoring, the console (console-files.ts) with its data (http-cluster.ts),
 * and the key API (http-keys.ts).
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import type { Duplex } from "node:stream";
import type { Logger } from "pino";
import type { Address, TlsFiles } from "../../config/index.js";
import type { GroupStats } from "../../node/index.js";
import { userOf } from "./access.js";
import { CONSOLE_HEADERS, consoleFile, consolePage } from "./console-files.js";
import { clusterRoute, respondCluster } from "./http-cluster.js";
import { HttpError } from "./http-error.js";
import { HttpKeys } from "./http-keys.js";
import { KEYS_PATH, type RequestTarget, targetOf } from "./request-target.js";
import { infoText } from "../monitoring/info.js";
import { AUTHENTICATE } from "./responses.js";
import { listenOn } from "../listener.js";
import { metricsText } from "../monitoring/metrics.js";
import type { ServerContext } from "../server-context.js";
import { secureOptions, serverOptions } from "../tls.js";

const REQUEST_TIMEOUT_MS = 10_000;
const MAX_CONNECTIONS = 256;
/** When the server stops, unfinished requests get this much time beyond their own timeout. */
const CLOSE_GRACE_MS = 1000;
/** Interval for closing connections that have become idle after their last response. */
const CLOSING_SWEEP_MS = 20;
/** Limit for the header fields of a request. The key in the path has its own limit. */
const MAX_HEADER_BYTES = 8 * 1024;

/** The same statuses as Node's own responses. */
const STATUS_OF_ERROR: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
  HPE_CHUNK_EXTENSIONS_OVERFLOW: "413 Payload Too Large",
  ERR_HTTP_REQUEST_TIMEOUT: "408 Request Timeout",
};

/** Shown on the text page, and in the answer to an unknown path. */
const PATHS = ["/livez", "/readyz?verbose", "/metrics", "/v1/cluster", "/v1/hotkeys", "/v1/plog/NAME", "/v1/keys/NAME"];

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly text: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export class HttpListener {
  readonly #context: ServerContext;
  readonly #server: Server | TlsServer;
  #secure: TlsServer | null = null;
  readonly #keys: HttpKeys;
  /** The unfinished responses, by connection. */
  readonly #open = new WeakMap<Duplex, ServerResponse>();

  /** Throws an OpenError. */
  constructor(context: ServerContext, log: Logger) {
    this.#context = context;
    this.#keys = new HttpKeys(context);
    const respond = (request: IncomingMessage, response: ServerResponse): void => this.#respond(request, response);
    const limits = {
      requestTimeout: REQUEST_TIMEOUT_MS,
      headersTimeout: REQUEST_TIMEOUT_MS,
      // Percent-encoding needs up to three characters per byte of a key.
      maxHeaderSize: MAX_HEADER_BYTES + 3 * context.limits.maxKeyBytes,
    };
    const { httpTls } = context.config;
    if (httpTls === null) this.#server = createServer(limits, respond);
    else {
      const secure = createTlsServer({ ...limits, ...serverOptions("httpTls", httpTls) }, respond);
      secure.on("tlsClientError", (error, socket) => {
        context.counters.failedHandshakes++;
        log.debug({ client: socket.remoteAddress }, `http: no TLS: ${error.message}`);
        socket.destroy();
      });
      this.#secure = secure;
      this.#server = secure;
    }
    // With this listener, Node leaves "100 Continue" to the code that reads the body.
    this.#server.on("checkContinue", respond);
    this.#server.on("clientError", (error: NodeJS.ErrnoException, socket) => this.#endMalformed(error, socket));
    this.#server.maxConnections = MAX_CONNECTIONS;
  }

  /** Uses new certificates for future connections. Throws an OpenError. */
  renewCertificates(files: TlsFiles): void {
    this.#secure?.setSecureContext(secureOptions("httpTls", files));
  }

  async listen(address: Address): Promise<Address> {
    return { host: address.host, port: await listenOn(this.#server, address, "http") };
  }

  /** Answers the requests that have arrived, then closes all connections. */
  close(): Promise<void> {
    const server = this.#server;
    const sweep = setInterval(() => server.closeIdleConnections(), CLOSING_SWEEP_MS);
    const lastCall = setTimeout(
      () => server.closeAllConnections(),
      this.#context.config.timeouts.requestMs + CLOSE_GRACE_MS,
    );
    return new Promise((resolve) => {
      server.close(() => {
        clearInterval(sweep);
        clearTimeout(lastCall);
        resolve();
      });
      server.closeIdleConnections();
    });
  }

  /**
   * Handles input that is not HTTP. An earlier write on this connection can still take effect, so its response must
   * come first. The client would take an earlier 400 as the response to that write, and conclude that nothing changed.
   */
  #endMalformed(error: NodeJS.ErrnoException, socket: Duplex): void {
    const response = this.#open.get(socket);
    if (response?.req.complete === true && !response.writableFinished) {
      response.once("close", () => socket.destroy());
      response.once("finish", () => socket.end());
    } else if (socket.writable && error.code !== "ECONNRESET") {
      socket.end(`HTTP/1.1 ${STATUS_OF_ERROR[error.code ?? ""] ?? "400 Bad Request"}\r\nConnection: close\r\n\r\n`);
    } else {
      socket.destroy();
    }
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    this.#open.set(request.socket, response);
    const target = targetOf(request);
    if (target.path.startsWith(KEYS_PATH)) {
      void this.#keys.respond(target, request, response);
      return;
    }
    const route = clusterRoute(target.path);
    if (route !== null) {
      void respondCluster(this.#context, route, target, request, response);
      return;
    }
    request.resume();
    if (target.path === "/") {
      void this.#respondFront(request, response);
      return;
    }
    sendText(request, response, this.#answer(request, target));
  }

  /** Browsers get the console, if their user may use it. Programs get text, which needs no authentication. */
  async #respondFront(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.setHeader("vary", "accept");
    const isRead = request.method === "GET" || request.method === "HEAD";
    const page = isRead ? consolePage(request.headers.accept) : null;
    const text = isRead ? plain(200, frontPage(this.#context)) : WRONG_METHOD;
    if (page === null) {
      sendText(request, response, text);
      return;
    }
    try {
      await userOf(this.#context, request);
      sendText(request, response, { status: 200, ...page, headers: CONSOLE_HEADERS });
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      if (error.status === 401) response.setHeader("www-authenticate", AUTHENTICATE);
      sendText(request, response, { ...text, status: error.status });
    }
  }

  #answer({ method }: IncomingMessage, { path, query }: RequestTarget): Answer {
    if (method !== "GET" && method !== "HEAD") return WRONG_METHOD;
    switch (path) {
      case "/livez":
        return plain(200, "ok\n");
      case "/readyz":
        return readiness(this.#context, query.has("verbose"));
      case "/metrics":
        return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", text: metricsText(this.#context) };
      default: {
        const file = consoleFile(path);
        if (file !== null) return { status: 200, ...file, headers: CONSOLE_HEADERS };
        return plain(404, `the paths are /, ${PATHS.join(", ")}\n`);
      }
    }
  }
}

function sendText(request: IncomingMessage, response: ServerResponse, { status, type, text, headers }: Answer): void {
  // A client that waits for "100 Continue" might never send its body. Its next request would then be read as that body,
  // so the connection is closed.
  if (request.headers.expect !== undefined) response.setHeader("connection", "close");
  if (status === 405) response.setHeader("allow", "GET, HEAD");
  const length = String(Buffer.byteLength(text));
  const own = { "content-type": type, "cache-control": "no-store", "content-length": length };
  response.writeHead(status, { ...headers, ...own });
  response.end(request.method === "HEAD" ? "" : text);
}

function plain(status: number, text: string): Answer {
  return { status, type: "text/plain; charset=utf-8", text };
}

const WRONG_METHOD = plain(405, "only GET and HEAD\n");

interface Check {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
}

function checks(context: ServerContext): readonly Check[] {
  const stats = context.service?.stats();
  if (stats === undefined) return [{ name: "recovery", ok: false, detail: "the data is being recovered" }];
  const waiting = stats.waitingFor.length > 0 ? `, waits for ${stats.waitingFor.join(", ")}` : "";
  return [
    { name: "recovery", ok: stats.state !== "loading", detail: stats.state === "loading" ? "not done" : "done" },
    { name: "node", ok: stats.state === "serving", detail: `${stats.state}${waiting}` },
    ...(context.service?.groupStats() ?? []).map((one) => quorumOf(one, context.layout.groups.length > 1)),
  ];
}

function quorumOf({ group, stats }: GroupStats, isOneOfMany: boolean): Check {
  const reached = stats.peers.filter((peer) => peer.state === "self" || peer.state === "connected").length;
  const needed = Math.floor(stats.peers.length / 2) + 1;
  return {
    name: isOneOfMany ? `quorum of group ${group}` : "quorum",
    ok: reached >= needed,
    detail: `${reached} of ${stats.peers.length} nodes reached, ${needed} needed`,
  };
}

/** Returns 200 if the node can serve clients. ?verbose lists the result of each check. */
function readiness(context: ServerContext, verbose: boolean): Answer {
  const all = checks(context);
  const ready = all.every((check) => check.ok);
  const lines = all.map((check) => `[${check.ok ? "+" : "-"}] ${check.name}: ${check.detail}\n`);
  return plain(ready ? 200 : 503, `${verbose ? lines.join("") : ""}${ready ? "ready" : "not ready"}\n`);
}

function frontPage(context: ServerContext): string {
  const { config } = context;
  const head = `plogdb node ${config.nodeId} of cluster ${config.clusterId}\n\n`;
  const info = infoText(context, ["server", "clients", "stats", "plogdb"]).replaceAll("\r\n", "\n");
  return `${head}${readiness(context, true).text}\n${info}\n${PATHS.join("  ")}\n`;
}
