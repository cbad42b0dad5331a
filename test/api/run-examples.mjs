// Runs examples of the API reference as a user's modules, each in an empty directory, with the names that
// docs/reference/api.md lists. Reads them as JSON from standard input, and writes the failed ones to descriptor 3.
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { promisify } from "node:util";
import { loadConfig, openNode, openServer } from "plogdb";
import { simulate } from "plogdb/sim";
import { openNativeStore, openStore } from "plogdb/storage";
import { root } from "../../scripts/steps.mjs";
import { freePorts, until } from "../support/processes.mjs";

const storage = { size: "64MiB", durability: "none" };
const addresses = async (count) => (await freePorts(count)).map((port) => `127.0.0.1:${port}`);

async function using(opened, run) {
  try {
    await run(opened);
  } finally {
    await opened.close();
  }
}

/** For each name: calls `run` with what the name stands for. */
const GIVEN = {
  store: async (run) => using(await openStore({ path: "store", ...storage }), run),
  server: async (run) => using(await openServer(loadConfig("n1.yaml", {}, {})), run),
  sim: (run) => simulate({ faults: [] }, run),
  async engine(run) {
    const sink = { onDurable: console.log, onRead: console.log, onFailed: console.error, onDamaged: console.error };
    const options = { volumes: ["engine"], sizeBytes: 64 << 20, nodeId: "n1", durability: "none" };
    const engine = await promisify(openNativeStore)(options, sink);
    await run(engine).finally(() => new Promise((resolve) => engine.close(resolve)));
  },
  async node(run, code) {
    const [n7, ...peers] = await addresses(/"n[67]"/.test(code) ? 7 : 2);
    const nodes = Object.fromEntries(peers.map((peer, at) => [`n${at + 1}`, peer]));
    const open = (node, more) =>
      openNode({ cluster: "demo", node, data: node, nodes, storage, requestMs: 20_000, ...more });
    const all = await Promise.all(Object.keys(nodes).map((node) => open(node)));
    try {
      await until("all nodes vote", async () => {
        const states = await Promise.all(all.map((node) => node.status()));
        return states.every(({ ready, members }) => ready && members.every(({ role }) => role === "voter"));
      });
      if (code.includes('"n7"')) all.push(await open("n7", { nodes: { n7 }, join: peers }));
      await run(all[0]);
    } finally {
      await Promise.all(all.map((node) => node.close()));
    }
  },
};

function moduleOf(code, given) {
  const imports = /^import .*$/gm;
  return [
    'import { deepStrictEqual } from "node:assert";',
    given === "engine" ? 'import { emptyLoadedKey, HEADER_BYTES, rawKey } from "plogdb/storage";' : "",
    ...(code.match(imports) ?? []),
    `export async function run(${given ?? ""}) {`,
    code.replace(imports, "").replace(/^(.*); \/\/ => (.*)$/gm, "deepStrictEqual($1, $2);"),
    "}",
  ].join("\n");
}

async function runExample(code, directory) {
  const [peer, client] = await addresses(2);
  const config = { cluster: "demo", node: "n1", data: ["n1"], listen: client, peer, nodes: { n1: { peer, client } } };
  writeFileSync("n1.yaml", JSON.stringify({ ...config, storage }));
  const isGiven = (name) => new RegExp(`(?<![\\w./])${name}[.[)]`).test(code) && !code.includes(`const ${name} =`);
  const given = Object.keys(GIVEN).find(isGiven);
  const file = join(directory, "example.mjs");
  writeFileSync(file, moduleOf(code.replaceAll("127.0.0.1:7101", peer), given));
  const { run } = await import(file);
  await (given === undefined ? run() : GIVEN[given](run, code));
}

const home = process.cwd();
mkdirSync("node_modules");
symlinkSync(root, "node_modules/plogdb");
symlinkSync(join(root, "node_modules/keyv"), "node_modules/keyv");
const failures = [];
for (const [at, code] of (await json(process.stdin)).entries()) {
  const fail = (error) => failures.push({ code, error: String(error) });
  const directory = join(home, String(at));
  mkdirSync(directory);
  process.chdir(directory);
  process.on("warning", fail);
  await runExample(code, directory).catch(fail);
  await nextTurn(); // warnings come later
  process.off("warning", fail);
  process.chdir(home);
  rmSync(directory, { recursive: true });
}
writeFileSync(3, JSON.stringify(failures));
