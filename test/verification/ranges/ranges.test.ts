// Ranges in transactions hold through clients (L12), and the checks can fail. `npm run sim -- --profile client-ranges` tries more seeds.
import { expect, it } from "vitest";
import { suite } from "./mutants.ts";
import { runRanges } from "./run.ts";

it("finds nothing beside a backup, a flush and a restore", { tags: "slow" }, async () => {
  const { violations, counts } = await runRanges(2);
  expect(violations, "npm run sim -- --seeds 1 --seed 2 --profile client-ranges").toEqual([]);
  expect(counts).toMatchObject({ backup: 1, flush: 1, restore: 1 });
});

it("catches a commit that ignores the notes of its range", { tags: "slow" }, async () => {
  expect(await suite.kill("range-notes-ignored", 1)).not.toBe(null);
});
