/** Builds the outcome of a read that finds a plain string, or nothing. */
import type { ReadOutcome } from "../../src/values/operation.ts";
import { NO_FIELDS } from "../../src/values/transaction-fields.ts";

type Found = Extract<ReadOutcome, { status: "ok" }>;

export function plainRead(fields: Omit<Found, "kind" | "stamp" | "transactions">): Found {
  return { ...fields, kind: "string", stamp: fields.version, transactions: NO_FIELDS };
}
