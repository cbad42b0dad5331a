/** Goal: kinds and the fields of transactions survive disks and networks, and plain strings keep their released bytes. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ByteReader, ByteWriter } from "../../src/base/cursor.ts";
import { userKey } from "../../src/base/key.ts";
import { decodeKeyCalls, encodeKeyCall, type KeyCall } from "../../src/codec/key-call.ts";
import { encodeHeader, isPastDeadline, isPinned, kindOf } from "../../src/codec/record.ts";
import { decodeEntry, type Entry, type EntryFields, makeEntry } from "../../src/paxos/entry.ts";
import { KINDS } from "../../src/values/content.ts";
import { isPinning, normalized } from "../../src/values/transaction-fields.ts";

const RUNS = { numRuns: 300 };
const is = fc.constant;
const [number, name, value] = [fc.maxSafeNat(), fc.string(), fc.uint8Array({ maxLength: 20 })];
const [key, kind] = [name.map(userKey), fc.constantFrom(...KINDS)];
const change = fc.option(fc.record({ kind, value, expiryMs: number }));
const transaction = fc.record({ id: name, primary: key, stamp: number, position: number, graceMs: number });
const writer = fc.record({ name, sinceMs: number });
const roster = fc.record({ keys: value, bases: value });
const transactions = fc
  .record({
    intents: fc.oneof(
      fc.tuple(fc.record({ transaction, next: change, roster: fc.option(roster, { nil: undefined }) })),
      fc.array(fc.record({ transaction, next: is("unchanged") }), { maxLength: 2 }),
    ),
    records: fc.array(fc.record({ id: name, keys: value }), { maxLength: 2 }),
    barrier: fc.option(fc.record({ position: number, stamp: number })),
    claim: fc.option(fc.record({ name, sinceMs: number, untilMs: number })),
  })
  .map(normalized);
const placing = { stamp: number, writer, transaction, next: fc.oneof(change, is("unchanged")) };
const changing = fc.oneof(
  fc.record({ kind: is("replace"), stamp: number, writer, next: change }),
  fc.record({ kind: is("place"), ...placing }),
  fc.record({ kind: is("stage"), ...placing, position: number, roster: fc.option(roster) }),
);
const operation = fc.oneof(
  changing,
  fc.record({ kind: is("chain"), id: name, isEarly: fc.boolean(), finished: fc.array(name), change: changing }),
  fc.record({ kind: is("revoke"), transaction }),
  fc.record({ kind: is("resolve-early"), id: name }),
  fc.record({ kind: is("commit"), writer, transaction, finished: fc.array(name), keys: value, next: change }),
  fc.record({ kind: is("abort"), transaction }),
  fc.record({ kind: is("resolve"), id: name, isCommitted: fc.boolean() }),
  fc.record({ kind: is("drop-records"), ids: fc.array(name) }),
  fc.record({ kind: is("claim"), writer, durationMs: number }),
  fc.record({ kind: is("release"), name }),
);
const numbers = { version: number, expiryMs: number, position: number, stamp: number };
const outcome = fc.record({ status: is("ok"), found: fc.boolean(), value, kind, transactions, ...numbers });
const call: fc.Arbitrary<KeyCall> = fc.oneof(
  fc.record({ type: is("write"), number, key, operation }),
  fc.record({ type: is("entry-outcome"), number, outcome }),
);

function entryOf(fields: Partial<EntryFields>): Entry {
  const common = { position: 300, version: 7 };
  const request = { ...common, id: { replica: 1, incarnation: 3, counter: 9 }, refusal: null, result: 1 };
  return makeEntry(
    {
      ...common,
      tombstone: false,
      expiryMs: 1.8e12,
      leader: 2,
      coveredFrom: 295,
      value: Buffer.from("value"),
      ...fields,
    },
    [request],
  );
}

function headerOf(entry: Entry): Buffer {
  const [ballot, header] = [{ round: 0, replica: 2, incarnation: 3 }, Buffer.alloc(64)];
  const votes = {
    promised: ballot,
    accepted: ballot,
    proposer: 1,
    chosen: false,
    learner: false,
    votesFrom: 0,
    loss: 0,
  };
  encodeHeader(
    { ...entry, ...votes, floor: 299, entry, baseHash: 5, live: !entry.tombstone },
    header,
    true,
    userKey("k"),
  );
  return header;
}

describe("an entry", () => {
  it.each([
    [
      "a string",
      {},
      "010002ac020780a0f1c2b134a702010101030900070176616c7565",
      "AQQCAQIAAAAA0klrAQAAAAACAwAAAAAAAAEAAAAAAgMAAAAAAAAAAMhZIhF1Yh8ABQAAAAAAAAAAAAAAAAAAAA==",
    ],
    [
      "a tombstone",
      { tombstone: true, expiryMs: 0, value: Buffer.alloc(0) },
      "010102ac020700a7020101010309000701",
      "AgQCAQIAAAAAAAAAAQAAAAACAwAAAAAAAAEAAAAAAgMAAAAAAAAAAHsUSWGjshcABQAAAAAAAAAAAAAAAAAAAA==",
    ],
  ])("of %s has the bytes and the header that 0.2.0 writes, but for the outline", (_name, fields, bytes, header) => {
    expect(Buffer.from(entryOf(fields).bytes).toString("hex")).toBe(bytes);
    expect(headerOf(entryOf(fields)).fill(0, 38, 40).toString("base64")).toBe(header);
  });

  const entries = fc.record({ kind, transactions, value }).map(entryOf);

  it("keeps its kind and fields, and its header shows them", async () => {
    await fc.assert(
      fc.property(entries, (entry) => {
        const header = headerOf(entry);
        expect(decodeEntry(entry.bytes)).toEqual(entry);
        expect([kindOf(header), isPinned(header), isPastDeadline(header, 1e12)]).toEqual([
          entry.kind,
          isPinning(entry.transactions),
          false,
        ]);
      }),
      RUNS,
    );
  });

  it("with a wrong byte is refused, or can be copied into the next entry", async () => {
    await fc.assert(
      fc.property(entries, fc.nat(), fc.nat(255), ({ bytes }, at, byte) => {
        const entry = decodeEntry(bytes.with(at % bytes.length, byte));
        if (entry !== null) expect(decodeEntry(makeEntry(entry, []).bytes)?.transactions).toEqual(entry.transactions);
      }),
      RUNS,
    );
  });
});

describe("a call of a transaction", () => {
  it("arrives as it was sent, and is dropped if it was cut", async () => {
    await fc.assert(
      fc.property(call, fc.nat(), (sent, cut) => {
        const out = new ByteWriter();
        encodeKeyCall(out, sent);
        expect(decodeKeyCalls(new ByteReader(out.copy()))).toEqual([sent]);
        expect(decodeKeyCalls(new ByteReader(out.copy().subarray(0, cut % out.length)))).toEqual([]);
      }),
      RUNS,
    );
  });
});
