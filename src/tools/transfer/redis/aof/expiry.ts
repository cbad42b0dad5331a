/** The expiry times of logged commands. */
import { expiryTimeOf } from "../import-target.ts";

export const TIMES = ["ex", "px", "exat", "pxat"];

/** `form`: one of TIMES. A relative time counts from now, as when Redis loads the file. */
export function timeOf(form: string, amount: bigint, nowMs: number): number {
  return expiryTimeOf(Number(amount) * (form.startsWith("ex") ? 1000 : 1) + (form.endsWith("at") ? 0 : nowMs));
}

/** Evaluates NX, XX, GT and LT. `oldMs`: 0 = none. */
export function allowsExpiry(options: ReadonlyMap<string, number>, oldMs: number, newMs: number): boolean {
  if (oldMs === 0) return !options.has("xx") && !options.has("gt");
  return !options.has("nx") && !(options.has("gt") && newMs <= oldMs) && !(options.has("lt") && newMs >= oldMs);
}
