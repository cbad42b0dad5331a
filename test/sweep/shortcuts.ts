/** Each shortcut of the executor, a load for which it is meant, and how a trial switches it off. Decision 0020 has the gains. */
import { Contention } from "../../src/executor/contention.ts";
import { Routes } from "../../src/executor/hosts/routes.ts";
import { OverwriteCommit } from "../../src/executor/overwrites.ts";
import { PlainReads } from "../../src/executor/plain-reads.ts";
import { Transactions } from "../../src/executor/transactions/transactions.ts";
import { type CommitOptions, DEFAULT_COMMITS, SHARED_ROUND } from "../../src/executor/tuning.ts";
import { Waves } from "../../src/executor/waves.ts";
import type { NodeTuning } from "../../src/sim/nodes.ts";
import type { SETTINGS } from "./lines.ts";
import type { Shape } from "./load.ts";

export interface Switch {
  readonly tuning?: NodeTuning;
  /** Properties that have other values during the trial. */
  readonly replaced?: readonly [owner: object, properties: object];
}

export interface Shortcut {
  readonly name: string;
  readonly load: string;
  readonly setting: keyof typeof SETTINGS;
  readonly shape: Partial<Shape>;
  /** The counted calls of each caller. */
  readonly turns: number;
  /**
   * "rate": calls per second of virtual time, in which computing is free. "loaded rate": the same on small machines, where each
   * event and each record takes time. "cpu": the real CPU time of all simulated nodes.
   */
  readonly by: "rate" | "loaded rate" | "cpu";
  readonly off: Switch;
}

const tuned = (commits: Partial<CommitOptions>): Switch => ({ tuning: { commits } });
const without = <Owner extends object>(owner: Owner, properties: Partial<Record<keyof Owner, unknown>>): Switch => ({
  replaced: [owner, properties],
});

/** The keys of `bench:transactions`. */
const POOL = 30_000;

function on(load: string, setting: Shortcut["setting"], turns: number, shape: Partial<Shape>) {
  return (name: string, by: Shortcut["by"], off: Switch): Shortcut => ({ name, load, setting, shape, turns, by, off });
}

const msets10 = on("MSET", "6-hdd", 10, { callers: 48, keys: 10, pool: POOL });
const localMsets = on("MSET", "3-ssd", 10, { callers: 24, keys: 10 });

const NO_GATHERING = tuned({ gathering: { ...DEFAULT_COMMITS.gathering, leastKeys: Infinity } });
const NO_BUSY = tuned({ busy: { ...DEFAULT_COMMITS.busy, samples: Infinity } });
const ONLY_SHARES = tuned({ slowFlushUs: Infinity });
const declines = (...given: Parameters<PlainReads["read"]>): void => given[2](null);

export const SHORTCUTS: readonly Shortcut[] = [
  on("SET+pipeline", "6-hdd", 12, { callers: 6, keys: 200, bytes: 16, nameBytes: 0, pool: POOL })(
    "gathering",
    "rate",
    NO_GATHERING,
  ),
  msets10("busy node", "loaded rate", NO_BUSY),
  msets10("staged commits", "rate", ONLY_SHARES),
  on("MSET", "6-hdd", 4, { keys: 200 })("large commits take shares", "cpu", tuned({ sharedKeys: Infinity })),
  localMsets("joint commits", "loaded rate", tuned({ jointCommits: false })),
  localMsets("overwrites", "cpu", without(OverwriteCommit.prototype, { prepare: () => null })),
  on("MSET", "3-ssd", 10, { callers: 48, keys: 2 })("shared commits", "cpu", without(SHARED_ROUND, { bytes: -1 })),
  on("MSET", "6-ssd", 6, { callers: 96, keys: 2, pool: POOL })(
    "waves",
    "cpu",
    without(Waves.prototype, { add: () => undefined }),
  ),
  on("GET+pipeline", "3-ssd", 10, { callers: 3, keys: 200 })(
    "plain reads",
    "cpu",
    without(PlainReads.prototype, { read: declines }),
  ),
  on("batch+counter", "3-ssd", 16, { callers: 24, keys: 2 })(
    "forwarding",
    "rate",
    without(Routes.prototype, { ofHot: () => null }),
  ),
  on("hash.increment", "3-ssd", 30, { callers: 6, keys: 4, pool: 4 })(
    "early claims",
    "rate",
    without(Contention.prototype, { among: () => [] }),
  ),
  on("deletePrefix", "3-hdd", 1, { keys: 500, isCold: true })(
    "blind deletions",
    "rate",
    without(Transactions.prototype, { allowsBlindDeletions: () => false }),
  ),
  on("SET", "3-ssd", 60, { callers: 64, keys: 1 })("fast path", "cpu", { tuning: { fastPath: false } }),
  on("GET", "3-ssd", 120, { callers: 64, keys: 1 })("fast path", "cpu", { tuning: { fastPath: false } }),
];
