// Fills a store of the engine with millions of keys, without a cluster. Each record is what a node stores of a key whose
// newest entry is known to be chosen.
// @ts-check
import { userKey } from "../../src/base/key.ts";
import { encodeHeader, RECORD_HASH_OFFSET, RECORD_HEADER_BYTES } from "../../src/codec/record.ts";
import { NO_BALLOT } from "../../src/paxos/ballot.ts";
import { makeEntry } from "../../src/paxos/entry.ts";
import { openNativeStore } from "../../src/storage/native/open-native.ts";

const KEYS_PER_BATCH = 5000;
const BATCHES_AT_ONCE = 4;

/** @typedef {import("../../src/storage/native/native-store.ts").NativeStore} NativeStore */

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

/** @typedef {(number: number) => { name: string, record: ReturnType<typeof chosenRecord> }} KeyAt */

/** The sink of a store. It writes batches as quickly as the store completes them. */
export class BatchWriter {
  #ended = 0;
  #resume = () => {};

  /** @param {number} token @param {string} status */
  onDurable(token, status) {
    if (status !== "ok") this.onFailed(status);
    this.#ended = token;
    this.#resume();
  }

  onRead = () => undefined;
  onFailed = (/** @type {string} */ message) => {
    throw new Error(message);
  };
  onDamaged = this.onFailed;

  /** @param {Pick<NativeStore, "submit">} store @param {number} count @param {(number: number) => void} put */
  async writeAll(store, count, put) {
    for (let done = 1; done <= count; done++) {
      put(done - 1);
      if (done % KEYS_PER_BATCH !== 0 && done < count) continue;
      const token = store.submit() - (done < count ? BATCHES_AT_ONCE : 0);
      while (this.#ended < token) await new Promise((resolve) => (this.#resume = () => resolve(undefined)));
    }
  }
}

/**
 * @param {{ readonly directory: string, readonly sizeBytes: number, readonly nodeId: string }} place
 * @param {import("../../src/storage/store.ts").StoreSink} sink
 * @returns {Promise<NativeStore>}
 */
export function openNodeStore({ directory, sizeBytes, nodeId }, sink) {
  /** @type {import("../../src/storage/native/open-native.ts").NativeStoreOptions} */
  const options = {
    volumes: [directory],
    sizeBytes,
    nodeId,
    durability: "none",
    cacheBytes: 2 ** 20,
    digestOffset: RECORD_HASH_OFFSET,
  };
  return new Promise((resolve, reject) => {
    openNativeStore(options, sink, (error, opened) => (opened === null ? reject(error) : resolve(opened)));
  });
}

/**
 * Opens the store and writes `count` keys. Resolves with the open store when they are durable.
 * @param {Parameters<typeof openNodeStore>[0]} place
 * @param {number} count
 * @param {KeyAt} keyAt
 */
export async function openFilledStore(place, count, keyAt) {
  const writer = new BatchWriter();
  const store = await openNodeStore(place, writer);
  await writer.writeAll(store, count, (number) => {
    const { name, record } = keyAt(number);
    store.put(userKey(name), record.position, record.position, record.header, record.bytes);
  });
  return store;
}

/** @param {Pick<NativeStore, "close">} store */
export function closeStore(store) {
  return new Promise((resolve) => store.close(() => resolve(undefined)));
}
