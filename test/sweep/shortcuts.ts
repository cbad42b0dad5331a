/** Each shortcut of the executor, a load for which it is meant, and how a trial switches it off. Decision 0020 has the gains. */
import { Contention } from "../../src/executor/contention.ts";
import { Guesses } from "../../src/executor/guesses.ts";
import { Gathering } from "../../src/executor/hosts/gathering.ts";
import { Routes } from "../../src/executor/hosts/routes.ts";
import { Loads } from "../../src/executor/loads.ts";
import { OverwriteCommit } from "../../src/executor/overwrites.ts";
import { PlainReads } from "../../src/executor/plain-reads.ts";
import { STAGING } from "../../src/executor/transactions/intents/checks.ts";
import { type SharedCommit, Shares } from "../../src/executor/transactions/shares.ts";
import { Transactions } from "../../src/executor/transactions/transactions.ts";
import {
  type CommitOptions,
  DEFAULT_COMMITS,
  GATHERING,
  IN_ORDER,
  RESOLUTION_WAIT_TICKS,
  SHARED_ROUND,
} from "../../src/executor/tuning.ts";
import { Waves } from "../../src/executor/waves.ts";
import { ClusterTurns } from "../../src/services/keys/cluster-turns.ts";
import type { NodeTuning } from "../../src/sim/nodes.ts";
import { around, replaced } from "../verification/swarm/mutants/replaced.ts";
import type { Setting } from "./counted-cluster.ts";
import { LOADS, SETTINGS } from "./lines.ts";
import type { Load, Shape } from "./load.ts";

export interface Switch {
  readonly tuning?: NodeTuning;
  /** Changes the product, and returns the function that restores it. */
  readonly patch?: () => () => void;
}

export interface Shortcut {
  readonly name: string;
  readonly load: string;
  readonly setting: string;
  readonly shape: Partial<Shape>;
  /** The counted calls of each caller. */
  readonly turns: number;
  /**
   * "rate": calls per second of virtual time, in which computing is free. "loaded rate": the same on small machines, where each
   * event and each record takes time. "cpu": the real CPU time of all simulated nodes.
   */
  readonly by: "rate" | "loaded rate" | "cpu";
  readonly off: Switch;
  /** Brings about the situation that the shortcut is meant for. A tuning in `off` replaces this one. */
  readonly given: Switch;
}

/** The name of the job is known only after a read, as in BullMQ. */
const ENQUEUE = `local id = redis.call('INCR', KEYS[1])
  redis.call('HSET', KEYS[2] .. id, 'data', ARGV[1])
  redis.call('RPUSH', KEYS[2], id)`;
/** In these two, each step depends on what the last one has read. */
const WALK = "local at = 0 while redis.call('LINDEX', KEYS[1], at) do at = at + 16 end";
const CHAIN =
  "for at = 2, #ARGV do if redis.call('GET', ARGV[at]) == false then return end end redis.call('SET', ARGV[2], ARGV[1])";

export const TRIAL_LOADS: Readonly<Record<string, Load>> = {
  ...LOADS,
  "EVAL+queue": {
    data: "nothing",
    uses: "one",
    commands: ({ prefix, value }) => [["EVAL", ENQUEUE, "2", `{${prefix}}id`, `{${prefix}}jobs`, value]],
  },
  "EVAL+walk": { data: "list", uses: "all", commands: ({ key }) => [["EVAL", WALK, "1", key]] },
  "EVAL+chain": { data: "strings", uses: "all", commands: ({ keys, value }) => [["EVAL", CHAIN, "0", value, ...keys]] },
  "MULTI+reads": {
    data: "strings",
    uses: "many",
    commands: ({ key, keys, value }) => [["MULTI"], ["MGET", ...keys], ["SET", key, value], ["EXEC"]],
  },
};

/** A commit has several shares only with three groups or more. */
export const TRIAL_SETTINGS: Readonly<Record<string, Setting>> = {
  ...SETTINGS,
  "9-ssd": { ...SETTINGS["6-ssd"], nodes: 9 },
};

