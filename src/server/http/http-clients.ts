/** The connections of the HTTP port in the list of clients. A connection joins it with its first request for data. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { RequestClient } from "../state/access/request-client.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { User } from "../state/users.ts";
import { targetOf } from "./request-target.ts";

const clients = new WeakMap<Duplex, RequestClient>();
/** The latest response of each connection. */
export const lastResponses = new WeakMap<Duplex, ServerResponse>();
/** The user of each request that has logged in. */
export const requestUsers = new WeakMap<IncomingMessage, User>();
/** The bytes of each connection that are counted already. */
const countedBytes = new WeakMap<Duplex, { readonly bytesRead: number; readonly bytesWritten: number }>();

export function clientOf(context: ServerContext, { socket }: IncomingMessage): RequestClient {
  return clients.getOrInsertComputed(socket, () => {
    const line = {
      remoteAddress: `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? 0}`,
      localAddress: `${socket.localAddress ?? "?"}:${socket.localPort ?? 0}`,
      onRightsChanged: () => undefined, // each request logs in, and asks the gate again after a wait
      dismiss: () => dismiss(socket),
      destroy: () => void socket.destroy(),
    };
    return new RequestClient("http", line, context);
  });
}

/** False: there are too many clients. */
export function admitClient(context: ServerContext, request: IncomingMessage): boolean {
  const client = clientOf(context, request);
  if (context.clients.has(client) || client.isDismissed || request.socket.destroyed) return true;
  context.counters.connections++;
  if (!context.clients.admits("http")) return false;
  context.clients.add(client);
  request.socket.once("close", () => context.clients.delete(client));
  return true;
}

/** Counts a request for its user when it has ended, with the bytes that its connection has moved since the last one. */
export function countRequest(context: ServerContext, request: IncomingMessage, response: ServerResponse): void {
  const { socket } = request;
  response.once("close", () => {
    const before = countedBytes.get(socket) ?? { bytesRead: 0, bytesWritten: 0 };
    const { bytesRead, bytesWritten } = socket;
    countedBytes.set(socket, { bytesRead, bytesWritten });
    const traffic = context.trafficOf({ user: requestUsers.get(request) ?? null, isPeer: false });
    traffic.requests++;
    traffic.receivedBytes += bytesRead - before.bytesRead;
    traffic.sentBytes += Math.max(0, bytesWritten - before.bytesWritten); // a closed socket drops its unsent bytes
  });
}

/** A request that has arrived and does not wait may have taken effect, so it gets its response. */
function dismiss(socket: Duplex): void {
  const response = lastResponses.get(socket);
  const isUnderWay = response?.req.complete === true && !response.writableFinished;
  if (isUnderWay && !targetOf(response.req).query.has("waitMs")) response.once("close", () => socket.destroy());
  else socket.destroy();
}
