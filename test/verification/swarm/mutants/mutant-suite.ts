/**
 * Hunts mutants of the protocol, each with the method that finds it fastest: random walks, the search in a scope for
 * its rule, or a scripted scenario. `npm run mutants` runs all suites of this form.
 */
import { Search } from "../../explore/search.ts";
import { SCOPES } from "../../explore/scopes.ts";
import { MUTANTS } from "../../model/mutants.ts";
import { runMutantScenario, MUTANT_SCENARIOS } from "../../model/mutant-scenarios.ts";
import type { Mutant } from "../../model/mutant-hooks.ts";
import { runWalk } from "../../model/walk.ts";
import { byScenario, bySeeds, type Kill } from "./seeds.ts";

export interface MutantSuite<Result = Kill | null> {
  readonly name: string;
  readonly mutants: readonly { readonly name: string; readonly rule: string }[];
  /** Null: the mutant was not caught. `effort` multiplies the number of seeds or states. */
  readonly kill: (name: string, effort: number, lastSeed?: number) => Result;
}

const SEEDS = 1000;
const STATES = 1_000_000;

/** Scopes for mutants that random walks find slowly or, for lack of a fault, not at all. */
const SEARCHED: Readonly<Record<string, string>> = {
  promise_not_durable: "forgetful-acceptor",
  accept_not_durable: "forgetful-acceptor",
  own_vote_early: "forgetful-leader",
  state_not_durable: "read-over-crash",
  dup_votes: "two-proposers",
  ignore_accepted: "two-proposers",
  first_accepted: "duel",
  behind_as_empty: "two-proposers",
  fast_ballot_twice: "submit",
  fast_ballot_without_leader: "forgetful-leader",
  notice_for_any_fast_ballot: "leader-again",
  read_ignores_accepted: "read",
  read_one_replica: "read",
  read_fast_ballot_without_leader: "read-fast-ballot",
  retry_without_id: "retry",
  forward_without_since: "forward",
  not_applied_forwarded: "forward",
  leader_from_own_proposal: "submit-beside",
  accept_without_base: "base-over-restart",
  base_not_checked_at_recovery: "torn",
  noop_drops_window: "no-op",
  wiped_votes: "lost-disk",
  read_counts_learner: "read-and-lost-disk",
  learner_proposes: "lost-disk",
};

function bySearch(mutant: Mutant, name: string, effort: number): Kill | null {
  const scope = SCOPES.find((one) => one.name === name);
  if (scope === undefined) throw new Error(`there is no scope ${name}`);
  const checksLeaving = mutant.byConsequences !== true;
  const search = new Search({ scope, maxStates: STATES * effort, hooks: mutant.make(), checksLeaving });
  const { states, violation } = search.run();
  return violation === null ? null : { count: states, unit: "states", where: `scope ${name}`, violation };
}

function byWalking(mutant: Mutant, effort: number, lastSeed?: number): Kill | null {
  const checksLeaving = mutant.byConsequences !== true;
  return bySeeds(SEEDS * effort, lastSeed, (seed) => {
    const walk = (replicas: number): string | null => {
      const { violation } = runWalk({ seed, replicas, hooks: mutant.make(), checksLeaving });
      return violation === null ? null : `${violation} (N=${replicas})`;
    };
    return walk(3) ?? walk(5);
  });
}

function kill(name: string, effort: number, lastSeed?: number): Kill | null {
  const mutant = MUTANTS.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
  const scenario = MUTANT_SCENARIOS[name];
  if (scenario !== undefined) return byScenario(runMutantScenario(scenario, mutant.make()));
  const scope = SEARCHED[name];
  return scope === undefined ? byWalking(mutant, effort, lastSeed) : bySearch(mutant, scope, effort);
}

export const suite: MutantSuite = { name: "protocol", mutants: MUTANTS, kill };
