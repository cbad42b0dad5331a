/** The rules of appends in batches and transactions (docs/internals/appends.md), each broken on purpose, for `npm run mutants`. */
import { Log } from "../../../src/values/structures/log.ts";
import { around } from "../swarm/mutants/replaced.ts";
import type { Kill } from "../swarm/mutants/seeds.ts";
import { runMessages } from "./run.ts";

const MOST_SEEDS = 60;

const MUTANTS = [
  { name: "batch-ignores-request-ids", rule: "A1", apply: around(Log, "recall", () => null) },
  { name: "batch-trusts-any-log", rule: "A4", apply: around(Log, "knowsAllSince", () => true) },
];

/** A violation that the real code has too says nothing about the mutant. */
async function kill(name: string, effort: number, lastSeed = 1): Promise<Kill | null> {
  const mutant = MUTANTS.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
  const seeds = new Set([lastSeed, ...Array.from({ length: Math.ceil(MOST_SEEDS * effort) }, (_, at) => at + 1)]);
  for (const [at, seed] of [...seeds].entries()) {
    const [violation] = (await runMessages(seed, mutant.apply)).violations;
    if (violation !== undefined && (await runMessages(seed)).violations.length === 0)
      return { count: at + 1, unit: "seeds", where: `seed ${seed}`, violation, seed };
  }
  return null;
}

export const suite = { name: "messages", mutants: MUTANTS, kill };
