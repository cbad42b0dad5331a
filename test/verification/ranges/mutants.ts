/** Mutants of L12, L13 and T26, which the profile "client-ranges" must catch, for `npm run mutants`. */
import { Deletion } from "../../../src/api/node/ranges/deletions.ts";
import { RangeCheck } from "../../../src/api/node/ranges/range-check.ts";
import { Executor } from "../../../src/executor/executor.ts";
import { SpanGuard } from "../../../src/executor/lists/span-guard.ts";
import { ClusterKeys } from "../../../src/services/keys/cluster-keys.ts";
import { DOUBTFUL } from "../../../src/replica/group-names.ts";
import type { MutantSuite } from "../swarm/mutants/mutant-suite.ts";
import { around } from "../swarm/mutants/replaced.ts";
import type { Kill } from "../swarm/mutants/seeds.ts";
import type { SeedResult } from "../swarm/run.ts";
import { BUSY, type RangesPlan, runRanges } from "./run.ts";

const MOST_SEEDS = 60;

const MUTANTS = [
  {
    name: "range-notes-ignored",
    rule: "L12",
    apply: around(SpanGuard, "holds", function* (holds, given, self) {
      yield* holds(...given);
      self.hasFailed = false;
      return true;
    }),
  },
  { name: "range-phantoms-ignored", rule: "L12", apply: around(RangeCheck, "areSureKeysFound", () => true) },
  { name: "range-deletions-ignored", rule: "L12", apply: around(RangeCheck, "areFoundKeysLeft", () => true) },
  {
    name: "range-doubtful-keys-absent",
    rule: "L12",
    apply: around(ClusterKeys, "namesIn", function* (namesIn, given) {
      const page = yield* namesIn(...given);
      if ("code" in page || given[1].notedFor === undefined) return page;
      const isSure = (_: unknown, at: number): boolean => page.versions[at] !== DOUBTFUL;
      return { keys: page.keys.filter(isSure), versions: page.versions.filter(isSure), rest: page.rest };
    }),
  },
  {
    name: "deletion-hides-its-fence",
    rule: "L13",
    apply: around(Deletion, "run", async (run, given) => (await run(...given)) ?? 0),
  },
  {
    name: "blind-deletion-skips-its-fence",
    rule: "T26",
    apply: around(Executor, "deleteBlindly", (remove, [keys, , done]) => remove(keys, null, done)),
  },
];

export function clientSuite(
  name: string,
  mutants: typeof MUTANTS,
  run: (seed: number, plan: RangesPlan) => Promise<SeedResult>,
): MutantSuite<Promise<Kill | null>> {
  const violationOf = async (seed: number): Promise<string | undefined> => (await run(seed, BUSY)).violations[0];
  /** A violation that the real code has too says nothing about the mutant. */
  const kill = async (wanted: string, effort: number, lastSeed = 1): Promise<Kill | null> => {
    const mutant = mutants.find((one) => one.name === wanted);
    if (mutant === undefined) throw new Error(`there is no mutant ${wanted}`);
    const seeds = new Set([lastSeed, ...Array.from({ length: Math.ceil(MOST_SEEDS * effort) }, (_, at) => at + 1)]);
    for (const [index, seed] of [...seeds].entries()) {
      const restore = mutant.apply();
      const violation = await violationOf(seed).finally(restore);
      if (violation !== undefined && (await violationOf(seed)) === undefined)
        return { count: index + 1, unit: "seeds", where: `seed ${seed}`, violation, seed };
    }
    return null;
  };
  return { name, mutants, kill };
}

export const suite = clientSuite("client-ranges", MUTANTS, runRanges);
