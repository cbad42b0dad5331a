// Goal: no call has a cliff, and none becomes dearer unnoticed. Method: a sample of the lines of `npm run sweep`.
import { expect, it } from "vitest";
import { PlogDatabase } from "../../src/api/database.ts";
import { KeyCalls } from "../../src/api/calls/key-calls.ts";
import { NodeHash } from "../../src/api/calls/structures/hash.ts";
import { NodeList } from "../../src/api/calls/structures/list.ts";
import { NodeSet } from "../../src/api/calls/structures/set.ts";
import { NodeSortedSet } from "../../src/api/calls/structures/sorted-set.ts";
import { NodeStream } from "../../src/api/calls/structures/stream.ts";
import { Logs } from "../../src/api/logs/logs.ts";
import { DEFAULT_COMMITS, SHARED_ROUND } from "../../src/executor/tuning.ts";
import { cliffsOf } from "./cliffs.ts";
import { causeOf } from "./known-cliffs.ts";
import { LIBRARY_LOADS } from "./library-loads.ts";
import { AXES, LINES } from "./lines.ts";
import { productIn } from "./product.ts";
import { readRecord } from "./record.ts";
import { sweepLine } from "./sweep.ts";

const SAMPLE =
  /^(batch\+counter 6-hdd parts|deletePrefix\S* 6-hdd cold|MSET \S+ (callers|names)|MULTI 6-hdd hot|set \S+ \w+|hash\.set \S+ \w+|getMany 6-hdd cold|transaction 6-hdd names)$/;

it.each(LINES.filter(({ name }) => SAMPLE.test(name)))(
  "$name has no new cliff, and costs what is recorded",
  { tags: "slow" },
  async (line) => {
    const { newCliffs, dearer } = await sweepLine(productIn(), line, readRecord());
    expect(newCliffs).toEqual([]);
    expect(dearer, "if that is intended: npm run sweep -- --record").toEqual([]);
  },
);

it("the record has each line", () => {
  const sizes = [...readRecord()].map(([name, points]) => [name, [...points.keys()]]);
  expect(sizes).toEqual(LINES.map(({ name, axis }) => [name, axis.sizes]));
});

it("the recorded counts have only known cliffs", () => {
  const recorded = readRecord();
  const cliffs = LINES.flatMap((line) => {
    const points = [...(recorded.get(line.name)?.values() ?? [])].map((counts) => ({ counts, failure: null }));
    return cliffsOf(line, points);
  });
  expect(cliffs.filter((cliff) => causeOf(cliff) === undefined)).toEqual([]);
});

it("each call of the library has a load", () => {
  const owners = [
    ["", [PlogDatabase, KeyCalls]],
    ["hash.", [NodeHash]],
    ["list.", [NodeList]],
    ["memberSet.", [NodeSet]],
    ["sortedSet.", [NodeSortedSet]],
    ["stream.", [NodeStream]],
    ["logs.", [Logs]],
  ] as const;
  const calls = owners.flatMap(([prefix, classes]) =>
    classes.flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype)).map((name) => prefix + name),
  );
  const loaded = new Set(Object.keys(LIBRARY_LOADS).flatMap((name) => [name.split("+")[0], name.split(".")[0]]));
  const sources = Object.values(LIBRARY_LOADS).map((load) => ("call" in load ? String(load.call) : ""));
  const isStepOfLoad = (call: string): boolean =>
    /^(stream|logs)\./.test(call) && sources.some((source) => source.includes(`${call}(`));
  const missing = calls.filter(
    (call) => !loaded.has(call) && !isStepOfLoad(call) && !/constructor|scanStep/.test(call),
  );
  // These use no key, or only combine other calls.
  expect(missing).toEqual(["ready", "failed", "now", "status", "close", "logs.stateMachine"]);
});

it("the lines have points on both sides of the executor's thresholds", () => {
  const { batchKeys, sharedKeys, largeKeys, checkedKeys, recordBytes, stagedBytes } = DEFAULT_COMMITS;
  const isCrossed = (sizes: readonly number[], factor: number) => (threshold: number) =>
    factor * Math.min(...sizes) < threshold && threshold < factor * Math.max(...sizes);
  const ofKeys = [batchKeys, sharedKeys, largeKeys, checkedKeys, SHARED_ROUND.keys, SHARED_ROUND.keysAcrossGroups];
  expect(ofKeys.every(isCrossed(AXES.keys.sizes, 1))).toBe(true);
  expect([stagedBytes, SHARED_ROUND.bytes].every(isCrossed(AXES.bytes.sizes, 1))).toBe(true);
  expect(isCrossed(AXES.names.sizes, AXES.names.shapeAt(0).keys)(recordBytes)).toBe(true);
});
