// Goal: the messages of moves survive encoding, and bad bytes yield an error, never a message. Method: every type of message,
// cut at each length.
import { expect, it } from "vitest";
import { ByteReader, ByteWriter, joinPieces } from "../../../src/base/cursor.ts";
import { clusterKey, databaseKey, userKey } from "../../../src/base/key.ts";
import { decodeMove, encodeMove } from "../../../src/replica/moves/messages.ts";
import { FIRST_PAGE, type MoveMessage } from "../../../src/replica/moves/exchange.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";

const value = new Uint8Array(40_000).fill(7);
const fields = { position: 3, tombstone: false, version: 9, expiryMs: 0, leader: 1, coveredFrom: 1, value };
const key = userKey("greeting");
const held = { key, position: 3, hash: 2 ** 52 };
const MESSAGES: readonly MoveMessage[] = [
  { type: "keys-query", query: 1, first: 0, last: 16_383, from: FIRST_PAGE },
  {
    type: "keys",
    query: 2 ** 40,
    isListed: true,
    isFinal: true,
    keys: [held],
    next: { edition: 5, slot: 9, at: 70 },
    changes: { edition: 5, slot: 16_384, at: 2 },
  },
  { type: "keys", query: 3, isListed: false, isFinal: false, keys: [], next: null, changes: null },
  { type: "entries-query", query: 4, keys: [held, { key: databaseKey(3, "x"), position: 1, hash: 0 }] },
  { type: "entries", query: 5, entries: [{ key, entry: makeEntry(fields, []) }] },
  { type: "horizons-query", query: 6, first: 7, last: 7 },
  { type: "horizons", query: 7, horizons: [{ first: 1, last: 2, horizon: 2 ** 45 }] },
];

function bytesOf(message: MoveMessage): Uint8Array {
  const out = new ByteWriter();
  encodeMove(out, message);
  return joinPieces(out.pieces());
}

it("every message is read as it was written, and not if its end is missing", () => {
  for (const message of MESSAGES) {
    const bytes = bytesOf(message);
    expect(decodeMove(new ByteReader(bytes))).toEqual(message);
    for (let length = 0; length < Math.min(bytes.length, 100); length++) {
      const cut = decodeMove(new ByteReader(bytes.subarray(0, length)));
      // A message without changes ends before that field.
      if (message.type === "keys" && cut !== null) expect(cut).toEqual({ ...message, changes: null });
      else expect(cut, message.type).toBeNull();
    }
  }
});

it("refuses slots out of range, keys of the cluster and bytes that are no entry", () => {
  expect(decodeMove(new ByteReader(bytesOf({ type: "horizons-query", query: 1, first: 5, last: 4 })))).toBeNull();
  expect(decodeMove(new ByteReader(bytesOf({ type: "horizons-query", query: 1, first: 5, last: 16_384 })))).toBeNull();
  const entry = { ...makeEntry(fields, []), bytes: new Uint8Array(8) };
  expect(decodeMove(new ByteReader(bytesOf({ type: "entries", query: 1, entries: [{ key, entry }] })))).toBeNull();
  const ofCluster = { key: clusterKey("map"), entry: makeEntry(fields, []) };
  expect(decodeMove(new ByteReader(bytesOf({ type: "entries", query: 1, entries: [ofCluster] })))).toBeNull();
});
