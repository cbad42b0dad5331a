/** The profile "client-commits" of `npm run sim`: the ledger at nodes and clients, under the faults and jobs of "client-ranges". */
import { BUSY, PLANS, type RangesPlan, runRanges } from "../ranges/run.ts";
import type { SeedResult } from "../swarm/run.ts";
import { Ledger } from "./ledger.ts";

export const MUST_OCCUR = [
  ...["committed", "repeated", "audited", "UNKNOWN", "kill", "client killed", "client cut off"],
  ...["grow", "flush", "backup", "restore"],
];

export function runCommits(seed: number, plan: RangesPlan = PLANS[seed % PLANS.length] ?? BUSY): Promise<SeedResult> {
  return runRanges(seed, { ...plan, workload: (world) => new Ledger(world) });
}
