/**
 * A replica finds the state again that it recorded, and is a learner for a key whose records it cannot trust (P4, P13,
 * P30). The tests go through the table of src/codec/key-records.ts row by row, and then change records at random.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { heldState, type KeyRecords, loadPLog, type KeyRecord, stateOf } from "../../src/codec/key-records.ts";
import {
  CLASS_DELETED,
  CLASS_LIVE,
  CLASS_NOTHING,
  expiryTimeOf,
  encodeHeader,
  RECORD_HEADER_BYTES,
  recordValue,
} from "../../src/codec/record.ts";
import { type Ballot, compareBallots, NO_BALLOT, ordinaryBallot, fastBallot } from "../../src/paxos/ballot.ts";
import type { RecordWrite } from "../../src/paxos/effects.ts";
import { type Entry, GENESIS, makeEntry } from "../../src/paxos/entry.ts";
import { emptyPLog, leaderOf, type PLog } from "../../src/paxos/plog.ts";
import { EXPIRY_AT, EXPIRY_FORMAT, HEADER_BYTES, HEADER_FORMAT_AT } from "../../src/storage/store.ts";
import { headerAsChosen } from "../verification/model/disk.ts";
import { entryAt, REPLICAS } from "./arbitraries.ts";

const CONTEXT = { replicas: REPLICAS, loss: 0, lossAll: 0, lossOpen: false };

const KEY = userKey("k");
const LOW = fastBallot(1, 9);
const HIGH = ordinaryBallot(4, 2, 7);

function entry(position: number, text: string, leader = 2): Entry {
  const value = new TextEncoder().encode(text);
  return makeEntry({ position, tombstone: false, version: position, expiryMs: 0, leader, coveredFrom: 1, value }, []);
}

/** An undecided position with an accepted entry. */
function accepted(at: Entry, base: Entry | null, ballot: Ballot = LOW): RecordWrite {
  return {
    position: at.position,
    floor: at.position - 1,
    promised: ballot,
    accepted: ballot,
    entry: at,
    proposer: 1,
    chosen: false,
    baseHash: base?.hash ?? 0,
    learner: false,
    votesFrom: 0,
    loss: 0,
    live: true,
    expiryMs: 0,
  };
}

/** A position where nothing is accepted. */
function promised(position: number, base: Entry | null): RecordWrite {
  const nothing = { accepted: NO_BALLOT, entry: null, proposer: 0 };
  return { ...accepted(entry(position, ""), base, HIGH), ...nothing, live: position > 1 };
}

/** A chosen entry that was fetched, so that its ballot is unknown. */
function learned(at: Entry): RecordWrite {
  const unknown = { promised: NO_BALLOT, accepted: NO_BALLOT, proposer: 0 };
  return { ...accepted(at, null), ...unknown, floor: at.position, chosen: true };
}

function slotOf(write: RecordWrite, withExpiry = true): KeyRecord {
  const header = new Uint8Array(RECORD_HEADER_BYTES);
  encodeHeader(write, header, withExpiry);
  return { position: write.position, header, value: recordValue(write) };
}

function flagged(slot: KeyRecord): KeyRecord {
  return { ...slot, header: headerAsChosen(slot.header) };
}

const UNUSED: KeyRecord = { position: 0, header: new Uint8Array(RECORD_HEADER_BYTES), value: null };

function records(...slots: readonly KeyRecord[]): KeyRecords {
  const [first = UNUSED, second = UNUSED] = slots;
  return { slots: slots.length === 2 ? 2 : slots.length === 1 ? 1 : 0, corrupt: false, slot: [first, second] };
}

function plog(fields: Partial<PLog>): PLog {
  return { ...emptyPLog(), ...fields };
}

const BASE = entry(4, "base", 0);
const NEXT = entry(5, "next", 2);
const FIRST = entry(1, "first", 1);

