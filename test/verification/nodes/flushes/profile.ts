/** The profile "flushes" of `npm run sim`, and mutants that each break one rule of docs/internals/flush.md. */
import { FlushRegister } from "../../../../src/executor/flushes/register.ts";
import { Participant } from "../../../../src/replica/collection/participant.ts";
import { OldRecords } from "../../../../src/replica/flush/old-records.ts";
import { FlushParticipant } from "../../../../src/replica/flush/participant.ts";
import { FlushAttempt } from "../../../../src/services/keys/flush-attempt.ts";
import { oneOf } from "../../draw.ts";
import { all, around } from "../../swarm/mutants/replaced.ts";
import { writesWhileFrozen } from "../../swarm/mutants/unasserted.ts";
import { ALL_FAULTS } from "../faults.ts";
import { HEALTHY, type NodesMutant, type Profile, type World } from "../profile.ts";
import { FlushWorkload } from "./workload.ts";

const BUSY = {
  nodes: 3,
  changes: [],
  thinkMs: 10,
  faultyMs: 2000,
  faults: ["slow-disk", "clog"],
  faultEveryMs: 100,
} as const;

const MUTANTS: readonly NodesMutant[] = [
  {
    name: "flush-ignores-intents",
    rule: "E3",
    plan: { ...BUSY, faults: ["kill"] },
    apply: around(FlushParticipant, "pinnedIn", () => []),
  },
  {
    name: "flush-stops-no-input",
    rule: "E3",
    plan: BUSY,
    apply: all(
      writesWhileFrozen,
      around(FlushParticipant, "stops", () => false),
    ),
  },
  {
    name: "flush-horizon-too-low",
    rule: "E4",
    plan: BUSY,
    apply: around(FlushAttempt, "horizonAbove", (above, given) => above(...given) - 4),
  },
  { name: "flush-hides-nothing", rule: "E6", plan: BUSY, apply: around(OldRecords, "isHidden", () => false) },
];

function probes(world: World): (() => () => void)[] {
  return [
    around(FlushRegister, "write", (write, given) => {
      // Often the writer itself, whose replicas are frozen now.
      if (world.plan.faults.includes("kill") && world.random.chance(0.15)) {
        world.count("death at a decision");
        world.crash(oneOf(world.random, world.cluster.hosts).id);
      }
      return write(...given);
    }),
    around(FlushParticipant, "restore", (restore, [notes]) => {
      if (notes.state.horizons.some((horizon) => horizon > 0)) world.count("horizon restored");
      restore(notes);
    }),
    around(Participant, "deleteDead", (deleteDead, given) => {
      world.count("collection");
      return deleteDead(...given);
    }),
  ];
}

export const FLUSHES: Profile = {
  name: "flushes",
  plan: (random) =>
    oneOf(random, [
      { nodes: 3, changes: [], thinkMs: 30, faultyMs: 4000, faultEveryMs: 300 },
      {
        nodes: 3,
        changes: [],
        thinkMs: 40,
        faultyMs: 6000,
        faultEveryMs: 500,
        faults: ["kill", "partition", "disk-lost"],
      },
      { nodes: 3, changes: [], thinkMs: 40, faultyMs: 5000, faultEveryMs: 400, faults: ALL_FAULTS },
      { ...HEALTHY, nodes: 3, thinkMs: 5, faultyMs: 1500 },
      { nodes: 5, changes: [], thinkMs: 40, faultyMs: 3000 },
      { nodes: 6, groups: "separate", changes: [], thinkMs: 30, faultyMs: 3000 },
      { nodes: 3, changes: ["grow"], thinkMs: 150, faultyMs: 500 },
      { nodes: 3, changes: ["replace"], thinkMs: 100, faultyMs: 500 },
    ] as const),
  workload: (world) => new FlushWorkload(world),
  probes,
  mustOccur: [
    ...["FLUSHDB", "ASYNC", "FLUSHALL", "MULTI", "script"],
    ...["death at a decision", "horizon restored", "collection", "partition", "grow", "replace"],
  ],
  mutants: MUTANTS,
};
