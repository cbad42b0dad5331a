// Goal: a replica that knows only the outline of the old value reports the same events as one with its bytes (P36).
import { expect, it } from "vitest";
import { makeEntry } from "../../../src/paxos/entry.ts";
import { Outline } from "../../../src/paxos/outline.ts";
import { changeDetails, EXPIRY_DROPPED } from "../../../src/replica/loop/change-details.ts";

const FIELDS = { position: 1, tombstone: false, version: 1, leader: 0, coveredFrom: 1, value: Uint8Array.of(1) };

it.each([
  ["PERSIST", 1, 1, EXPIRY_DROPPED],
  ["SET", 2, null, 0],
])("%s of a key with an expiry time", (_command, byte, result, details) => {
  const before = makeEntry({ ...FIELDS, expiryMs: 5000 }, []);
  const request = { id: { replica: 0, incarnation: 1, counter: 1 }, position: 2, refusal: null, result, version: 2 };
  const after = makeEntry({ ...FIELDS, position: 2, version: 2, expiryMs: 0, value: Uint8Array.of(byte) }, [request]);
  expect([changeDetails(before, after), changeDetails(new Outline(before, 20), after)]).toEqual([details, details]);
});
