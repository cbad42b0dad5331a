/**
 * Goal: a minority of wrong clocks changes no deadline, and a time that is in doubt deletes nothing (P25). Method: one
 * node's view, with clocks that the test sets.
 */
import { beforeEach, describe, expect, it } from "vitest";
import type { Clock, TimerHandle } from "../../src/base/clock.ts";
import { ClusterTime } from "../../src/replica/common/cluster-time.ts";

const START_MS = 1_700_000_000_000;
const HOUR_MS = 3_600_000;

/** `pass` advances the true time. The node's own clock can be off. */
class SetClock implements Clock {
  trueMs = START_MS;
  offMs = 0;

  tick(): number {
    return Math.floor(this.microseconds() / 1000) + 1;
  }
  microseconds(): number {
    return (this.trueMs - START_MS) * 1000;
  }
  wallMs(): number {
    return this.trueMs + this.offMs;
  }
  defer(): void {
    throw new Error("not used here");
  }
  after(): TimerHandle {
    throw new Error("not used here");
  }
}

let clock = new SetClock();
let reports: string[] = [];
let time = new ClusterTime(clock, "n1", () => undefined);

/** The peer's clock is off by `offMs`, and its answer takes 2 ms. */
function hear(nodeId: string, offMs: number, roundTripMs = 2): void {
  const sentUs = clock.microseconds();
  clock.trueMs += roundTripMs;
  time.onClock(nodeId, clock.trueMs - roundTripMs / 2 + offMs, sentUs);
}

/** By how much both bounds of the time are off. */
function off(): readonly [earliest: number, latest: number] {
  return [time.earliestMs() - clock.trueMs, time.latestMs() - clock.trueMs];
}

/** Longer than the time after which a node accepts a step of the clocks. */
function pass(ms = 4000): void {
  time.earliestMs();
  clock.trueMs += ms;
}

beforeEach(() => {
  clock = new SetClock();
  reports = [];
  time = new ClusterTime(clock, "n1", (text) => reports.push(text));
});

describe("the time of three nodes", () => {
  beforeEach(() => {
    time.addPeers(["n1", "n2", "n3"]);
  });

  it.each([HOUR_MS, -HOUR_MS, 1e12, -1e12])("does not follow one clock that is off by %d ms", (offMs) => {
    hear("n2", 0);
    hear("n3", offMs);
    expect(off()).toEqual([0, 0]);
    clock.offMs = offMs;
    hear("n3", 0);
    pass();
    expect(off()).toEqual([0, 0]);
  });

  it("does not follow a clock that jumps, and each jump is reported once", () => {
    hear("n2", 0);
    for (const offMs of [0, 5000, 0, -5000]) {
      hear("n3", offMs);
      time.judge();
      time.judge();
      expect(off()).toEqual([0, 0]);
    }
    expect(reports).toEqual([
      expect.stringMatching(/^the clock of n3 is 5\.0 s ahead of most others/),
      "the clock of n3 agrees with the others again",
      expect.stringMatching(/^the clock of n3 is 5\.0 s behind most others/),
    ]);
  });

  it("is unknown until a majority has answered: nothing expires, and no deadline is counted", () => {
    expect(time.earliestMs()).toBe(0);
    expect(time.now().refusal).toContain("has not reached a majority");
    hear("n2", 0);
    expect(off()).toEqual([0, 0]);
    expect(time.now().refusal).toBeNull();
  });

  it("is an interval while the third clock is unknown, so that values are kept longer", () => {
    hear("n2", 20_000);
    expect(off()).toEqual([0, 20_000]);
    time.judge();
    expect(reports).toEqual([expect.stringMatching(/differ by 20\.0 s, and too few are reachable/)]);
    hear("n3", 0);
    expect(off()).toEqual([0, 0]);
  });

  it("counts no deadline while two clocks disagree widely and the third is unknown", () => {
    hear("n2", HOUR_MS);
    expect(time.now().refusal).toContain("differ by 3600.0 s");
    hear("n3", 0);
    expect(time.now().refusal).toBeNull();
  });

  it("follows a step of all clocks, and changes its safe bound first", () => {
    hear("n2", 0);
    hear("n3", 0);
    clock.offMs = HOUR_MS;
    hear("n2", HOUR_MS);
    hear("n3", HOUR_MS);
    expect(off()).toEqual([0, HOUR_MS]);
    expect(time.now().refusal).toBeNull();
    pass();
    expect(off()).toEqual([HOUR_MS, HOUR_MS]);
    clock.offMs = 0;
    hear("n2", 0);
    hear("n3", 0);
    expect(off()).toEqual([0, HOUR_MS]);
    pass();
    expect(off()).toEqual([0, 0]);
  });

  it("is an interval that covers the error of a slow answer", () => {
    hear("n2", 0, 1000);
    const [earliest, latest] = off();
    expect(earliest).toBeLessThanOrEqual(-490);
    expect(latest).toBeGreaterThanOrEqual(490);
    hear("n3", 0);
    expect(off()).toEqual([0, 0]);
  });

  it("keeps a good measurement when a slow answer is less precise", () => {
    hear("n2", 300);
    hear("n3", 300);
    hear("n2", 0, 1000);
    expect(off()).toEqual([300, 300]);
  });
});

