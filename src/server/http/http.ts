/**
 * The HTTP port: health checks and metrics for monitoring, the console (console-files.ts) with its data (http-cluster.ts),
 * and the key API (http-keys.ts).
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Logger } from "pino";
import type { Address, TlsFiles } from "../../config/index.ts";
import type { ServerLimits } from "../../redis/limits.ts";
import { type Check, readinessChecks, settledCheck } from "../../services/monitoring/readiness.ts";
import { loginOf, optionalUser } from "./access.ts";
import { CONSOLE_HEADERS, consoleFile, consolePage } from "./console-files.ts";
import { clusterRoute, respondCluster } from "./http-cluster.ts";
import { admitClient, countRequest, lastResponses } from "./http-clients.ts";
import { HttpConnections } from "./http-connections.ts";
import { HttpError } from "./http-error.ts";
import { HttpKeys } from "./http-keys.ts";
import { respondTransaction, TRANSACTION_PATH } from "./http-transaction.ts";
import { KEYS_PATH, mistakeInCheck, type RequestTarget, targetOf } from "./request-target.ts";
import { infoText } from "../monitoring/info.ts";
import { AUTHENTICATE, sendError } from "./responses.ts";
import { UnreadOutput } from "./unread-output.ts";
import { listenOn } from "../connection/listener.ts";
import { metricsText } from "../monitoring/metrics.ts";
import { LOAD_COMMAND } from "../monitoring/shown-load.ts";
import type { ServerContext } from "../state/server-context.ts";
import { secureOptions, serverOptions } from "../../services/common/tls.ts";

/** Time to send a whole request, however steadily it arrives. */
const REQUEST_TIMEOUT_MS = 600_000;
/** Node checks its time limits at this interval. */
const CHECK_MS = 1000;
/** Refused connections are logged at most this often. */
const WARN_MS = 60_000;
/** When the server stops, unfinished requests get this much time beyond their own timeout. */
const CLOSE_GRACE_MS = 1000;
/** Interval for closing connections that have become idle after their last response. */
const CLOSING_SWEEP_MS = 20;
/** Limit for the header fields of a request. The key in the path has its own limit. */
const MAX_HEADER_BYTES = 8 * 1024;

