// Measures the processor time that a node needs to look at all its keys for collections of dead keys: once to find hash
// ranges with dead keys, once for the surveys, and once to delete. The keys are in a real store, without a cluster.
//
// npm run bench:walk -- [--live 10000000] [--json]
//
// --help explains the columns.
import { tmpdir } from "node:os";
import { HASH_RANGES } from "../dist/codec/collection.js";
import { newHashRange } from "../dist/replica/gate/hash-range.js";
import { OpenSlots } from "../dist/replica/gate/open-slots.js";
import { SlotNotes } from "../dist/replica/gate/slot-notes.js";
import { deadRanges, isDead, newestOf, survey, visitRange } from "../dist/replica/gate/survey.js";
import { chosenRecord, closeStore, openFilledStore } from "./keys/filled-store.mjs";
import { withHome } from "./lib/home.mjs";
import { readBenchOptions } from "./lib/options.mjs";

const VALUE = new Uint8Array(120);
const RANGES_PER_LOOK = 8;
const BYTES_PER_KEY = 700;
const CONTEXT = { replicas: 3, loss: 0, lossAll: 0, lossOpen: false };

const { live, dir, json } = readBenchOptions("bench:walk", "The processor time of a pass over all keys.", {
  live: 10_000_000,
  dir: tmpdir(),
});

function cpuMs(run) {
  const before = process.cpuUsage();
  run();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

function measure(store) {
  const ranges = Array.from({ length: HASH_RANGES }, (_, number) => newHashRange(number));
  const slots = new OpenSlots(new SlotNotes(store, 0));
  const options = { slots, seed: 7, cutoff: 0, newestOf };
  let dead = 0;
  const look = cpuMs(() => {
    for (let at = 0; at < HASH_RANGES; at += RANGES_PER_LOOK) deadRanges(store, slots, at, at + RANGES_PER_LOOK, 0);
  });
  const surveys = ranges.map((range) => cpuMs(() => survey(store, CONTEXT, range, options)));
  const deletions = cpuMs(() => {
    for (const { number } of ranges)
      visitRange(store, slots, number, (_key, _at, header) => (dead += isDead(header, 0)));
  });
  const total = look + deletions + surveys.reduce((sum, ms) => sum + ms, 0);
  const sorted = surveys.toSorted((a, b) => a - b);
  return {
    live,
    dead,
    passSeconds: Number((total / 1000).toFixed(1)),
    shareOfCore: `${((total / 3_600_000) * 100).toFixed(2)} %`,
    surveyMs: Number(sorted[HASH_RANGES / 2].toFixed(1)),
    longestSurveyMs: Number(sorted.at(-1).toFixed(1)),
    indexMib: Math.round(store.stats().indexBytes / 2 ** 20),
  };
}

const [ofLive, ofDead] = [chosenRecord(VALUE), chosenRecord(null)];
await withHome(dir, async (home) => {
  const place = { directory: home, sizeBytes: Math.max(2 ** 30, live * BYTES_PER_KEY), nodeId: "walk" };
  // A tenth as many keys are dead.
  const store = await openFilledStore(place, Math.ceil(live * 1.1), (number) => ({
    name: String(number).padStart(15, "0"),
    record: number < live ? ofLive : ofDead,
  }));
  const row = measure(store);
  await closeStore(store);
  if (!json) console.table([row]);
  console.log(JSON.stringify(row));
});
