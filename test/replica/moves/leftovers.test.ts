// Goal: what an interrupted copy has left on a disk costs no key (M16, D41). Method: the receiving node dies during a copy,
// under the simulator's check of replicas.
import { expect, it, onTestFinished } from "vitest";
import { SLOTS } from "../../../src/base/hash-slot.js";
import { type Key, userKey } from "../../../src/base/key.js";
import { Random } from "../../../src/base/random.js";
import { type Sizes, USUAL_SIZES } from "../../../src/base/sizes.js";
import { withPause } from "../../../src/map/move-orders.js";
import { CLASS_LIVE } from "../../../src/codec/record.js";
import { OldRecords } from "../../../src/replica/flush/old-records.js";
import { ImportWriter } from "../../../src/replica/moves/import-writer.js";
import { SlotCopy } from "../../../src/replica/moves/slot-copy.js";
import { SlotIndex } from "../../../src/replica/moves/slot-index.js";
import { memoryMedium } from "../../../src/sim/memory-medium.js";
import type { Host } from "../../../src/sim/nodes.js";
import { attachServers } from "../../verification/nodes/connections/server.js";
import { checkSlotIndexes } from "../../verification/nodes/everything/index-check.js";
import { checkedMedium } from "../../verification/nodes/replicas/checked-medium.js";
import { NodesScene } from "../../verification/nodes/scene.js";
import { around } from "../../verification/swarm/mutants/replaced.js";

const KEYS: readonly Key[] = Array.from({ length: 100 }, (_, at) => userKey(`key:${at}`));

const liveKeysAt = ({ process }: Host): number => process?.store?.stats().keysByClass[CLASS_LIVE] ?? 0;

/** One node grows to three. The third has died with a copy of all keys, before their slots have moved. */
function interruptedCopy(sizes: Partial<Sizes>) {
  const violations: string[] = [];
  const counts: string[] = [];
  const world = {
    get cluster() {
      return scene;
    },
    report: (_checker: string, text: string) => violations.push(text),
    count: (name: string) => counts.push(name),
    random: new Random(1),
    mayHaveLost: () => false,
    onCopied: () => undefined,
  };
  const scene: NodesScene = new NodesScene(1, {
    medium: checkedMedium(memoryMedium(), world),
    tuning: { slotsPerMove: SLOTS, sizes: { ...USUAL_SIZES, ...sizes } },
  });
  onTestFinished(() => scene.end());
  for (const key of KEYS) scene.set("n1", key, "old");
  scene.operator.carryOut(["grow"]);
  const receiver = scene.host("n3");
  scene.until("n3 has a copy", () => liveKeysAt(receiver) >= KEYS.length);
  scene.kill(receiver);
  return { scene, world, receiver, violations, counts };
}

it("imports keys beside the deletion of their flushed records", { tags: "slow" }, () => {
  const { scene, receiver, violations, counts } = interruptedCopy({ stepKeys: 2 });
  scene.until("the slots have moved", () => scene.operator.waitsFor === null);
  const replies: unknown[] = [];
  attachServers(scene, new Random(1))[0]?.talk([[["FLUSHDB"]]], (all) => replies.push(...all));
  scene.until("the flush ends", () => replies.length > 0);
  for (const key of KEYS) scene.set("n1", key, "new");
  // With late lists, it has found slots empty before their keys come. Then it writes these without a load.
  const lateLists = around(SlotCopy, "onKeys", (onKeys, all) => void scene.time.after(30_000, () => onKeys(...all)));
  // The walk over the flushed names reaches each of these keys while its new record is on the way to the disk.
  let walkOver: (keys: readonly Key[]) => void = () => undefined;
  const flushed = around(OldRecords, "onHorizon", (onHorizon, [database, inMemory]) => {
    walkOver = (keys) => onHorizon(database, keys);
    onHorizon(database, inMemory);
  });
  const written = around(ImportWriter, "write", (write, all) => {
    const isWritten = write(...all);
    walkOver(all[0].map(({ key }) => key));
    return isWritten;
  });
  for (const apply of [lateLists, flushed, written]) onTestFinished(apply());
  receiver.slowness = 100;
  scene.start(receiver);
  scene.run(4000);
  expect(replies).toEqual(["OK"]);
  expect(violations).toEqual([]);
  expect(counts).toContain("late deletion");
  expect(liveKeysAt(receiver)).toBeGreaterThanOrEqual(KEYS.length);
});

it("takes no slots over with a copy that it has deleted", { tags: "slow" }, () => {
  const { scene, world, receiver, violations } = interruptedCopy({ delayTicks: 2500 });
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
