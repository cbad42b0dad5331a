/** The profile "joint" of `npm run sim`: the clients of "transactions", on groups that commit in one round. */
import type { Random } from "../../../../src/base/random.ts";
import { oneOf } from "../../draw.ts";
import { AIMED_COUNTS } from "../aimed-crashes.ts";
import { COPY_COUNTS } from "./copied-files.ts";
import { ALL_FAULTS, NODE_FAULTS } from "../faults.ts";
import { HEALTHY, type NodesPlan, type Profile } from "../profile.ts";
import { ShortLives } from "../short-lives.ts";
import { drawCommits } from "../transactions/tuning.ts";
import { TransactionWorkload } from "../transactions/workload.ts";
import { JOINT_MUTANTS } from "./mutants.ts";
import { drawOutage, OUTAGE_COUNTS } from "./outages.ts";
import { checkVerdicts, disturbMessages, JOINT_COUNTS } from "./probes.ts";

const ACTIONS = ["read", "read", "write", "write", "overwrite", "overwrite", "delete"] as const;

function plan(random: Random): Partial<NodesPlan> {
  const { commits } = drawCommits(random);
  const rare = ALL_FAULTS.filter((kind) => random.chance(NODE_FAULTS.some((usual) => usual === kind) ? 0.4 : 0.2));
  return {
    tuning: { commits: { ...commits, largeKeys: 1000, jointCommits: true } },
    ...oneOf<Partial<NodesPlan>>(random, [
      { nodes: 3, changes: [], thinkMs: 5 },
      { nodes: 3, changes: [], thinkMs: 5, faults: rare },
      { nodes: 3, changes: [], thinkMs: 30, faultyMs: 5000, faults: ["disk-lost", "kill", "pause"], faultEveryMs: 100 },
      { nodes: 3, changes: [], thinkMs: 1, faultyMs: 800, faultEveryMs: 80 },
      { nodes: oneOf(random, [1, 3, 6]), thinkMs: oneOf(random, [1, 5]), ...HEALTHY },
      { nodes: 5, changes: [], thinkMs: 10 },
      { nodes: 6, changes: [], thinkMs: 10 },
      { nodes: 1, changes: [], thinkMs: 5, faults: ["kill", "restart-storm", "slow-disk"], faultEveryMs: 100 },
      { nodes: oneOf(random, [1, 3]), changes: ["grow"], thinkMs: 40 },
      { nodes: 6, changes: ["shrink"], thinkMs: 40 },
      { nodes: 3, changes: ["replace"], thinkMs: 30 },
    ]),
    fillsStores: random.chance(0.4),
    putsCopyBack: random.chance(0.5),
  };
}

export const JOINT: Profile = {
  name: "joint",
  plan,
  workload: (world) => new ShortLives(world, new TransactionWorkload(world, ACTIONS)),
  probes: (world) => [...checkVerdicts(world), disturbMessages(world)],
  epilogue: drawOutage,
  mustOccur: [
    ...OUTAGE_COUNTS,
    ...JOINT_COUNTS,
    ...AIMED_COUNTS,
    ...COPY_COUNTS,
    "short life",
    "several keys changed",
    "hot calls",
    "callsRecalled",
    "forgotten keys read",
    "grow",
  ],
  mutants: JOINT_MUTANTS,
};
