/**
 * Bytes from a peer never break an assertion: either they are refused, or the next entry can continue their list of
 * requests. The tests change the bytes of valid entries at random.
 */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { decodeEntry, makeEntry, requestsOf } from "../../src/paxos/entry.js";
import { carryWindow } from "../../src/paxos/window.js";
import { entryAt } from "../codec/arbitraries.js";

const change = fc.record({ at: fc.nat(200), byte: fc.nat(255) });

describe("an entry from a peer", () => {
  it("is refused, or its list of requests can be carried on", () => {
    let passed = 0;
    fc.assert(
      fc.property(entryAt(9), fc.array(change, { maxLength: 3 }), (entry, changes) => {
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
      }),
      { numRuns: 2000 },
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
