/** Tries whether a peer's address can be dialled, and sends nothing. */
import type { Clock } from "../base/clock.ts";
import { DEFAULT_LIMITS } from "./options.ts";
import type { DialledAddress, Sockets } from "./sockets.ts";

/** `done` gets the reason of a failure, or null. */
export function probe(
  sockets: Sockets,
  clock: Clock,
  address: DialledAddress,
  done: (why: string | null) => void,
): void {
  const wire = sockets.dial(address);
  let isOver = false;
  const end = (why: string | null): void => {
    if (!isOver) done(why);
    isOver = true;
    if (why === null) wire.end();
    else wire.destroy();
  };
  const timer = clock.after(DEFAULT_LIMITS.handshakeMs, () => end("no answer"));
  wire.attach({
    onConnected: () => end(null),
    onBytes: () => undefined,
    onBroken: end,
    onClosed: () => timer.cancel(),
  });
}