const rows: readonly (readonly [string, KeyRecords, PLog])[] = [
  ["no record gives an empty PLog", records(), plog({})],
  ["a promise at position 1 needs no entry below it", records(slotOf(promised(1, null))), plog({ promised: HIGH })],
  [
    "an accepted entry at position 1 needs no entry below it",
    records(slotOf(accepted(FIRST, null))),
    plog({ promised: LOW, accepted: LOW, acceptedEntry: FIRST, acceptedProposer: 1 }),
  ],
  [
    "an accepted entry under a higher promise keeps both ballots",
    records(slotOf({ ...accepted(FIRST, null), promised: HIGH })),
    plog({ promised: HIGH, accepted: LOW, acceptedEntry: FIRST, acceptedProposer: 1 }),
  ],
  [
    'an entry with the flag "chosen" was chosen at its accepted ballot',
    records(flagged(slotOf(accepted(NEXT, BASE)))),
    plog({ chosen: NEXT, chosenBallot: LOW }),
  ],
  [
    "a record below a chosen one does not matter",
    records(slotOf(accepted(BASE, null)), flagged(slotOf(accepted(NEXT, BASE)))),
    plog({ chosen: NEXT, chosenBallot: LOW }),
  ],
  ["an entry recorded as chosen has no known ballot", records(slotOf(learned(NEXT))), plog({ chosen: NEXT })],
  [
    "a promise above an accepted entry proves that the entry was chosen, at an unknown ballot (P4)",
    records(slotOf(accepted(BASE, entry(3, "before"))), slotOf(promised(5, BASE))),
    plog({ chosen: BASE, promised: HIGH }),
  ],
  [
    "an accepted entry proves that the one below it was chosen (P4)",
    records(slotOf(accepted(BASE, entry(3, "before"))), slotOf(accepted(NEXT, BASE))),
    plog({ chosen: BASE, promised: LOW, accepted: LOW, acceptedEntry: NEXT, acceptedProposer: 1 }),
  ],
  [
    'an entry below with the flag "chosen" keeps its ballot',
    records(flagged(slotOf(accepted(BASE, null))), slotOf(promised(5, BASE))),
    plog({ chosen: BASE, chosenBallot: LOW, promised: HIGH }),
  ],
  [
    "a fetched entry below has no known ballot",
    records(slotOf(learned(BASE)), slotOf(promised(5, BASE))),
    plog({ chosen: BASE, promised: HIGH }),
  ],
  [
    "a chosen record keeps its writer a learner (P30)",
    records(slotOf({ ...learned(NEXT), learner: true })),
    plog({ chosen: NEXT, learner: true }),
  ],
  [
    "the record below keeps its writer a learner (P30)",
    records(slotOf({ ...learned(BASE), learner: true }), slotOf(promised(5, BASE))),
    plog({ chosen: BASE, promised: HIGH, learner: true }),
  ],
  [
    "a later record gives the vote back (P31)",
    records(slotOf({ ...learned(BASE), learner: true }), flagged(slotOf(accepted(NEXT, BASE)))),
    plog({ chosen: NEXT, chosenBallot: LOW }),
  ],
];

function changed(slot: KeyRecord, at: number, byte: number): KeyRecord {
  const header = slot.header.slice();
  header[at] = byte;
  return { ...slot, header };
}

const top = slotOf(accepted(NEXT, BASE));
const base = slotOf(accepted(BASE, null));
/** `top` in format 1. */
const first = slotOf(accepted(NEXT, BASE), false);
const damages: [string, KeyRecords][] = [
  ["a record fails its checksum", { ...records(base, top), corrupt: true }],
  [
    "the entry below is not the one that the record names (P13)",
    records(slotOf(accepted(entry(4, "other", 0), null)), top),
  ],
  [
    'the entry below is another one, although it has the flag "chosen" (P13)',
    records(flagged(slotOf(accepted(entry(4, "other", 0), null))), top),
  ],
  ["the record below an undecided position is missing", records(top)],
  ["the other record is not one position below", records(slotOf(accepted(entry(3, "base", 0), null)), top)],
  ["the record below has no entry", records(slotOf(promised(4, entry(3, "x"))), top)],
  ["position 1 names an entry below it", records(slotOf(accepted(FIRST, BASE)))],
  ["positions do not rise", records(top, top)],
  ["position 0 is recorded", records({ ...slotOf(promised(1, null)), position: 0 })],
  ["the format is unknown", records(base, changed(top, 2, 3))],
  ["the class is unknown", records(base, changed(top, 0, 5))],
  ["a proposer is not in the group", records(base, changed(top, 3, 3))],
  ["the replica of a ballot is not in the group", records(base, changed(top, 17, 3))],
  ["an incarnation is not below 2^53", records(base, changed(top, 24, 0x20))],
  ["the replica of a ballot in format 1 is not in the group", records(base, changed(first, 15, 3))],
  ["the round of a ballot in format 1 is not below 2^53", records(base, changed(first, 14, 0x20))],
  ["an incarnation in format 1 is not below 2^53", records(base, changed(first, 23, 1))],
  ["a chosen record has no entry", records(changed(slotOf(promised(1, null)), 1, 1))],
  ["an entry has no accepted ballot", records(changed(slotOf(promised(1, null)), 1, 4))],
  ["the header is short", records({ ...slotOf(promised(1, null)), header: new Uint8Array(10) })],
  ["the accepted ballot is above the promised one (P1)", records(base, changed(changed(top, 25, 9), 30, 0))],
];

