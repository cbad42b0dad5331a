/** Hunts the mutants of all profiles of whole nodes, for `npm run mutants`. */
import { UNDECIDED } from "../swarm/linearizability.ts";
import type { MutantSuite } from "../swarm/mutants/mutant-suite.ts";
import type { NodesMutant, Profile } from "./profile.ts";
import { NODE_PROFILES } from "./profiles.ts";
import { runNodes } from "./run.ts";
import { byScenario, bySeeds, type Kill } from "../swarm/mutants/seeds.ts";

const MOST_SEEDS = 200;

const ALL = NODE_PROFILES.flatMap((profile) => (profile.mutants ?? []).map((mutant) => ({ ...mutant, profile })));

/** What `find` finds only with the mutant. A violation that the real code has too says nothing about the mutant. */
function caughtBy({ apply }: NodesMutant, find: () => string | null): string | null {
  const restore = apply();
  let violation: string | null;
  try {
    violation = find();
  } finally {
    restore();
  }
  return violation !== null && find() === null ? violation : null;
}

export function huntNodesMutant(
  profile: Profile,
  mutant: NodesMutant,
  seeds = MOST_SEEDS,
  lastSeed?: number,
): Kill | null {
  if (mutant.scenario !== undefined) return byScenario(caughtBy(mutant, mutant.scenario));
  return bySeeds(seeds, lastSeed, (seed) =>
    caughtBy(
      mutant,
      () => runNodes(profile, seed, mutant.plan).violations.find((text) => !text.startsWith(UNDECIDED)) ?? null,
    ),
  );
}

export const suite: MutantSuite = {
  name: "nodes",
  mutants: ALL,
  kill: (name, effort, lastSeed) => {
    const mutant = ALL.find((one) => one.name === name);
    if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
    return huntNodesMutant(mutant.profile, mutant, Math.ceil(MOST_SEEDS * effort), lastSeed);
  },
};
