/** Names the requests that a node of the previous release does not know. It would only answer that it does not understand them. */
import type { PlogError } from "../../base/plog-error.ts";
import { isOptions } from "../../config/known-options.ts";
import type { Requests } from "../calls/backend.ts";
import { trimsLog } from "../calls/batch.ts";
import { upgradeError } from "../errors.ts";
import type { Connection } from "./connection.ts";

export function isOlder({ state }: Connection): boolean {
  return state?.protocol === undefined;
}

/** Null: such a node knows the request. */
export function upgradeErrorOf(name: string, values: readonly unknown[]): PlogError | null {
  if (name === "logs.append") {
    const [, { maxLength }] = values as Parameters<Requests["logs.append"]>; // by the name of the request
    return maxLength === undefined ? null : upgradeError("trimming a log");
  }
  if (name === "logs.trim") return upgradeError("trimming a log");
  if (name !== "batch") return null;
  const [given, , extras] = values as Parameters<Requests["batch"]>; // by the name of the request
  const operations = given.filter(isOptions);
  if (extras?.orThrow === true) return upgradeError("`orThrow`");
  if (operations.some(trimsLog)) return upgradeError("trimming a log");
  return operations.some((one) => one.type === "check" && one.exists !== undefined) ? upgradeError("`exists`") : null;
}
