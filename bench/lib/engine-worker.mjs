// Measures one system at one point of bench:engine, in its own process. Gets its job as one JSON argument and prints
// one line of JSON. There is one function per point.
import { agedPoints } from "./engine-aged.mjs";
import { deviceBytes, job, openSystem } from "./engine-job.mjs";
import { Keyspace } from "./keyspace.mjs";
import { closedLoop } from "./loops.mjs";
import { loadSystem } from "./systems/index.mjs";

const FILL_BATCH = 10_000;
const CALLERS = 64;
const BATCH = 100;
const BATCHES = 2000;
const READS_UNDER_WAY = 64;
/** The stream keeps 4 MiB of values in progress, the most that one run takes. */
const STREAM_VALUE_BYTES = 64 << 10;
const STREAM_CALLERS = 128;
const STREAM_KEYS = 512;
const ROUND = 1000;
/** Size and number of the large values that are written while small ones are measured. */
const LARGE_VALUE_BYTES = 4 << 20;
const LARGE_CALLERS = 8;
const LARGE_KEYS = 32;
const SMALL_CALLERS = 16;

async function putsBy(system, callers) {
  const keyspace = new Keyspace(job.keys, job.valueBytes, job.seed);
  const bytesBefore = deviceBytes();
  const filledBefore = system.stats?.().zeroFilledBytes ?? 0;
  const put = (done) => system.put(keyspace.randomKey(), keyspace.value(), done);
  const { count, seconds, latencies } = await closedLoop(callers, job.seconds, put);
  const bytes = deviceBytes() - bytesBefore - ((system.stats?.().zeroFilledBytes ?? 0) - filledBefore);
  const userBytes = count * (16 + job.valueBytes);
  return { value: count / seconds, ...latencies.summary(), bytesPerUserByte: bytes / userBytes };
}

/** Created in advance, so that only the puts are measured. */
async function batches(system) {
  const keyspace = new Keyspace(job.keys, job.valueBytes, job.seed);
  const ready = [...keyspace.overwrites(BATCHES * BATCH, BATCH)];
  let next = 0;
  const { count, seconds } = await closedLoop(1, job.seconds, (done) => system.batch(ready[next++ % BATCHES], done));
  return { value: (count * BATCH) / seconds };
}

function check(value) {
  if (value?.length !== job.valueBytes) throw new Error(`${job.system}: a written key is missing`);
}

/** The keys are created and read once in advance, so that only the reads are measured. */
async function reads(system) {
  const keyspace = new Keyspace(job.keys, job.valueBytes, job.seed);
  const keys = Array.from({ length: 100_000 }, () => keyspace.randomKey());
  if (system.get === undefined) {
    let at = 0;
    const read = (done) => {
      system.read(keys[at++ % keys.length], (value) => {
        check(value);
        done();
      });
    };
    const { count, seconds } = await closedLoop(READS_UNDER_WAY, job.seconds, read);
    return { value: count / seconds };
  }
  for (const key of keys) await warm(system, key);
  return timed((round) => {
    const first = (round * ROUND) % keys.length;
    for (let i = first; i < first + ROUND; i++) check(system.get(keys[i]));
    return ROUND;
  });
}

/** A read brings a value of the engine back into its cache. */
function warm(system, key) {
  if (system.get(key) !== undefined) return undefined;
  return new Promise((resolve) => {
    system.read(key, (value) => {
      check(value);
      resolve();
    });
  });
}

async function readsOfMany(system) {
  const keyspace = new Keyspace(job.keys, job.valueBytes, job.seed);
  const lists = Array.from({ length: 1000 }, () => Array.from({ length: READS_UNDER_WAY }, () => keyspace.randomKey()));
  for (const list of lists) for (const key of list) await warm(system, key);
  return timed((round) => {
    const first = (round * 10) % lists.length;
    for (let i = first; i < first + 10; i++) check(system.getMany(lists[i]));
    return 10 * READS_UNDER_WAY;
  });
}

/** Queries at random keys, one after the other. Each has run before, so its values are cached. Returns their rate. */
async function queries(count, query, isRight) {
  const keyspace = new Keyspace(job.keys - BATCH, job.valueBytes, job.seed);
  const keys = Array.from({ length: count }, () => keyspace.randomKey());
  const askAll = async () => {
    for (const key of keys) {
      const answer = query(key); // a synchronous system does not pay for an await
      if (!isRight(answer instanceof Promise ? await answer : answer))
        throw new Error(`${job.system}: keys are missing`);
    }
  };
  await askAll();
  const begun = performance.now();
  let rounds = 0;
  for (; performance.now() < begun + job.seconds * 1000; rounds++) await askAll();
  return (rounds * count * 1000) / (performance.now() - begun);
}

async function firstKeys(system) {
  const rate = await queries(
    20_000,
    (key) => system.first(key.slice(0, -2)),
    (key) => key !== undefined,
  );
  return { value: 1e6 / rate, ...system.order };
}

