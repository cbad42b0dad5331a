/** Scripted scenes in which the receiving node dies during a copy, under the simulator's check of replicas (M16, D41). */
import { SLOTS } from "../../../../src/base/hash-slot.ts";
import { type Key, userKey } from "../../../../src/base/key.ts";
import { Random } from "../../../../src/base/random.ts";
import { type Sizes, USUAL_SIZES } from "../../../../src/base/sizes.ts";
import { CLASS_LIVE } from "../../../../src/codec/record.ts";
import { OldRecords } from "../../../../src/replica/flush/old-records.ts";
import { ImportWriter } from "../../../../src/replica/moves/import-writer.ts";
import { SlotCopy } from "../../../../src/replica/moves/slot-copy.ts";
import { memoryMedium } from "../../../../src/sim/memory-medium.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import { all, around } from "../../swarm/mutants/replaced.ts";
import { attachServers } from "../connections/server.ts";
import { checkedMedium } from "../replicas/checked-medium.ts";
import { inStore } from "../replicas/records.ts";
import { NodesScene } from "../scene.ts";

export const KEYS: readonly Key[] = Array.from({ length: 100 }, (_, at) => userKey(`key:${at}`));

export const liveKeysAt = ({ process }: Host): number => process?.store?.stats().keysByClass[CLASS_LIVE] ?? 0;

/** One node grows to three. The third has died with a copy of all keys, before their slots have moved. The caller ends the scene. */
export function interruptedCopy(sizes: Partial<Sizes>) {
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
    diesBehind: () => false,
  };
  const scene: NodesScene = new NodesScene(1, {
    medium: checkedMedium(memoryMedium(), world),
    tuning: { slotsPerMove: SLOTS, sizes: { ...USUAL_SIZES, ...sizes } },
  });
  for (const key of KEYS) scene.set("n1", key, "old");
  scene.operator.carryOut(["grow"]);
  const receiver = scene.host("n3");
  scene.until("n3 has a copy", () => liveKeysAt(receiver) >= KEYS.length);
  scene.kill(receiver);
  return { scene, world, receiver, violations, counts };
}

/** The walk over the flushed names reaches each imported key while its new record is on the way to the disk. */
function walkMeetsImports(scene: NodesScene): () => void {
  let walkOver: (keys: readonly Key[]) => void = () => undefined;
  return all(
    // With late lists, the receiver has found slots empty before their keys come. Then it writes these without a load.
    around(SlotCopy, "onKeys", (onKeys, given) => void scene.time.after(30_000, () => onKeys(...given))),
    around(OldRecords, "onHorizon", (onHorizon, [database, inMemory]) => {
      walkOver = (keys) => onHorizon(database, keys);
      onHorizon(database, inMemory);
    }),
    around(ImportWriter, "write", (write, given) => {
      const refused = write(...given);
      walkOver(given[0].map(({ key }) => key));
      return refused;
    }),
  )();
}

/** The keys are flushed and written again while the receiver is dead. It then imports them beside the deletion of its copy. */
export function importBesideFlush() {
  const { scene, receiver, violations, counts } = interruptedCopy({ stepKeys: 2 });
  const replies: unknown[] = [];
  let restore = (): void => undefined;
  try {
    scene.until("the slots have moved", () => scene.operator.waitsFor === null);
    attachServers(scene, new Random(1))[0]?.talk([[["FLUSHDB"]]], (given) => replies.push(...given));
    scene.until("the flush ends", () => replies.length > 0);
    for (const key of KEYS) scene.set("n1", key, "new");
    restore = walkMeetsImports(scene);
    receiver.slowness = 100;
    scene.start(receiver);
    scene.run(4000);
    const namespace = scene.map.ranges[0]?.group ?? 0;
    const lacking = KEYS.filter((key) => (receiver.process?.store?.newest(inStore(namespace, key)) ?? null) === null);
    return { replies, counts, violations: [...violations, ...lacking.map((key) => `n3 lacks ${key}`)] };
  } finally {
    restore();
    scene.end();
  }
}
