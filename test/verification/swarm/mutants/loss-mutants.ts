/**
 * Mutants of P31: how a replica gets its votes back after it lost its disk. A schedule that harms such a mutant is rare,
 * so a scripted scenario catches each.
 */
import type { RepairTuning } from "../../../../src/replica/common/options.ts";
import type { ClusterTamper } from "../../group/cluster.ts";
import { Scene, sceneKey, set } from "./scene.ts";
import type { ClusterMutant } from "./mutants.ts";
import { rewritingLists, rewritten } from "./tampered-frames.ts";

/** Replica 0 is down after the first loss, or loses its disk too: after the first loss was repaired, or before. */
type Then = "down" | "lost later" | "lost at once";

const REPAIR_MS = 5000;

/**
 * Replicas 0 and 1 hold an acknowledged value, and neither has recorded that it is chosen. Replica 2 has the value before
 * it. Then replica 1 loses its disk, and `then` happens to replica 0. What is left does not show the acknowledged value,
 * so no replica may answer. Returns a problem, or null.
 */
export function loseAcknowledged(
  then: Then,
  tamper: ClusterTamper = {},
  repair: Partial<RepairTuning> = {},
): string | null {
  let isHeld = false;
  const frames: ClusterTamper["frames"] = {
    onFrame: (network, from, to, payload) => {
      const kept = rewritten(payload, (message) => {
        const decides = message.type === "prepare" || message.type === "accept";
        return message.type === "chosen" || (isHeld && decides) ? null : message;
      });
      return tamper.frames?.onFrame?.(network, from, to, kept) ?? [kept];
    },
  };
  const scene = new Scene(1, {}, repair, { ...tamper, frames });
  const { cluster } = scene;
  const key = sceneKey("key");

  scene.write(0, key, set("old"));
  cluster.run(100);
  scene.isolate(2, true, [0]);
  scene.write(0, key, set("acknowledged"));
  isHeld = true; // nobody decides the open position again, so that only the poll can tell of it
  cluster.kill(0, "silent");
  scene.loseDisk(1);
  if (then !== "lost at once") {
    cluster.start(0);
    cluster.time.runUntil(cluster.time.nowUs + REPAIR_MS * 1000, () => cluster.node(1)?.stats().mode === "voter");
    cluster.kill(0);
  }
  if (then !== "down") scene.loseDisk(0);
  scene.isolate(2, false, [0]);
  cluster.run(REPAIR_MS);
  isHeld = false;
  const found = scene.read(2, key);
  return found === "no answer"
    ? (scene.problems[0] ?? null)
    : `an acknowledged value is lost, and a read returns ${found}`;
}

export const LOSS_MUTANTS: readonly ClusterMutant[] = [
  {
    name: "cluster_poll_chosen_only",
    rule: "P31",
    needs: [],
    scenario: (tamper) => loseAcknowledged("down", tamper),
    make: () => ({ frames: rewritingLists((state) => ({ ...state, top: state.chosenPosition, acceptedHash: 0 })) }),
  },
  {
    name: "cluster_poll_majority",
    rule: "P31",
    needs: [],
    scenario: (tamper) => loseAcknowledged("down", tamper),
    make: () => ({ frames: rewritingLists((state, from) => (from === 0 ? null : state)) }),
  },
  {
    name: "cluster_learners_are_asked",
    rule: "P31",
    needs: [],
    scenario: (tamper) => loseAcknowledged("lost at once", tamper),
    make: () => ({ frames: rewritingLists((state) => ({ ...state, votes: true }), true) }),
  },
  {
    // A replica that votes only from a later position on answers the poll after a second loss like any voter.
    name: "cluster_second_loss",
    rule: "P31",
    needs: [],
    scenario: (tamper) => loseAcknowledged("lost later", tamper),
    make: () => ({ frames: rewritingLists((state) => ({ ...state, votes: true })) }),
  },
];
