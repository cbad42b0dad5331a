/** Counts the requests that have failed for a reason of the cluster. An error of the request itself is no failure. */
import type { Failures } from "../../services/monitoring/cluster-report.ts";

const REFUSALS = ["BUSY", "NOQUORUM", "LOADING", "FAILED", "ELSEWHERE", "DISKFULL", "OOM", "CORRUPT"];

interface FailureSources {
  readonly out: { readonly errorCodes: ReadonlyMap<string, number> };
  readonly scratch: FailureSources["out"];
  readonly counters: { readonly httpRefused: number; readonly httpUnknown: number };
}

export function countFailures({ out, scratch, counters }: FailureSources): Failures {
  const count = (code: string): number => (out.errorCodes.get(code) ?? 0) + (scratch.errorCodes.get(code) ?? 0);
  return {
    refused: REFUSALS.reduce((sum, code) => sum + count(code), counters.httpRefused),
    unknown: count("UNKNOWN") + counters.httpUnknown,
  };
}
