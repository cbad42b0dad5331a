/** Hashes, seeded random numbers, keys and assertions. Replicas compare the hashes and disks store them. */
import { describe, expect, it } from "vitest";
import { AssertionFailed, assert, unreachable } from "../../src/base/assert.ts";
import { hashBytes, hashKey, remembering } from "../../src/base/hash.ts";
import {
  clientBytes,
  clusterKey,
  DATABASES,
  databaseKey,
  databaseOf,
  isReplicated,
  isUserKey,
  nodeKey,
  rawKey,
  userKey,
} from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";

describe("hashes", () => {
  it("never change", () => {
    expect(hashBytes(new Uint8Array(0))).toMatchInlineSnapshot(`8758854717255771`);
    expect(hashBytes(Uint8Array.of(1, 2, 3, 4, 5))).toMatchInlineSnapshot(`2223715854517794`);
    expect(hashKey("uhello")).toMatchInlineSnapshot(`508925624`);
  });

  it("are safe integers, depend on every byte and on the length, and rarely collide among a million", () => {
    const seen = new Set<number>();
    const bytes = new Uint8Array(12);
    for (let i = 0; i < 1_000_000; i++) {
      bytes[i % 7] = i;
      bytes[8] = i >>> 8;
      bytes[9] = i >>> 16;
      bytes[10] = i;
      seen.add(hashBytes(bytes));
    }
    for (const hash of [...seen].slice(0, 1000)) expect(Number.isSafeInteger(hash) && hash > 0).toBe(true);
    expect(seen.size).toBeGreaterThan(999_990);
    expect(hashBytes(new Uint8Array(3))).not.toBe(hashBytes(new Uint8Array(4)));
  });

  it("spread keys evenly over the replicas of a group", () => {
    const counts = [0, 0, 0];
    for (let i = 0; i < 30_000; i++) {
      const leader = hashKey(userKey(`key:${i}`)) % 3;
      counts[leader] = (counts[leader] ?? 0) + 1;
    }
    for (const count of counts) expect(Math.abs(count - 10_000)).toBeLessThan(400);
  });
});

describe("seeded random numbers", () => {
  it("repeat with the seed, and differ between seeds", () => {
    const take = (seed: number): number[] => {
      const random = new Random(seed);
      return Array.from({ length: 20 }, () => random.next32());
    };
    expect(take(5)).toEqual(take(5));
    expect(take(5)).not.toEqual(take(6));
    expect(new Set(take(0)).size).toBe(20);
  });

  it("stay below their bound and reach every value", () => {
    const random = new Random(1);
    const seen = new Set<number>();
    for (let i = 0; i < 1000; i++) seen.add(random.below(10));
    expect([...seen].sort((a, b) => a - b)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(random.below(1)).toBe(0);
  });

  it("are true with probability p", () => {
    const random = new Random(2);
    let hits = 0;
    for (let i = 0; i < 10_000; i++) {
      if (random.chance(0.3)) hits++;
      expect(random.chance(0)).toBe(false);
      expect(random.chance(1)).toBe(true);
    }
    expect(Math.abs(hits - 3000)).toBeLessThan(200);
  });
});

describe("keys and assertions", () => {
  it("keep clients' keys apart from a node's own records", () => {
    expect(userKey("x")).not.toBe(nodeKey("x"));
    expect(clientBytes(userKey("x"))).toBe("x");
    expect(rawKey(userKey("x"))).toBe(userKey("x"));
  });

  it("keep the databases of clients apart, and the keys of database 0 have the released form", () => {
    const keys = Array.from({ length: DATABASES }, (_, database) => databaseKey(database, "x"));
    expect(keys[0]).toBe("ux");
    expect(new Set([...keys, nodeKey("x"), clusterKey("x")]).size).toBe(DATABASES + 2);
    expect(keys.map(databaseOf)).toEqual(Array.from({ length: DATABASES }, (_, database) => database));
    for (const key of keys) {
      expect([isUserKey(key), isReplicated(key), clientBytes(key), key.length]).toEqual([true, true, "x", 2]);
    }
    for (const key of [nodeKey("x"), clusterKey("x"), rawKey(""), rawKey("\0x"), rawKey("\x10x"), rawKey("\xffx")]) {
      expect(databaseOf(key)).toBe(-1);
    }
    expect(() => databaseKey(DATABASES, "x")).toThrow("existing database");
  });

  it("report the invariant that does not hold", () => {
    expect(() => assert(false, "granted once")).toThrow(new AssertionFailed("granted once"));
    expect(() => unreachable("x" as never)).toThrow(AssertionFailed);
  });
});

it("gives long bytes at an odd offset the hashes that 0.6.0 has stored", () => {
  const bytes = Uint8Array.from({ length: 6000 }, (_, at) => (at * at) >> 3);
  expect([511, 512, 515, 5998].map((length) => hashBytes(bytes.subarray(1, 1 + length)))).toEqual([
    6179765005427754, 1659640191653481, 4904015879161077, 7266118244689868,
  ]);
});

it("hashes a long name once, however many messages it has, and remembers only a bounded size", () => {
  let computed = 0;
  const hashOf = remembering((name: string) => (computed++, Number.parseInt(name, 10)));
  const hashAll = (count: number): number[] =>
    Array.from({ length: count }, (_, at) => hashOf(`${at}`.padEnd(8000, "k")));
  expect(hashAll(400)).toEqual(hashAll(400));
  expect(computed).toBe(400);
  expect(hashAll(1200)).toEqual([...Array(1200).keys()]);
  hashAll(1);
  expect(computed).toBe(1201);
});
