// Goal: the purpose of a write reaches other nodes (D12).
import { expect, it } from "vitest";
import { ByteReader, ByteWriter } from "../../src/base/cursor.ts";
import { userKey } from "../../src/base/key.ts";
import { decodeKeyCalls, encodeKeyCall, type KeyCall } from "../../src/codec/key-call.ts";
import { readOperation, writeOperation } from "../../src/codec/operation.ts";
import { PURPOSE } from "../../src/values/purpose.ts";

const PLAIN = { kind: "add", delta: "1" } as const;

function bytesOf(...calls: KeyCall[]): Uint8Array {
  const out = new ByteWriter();
  for (const call of calls) encodeKeyCall(out, call);
  return out.copy();
}

it.each([PURPOSE.tolerated, PURPOSE.consumes, PURPOSE.removes])("carries the purpose %i", (purpose) => {
  const [operation, out] = [{ ...PLAIN, purpose }, new ByteWriter()];
  writeOperation(out, operation);
  expect(readOperation(new ByteReader(out.copy()))).toEqual(operation);

  const plain = { type: "write", number: 5, key: userKey("a"), operation: PLAIN } as const;
  const calls: KeyCall[] = [{ ...plain, operation }, plain, { type: "supports", number: 11 }, plain];
  expect(decodeKeyCalls(new ByteReader(bytesOf(...calls)))).toEqual(calls);
  expect(bytesOf({ ...plain, operation })).toEqual(bytesOf({ type: "supports", number: purpose }, plain));
});
