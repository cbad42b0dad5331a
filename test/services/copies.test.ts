// Goal: only a node with all its keys counts as a copy, each gap has a way out, and a new store is large enough. Method: the
// functions, with reports of nodes that do not exist.
import { expect, it } from "vitest";
import { firstMap } from "../../src/map/index.ts";
import { type CopyReport, gapOf, gapsAmong, withWayOut } from "../../src/services/monitoring/copies.ts";
import { bytesNeededFor } from "../../src/services/orders/store-needs.ts";
import { BEHIND, COMPLETE, LACKING } from "../support/complete-copy.ts";

it.each<[string, CopyReport | undefined, string]>([
  ["does not answer", undefined, "Start n2"],
  ["recovers", { ...COMPLETE, state: "loading" }, "Start n2"],
  ["was made a learner", { ...COMPLETE, mode: "learner-by-order" }, "plogdb cluster learner n2 off"],
  ["has lost its disk", { ...COMPLETE, mode: "learner" }, "accept-loss"],
  ["restores keys", { ...COMPLETE, loss: { open: false, restoring: true } }, "plogdb erase"],
  ["has damaged keys", { ...COMPLETE, corruptKeys: 1 }, "plogdb erase"],
  ["had no space", LACKING, "Give n2 more space"],
  ["catches up", BEHIND, "plogdb cluster wait"],
  ["imports slots", { ...COMPLETE, catchUp: { ...COMPLETE.catchUp, lacksSlots: true } }, "plogdb cluster wait"],
])("a node that %s is no complete copy", (_, report, wayOut) => {
  const gap = gapOf("n2", report);
  expect(gap && withWayOut(gap, "n3")).toContain(wayOut);
});

it("ignores the node that leaves, and names a lasting gap first", () => {
  const reports = new Map(Object.entries({ n1: BEHIND, n2: LACKING, n4: COMPLETE }));
  expect(gapsAmong(["n1", "n2", "n3", "n4"], reports, "n3").map(({ node }) => node)).toEqual(["n2", "n1"]);
});

it.each([
  ["leaves space for merge", 30, 40],
  ["need not be larger than the others", 90, 95],
])("a new store %s", (_, liveBytes, needed) => {
  const members = ["n1", "n2", "n3"];
  const map = firstMap({ groups: [{ number: 0, space: 0, members, first: 0, last: 16_383 }], digest: 0 });
  const space = {
    liveBytes,
    usedBytes: 99,
    capacityBytes: 100,
    allocatedBytes: 100,
    limitBytes: 100,
    level: "soft",
    secondsToFull: null,
  };
  expect(bytesNeededFor("n3", map, new Map([["n1", { ...COMPLETE, space }]]))).toBeCloseTo(needed);
});

it.each<[string, CopyReport | undefined, number]>([
  ["its own keys", COMPLETE, 40],
  ["no more than its neighbours have, if it is dead", undefined, 95],
  ["no more than its neighbours have, if it lacks keys", LACKING, 95],
])("a node with twice the slots of its neighbours needs space for %s", (_, own, needed) => {
  const groups = [
    { number: 0, space: 0, members: ["n1", "n2", "n3"], first: 0, last: 8191 },
    { number: 1, space: 1, members: ["n3", "n4", "n5"], first: 8192, last: 16_383 },
  ];
  const space = {
    usedBytes: 99,
    capacityBytes: 100,
    allocatedBytes: 100,
    limitBytes: 100,
    level: "soft",
    secondsToFull: null,
  };
  const reports = new Map([["n1", { ...COMPLETE, space: { ...space, liveBytes: 60 } }]]);
  if (own !== undefined) reports.set("n3", { ...own, space: { ...space, liveBytes: 30 } });
  expect(bytesNeededFor("n3", firstMap({ groups, digest: 0 }), reports)).toBeCloseTo(needed);
});
