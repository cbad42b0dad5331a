// Writes the data against which released.test.ts tests later versions. `npm run release` runs it in the built checkout:
// node test/compatibility/write-volumes.mjs NAME. It writes released/NAME-*.tar.gz: the volumes of closed and
// of killed processes, and the compiled program for upgrade.test.ts. released/NAME.json lists the content of the volumes
// and all names on which users rely. With `--program` it writes only the program, and with `--names` only the names.
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFileSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { freePort } from "../support/processes.mjs";
import { writeAged } from "./aged.mjs";
import { writeLogs, writeStructures } from "./contents.mjs";
import { surfaceOf } from "./surface.mjs";
import { writeUnfinished } from "./unfinished.mjs";
import { endWithUs } from "../support/reaper.mjs";

const [name, only] = process.argv.slice(2);
if (name === undefined || !/^[\w.-]+$/.test(name) || (only !== undefined && !["--program", "--names"].includes(only))) {
  console.error("usage: node test/compatibility/write-volumes.mjs NAME [--program | --names]");
  process.exit(2);
}
const root = resolve(".");
const released = fileURLToPath(new URL("released/", import.meta.url));
const Redis = createRequire(pathToFileURL(join(root, "package.json")))("ioredis").Redis;
const work = mkdtempSync(join(tmpdir(), "plogdb-volumes-"));
process.on("exit", () => rmSync(work, { recursive: true, force: true, maxRetries: 5 }));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));
/** An expiry date that no test run will see. */
const YEAR_2200_MS = 7_258_118_400_000;
const LUA = "node_modules/wasmoon-lua5.1/dist/liblua5.1.wasm";

