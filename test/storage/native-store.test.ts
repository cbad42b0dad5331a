/** The native store: the contract, and its own features (paths, identity, errors of an opening). */
import { closeSync, existsSync, openSync, statSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { LAYOUT, layoutDifference } from "../../src/storage/native/layout.ts";
import { HEADER_BYTES, type LoadedKey } from "../../src/storage/store.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { storeContract } from "./contract.ts";
import { bytes, closed, header, put, shape } from "./contract-tools.ts";
import { nativePlace, openStore } from "./native-place.ts";
import { Recorder } from "./recorder.ts";

storeContract({ name: "NativeStore", makePlace: nativePlace });

const SIZE = 8 << 20;

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

it("loads all headers, but only the values that are asked for", async () => {
  const sink = new Recorder();
  const store = await openStore({ volumes: [directory], sizeBytes: SIZE, nodeId: "n1" }, sink);
  const keys = Array.from({ length: 40 }, (_, at) => userKey(`k${at}`));
  for (const [at, key] of keys.entries()) {
    store.put(key, 1, 1, header(1), bytes(10, 0));
    store.put(key, 2, 1, header(2), bytes(at + 1, at));
  }
  await put({ store, sink }, userKey("last"), 1, 1, bytes(1, 0));
  const results: LoadedKey[] = [];
  store.load(keys, results, 20);
  expect(results.map(shape)).toEqual(keys.map(() => ["1/1:1", "2/1:2"]));
  const values = results.map(({ slot }) => slot.map(({ value }) => value));
  expect(values).toEqual(keys.map((_, at) => [null, at < 20 ? bytes(at + 1, at) : null]));
  await closed(store);
});

describe("opening a native store", () => {
  it("creates the directory and its volume for this user only, and reports its properties", async () => {
    const path = join(directory, "deep", "data");
    const store = await openStore({ volumes: [path], sizeBytes: SIZE, nodeId: "n1" }, new Recorder());
    const file = join(path, "volume.plog");
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(store.facts.durability).toBe("flush");
    expect(store.facts.volumes).toHaveLength(1);
    expect(store.facts.volumes[0]).toMatchObject({ path: file, blockBytes: 4096 });
    expect(["direct", "buffered"]).toContain(store.facts.volumes[0]?.ioMode);
    await closed(store);
  });

  it("distributes keys over several volumes, and finds them again", async () => {
    const volumes = ["a", "b", "c"].map((name) => join(directory, name));
    const options = { volumes, sizeBytes: 3 * SIZE, nodeId: "n1" };
    const sink = new Recorder();
    const store = await openStore(options, sink);
    for (let i = 0; i < 300; i++) {
      store.put(userKey(String(i)), 1, 0, new Uint8Array(HEADER_BYTES), new Uint8Array(100).fill(i));
    }
    expect(await sink.ended(store.submit())).toBe("ok");
    await closed(store);
    const again = await openStore(options, new Recorder());
    expect(again.facts).toMatchObject({ recoveredKeys: 300, fresh: false, storageId: store.facts.storageId });
    expect(again.facts.volumes).toHaveLength(3);
    await closed(again);
  });

  it.each([
    ["no volume", { volumes: [], sizeBytes: SIZE, nodeId: "n1" }, "bad-options"],
    ["one path twice", { volumes: ["/tmp/x/../x", "/tmp/x"], sizeBytes: 2 * SIZE, nodeId: "n1" }, "bad-options"],
    ["no node id", { volumes: ["/tmp/x"], sizeBytes: SIZE, nodeId: "" }, "bad-options"],
    ["a long node id", { volumes: ["/tmp/x"], sizeBytes: SIZE, nodeId: "n".repeat(65) }, "bad-options"],
    ["a size too small", { volumes: ["/tmp/x"], sizeBytes: 1 << 20, nodeId: "n1" }, "bad-size"],
    ["a size that is not a number", { volumes: ["/tmp/x"], sizeBytes: Number.NaN, nodeId: "n1" }, "bad-size"],
    ["a character device", { volumes: ["/dev/null"], sizeBytes: SIZE, nodeId: "n1" }, "bad-path"],
    ["a path through a file", { volumes: ["/etc/passwd/x"], sizeBytes: SIZE, nodeId: "n1" }, "bad-path"],
  ])("refuses %s", async (_what, options, code) => {
    await expect(openStore(options, new Recorder())).rejects.toMatchObject({ name: "StoreOpenError", code });
  });

  it("refuses a file with other data, and leaves it unchanged", async () => {
    const file = join(directory, "letters.txt");
    const text = "somebody's letters\n".repeat(1 << 19);
    writeFileSync(file, text);
    const opened = openStore({ volumes: [file], sizeBytes: SIZE, nodeId: "n1" }, new Recorder());
    await expect(opened).rejects.toMatchObject({ code: "foreign", path: file });
    expect(statSync(file).size).toBe(text.length);
  });

  it("takes little space until it is used, and grows if it is opened with a larger size (D25, D26)", async () => {
    const opened = async (sizeBytes: number, keepsSize = false): Promise<number> => {
      const store = await openStore({ volumes: [directory], sizeBytes, keepsSize, nodeId: "n1" }, new Recorder());
      const { space } = store.stats();
      await closed(store);
      expect(space.allocatedBytes).toBeLessThan(8 << 20);
      expect(statSync(join(directory, "volume.plog")).blocks * 512).toBeLessThan(8 << 20);
      return space.limitBytes;
    };
    expect(await opened(2 ** 30)).toBe(2 ** 30);
    expect(await opened(2 ** 31, true)).toBe(2 ** 30);
    expect(await opened(2 ** 31)).toBe(2 ** 31);
    expect(await opened(2 ** 30)).toBe(2 ** 31);
  });

  it("gives an enlarged store all of its space at once with preallocate (D26)", async () => {
    const file = join(directory, "volume.plog");
    for (const sizeBytes of [SIZE, 4 * SIZE]) {
      const options = { volumes: [directory], sizeBytes, preallocate: true, nodeId: "n1" };
      const store = await openStore(options, new Recorder());
      expect(store.stats().space.limitBytes).toBe(sizeBytes);
      await closed(store);
      expect(statSync(file).blocks * 512).toBeGreaterThanOrEqual(sizeBytes);
    }
    const tooLarge = { volumes: [directory], sizeBytes: 2 ** 43, preallocate: true, nodeId: "n1" };
    await expect(openStore(tooLarge, new Recorder())).rejects.toMatchObject({ code: "no-space", path: file });
    expect(statSync(file).size).toBeLessThan(5 * SIZE);
  });

  it("names the path if the disk is too small for a preallocated volume", async () => {
    const options = { volumes: [directory], sizeBytes: 2 ** 43, preallocate: true, nodeId: "n1" };
    const opened = openStore(options, new Recorder());
    const file = join(directory, "volume.plog");
    await expect(opened).rejects.toMatchObject({ code: "no-space", path: file });
    await expect(opened).rejects.toThrow(file);
    expect(statSync(file).blocks).toBe(0); // no space stays allocated
  });

  it("refuses a volume whose superblocks are damaged", async () => {
    const options = { volumes: [directory], sizeBytes: SIZE, nodeId: "n1" };
    await closed(await openStore(options, new Recorder()));
    const file = join(directory, "volume.plog");
    expect(existsSync(file)).toBe(true);
    const fd = openSync(file, "r+");
    for (let at = 0; at < statSync(file).size; at += 4096) writeSync(fd, "broken", at + 100);
    closeSync(fd);
    await expect(openStore(options, new Recorder())).rejects.toMatchObject({ code: "corrupt-superblock" });
  });
});

describe("the buffer layout", () => {
  it("detects different, missing and additional constants", () => {
    expect(layoutDifference(LAYOUT)).toBeNull();
    expect(layoutDifference({ ...LAYOUT, opHeader: 40 })).toMatch(/opHeader is 32 here and 40/);
    expect(layoutDifference({ ...LAYOUT, more: 1 })).toMatch(/more is known to the addon only/);
    const { version: _version, ...rest } = LAYOUT;
    expect(layoutDifference(rest)).toContain(`version is ${LAYOUT.version} here and undefined`);
  });
});
