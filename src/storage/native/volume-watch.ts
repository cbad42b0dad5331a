/**
 * Notices when a volume is no longer the file that the next start would open. The kernel keeps a removed file alive for
 * its open descriptors, so writes to it would succeed, and be lost when the process ends. The check runs on a timer, and
 * not on the path of a write.
 */
import { type BigIntStats, statSync } from "node:fs";
import type { NativeStore } from "./native-store.ts";
import { clearInterval, setInterval } from "../real-timers.ts";

const CHECK_MS = 500;
/** Other errors prove nothing. For example, a process may have given up its rights after opening the store. */
const GONE: ReadonlySet<unknown> = new Set(["ENOENT", "ENOTDIR", "ESTALE"]);

type Look = BigIntStats | "gone" | "unknown";

/** Makes the store fail when one of the paths changes. The watch keeps neither the store nor the process alive. */
export function watchVolumes(paths: readonly string[], reference: WeakRef<NativeStore>): void {
  const volumes = paths.map((path) => ({ path, opened: lookAt(path) }));
  const timer = setInterval(() => {
    const store = reference.deref();
    if (store?.isWritable !== true) {
      clearInterval(timer);
      return;
    }
    for (const { path, opened } of volumes) {
      const change = changeOf(opened, lookAt(path));
      if (change !== null)
        store.fail(`${path} was ${change} while the store was open, so the next start would not find its data`);
    }
  }, CHECK_MS);
  timer.unref();
}

function lookAt(path: string): Look {
  try {
    return statSync(path, { bigint: true });
  } catch (error) {
    return error instanceof Error && "code" in error && GONE.has(error.code) ? "gone" : "unknown";
  }
}

function changeOf(opened: Look, now: Look): string | null {
  if (opened === "gone" || now === "gone") return "removed or renamed";
  if (opened === "unknown" || now === "unknown") return null;
  const isSame = opened.isBlockDevice() ? now.rdev === opened.rdev : now.dev === opened.dev && now.ino === opened.ino;
  if (!isSame) return "replaced";
  return now.size < opened.size ? "truncated" : null;
}
