/** Hunts the mutants of all profiles of whole nodes, for `npm run mutants`. */
import { UNDECIDED } from "../swarm/linearizability.js";
import type { Kill, MutantSuite } from "../swarm/mutants/mutant-suite.js";
import type { NodesMutant, Profile } from "./profile.js";
import { NODE_PROFILES } from "./profiles.js";
import { runNodes } from "./run.js";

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

export function huntNodesMutant(profile: Profile, mutant: NodesMutant, seeds = MOST_SEEDS): Kill | null {
  if (mutant.scenario !== undefined) {
    const violation = caughtBy(mutant, mutant.scenario);
    return violation === null ? null : { count: 1, unit: "scenario", where: "its scenario", violation };
  }
  for (let seed = 1; seed <= seeds; seed++) {
    const find = (): string | null =>
      runNodes(profile, seed, mutant.plan).violations.find((text) => !text.startsWith(UNDECIDED)) ?? null;
    const violation = caughtBy(mutant, find);
    if (violation !== null) return { count: seed, unit: "seeds", where: `seed ${seed}`, violation };
  }
  return null;
}

export const suite: MutantSuite = {
  name: "nodes",
  mutants: ALL,
  kill: (name, effort) => {
    const mutant = ALL.find((one) => one.name === name);
    if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
    return huntNodesMutant(mutant.profile, mutant, Math.ceil(MOST_SEEDS * effort));
  },
};