const damagedValues: [string, KeyRecords][] = [
  ["the value is not the entry that the header names", records(flagged({ ...top, value: entry(5, "else", 2).bytes }))],
  ["the value below is another entry", records({ ...base, value: entry(4, "else", 0).bytes }, top)],
  ["the accepted value is another entry", records(base, { ...top, value: entry(5, "else", 2).bytes })],
  ["the value is no entry", records(base, { ...top, value: new Uint8Array([1, 2, 3]) })],
  ["the entry belongs to another position", records(flagged({ ...top, position: 6 }))],
  ["the entry names another leader", records(flagged(changed(top, 4, 1)))],
];

describe("loading a key", () => {
  for (const [claim, loaded, expected] of rows) {
    it(claim, () => {
      expect(loadPLog(loaded, CONTEXT)).toEqual({ kind: "ready", plog: expected });
    });

    it(`${claim}; the headers alone give the same state`, () => {
      const bare = loaded.slot.map((slot) => ({ ...slot, value: null })) as [KeyRecord, KeyRecord];
      expect(stateOf(KEY, { ...loaded, slot: bare }, CONTEXT)).toEqual({
        chosenPosition: expected.chosen.position,
        chosenBallot: expected.chosenBallot,
        leader: leaderOf(KEY, expected.chosen, REPLICAS),
        accepted: expected.accepted,
        proposer: expected.acceptedProposer,
        votes: !expected.learner,
      });
    });
  }

  it.each(damages)("makes the replica a learner without entries when %s", (_, loaded) => {
    const learner = plog({ learner: true, loss: 1 });
    expect(loadPLog(loaded, CONTEXT)).toEqual({ kind: "damaged", plog: learner, reason: expect.any(String) });
    expect(stateOf(KEY, loaded, CONTEXT)).toBeNull();
  });

  it.each(damagedValues)("makes the replica a learner without entries when %s", (_, loaded) => {
    expect(loadPLog(loaded, CONTEXT)).toMatchObject({ kind: "damaged", plog: { learner: true, chosen: GENESIS } });
  });

  it("reports no vote where it was restored for later positions only (P31)", () => {
    const votes = (write: RecordWrite): unknown => heldState(write.position, slotOf(write).header, CONTEXT)?.votes;
    expect(votes({ ...learned(NEXT), votesFrom: 6 })).toBe(true);
    expect(votes({ ...learned(NEXT), votesFrom: 7 })).toBe(false);
    expect(votes({ ...promised(5, BASE), votesFrom: 5 })).toBe(true);
    expect(votes({ ...promised(5, BASE), votesFrom: 6 })).toBe(false);
    expect(votes({ ...learned(NEXT), learner: true })).toBe(false);
  });

  it("asks for the values that it needs, one at a time", () => {
    const onDisk = (slot: KeyRecord): KeyRecord => ({ ...slot, value: null });
    expect(loadPLog(records(onDisk(base), onDisk(top)), CONTEXT)).toEqual({ kind: "needs-value", position: 4 });
    expect(loadPLog(records(base, onDisk(top)), CONTEXT)).toEqual({ kind: "needs-value", position: 5 });
    expect(loadPLog(records(onDisk(flagged(top))), CONTEXT)).toEqual({ kind: "needs-value", position: 5 });
    expect(loadPLog(records(onDisk(base), flagged(top)), CONTEXT)).toMatchObject({ kind: "ready" });
    expect(loadPLog(records(base, onDisk(slotOf(promised(5, BASE)))), CONTEXT)).toMatchObject({ kind: "ready" });
    expect(loadPLog(records(onDisk(slotOf(promised(1, null)))), CONTEXT)).toMatchObject({ kind: "ready" });
  });

  it("finds damaged headers before it asks for a value", () => {
    const other = { ...slotOf(accepted(entry(4, "other", 0), null)), value: null };
    expect(loadPLog(records(other, { ...top, value: null }), CONTEXT)).toMatchObject({ kind: "damaged" });
  });
});

