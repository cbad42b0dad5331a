// Goal: the work for moves leaves most of a node's time to clients. Method: work that takes virtual time.
import { expect, it } from "vitest";
import type { Clock } from "../../../src/base/clock.js";
import { WorkPace } from "../../../src/replica/moves/work-pace.js";

function start() {
  const time = { us: 1000 };
  const clock: Clock = {
    tick: () => Math.floor(time.us / 1000),
    microseconds: () => time.us,
    wallMs: () => 0,
    defer: () => undefined,
    after: () => ({ cancel: () => undefined }),
  };
  return { time, clock, pace: new WorkPace({ keysPerSecond: 20_000, bytesPerSecond: 2 ** 30 }, clock) };
}

it("divides a long work into steps of about a millisecond, and shorter ones while clients wait", () => {
  const { time, pace } = start();
  const usPerStep = (isLate: boolean): number => {
    let longestUs = 0;
    for (let i = 0; i < 20; i++) {
      pace.beat(i, isLate);
      const beganUs = time.us;
      pace.run((keys) => (time.us += keys));
      if (i > 10) longestUs = Math.max(longestUs, time.us - beganUs);
    }
    return longestUs;
  };
  expect(usPerStep(false)).toBe(512);
  expect(usPerStep(true)).toBe(256);
});

it("rests after each part of a copy for several times as long as it took", () => {
  const { time, pace } = start();
  expect(pace.mayCopy).toBe(true);
  pace.copy(() => (time.us += 2000));
  expect(pace.mayCopy).toBe(false);
  time.us += 7999;
  expect(pace.mayCopy).toBe(false);
  time.us += 1;
  expect(pace.mayCopy).toBe(true);
});