const tuned = (commits: Partial<CommitOptions>): Switch => ({ tuning: { commits } });
const busy = (values: Partial<CommitOptions["busy"]>): Switch =>
  tuned({ busy: { ...DEFAULT_COMMITS.busy, ...values } });
const gathering = (values: Partial<CommitOptions["gathering"]>): Switch =>
  tuned({ gathering: { ...DEFAULT_COMMITS.gathering, ...values } });
const changed = <Owner extends object>(owner: Owner, name: keyof Owner, value: unknown): Switch => ({
  patch: () => replaced<object, never>(owner, name as never, () => value as never),
});

/** The keys of `bench:transactions`. */
const POOL = 30_000;

function on(load: string, setting: string, turns: number, shape: Partial<Shape>, given: Switch = {}) {
  return (name: string, by: Shortcut["by"], off: Switch): Shortcut => ({
    name,
    load,
    setting,
    shape,
    turns,
    by,
    off,
    given,
  });
}

const NO_GATHERING = gathering({ leastKeys: Infinity });
/** A lack of CPU time can make all shares seem to wait. */
const SEEMING_WAITS = gathering({ waits: 0 });
const LASTING_PRESSURE = busy({ samples: 0 });
const NO_EARLY_CLAIMS = changed(Contention.prototype, "among", () => []);
const NO_READ_AHEAD: Switch = {
  patch: around(Loads, "loadPages", (loadPages, [missed, , done]) => loadPages(missed, false, done)),
};

/** The shares of each commit that are not placed yet. Only the first one is under way. */
const unplaced = new WeakMap<SharedCommit, (() => void)[]>();
const ONE_SHARE_AT_A_TIME: Switch = {
  patch: around(Shares, "place", (place, [commit, share, mayWait, done]) => {
    const queue = unplaced.getOrInsert(commit, []);
    queue.push(() =>
      place(commit, share, mayWait, (outcome) => {
        queue.shift();
        queue[0]?.();
        done(outcome);
      }),
    );
    if (queue.length === 1) queue[0]?.();
  }),
};

const declines = (...given: Parameters<PlainReads["read"]>): void => given[2](null);
const doesNothing = (): void => undefined;

const pipelines = on("SET+pipeline", "6-hdd", 12, { callers: 6, keys: 200, bytes: 16, nameBytes: 0, pool: POOL });
const msets100 = on("MSET", "6-hdd", 50, { callers: 6, keys: 100, pool: POOL });
const unrelatedMsets = on("MSET", "6-hdd", 24, { callers: 12, keys: 64 }, SEEMING_WAITS);
const msets10 = on("MSET", "6-hdd", 10, { callers: 48, keys: 10, pool: POOL });
const localMsets = on("MSET", "3-ssd", 10, { callers: 24, keys: 10 });
const loneMsets = on("MSET", "6-hdd", 20, { keys: 2, pool: POOL }, LASTING_PRESSURE);
const largeMsets = on("MSET", "6-hdd", 4, { keys: 200 });
const smallMsets = on("MSET", "3-ssd", 10, { callers: 48, keys: 2 });
const spreadMsets = on("MSET", "6-ssd", 6, { callers: 96, keys: 2, pool: POOL });
const repeatedMsets = on("MSET", "6-hdd", 20, { keys: 4 });
const wideMsets = on("MSET", "9-ssd", 20, { keys: 10, pool: POOL });
const conflictingMsets = on("MSET", "9-ssd", 10, { callers: 18, keys: 10, pool: 2000 });
const mixedPipelines = on("GET+SET+pipeline", "6-hdd", 10, { keys: 50, pool: POOL });
const readingMultis = on("MULTI+reads", "6-hdd", 6, { callers: 6, keys: 100 });
const getPipelines = on("GET+pipeline", "3-ssd", 10, { callers: 3, keys: 200 });
const counters = on("batch+counter", "3-ssd", 16, { callers: 24, keys: 2 });
const counterBursts = on("batch+counter", "6-hdd", 3, { callers: 6, pool: 4 });
const hashIncrements = on("hash.increment", "3-ssd", 30, { callers: 6, pool: 4 });
const rivalTransactions = on("transaction", "6-hdd", 6, { callers: 12, keys: 2, pool: 4 });
const queues = on("EVAL+queue", "6-ssd", 20, { callers: 6 });
const chains = on("EVAL+chain", "6-ssd", 10, { callers: 3, keys: 8 });
const walks = on("EVAL+walk", "3-hdd", 1, { callers: 2, keys: 4096, isCold: true });
const coldDeletions = on("deletePrefix", "3-hdd", 1, { keys: 500, isCold: true });

