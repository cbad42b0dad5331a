/** The mutant of the one rule that a replacement in place needs beyond those for lost disks (P33). */
import { userKey } from "../../../src/base/key.ts";
import { FrameWriter } from "../../../src/codec/frame.ts";
import { Contacts } from "../../../src/mesh/contacts.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import type { NodesMutant } from "./profile.ts";
import { NodesScene } from "./scene.ts";

/**
 * The nodes n1 and n4 alone hold a write. Then n1 loses its disk, and starts with a configuration that names n3, which n4
 * has replaced, and which still runs. No map reaches n1 or n3 over a contact. n1 must wait for n4.
 */
function readAfterLoss(): string | null {
  const scene = new NodesScene(3);
  const key = userKey("k");
  const order = scene.operator.replacementOf(scene.host("n3"));
  scene.isolate("n3");
  scene.operator.give(order, () => undefined);
  scene.until("n4 is a member", () => scene.members.includes(scene.host("n4")));
  scene.untilWhole();
  scene.kill(scene.host("n2"));
  scene.set("n1", key, "v");
  scene.kill(scene.host("n4"));
  scene.wipe(scene.host("n1"));
  const restore = replaced(Contacts.prototype, "onFrame", () => () => undefined);
  scene.network.heal();
  for (const id of ["n1", "n2"]) scene.start(scene.host(id));
  scene.run(5000);
  restore();
  const early = scene.get("n1", key);
  if (early !== "refused") return `while n4 is away, n1 reads: ${early}`;
  scene.startAll();
  scene.untilWhole();
  const late = scene.get("n1", key);
  return late === "v" ? null : `in the end, n1 reads: ${late}`;
}

export const REPLACEMENT_MUTANTS: readonly NodesMutant[] = [
  {
    name: "replacement_without_versions",
    rule: "answers to heartbeats do not name the version of the map",
    scenario: readAfterLoss,
    apply: () =>
      replaced(
        FrameWriter.prototype,
        "control",
        (control) =>
          function (this: FrameWriter, watermark, message) {
            return control.call(
              this,
              watermark,
              message.type === "timed-reply" ? { ...message, mapVersion: 0 } : message,
            );
          },
      ),
  },
];
