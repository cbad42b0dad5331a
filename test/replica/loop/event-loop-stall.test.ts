// Goal: requests that arrived during an event-loop stall are treated as old, and later ones are not. Method: rows of
// ticks.
import { describe, expect, it } from "vitest";
import { SystemClock } from "../../../src/node/system-clock.ts";
import { EventLoopStall } from "../../../src/replica/loop/event-loop-stall.ts";
import { loadAddon } from "../../../src/storage/native/addon.ts";

describe("the estimated age of a request", () => {
  it("is the length of the last stall for 100 ms, then zero", () => {
    const stall = new EventLoopStall(1000);
    expect([1004, 1008, 1020].map((tick) => stall.at(tick))).toEqual([0, 0, 0]);
    expect(stall.at(61_020)).toBe(60_000);
    const after = Array.from({ length: 30 }, (_, i) => stall.at(61_024 + 4 * i));
    expect(after.slice(0, 24).every((ticks) => ticks === 60_000)).toBe(true);
    expect(after.slice(25)).toEqual([0, 0, 0, 0, 0]);
  });

  // On a machine that ran the process only every 150 ms, a resumed node started writes whose clients had given up.
  it("holds longer while the loop stays slow, for a limited number of rounds", () => {
    const stall = new EventLoopStall(0);
    expect(stall.at(60_000)).toBe(60_000);
    const rounds = Array.from({ length: 12 }, (_, i) => stall.at(60_150 + 150 * i));
    expect(rounds.slice(0, 8)).toEqual(new Array<number>(8).fill(60_000));
    expect(rounds.slice(9)).toEqual([150, 150, 150]);
  });

  it("is that of the longer stall when a short one follows", () => {
    const stall = new EventLoopStall(0);
    stall.at(5000);
    expect(stall.at(5020)).toBe(5000);
    for (let tick = 5024; tick < 5108; tick += 4) expect(stall.at(tick)).toBe(5000);
    expect(stall.at(5112)).toBe(20);
    for (let tick = 5116; tick < 5200; tick += 4) stall.at(tick);
    expect(stall.at(5200)).toBe(0);
  });

  it("does not change when it is read repeatedly within one tick", () => {
    const stall = new EventLoopStall(0);
    stall.at(100);
    for (let i = 0; i < 1000; i++) expect(stall.at(100)).toBe(100);
  });
});

it("the system's clock includes the time during which the machine is suspended", () => {
  // Node's clock stops then, so it can only be behind this one.
  const before = Number(process.hrtime.bigint()) / 1000;
  const elapsed = loadAddon().elapsedMicroseconds();
  expect(elapsed).toBeGreaterThanOrEqual(Math.floor(before));
  const clock = new SystemClock();
  const passed = clock.microseconds();
  expect(passed).toBeGreaterThanOrEqual(0);
  expect(passed).toBeLessThanOrEqual(loadAddon().elapsedMicroseconds() - elapsed);
});
