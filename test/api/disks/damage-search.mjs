// A seeded search for wrong answers of damaged stores and absent disks, judged only by what `get` returns. It needs
// outage.c in LD_PRELOAD. Arguments: directory, first seed, number of seeds, and a mutant or nothing. It prints JSON.
// @ts-check
import { closeSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { PlogLevel } from "../../../src/api/level.ts";
import { openStore } from "../../../src/api/storage.ts";
import { Random } from "../../../src/base/random.ts";

const [directory = "", firstSeed, seeds, mutant] = process.argv.slice(2);
const [BLOCK, EXTENT] = [4096, 1 << 20];
const KEYS = Array.from({ length: 60 }, (_, i) => `key:${i}`);
const FAULTS = /** @type {const} */ (["middle", "end", "outage"]);

/**
 * @typedef {{ get(key: string): Promise<string | undefined>, close(): Promise<void>,
 *   write(changes: [string, string | undefined][]): Promise<void> }} Database
 * @type {Record<string, (paths: string[], acceptLoss: boolean) => Promise<Database>>}
 */
const ENTRANCES = {
  async openStore(path, acceptLoss) {
    const store = await openStore({ path, size: path.length * 16 * EXTENT, cache: 0, acceptLoss });
    return {
      get: async (key) => {
        const value = await store.get(key);
        return value === null ? undefined : Buffer.from(value).toString();
      },
      write: (changes) =>
        store.batch(
          changes.map(([key, value]) => (value === undefined ? { type: "delete", key } : { type: "put", key, value })),
        ),
      close: () => store.close(),
    };
  },
  async level([path = ""], acceptLoss) {
    const db = new PlogLevel(path, { size: 16 * EXTENT, cache: 0, acceptLoss });
    await db.open().catch((error) => Promise.reject(error.cause));
    return {
      get: (key) => db.get(key),
      write: (changes) =>
        db.batch(
          changes.map(([key, value]) => (value === undefined ? { type: "del", key } : { type: "put", key, value })),
        ),
      close: () => db.close(),
    };
  },
};

/** @param {number} goodCalls @param {number} failingCalls */
function planOutage(goodCalls, failingCalls) {
  // An engine whose superblocks always answer cannot tell an outage from damage.
  const sparedStride = mutant === "no-witness" ? EXTENT : 0;
  const file = openSync(process.env.OUTAGE ?? "", "r+");
  writeSync(file, BigInt64Array.from([goodCalls, failingCalls, sparedStride], BigInt));
  closeSync(file);
}

/** @param {Database} database @param {Map<string, string | undefined>} expected @param {Random} random */
async function writeSome(database, expected, random, batches = 40) {
  for (let batch = 0; batch < batches; batch++) {
    /** @type {[string, string | undefined][]} */
    const changes = Array.from({ length: 1 + random.below(8) }, () => [
      KEYS[random.below(KEYS.length)] ?? "",
      random.below(6) === 0 ? undefined : `${random.next32()};`.padEnd(random.below(15_000)),
    ]);
    await database.write(changes);
    for (const [key, value] of changes) expected.set(key, value);
  }
}

/** @param {Database} database @param {Map<string, string | undefined>} expected @param {string[]} allowed codes */
async function checkAll(database, expected, allowed) {
  for (const key of KEYS) {
    const found = await database
      .get(key)
      .catch((error) => (allowed.includes(error.code) ? null : Promise.reject(error)));
    if (found !== null && found !== expected.get(key)) throw new Error(`${key} has an old value or none`);
  }
}

/** Replaces written blocks by zeros or noise. @param {string} volume @param {string} fault @param {Random} random */
function damage(volume, fault, random) {
  const bytes = readFileSync(volume);
  const written = Array.from({ length: bytes.length / BLOCK }, (_, i) => i * BLOCK).filter((at) =>
    /^PL[KS]1/.test(bytes.toString("latin1", at, at + 4)),
  );
  const first = random.below(written.length);
  const fill = random.below(2) * 0x5a;
  for (const at of written.slice(first, fault === "end" ? undefined : first + 1 + random.below(24)))
    bytes.fill(fill, at, at + BLOCK);
  writeFileSync(volume, bytes);
}

/** Runs `work`, and gives the volumes the superblocks that they had before. @param {string[]} volumes @param {() => Promise<void>} work */
async function withoutEndMarks(volumes, work) {
  const before = volumes.map((volume) => readFileSync(volume));
  await work();
  for (const [number, volume] of volumes.entries()) {
    const bytes = readFileSync(volume);
    for (let at = 0; at < bytes.length; at += EXTENT) before[number]?.copy(bytes, at, at, at + BLOCK);
    writeFileSync(volume, bytes);
  }
}

/** Returns the outcome, or throws a violation. @param {number} seed */
async function runCase(seed) {
  const random = new Random(seed);
  const [fault = "end", entrance = "level"] = [FAULTS[seed % 3], seed % 2 === 0 ? "openStore" : "level"];
  const paths = (seed % 4 === 0 ? ["a", "b"] : ["a"]).map((name) => join(directory, "case", name));
  const volumes = paths.map((path) => join(path, "volume.plog"));
  const open = (acceptLoss = mutant === "admits-loss") => ENTRANCES[entrance]?.(paths, acceptLoss) ?? Promise.reject();
  /** @param {(database: Database) => Promise<void>} work */
  const session = async (work, opening = open()) => {
    const database = await opening;
    await work(database).finally(database.close);
  };
  const expected = new Map();
  await session(async () => undefined);
  const fill = () => session((database) => writeSome(database, expected, random));
  await (mutant === "no-end-marks" ? withoutEndMarks(volumes, fill) : fill());
  if (fault === "outage") {
    // At the opening, among the reads, or among the writes.
    const [phase, plan] = [random.below(3), () => planOutage(random.below(25), 2 + random.below(8))];
    if (phase === 0) plan();
    await session(async (database) => {
      if (phase === 1) plan();
      await checkAll(database, expected, []);
      if (phase === 2) plan();
      await writeSome(database, expected, random, 15);
    });
    planOutage(0, 0);
    await session((database) => checkAll(database, expected, []));
    return "outlasted";
  }
  damage(volumes[random.below(volumes.length)] ?? "", fault, random);
  const opening = open();
  const refusal = await opening.then(
    () => null,
    (error) => error,
  );
  if (refusal === null)
    return session((database) => checkAll(database, expected, ["corrupt"]), opening).then(() => "opened");
  if (refusal.code !== "corrupt" || !/at offset \d+ of .*acceptLoss/.test(refusal.message)) throw refusal;
  // After one acceptance, the store is as good as any for new writes.
  await session((database) => database.write(KEYS.map((key) => [key, undefined])), open(true));
  expected.clear();
  await fill();
  await session((database) => checkAll(database, expected, []));
  return "refused";
}

/** @type {Record<string, number>} */
const outcomes = {};
let violation = null;
for (let seed = Number(firstSeed); seed < Number(firstSeed) + Number(seeds) && violation === null; seed++) {
  try {
    const outcome = await runCase(seed);
    outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  } catch (error) {
    violation = `seed ${seed}: ${error}`;
  }
  planOutage(0, 0);
  rmSync(join(directory, "case"), { recursive: true });
}
console.log(JSON.stringify({ violation, outcomes }));
