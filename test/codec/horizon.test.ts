/** Goal: records are read correctly according to the horizon of their hash range (F13, F14). Method: a table of cases. */
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { loadPLog, stateOf } from "../../src/codec/key-records.ts";
import { encodeHeader, RECORD_HEADER_BYTES } from "../../src/codec/record.ts";
import { ordinaryBallot } from "../../src/paxos/ballot.ts";
import { absentEntry, makeEntry } from "../../src/paxos/entry.ts";
import { emptyLoadedKey } from "../../src/storage/loaded-key.ts";

const ABSENT = absentEntry(10);
const BALLOT = ordinaryBallot(1, 0, 1);
const WHOLE = { replicas: 3, loss: 0, lossAll: 0, lossOpen: false };
const LOST = { replicas: 3, loss: 1, lossAll: 1, lossOpen: true };

/** The first record of a lifetime: accepted at `position`, and not marked as chosen. */
function firstRecord(position: number) {
  const value = new Uint8Array([7]);
  const fields = { position, tombstone: false, version: 1, expiryMs: 0, leader: 0, coveredFrom: position, value };
  const entry = makeEntry(fields, []);
  const header = new Uint8Array(RECORD_HEADER_BYTES);
  const votes = { learner: false, votesFrom: 0, loss: 0 };
  const state = { promised: BALLOT, accepted: BALLOT, entry, proposer: 0, chosen: false, baseHash: 0 };
  encodeHeader({ position, floor: position - 1, ...state, ...votes, live: true, expiryMs: 0 }, header, false);
  const records = emptyLoadedKey();
  records.slots = 1;
  Object.assign(records.slot[0], { position, value: entry.bytes });
  records.slot[0].header.set(header);
  return records;
}

it.each([
  [1, "chosen"],
  [10, "chosen"],
  [11, "undecided"],
  [12, "damaged"],
])("a first record at position %i, horizon 10, is %s", (position, meaning) => {
  const outcome = loadPLog(firstRecord(position), WHOLE, ABSENT);
  if (outcome.kind !== "ready") {
    expect([outcome.kind, meaning]).toEqual(["damaged", "damaged"]);
    return;
  }
  expect(outcome.plog.chosen.position).toBe(meaning === "chosen" ? position : 10);
  expect(outcome.plog.acceptedEntry?.position ?? 0).toBe(meaning === "chosen" ? 0 : position);
});

it.each([1, 5, 11, 12])(
  "after a loss of all state, a first record at %i is not damaged, and its entry does not count as chosen",
  (position) => {
    const outcome = loadPLog(firstRecord(position), LOST, ABSENT);
    expect(outcome.kind).toBe("ready");
    if (outcome.kind !== "ready") return;
    expect(outcome.plog).toMatchObject({ learner: true, chosen: { position: 0 } });
    expect(stateOf(userKey("k"), firstRecord(position), LOST, ABSENT)?.votes ?? false).toBe(false);
  },
);
