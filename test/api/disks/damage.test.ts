// Goal: through openStore and Level, damage never shows as an old value, and an absent disk never as damage (D44 to D46).
// Method: a seeded search on real files, with a preloaded library for outages. Mutants show that it can fail.
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { freePorts } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

const hasCompiler = spawnSync("cc", ["--version"]).status === 0;
const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const SEEDS = process.env.PLOGDB_LONG === "1" ? 900 : 24;
const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** Runs Node with disks that can be away. */
async function runNode(home: string, ...words: readonly string[]): Promise<unknown> {
  const [library, plan] = [join(home, "outage.so"), join(home, "plan")];
  execFileSync("cc", ["-shared", "-fPIC", "-o", library, pathOf("outage.c")]);
  writeFileSync(plan, Buffer.alloc(24));
  const env = { ...process.env, LD_PRELOAD: library, OUTAGE: plan };
  return JSON.parse((await promisify(execFile)(process.execPath, ["--no-warnings", ...words], { env })).stdout);
}

function search(firstSeed: number, seeds: number, mutant = ""): Promise<unknown> {
  const home = temporaryDirectory();
  return runNode(home, pathOf("damage-search.mjs"), home, String(firstSeed), String(seeds), mutant);
}

describe.runIf(hasCompiler)("damage and outages (needs cc)", { tags: "slow" }, () => {
  it(`every get is right or fails, with PLOGDB_SEED=${SEED}`, async () => {
    expect(await search(SEED, SEEDS)).toMatchObject({
      violation: null,
      outcomes: { outlasted: SEEDS / 3, refused: expect.any(Number) },
    });
  });

  it("an accepted loss of a whole extent stays accepted when the keys before it are gone (D46)", async () => {
    expect(await search(199, 1)).toEqual({ violation: null, outcomes: { refused: 1 } });
  });

  it.each([
    ["admits-loss", /old value or none/],
    ["no-end-marks", /old value or none/],
    ["no-witness", /damaged|failed|lost/],
  ])("the search catches the mutant %s", async (mutant, violation) => {
    expect(await search(1, 24, mutant)).toMatchObject({ violation: expect.stringMatching(violation) });
  });

  it("a node whose disk goes away at one of the last calls of its start fails with IO, and not as damaged", async () => {
    const program = (home: string, port: number, before: number): string => `
      import { openSync, readFileSync, writeSync } from "node:fs";
      import { openNode } from ${JSON.stringify(pathToFileURL(pathOf("../../../dist/open.js")))};
      const plan = (good, failing) => writeSync(openSync(process.env.OUTAGE, "r+"), BigInt64Array.of(good, failing));
      const open = () => openNode({ cluster: "c", node: "n1", nodes: { n1: "127.0.0.1:${port}" },
        data: ${JSON.stringify(join(home, "data"))}, storage: { size: "16MiB" } });
      await (await open()).close();
      plan(1n << 30n, 1n);
      const counted = await open();
      const calls = (1n << 30n) - readFileSync(process.env.OUTAGE).readBigInt64LE();
      await counted.close();
      plan(calls - ${before}n, 1n << 40n);
      const error = await open().then((node) => node.failed, (refusal) => refusal);
      console.log(JSON.stringify(error.code));
      process.exit();`;
    const ports = await freePorts(6);
    const codes = ports.map((port, at) => {
      const home = temporaryDirectory();
      return runNode(home, "--input-type=module", "--eval", program(home, port, 3 + 2 * at));
    });
    expect(await Promise.all(codes)).toEqual(ports.map(() => "IO"));
  });

  it("a long outage fails the store and its opening, condemns nothing, and the next opening has all keys", async () => {
    const home = temporaryDirectory();
    const program = `
      import { openSync, writeSync } from "node:fs";
      import { openStore } from ${JSON.stringify(pathToFileURL(pathOf("../../../dist/api/storage.js")))};
      const away = (calls) => writeSync(openSync(process.env.OUTAGE, "r+"), BigInt64Array.of(0n, calls));
      const events = [];
      const open = (name) => openStore({ path: ${JSON.stringify(home)} + name, size: "16MiB", cache: 0,
        onDamaged: () => events.push("damaged"), onFailed: ({ code }) => events.push(code) });
      const [store, other] = [await open("/one"), await open("/two")];
      await store.put("key", "value");
      await other.close();
      away(1n << 40n);
      const [read, opening] = await Promise.all([store.get("key"), open("/two")].map((call) => call.catch((error) => error)));
      const write = await store.put("key", "lost").catch((error) => error);
      await store.close();
      away(0n);
      const value = Buffer.from(await (await open("/one")).get("key")).toString();
      console.log(JSON.stringify({ codes: [read.code, write.code, opening.code], message: opening.message, events, value }));`;
    expect(await runNode(home, "--input-type=module", "--eval", program)).toEqual({
      codes: ["failed", "failed", "io"],
      message: expect.stringMatching(
        /has not answered for 5 s, and its data may be intact; check the disk and its connection$/,
      ),
      events: ["failed"],
      value: "value",
    });
  });
});
