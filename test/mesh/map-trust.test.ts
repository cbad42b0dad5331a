// Goal: a node follows the map of its own cluster, and never deletes data on the word of a node that it does not know (M14).
import { expect, it } from "vitest";
import { judgeMap, type MapStanding } from "../../src/mesh/map-trust.ts";

const MEMBER: MapStanding = {
  lineage: undefined,
  isSpare: false,
  sender: "unknown",
  hasVoted: false,
  isCutOff: false,
  isBlank: false,
  isConfirmed: false,
};

it.each([
  ["a spare", "a", { isSpare: true }, "follow"],
  ["the same lineage", "a", { lineage: "a" }, "follow"],
  ["another lineage", "b", { lineage: "a", sender: "known", isCutOff: true }, "ignore"],
  ["no lineage after slots have moved", undefined, { lineage: "a" }, "ignore"],
  ["a known sender", "a", { sender: "known" }, "follow"],
  ["an unknown sender of a map that this node has voted for", "a", { hasVoted: true }, "follow"],
  ["only a known name, at a node with a majority", "a", { sender: "named" }, "ignore"],
  ["only a known name, at a node that is cut off", "a", { sender: "named", isCutOff: true }, "follow"],
  ["an unknown sender, at an empty node", "a", { isBlank: true }, "follow"],
  ["an unknown sender, at a confirmed disk", "a", { isConfirmed: true, isCutOff: true }, "ignore"],
  ["an unknown sender, at a disk that may be old", "a", { isCutOff: true }, "suspend"],
  ["a replacement, at a node with a majority", undefined, {}, "suspend"],
  ["a replacement, at a node that is cut off", undefined, { isCutOff: true }, "follow"],
] as const)("%s", (_case, lineage, standing, verdict) => {
  expect(judgeMap(lineage === undefined ? {} : { lineage }, { ...MEMBER, ...standing })).toBe(verdict);
});
