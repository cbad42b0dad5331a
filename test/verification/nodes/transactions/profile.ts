/**
 * The profile "transactions" of `npm run sim`. Its commits all take intents, as those
 * on several groups do. Seeds without a change of the cluster are short, and have busier clients.
 */
import { oneOf } from "../../draw.ts";
import { HEALTHY, type Profile } from "../profile.ts";
import { ShortLives } from "../short-lives.ts";
import { COMMIT_KINDS } from "./disturbance.ts";
import { HOST_MUTANTS } from "./host-mutants.ts";
import { TRANSACTION_MUTANTS } from "./mutants.ts";
import { MANY_KEYS_MUTANTS } from "./many-keys-mutants.ts";
import { STAGING_MUTANTS } from "./staging-mutants.ts";
import { drawCommits, INTENTS } from "./tuning.ts";
import { TransactionWorkload } from "./workload.ts";

export const TRANSACTIONS: Profile = {
  name: "transactions",
  plan: (random) => ({
    tuning: { commits: { ...drawCommits(random).commits, ...INTENTS } },
    ...oneOf(random, [
      { nodes: 3, changes: [], thinkMs: 5 },
      { nodes: 3, changes: [], thinkMs: 60, faultyMs: 6000 },
      { nodes: 3, changes: [], thinkMs: 1, faultyMs: 800 },
      { nodes: oneOf(random, [3, 6]), thinkMs: oneOf(random, [1, 5]), ...HEALTHY },
      { nodes: 5, changes: [], thinkMs: 10 },
      { nodes: 6, changes: [], thinkMs: 10 },
      { nodes: 3, changes: ["grow"], thinkMs: 80 },
      { nodes: 6, changes: ["shrink"], thinkMs: 80 },
      { nodes: 3, changes: ["replace"], thinkMs: 30 },
    ] as const),
  }),
  workload: (world) => new ShortLives(world, new TransactionWorkload(world)),
  changingWays: 0.4,
  mustOccur: [
    "several keys changed",
    "unknown",
    "conflicts",
    "claims",
    "aborts",
    "resolved",
    "readsMet",
    "late steps",
    ...COMMIT_KINDS,
    "folded resolutions",
    "lists of keys",
    "large calls",
    "hot calls",
    "foreign calls",
    "early resolutions",
    "revoked commits",
    "callsRecalled",
    "forgotten keys read",
    "grow",
  ],
  mutants: [...TRANSACTION_MUTANTS, ...STAGING_MUTANTS, ...MANY_KEYS_MUTANTS, ...HOST_MUTANTS],
};
