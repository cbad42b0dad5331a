/**
 * The profiles of `npm run sim` for commits by shares. Each takes the clients of another profile to six or nine nodes: "shares"
 * checks strict serializability, "shared-pipelines" the order of connections, and "shared-work" flushes, backups and full stores.
 */
import type { Random } from "../../../../src/base/random.ts";
import { Shares } from "../../../../src/executor/transactions/shares.ts";
import { Coordinator } from "../../../../src/replica/joint/coordinator.ts";
import { CommitHost } from "../../../../src/router/commit-host.ts";
import { RemoteCommits } from "../../../../src/router/remote-commits.ts";
import { oneOf } from "../../draw.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { AIMED_COUNTS } from "../aimed-crashes.ts";
import { SMALL_STORES } from "../connections/ballast.ts";
import { CONNECTIONS } from "../connections/profile.ts";
import { COPY_COUNTS } from "../joint/copied-files.ts";
import { EVERYTHING } from "../everything/profile.ts";
import { JOINT } from "../joint/profile.ts";
import { GROUP_OUTAGE_COUNTS } from "../joint/outages.ts";
import { checkVerdicts } from "../joint/probes.ts";
import type { NodesPlan, Profile, World } from "../profile.ts";
import { watchRunningProcess } from "../running-process.ts";
import { WAY_COUNTS } from "./changing-ways.ts";
import { SHARE_MUTANTS } from "./mutants.ts";

const DELAYS_MS = [1, 10, 10, 100, 300, 1500];
const CRASH_CHANCE = 0.002;

const SHARE_COUNTS = ["commits by shares", "share: commit", "share: abort", "share: intents", "share: sure"];

function drawCluster(random: Random, { isHealthy }: Partial<NodesPlan>): Partial<NodesPlan> {
  const six = { nodes: 6, zones: 3, groups: "separate", changes: [] } as const;
  const fixed = [six, six, six, { ...six, nodes: 9 }, { nodes: 6, changes: [] }];
  const changing: Partial<NodesPlan>[] = [
    { nodes: 3, changes: ["grow"], thinkMs: 40 },
    { ...six, changes: [oneOf(random, ["shrink", "replace"] as const)], thinkMs: 40 },
  ];
  return oneOf<Partial<NodesPlan>>(random, isHealthy === true ? fixed : [...fixed, ...changing]);
}

/** A call between groups can be lost or late, or be followed by the death of its sender. It never arrives twice. */
function disturbCalls(world: World): (() => () => void)[] {
  const { random, cluster, plan } = world;
  const chance = plan.isHealthy === true || plan.faults.length === 0 ? 0 : oneOf(random, [0, 0.02, 0.1]);
  const running = watchRunningProcess(cluster);
  const disturb = (from: string, deliver: () => void): void => {
    const receiver = running.host()?.process;
    if (chance === 0 || world.nowUs() > 1000 * plan.faultyMs) return deliver();
    if (random.chance(CRASH_CHANCE)) world.crash(from);
    if (!random.chance(chance)) deliver();
    else if (random.chance(0.7))
      cluster.time.after(1 + random.below(1000 * oneOf(random, DELAYS_MS)), () => receiver?.events.enter(deliver));
  };
  return [
    ...running.patches,
    around(CommitHost, "onCommit", (onCommit, [from, call]) => disturb(from, () => onCommit(from, call))),
    around(CommitHost, "onEnd", (onEnd, [from, call]) => disturb(from, () => onEnd(from, call))),
    around(RemoteCommits, "receive", (receive, [from, call]) => disturb(from, () => receive(from, call))),
  ];
}

function countShares(world: World): (() => () => void)[] {
  return [
    around(Shares, "finish", (finish, [attempt]) => {
      world.log(`${attempt.transaction.id} is committed`);
      world.count("commits by shares");
      if (attempt.shares.length > 1) world.count("commits by several shares");
      if (attempt.request.terms.receipt !== undefined) world.count("commits by shares with guests");
      if (attempt.deciding.outcome?.status !== "ok") world.count("commits by shares without an answer");
      finish(attempt);
    }),
    around(Coordinator, "onVerdict", (onVerdict, [round, verdict]) => {
      if (round.commit.intents !== null) world.count(`share: ${verdict}`);
      return onVerdict(round, verdict);
    }),
    around(Coordinator, "count", (count, [round]) => {
      const found = count(round);
      if (found === "sure") world.count("share: sure");
      return found;
    }),
  ];
}

function withShares(name: string, base: Profile, mustOccur: readonly string[]): Profile {
  return {
    name,
    plan: (random) => {
      const plan = base.plan?.(random) ?? {};
      const commits = { ...plan.tuning?.commits, jointCommits: true, recordBytes: 1000 };
      const stores = base === EVERYTHING && random.chance(0.25) ? SMALL_STORES : {};
      return { ...plan, ...stores, ...drawCluster(random, plan), tuning: { ...plan.tuning, commits } };
    },
    workload: base.workload,
    epilogue: base.epilogue,
    probes: (world) => [
      ...(base.probes?.(world) ?? []),
      ...(base === JOINT ? [] : checkVerdicts(world)),
      ...countShares(world),
      ...disturbCalls(world),
    ],
    changingWays: 0.5,
    mustOccur: [...SHARE_COUNTS, ...WAY_COUNTS, ...mustOccur],
  };
}

export const SHARE_PROFILES: readonly Profile[] = [
  {
    ...withShares("shares", JOINT, [
      ...["several shares", "shares with guests", "shares without an answer"].map((kind) => `commits by ${kind}`),
      ...[...AIMED_COUNTS, ...COPY_COUNTS, ...GROUP_OUTAGE_COUNTS, "restored holds", "testimony lost", "grow"],
    ]),
    mutants: SHARE_MUTANTS,
  },
  withShares("shared-pipelines", CONNECTIONS, ["commits by several shares", "kill"]),
  withShares("shared-work", EVERYTHING, ["FLUSHDB", "backup", "collected key", "DISKFULL"]),
];