async function ranges(system) {
  return {
    value: await queries(
      300,
      (key) => system.range(key, BATCH),
      ({ length }) => length === BATCH,
    ),
  };
}

/** New keys between the existing ones. Only such writes change an ordered index. */
async function inserts(system) {
  const keyspace = new Keyspace(job.keys, job.valueBytes, job.seed);
  let next = 0;
  const put = (done) => system.put(`${keyspace.randomKey()}.${job.seed}.${next++}`, keyspace.value(), done);
  const { count, seconds } = await closedLoop(CALLERS, job.seconds, put);
  return { value: count / seconds };
}

function timed(rounds) {
  const begun = performance.now();
  const end = begun + job.seconds * 1000;
  let count = 0;
  let round = 0;
  let now = begun;
  for (; now < end; now = performance.now()) count += rounds(round++);
  return { value: (count * 1000) / (now - begun) };
}

/**
 * The volume was written completely before, like fio's file. Otherwise the engine would fill new extents with zeros
 * first (D1).
 */
async function stream(system) {
  const value = Buffer.alloc(STREAM_VALUE_BYTES, 5);
  let next = 0;
  const put = (done) => system.put(`s${String(next++ % STREAM_KEYS).padStart(15, "0")}`, value, done);
  for (let filled = -1; system.stats().zeroFilledBytes > filled;) {
    filled = system.stats().zeroFilledBytes;
    const until = system.stats().bytesWritten + job.sizeBytes / 4;
    while (system.stats().bytesWritten < until) await closedLoop(STREAM_CALLERS, 0.1, put);
  }
  const before = system.stats();
  const { seconds } = await closedLoop(STREAM_CALLERS, job.seconds, put);
  const after = system.stats();
  const bytes = after.bytesWritten - before.bytesWritten;
  return { value: bytes / seconds, runBytes: bytes / (after.runs - before.runs) };
}

/** Latency of small puts while large values are written. */
async function beside(system) {
  const keyspace = new Keyspace(job.keys, job.valueBytes, job.seed);
  const value = Buffer.alloc(LARGE_VALUE_BYTES, 5);
  let next = 0;
  const putLarge = (done) => system.put(`l${String(next++ % LARGE_KEYS).padStart(15, "0")}`, value, done);
  const put = (done) => system.put(keyspace.randomKey(), keyspace.value(), done);
  const [large, small] = await Promise.all([
    closedLoop(LARGE_CALLERS, job.seconds, putLarge),
    closedLoop(SMALL_CALLERS, job.seconds, put),
  ]);
  const { p50Us, p99Us } = small.latencies.summary();
  const largeBytesPerSec = (large.count * LARGE_VALUE_BYTES) / large.seconds;
  return { value: p99Us / 1000, p50Us, putsPerSec: small.count / small.seconds, largeBytesPerSec };
}

async function open() {
  await loadSystem(job.system); // loading its code does not count
  const key = new Keyspace(job.keys, job.valueBytes, job.seed).randomKey();
  const begun = performance.now();
  const system = await openSystem();
  check(system.get?.(key) ?? (await new Promise((resolve) => system.read(key, resolve))));
  const value = performance.now() - begun;
  const facts = system.facts?.();
  await system.close();
  return { value, recoveryMs: facts?.recoveryMs, keys: facts?.recoveredKeys };
}

async function fill() {
  const rssBefore = process.memoryUsage().rss;
  const system = await openSystem(job.fillCacheBytes === undefined ? {} : { cacheBytes: job.fillCacheBytes });
  const begun = performance.now();
  await system.fill(new Keyspace(job.keys, job.valueBytes, job.seed).everything(FILL_BATCH));
  const seconds = (performance.now() - begun) / 1000;
  const stats = system.stats?.();
  const rss = process.memoryUsage().rss - rssBefore;
  await system.close();
  return { value: seconds, rssPerKey: rss / job.keys, indexBytesPerKey: (stats?.indexBytes ?? Number.NaN) / job.keys };
}

const ON_OPEN_SYSTEM = {
  put1: (system) => putsBy(system, 1),
  put64: (system) => putsBy(system, CALLERS),
  batch100: batches,
  get: reads,
  get64: readsOfMany,
  first: firstKeys,
  range100: ranges,
  insert64: inserts,
  stream,
  beside,
};
const BY_ITSELF = { fill, open, ...agedPoints };

async function measure() {
  const own = BY_ITSELF[job.point];
  if (own !== undefined) return own();
  const system = await openSystem();
  const result = await ON_OPEN_SYSTEM[job.point](system);
  await system.close();
  return result;
}

process.on("uncaughtException", (error) => {
  console.log(JSON.stringify({ failed: error.message }));
  process.exit(1);
});
console.log(JSON.stringify(await measure()));
process.exit(0);
