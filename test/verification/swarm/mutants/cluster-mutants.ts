/** The mutants of whole clusters as a suite for `npm run mutants`. */
import type { MutantSuite } from "./mutant-suite.ts";
import { CLUSTER_MUTANTS, huntMutant } from "./mutants.ts";

/** Seeds until the search for a mutant gives up. Most need about a dozen. */
const SEEDS = 1500;

export const suite: MutantSuite = {
  name: "cluster",
  mutants: CLUSTER_MUTANTS,
  kill: (name, effort, lastSeed) => {
    const mutant = CLUSTER_MUTANTS.find((one) => one.name === name);
    if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
    return huntMutant(mutant, Math.ceil(SEEDS * effort), lastSeed);
  },
};