function pack(folder, file) {
  const options = ["--exclude=*.log", "--use-compress-program=gzip -9", "--sparse", "--owner=0", "--group=0"];
  const tar = spawnSync("tar", ["-C", resolve(work, folder), "-cf", join(released, file), ...options, "."], {
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (tar.status !== 0) throw new Error(`tar ended with ${tar.status}`);
}

/** Hashes replace the long values in the list. */
function hashOf(value) {
  return value === null ? null : createHash("sha256").update(value).digest("hex").slice(0, 16);
}

/** Text that is different for each key and length, and compresses well. */
function valueOf(key, bytes) {
  return `${key}:`.repeat(Math.ceil(bytes / (key.length + 1))).slice(0, bytes);
}

/** Writes with `openStore` in a process of its own, which ends as `end` says: closed, or killed between two writes. */
async function writeStore(end) {
  const module = `
    import { openStore } from "plogdb/storage";
    const store = await openStore({ path: ["a", "b"], size: "16MiB", merge: { rate: "64MiB" } });
    const value = ${valueOf.toString()};
    for (let round = 1; round <= 3; round++) {
      const writes = [];
      for (let i = 0; i < 300; i++) writes.push(store.put("key-" + i, value("round-" + round + "-" + i, 20 + i * 5)));
      await Promise.all(writes);
    }
    await store.put("large", value("large", 100_000));
    await store.put("empty", "");
    await store.put(new Uint8Array([0, 255, 10, 13]), new Uint8Array([0, 1, 2, 255]));
    for (let i = 0; i < 300; i += 10) await store.delete("key-" + i);
    await store.batch([{ type: "put", key: "batched", value: "1" }, { type: "delete", key: "key-1" }]);
    const found = [];
    for await (const { key, value } of store.entries()) found.push([Buffer.from(key).toString("base64"), Buffer.from(value).toString("base64")]);
    process.stdout.write(JSON.stringify(found));
    ${end}`;
  // The script is in the checkout, so that it can import plogdb by name. The volumes have their own folder.
  const folder = join(work, "store");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  const file = join(root, "build", "write-store.mjs");
  writeFileSync(file, module.replace('["a", "b"]', JSON.stringify([join(folder, "a"), join(folder, "b")])));
  const run = spawnSync(process.execPath, [file], {
    encoding: "utf8",
    maxBuffer: 2 ** 28,
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (run.stdout === "") throw new Error("the writing process said nothing");
  return JSON.parse(run.stdout)
    .map(([key, value]) => [key, hashOf(Buffer.from(value, "base64"))])
    .sort();
}

/** Starts a cluster on this machine, fills it, and kills every process at once. */
async function writeCluster(nodes) {
  const dir = join(work, `cluster-${nodes}`);
  const port = await freePort();
  const args = ["cluster", "up", "--nodes", nodes, "--dir", dir, "--base-port", port, "--size", "16MiB", "--json"].map(
    String,
  );
  const parent = spawn(process.execPath, [join(root, "dist/cli/main.js"), ...args], {
    stdio: ["ignore", "pipe", "inherit"],
    detached: true,
  });
  endWithUs(parent, "group");
  parent.stdout.resume();
  const client = new Redis.Cluster([{ host: "127.0.0.1", port: port + 1 }], {
    clusterRetryStrategy: () => 200,
    slotsRefreshTimeout: 5000,
  });
  client.on("error", () => undefined);
  for (;;) {
    try {
      for (let i = 0; i < 40; i++) await client.set(`probe-${i}`, "1");
      break;
    } catch {
      if (parent.exitCode !== null) throw new Error(`the cluster has ended with ${parent.exitCode}`);
      await new Promise((next) => setTimeout(next, 200));
    }
  }
  for (let i = 0; i < 40; i++) await client.del(`probe-${i}`);
  const expected = [];
  for (let i = 0; i < 200; i++) {
    const key = `key-${i}`;
    for (let round = 0; round <= i % 3; round++) await client.set(key, valueOf(`${key}-${round}`, 10 + i * 7));
    if (i % 10 === 0) await client.del(key);
    if (i % 10 === 1) await client.pexpireat(key, YEAR_2200_MS);
    if (i % 10 === 2) await client.append(key, "!");
  }
  await client.set("counter", "41");
  await client.incr("counter");
  await client.set("large", valueOf("large", 60_000));
  for (const key of [...Array.from({ length: 200 }, (_, i) => `key-${i}`), "counter", "large"]) {
    const [version, value] = (await client.call("vget", key)) ?? [0, null];
    expected.push([key, Number(version), hashOf(value), Number(await client.pexpiretime(key))]);
  }
  process.kill(-parent.pid, "SIGKILL"); // the process group, which includes the nodes
  client.disconnect();
  await new Promise((next) => parent.once("close", next));
  pack(`cluster-${nodes}`, `${name}-cluster-${nodes}.tar.gz`);
  return { nodes, keys: expected };
}

/** Packs what a node needs to run. Packages come from the later checkout, apart from Lua, whose exports change. */
function packProgram() {
  const folder = join(work, "program");
  const engine = join(folder, "build/Release");
  mkdirSync(engine, { recursive: true });
  const isNeeded = (path) => !/\.(d\.ts|map|tsbuildinfo)$/.test(path);
  cpSync(join(root, "dist"), join(folder, "dist"), { recursive: true, filter: isNeeded });
  copyFileSync(join(root, "package.json"), join(folder, "package.json"));
  copyFileSync(join(root, "build/Release/plogdb.node"), join(engine, "plogdb.node"));
  spawnSync("strip", [join(engine, "plogdb.node")]); // only makes it smaller
  cpSync(join(root, LUA), join(folder, "dist", LUA));
  pack("program", `${name}-program-${process.arch}.tar.gz`);
}

/** Returns what the volumes contain. */
async function writeVolumes() {
  const closed = await writeStore("await store.close();");
  pack("store", `${name}-store-closed.tar.gz`);
  const killed = await writeStore(
    'await new Promise((next) => setTimeout(next, 50)); store.put("late", "1"); process.kill(process.pid, "SIGKILL");',
  );
  pack("store", `${name}-store-killed.tar.gz`);
  const clusters = [await writeCluster(3), await writeCluster(6)];
  const structures = [];
  for (const workers of [1, 2]) {
    const keep = (folder) => pack(folder, `${name}-structures-${workers}.tar.gz`);
    structures.push(await writeStructures(join(root, "dist/cli/main.js"), workers, keep));
  }
  await writeUnfinished(join(root, "dist/cli/main.js"), (folder) => pack(folder, `${name}-unfinished.tar.gz`));
  await writeAged(join(root, "dist/cli/main.js"), (folder) => pack(folder, `${name}-aged.tar.gz`));
  const { openNode } = await import(pathToFileURL(join(root, "dist/index.js")).href);
  const logs = await writeLogs(openNode, join(work, "logs"));
  pack("logs", `${name}-logs.tar.gz`);
  return { closed, killed, clusters, structures, logs };
}

mkdirSync(released, { recursive: true });
if (only !== "--names") packProgram();
if (only !== "--program") {
  const file = join(released, `${name}.json`);
  const contents = only === "--names" ? JSON.parse(readFileSync(file, "utf8")) : await writeVolumes();
  writeFileSync(file, `${JSON.stringify({ ...contents, surface: await surfaceOf(root) })}\n`);
}
