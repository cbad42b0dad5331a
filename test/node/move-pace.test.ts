// Goal: the steps of moves take a small part of the time, and ranges close only while the nodes are not busy. Method: chosen times.
import { expect, it } from "vitest";
import { MovePace } from "../../src/node/move-pace.js";

it("lets the nodes rest for several times as long as the last step took", () => {
  const pace = new MovePace();
  expect(pace.restMs(0)).toBe(0);
  pace.onStep(30, 100);
  pace.onStep(1, 100);
  expect(pace.restMs(100)).toBe(300);
  expect(pace.restMs(399)).toBe(1);
  expect(pace.restMs(400)).toBe(0);
});

it("waits for a moment at which all nodes answer quickly, and takes what it gets from nodes that never do", () => {
  const pace = new MovePace();
  const triesUntilClosed = (answerMs: number): number => {
    let tries = 1;
    while (!pace.mayClose(answerMs)) tries++;
    return tries;
  };
  expect(triesUntilClosed(1)).toBe(1);
  expect(triesUntilClosed(40)).toBeGreaterThan(10);
  // Slow answers are usual there.
  expect(triesUntilClosed(40)).toBe(1);
  expect(triesUntilClosed(400)).toBeLessThan(40);
});
