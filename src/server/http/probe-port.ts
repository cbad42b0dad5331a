/**
 * The port `probes`: /livez and /readyz without TLS, for health checks that cannot present a client certificate. It
 * reveals nothing but their verdicts, so it needs no protection.
 */
import { createServer, type Server } from "node:http";
import type { Logger } from "pino";
import type { Address } from "../../config/index.ts";
import { listenOn } from "../connection/listener.ts";
import { HttpConnections } from "./http-connections.ts";
import { mistakeInCheck, type RequestTarget, targetOf } from "./request-target.ts";

export type Probe = "/livez" | "/readyz" | "/readyz?settled";

export interface ProbeParts {
  readonly address: Address | undefined;
  readonly passes: (probe: Probe) => boolean | Promise<boolean>;
  readonly onRejected: () => void;
}

export class ProbeListener {
  readonly #address: Address | undefined;
  readonly #log: Logger;
  readonly #server: Server;

  constructor({ address, passes, onRejected }: ProbeParts, log: Logger) {
    this.#address = address;
    this.#log = log;
    this.#server = createServer((request, response) => {
      void answerTo(targetOf(request), passes).then(([status, text]) => {
        response.writeHead(status, { "content-type": "text/plain", "cache-control": "no-store", connection: "close" });
        response.end(`${text}\n`);
      });
    });
    const connections = new HttpConnections(() => 0, onRejected);
    this.#server.on("connection", (socket) => connections.add(socket));
  }

  /** Has no effect if the port is not configured. Rejects with an OpenError. */
  async listen(): Promise<void> {
    if (this.#address === undefined) return;
    await listenOn(this.#server, this.#address, "probes");
    this.#server.on("error", (err) => this.#log.error({ err }, `probes: accepting connections: ${err.message}`));
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#server.close(() => resolve()).closeAllConnections());
  }
}

async function answerTo(
  target: RequestTarget,
  passes: ProbeParts["passes"],
): Promise<readonly [status: number, text: string]> {
  const [{ path, query }, mistake] = [target, mistakeInCheck(target)];
  if (mistake !== null) return [400, mistake];
  if (path === "/livez") return (await passes(path)) ? [200, "ok"] : [503, "a worker does not answer"];
  if (path === "/readyz")
    return (await passes(query.has("settled") ? "/readyz?settled" : path)) ? [200, "ready"] : [503, "not ready"];
  return [404, "the paths are /livez and /readyz"];
}
