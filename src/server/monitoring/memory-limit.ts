/** The limit of memory that clients and operators are shown. */
import type { ServerContext } from "../state/server-context.ts";

/** An open node follows its control group. Undefined: there is no limit. */
export function shownMemoryLimit({ service, config }: ServerContext): number | undefined {
  const bytes = service?.stats().memoryLimitBytes;
  return Number.isFinite(bytes) ? bytes : config.storage.memoryBytes;
}
