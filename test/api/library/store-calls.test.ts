// A store without a size, its `getMany`, and its relative paths when the process changes its directory.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { simulate } from "../../../src/api/simulation.ts";
import { openStore } from "../../../src/api/storage.ts";
import type { PlogDatabase } from "../../../src/index.ts";
import "../../support/built.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

it("reads many keys at one moment, also from disk, in a store that was given no size", async () => {
  const path = temporaryDirectory();
  const keys = Array.from({ length: 200 }, (_, at) => `key${at}`);
  const first = await openStore({ path, size: "64MiB", durability: "none" });
  await Promise.all(keys.map((key) => first.put(key, key)));
  await first.close();
  const store = await openStore({ path, durability: "none" });
  onTestFinished(() => store.close());
  const [values] = await Promise.all([store.getMany([...keys, "none"]), store.put("key199", "later")]);
  expect(values.map((value) => value && Buffer.from(value).toString())).toEqual([...keys, null]);
});

it("keeps a backup and a Level database where they were when the directory changes", () => {
  const [cwd, dist] = [temporaryDirectory(), new URL("../../../dist/api/", import.meta.url).href];
  const program = `
    import { mkdirSync } from "node:fs";
    import { PlogLevel } from "${dist}level.js";
    const db = new PlogLevel("level", { size: "64MiB" });
    await db.put("row", "kept");
    const backup = db.store.backup("backup");
    mkdirSync("other");
    process.chdir("other");
    await backup;
    await db.close();
    await db.open();
    console.log(await db.get("row"));
    await db.close();`;
  expect(String(execFileSync(process.execPath, ["--input-type=module", "-e", program], { cwd }))).toBe("kept\n");
  expect([existsSync(join(cwd, "backup")), existsSync(join(cwd, "other/backup"))]).toEqual([true, false]);
});

it("runs the same program as a node", async () => {
  const store = await openStore({ path: temporaryDirectory(), size: "64MiB", durability: "none" });
  onTestFinished(() => store.close());
  const program = async (db: typeof store | PlogDatabase): Promise<unknown[]> => {
    await db.set("a", "1", { expiresAtMs: Infinity });
    await db.transaction((tx: { set(key: string, value: string): unknown }) => tx.set("b", "2"));
    const error = await db.set("k".repeat(70_000), "v").catch((thrown: unknown) => thrown);
    const values = (await db.getMany(["a", "b"])).map((value) => new TextDecoder().decode(value ?? undefined));
    return [...values, (await db.expiresAt("a")) ?? Infinity, (error as { retryable: boolean }).retryable];
  };
  expect(await program(store)).toEqual(["1", "2", Infinity, false]);
  await simulate({ faults: [] }, async (sim) =>
    expect(await program(await sim.connect())).toEqual(["1", "2", Infinity, false]),
  );
});
