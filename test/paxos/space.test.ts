// Goal: each state of space arises from the right figures, and gives the right answers (D12, D37).
// Method: tables of reports from a store and from peers.
import { describe, expect, it } from "vitest";
import { Space } from "../../src/paxos/space/space.ts";
import {
  ENOUGH_SPACE,
  type MemoryFigures,
  nextSpace,
  type PeersReport,
  type SpaceLevel,
  type SpaceReport,
  type SpaceState,
  type StoreReport,
  type VotingPeer,
} from "../../src/paxos/space/state.ts";
import { PURPOSE, UNUSED_RESERVE } from "../../src/values/purpose.ts";

const KEPT = 1024;
const MERGE_TICKS = 2000;
const UNIT = 1000;
const KEY_LIMIT = 500 * UNIT;

function store(disk: StoreReport["disk"], kept: number, more: Partial<StoreReport> = {}): StoreReport {
  const limits = { keptBytes: KEPT, mostReserveBytes: 8 * KEPT, mostWindowBytes: Infinity, mergeTicks: MERGE_TICKS };
  const headroomBytes = kept * KEPT;
  return { from: "store", tick: 1, replicas: 3, sharers: 1, limits, disk, headroomBytes, memory: null, ...more };
}

/** The keys of peers have taken the first reserve. */
function fullMemory(unitsAboveLimit: number, more: Partial<MemoryFigures> = {}): Pick<StoreReport, "memory"> {
  const keys = { keyBytes: KEY_LIMIT + unitsAboveLimit * UNIT, keyLimitBytes: KEY_LIMIT, openRanges: Infinity };
  const reserve = { reserveBytes: 0, usedReserve: PURPOSE.removes, leastSpareBytes: UNIT };
  return { memory: { isFull: true, ...keys, ...reserve, ...more } };
}

function peer(space: SpaceLevel, more: Partial<VotingPeer> = {}): VotingPeer {
  return { standing: { space, isBehind: false }, usedReserve: UNUSED_RESERVE, windowBytes: 4096, ...more };
}

function peers(votingPeers: readonly VotingPeer[], more: Partial<PeersReport> = {}): PeersReport {
  return { from: "peers", replicas: 3, votesHere: true, votingPeers, ...more };
}

const ROOMY = peer("enough");
const LACKING = peer("full", { standing: { space: "full", isBehind: true } });
/** One peer is dead. */
const NEEDED = peers([ROOMY]);

function stateAfter(...reports: readonly SpaceReport[]): SpaceState {
  return reports.reduce(nextSpace, ENOUGH_SPACE);
}

/** The questions to which the answer is yes. */
function yes(state: SpaceState, questions: readonly (keyof Space)[]): string {
  const space = new Space(state);
  return questions.filter((question) => space[question] === true).join(" ");
}

describe("the space of a replica", () => {
  const QUESTIONS = [
    ...(["hasEnough", "lacksDisk", "lacksMemory", "awaitsMerge", "savesReserve", "delaysWrites"] as const),
    ...(["mayPropose", "mayAccept", "mayCopy", "mayRepairAll"] as const),
  ];
  const closed = fullMemory(9, { openRanges: 5 });

  it.each([
    ["enough", "untouched", [store("enough", 100)], null, "hasEnough mayPropose mayAccept mayCopy mayRepairAll"],
    [
      "low",
      "open",
      [store("low-on-space", 3.2)],
      null,
      "lacksDisk awaitsMerge delaysWrites mayAccept mayCopy mayRepairAll",
    ],
    ["low", "saved", [store("low-on-space", 2.8)], null, "lacksDisk awaitsMerge savesReserve delaysWrites mayCopy"],
    ["low", "used-up", [NEEDED, store("enough", 0)], null, "lacksDisk awaitsMerge delaysWrites mayCopy"],
    ["full", "open", [NEEDED, store("out-of-space", 0.2)], "own-disk", "lacksDisk delaysWrites mayAccept mayRepairAll"],
    ["full", "saved", [store("out-of-space", 0.2)], "own-disk", "lacksDisk savesReserve delaysWrites"],
    ["full", "used-up", [NEEDED, store("out-of-space", 0)], "own-disk", "lacksDisk delaysWrites"],
    ["no-memory", "open", [store("enough", 100, fullMemory(0))], "own-memory", "lacksMemory mayAccept mayRepairAll"],
    ["no-memory", "open", [store("enough", 100, closed)], "own-memory", "lacksMemory mayAccept"],
    ["no-memory", "saved", [store("enough", 2, fullMemory(0))], "own-memory", "lacksMemory savesReserve"],
    ["full", "saved", [store("out-of-space", 1, closed)], "own-disk", "lacksDisk savesReserve delaysWrites"],
  ])("is %s with its reserve %s (row %#)", (own, reserve, reports, shortage, answers) => {
    const state = stateAfter(...reports);
    expect(state).toMatchObject({ own, reserve });
    expect(new Space(state).shortage).toBe(shortage);
    expect(yes(state, QUESTIONS)).toBe(answers);
  });

  it("is full when merge has freed nothing in time, and waits anew after it had enough", () => {
    const low = (tick: number): StoreReport => store("low-on-space", 4, { tick });
    expect(stateAfter(low(10), low(9 + MERGE_TICKS)).own).toBe("low");
    expect(stateAfter(low(10), low(10 + MERGE_TICKS)).own).toBe("full");
    expect(stateAfter(low(10), store("enough", 100), low(10 + MERGE_TICKS)).own).toBe("low");
  });

  it.each([
    ["enough", 104, 0, 16 * KEPT],
    ["enough", 5, 0, 256],
    ["low-on-space", 4, 0, KEPT],
    ["low-on-space", 2.5, 1, 512],
    ["low-on-space", 1.75, 2, 256],
    ["low-on-space", 1, 3, 0],
    ["out-of-space", 1, 3, 1],
  ] as const)("with a disk that is %s at %d, has used %i parts of its reserve and a window of %i", (...row) => {
    const [disk, headroom, used, ownWindowBytes] = row;
    expect(stateAfter(store(disk, headroom))).toMatchObject({ usedReserve: { disk: used }, ownWindowBytes });
  });

  it("keeps the object of its used reserve while the numbers stay, so that peers get no further report", () => {
    const before = stateAfter(store("low-on-space", 2.4));
    expect(nextSpace(before, store("low-on-space", 2.3)).usedReserve).toBe(before.usedReserve);
  });
});

