// Writes keys into the store of one node while it is stopped. A process of its own, because the memory for the index of
// millions of keys is free again when it ends.
//
// node bench/keys/fill-node.mjs DIRECTORY NODE-ID SIZE-BYTES LIVE DEAD VALUE [EXPIRY-MS [REWRITES]]
//
// With a time of expiry, a third of the live keys have it. REWRITES says how often each live key is written again.
// @ts-check
import { closeSync, fsyncSync, openSync } from "node:fs";
import { join } from "node:path";
import { ageStore } from "./aged-store.mjs";
import { chosenRecord, closeStore, openFilledStore } from "./filled-store.mjs";
import { liveKey } from "../lib/live-key.mjs";

const [directory = "", nodeId = "", ...rest] = process.argv.slice(2);
const [sizeBytes = 0, live = 0, dead = 0] = rest.slice(0, 3).map(Number);
const value = Buffer.from(rest[3] ?? "");
// The leaders are spread as after writes through all nodes.
const ofLive = [0, 1, 2].map((leader) => chosenRecord(value, leader));
const ofExpiring = [0, 1, 2].map((leader) => chosenRecord(value, leader, Number(rest[4] ?? 0)));
const ofDead = chosenRecord(null);

/** @type {import("./filled-store.mjs").KeyAt} */
const keyAt = (number) => {
  const record = number < live ? ((number % 9 < 3 ? ofExpiring : ofLive)[number % 3] ?? ofDead) : ofDead;
  return { name: number < live ? liveKey(number) : `dead:${number - live}`, record };
};
const [place, rewrites] = [{ directory, sizeBytes, nodeId }, Number(rest[5] ?? 0)];
await closeStore(await openFilledStore(place, live + dead, keyAt));
if (rewrites > 0) await ageStore(place, live, keyAt, rewrites);
// Otherwise the first flush of the node would take seconds.
const volume = openSync(join(directory, "volume.plog"), "r+");
fsyncSync(volume);
closeSync(volume);