describe("a record", () => {
  it("has a header of the size that storage keeps", () => {
    expect(RECORD_HEADER_BYTES).toBe(HEADER_BYTES);
  });

  it("names the deadline of its value where storage finds it, rounded up to seconds", () => {
    const headerOf = (expiryMs: number, write = accepted(NEXT, BASE), withExpiry = true): Uint8Array => {
      const header = new Uint8Array(RECORD_HEADER_BYTES);
      encodeHeader({ ...write, expiryMs }, header, withExpiry);
      return header;
    };
    const written = headerOf(1_700_000_000_001);
    expect(expiryTimeOf(written)).toBe(1_700_000_001);
    expect(written[HEADER_FORMAT_AT]).toBe(EXPIRY_FORMAT);
    expect(new DataView(written.buffer).getUint32(EXPIRY_AT, true)).toBe(1_700_000_001);
    expect(expiryTimeOf(headerOf(0))).toBe(0);
    expect(expiryTimeOf(headerOf(Number.MAX_SAFE_INTEGER))).toBe(2 ** 32 - 1);
    // Older programs read format 1 only, and it has more space for ballots.
    expect(expiryTimeOf(headerOf(5000, accepted(NEXT, BASE), false))).toBeNull();
    expect(expiryTimeOf(headerOf(5000, accepted(NEXT, BASE, ordinaryBallot(2 ** 40 - 1, 0, 1))))).toBeNull();
    expect(expiryTimeOf(headerOf(5000, accepted(NEXT, BASE, ordinaryBallot(2 ** 40 - 2, 0, 1))))).toBe(5);
  });

  it("counts as live, as deleted, or as never written", () => {
    const classOf = (write: RecordWrite): number | undefined => slotOf(write).header[0];
    expect(classOf(accepted(NEXT, BASE))).toBe(CLASS_LIVE);
    expect(classOf({ ...accepted(NEXT, BASE), live: false })).toBe(CLASS_DELETED);
    expect(classOf(promised(5, BASE))).toBe(CLASS_LIVE);
    expect(classOf({ ...promised(5, BASE), live: false })).toBe(CLASS_DELETED);
    expect(classOf(promised(1, null))).toBe(CLASS_NOTHING);
  });

  it("is decoded as it was encoded, at the limits of every range", async () => {
    // Rounds are written plus one, because NO_BALLOT is zero. So the highest one is one below the limit.
    const last = Number.MAX_SAFE_INTEGER - 1;
    const wide = fc.oneof(
      fc.nat(10),
      fc.constantFrom(2 ** 32 - 1, 2 ** 40 - 2, 2 ** 40 - 1),
      fc.maxSafeNat().map((value) => Math.min(value, last)),
      fc.constant(last),
    );
    const ballot = fc.record({ round: wide, replica: fc.nat(REPLICAS - 1), incarnation: wide });
    await fc.assert(
      fc.property(
        ballot,
        ballot,
        fc.nat(REPLICAS - 1),
        entryAt(1),
        fc.boolean(),
        (one, other, proposer, first, old) => {
          const [low, high] = compareBallots(one, other) <= 0 ? [one, other] : [other, one];
          const write = { ...accepted(first, null), promised: high, accepted: low, proposer, expiryMs: first.expiryMs };
          expect(loadPLog(records(slotOf(write, !old)), CONTEXT)).toEqual({
            kind: "ready",
            plog: plog({ promised: high, accepted: low, acceptedEntry: first, acceptedProposer: proposer }),
          });
        },
      ),
    );
  });

  it("never throws and yields nothing out of range, however its header was changed", async () => {
    const change = fc.record({ at: fc.nat(RECORD_HEADER_BYTES - 1), byte: fc.nat(255) });
    await fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 5 }), fc.boolean(), (changes, below) => {
        let one = top;
        let two = base;
        for (const { at, byte } of changes) {
          if (below) two = changed(two, at, byte);
          else one = changed(one, at, byte);
        }
        const outcome = loadPLog(records(two, one), CONTEXT);
        const state = stateOf(KEY, records(two, one), CONTEXT);
        if (outcome.kind === "ready") {
          expect(state).not.toBeNull();
          for (const found of [outcome.plog.promised, outcome.plog.accepted, outcome.plog.chosenBallot]) {
            expect(found.replica).toBeLessThan(REPLICAS);
            expect(Number.isSafeInteger(found.round) && Number.isSafeInteger(found.incarnation)).toBe(true);
          }
        } else if (state === null) {
          expect(outcome.kind).toBe("damaged");
        }
      }),
      { numRuns: 2000 },
    );
  });

  it("gives the same vote from its header as from the whole record (P31)", async () => {
    const standing = fc.record({ learner: fc.boolean(), votesFrom: fc.nat(7), loss: fc.nat(3) });
    const disk = fc.record({ loss: fc.constant(3), lossAll: fc.nat(3), lossOpen: fc.boolean() });
    const places = fc.constantFrom("none", "base", "both", "flagged");
    await fc.assert(
      fc.property(standing, standing, disk, places, (below, above, losses, place) => {
        const context = { ...CONTEXT, ...losses };
        const low = slotOf({ ...learned(BASE), ...below });
        const high = slotOf({ ...accepted(NEXT, BASE), ...above });
        const all = { none: records(), base: records(low), both: records(low, high), flagged: records(flagged(high)) };
        const outcome = loadPLog(all[place], context);
        expect(outcome.kind).toBe("ready");
        if (outcome.kind !== "ready") return;
        const { learner, votesFrom, chosen, loss } = outcome.plog;
        expect(stateOf(KEY, all[place], context)?.votes).toBe(!learner && chosen.position + 1 >= votesFrom);
        expect(loss).toBeGreaterThanOrEqual(losses.lossAll);
      }),
    );
  });
});

