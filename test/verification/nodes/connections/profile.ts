/** The profile "connections" of `npm run sim`: pipelines pass through the parser, the dispatcher and Lua. */
import { CONNECTION_STATES } from "../../../../src/server/connection/connection-state.ts";
import { oneOf } from "../../draw.ts";
import { HEALTHY, type Profile } from "../profile.ts";
import { SMALL_STORES } from "./ballast.ts";
import { COMMIT_KINDS } from "../transactions/disturbance.ts";
import { drawCommits } from "../transactions/tuning.ts";
import { CONNECTION_MUTANTS } from "./mutants.ts";
import { connectionProbes, PROBED } from "./probes.ts";
import { ConnectionWorkload, EXTENT_FOR_LONG_STRINGS } from "./workload.ts";

export const CONNECTIONS: Profile = {
  name: "connections",
  plan: (random) => ({
    // The workload checks the time limit, which does not hold behind a large attempt (T21).
    tuning: { commits: { ...drawCommits(random).commits, largeKeys: 1000 } },
    extentBytes: EXTENT_FOR_LONG_STRINGS,
    ...(random.chance(0.6)
      ? { nodes: 3, changes: [], thinkMs: 25, faultyMs: 700, faultEveryMs: 150 }
      : oneOf(random, [
          { nodes: 3, changes: [], thinkMs: 80, faultyMs: 3500, faultEveryMs: 200 },
          { nodes: 3, changes: [], thinkMs: 60, ...SMALL_STORES, faults: ["kill", "pause", "partition"] },
          { nodes: oneOf(random, [3, 6]), thinkMs: 5, ...HEALTHY },
          { nodes: 6, changes: [], thinkMs: 30, faultyMs: 800 },
          { nodes: oneOf(random, [3, 6]), changes: [], faults: [], thinkMs: 10, faultyMs: 400 },
          { nodes: 3, changes: ["grow"], thinkMs: 150, faultyMs: 500 },
        ] as const)),
    isOverloaded: random.chance(0.4),
  }),
  workload: (world) => new ConnectionWorkload(world),
  probes: connectionProbes,
  mustOccur: [
    ...PROBED,
    ...COMMIT_KINDS,
    "UNKNOWN",
    "NOQUORUM",
    "LOADING",
    "DISKFULL",
    "ERR",
    "not executed",
    "refused WATCH",
    "messages",
    "invalidations",
    "denials",
    "FCALL",
    "WAIT",
    "WAIT for forgotten keys",
    "hot calls",
    "closed early",
    ...CONNECTION_STATES.map((state) => `connection ${state}`),
    "shared scripts",
    "kill",
    "grow",
  ],
  mutants: CONNECTION_MUTANTS,
};
