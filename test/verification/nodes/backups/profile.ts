/** The profile "backups" of `npm run sim`: the workload of "flushes" with backups, and mutants of C28 and E7. */
import type * as Module from "../../../../src/backup/cluster/corrections.ts";
import { ChangingKeys } from "../../../../src/replica/loop/changing-keys.ts";
import { hasPin } from "../../../../src/replica/loop/pinned-keys.ts";
import { oneOf } from "../../draw.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { FlushWorkload } from "../flushes/workload.ts";
import { HEALTHY, type NodesMutant, type Profile } from "../profile.ts";
import { realm } from "./realm.ts";

const BACKUP_CHANCE = 0.03;

const BUSY = { nodes: 3, changes: [], thinkMs: 15, faultyMs: 4000, faults: ["pause"], faultEveryMs: 1000 } as const;

const corrections = () => (realm.load("backup/cluster/corrections.ts") as typeof Module).Corrections;

export const BACKUP_MUTANTS: readonly NodesMutant[] = [
  {
    name: "backup-applies-later-flushes",
    rule: "E7",
    plan: BUSY,
    apply: () =>
      around(corrections(), "applyFlushes", (apply, all, self) =>
        realm.after(self.readFlushes(), () => apply(...all)),
      )(),
  },
  {
    name: "backup-ignores-flushes",
    rule: "E7",
    plan: BUSY,
    apply: () => around(corrections(), "applyFlushes", (_apply, _all, self) => self.readFlushes())(),
  },
  {
    name: "backup-ignores-transactions",
    rule: "C28",
    plan: BUSY,
    apply: () => around(corrections(), "settle", (_settle, _all, self) => self.readFlushes())(),
  },
  {
    name: "backup-ignores-single-writes",
    rule: "C28",
    plan: { ...BUSY, thinkMs: 60, faultyMs: 8000 },
    apply: () =>
      around(ChangingKeys, "report", (report, [key, before, after]) => {
        if (hasPin(after)) report(key, before, after);
      })(),
  },
];

export const BACKUPS: Profile = {
  name: "backups",
  plan: (random) =>
    oneOf(random, [
      { nodes: 3, changes: [], thinkMs: 30, faultyMs: 4000, faultEveryMs: 300 },
      { nodes: 3, changes: [], thinkMs: 20, faultyMs: 3000, faultEveryMs: 200, faults: ["pause", "clog", "slow-disk"] },
      { ...HEALTHY, nodes: 3, thinkMs: 5, faultyMs: 1000 },
      { nodes: 5, changes: [], thinkMs: 40, faultyMs: 3000 },
      { nodes: 6, groups: "separate", changes: [], thinkMs: 30, faultyMs: 2000 },
      { nodes: 3, changes: ["grow"], thinkMs: 100, faultyMs: 500 },
    ] as const),
  workload: (world) => new FlushWorkload(world, BACKUP_CHANCE),
  mustOccur: ["backup", "incremental backup", "corrected backup", "FLUSHDB", "FLUSHALL", "grow"],
  mutants: BACKUP_MUTANTS,
};
