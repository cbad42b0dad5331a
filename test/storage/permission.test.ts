// Goal: stores, nodes and their backups work under Node's permission model, and still sync what they write.
// Method: a process under --permission uses the built package. strace, if it works here, records its fsyncs.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { freePort } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const DIST = new URL("../../dist/", import.meta.url).href;
const OPEN = {
  store: `(await import("${DIST}api/storage.js")).openStore({ path: "new/data", size: "64MiB" })`,
  node: `(await import("${DIST}index.js")).openNode({ cluster: "test", node: "n1", nodes: { n1: "127.0.0.1:${await freePort()}" }, data: "new/data", storage: { size: "64MiB" } })`,
};
const traces = spawnSync("strace", ["-f", "-o", "/dev/null", "true"]).status === 0;

function runRestricted(home: string, flags: readonly string[], program: string) {
  const tracer = traces ? ["strace", "-f", "--seccomp-bpf", "-y", "-e", "trace=fsync", "-o", "trace"] : [];
  const rights = ["--no-warnings", "--permission", "--allow-fs-read=*", `--allow-fs-write=${home}`, ...flags];
  const [command, ...words] = [...tracer, process.execPath, ...rights, "--input-type=module", "-e", program];
  return spawnSync(command, words, { cwd: home, encoding: "utf8" });
}

it.for(["store", "node"] as const)("a %s opens, writes and makes a backup", { tags: "slow" }, (kind) => {
  const home = temporaryDirectory();
  const program = `
    const db = await ${OPEN[kind]};
    await db.set("greeting", "hello");
    await db.backup("backup");
    console.log(Buffer.from(await db.get("greeting")).toString());
    await db.close();`;
  expect(runRestricted(home, ["--allow-addons", "--allow-net"], program)).toMatchObject({
    stdout: "hello\n",
    stderr: "",
  });
  if (!traces) return;
  const synced = readFileSync(join(home, "trace"), "utf8");
  for (const end of [`${home}>`, `${home}/new>`, `${home}/backup>`, ".data", "manifest.json"])
    expect(synced).toContain(end);
});

it("a process that may not load the engine is told why it cannot sync", () => {
  const program = `(await import("${DIST}storage/make-directory.js")).makeDirectory("backup");`;
  expect(runRestricted(temporaryDirectory(), [], program).stderr).toMatch(/only the engine can sync.*--allow-addons/);
});
