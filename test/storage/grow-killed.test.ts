/**
 * Goal: a store that grows under load keeps every acknowledged value when its process is killed at any moment (D25, D26).
 * Method: a child process opens the store with a larger size and writes. It is killed during the opening, or after some
 * acknowledged writes. `PLOGDB_LONG=1 npx vitest run test/storage/grow-killed` grows from 64 MiB to 1 GiB.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { openStore } from "../../src/api/storage.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { endWithUs } from "../support/reaper.mjs";

const CHILD = fileURLToPath(new URL("grow-child.mjs", import.meta.url));
const LONG = process.env["PLOGDB_LONG"] === "1";
const MIB = 2 ** 20;
const SIZES = (LONG ? [64, 128, 192, 256, 384, 512, 640, 768, 896, 1024] : [16, 32]).map((size) => size * MIB);
const KILLS_PER_SIZE = LONG ? 4 : 2;
const VALUE_BYTES = 100_000;
const CALLERS = 16;

/** The values take half of the store, and more than its size before. */
const keysFor = (bytes: number): number => Math.floor((bytes * 0.55) / VALUE_BYTES / CALLERS) * CALLERS;

/** Runs the child until it has acknowledged `writes` writes, then kills it. Returns their numbers. */
async function writeAndKill(path: string, bytes: number, first: number, writes: number): Promise<number[]> {
  const options = [path, bytes, keysFor(bytes), VALUE_BYTES, CALLERS, first].map(String);
  const child = spawn(process.execPath, [CHILD, ...options], { stdio: ["ignore", "pipe", "inherit"] });
  endWithUs(child);
  const ended = once(child, "close");
  const acknowledged: number[] = [];
  for await (const line of createInterface(child.stdout)) {
    if (line !== "opening") acknowledged.push(Number(line));
    if (acknowledged.length === writes) child.kill("SIGKILL");
  }
  expect(await ended).toEqual([null, "SIGKILL"]);
  return acknowledged;
}

it("keeps all acknowledged values when a growing store is killed at any moment", { timeout: 900_000 }, async () => {
  const path = temporaryDirectory();
  const newest = new Map<string, number>();
  let [next, allocated] = [0, 0];
  for (const size of SIZES) {
    const keys = keysFor(size);
    for (let kill = 0; kill < KILLS_PER_SIZE; kill++) {
      // Each size begins with a kill during the opening that enlarges the store.
      const writes = kill === 0 ? 0 : keys + ((next * 7 + kill) % keys);
      for (const n of await writeAndKill(path, size, next, writes)) {
        newest.set(`key-${n % keys}`, n);
        next = Math.max(next, (Math.floor(n / CALLERS) + 2) * CALLERS); // beyond what was in flight
      }
      const store = await openStore({ path, size });
      expect(store.facts).toMatchObject({ unknownLosses: 0, corruptKeys: 0 });
      for (const [key, n] of newest) {
        const value = Buffer.from((await store.get(key)) ?? []);
        const found = value.length === VALUE_BYTES ? value.readDoubleLE() : -1;
        expect(found, key).toBeGreaterThanOrEqual(n);
        expect(value.subarray(8).equals(Buffer.alloc(VALUE_BYTES - 8, found % 251)), key).toBe(true);
      }
      allocated = store.stats().space.allocatedBytes;
      await store.close();
    }
  }
  expect(allocated).toBeGreaterThan(keysFor(SIZES.at(-1) ?? 0) * VALUE_BYTES);
});
