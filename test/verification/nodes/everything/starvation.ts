/**
 * Simulated work takes no time, so the budget hardly ever holds any back. Here one kind of work starves for some seconds, as
 * beside busy clients, and has its turn when a copy writes. So it is still under way when other work meets its keys.
 */
import { Account } from "../../../../src/base/budget.ts";
import { ImportWriter } from "../../../../src/replica/moves/import-writer.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { World } from "../profile.ts";

const STARVES_US = 7_000_000;
const TURN_US = 5000;
/** The share of the other requests for time that are granted. */
const SHARE = 0.005;

/** The probes of a profile. */
export function starveWork({ plan, random, nowUs }: World): (() => () => void)[] {
  let turnEndUs = 0;
  const starves = (): boolean => nowUs() < STARVES_US && nowUs() >= turnEndUs && !random.chance(SHARE);
  return [
    around(Account, "mayWork", (mayWork, _all, { kind }) => mayWork() && (kind !== plan.starved || !starves())),
    around(ImportWriter, "write", (write, all) => {
      turnEndUs = nowUs() + TURN_US;
      return write(...all);
    }),
  ];
}
