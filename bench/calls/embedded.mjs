// The calls of a node inside a program and of the store alone, beside lmdb. --help explains the points.
// @ts-check
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openStore } from "../../src/api/storage.ts";
import { openNode } from "../../src/index.ts";
import { namesFrom } from "../../scripts/options.mjs";
import { freePorts } from "../../test/support/processes.mjs";
import { withHome } from "../lib/home.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { installPeers, requirePeer } from "../lib/peers.mjs";
import { medianRow, printResult } from "../lib/table.mjs";

/**
 * @typedef {object} System
 * @property {(key: string) => Read<Uint8Array | null | undefined>} get
 * @property {(from: string) => Read<unknown[]>} page
 * @property {(key: string) => Promise<unknown>} set
 * @property {(keys: string[]) => Promise<unknown>} batch
 * @property {(from: string, to: string) => Promise<unknown>} copy a transaction that reads one key and writes another
 * @property {() => Promise<unknown>} close
 */

/**
 * @template T
 * @typedef {T | Promise<T>} Read lmdb reads synchronously
 */

const SIZE = "1GiB";
const PAGE = 20;
const BATCH = 100;
/** After each turn, for the work that follows its calls. */
const PAUSE_MS = 200;
const VALUE = Buffer.alloc(120, "v");

const putsOf = (/** @type {string[]} */ keys) =>
  keys.map((key) => /** @type {const} */ ({ type: "put", key, value: VALUE }));

/** @type {Record<string, (path: string) => Promise<System>>} */
const SYSTEMS = {
  async node(data) {
    const nodes = { n1: `127.0.0.1:${(await freePorts(1))[0]}` };
    const node = await openNode({ cluster: "bench", node: "n1", nodes, data, storage: { size: SIZE } });
    await node.settled;
    return {
      get: (key) => node.get(key),
      page: (gte) => Array.fromAsync(node.range({ gte, limit: PAGE })),
      set: (key) => node.set(key, VALUE),
      batch: (keys) => node.batch(putsOf(keys)),
      copy: (from, to) => node.transaction(async (calls) => calls.set(to, (await calls.get(from)) ?? VALUE)),
      close: () => node.close(),
    };
  },

  async store(path) {
    const store = await openStore({ path, size: SIZE, ordered: true });
    return {
      get: (key) => store.get(key),
      page: (gte) => Array.fromAsync(store.range({ gte, limit: PAGE })),
      set: (key) => store.put(key, VALUE),
      batch: (keys) => store.batch(putsOf(keys)),
      copy: (from, to) => store.transaction(async (calls) => calls.put(to, (await calls.get(from)) ?? VALUE)),
      close: () => store.close(),
    };
  },

  async lmdb(path) {
    installPeers();
    // With overlapping sync, a put would resolve before it is on disk.
    const db = requirePeer("lmdb").open({ path, encoding: "binary", overlappingSync: false });
    return {
      get: (key) => db.getBinary(key),
      page: (start) => [...db.getRange({ start, limit: PAGE })],
      set: (key) => db.put(key, VALUE),
      batch: (keys) => db.batch(() => keys.map((key) => db.put(key, VALUE))),
      copy: (from, to) => db.transaction(() => void db.put(to, db.getBinary(from) ?? VALUE)),
      close: () => db.close(),
    };
  },
};

/** @type {Record<string, (system: System, anyKey: () => string) => unknown>} */
const POINTS = {
  get: (system, anyKey) => system.get(anyKey()),
  page: (system, anyKey) => system.page(anyKey()),
  set: (system, anyKey) => system.set(anyKey()),
  batch: (system, anyKey) => system.batch(Array.from({ length: BATCH }, anyKey)),
  transaction: (system, anyKey) => system.copy(anyKey(), anyKey()),
};

const options = readBenchOptions("bench:embedded", "A node inside a program and the store alone, beside lmdb.", {
  points: [Object.keys(POINTS), namesFrom(Object.keys(POINTS))],
  systems: [Object.keys(SYSTEMS), namesFrom(Object.keys(SYSTEMS))],
  callers: 64,
  keys: 100_000,
  runs: 3,
  seconds: 1.5,
  dir: tmpdir(),
});

const keyOf = (/** @type {number} */ number) => `key/${String(number).padStart(8, "0")}`;
const anyKey = () => keyOf(Math.floor(Math.random() * options.keys));

/** @param {System} system */
async function fill(system) {
  const keys = Array.from({ length: options.keys }, (_, number) => keyOf(number));
  for (let first = 0; first < keys.length; first += 10 * BATCH)
    await system.batch(keys.slice(first, first + 10 * BATCH));
  const [value, page] = [await system.get(anyKey()), await system.page(keyOf(0))];
  if (!value || !VALUE.equals(value) || page.length !== Math.min(PAGE, keys.length))
    throw new Error("a system does not return what it has stored");
}

/** @param {() => unknown} call */
async function callsPerSecond(call) {
  const beganMs = performance.now();
  let calls = 0;
  const caller = async () => {
    for (; performance.now() - beganMs < 1000 * options.seconds; calls++) await call();
  };
  await Promise.all(Array.from({ length: options.callers }, caller));
  return Math.round((1000 * calls) / (performance.now() - beganMs));
}

await withHome(options.dir, async (home) => {
  /** @type {Map<string, System>} */
  const systems = new Map();
  for (const [name, open] of Object.entries(SYSTEMS))
    if (options.systems.includes(name)) systems.set(name, await open(join(home, name)));
  for (const system of systems.values()) await fill(system);
  for (const [at, point] of options.points.entries()) {
    const rows = [];
    // The first run only warms up.
    while (rows.length <= options.runs) {
      /** @type {Record<string, number>} */
      const row = {};
      for (const [name, system] of rows.length % 2 === 0 ? [...systems].reverse() : systems) {
        row[name] = await callsPerSecond(() => POINTS[point]?.(system, anyKey));
        await sleep(PAUSE_MS);
      }
      rows.push(row);
    }
    printResult({ point, ...medianRow(rows.slice(1)) }, at === 0, options.json);
  }
  for (const system of systems.values()) await system.close();
});