describe("the space of a group", () => {
  const QUESTIONS = ["mayPropose", "delaysWrites", "isNeeded", "needsLackingPeer"] as const;

  it.each([
    ["enough", "peers-suffice", peers([ROOMY, ROOMY]), null, "mayPropose"],
    ["enough", "needs-this", peers([ROOMY, LACKING]), null, "mayPropose isNeeded"],
    ["enough", "needs-this", peers([], { replicas: 1 }), null, "mayPropose isNeeded"],
    ["enough", "needs-this", peers([LACKING], { votesHere: false }), null, "mayPropose isNeeded"],
    ["low", "needs-this", peers([peer("low"), peer("no-memory")]), null, "delaysWrites isNeeded"],
    ["full", "needs-this", peers([peer("full"), LACKING]), "peers-disk", "delaysWrites isNeeded"],
    ["full", "needs-this", peers([ROOMY, peer("full")], { votesHere: false }), "peers-disk", "delaysWrites isNeeded"],
    ["full", "needs-this", peers([ROOMY, peer("full")], { replicas: 5 }), "peers-disk", "delaysWrites isNeeded"],
    ["no-memory", "needs-this", peers([peer("no-memory"), peer("full")]), "peers-memory", "isNeeded"],
    ["full", "needs-lacking-peer", peers([LACKING]), "peers-disk", "delaysWrites isNeeded needsLackingPeer"],
    [
      "low",
      "needs-lacking-peer",
      peers([peer("low", { standing: { space: "low", isBehind: true } })]),
      null,
      "delaysWrites isNeeded needsLackingPeer",
    ],
    [
      "no-memory",
      "needs-lacking-peer",
      peers([peer("no-memory", { standing: { space: "no-memory", isBehind: true } })]),
      "peers-memory",
      "isNeeded needsLackingPeer",
    ],
  ])("is %s and %s (row %#)", (group, need, report, shortage, answers) => {
    const state = stateAfter(report);
    expect(state).toMatchObject({ group, need });
    expect(new Space(state).shortage).toBe(shortage);
    expect(yes(state, QUESTIONS)).toBe(answers);
  });

  it("names a full disk of the peers before the memory of this replica", () => {
    const state = stateAfter(store("enough", 100, fullMemory(0)), peers([peer("full")]));
    expect(new Space(state).shortage).toBe("peers-disk");
  });

  it("has the window of the best peer with enough space, or else of the best reserve", () => {
    const wide = peer("full", { windowBytes: 8192 });
    expect(stateAfter(peers([ROOMY, wide])).peersWindowBytes).toBe(4096);
    expect(stateAfter(peers([peer("full"), wide])).peersWindowBytes).toBe(8192);
  });

  it("closes the window with the bytes under way, and leaves an entry to the peers if this store takes none", () => {
    const space = new Space(stateAfter(peers([ROOMY, ROOMY]), store("low-on-space", 2.5)));
    space.onProposed(511);
    expect([space.isWindowOpen, space.mayLeaveToPeers]).toEqual([true, true]);
    space.onProposed(1);
    expect([space.isWindowOpen, space.mayLeaveToPeers]).toEqual([false, true]);
    space.onRecounted(4096);
    expect(space.mayLeaveToPeers).toBe(false);
  });
});

describe("the memory for new keys", () => {
  const measured = (units: number, more: Partial<MemoryFigures> = {}): StoreReport =>
    store("enough", 100, fullMemory(units, more));

  it("does not charge the second reserve with keys from before the replica was needed", () => {
    const needed = stateAfter(measured(16), NEEDED, measured(30));
    expect(needed.memory.spareBytes).toBe(13 * UNIT);
    expect(needed.usedReserve.memory).toBe(PURPOSE.tolerated);
    expect(nextSpace(needed, measured(39)).usedReserve.memory).toBe(PURPOSE.consumes);
  });

  it("lets new keys reach the beginning of that reserve at most, until the next measurement", () => {
    const space = new Space(stateAfter(measured(10)));
    expect([22 * UNIT - 1, 1, 1].map((bytes) => space.takeKeyMemory(0, bytes))).toEqual([true, true, false]);
  });

  it("is spent on a closed hash range only while the replica is needed", () => {
    const space = new Space(stateAfter(measured(10, { openRanges: 5 })));
    expect([4, 5].map((range) => space.takesNewKeysIn(range))).toEqual([true, false]);
    expect(space.takeKeyMemory(5, 1)).toBe(false);
    space.onReport(NEEDED);
    expect([13 * UNIT, 1].map((bytes) => space.takeKeyMemory(5, bytes))).toEqual([true, false]);
  });

  it("is divided among the groups of a store", () => {
    const report = { ...measured(0, { reserveBytes: 100 * UNIT }), sharers: 4 };
    expect(stateAfter(report).memory.spareBytes).toBe(25 * UNIT);
  });
});
