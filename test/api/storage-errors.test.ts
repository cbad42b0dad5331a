/**
 * Goal: every error of the storage API has its code and leaves the store unchanged. Method: native stores that are
 * full, closed, locked, foreign or damaged, and callers with invalid arguments.
 */
import { openSync, readFileSync, writeSync, closeSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { type KvStore, openStore, StoreError, StoreOpenError, type StoreOptions } from "../../src/api/storage.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { codeOf, text } from "./outcomes.ts";

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

async function start(options: Partial<StoreOptions> = {}): Promise<KvStore> {
  const store = await openStore({ path: directory, size: "16MiB", ...options });
  onTestFinished(() => store.close());
  return store;
}

it("a closed store is not locked by the children that a worker starts", { tags: "slow" }, async () => {
  const worker = new Worker('for (;;) require("node:child_process").spawnSync("true")', { eval: true });
  onTestFinished(async () => {
    await worker.terminate();
  });
  const codes = new Set<string>();
  for (let i = 0; i < 100; i++) codes.add(await codeOf(start({ durability: "none" }).then((store) => store.close())));
  expect([...codes]).toEqual(["ok"]);
});

describe("a full store", () => {
  it("rejects values, accepts deletions in the same turn, and accepts values again when there is space", async () => {
    const store = await start();
    const keys: string[] = [];
    let code = "ok";
    for (let i = 0; code === "ok" && i < 10_000; i++) {
      code = await codeOf(store.put(`k${i}`, new Uint8Array(100_000)));
      if (code === "ok") keys.push(`k${i}`);
    }
    expect(code).toBe("disk-full");
    expect(keys.length).toBeGreaterThan(50);
    for (const key of keys) expect(store.has(key)).toBe(true);
    const mixed = [store.put("more", new Uint8Array(100_000)), ...keys.map((key) => store.delete(key))].map(codeOf);
    expect(new Set((await Promise.all(mixed)).slice(1))).toEqual(new Set(["ok"]));
    expect(keys.filter((key) => store.has(key))).toEqual([]);
    await expect.poll(() => codeOf(store.put("again", new Uint8Array(100_000)))).toBe("ok");
  });
});

describe("opening", () => {
  it.each([
    ["an invalid size", { size: "big" }, "bad-options"],
    ["a size too small", { size: 1000 }, "bad-size"],
    ["no path", { path: [] }, "bad-options"],
    ["a device that is not a disk", { path: "/dev/null" }, "bad-path"],
    ["invalid hours", { merge: { hours: "25" } }, "bad-options"],
    ["a merge rate of zero", { merge: { rate: 0 } }, "bad-options"],
    ["an invalid scrub rate", { scrub: { rate: "fast" } }, "bad-options"],
    ["a digest offset that is not aligned", { digestOffset: 3 }, "bad-options"],
    ["an unknown durability", { durability: "maybe" as "none" }, "bad-options"],
    ["an empty name", { name: "" }, "bad-options"],
  ])("refuses %s", async (_what, options, code) => {
    await expect(start(options)).rejects.toMatchObject({ name: "StoreError", code });
  });

  // These options are checked before the engine sees them, so the error names the option.
  it.each([
    ["path", { path: undefined as unknown as string }],
    ["path", { path: "" }],
    ["path", { path: [7 as unknown as string] }],
    ["maxValue", { maxValue: "2GiB" }],
    ["name", { name: "n".repeat(65) }],
    ["name", { name: 7 as unknown as string }],
  ])("names the option %s when it is %j", async (option, options) => {
    const message = expect.stringMatching(`^${option}: `) as string;
    await expect(start(options)).rejects.toMatchObject({ name: "StoreError", code: "bad-options", message });
  });

  it("refuses a store that is already open, or has another name", async () => {
    const store = await start({ name: "mine" });
    await expect(start({ name: "mine" })).rejects.toMatchObject({ code: "locked" });
    await store.close();
    await expect(start({ name: "yours" })).rejects.toMatchObject({ code: "foreign" });
    await start({ name: "mine" });
  });
});

describe("errors of the engine without promises", () => {
  it("are StoreErrors too", () => {
    const error = new StoreOpenError("locked", "data", "in use");
    expect(error).toBeInstanceOf(StoreError);
    expect(error).toMatchObject({ name: "StoreOpenError", code: "locked", path: "data" });
  });
});

describe("a closed store", () => {
  it("has completed earlier calls, and rejects later ones", async () => {
    const store = await start();
    const last = store.put("a", "1");
    const closing = store.close();
    await last;
    await closing;
    await store.close();
    expect(await codeOf(store.put("a", "2"))).toBe("closed");
    expect(await codeOf(store.delete("a"))).toBe("closed");
    expect(await codeOf(store.batch([{ type: "put", key: "a", value: "2" }]))).toBe("closed");
    expect(await codeOf(store.get("a"))).toBe("closed");
    expect(await codeOf(store.getRecord("a"))).toBe("closed");
    expect(() => store.peek("a")).toThrow(expect.objectContaining({ code: "closed" }));
    expect(() => store.digests()).toThrow(expect.objectContaining({ code: "closed" }));
    expect(store.stats().state).toBe("closed");
    const again = await start();
    expect(text(await again.get("a"))).toBe("1");
  });
});

describe("a record that is damaged on disk", () => {
  it("is corrupt, never absent, is reported once, and does not affect others", async () => {
    const store = await start({ cache: 0 });
    const marker = "a value that is easily found on a disk, because nothing else looks like it";
    await store.put("bad", marker);
    await store.put("good", "fine");
    await store.close();
    const file = join(directory, "volume.plog");
    const at = readFileSync(file).indexOf(marker);
    const fd = openSync(file, "r+");
    writeSync(fd, "X", at + 10);
    closeSync(fd);
    const reported: unknown[] = [];
    const again = await start({ cache: 0, onDamaged: (record) => reported.push(record) });
    expect(await codeOf(again.get("bad"))).toBe("corrupt");
    expect(await codeOf(again.get("bad"))).toBe("corrupt");
    expect(() => again.has("bad")).toThrow(expect.objectContaining({ code: "corrupt" }));
    expect(text(await again.get("good"))).toBe("fine");
    const entries = [];
    for await (const { key, value } of again) entries.push([text(key), value === null]);
    expect(entries).toContainEqual(["good", false]);
    // Either the opening has found the damage, or the read reports it, once.
    expect(reported.length + again.facts.corruptKeys).toBeLessThanOrEqual(1);
    expect(again.stats().corruptKeys).toBe(1);
    await again.put("bad", "written anew");
    expect(text(await again.get("bad"))).toBe("written anew");
    expect(again.stats().corruptKeys).toBe(0);
  });
});

describe("programming errors", () => {
  it("are thrown at once, and change nothing", async () => {
    const store = await start();
    const wrong = (run: () => unknown, kind: new () => Error): void => expect(run).toThrow(kind);
    wrong(() => store.put("", "1"), RangeError);
    wrong(() => store.put(new Uint8Array(0), "1"), RangeError);
    wrong(() => store.put(7 as unknown as string, "1"), TypeError);
    wrong(() => store.put("a", null as unknown as string), TypeError);
    wrong(() => store.putRecord("a", { position: -1, value: "1" }), RangeError);
    wrong(() => store.putRecord("a", { position: 5, floor: 3, value: "1" }), RangeError);
    wrong(() => store.putRecord("a", { position: 5, floor: 6, value: "1" }), RangeError);
    wrong(() => store.putRecord("a", { position: 5, header: new Uint8Array(65), value: "1" }), RangeError);
    wrong(
      () =>
        store.batch([
          { type: "put", key: "a", value: "1" },
          { type: "move" as "delete", key: "b" },
        ]),
      TypeError,
    );
    wrong(() => store.digests(1, 65_536), RangeError);
    // `get` and `getRecord` always return a promise.
    await expect(store.get("")).rejects.toThrow(RangeError);
    await expect(store.getRecord("")).rejects.toThrow(RangeError);
    expect(store.pendingBytes).toBe(0);
    expect(await codeOf(store.put("k".repeat(65_536), "1"))).toBe("too-large");
    expect(await codeOf(store.put("a", new Uint8Array(store.maxValueBytes + 1)))).toBe("too-large");
    expect(await store.get("k".repeat(65_536))).toBeNull();
    await store.put("k".repeat(65_535), new Uint8Array(100_000));
    expect(store.has("k".repeat(65_535))).toBe(true);
    expect(store.stats().keys).toBe(1);
  });
});

describe("the controls", () => {
  it("change the given settings at once, and reject invalid ones", async () => {
    const store = await start({ merge: { hours: "22-4", rate: "8MiB" } });
    store.pauseMerge();
    store.resumeMerge();
    store.setMerge({ rate: "1MiB", operations: 10, hours: "0-23" });
    store.setScrub({ rate: "1GiB" });
    store.setScrub({ rate: 0 });
    expect(() => store.setMerge({ hours: "monday" })).toThrow(expect.objectContaining({ code: "bad-options" }));
    expect(() => store.setMerge({ operations: 0 })).toThrow(expect.objectContaining({ code: "bad-options" }));
    await store.put("a", "1");
    const before = store.watermark();
    await store.put("b", "1");
    expect(store.watermark()).toBeGreaterThan(before);
  });
});
