/** Receives the body of a PUT within the server's memory limits. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { ServerLimits } from "../limits.js";
import type { ServerContext } from "../server-context.js";
import { HttpError } from "./http-error.js";
import { isJson } from "./json-value.js";

/** The client closed the connection or sent invalid HTTP before its request was complete. No response is needed. */
export class RequestAborted extends Error {}

export function valueTooLarge({ maxValueBytes }: ServerLimits): HttpError {
  return new HttpError(413, "ERR", `a value has at most ${maxValueBytes} bytes`);
}

/**
 * Allocates memory for received bytes, never for the announced length. The limit for one body follows from
 * `maxValueBytes`. `maxPartialBytes` limits all bodies and incomplete commands together. Rejects with an HttpError or a
 * RequestAborted.
 */
export async function readBody(
  context: ServerContext,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<Buffer> {
  const { limits } = context;
  const { headers } = request;
  // JSON can use six characters per byte of a value.
  const maxBytes = isJson(headers["content-type"]) ? 6 * limits.maxValueBytes + 4096 : limits.maxValueBytes;
  if (Number(headers["content-length"] ?? 0) > maxBytes) throw valueTooLarge(limits);
  if (!/^(?:\s*chunked\s*)?$/i.test(headers["transfer-encoding"] ?? "")) {
    // Node decodes only the chunked coding. With any other coding, the body would stay encoded (RFC 9112 section 6.1).
    throw new HttpError(501, "ERR", "the only transfer coding is chunked; send the value without another one");
  }
  // A client that sent Expect waits for "100 Continue" before it sends the body. So it never sends the body of a
  // request that was refused for its header (RFC 9110 section 10.1.1).
  if (headers.expect !== undefined && request.httpVersion !== "1.0") response.writeContinue();
  const parts: Buffer[] = [];
  let bytes = 0;
  try {
    // The connection must stay open after the loop, because it carries the response if the body is too large.
    for await (const part of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      bytes += part.length;
      context.partialBytes += part.length;
      if (bytes > maxBytes) throw valueTooLarge(limits);
      if (context.partialBytes > limits.maxPartialBytes) {
        throw new HttpError(503, "BUSY", "the node receives too much data at once; try again later");
      }
      parts.push(part);
    }
  } catch (error) {
    if (error instanceof HttpError) throw error;
    throw new RequestAborted("the client disconnected during its request", { cause: error });
  } finally {
    context.partialBytes -= bytes;
  }
  return Buffer.concat(parts);
}
