// Measures what a call between TypeScript and C++ costs per operation, for several batch sizes: load, newest, put,
// submit and completions. Then it measures the storage API: peek, get, and callers that await each put.
//
// All values are cached and durability is `none`, so only the calls count. The CPU column is the process's CPU time per
// operation, which other programs on the machine do not affect.
//
// Run: npm run build && node bench/boundary.mjs [--json] [--ms 300] [--dir DIR]
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openStore } from "../dist/kv/storage.js";
import { emptyLoadedKey, HEADER_BYTES, openNativeStore } from "../dist/storage/index.js";
import { readBenchOptions } from "./lib/options.mjs";

const flags = readBenchOptions("bench:boundary", "What a call between TypeScript and C++ costs.", {
  ms: 300,
  dir: tmpdir(),
});
const KEYS = 4096;
const VALUE = new Uint8Array(120).fill(7);
const HEADER = new Uint8Array(HEADER_BYTES).fill(1);
const BATCHES = [1, 16, 64, 256];
const budgetNs = flags.ms * 1e6;

const keys = Array.from({ length: KEYS }, (_, i) => `ukey:${String(i).padStart(11, "0")}`);
const lists = new Map(BATCHES.map((size) => [size, chunk(keys, size)]));
const waiting = new Map();
let answered = 0;
const sink = {
  onDurable(token, status) {
    if (status !== "ok") throw new Error(`token ${token} ended with ${status}`);
    const wake = waiting.get(token);
    waiting.delete(token);
    wake?.();
  },
  onRead() {
    answered++;
    if (answered === expected) allAnswered();
  },
  onFailed(message) {
    throw new Error(message);
  },
  onDamaged(key) {
    throw new Error(`${key} is damaged`);
  },
};
let expected = 0;
let allAnswered = () => {};

function chunk(list, size) {
  const chunks = [];
  for (let at = 0; at + size <= list.length; at += size) chunks.push(list.slice(at, at + size));
  return chunks;
}

function now() {
  return Number(process.hrtime.bigint());
}

function ended(token) {
  return new Promise((resolve) => waiting.set(token, resolve));
}

function cpuNs() {
  const { user, system } = process.cpuUsage();
  return (user + system) * 1000;
}

function report(point, batch, ops, ns, cpu = null) {
  const row = {
    point,
    batch,
    nsPerOp: Math.round(ns / ops),
    nsPerCall: Math.round((ns / ops) * batch),
    cpuNsPerOp: cpu === null ? null : Math.round(cpu / ops),
  };
  if (flags.json) console.log(JSON.stringify(row));
  else
    console.log([point.padEnd(18), ...[batch, row.nsPerOp, row.nsPerCall, row.cpuNsPerOp ?? ""].map(column)].join(" "));
}

/** Repeats a round, which returns its number of operations. */
async function measure(point, batch, round) {
  let ops = 0;
  const start = now();
  const cpu = cpuNs();
  while (now() - start < budgetNs) ops += await round();
  report(point, batch, ops, now() - start, cpuNs() - cpu);
}

function column(value) {
  return String(value).padStart(10);
}

function benchLoad(store, size) {
  const results = Array.from({ length: size }, emptyLoadedKey);
  return measure("load", size, () => {
    for (const batch of lists.get(size)) store.load(batch, results);
    return KEYS;
  });
}

function benchNewest(store) {
  return measure("newest", 1, () => {
    for (const key of keys) if (store.newest(key).length !== VALUE.length) throw new Error("a value of another length");
    return KEYS;
  });
}

/** Positions rise, so each put replaces the record two positions below. */
let position = 1;

async function benchWrite(store, size) {
  const batches = lists.get(size);
  let puts = 0;
  let putNs = 0;
  let submitNs = 0;
  const begin = now();
  while (now() - begin < budgetNs) {
    position++;
    for (const batch of batches.slice(0, 64)) {
      const t0 = now();
      for (const key of batch) store.put(key, position, position - 1, HEADER, VALUE);
      const t1 = now();
      const token = store.submit();
      submitNs += now() - t1;
      putNs += t1 - t0;
      puts += size;
      await ended(token);
    }
    if (store.isFull()) break;
  }
  report("put", size, puts, putNs);
  report("submit", size, puts, submitNs);
}

/** A read that is answered from memory, from the submit to the callback. */
function benchRead(store, size) {
  const batches = lists.get(size).slice(0, 16);
  return measure("read", size, async () => {
    for (const batch of batches) {
      answered = 0;
      expected = size;
      const done = new Promise((resolve) => {
        allAnswered = resolve;
      });
      for (let i = 0; i < size; i++) store.read(i, batch[i], 1);
      store.submit();
      await done;
    }
    return batches.length * size;
  });
}

async function benchApi(store) {
  for (const key of keys) void store.put(key, VALUE);
  await store.flush();
  await measure("api peek", 1, () => {
    for (const key of keys) store.peek(key);
    return KEYS;
  });
  await measure("api await get", 1, async () => {
    for (const key of keys) await store.get(key);
    return KEYS;
  });
  for (const callers of [1, 64, 256]) {
    let ops = 0;
    const start = now();
    const cpu = cpuNs();
    const caller = async (_, first) => {
      for (let i = first; now() - start < budgetNs; i += callers) {
        await store.put(keys[i % KEYS], VALUE);
        ops++;
      }
    };
    await Promise.all(Array.from({ length: callers }, caller));
    report("api await put", callers, ops, now() - start, cpuNs() - cpu);
  }
}

async function main(store) {
  for (const batch of chunk(keys, 256)) {
    for (const key of batch) store.put(key, 1, 1, HEADER, VALUE);
    await ended(store.submit());
  }
  if (!flags.json)
    console.log(["point".padEnd(18), ...["batch", "ns / op", "ns / call", "cpu ns / op"].map(column)].join(" "));
  for (const size of BATCHES) await benchLoad(store, size);
  await benchNewest(store);
  for (const size of BATCHES) await benchRead(store, size);
  for (const size of BATCHES) await benchWrite(store, size);
  if (flags.json) console.log(JSON.stringify({ summary: true, stats: { ...store.stats(), keysByClass: undefined } }));
}

const directory = mkdtempSync(join(flags.dir, "plogdb-boundary-"));
const options = {
  volumes: [directory],
  sizeBytes: 1 << 30,
  nodeId: "bench",
  durability: "none",
  cacheBytes: 256 << 20,
};
openNativeStore(options, sink, (error, store) => {
  if (error !== null) throw error;
  main(store).finally(() => {
    store.close(async () => {
      const { volumes, sizeBytes, durability, cacheBytes } = options;
      const api = await openStore({ path: volumes, size: sizeBytes, name: "bench", durability, cache: cacheBytes });
      await benchApi(api).finally(() => api.close());
      rmSync(directory, { recursive: true });
    });
  });
});
