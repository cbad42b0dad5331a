// Goal: on macOS and Windows, plogdb installs, all that needs no engine works, and the rest ends with one sentence.
// Method: processes on Linux that report another platform, and end if they load an addon.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { root } from "../../scripts/steps.mjs";
import { COMMAND } from "../support/built.mjs";
import { ServerProcess } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { TestCluster } from "../support/test-cluster.ts";
import { V8_FLAGS } from "../support/v8-flags.mjs";
import { writeConfig } from "./command.ts";

const SENTENCE = /needs Linux.*container.*WSL/;

async function runOn(platform: string, words: readonly string[], cwd = root) {
  const imitation = join(temporaryDirectory(), "platform.cjs");
  writeFileSync(
    imitation,
    `Object.defineProperty(process, "platform", { value: "${platform}" });
    process.dlopen = () => process.exit(99);
    if (process.platform === "win32") delete process.getuid;`,
  );
  const run = new ServerProcess(process.execPath, [...V8_FLAGS, "--require", imitation, ...words], cwd);
  return { code: await run.exited, stdout: run.stdout, stderr: run.stderr };
}

it("npm has no reason to refuse the package, and runs no script when it installs it", () => {
  const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { scripts: object };
  expect(Object.keys(manifest).filter((key) => ["os", "cpu", "libc"].includes(key))).toEqual([]);
  expect(Object.keys(manifest.scripts).filter((name) => name.endsWith("install"))).toEqual([]);
});

describe("with an imitated platform", { tags: "slow" }, () => {
  it("a checkout is built without the engine, and its tests say what they need", async () => {
    const build = await runOn("darwin", ["scripts/build.mjs", "--if-changed", "--json"]);
    expect([build.code, JSON.parse(build.stdout)]).toMatchObject([0, { summary: "build" }]);
    for (const script of ["scripts/prestart.mjs", "scripts/test.mjs", "scripts/build-addon.mjs"]) {
      const { code, stderr } = await runOn("win32", [script, "no-such-test"]);
      expect([code === 0, stderr]).toEqual([false, expect.stringMatching(SENTENCE)]);
    }
  });

  it("all entries load, a simulated cluster works, and real stores reject", async () => {
    const dir = temporaryDirectory();
    const program = `
      import { openNode } from "plogdb";
      import { simulate } from "plogdb/sim";
      import { openStore } from "plogdb/storage";
      import "plogdb/level";
      import "plogdb/keyv";
      await simulate({ seed: 7, replicas: 3 }, async (sim) => {
        await sim.nodes[0].set("greeting", "hello");
        console.log(Buffer.from(await sim.nodes[2].get("greeting")).toString());
      });
      const [path, print] = [process.argv[1], (error) => console.log(error.message)];
      await openStore({ path, size: "8MiB" }).catch(print);
      await openNode({ cluster: "c", node: "n1", data: path, nodes: { n1: "127.0.0.1:1" } }).catch(print);`;
    const { code, stdout, stderr } = await runOn("darwin", ["--input-type=module", "-e", program, join(dir, "data")]);
    expect(code, stderr).toBe(0);
    expect(stdout.trim().split("\n")).toEqual([
      "hello",
      expect.stringMatching(SENTENCE),
      expect.stringMatching(SENTENCE),
    ]);
    expect(readdirSync(dir)).toEqual([]);
  });

  it.each([
    ["darwin", "server --config n1.yaml"],
    ["darwin", "cluster up"],
    ["darwin", "bench disk --dir ."],
    ["darwin", "erase n1.yaml"],
    ["win32", "bench disk crash --dir ."],
    ["win32", "cluster replace n1 --config n1.yaml"],
    ["win32", "doctor"],
  ])("on %s, `%s` ends with one sentence, and writes nothing", async (platform, words) => {
    const dir = temporaryDirectory();
    writeConfig(join(dir, "n1.yaml"), [1, 2], "");
    const { code, stdout, stderr } = await runOn(platform, [COMMAND, ...words.split(" ")], dir);
    expect([code, stdout, stderr.trim().split("\n")]).toEqual([1, "", [expect.stringMatching(SENTENCE)]]);
    expect(readdirSync(dir)).toEqual(["n1.yaml"]);
  });

  it("the commands for a running cluster work", async () => {
    const cluster = await TestCluster.start(1);
    const succeeds = async (platform: string, words: string): Promise<void> => {
      const run = await runOn(platform, [COMMAND, ...words.split(" "), "--config", "n1.yaml"], cluster.directory);
      expect(run.code, words + run.stdout + run.stderr).toBe(0);
    };
    await cluster.fill(0, [["key", "value"]]);
    for (const words of ["cluster status", "server --check", "export --to dump.rdb"]) await succeeds("darwin", words);
    await succeeds("win32", "backup --to saved");
    for (const words of ["restore --from saved", "import dump.rdb"]) {
      expect(await cluster.ask(0, "DEL", "key")).toBe(1);
      await succeeds("win32", words);
      expect(await cluster.connect(0).must("GET", "key")).toBe("value");
    }
  });
});
