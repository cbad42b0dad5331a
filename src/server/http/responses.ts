/** Sends the responses of the routes that answer with values or JSON. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { HttpError } from "./http-error.ts";
import { JSON_TYPE } from "./json-value.ts";
import { RequestAborted } from "./request-body.ts";

/** The value of WWW-Authenticate. It makes browsers ask for a name and a password. */
export const AUTHENTICATE = 'Basic realm="plogdb", charset="UTF-8"';

export function sendJson(request: IncomingMessage, response: ServerResponse, status: number, body: object): void {
  send(request, response, status, JSON_TYPE, Buffer.from(JSON.stringify(body)));
}

/** Without `type` there is no body. */
export function send(
  request: IncomingMessage,
  response: ServerResponse,
  status: number,
  type?: string,
  body?: Buffer,
): void {
  if (!request.complete) {
    // Closing the connection while the client is sending would discard this response. So the rest of the request is
    // read and dropped, until the request times out. But a client that waits for 100 Continue may never send the rest,
    // so its connection is closed.
    if (request.headers.expect === undefined) request.resume();
    else response.setHeader("connection", "close");
  }
  response.setHeader("cache-control", "no-store");
  // Without this header, a browser could run a stored value as a script of the console.
  response.setHeader("x-content-type-options", "nosniff");
  if (type !== undefined && body !== undefined) {
    response.setHeader("content-type", type);
    response.setHeader("content-length", String(body.length));
  }
  response.writeHead(status);
  response.end(request.method === "HEAD" ? undefined : body);
}

export function sendError(
  request: IncomingMessage,
  response: ServerResponse,
  error: unknown,
  counters: { busy: number },
): void {
  if (!(error instanceof HttpError)) {
    response.destroy();
    if (error instanceof RequestAborted) return;
    throw error; // a defect of plogdb: it ends the process
  }
  const { status, code, message, outcome } = error;
  if (code === "BUSY") counters.busy++;
  if (status === 401) response.setHeader("www-authenticate", AUTHENTICATE);
  if (status === 408) response.setHeader("connection", "close");
  if (status === 503) response.setHeader("retry-after", "1");
  const isRead = request.method === "GET" || request.method === "HEAD";
  sendJson(request, response, status, { error: code, message, ...(isRead ? {} : { outcome }) });
}