export const SHORTCUTS: readonly Shortcut[] = [
  msets100("gathering", "rate", NO_GATHERING),
  pipelines("gathering", "rate", NO_GATHERING),
  unrelatedMsets(
    "gathering ends without meetings",
    "loaded rate",
    changed(Gathering.prototype, "onHosted", doesNothing),
  ),
  unrelatedMsets("gathering pauses", "loaded rate", changed(GATHERING, "pauseTicks", 0)),
  msets10("busy node", "loaded rate", busy({ samples: Infinity })),
  msets10("busy node stays busy", "loaded rate", busy({ calmSamples: 1 })),
  loneMsets("busy node stages a light load", "rate", busy({ samples: 0, leastKeys: 0 })),
  msets10("staged commits", "rate", tuned({ slowFlushUs: Infinity })),
  largeMsets("large commits take shares", "cpu", tuned({ sharedKeys: Infinity })),
  wideMsets("shares at once", "rate", ONE_SHARE_AT_A_TIME),
  conflictingMsets("shares in order", "rate", changed(IN_ORDER, "ticks", 0)),
  localMsets("joint commits", "loaded rate", tuned({ jointCommits: false })),
  localMsets(
    "overwrites",
    "cpu",
    changed(OverwriteCommit.prototype, "prepare", () => null),
  ),
  smallMsets("shared commits", "cpu", changed(SHARED_ROUND, "bytes", -1)),
  spreadMsets("waves", "cpu", changed(Waves.prototype, "add", doesNothing)),
  getPipelines("plain reads", "cpu", changed(PlainReads.prototype, "read", declines)),
  readingMultis("checked reads", "loaded rate", tuned({ checkedKeys: Infinity })),
  mixedPipelines(
    "checked reads of pipelines",
    "rate",
    changed(STAGING, "isChecked", () => false),
  ),
  repeatedMsets("resolutions wait", "rate", changed(RESOLUTION_WAIT_TICKS, "most", 0)),
  counters(
    "forwarding",
    "rate",
    changed(Routes.prototype, "ofHot", () => null),
  ),
  counterBursts("early claims", "rate", NO_EARLY_CLAIMS),
  hashIncrements("early claims", "rate", NO_EARLY_CLAIMS),
  rivalTransactions(
    "turns across the cluster",
    "rate",
    changed(ClusterTurns.prototype, "take", () => ({ ready: Promise.resolve(), end: doesNothing })),
  ),
  queues(
    "forwarding to another group",
    "rate",
    changed(Routes.prototype, "ofForeign", () => null),
  ),
  chains(
    "guesses",
    "rate",
    changed(Guesses.prototype, "get", () => null),
  ),
  walks("read-ahead", "rate", NO_READ_AHEAD),
  coldDeletions(
    "blind deletions",
    "rate",
    changed(Transactions.prototype, "allowsBlindDeletions", () => false),
  ),
  on("SET", "3-ssd", 60, { callers: 64, keys: 1 })("fast path", "cpu", { tuning: { fastPath: false } }),
  on("GET", "3-ssd", 120, { callers: 64, keys: 1 })("fast path", "cpu", { tuning: { fastPath: false } }),
];
