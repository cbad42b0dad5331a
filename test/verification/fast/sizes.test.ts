// Goal: values on both sides of each limit of size arrive whole, and stay so while flights reuse their buffers.
import { crc32 } from "node:zlib";
import { expect, it, onTestFinished } from "vitest";
import { assert } from "../../../src/base/assert.ts";
import { endLoan } from "../../../src/base/byte-pool.ts";
import { userKey } from "../../../src/base/key.ts";
import { knownHashes } from "../../../src/base/known-hashes.ts";
import { MAX_FLIGHT_BYTES } from "../../../src/replica/fast/headers.ts";
import type { Operation, Result } from "../../../src/values/operation.ts";
import { codesOf, keysOf, memoryDisk, read, runUntil, set, started, statsOf, write } from "../../replica/harness.ts";
import { engineMedium } from "../swarm/engine-medium.ts";
import { replaced } from "../swarm/mutants/replaced.ts";

const KEY = userKey("k");
const LIMITS = [1 << 10, 16 << 10, 64 << 10, 256 << 10, MAX_FLIGHT_BYTES];
const large = () => started(1, { medium: engineMedium({ extentBytes: 8 << 20 }), capacityBytes: 128 << 20 });
const isFilled = (found: Result, size: number, byte: number): boolean =>
  found instanceof Uint8Array && Buffer.alloc(size, byte).equals(found);

function swap(value: Uint8Array): Operation {
  return { kind: "set", value, expiryMs: 0, condition: { kind: "none" }, returnOld: true };
}

it("keeps what reads and writes have returned, at each size", { tags: "slow" }, () => {
  const cluster = large();
  for (const size of LIMITS.flatMap((limit) => [limit - 200, limit])) {
    const key = userKey(String(size));
    const found: Result[] = [];
    for (let round = 0; round < 3; round++) {
      const written = write(cluster, round, key, swap(Buffer.alloc(size, round + 1)));
      cluster.run(50);
      const seen = read(cluster, (round + 1) % 3, key);
      assert(written.status === "ok" && seen.status === "ok", "both succeed");
      found.push(written.result, seen.value);
    }
    expect(
      found.slice(1).map((one, at) => isFilled(one, size, 1 + (at >> 1))),
      String(size),
    ).not.toContain(false);
  }
  expect(codesOf(cluster)).toEqual([]);
  cluster.end();
});

it.each([6000, 50_000, 300_000])("takes %i bytes on the fast path, and reuses the buffer of a read", (size) => {
  const cluster = started(1);
  const before = statsOf(cluster, 0).generalSteps;
  for (const byte of [1, 2]) write(cluster, 0, KEY, set(Buffer.alloc(size, byte)));
  cluster.run(500);
  const seen = read(cluster, 0, KEY);
  assert(seen.status === "ok", "the read succeeds");
  expect(statsOf(cluster, 0).generalSteps).toBe(before);
  expect(isFilled(seen.value, size, 2)).toBe(true);
  endLoan(seen);
  expect(isFilled(seen.value, size, 0)).toBe(true);
});

/** One replica has written and read a value. Then a bit changes in its cache, and it reads again. */
function survivesDamageInCache(checksumOf: (bytes: Uint8Array) => number): boolean {
  onTestFinished(replaced(knownHashes, "checksumOf", () => checksumOf));
  const cluster = started(1);
  write(cluster, 0, KEY, set(Buffer.alloc(6000, 1)));
  cluster.run(500);
  read(cluster, 0, KEY);
  for (const { value } of memoryDisk(cluster, 0).keys.get(KEY) ?? []) value[3000] = 3;
  const seen = read(cluster, 0, KEY);
  assert(seen.status === "ok", "the read succeeds");
  return isFilled(seen.value, 6000, 1);
}

it("returns no value that was damaged in the cache after its hash was checked (P30)", () => {
  expect(survivesDamageInCache(crc32)).toBe(true);
});

it("catches a mutant that confirms a known hash without reading the bytes", () => {
  expect(() => survivesDamageInCache((bytes) => bytes.length)).toThrow("'ready' instead of 'damaged'");
});

it.each([6000, 100_000])("writes and reads many keys of %i bytes in one turn", { tags: "slow" }, (size) => {
  const cluster = started(1, {
    medium: engineMedium({ extentBytes: 1 << 20 }),
    capacityBytes: 64 << 20,
    cacheBytes: 64 << 20,
  });
  const keys = keysOf(30);
  const checks: boolean[] = [];
  for (const [at, key] of keys.entries())
    cluster.write(0, key, set(Buffer.alloc(size, at + 1)), ({ status }) => checks.push(status === "ok"));
  cluster.run(500);
  for (const [at, key] of keys.entries())
    for (const replica of [0, 1, 2])
      cluster.read(replica, key, (seen) => checks.push(seen.status === "ok" && isFilled(seen.value, size, at + 1)));
  expect(runUntil(cluster, 5000, () => checks.length === 4 * keys.length)).toBe(true);
  expect(checks).not.toContain(false);
  expect(codesOf(cluster)).toEqual([]);
  cluster.end();
});
