// Goal: the messages between executors arrive unchanged, and damaged ones do no harm.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ByteReader, ByteWriter } from "../../src/base/cursor.ts";
import { isDataKey, userKey } from "../../src/base/key.ts";
import { CALL_MESSAGE, type CallMessage } from "../../src/codec/call-message.ts";
import { readMessage } from "../../src/codec/format.ts";
import { fromText, toText } from "../../src/executor/hosts/parts.ts";

const RUNS = { numRuns: 300 };
const is = <const Value>(...values: Value[]): fc.Arbitrary<Value> => fc.constantFrom(...values);
const [id, number, flag] = [fc.string(), fc.maxSafeNat(), fc.boolean()];
const bytes = fc.uint8Array().map((all) => String.fromCharCode(...all));
const key = bytes.map(userKey);
const seen = fc.array(fc.record({ key, stamp: number, exists: flag }));
const transaction = fc.record({ id, primary: key, stamp: number, position: number, graceMs: number });
const content = fc.option(fc.record({ kind: is("string", "hash"), value: fc.uint8Array(), expiryMs: number }));
const branch = fc.record({
  key,
  base: fc.record({ stamp: number }),
  next: fc.oneof(content, is("unchanged")),
  needsOnlyAbsence: flag,
  isBlind: flag,
  seenBytes: number,
});
const message: fc.Arbitrary<CallMessage> = fc.oneof(
  fc.record({ type: is("large"), ids: fc.array(id) }),
  fc.record({
    type: is("call"),
    id,
    keys: fc.array(key),
    access: is("read", "write"),
    ageMs: number,
    way: is("hot", "foreign", "direct"),
    mayWait: flag,
    body: bytes,
  }),
  fc.record({
    type: is("offer"),
    id,
    count: number,
    receipt: fc.record({ transaction, witnessStamp: number }),
    result: bytes,
    changes: seen,
  }),
  fc.record({ type: is("confirm"), id, count: number }),
  fc.record({ type: is("done"), id, result: fc.option(bytes), seen, changes: seen, hot: fc.array(number) }),
  fc.record({ type: is("returned"), id, reason: is("unfit", "incomplete", "refused", "unknown"), lacksMajority: flag }),
  fc.record({ type: is("started"), atMs: number, asks: fc.boolean() }),
  fc.record({
    type: is("health"),
    complaints: fc.array(fc.record({ node: id, sickness: is("late", "stalled-disk") })),
    isBusy: flag,
  }),
  fc.record({ type: is("working"), id, ageMs: number }),
  fc.record({ type: is("recall", "received"), id }),
  fc.record({
    type: is("joint"),
    number,
    branches: fc.array(branch),
    writer: fc.record({ name: id, sinceMs: number }),
    record: fc.option(fc.record({ transaction, keys: fc.uint8Array() })),
    shareOf: fc.option(transaction),
    mayWait: flag,
    finished: fc.array(fc.record({ key, ids: fc.array(id) })),
    leftMs: number,
  }),
  fc.record({
    type: is("joint-outcome"),
    number,
    status: is("ok", "lost", "declined", "unknown"),
    stamps: fc.array(number),
    positions: fc.array(number),
    seen: fc.array(fc.record({ key, content })),
    keys: fc.array(key),
  }),
  fc.record({ type: is("end-share"), number, isCommitted: flag }),
  fc.record({ type: is("share-ended"), number, end: is("commit", "abort", "intents", "unknown") }),
  fc.record({ type: is("recall-answer"), number, transaction: fc.string() }),
);

function encoded(one: CallMessage): Uint8Array {
  const out = new ByteWriter();
  CALL_MESSAGE.write(out, one);
  return out.copy();
}

it("a message arrives unchanged", async () => {
  await fc.assert(
    fc.property(message, (one) => {
      expect(readMessage(CALL_MESSAGE, new ByteReader(encoded(one)))).toEqual(one);
    }),
    RUNS,
  );
});

it("a changed message never throws, and names no key of the node itself", async () => {
  await fc.assert(
    fc.property(message, fc.nat(), fc.nat(255), (one, at, byte) => {
      const changed = encoded(one);
      changed[at % changed.length] = byte;
      const found = readMessage(CALL_MESSAGE, new ByteReader(changed));
      if (found?.type === "joint") return found.branches.every((part) => isDataKey(part.key));
      return found?.type !== "call" || found.keys.every(isDataKey);
    }),
    RUNS,
  );
});

it("any text of a result survives as bytes", async () => {
  const arrived = (text: string): unknown => fromText(Buffer.from(toText(text), "latin1").toString("latin1"));
  await fc.assert(
    fc.property(fc.string({ unit: "binary" }), (text) => arrived(text) === text),
    RUNS,
  );
});
