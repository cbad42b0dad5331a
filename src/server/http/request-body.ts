/** Receives the body of a request within the server's memory limits. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { finished } from "node:stream";
import { packedConcat } from "../../buffers/kept-buffers.ts";
import type { ServerContext } from "../state/server-context.ts";
import { badRequest, HttpError, valueTooLarge } from "./http-error.ts";
import { isJson, JsonValueReader, MAX_STRUCTURE_CHARACTERS } from "./json-value.ts";

/** The client closed the connection or sent invalid HTTP before its request was complete. No response is needed. */
export class RequestAborted extends Error {}

/**
 * Allocates memory for received bytes, never for the announced length. The limit for one body follows from
 * `maxValueBytes`. `maxPartialBytes` limits all bodies and incomplete commands together. Rejects with an HttpError or a
 * RequestAborted.
 */
export async function readValue(
  context: ServerContext,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<Buffer> {
  const { limits } = context;
  const { headers } = request;
  const json = isJson(headers["content-type"]) ? new JsonValueReader(limits.maxValueBytes) : null;
  // JSON can use six characters per byte of a value.
  const maxBytes = json === null ? limits.maxValueBytes : 6 * limits.maxValueBytes + MAX_STRUCTURE_CHARACTERS;
  const parts: Buffer[] = [];
  const take = (part: Buffer): void => {
    if (json === null) parts.push(part);
    else json.add(part);
  };
  await readBody(context, request, response, { maxBytes, tooLarge: () => valueTooLarge(limits), take });
  return json?.end() ?? packedConcat(parts);
}

/** Like `readValue`, for any JSON. */
export async function readJson(
  context: ServerContext,
  request: IncomingMessage,
  response: ServerResponse,
  maxBytes: number,
): Promise<unknown> {
  const parts: Buffer[] = [];
  const tooLarge = (): HttpError => new HttpError(413, "ERR", `the body has at most ${maxBytes} bytes`);
  await readBody(context, request, response, { maxBytes, tooLarge, take: (part) => parts.push(part) });
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(Buffer.concat(parts)));
  } catch {
    throw badRequest("the body is not JSON");
  }
}

interface BodyReader {
  readonly maxBytes: number;
  readonly tooLarge: () => HttpError;
  readonly take: (part: Buffer) => void;
}

async function readBody(
  context: ServerContext,
  request: IncomingMessage,
  response: ServerResponse,
  { maxBytes, tooLarge, take }: BodyReader,
): Promise<void> {
  const { limits } = context;
  const { headers } = request;
  if (Number(headers["content-length"] ?? 0) > maxBytes) throw tooLarge();
  if (!/^(?:\s*chunked\s*)?$/i.test(headers["transfer-encoding"] ?? "")) {
    // Node decodes only the chunked coding. With any other coding, the body would stay encoded (RFC 9112 section 6.1).
    throw new HttpError(501, "ERR", "the only transfer coding is chunked; send the value without another one");
  }
  // A client that sent Expect waits for "100 Continue" before it sends the body. So it never sends the body of a
  // request that was refused for its header (RFC 9110 section 10.1.1).
  if (headers.expect !== undefined && request.httpVersion !== "1.0") response.writeContinue();
  let bytes = 0;
  try {
    await receive(request, limits.httpPauseMs, (part) => {
      bytes += part.length;
      context.partialBytes += part.length;
      if (bytes > maxBytes) throw tooLarge();
      if (context.partialBytes > limits.maxPartialBytes) {
        const text = `the node receives more than its limit of ${limits.maxPartialBytes} bytes at once; try again later`;
        throw new HttpError(503, "BUSY", text);
      }
      take(part);
    });
  } finally {
    context.partialBytes -= bytes;
  }
}

/** Rejects if `take` throws. The connection stays open then, because it carries the response. */
function receive(request: IncomingMessage, pauseMs: number, take: (part: Buffer) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = (error: Error | null): void => {
      clearTimeout(timer);
      request.off("data", onData);
      stopWatching();
      if (error === null) resolve();
      else reject(error);
    };
    const onData = (part: Buffer): void => {
      timer.refresh();
      try {
        take(part);
      } catch (error) {
        if (!(error instanceof HttpError)) throw error;
        end(error);
      }
    };
    const timer = setTimeout(
      () => end(new HttpError(408, "ERR", `a body may pause for at most ${pauseMs} ms`)),
      pauseMs,
    );
    const stopWatching = finished(request, (cause) => {
      end(cause instanceof Error ? new RequestAborted("the client disconnected during its request", { cause }) : null);
    });
    request.on("data", onData);
  });
}
