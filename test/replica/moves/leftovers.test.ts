// Goal: what an interrupted copy has left on a disk costs no key (M16, D41). Method: the receiving node dies during a copy,
// under the simulator's check of replicas.
import { expect, it, onTestFinished } from "vitest";
import { SLOTS } from "../../../src/base/hash-slot.ts";
import { withPause } from "../../../src/map/move-orders.ts";
import { SlotIndex } from "../../../src/replica/moves/slot-index.ts";
import { checkSlotIndexes } from "../../verification/nodes/everything/index-check.ts";
import {
  importBesideFlush,
  interruptedCopy,
  KEYS,
  liveKeysAt,
} from "../../verification/nodes/everything/interrupted-copy.ts";
import { around } from "../../verification/swarm/mutants/replaced.ts";

it("imports keys beside the deletion of their flushed records", { tags: "slow" }, () => {
  const { replies, violations, counts } = importBesideFlush();
  expect(replies).toEqual(["OK"]);
  expect(violations).toEqual([]);
  expect(counts).toContain("late deletion");
});

it("takes no slots over with a copy that it has deleted", { tags: "slow" }, () => {
  const { scene, world, receiver, violations } = interruptedCopy({ delayTicks: 2500 });
  onTestFinished(() => scene.end());
  const pause = (isPaused: boolean): void =>
    scene.host("n1").process?.opened?.map.change(
      (map) => withPause(map, isPaused),
      () => undefined,
    );
  const untilStage = (stage: string): void => scene.until(stage, () => scene.map.ranges[0]?.stage === stage);
  pause(true);
  untilStage("held");
  // By its stored map the copy goes on, so it can have asked for an index before it learns better.
  const keepsIndex = around(SlotIndex, "step", (step, all, index) => {
    index.has({ first: 0, last: SLOTS - 1 });
    step(...all);
  });
  scene.start(receiver);
  scene.until("n3 knows the map", () => receiver.process?.opened?.map.map.version === scene.map.version);
  onTestFinished(keepsIndex());
  for (const apply of checkSlotIndexes(world)) onTestFinished(apply());
  scene.run(3000);
  expect(liveKeysAt(receiver)).toBeLessThan(KEYS.length);
  pause(false);
  untilStage("copy");
  receiver.process?.events.close();
  untilStage("take");
  scene.run(5);
  receiver.process?.events.open();
  scene.run(3000);
  expect(violations).toEqual([]);
  expect(liveKeysAt(receiver)).toBeGreaterThanOrEqual(KEYS.length);
});
