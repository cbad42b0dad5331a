// Goal: nodes without a group in common understand each other, and malformed messages have no effect.
import { expect, it } from "vitest";
import { joinPieces } from "../../src/base/cursor.ts";
import { type ContactMessage, decodeContact, encodeContact } from "../../src/codec/contact.ts";

const at = (port: number) => ({ host: "10.0.0.1", port });
const INTRODUCTION = {
  type: "introduction",
  id: "n4",
  zone: "b",
  peer: at(7104),
  client: at(7004),
  hasData: false,
  extentBytes: 64 << 20,
  storageId: "a".repeat(32),
  limitBytes: 2 ** 40,
} as const;
const MESSAGES: readonly ContactMessage[] = [
  INTRODUCTION,
  { ...INTRODUCTION, clusterClientPort: 7054, hasData: true },
  { type: "map", bytes: new Uint8Array([1, 2, 3]) },
  { type: "relay", channel: "servers", origin: 3, targets: [0, 1], bytes: new Uint8Array([4]) },
];

it("reads what it writes", () => {
  for (const message of MESSAGES) expect(decodeContact(joinPieces(encodeContact(message)))).toEqual(message);
});

it("refuses incomplete messages, wrong ports and unknown kinds", () => {
  const bytes = joinPieces(encodeContact(INTRODUCTION));
  for (let length = 0; length < bytes.length; length++) expect(decodeContact(bytes.subarray(0, length))).toBeNull();
  for (const peer of [at(0), at(65_536), { host: "", port: 1 }]) {
    expect(decodeContact(joinPieces(encodeContact({ ...INTRODUCTION, peer })))).toBeNull();
  }
  expect(decodeContact(new Uint8Array([9, 1, 2]))).toBeNull();
});
