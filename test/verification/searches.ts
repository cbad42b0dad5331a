/** All profiles of `npm run sim` in one form: those of whole nodes (nodes/, ranges/), and those of one group (swarm/). */
import { MUST_OCCUR as IN_COMMITS, runCommits } from "./commits/run.ts";
import { FEATURES } from "./model/operations.ts";
import { NODE_FAULTS } from "./nodes/faults.ts";
import { COPY_COUNTS } from "./nodes/joint/copied-files.ts";
import { GROUP_OUTAGE_COUNTS } from "./nodes/joint/outages.ts";
import { NODE_PROFILES } from "./nodes/profiles.ts";
import { runNodes } from "./nodes/run.ts";
import { MUST_OCCUR, runRanges } from "./ranges/run.ts";
import { drawPlan, type PlanOptions, PROFILES } from "./swarm/plan.ts";
import { runPlan, type SeedResult } from "./swarm/run.ts";
import { kindsOf } from "./swarm/shrink.ts";

export { UNDECIDED } from "./swarm/linearizability.ts";

/** Beside nodes of an earlier release, a run has no backups, no recognized copies, and no outage of a whole group. */
const NOT_DRAWN_BESIDE_OLDER = [
  ...["backup", "incremental backup", "corrected backup"],
  ...COPY_COUNTS,
  ...GROUP_OUTAGE_COUNTS,
];

export interface Search {
  readonly name: string;
  readonly runsNodes: boolean;
  run(seed: number, options: PlanOptions, withLog: boolean): SeedResult | Promise<SeedResult>;
  /** Faults and counts that a search of this many seeds must meet. */
  mustOccur(seeds: number, options: PlanOptions): readonly string[];
}

const SEEDS_FOR_ALL = { nodes: 50, clients: 30, swarm: 200 };

export const SEARCHES: readonly Search[] = [
  ...NODE_PROFILES.map(
    (profile): Search => ({
      name: profile.name,
      runsNodes: true,
      run: (seed, options, withLog) => runNodes(profile, seed, { ...options, withLog }),
      mustOccur: (seeds, { without = [], older }) => {
        const faults = profile.plan === undefined ? NODE_FAULTS.filter((kind) => !without.includes(kind)) : [];
        const notDrawn: readonly string[] = older === undefined ? [] : NOT_DRAWN_BESIDE_OLDER;
        const features = (profile.mustOccur ?? []).filter((name) => !notDrawn.includes(name));
        return seeds < (profile.seedsForAll ?? SEEDS_FOR_ALL.nodes) ? [] : [...faults, ...features];
      },
    }),
  ),
  {
    name: "client-ranges",
    runsNodes: true,
    run: (seed) => runRanges(seed),
    mustOccur: (seeds) => (seeds < SEEDS_FOR_ALL.clients ? [] : MUST_OCCUR),
  },
  {
    name: "client-commits",
    runsNodes: true,
    run: (seed) => runCommits(seed),
    mustOccur: (seeds) => (seeds < SEEDS_FOR_ALL.clients ? [] : IN_COMMITS),
  },
  ...PROFILES.map(
    (profile): Search => ({
      name: profile,
      runsNodes: false,
      run: (seed, options, withLog) => runPlan(drawPlan(seed, { ...options, profile }), { withLog }),
      mustOccur: (seeds, options) => {
        if (profile !== "swarm" || seeds < SEEDS_FOR_ALL.swarm) return [];
        // A single key is a register, which gets only some operations.
        return [...kindsOf(options), ...(options.keys === 1 ? [] : FEATURES)];
      },
    }),
  ),
];