it("an outline has the fields of its entry, and changes no voting right (P36)", async () => {
  let outlines = 0;
  const expiry = fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 2 ** 43 }));
  const fields = fc.record({ position: fc.integer({ min: 1, max: 2 ** 40 }), older: fc.nat(900), expiryMs: expiry });
  const property = fc.property(fields, fc.boolean(), fc.nat(3), ({ position, older, expiryMs }, tombstone, ahead) => {
    const version = Math.max(1, position * 256 + 255 - older);
    const value = new Uint8Array(tombstone ? 0 : 3);
    const whole = makeEntry({ position, tombstone, version, expiryMs, leader: 1, coveredFrom: 1, value }, []);
    const slot = { ...slotOf({ ...learned(whole), expiryMs, votesFrom: position + ahead }), value: null };
    expect(heldState(position, slot.header, CONTEXT)?.votes).toBe(ahead <= 1);
    expect(loadPLog(records(slot), CONTEXT).kind).toBe("needs-value");
    const loaded = loadPLog(records(slot), CONTEXT, GENESIS, "outlines");
    if (loaded.kind === "needs-value") return;
    outlines++;
    const { chosen } = loaded.plog;
    expect({ ...chosen }).toMatchObject({ position, tombstone, version, leader: 1, hash: whole.hash });
    expect(chosen.expiryMs).toBe(Math.ceil(expiryMs / 4) * 4);
    expect(() => chosen.bytes).toThrow(/P36/);
  });
  await fc.assert(property, { numRuns: 1000 });
  expect(outlines).toBeGreaterThan(200);
});
