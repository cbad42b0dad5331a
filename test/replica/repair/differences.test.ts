// Goal: anti-entropy compares every bucket that differs, in small ranges, and begins slowly (P26, P28). Method: the
// functions, with random digests.
import { describe, expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { DIGEST_BYTES } from "../../../src/codec/anti-entropy.ts";
import { distinctPeers, pickDifferences, rangesOf } from "../../../src/replica/repair/differences.ts";
import { DIGEST_BUCKETS } from "../../../src/storage/store.ts";

const BUCKETS = 4096;

describe("the buckets to compare", () => {
  it("are those whose digests differ in any byte", () => {
    const own = new Uint8Array(BUCKETS * DIGEST_BYTES).fill(7);
    const other = own.slice();
    const changed = [0, 1, 2, 100, 101, 2000, 4094, 4095];
    for (const [byte, bucket] of changed.entries()) other[bucket * DIGEST_BYTES + byte] = 8;
    const picked = new Uint8Array(BUCKETS);
    pickDifferences(own, own.slice(), picked);
    expect(picked.includes(1)).toBe(false);
    pickDifferences(own, other, picked);
    expect([...picked.keys()].filter((bucket) => picked[bucket] === 1)).toEqual(changed);
  });

  it.each([0, 100, 10_000, 1_000_000, 100_000_000])("are each in one small range, in a store of %i keys", (keys) => {
    const random = new Random(keys);
    for (const share of [0, 0.001, 0.1, 1]) {
      const picked = Uint8Array.from({ length: BUCKETS }, () => (random.chance(share) ? 1 : 0));
      const left = picked.slice();
      let end = BUCKETS;
      for (const range of rangesOf(picked, BUCKETS, keys)) {
        expect(range.first).toBeGreaterThanOrEqual(end);
        end = range.end;
        expect([picked[range.first - BUCKETS], picked[end - BUCKETS - 1]]).toEqual([1, 1]);
        expect(range.keys).toBeLessThanOrEqual(Math.max(250, keys / DIGEST_BUCKETS));
        left.fill(0, range.first - BUCKETS, end - BUCKETS);
      }
      expect(left.includes(1)).toBe(false);
    }
  });
});

describe("the peers that list a range", () => {
  it("are all that differ there, and any one of those that agree", () => {
    const digests = new Uint8Array(4 * DIGEST_BYTES);
    const replies = new Map([
      [1, { first: 100, digests, open: false }],
      [2, { first: 100, digests: digests.with(3 * DIGEST_BYTES, 1), open: false }],
    ]);
    const random = new Random(1);
    const choices = (end: number): Set<string> =>
      new Set(Array.from({ length: 20 }, () => distinctPeers([1, 2], replies, { first: 101, end }, random).join()));
    expect(choices(103)).toEqual(new Set(["1", "2"]));
    expect(choices(104)).toEqual(new Set(["1,2", "2,1"]));
  });

  it("always include one that has not lost its disk", () => {
    const reply = { first: 0, digests: new Uint8Array(DIGEST_BYTES), open: false };
    const replies = new Map([
      [1, { ...reply, open: true }],
      [2, reply],
    ]);
    const random = new Random(1);
    for (let i = 0; i < 20; i++) expect(distinctPeers([1, 2], replies, { first: 0, end: 1 }, random)).toContain(2);
  });
});
