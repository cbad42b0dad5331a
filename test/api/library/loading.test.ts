// Goal: a program loads only what it uses, and the entries of the package share their classes.
// Method: new processes, whose inspector lists the files that they have loaded. A comment in a bundle names each module.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { root } from "../../../scripts/steps.mjs";
import { openNode } from "../../../src/index.ts";
import "../../support/built.mjs";
import { freePort } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

const REPLICA = "dist/replica/replica.js";
const ENGINE = "dist/storage/native/native-store.js";
const SERVER = "dist/server/server.js";
const LUA = "dist/redis/scripts/lua/runtime.js";
const SIMULATOR = "dist/sim/nodes.js";
const PARTS = [REPLICA, ENGINE, SERVER, LUA, SIMULATOR, "pino", "yaml"];
/** Each file takes about 0.3 ms, whatever it contains. */
const MOST_FILES = 16;

async function run(program: string): Promise<string> {
  const words = ["--input-type=module", "-e", program];
  return (await promisify(execFile)(process.execPath, words, { cwd: root })).stdout;
}

/** Those of PARTS that the program loads. */
async function partsOf(program: string): Promise<string[]> {
  const output = await run(`${program}
    const session = new (await import("node:inspector")).Session();
    session.connect();
    session.on("Debugger.scriptParsed", ({ params }) => console.log(params.url));
    session.post("Debugger.enable");`);
  const files = output.split("\n").flatMap((url) => (/^file:.*\.js$/.test(url) ? [fileURLToPath(url)] : []));
  const own = files.filter((file) => !file.includes("/node_modules/"));
  expect(own.length).toBeLessThanOrEqual(MOST_FILES);
  const modules = own.flatMap((file) => readFileSync(file, "utf8").match(/(?<=^\/\/ )dist\/.*/gm) ?? []);
  return PARTS.filter(
    (part) => modules.includes(part) || files.some((file) => file.includes(`/node_modules/${part}/`)),
  );
}

async function nodeOptions() {
  const nodes = { n1: `127.0.0.1:${await freePort()}` };
  return { cluster: "c", node: "n1", data: temporaryDirectory(), nodes, storage: { size: "64MiB" } };
}

it.each([
  ["plogdb", []],
  ["./dist/index.js", []],
  ["plogdb/keyv", []],
  ["plogdb/storage", [ENGINE]],
  ["plogdb/level", [ENGINE]],
  ["plogdb/sim", [REPLICA, SIMULATOR, "pino"]],
])("%s loads %j", async (entry, parts) => {
  expect(await partsOf(`import "${entry}";`)).toEqual(parts);
});

it("a client loads no part of a node", async () => {
  const options = await nodeOptions();
  const node = await openNode(options);
  onTestFinished(() => node.close());
  const parts = await partsOf(`import { connect } from "plogdb";
    const db = await connect({ cluster: "c", nodes: ["${options.nodes.n1}"] });
    await db.set("key", "value");
    await db.close();`);
  expect([parts, await node.has("key")]).toEqual([[], true]);
});

it("openNode loads a node, but no YAML", async () => {
  const parts = await partsOf(`import { openNode } from "plogdb";
    await (await openNode(${JSON.stringify(await nodeOptions())})).close();`);
  expect(parts).toEqual([REPLICA, ENGINE, SERVER, LUA, "pino"]);
});

it("the entries share their classes, and a stack names the functions of the sources", async () => {
  const output = await run(`import { openNode, PlogError, PlogNode } from "plogdb";
    import * as sim from "plogdb/sim";
    import { StoreError } from "plogdb/storage";
    import { PlogLevel } from "plogdb/level";
    await sim.simulate({ seed: 1, replicas: 3 }, async ({ nodes }) => console.log(nodes[0] instanceof PlogNode));
    const refusal = await new PlogLevel("${temporaryDirectory()}", { size: "1KiB" }).open().catch(({ cause }) => cause);
    console.log(sim.PlogError === PlogError, refusal instanceof StoreError);
    console.log(await openNode({ cluster: 1 }).catch(({ stack }) => stack));`);
  expect(output).toMatch(/^true\ntrue true\nPlogError: cluster.*at refuse .*at check .*at settingsOf .*at openNode /s);
});
