/**
 * Syncs files and directories to disk. Node's permission model switches Node's own fsync off, so there the engine makes
 * the call. Any other process needs no engine for it, such as a client that makes a backup on macOS.
 */
import { fsyncSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { getSystemErrorMap } from "node:util";
import { StoreOpenError } from "./errors.ts";
import { type Addon, loadAddon } from "./native/addon.ts";

export function syncDescriptor(descriptor: number): void {
  if (process.permission === undefined) fsyncSync(descriptor);
  else throwIfFailed(engine().fsync(descriptor));
}

/** The handle must stay open until the promise settles. */
export async function syncFile(handle: FileHandle): Promise<void> {
  if (process.permission === undefined) await handle.sync();
  else throwIfFailed(await new Promise<number>((resolve) => engine().fsync(handle.fd, resolve)));
}

function engine(): Addon {
  try {
    return loadAddon();
  } catch (error) {
    if (!(error instanceof StoreOpenError)) throw error;
    const need = "under --permission, only the engine can sync files to disk, which needs Linux and --allow-addons";
    throw new StoreOpenError("no-addon", error.path, `${need}: ${error.message}`);
  }
}

/** The error has the form of Node's own. */
function throwIfFailed(errno: number): void {
  if (errno === 0) return;
  const [code, message] = getSystemErrorMap().get(errno) ?? ["UNKNOWN", `system error ${errno}`];
  throw Object.assign(new Error(`${code}: ${message}, fsync`), { code, errno, syscall: "fsync" });
}
