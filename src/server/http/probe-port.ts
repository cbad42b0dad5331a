/**
 * The port `probes`: /livez and /readyz without TLS, for health checks that cannot present a client certificate. It
 * reveals nothing but these two bits, so it needs no protection.
 */
import { createServer, type Server } from "node:http";
import type { Logger } from "pino";
import type { Address } from "../../config/index.js";
import { listenOn } from "../connection/listener.js";
import { HttpConnections } from "./http-connections.js";
import { targetOf } from "./request-target.js";

export interface ProbeParts {
  readonly address: Address | undefined;
  readonly isReady: () => boolean | Promise<boolean>;
  readonly onRejected: () => void;
}

export class ProbeListener {
  readonly #address: Address | undefined;
  readonly #log: Logger;
  readonly #server: Server;

  constructor({ address, isReady, onRejected }: ProbeParts, log: Logger) {
    this.#address = address;
    this.#log = log;
    this.#server = createServer((request, response) => {
      void answerTo(targetOf(request).path, isReady).then(([status, text]) => {
        response.writeHead(status, { "content-type": "text/plain", "cache-control": "no-store", connection: "close" });
        response.end(`${text}\n`);
      });
    });
    const connections = new HttpConnections(0, onRejected);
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
  path: string,
  isReady: ProbeParts["isReady"],
): Promise<readonly [status: number, text: string]> {
  if (path === "/livez") return [200, "ok"];
  if (path === "/readyz") return (await isReady()) ? [200, "ready"] : [503, "not ready"];
  return [404, "the paths are /livez and /readyz"];
}
