// Fills a store of the engine with millions of keys, without a cluster. Each record is what a node stores of a key whose
// newest entry is known to be chosen.
// @ts-check
import { userKey } from "../../dist/base/key.js";
import { encodeHeader, RECORD_HASH_OFFSET, RECORD_HEADER_BYTES } from "../../dist/codec/record.js";
import { NO_BALLOT } from "../../dist/paxos/ballot.js";
import { makeEntry } from "../../dist/paxos/entry.js";
import { openNativeStore } from "../../dist/storage/native/open-native.js";

const KEYS_PER_BATCH = 5000;
const BATCHES_AT_ONCE = 4;

/** @typedef {import("../../dist/storage/native/native-store.js").NativeStore} NativeStore */

/**
 * A record of a value, or of a tombstone if `value` is null. Any number of keys can have the same one.
 * @param {Uint8Array | null} value
 * @param {number} leader of the next position
 * @param {number} expiryMs 0 = never
 */
export function chosenRecord(value, leader = 0, expiryMs = 0) {
  const position = value === null ? 2 : 1;
  const entry = makeEntry(
    {
      position,
      tombstone: value === null,
      version: position,
      expiryMs,
      leader,
      coveredFrom: 1,
      value: value ?? new Uint8Array(0),
    },
    [],
  );
  const header = new Uint8Array(RECORD_HEADER_BYTES);
  const ballots = { promised: NO_BALLOT, accepted: NO_BALLOT };
  const rights = { learner: false, votesFrom: 0, loss: 0 };
  const record = {
    ...ballots,
    ...rights,
    position,
    floor: position,
    entry,
    proposer: leader,
    chosen: true,
    baseHash: 0,
  };
  encodeHeader({ ...record, live: value !== null, expiryMs }, header, true);
  return { position, header, bytes: entry.bytes };
}

/**
 * Opens the store and writes `count` keys. Resolves with the open store when they are durable.
 * @param {{ readonly directory: string, readonly sizeBytes: number, readonly nodeId: string }} place
 * @param {number} count
 * @param {(number: number) => { name: string, record: ReturnType<typeof chosenRecord> }} keyAt
 * @returns {Promise<NativeStore>}
 */
export async function openFilledStore({ directory, sizeBytes, nodeId }, count, keyAt) {
  let ended = 0;
  let resume = () => {};
  const fail = (/** @type {string} */ message) => {
    throw new Error(message);
  };
  const sink = {
    onDurable: (/** @type {number} */ token, /** @type {string} */ status) => {
      if (status !== "ok") fail(status);
      ended = token;
      resume();
    },
    onRead: () => undefined,
    onFailed: fail,
    onDamaged: fail,
  };
  /** @type {import("../../dist/storage/native/open-native.js").NativeStoreOptions} */
  const options = {
    volumes: [directory],
    sizeBytes,
    nodeId,
    durability: "none",
    cacheBytes: 2 ** 20,
    digestOffset: RECORD_HASH_OFFSET,
  };
  const store = await /** @type {Promise<NativeStore>} */ (
    new Promise((resolve, reject) => {
      openNativeStore(options, sink, (error, opened) => (opened === null ? reject(error) : resolve(opened)));
    })
  );
  let submitted = 0;
  const untilEnded = async (/** @type {number} */ token) => {
    while (ended < token) await new Promise((resolve) => (resume = () => resolve(undefined)));
  };
  for (let i = 0; i < count; i++) {
    const { name, record } = keyAt(i);
    store.put(userKey(name), record.position, record.position, record.header, record.bytes);
    if ((i + 1) % KEYS_PER_BATCH !== 0) continue;
    submitted = store.submit();
    await untilEnded(submitted - BATCHES_AT_ONCE);
  }
  await untilEnded(store.submit() || submitted);
  return store;
}

/** @param {NativeStore} store */
export function closeStore(store) {
  return new Promise((resolve) => store.close(() => resolve(undefined)));
}
