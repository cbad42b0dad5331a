/**
 * Calls between nodes: an operation on a key that only the other node holds, and the outcome that it sends back. One
 * relayed message carries one or more calls.
 */
import { unreachable } from "../base/assert.js";
import type { ByteReader, ByteWriter } from "../base/cursor.js";
import type { Key } from "../base/key.js";
import type { Operation, ReadOutcome, WriteOutcome } from "../values/operation.js";
import { readChoice, readFlag, readOwnBytes, readDataKey, writeChoice, writeFlag } from "./fields.js";
import { readOperation, readOutcome, writeOperation, writeOutcome } from "./operation.js";

/** The outcome repeats the `number` of its operation. */
export type KeyCall =
  | { readonly type: "read"; readonly number: number; readonly key: Key }
  | { readonly type: "write"; readonly number: number; readonly key: Key; readonly operation: Operation }
  | { readonly type: "read-outcome"; readonly number: number; readonly outcome: ReadOutcome }
  | { readonly type: "write-outcome"; readonly number: number; readonly outcome: WriteOutcome };

/** Part of the wire format: append only. */
const TYPES = ["read", "write", "read-outcome", "write-outcome"] as const satisfies readonly KeyCall["type"][];

export function encodeKeyCall(out: ByteWriter, call: KeyCall): void {
  writeChoice(out, TYPES, call.type);
  out.varint(call.number);
  switch (call.type) {
    case "read":
      out.latin1(call.key);
      return;
    case "write":
      out.latin1(call.key);
      writeOperation(out, call.operation);
      return;
    case "read-outcome":
      writeRead(out, call.outcome);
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
    calls.push(decodeFields(reader, type, reader.varint()));
  }
  return reader.failed ? [] : calls;
}

function decodeFields(reader: ByteReader, type: KeyCall["type"], number: number): KeyCall {
  switch (type) {
    case "read":
      return { type, number, key: readDataKey(reader) };
    case "write": {
      const key = readDataKey(reader);
      return { type, number, key, operation: readOperation(reader) };
    }
    case "read-outcome":
      return { type, number, outcome: readRead(reader) };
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
  return { status: "ok", found, version, expiryMs, position, value: readOwnBytes(reader) };
}
