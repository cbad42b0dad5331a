/** Thresholds at which calls of a few keys take the ways of large ones. */
import type { Random } from "../../../../src/base/random.ts";
import type { NodeTuning } from "../../../../src/sim/nodes.ts";
import { oneOf } from "../../draw.ts";

/** The keys of one group get intents too. */
export const INTENTS = { jointCommits: false } as const;

export function drawCommits(random: Random): NodeTuning {
  return {
    commits: {
      checkedKeys: oneOf(random, [1, 1, 2, 1000]),
      recordBytes: oneOf(random, [12, 1000, 1000]),
      stagedBytes: oneOf(random, [0, 1000, 1000, 1000]),
      batchCalls: oneOf(random, [2, 256, 256]),
      batchKeys: oneOf(random, [3, 1024, 1024]),
      jointKeys: oneOf(random, [2, 4096, 4096]),
      largeKeys: oneOf(random, [4, 1000]),
      jointCommits: random.chance(0.6),
    },
  };
}
