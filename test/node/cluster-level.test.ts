/** Goal: a node reaches the newest level only when all nodes support it at the same time (P35). */
import { expect, it } from "vitest";
import { NEWEST_LEVEL } from "../../src/base/levels.js";
import { ClusterLevel } from "../../src/node/cluster-level.js";
import { ProcessSwitch } from "../../src/sim/process-switch.js";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.js";

const SUPPORTS = { type: "supports", number: NEWEST_LEVEL } as const;

function newLevel(others: readonly string[], replicas = [{ isServing: true, knownLevel: NEWEST_LEVEL }]) {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 });
  const level = new ClusterLevel({
    level: NEWEST_LEVEL,
    clock,
    relay: { send: () => [] },
    others: () => others,
    replicas: () => replicas,
    onReached: () => undefined,
  });
  return { level, wait: () => time.runUntil(time.nowUs + 1e6) };
}

it("waits for a node that has stopped to report, because it may have gone back", () => {
  const { level, wait } = newLevel(["n2", "n3"]);
  level.receive("n2", SUPPORTS);
  wait();
  level.receive("n3", SUPPORTS);
  expect(level.isReached).toBe(false);
  level.receive("n2", SUPPORTS);
  expect(level.isReached).toBe(true);
});

it("lets a spare reach the level only from another node", () => {
  const { level, wait } = newLevel([], []);
  wait();
  expect(level.isReached).toBe(false);
  level.receive("n1", { ...SUPPORTS, type: "has-level" });
  expect(level.isReached).toBe(true);
});

it("assumes an upgrade only with a sign of one", () => {
  const waiting = newLevel(["n2"], [{ isServing: false, knownLevel: NEWEST_LEVEL }]);
  waiting.wait();
  expect(waiting.level.isBelow).toBe(false);
  waiting.level.onOpened({ isServing: true });
  expect(waiting.level.isBelow).toBe(true);
  expect(newLevel(["n2"], [{ isServing: false, knownLevel: 9 }]).level.isBelow).toBe(true);
  const serving = newLevel(["n2"]);
  expect(serving.level.isBelow).toBe(false);
  serving.wait();
  serving.wait();
  expect(serving.level.isBelow).toBe(true);
});
