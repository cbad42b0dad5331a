/**
 * Goal: machines are replaced while clients continue, and nothing acknowledged is lost, even if a replaced machine runs on
 * (P33). Method: whole clusters of real nodes on virtual time: random walks, and the one scenario that needs a rule of its own.
 */
import { describe, expect, it } from "vitest";
import { joinPieces } from "../../../src/base/cursor.js";
import { userKey } from "../../../src/base/key.js";
import { FrameWriter, readFrame } from "../../../src/codec/frame.js";
import type { ClusterTamper } from "../group/cluster.js";
import { read, set, textOf, write } from "../../replica/harness.js";
import { IGNORED } from "../ignored-frames.js";
import { ReplacementWalk, walkReplacements } from "./walk.js";

const SEEDS = 8;

describe("replaced machines", () => {
  it(`lose nothing and contradict nobody, in ${SEEDS} random walks`, { tags: "slow" }, () => {
    const counts: Record<string, number> = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const result = walkReplacements({ seed });
      expect(result.violations, `seed ${seed}`).toEqual([]);
      for (const [name, count] of Object.entries(result.counts)) counts[name] = (counts[name] ?? 0) + count;
    }
    expect(counts["replace"]).toBeGreaterThan(SEEDS);
    expect(counts["wipe"]).toBeGreaterThan(SEEDS / 4);
    expect(counts["operations"]).toBeGreaterThan(SEEDS * 1000);
  });
});

/** No answer to a heartbeat names the version of the sender's map. */
const WITHOUT_VERSIONS: ClusterTamper = {
  frames: {
    onFrame: (_network, _from, _to, payload) => {
      let frame: Uint8Array = payload.slice();
      readFrame(payload, 256, {
        ...IGNORED,
        onControl: (message) => {
          if (message.type === "timed-reply")
            frame = joinPieces([new FrameWriter().control(0, { ...message, mapVersion: 0 })]);
        },
      });
      return [frame];
    },
  },
};

/**
 * The nodes n1 and n4 alone hold a write. Then n1 loses its disk, and starts with a configuration that names n3, which n4 has
 * replaced, and which still runs. Returns what n1 reads while n4 is away, and afterwards.
 */
function readAfterLoss(tamper?: ClusterTamper): readonly (string | null)[] {
  const walk = new ReplacementWalk({ seed: 1, ...(tamper === undefined ? {} : { tamper }) });
  const { cluster } = walk;
  const key = userKey("k");
  cluster.startAll();
  expect(cluster.runUntilServing(3000)).toBe(true);
  for (const other of [0, 1]) {
    cluster.network.cut(2, other);
    cluster.network.cut(other, 2);
  }
  walk.replace(2);
  for (const machine of [0, 1]) walk.inform(machine);
  expect(walk.runUntilWhole(5000)).toBe(true);
  cluster.kill(1);
  expect(write(cluster, 0, key, set("v")).status).toBe("ok");
  cluster.kill(0);
  cluster.kill(3);
  cluster.wipe(0);
  cluster.network.heal();
  cluster.start(0);
  cluster.start(1);
  cluster.run(3000);
  const early = cluster.node(0) === null ? "waits" : textOf(read(cluster, 0, key));
  cluster.start(3);
  walk.inform(1); // with n4, it can read the map again
  walk.runUntilWhole(5000);
  const late = textOf(read(cluster, 0, key));
  cluster.end();
  return [early, late];
}

describe("a node that lost its disk, and whose configuration names a machine that was replaced", () => {
  it("waits for the one that has its place", () => {
    expect(readAfterLoss()).toEqual(["waits", "v"]);
  });

  it("would miss an acknowledged write if the others did not report the versions of their maps", () => {
    expect(readAfterLoss(WITHOUT_VERSIONS)[0]).toBe(null);
  });
});
