/** The profiles of `npm run sim` for docs/internals/health.md: "sickness" has true verdicts, and "verdicts" has wrong ones. */
import { Health } from "../../../../src/base/health.ts";
import { Routes } from "../../../../src/executor/hosts/routes.ts";
import { PeerSessions } from "../../../../src/replica/peers/peer-sessions.ts";
import { REQUEST_MS } from "../../../../src/sim/nodes.ts";
import { oneOf } from "../../draw.ts";
import { around, replaced } from "../../swarm/mutants/replaced.ts";
import { KeyWorkload } from "../keys.ts";
import type { Profile, World } from "../profile.ts";
import { TRANSACTIONS } from "../transactions/profile.ts";
import { SICKNESS_EVENTS, type SicknessEvent, SicknessWorkload } from "./workload.ts";

/** Without an event, the seed draws one. */
export function sicknessProfile(event?: SicknessEvent): Profile {
  return {
    name: "sickness",
    plan: (random) => ({
      ...{ nodes: oneOf(random, [3, 6]), zones: 3, changes: [], faults: [], faultyMs: 100, thinkMs: 5 },
      ...{ cacheBytes: 1 << 20, patienceMs: 15_000, tuning: { requestMs: REQUEST_MS } },
    }),
    workload: (world) => new SicknessWorkload(world, event ?? oneOf(world.random, SICKNESS_EVENTS)),
    mustOccur: [...SICKNESS_EVENTS, "3 nodes", "6 nodes"],
    mutants: [
      {
        name: "nobody-reports-health",
        rule: "S2: a node keeps what it sees to itself",
        apply: () => replaced(Health.prototype, "onReport", () => () => undefined),
      },
      {
        name: "stall-ignores-peers",
        rule: "S1: a node judges its disk without the open flushes of its peers",
        apply: around(PeerSessions, "judge", (judge, all, { peers }) => {
          for (const peer of peers) peer.flushUs = Math.min(peer.flushUs, 1000);
          return judge(...all);
        }),
      },
      {
        name: "host-waits-for-late-origin",
        rule: "H6: a batch waits for each confirmation of a late node",
        apply: () => {
          const restoreOrigin = replaced(Routes.prototype, "isLate", () => () => false);
          const restoreHost = replaced(Health.prototype, "hasJustBecomeLate", () => () => false);
          return () => {
            restoreOrigin();
            restoreHost();
          };
        },
      },
    ],
  };
}

/** From time to time, some nodes hear of complaints that nobody has made. */
function slander(world: World, untilUs: number): void {
  const { cluster, random } = world;
  if (world.nowUs() > untilUs) return;
  const node = oneOf(random, cluster.hosts).id;
  const sickness = oneOf(random, ["late", "late", "stalled-disk"] as const);
  const report = { complaints: [{ node, sickness }], isBusy: false };
  for (const host of cluster.hosts.filter(() => random.chance(0.8))) {
    cluster.enter(host, ({ health }) => {
      for (const from of sickness === "late" ? ["one", "another"] : [node]) health.onReport(from, report);
      if (health.isAside(host.id)) world.count("nodes aside");
    });
  }
  cluster.time.after(random.below(1_500_000), () => slander(world, untilUs));
}

/** Single operations while slots move, or transactions; both under the usual faults. */
export const VERDICTS: Profile = {
  name: "verdicts",
  plan: (random) =>
    random.chance(0.4)
      ? { changes: [oneOf(random, ["grow", "replace"] as const)], thinkMs: 60, faultyMs: 3000 }
      : { ...TRANSACTIONS.plan?.(random), changes: [], isHealthy: false },
  workload: (world) => {
    world.cluster.time.after(150_000, () => slander(world, 1000 * world.plan.faultyMs));
    return world.plan.changes.length > 0 ? new KeyWorkload(world) : TRANSACTIONS.workload(world);
  },
  mustOccur: ["nodes aside", "direct calls"],
};
