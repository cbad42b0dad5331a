/**
 * Accepts many connections in one turn of the event loop. Node.js takes only one (libuv, pull request 3696). After the death
 * of a node, hundreds arrive at once at a busy survivor, and the last would wait for hundreds of turns.
 */
import { type Server, Socket, type SocketConstructorOpts } from "node:net";
import { loadAddon } from "../../storage/native/addon.ts";

/** The connections of one turn, and their time, are bounded, so that the present clients go on. */
const MOST_CONNECTIONS = 32;
const MOST_MS = 16;

export interface AcceptedOptions {
  readonly noDelay: boolean;
  readonly keepAlive: boolean;
  readonly keepAliveInitialDelay: number;
}

function findAccept(): ((descriptor: number) => number) | null {
  try {
    return "bun" in process.versions ? null : loadAddon().accept; // Bun has no libuv
  } catch {
    return null; // opening the store reports the same error
  }
}

/** When Node.js has accepted a connection, those behind it go to `take`. Nothing of them has been read. */
export function acceptInBursts(server: Server, options: AcceptedOptions, take: (socket: Socket) => void): void {
  const accept = findAccept();
  if (accept === null) return;
  let isAccepting = false;
  server.on("connection", () => {
    const descriptor = (server as { _handle?: { fd?: number } | null })._handle?.fd ?? -1; // Node does not document it
    if (isAccepting || descriptor < 0) return;
    isAccepting = true;
    try {
      const untilMs = performance.now() + MOST_MS;
      for (let left = MOST_CONNECTIONS; left > 0 && performance.now() < untilMs; left--) {
        // After an error, Node.js meets the same one in the next turn, and handles it.
        const fd = accept(descriptor);
        if (fd < 0) break;
        const socket = new Socket({ fd, readable: true, writable: true, pauseOnCreate: true } as SocketConstructorOpts);
        take(socket.setNoDelay(options.noDelay).setKeepAlive(options.keepAlive, options.keepAliveInitialDelay));
      }
    } finally {
      isAccepting = false;
    }
  });
}
