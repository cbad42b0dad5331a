/** Stops a node of this machine, so that `plogdb cluster replace` does not rename data that are still in use. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Address, formatAddress } from "../../config/index.ts";
import { isLocked } from "../../storage/locks.ts";
import { CommandError, EXIT } from "../common/exit.ts";
import type { Answer } from "../common/node-client.ts";
import type { Output } from "../common/output.ts";

const STOP_MS = 30_000;
const POLL_MS = 100;

/** A node does not reply to SHUTDOWN: it ends the connection. */
const ENDED = /^the connection was closed$|ECONNRESET|EPIPE/;
/** The address leads to no machine. */
const UNREACHABLE = /EHOSTUNREACH|ENETUNREACH|EADDRNOTAVAIL|EAFNOSUPPORT|ENOTFOUND|EAI_AGAIN/;

export interface LocalNode {
  readonly id: string;
  /** The address that the cluster has for the node. */
  readonly client: Address;
  /** The address on which the node listens. */
  readonly listen: Address;
  /** Its data directories. */
  readonly data: readonly string[];
}

export type Ask = (address: Address, command: string) => Promise<Answer>;

/**
 * Resolves when nothing listens on the node's port, and its store is closed. A node closes the port first. Silence on the
 * port proves nothing: a node that hangs is silent too.
 */
export async function stopNode({ id, client, listen, data }: LocalNode, ask: Ask, output: Output): Promise<void> {
  const notStopped = (why: string, fix = "end its process, then repeat the command"): CommandError =>
    new CommandError(
      EXIT.failed,
      `${id} at ${formatAddress(client)} may still run (${why}). Its data are unchanged; ${fix}`,
    );
  const first = await ask(client, "SHUTDOWN");
  if (first.kind === "error") throw notStopped(first.text, "log in, or end the node's process");
  if (hasNoListener(first)) {
    if (data.some(isLocked)) throw notStopped(`${first.text}, but its data are in use`);
    // The name of a stopped node may not resolve. Then only the local port shows whether the node runs.
    if (first.text.includes("ECONNREFUSED") || hasNoListener(await ask(listen, "PING"))) return;
    throw notStopped(`${first.text}, but ${formatAddress(listen)} is in use`);
  }
  if (first.kind === "silent" && !ENDED.test(first.text)) throw notStopped(first.text);
  const endMs = performance.now() + STOP_MS;
  while (performance.now() < endMs) {
    const answer = await ask(client, "PING");
    if (hasNoListener(answer) && answer.text.includes("ECONNREFUSED") && !data.some(isLocked)) {
      output.line(`${id} is stopped`);
      return;
    }
    await sleep(POLL_MS);
  }
  throw notStopped(`it did not stop within ${STOP_MS / 1000} s`);
}

/** A host name can have several addresses. The text then lists one failure for each. */
function hasNoListener({ kind, text }: Answer): boolean {
  return kind === "silent" && text.split("; ").every((why) => why.includes("ECONNREFUSED") || UNREACHABLE.test(why));
}
