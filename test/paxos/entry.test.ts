/**
 * Bytes from a peer never break an assertion: either they are refused, or the next entry can continue their list of
 * requests. The tests change the bytes of valid entries at random.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { carriedBytes, decodeEntry, GENESIS, makeEntry, requestsOf } from "../../src/paxos/entry.ts";
import type { AppliedRequest } from "../../src/paxos/request-list.ts";
import { carryWindow, entryAbove } from "../../src/paxos/window.ts";
import { entryAt } from "../codec/arbitraries.ts";

const change = fc.record({ at: fc.nat(200), byte: fc.nat(255) });

function plainRequest(replica: number, counter: number, position: number): AppliedRequest {
  return {
    id: { replica, incarnation: 200, counter },
    position,
    refusal: null,
    result: null,
    version: (position % 100) * 20,
  };
}

/** An entry at position 9 whose requests have no results. Such lists are read and carried on by short cuts. */
const plainEntry = fc
  .array(
    fc.tuple(fc.nat(2), fc.oneof({ arbitrary: fc.nat(), weight: 20 }, fc.maxSafeNat()), fc.integer({ min: 2, max: 9 })),
  )
  .map((all) => all.map((one) => plainRequest(...one)).sort((a, b) => b.position - a.position))
  .map((requests) => makeEntry({ ...GENESIS, position: 9, tombstone: false, value: Uint8Array.of(0x80, 1) }, requests));

it("copying the bytes of a list gives the same entry as encoding its requests", async () => {
  let copied = 0;
  const same = fc.property(fc.oneof(plainEntry, entryAt(9)), fc.nat(2), fc.nat(), (base, replica, counter) => {
    const { requests, coveredFrom } = carryWindow(base);
    const own = plainRequest(replica, counter, 10);
    const next = entryAbove(base, { ...base, position: 10 }, own);
    expect(next).toEqual(makeEntry({ ...base, position: 10, coveredFrom }, [own, ...requests]));
    expect(decodeEntry(next.bytes)?.value).toEqual(next.value);
    if ((carriedBytes(base, coveredFrom)?.older.count ?? 0) > 0) copied++;
  });
  await fc.assert(same, { numRuns: 1000 });
  expect(copied).toBeGreaterThan(100);
});

describe("an entry from a peer", () => {
  it("is refused, or its list of requests can be carried on", async () => {
    let passed = 0;
    await fc.assert(
      fc.property(fc.oneof(entryAt(9), plainEntry), fc.array(change, { maxLength: 3 }), (entry, changes) => {
        const bytes = entry.bytes.slice();
        for (const { at, byte } of changes) bytes[at % bytes.length] = byte;
        const decoded = decodeEntry(bytes);
        if (decoded === null) return;
        passed++;
        const { requests, coveredFrom } = carryWindow(decoded);
        const position = decoded.position + 1;
        const { version, expiryMs, leader } = decoded;
        const fields = { position, tombstone: true, version, expiryMs, leader, coveredFrom, value: new Uint8Array(0) };
        const next = makeEntry(fields, requests);
        const again = decodeEntry(next.bytes);
        expect(again).not.toBe(null);
        expect(requestsOf(next)).toEqual(requests);
        const own = plainRequest(1, 5, position);
        expect(requestsOf(entryAbove(decoded, fields, own))).toEqual([own, ...requests]);
      }),
      { numRuns: 4000 },
    );
    expect(passed).toBeGreaterThan(200);
  });

  it("can list counters that are too far apart for a difference", () => {
    const request = { position: 1, refusal: null, result: null, version: 1 };
    const ids = [0, Number.MAX_SAFE_INTEGER, 3].map((counter) => ({ replica: 0, incarnation: 1, counter }));
    const fields = { position: 1, tombstone: true, version: 1, expiryMs: 0, leader: 0, coveredFrom: 1 };
    const entry = makeEntry(
      { ...fields, value: new Uint8Array(0) },
      ids.map((id) => ({ ...request, id })),
    );
    const decoded = decodeEntry(entry.bytes);
    expect(decoded === null ? [] : requestsOf(decoded).map(({ id }) => id)).toEqual(ids);
  });
});
