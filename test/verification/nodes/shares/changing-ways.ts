/** Nodes that change the way of their commits during a run (G9, H7). All disks count as slow, and pressure comes and goes at each node. */
import type { Random } from "../../../../src/base/random.ts";
import { TransactionFigures } from "../../../../src/replica/common/transaction-figures.ts";
import { oneOf } from "../../draw.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesPlan, World } from "../profile.ts";

const STEP_US = 100_000;
const CHANGE_CHANCE = 0.2;
const PRESSURE = { hasClients: true, waitUs: 10_000 };

export const WAY_COUNTS = ["way: shares, busy", "way: shares, large", "way: staged, slow-writes"];

/** A cluster with one group has no choice. */
export function withChangingWays(plan: NodesPlan, random: Random): NodesPlan {
  if (plan.nodes < 6 && !(plan.nodes === 3 && plan.changes.includes("grow"))) return plan;
  const commits = {
    ...plan.tuning.commits,
    jointCommits: true,
    slowFlushUs: 0,
    sharedKeys: oneOf(random, [3, 3, 64]),
    busy: { samples: 1, leastKeys: 1, calmSamples: oneOf(random, [1, 2]) },
    gathering: { leastKeys: oneOf(random, [2, 2, 8]), waits: oneOf(random, [0, 1, 6]) },
  };
  return { ...plan, changesWays: true, tuning: { ...plan.tuning, commits } };
}

/** Computing takes no virtual time. So the pressure arrives as the report of a peer (B1). Returns the probe that counts the ways. */
export function swingPressure({ cluster, plan, nowUs, count }: World, random: Random): () => () => void {
  const pressed = new Set(cluster.hosts.filter(() => random.chance(0.5)));
  const step = (): void => {
    for (const host of cluster.hosts) {
      if (random.chance(CHANGE_CHANCE) && !pressed.delete(host)) pressed.add(host);
      const budget = host.process?.opened?.node.budget;
      budget?.signal.onReport(budget.clock.tick(), "a peer", pressed.has(host) ? PRESSURE : { ...PRESSURE, waitUs: 0 });
    }
    if (nowUs() < 1000 * plan.faultyMs) cluster.time.after(STEP_US, step);
  };
  cluster.time.after(STEP_US, step);
  return around(TransactionFigures, "countWay", (countWay, [way, reason]) => {
    count(`way: ${way}, ${reason}`);
    countWay(way, reason);
  });
}
