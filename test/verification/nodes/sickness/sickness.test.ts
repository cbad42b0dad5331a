// Goal: a sick node costs the others little, and the checks of that can fail. Method: one seed of the profile "sickness" for
// each event.
import { expect, it, onTestFinished } from "vitest";
import { runNodes } from "../run.ts";
import { sicknessProfile } from "./profile.ts";

it.each([
  ["stall", 6],
  ["lasting stall", 3],
  ["no processor", 3],
  ["beside a dead node", 3],
  ["all disks stall", 3],
] as const)("clients keep their history and their times: %s, with %i nodes", { tags: "slow" }, (event, nodes) => {
  expect(runNodes(sicknessProfile(event), 1, { nodes })).toMatchObject({ violations: [], counts: { [event]: 1 } });
});

it("notices a host that waits for a late node", { tags: "slow" }, () => {
  const profile = sicknessProfile("no processor");
  const violationsOf = (seed: number): string => runNodes(profile, seed, { nodes: 3 }).violations.join();
  const undo = profile.mutants?.find(({ rule }) => rule.startsWith("H6"))?.apply() ?? expect.fail("no such mutant");
  onTestFinished(undo);
  const seed = Array.from({ length: 12 }, (_, at) => at + 1).find((one) =>
    /^sickness.* takes /.test(violationsOf(one)),
  );
  undo();
  expect(violationsOf(seed ?? expect.fail("no seed shows the mutant"))).toBe("");
});