it("of a single node is that of its own clock", () => {
  time.addPeers(["n1"]);
  clock.offMs = 77;
  pass();
  expect(off()).toEqual([77, 77]);
});

it("of five nodes does not follow two wrong clocks", () => {
  time.addPeers(["n1", "n2", "n3", "n4", "n5"]);
  clock.offMs = HOUR_MS;
  for (const [nodeId, offMs] of [
    ["n2", HOUR_MS],
    ["n3", 0],
    ["n4", 0],
    ["n5", 0],
  ] as const)
    hear(nodeId, offMs);
  pass();
  expect(off()).toEqual([0, 0]);
});

it("of six nodes in groups does not follow two wrong clocks, early or late", () => {
  time.addPeers(["n1", "n2", "n3", "n4"]);
  time.addPeers(["n1", "n5", "n6"]);
  for (const [nodeId, offMs] of [
    ["n2", HOUR_MS],
    ["n3", -HOUR_MS],
    ["n4", 0],
    ["n5", 0],
    ["n6", 0],
  ] as const)
    hear(nodeId, offMs);
  pass();
  expect(off()).toEqual([0, 0]);
});

describe("a time that was promised to have passed (L10)", () => {
  beforeEach(() => time.addPeers(["n1", "n2", "n3"]));

  it("holds while the time is unknown or in doubt", () => {
    time.holdFrom(START_MS);
    expect(time.earliestMs()).toBe(START_MS);
    hear("n2", -HOUR_MS);
    expect(time.earliestMs()).toBe(START_MS);
  });

  it("holds when the own clock was set back, as soon as a right one is known", () => {
    clock.offMs = -HOUR_MS;
    time.holdFrom(START_MS);
    expect(time.earliestMs()).toBe(0);
    hear("n2", 0);
    expect(time.earliestMs()).toBe(START_MS);
  });

  it("holds by one right clock among six nodes, while most clocks are unknown", () => {
    time.addPeers(["n4", "n5", "n6"]);
    clock.offMs = -HOUR_MS;
    time.holdFrom(START_MS);
    hear("n2", 0);
    expect(time.isKnown).toBe(false);
    expect(time.earliestMs()).toBe(START_MS);
  });

  it("ends no new value early beside clocks that are a little behind", () => {
    hear("n2", 0);
    hear("n3", 0);
    time.holdFrom(clock.trueMs + 300);
    expect(off()).toEqual([300, 300]);
  });

  it("is given up if it came from clocks that were ahead", () => {
    time.holdFrom(START_MS + HOUR_MS);
    expect(time.earliestMs()).toBe(0);
    hear("n2", 0);
    hear("n3", 0);
    expect(off()).toEqual([0, 0]);
    expect(time.heldMs).toBe(0);
  });
});
