// Goal: the answer to the poll of a page has every key that stands against a vote, and no other (P31, P37).
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { encodeHeader, RECORD_HEADER_BYTES, recordValue } from "../../../src/codec/record.ts";
import { NO_BALLOT } from "../../../src/paxos/ballot.ts";
import type { RecordWrite } from "../../../src/paxos/effects.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";
import type { OpenSlots } from "../../../src/replica/gate/open-slots.ts";
import type { HashRanges } from "../../../src/replica/gate/ranges.ts";
import { answerList } from "../../../src/replica/repair/answers.ts";
import { PagePoll } from "../../../src/replica/repair/page-poll.ts";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../../src/sim/store/memory-store.ts";

const key = userKey("k");
const ignore = (): void => undefined;
const entryAt = (position: number) =>
  makeEntry(
    { position, tombstone: false, version: position, expiryMs: 0, leader: 0, coveredFrom: 1, value: new Uint8Array(1) },
    [],
  );

function chosenAt(position: number, more: Partial<RecordWrite> = {}): RecordWrite {
  return {
    ...{ position, floor: position, entry: entryAt(position), chosen: true, live: true, expiryMs: 0, baseHash: 0 },
    ...{ promised: NO_BALLOT, accepted: NO_BALLOT, proposer: 0, learner: false, votesFrom: 0, loss: 1, ...more },
  };
}

const DAMAGED = "has a damaged record";
const promised = { round: 1, replica: 1, incarnation: 1 };
const PROMISE = chosenAt(8, { floor: 7, entry: null, chosen: false, promised, baseHash: entryAt(7).hash });

it.each([
  ["holds the entry", [chosenAt(7)], false, 0, 8],
  ["is behind", [chosenAt(6)], false, 0, 8],
  ["holds nothing", [], false, 0, 8],
  ["is ahead", [chosenAt(8)], false, 1, null],
  ["has promised above the entry", [chosenAt(7), PROMISE], false, 1, null],
  ["is a learner for the key", [chosenAt(7, { learner: true })], false, 1, null],
  ["votes only from a later position on", [chosenAt(7, { votesFrom: 9 })], false, 1, null],
  ["has the record from before its loss", [chosenAt(7, { loss: 0 })], false, 1, null],
  [DAMAGED, [chosenAt(7)], false, 1, null],
  ["may have lost the key", [], true, 0, null],
])("a peer that %s", (name, records, lossOpen, listed, votesFrom) => {
  const later: (() => void)[] = [];
  const disk = new MemoryDisk("0".repeat(32));
  const store = openMemoryStore(
    { disk, nodeId: "n1", schedule: (run) => void later.push(run) },
    { onDurable: ignore, onRead: ignore, onFailed: ignore, onDamaged: ignore },
  );
  for (const record of records) {
    const header = new Uint8Array(RECORD_HEADER_BYTES);
    encodeHeader(record, header, true, key);
    store.put(key, record.position, record.floor, header, recordValue(record));
  }
  store.submit();
  for (const run of later) run();
  if (name === DAMAGED) expect(disk.corrupt(key, 7)).toBe(true);
  const answer = answerList(
    store,
    { replicas: 3, loss: 1, lossAll: 1, lossOpen },
    { horizonOf: () => 0 } as unknown as HashRanges,
    { isOpen: () => true } as unknown as OpenSlots,
    { type: "poll-query", loss: 1, query: 1, keys: [key], positions: [7] },
  );
  const poll = new PagePoll({ entries: [{ key, entry: entryAt(7) }], unsettled: [], isPoll: true }, [1]);
  poll.onList(1, answer);
  expect(answer.keys).toHaveLength(listed);
  expect(poll.result()[0]?.votesFrom).toBe(votesFrom);
});
