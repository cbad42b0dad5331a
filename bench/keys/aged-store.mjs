// Rewrites the keys of a stopped node's store as the node itself would: a vote above the last entry, and then a commit
// notice, which does not reach the disk. Like a node that stops, it leaves a note of what was chosen (D32).
// @ts-check
import { userKey } from "../../src/base/key.ts";
import { encodeHeader, RECORD_HEADER_BYTES } from "../../src/codec/record.ts";
import { NodeNotes } from "../../src/node/node-notes.ts";
import { NO_BALLOT } from "../../src/paxos/ballot.ts";
import { decodeEntry, GENESIS, makeEntry } from "../../src/paxos/entry.ts";
import { encodeBounds } from "../../src/storage/chosen-ranges.ts";
import { NO_NAMESPACE } from "../../src/storage/namespace.ts";
import { SharedStore } from "../../src/storage/shared-store.ts";
import { BatchWriter, closeStore, openNodeStore } from "./filled-store.mjs";

/** A prime. Each round takes the keys in another order. */
const STRIDE = 7919;

/** @param {import("../../src/paxos/entry.ts").Entry} base */
function recordsAbove(base) {
  const [position, leader] = [base.position + 1, (base.leader + 1) % 3];
  const id = { replica: leader, incarnation: 3, counter: 1e9 };
  const request = { id, position, version: position, refusal: null, result: null };
  const entry = makeEntry({ ...base, position, version: position, leader, coveredFrom: position }, [request]);
  const ballot = { round: 0, replica: base.leader, incarnation: 3 };
  const common = {
    position,
    entry,
    accepted: ballot,
    learner: false,
    votesFrom: 0,
    loss: 0,
    live: true,
    expiryMs: entry.expiryMs,
  };
  const [vote, notice] = [new Uint8Array(RECORD_HEADER_BYTES), new Uint8Array(RECORD_HEADER_BYTES)];
  encodeHeader(
    { ...common, floor: base.position, promised: ballot, proposer: leader, chosen: false, baseHash: base.hash },
    vote,
    true,
  );
  encodeHeader(
    { ...common, floor: position, promised: NO_BALLOT, proposer: 0, chosen: true, baseHash: 0 },
    notice,
    true,
  );
  return { entry, vote, notice };
}

/**
 * @param {Parameters<typeof openNodeStore>[0]} place
 * @param {number} count
 * @param {import("./filled-store.mjs").KeyAt} keyAt the keys as they are
 * @param {number} rewrites
 */
export async function ageStore(place, count, keyAt, rewrites) {
  const shared = new SharedStore(setImmediate);
  shared.attach(await openNodeStore(place, shared));
  const [writer, notes] = [new BatchWriter(), new NodeNotes(shared)];
  const store = shared.open(NO_NAMESPACE, writer);
  const firstLsn = store.watermark() + 1;
  /** @type {Map<object, ReturnType<typeof recordsAbove>>} */
  const newest = new Map();
  for (let round = 1, stride = 1; round <= rewrites; round++) {
    if (count % STRIDE !== 0) stride = (stride * STRIDE) % count;
    let number = 0;
    await writer.writeAll(store, count, () => {
      number = (number + stride) % count;
      const { name, record } = keyAt(number);
      const [key, position] = [userKey(name), record.position + round];
      let next = newest.get(record);
      if (next?.entry.position !== position) next = recordsAbove(next?.entry ?? decodeEntry(record.bytes) ?? GENESIS);
      newest.set(record, next);
      store.put(key, position, position - 1, next.vote, next.entry.bytes);
      store.updateHeader(key, position, position, next.notice);
    });
  }
  await new Promise((resolve) => notes.read("chosen", resolve));
  await new Promise((resolve) => notes.save("chosen", encodeBounds([firstLsn, store.watermark() + 1]), resolve));
  await Promise.all([closeStore(store), closeStore(notes)]);
}
