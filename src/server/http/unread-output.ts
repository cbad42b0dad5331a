/** Bounds the memory that slow readers hold, and the time for which a client may read nothing. */
import type { ServerResponse } from "node:http";
import type { ServerContext } from "../state/server-context.ts";
import { HttpError } from "./http-error.ts";

/** Smaller answers fit into the buffer of a socket. */
const LARGE_BYTES = 64 * 1024;

export class UnreadOutput {
  readonly #context: ServerContext;
  /** Bytes of the large answers that clients have not read yet. */
  #bytes = 0;

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Throws an HttpError if there is no memory for an answer of this size. */
  check(bytes: number): void {
    const { maxHttpOutputBytes } = this.#context.limits;
    if (bytes < LARGE_BYTES || this.#bytes + bytes <= maxHttpOutputBytes) return;
    const text = `clients have not read the limit of ${maxHttpOutputBytes} bytes of values yet; try again later`;
    throw new HttpError(503, "BUSY", text);
  }

  /** Counts an answer until it is read. */
  add(bytes: number, response: ServerResponse): void {
    const { socket } = response.req;
    if (bytes < LARGE_BYTES || socket.destroyed) return;
    this.#bytes += bytes;
    // A response that waits behind another one gets no event when the connection ends.
    const end = (): void => {
      this.#bytes -= bytes;
      socket.off("close", end);
      response.off("finish", end);
    };
    socket.setMaxListeners(0).once("close", end);
    response.once("finish", end).setTimeout(this.#context.limits.stalledOutputMs);
  }
}
