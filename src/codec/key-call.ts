/**
 * Calls between nodes: an operation on a key that only the other node holds, and the outcome that it sends back. One
 * relayed message carries one or more calls.
 */
import { unreachable } from "../base/assert.ts";
import type { ByteReader, ByteWriter } from "../base/cursor.ts";
import type { Key } from "../base/key.ts";
import type { AnyOperation, ReadOutcome, WriteOutcome } from "../values/operation.ts";
import { readChoice, readFlag, readOwnBytes, readDataKey, writeChoice, writeFlag } from "./fields.ts";
import { readOperation, readOutcome, writeOutcome, writeWithoutPurpose } from "./operation.ts";
import { KINDS } from "../values/content.ts";
import { NO_FIELDS, readFields, writeFields } from "../values/transaction-fields.ts";
import { isPurpose } from "../values/purpose.ts";

/** The outcome repeats the `number` of its operation. "read-past" is a "read-entry" for any state that the key once had (C7). */
export type KeyCall =
  | { readonly type: "read-entry" | "read-past"; readonly number: number; readonly key: Key }
  | { readonly type: "write"; readonly number: number; readonly key: Key; readonly operation: AnyOperation }
  | { readonly type: "entry-outcome"; readonly number: number; readonly outcome: ReadOutcome }
  | { readonly type: "write-outcome"; readonly number: number; readonly outcome: WriteOutcome }
  | LevelCall;

/** The sender supports the level `number`, or knows that all nodes do (P35). */
export interface LevelCall {
  readonly type: "supports" | "has-level";
  readonly number: number;
}

/** Part of the wire format: append only. */
const TYPES = [
  "retired",
  "write",
  "retired",
  "write-outcome",
  "read-entry",
  "entry-outcome",
  "supports",
  "has-level",
  "read-past",
] as const satisfies readonly (KeyCall["type"] | "retired")[];

/** The purpose of a write travels before it, as "supports" with a number that is below all levels. */
export function encodeKeyCall(out: ByteWriter, call: KeyCall): void {
  if (call.type === "write" && call.operation.purpose)
    encodeKeyCall(out, { type: "supports", number: call.operation.purpose });
  writeChoice(out, TYPES, call.type);
  out.varint(call.number);
  switch (call.type) {
    case "read-entry":
    case "read-past":
      out.latin1(call.key);
      return;
    case "write":
      out.latin1(call.key);
      writeWithoutPurpose(out, call.operation);
      return;
    case "entry-outcome":
      writeRead(out, call.outcome);
      if (call.outcome.status !== "ok") return;
      writeChoice(out, KINDS, call.outcome.kind);
      out.varint(call.outcome.stamp);
      writeFields(out, call.outcome.transactions);
      return;
    case "supports":
    case "has-level":
      return;
    case "write-outcome":
      writeOutcome(out, call.outcome);
      return;
    default:
      unreachable(call);
  }
}

/** The calls of a message in their order; none if the message is malformed. */
export function decodeKeyCalls(reader: ByteReader): readonly KeyCall[] {
  const calls: KeyCall[] = [];
  while (reader.remaining > 0 && !reader.failed) {
    const type = readChoice(reader, TYPES);
    if (type === "retired") return [];
    const [call, last] = [decodeFields(reader, type, reader.varint()), calls.at(-1)];
    if (call.type === "write" && last?.type === "supports" && last.number > 0 && isPurpose(last.number))
      calls[calls.length - 1] = { ...call, operation: { ...call.operation, purpose: last.number } };
    else calls.push(call);
  }
  return reader.failed ? [] : calls;
}

function decodeFields(reader: ByteReader, type: KeyCall["type"], number: number): KeyCall {
  switch (type) {
    case "read-entry":
    case "read-past":
      return { type, number, key: readDataKey(reader) };
    case "write": {
      const key = readDataKey(reader);
      return { type, number, key, operation: readOperation(reader) };
    }
    case "entry-outcome":
      return { type, number, outcome: readEntryOutcome(reader) };
    case "supports":
    case "has-level":
      return { type, number };
    case "write-outcome":
      return { type, number, outcome: readOutcome(reader) };
    default:
      return unreachable(type);
  }
}

/** A refused read is encoded like a refused write. */
function writeRead(out: ByteWriter, outcome: ReadOutcome): void {
  writeFlag(out, outcome.status === "ok");
  if (outcome.status === "refused") {
    writeOutcome(out, { status: "not-applied", code: outcome.code, message: outcome.message });
    return;
  }
  writeFlag(out, outcome.found);
  for (const field of [outcome.version, outcome.expiryMs, outcome.position]) out.varint(field);
  out.blob(outcome.value);
}

function readRead(reader: ByteReader): ReadOutcome {
  if (!readFlag(reader)) {
    const refused = readOutcome(reader);
    if (refused.status === "not-applied") return { status: "refused", code: refused.code, message: refused.message };
    reader.failed = true;
    return { status: "refused", code: "FAILED", message: "" };
  }
  const found = readFlag(reader);
  const version = reader.varint();
  const expiryMs = reader.varint();
  const position = reader.varint();
  const value = readOwnBytes(reader);
  return {
    status: "ok",
    found,
    value,
    version,
    expiryMs,
    position,
    kind: "string",
    stamp: version,
    transactions: NO_FIELDS,
  };
}

function readEntryOutcome(reader: ByteReader): ReadOutcome {
  const outcome = readRead(reader);
  if (outcome.status !== "ok") return outcome;
  return {
    ...outcome,
    kind: readChoice(reader, KINDS),
    stamp: reader.varint(),
    transactions: readFields(reader, readOwnBytes),
  };
}
