// @ts-check
// The loads of bench:client, on random keys with values of 120 bytes, and the callers who send them.
import { medianOf } from "../lib/table.mjs";

/** @typedef {import("./client-systems.mjs").Client} Client */
/** @typedef {Pick<Client, "get" | "set">} Keys */

const VALUE_BYTES = 120;
const READS_PER_WRITE = 3.3;
const FILL_CALLERS = 256;

export const VALUE = "0".repeat(VALUE_BYTES);

const keyOf = (/** @type {number} */ number) => `key/${number}`;
const below = (/** @type {number} */ count) => Math.floor(Math.random() * count);

/** @param {Uint8Array} value a number with leading zeros */
const plusOne = (value) => String(Number(Buffer.from(value).toString()) + 1).padStart(VALUE_BYTES, "0");

/** @type {(db: Keys, keys: number) => Promise<unknown>} */
const get = (db, keys) => db.get(keyOf(below(keys)));

/** @type {typeof get} */
const set = (db, keys) => db.set(keyOf(below(keys)), VALUE);

/** @type {typeof get} */
const mix = (db, keys) => (Math.random() * (READS_PER_WRITE + 1) < 1 ? set(db, keys) : get(db, keys));

/** @type {(db: Client, keys: number) => Promise<unknown>} */
function transaction(db, keys) {
  const first = below(keys);
  const second = (first + 1 + below(keys - 1)) % keys;
  return db.update([keyOf(first), keyOf(second)], plusOne);
}

/** Each makes one call on some of the first `keys` keys. */
export const LOADS = { mix, get, set, transaction };

/**
 * Writes each key once.
 * @param {Keys} db
 * @param {number} keys
 */
export async function fill(db, keys) {
  let next = 0;
  const caller = async () => {
    while (next < keys) await db.set(keyOf(next++), VALUE);
  };
  await Promise.all(Array.from({ length: FILL_CALLERS }, caller));
}

/**
 * Each caller waits for its result before its next call. The time includes the last calls. A call that fails ends the run.
 * @param {() => Promise<unknown>} call
 * @param {number} callers
 * @param {number} seconds
 */
export async function callFor(call, callers, seconds) {
  const beganMs = performance.now();
  let calls = 0;
  const caller = async () => {
    for (; performance.now() - beganMs < 1000 * seconds; calls++) await call();
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return { calls, perSecond: (1000 * calls) / (performance.now() - beganMs) };
}

/**
 * The median of each measurement. They take turns.
 * @param {readonly (() => Promise<number>)[]} measurements
 * @param {number} runs
 * @returns {Promise<number[]>}
 */
export async function inTurns(measurements, runs) {
  const sides = measurements.map((measure) => ({ measure, results: /** @type {number[]} */ ([]) }));
  for (let run = 0; run < runs; run++) for (const { measure, results } of sides) results.push(await measure());
  return sides.map(({ results }) => medianOf(results));
}
