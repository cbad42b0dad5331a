// A restored key never has a version that it has had before (E10). Method: real nodes.
import { join } from "node:path";
import { expect, it } from "vitest";
import type { PlogNode } from "../../../src/index.ts";
import { floorOf } from "../../../src/services/backup/raise-versions.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { openCluster } from "../real-nodes.ts";

async function tokenOf(node: PlogNode): Promise<number> {
  const lock = await node.lock("lock");
  await lock.release();
  return lock.token;
}

/** Backs the node up, and returns the highest version that it gives afterwards. */
async function saveAndGoOn(node: PlogNode, directory: string): Promise<number> {
  await Promise.all([node.set("balance", "100"), node.hash("hash").set("f", "v"), tokenOf(node)]);
  await node.backup(directory);
  const versions = await Promise.all(Array.from({ length: 300 }, () => node.set("balance", "0")));
  return Math.max(await tokenOf(node), versions.at(-1) ?? 0);
}

it("gives versions and tokens above those from after the backup, also in a second generation", async () => {
  let { first: node } = await openCluster(1);
  for (const count of [3, 1]) {
    const directory = join(temporaryDirectory(), "backup");
    const highest = await saveAndGoOn(node, directory);
    ({ first: node } = await openCluster(count));
    expect(await node.restore(directory)).toBe(2);
    const versions = await node.transaction((tx) => Promise.all([tx.version("balance"), tx.version("hash")]));
    expect(Math.min(...versions, await tokenOf(node))).toBeGreaterThan(highest);
    expect(await node.range({ prefix: "b" }).toArray()).toMatchObject([{ version: versions[0] }]);
  }
});

it("keeps the keys of a cluster in use, and refuses if their versions cannot be raised", async () => {
  const [{ first: saved }, { first: node }] = await Promise.all([openCluster(1), openCluster(1)]);
  const directory = join(temporaryDirectory(), "backup");
  await saveAndGoOn(saved, directory);
  await node.set("own", "v");
  await Promise.all(Array.from({ length: 20 }, () => node.set("balance", "above the saved version")));
  await expect(node.restore(directory, { replace: true, keepExtra: true })).rejects.toMatchObject({ code: "REFUSED" });
  expect(await node.has("hash")).toBe(false);
  expect(await saved.restore(directory, { replace: true, keepExtra: true })).toBe(2);
  expect(await node.restore(directory, { replace: true, keepExtra: true, allowOldVersions: true })).toBe(2);
  expect(await node.has("own")).toBe(true);
});

it("leaves out a lock that was held during the backup, and no other string", async () => {
  const { first: node } = await openCluster(1);
  const directory = join(temporaryDirectory(), "backup");
  const old = await node.lock("lock", { ttlMs: 600_000 });
  await node.set("text", "lock 3 front door", { ttlMs: 600_000 });
  await node.backup(directory);
  await Promise.all([old.release(), node.delete("text")]);
  expect(await node.restore(directory)).toBe(1);
  expect([await node.batch([old.fence]), await node.has("text")]).toEqual([false, true]);
  expect((await node.tryLock("lock"))?.token).toBeGreaterThan(old.token);
});

it("stays above the backup and within 53 bits, whatever the clock shows", () => {
  const saved = { highest: 2e15, startedMs: Date.UTC(2027, 0), databases: [0] };
  for (const nowMs of [0, saved.startedMs, Date.UTC(9999, 0)]) {
    expect(128 * floorOf(saved, nowMs)).toBeGreaterThan(saved.highest);
    expect(Number.isSafeInteger(128 * (floorOf(saved, nowMs) + 2 ** 42))).toBe(true);
  }
});
