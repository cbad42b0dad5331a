/** Listens on a Unix socket, which the user and the group of the process may use. */
import { once } from "node:events";
import { chmodSync, lstatSync, unlinkSync } from "node:fs";
import { connect, type Server } from "node:net";
import { OpenError } from "../../services/common/open-error.ts";

/** A longer path would be cut without an error. */
const MAX_PATH_BYTES = 103;

/** Rejects with an OpenError. */
export async function listenOnPath(server: Server, path: string): Promise<void> {
  if (Buffer.byteLength(path) > MAX_PATH_BYTES)
    throw new OpenError("CONFIG", `unixSocket: ${path} is too long; use at most ${MAX_PATH_BYTES} bytes`);
  try {
    if (await isAbandoned(path)) unlinkSync(path);
    await once(server.listen(path), "listening");
    chmodSync(path, 0o660);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new OpenError("CONFIG", `unixSocket: ${reason}; name an unused path in a directory that this user may write`);
  }
}

/** A killed server leaves its socket behind. */
async function isAbandoned(path: string): Promise<boolean> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return false;
  const probe = connect(path);
  return new Promise<boolean>((resolve) => {
    probe.on("connect", () => resolve(false));
    probe.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED"));
  }).finally(() => probe.destroy());
}
