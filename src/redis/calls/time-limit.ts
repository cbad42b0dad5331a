/** The limit on the processor time of a transaction without scripts. */
import { LimitError } from "../../values/errors.ts";
import { SLOW_MS } from "./program.ts";

/** The limits of its single commands do not bound their sum. */
const MAX_TRANSACTION_MS = 3000;

/** Returns a check that throws at the limit. It counts processor time, so that a busy machine does not end a short run. */
export function timeLimit(sinceMs: number): () => void {
  let before: NodeJS.CpuUsage | undefined;
  let checkMs = sinceMs + SLOW_MS;
  return () => {
    if (performance.now() < checkMs) return;
    checkMs = performance.now() + SLOW_MS;
    const { user, system } = process.cpuUsage((before ??= process.cpuUsage()));
    if (Math.min((user + system) / 1000, performance.now() - sinceMs) > MAX_TRANSACTION_MS) {
      throw new LimitError(`a transaction may compute for at most ${MAX_TRANSACTION_MS} ms`);
    }
  };
}