/** Shown on the text page, and in the answer to an unknown path. */
const PATHS = [
  "/livez",
  "/readyz?verbose",
  "/metrics",
  "/v1/cluster",
  "/v1/clients",
  "/v1/events",
  "/v1/users",
  "/v1/slowlog",
  "/v1/load",
  "/v1/hotkeys",
  "/v1/usage",
  "/v1/scan",
  "/v1/plog/NAME",
  "/v1/contents/NAME",
  TRANSACTION_PATH,
  "/v1/keys/NAME",
];

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly text: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export class HttpListener {
  readonly #context: ServerContext;
  readonly #server: Server;
  #secure: TlsServer | null = null;
  readonly #unread: UnreadOutput;
  readonly #keys: HttpKeys;
  readonly #connections: HttpConnections;
  readonly #log: Logger;
  #warnedMs = Number.NEGATIVE_INFINITY;

  /** Throws an OpenError. */
  constructor(context: ServerContext, log: Logger) {
    this.#context = context;
    this.#log = log;
    this.#unread = new UnreadOutput(context);
    this.#keys = new HttpKeys(context, this.#unread);
    const respond = (request: IncomingMessage, response: ServerResponse): void => this.#respond(request, response);
    const limits = {
      requestTimeout: REQUEST_TIMEOUT_MS,
      headersTimeout: context.limits.httpPauseMs,
      connectionsCheckingInterval: CHECK_MS,
      // Percent-encoding needs up to three characters per byte of a key.
      maxHeaderSize: MAX_HEADER_BYTES + 3 * context.limits.maxKeyBytes,
    };
    const { httpTls } = context.config;
    if (httpTls === null) this.#server = createServer(limits, respond);
    else {
      const secure = createTlsServer({ ...limits, ...serverOptions("httpTls", httpTls) }, respond);
      secure.on("tlsClientError", (error, socket) => {
        context.refusedClients.onHandshake(error, socket.remoteAddress);
        socket.destroy();
      });
      this.#secure = secure;
      this.#server = secure;
    }
    // With this listener, Node leaves "100 Continue" to the code that reads the body.
    this.#server.on("checkContinue", respond);
    this.#server.on("clientError", (error: NodeJS.ErrnoException, socket) => this.#endMalformed(error, socket));
    const freePlaces = (): number => context.clients.freePlaces("http");
    this.#connections = new HttpConnections(freePlaces, () => {
      context.counters.rejectedConnections++;
      this.#warnOfLimit();
    });
    this.#server.on("connection", (socket: Socket) => this.#connections.add(socket));
    this.#server.once("listening", () => {
      this.#server.on("error", (error) => log.error({ err: error }, `http: accepting connections: ${error.message}`));
    });
  }

  #warnOfLimit(): void {
    if (performance.now() < this.#warnedMs + WARN_MS) return;
    this.#warnedMs = performance.now();
    this.#log.warn(tooManyClients(this.#context.limits));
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
    const response = lastResponses.get(socket);
    if (response?.req.complete === true && !response.writableFinished) {
      response.once("close", () => socket.destroy());
      response.once("finish", () => socket.end());
    } else if (socket.writable && error.code !== "ECONNRESET") {
      const [status, message] = explainMalformed(error.code, this.#context.limits);
      const body = JSON.stringify({ error: "ERR", message });
      const head = `Connection: close\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
      socket.end(`HTTP/1.1 ${status}\r\n${head}\r\n\r\n${body}`);
      // The client may still send, and must be able to read the answer. But it may also never close its side.
      setTimeout(() => socket.destroy(), this.#context.limits.lingerMs).unref();
    } else if (!socket.writableEnded || error.code === "ECONNRESET") {
      socket.destroy();
    }
  }

  #countFailure({ statusCode }: ServerResponse): void {
    if (statusCode >= 500 && statusCode !== 501)
      this.#context.counters[statusCode === 504 ? "httpUnknown" : "httpRefused"]++;
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    lastResponses.set(request.socket, response);
    const target = targetOf(request);
    const isForData = target.path.startsWith("/v1/");
    if (isForData) countRequest(this.#context, request, response);
    if (isForData && !admitClient(this.#context, request)) {
      this.#warnOfLimit();
      response.setHeader("connection", "close");
      const { limits, counters } = this.#context;
      sendError(request, response, new HttpError(503, "BUSY", tooManyClients(limits)), counters);
      return;
    }
    if (isForData) this.#connections.release(request.socket);
    if (target.path.startsWith(KEYS_PATH)) {
      void this.#keys.respond(target, request, response).then(() => this.#countFailure(response));
      return;
    }
    if (target.path === TRANSACTION_PATH) {
      void respondTransaction(this.#context, this.#unread, target, request, response).then(() =>
        this.#countFailure(response),
      );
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
    void this.#answer(request, target).then((answer) => sendText(request, response, answer));
  }

  /** Browsers get the console, if their user may use it. Programs get text, which needs no authentication. */
  async #respondFront(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.setHeader("vary", "accept");
    const isRead = request.method === "GET" || request.method === "HEAD";
    const page = isRead ? consolePage(request.headers.accept) : null;
    if (page === null) {
      sendText(request, response, isRead ? plain(200, frontPage(this.#context)) : WRONG_METHOD);
      return;
    }
    try {
      await loginOf(this.#context, request);
      sendText(request, response, { status: 200, ...page, headers: CONSOLE_HEADERS });
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      if (error.status === 401) response.setHeader("www-authenticate", AUTHENTICATE);
      sendText(request, response, plain(error.status, explainLogin(error)));
    }
  }

  async #answer(request: IncomingMessage, target: RequestTarget): Promise<Answer> {
    const { method } = request;
    const { path, query } = target;
    if (method !== "GET" && method !== "HEAD") return WRONG_METHOD;
    const mistake = mistakeInCheck(target);
    if (mistake !== null) return plain(400, `${mistake}\n`);
    switch (path) {
      case "/livez":
        return plain(200, "ok\n");
      case "/readyz":
        return readiness(
          this.#context,
          query.has("verbose"),
          query.has("settled") ? [settledCheck(this.#context.node)] : [],
        );
      case "/metrics": {
        const viewer = await optionalUser(this.#context, request, target, LOAD_COMMAND);
        const text = metricsText(
          this.#context,
          viewer && { rights: viewer.rights, wantsPrefixes: query.has("prefixes") },
        );
        return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", text };
      }
      default: {
        const file = consoleFile(path);
        if (file !== null) return { status: 200, ...file, headers: CONSOLE_HEADERS };
        return plain(404, `the paths are /, ${PATHS.join(", ")}\n`);
      }
    }
  }
}

/** A browser shows this when its user cancels the dialog for the login. */
function explainLogin({ status, code, message }: HttpError): string {
  if (status !== 401) return `The console cannot be shown now: ${message}.\n`;
  const cause =
    code === "WRONGPASS"
      ? "The name or the password is wrong, or the user is disabled."
      : "The console needs a login with the name and the password of a user.";
  return (
    `${cause} To try again, reload this page.\n` +
    "The name must not be empty. If your Redis clients send only a password, the name is: default\n"
  );
}

function tooManyClients({ maxHttpClients }: ServerLimits): string {
  return `the HTTP port has its limit of ${maxHttpClients} clients; try again later, or raise limits.maxClients`;
}

/** The statuses are those of Node's own responses. */
function explainMalformed(
  code: string | undefined,
  { maxKeyBytes, httpPauseMs }: ServerLimits,
): readonly [status: string, message: string] {
  switch (code) {
    case "HPE_HEADER_OVERFLOW":
      return [
        "431 Request Header Fields Too Large",
        `the path or the header is too long; a key may have ${maxKeyBytes} bytes, and the header fields ${MAX_HEADER_BYTES}`,
      ];
    case "HPE_CHUNK_EXTENSIONS_OVERFLOW":
      return ["413 Payload Too Large", "the extensions of a chunk have at most 16384 bytes"];
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return [
        "408 Request Timeout",
        `the header must arrive within ${httpPauseMs} ms, and the whole request within ${REQUEST_TIMEOUT_MS} ms`,
      ];
    default:
      return ["400 Bad Request", "the request is not valid HTTP"];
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

/** Returns 200 if the node can serve clients. ?verbose lists the result of each check. */
function readiness(context: ServerContext, verbose: boolean, further: readonly Check[] = []): Answer {
  const all = [...readinessChecks(context.node), ...further];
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
