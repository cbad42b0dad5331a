// Tests what file systems do with completed writes. Each test creates a file system in a file, mounts it, and copies
// that file while the store runs. The copy is the content of a disk with a protected cache after a power failure at
// that moment.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { type KvStore, openStore, type StoreOptions } from "../../src/api/storage.ts";
import { loopDevicesWork } from "./loop-device.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { openNode } from "../../src/index.ts";
import { freePort } from "../support/processes.mjs";

const canMake = (type: string): boolean => spawnSync(`mkfs.${type}`, ["-V"]).status === 0;
const works = loopDevicesWork() && canMake("ext4");
const note = works ? "" : " (skipped: needs root, loop devices and mkfs.ext4)";
const DISK_BYTES = 128 * 2 ** 20;

describe.skipIf(!works)(`a store on a file system${note}`, () => {
  let folder = "";
  const mounted: string[] = [];

  beforeEach(() => {
    folder = temporaryDirectory();
  });

  afterEach(() => {
    for (const place of mounted.splice(0)) execFileSync("umount", ["--lazy", place]);
  });

  function mount(source: string, name: string, ...options: string[]): string {
    const place = join(folder, name);
    mkdirSync(place);
    execFileSync("mount", [...options, source, place]);
    mounted.push(place);
    return place;
  }

  function makeDisk(type: string, bytes = DISK_BYTES): string {
    const disk = join(folder, "disk");
    writeFileSync(disk, "");
    truncateSync(disk, bytes);
    execFileSync("mkfs", ["-t", type, "-q", disk]);
    return disk;
  }

  function takeFreeSpace(place: string): void {
    const append = [`of=${place}/other`, "oflag=append", "conv=notrunc,fsync"];
    spawnSync("dd", ["if=/dev/zero", "bs=64k", "count=8192", ...append]); // 512 MiB, more than these disks hold
  }

  function btrfs(...words: string[]): void {
    execFileSync("btrfs", words, { stdio: "pipe" });
  }

  function open(place: string, options: Partial<StoreOptions> = {}): Promise<KvStore> {
    return openStore({ path: join(place, "store"), size: "16MiB", ...options });
  }

  it.each(["device", "flush"] as const)("keeps every acknowledged write with durability %s", async (durability) => {
    const disk = makeDisk("ext4");
    const store = await open(mount(disk, "first", "-o", "loop"), { durability });
    const keys = Array.from({ length: 400 }, (_, i) => `key-${i}`);
    for (const key of keys) await store.put(key, key);
    execFileSync("cp", ["--sparse=always", disk, `${disk}-copy`]); // the file system has not written its journal yet
    await store.close();
    const copy = await open(mount(`${disk}-copy`, "second", "-o", "loop"));
    const missing = [];
    for (const key of keys) if ((await copy.get(key)) === null) missing.push(key);
    await copy.close();
    expect(missing).toEqual([]);
  });

  it("fills a large preallocated file in steps, and keeps its writes without flushes", { tags: "slow" }, async () => {
    const disk = makeDisk("ext4", 6 * 2 ** 30);
    const store = await open(mount(disk, "first", "-o", "loop"), {
      size: "5GiB",
      preallocate: true,
      durability: "device",
    });
    for (let i = 0; i < 70; i++) await store.put(`key-${i}`, Buffer.alloc(1 << 20, 1));
    execFileSync("cp", ["--sparse=always", disk, `${disk}-copy`]);
    await store.close();
    expect(statSync(disk).blocks * 512).toBeLessThan(2 ** 30);
    const copy = await open(mount(`${disk}-copy`, "second", "-o", "loop"));
    await copy.close();
    expect(copy.facts).toMatchObject({ recoveredKeys: 70, corruptKeys: 0, unknownLosses: 0 });
  });

  it("opens a store that was written with flushes", async () => {
    const disk = makeDisk("ext4");
    const place = mount(disk, "first", "-o", "loop");
    const before = await open(place);
    await before.put("before", "1");
    await before.close();
    const store = await open(place, { durability: "device" });
    await store.put("after", "2");
    execFileSync("cp", ["--sparse=always", disk, `${disk}-copy`]);
    await store.close();
    const copy = await open(mount(`${disk}-copy`, "second", "-o", "loop"));
    expect([await copy.get("before"), await copy.get("after")].map(String)).toEqual(["49", "50"]);
    await copy.close();
  });

  it("refuses durability device if the file system keeps writes in memory", async () => {
    const place = mount(makeDisk("ext4"), "journal", "-o", "loop,data=journal");
    await expect(open(place, { durability: "device" })).rejects.toMatchObject({
      code: "bad-options",
      message: expect.stringContaining('Use durability "flush"') as string,
    });
  });

  it("works on file systems without preallocation", async () => {
    const store = await open(mount(makeDisk("ext2"), "old", "-o", "loop"));
    await store.put("key", "value");
    expect(Buffer.from((await store.get("key")) ?? []).toString()).toBe("value");
    await store.close();
  });

  it.each([false, true])(
    "enlarges a store there, until the disk is full (preallocate: %s)",
    { tags: "slow" },
    async (preallocate) => {
      const place = mount(makeDisk("ext3"), "old", "-o", "loop");
      const value = Buffer.alloc(200_000, 1);
      const first = await open(place, { preallocate });
      await first.put("first", value);
      await first.close();
      const store = await open(place, { preallocate, size: preallocate ? "64MiB" : "1GiB" });
      let written = 0;
      const fill = async (): Promise<never> => {
        for (;;) await store.put(`key-${written++}`, value);
      };
      await expect(fill()).rejects.toMatchObject({ code: "disk-full" });
      expect(written).toBeGreaterThan(200); // 40 MB, in a store that had 16
      for (let i = 0; i < 100; i++) await store.delete(`key-${i}`);
      await store.put("more", value);
      await store.close();
      const again = await open(place, { preallocate });
      for (const key of ["first", "key-100", `key-${written - 2}`, "more"]) {
        expect(value.equals((await again.get(key)) ?? new Uint8Array()), key).toBe(true);
      }
      expect(await again.get("key-99")).toBeNull();
      await again.close();
    },
  );

  for (const type of ["btrfs", "xfs"]) {
    it.runIf(canMake(type)).each([false, true])(
      `refuses writes on a full ${type} after a copy, and opens again (preallocate: %s)`,
      { tags: "slow" },
      async (preallocate) => {
        const place = mount(makeDisk(type, 320 << 20), "full", "-o", "loop");
        const options = { size: "64MiB", preallocate };
        const value = Buffer.alloc(200_000, 1);
        let store = await open(place, options);
        let written = 0;
        const fill = async (): Promise<never> => {
          for (; ; written++) await store.put(`key-${written}`, value);
        };
        await expect(fill()).rejects.toMatchObject({ code: "disk-full" });
        while (written > 10) await store.delete(`key-${--written}`);
        await store.close();
        if (type === "btrfs") btrfs("subvolume", "snapshot", place, join(place, "copy"));
        else execFileSync("cp", ["-a", "--reflink=always", join(place, "store"), join(place, "copy")]);
        // The snapshot can leave an empty chunk for metadata, whose space btrfs would return at some later moment.
        // A balance of empty chunks has the effect of the next test only if it meets a write, so the store is closed.
        if (type === "btrfs") btrfs("balance", "start", "-musage=0", place);
        store = await open(place, options);
        await store.put("started", value);
        takeFreeSpace(place);
        await expect(fill()).rejects.toMatchObject({ code: "disk-full" });
        expect(written, "the file system is full, and not the store").toBeLessThan(100);
        await store.close();
        store = await open(place, options);
        for (let i = 0; i < written; i++) expect(value.equals((await store.get(`key-${i}`)) ?? Buffer.of())).toBe(true);
        rmSync(join(place, "other"));
        await vi.waitFor(() => store.put("more", value), 60_000);
        await store.close();
      },
    );
  }

  // After either, btrfs copies each block at its next write, although it reports none as shared.
  it.runIf(canMake("btrfs")).each(["balance", "deleted snapshot"])(
    "names the cause on a full btrfs after a %s, and loses nothing",
    { tags: "slow" },
    async (event) => {
      const place = mount(makeDisk("btrfs", 400 << 20), "full", "-o", "loop");
      const options = { size: "64MiB", preallocate: true };
      const value = Buffer.alloc(200_000, 1);
      let store = await open(place, options);
      let written = 0;
      for (; written < 10; written++) await store.put(`key-${written}`, value);
      await store.close();
      if (event === "balance") {
        btrfs("balance", "start", "-d", place);
      } else {
        btrfs("subvolume", "snapshot", place, join(place, "copy"));
        btrfs("subvolume", "delete", "--commit-after", join(place, "copy"));
        btrfs("filesystem", "sync", place); // starts the removal
        btrfs("subvolume", "sync", place); // waits for it
      }
      store = await open(place, options);
      const fill = async (): Promise<never> => {
        for (; ; written++) {
          takeFreeSpace(place); // each time, because btrfs returns the space of empty chunks later
          await store.put(`key-${written}`, value);
        }
      };
      await expect(fill()).rejects.toThrow(/copy-on-write.*No space left on device/);
      await store.close();
      rmSync(join(place, "other"));
      btrfs("filesystem", "sync", place);
      store = await open(place, options);
      for (let i = 0; i < written; i++) expect(value.equals((await store.get(`key-${i}`)) ?? Buffer.of())).toBe(true);
      await store.put("more", value);
      await store.close();
    },
  );

  it("is a problem of its node on tmpfs", async () => {
    const [data, n1] = [mount("tmpfs", "memory", "-t", "tmpfs"), `127.0.0.1:${await freePort()}`];
    const node = await openNode({ cluster: "c", node: "n1", nodes: { n1 }, data, storage: { size: "16MiB" } });
    await node.ready;
    // A node is ready before it has filled its cache, which is a note of its own.
    await expect
      .poll(async () => (await node.status()).problems, { timeout: 60_000 })
      .toMatchObject([{ kind: "data-in-memory" }])
      .finally(() => node.close());
  });

  it("reports that the data are in memory on tmpfs", async () => {
    const store = await open(mount("tmpfs", "memory", "-t", "tmpfs"));
    expect(store.facts.volumes[0]?.ioMode).toBe("memory");
    await store.close();
  });
});
