// Transactions are strictly serializable, and the checks can fail. `npm run sim -- --profile client-commits` tries more seeds.
import { expect, it } from "vitest";
import { suite } from "./mutants.ts";
import { runCommits } from "./run.ts";

it("finds nothing beside a backup, a flush and a restore", { tags: "slow" }, async () => {
  const { violations, counts } = await runCommits(2);
  expect(violations, "npm run sim -- --seeds 1 --seed 2 --profile client-commits").toEqual([]);
  expect(Object.keys(counts)).toEqual(expect.arrayContaining(["committed", "repeated", "audited", "flush", "restore"]));
});

it("continues if a node dies before its first statistics", { tags: "slow" }, async () => {
  expect((await runCommits(24)).violations).toEqual([]);
});

it.each(suite.mutants.map(({ name }) => name))("catches the mutant %s", { tags: "slow" }, async (name) => {
  expect(await suite.kill(name, 1)).not.toBe(null);
});
