// Goal: repairs and moves copy pages safely beside nodes of the last release. Method: the simulator's profile `copies`, in
// which some nodes run the compiled program of that release.
import { join } from "node:path";
import { expect, it } from "vitest";
import { LONG } from "../support/cluster.mjs";
import { COPIES } from "../verification/nodes/copies.ts";
import { runNodes } from "../verification/nodes/run.ts";
import { hasProgram, PREVIOUS, unpackProgram } from "./recorded.ts";

const SEEDS = { least: LONG ? 10 : 1, most: 100 } as const;

it.runIf(hasProgram)(`pages are copied under faults beside nodes of ${PREVIOUS}`, { tags: "slow" }, async () => {
  const older = join(unpackProgram(), "../../..");
  let unseen = LONG ? (COPIES.mustOccur ?? []) : ["copied anew"];
  for (let seed = 1; seed <= (unseen.length > 0 ? SEEDS.most : SEEDS.least); seed++) {
    const { violations, counts } = runNodes(COPIES, seed, { older, engine: seed % 2 === 1 ? "native" : "memory" });
    expect(violations, `seed ${seed}`).toEqual([]);
    unseen = unseen.filter((name) => (counts[name] ?? 0) === 0);
    await new Promise(setImmediate);
  }
  expect(unseen).toEqual([]);
});
