// Goal: no write is acknowledged into a file that the next start would not open, and the data can still be saved. Method:
// real stores whose files are changed behind their backs.
import { copyFileSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { openStore } from "../../../src/api/storage.ts";
import { openNode } from "../../../src/index.ts";
import { freePort, until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

type Change = (at: (name: string) => string) => void;

const replaceByCopy: Change = (at) => {
  copyFileSync(at("real/volume.plog"), at("copy"));
  renameSync(at("copy"), at("real/volume.plog"));
};

it.each<[string, Change]>([
  ["removed", (at) => rmSync(at("real"), { recursive: true })],
  ["renamed", (at) => renameSync(at("link"), at("other"))],
  ["replaced", replaceByCopy],
])("a store whose second volume is %s fails writes, and can be read and saved", async (cause, change) => {
  const home = temporaryDirectory();
  const at = (name: string): string => join(home, name);
  mkdirSync(at("real"));
  symlinkSync(at("real"), at("link"));
  const failures: string[] = [];
  const onFailed = ({ message }: Error): number => failures.push(message);
  const store = await openStore({ path: [at("first"), at("link")], size: "16MiB", cache: 0, onFailed });
  onTestFinished(() => store.close());
  await Promise.all(Array.from({ length: 20 }, (_, i) => store.put(`k${i}`, "old")));
  change(at);
  const writeOn = async (): Promise<void> => {
    for (;;) await store.put("k0", "new");
  };
  await expect(writeOn()).rejects.toThrow(new RegExp(`link/volume.plog was .*${cause}`));
  const failed = { reason: { code: "failed" } };
  const results = await Promise.allSettled([store.put("new", "v"), store.get("k1"), store.delete("k2")]);
  expect(results).toMatchObject([failed, { value: new TextEncoder().encode("old") }, failed]);
  expect([store.has("new"), store.has("k2"), store.stats().state, failures.length]).toEqual([false, true, "failed", 1]);
  expect(await store.backup(at("backup"))).toMatchObject({ keys: 20, unreadable: 0 });
});

it("an idle node whose directory is removed fails", async () => {
  const [data, nodes] = [join(temporaryDirectory(), "n1"), { n1: `127.0.0.1:${await freePort()}` }];
  const node = await openNode({ cluster: "c", node: "n1", data, nodes, storage: { size: "64MiB" } });
  onTestFinished(() => node.close());
  await until("the node serves", () => node.stats().state === "serving");
  rmSync(data, { recursive: true });
  expect((await node.failed).message).toContain("removed");
  await expect(node.set("k", "v")).rejects.toMatchObject({ code: "FAILED", outcome: "not-applied" });
});
