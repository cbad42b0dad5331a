/**
 * A plan contains all parameters of a run, drawn from its seed. Each seed gets other kinds of faults, numbers of
 * clients and speeds of disks, so that many seeds cover rare combinations (swarm testing). An option of the command
 * line replaces one parameter and does not change the others.
 */
import { Random } from "../../../src/base/random.ts";
import type { CollectionOptions } from "../../../src/replica/common/options.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import { LARGE_VALUE_BYTES } from "../../../src/storage/store.ts";
import { ENGINE_KINDS, FAULT_KINDS, type FaultKind } from "../../../src/sim/fault-kinds.ts";

export type EngineName = "native" | "memory";

/** Parameters that a caller can set. The others are drawn. */
export interface PlanOptions {
  /** Only for whole nodes: the folder of an earlier release. */
  readonly older?: string;
  readonly replicas?: number;
  readonly profile?: ProfileName;
  readonly engine?: EngineName;
  readonly operations?: number;
  readonly clients?: number;
  readonly keys?: number;
  /** Longest duration of the phase with faults, in virtual ms. */
  readonly faultyMs?: number;
  readonly without?: readonly FaultKind[];
  /** Nodes use a namespace of a shared store, as in a cluster of many groups. */
  readonly inNamespace?: boolean;
  /** Dead keys are collected at a high rate. */
  readonly collects?: boolean;
  /** Frames to one replica take this much longer, so that others can write a key many times within its round trip. */
  readonly distantMs?: number;
}

/** Number of keys of each sort (see operation-generator.ts). */
export interface KeyCounts {
  readonly counters: number;
  readonly registers: number;
  readonly mixed: number;
  readonly rich: number;
}

export interface Plan {
  readonly seed: number;
  readonly profile: ProfileName;
  readonly engine: EngineName;
  readonly replicas: number;
  readonly kinds: ReadonlySet<FaultKind>;
  /** Replicas whose disks may lose durable state: a minority, the same for the whole run. */
  readonly expendable: readonly ReplicaId[];
  /**
   * Not null: any replica may lose its whole disk, one after the other. At that time `all` others, or at least `one`,
   * have repaired their own losses. A key that two replicas have lost need not be served (P31), but no answer may be
   * wrong.
   */
  readonly roams: "all" | "one" | null;
  readonly clients: number;
  readonly keys: KeyCounts;
  readonly operations: number;
  /** Longest pause of a client between two operations. */
  readonly thinkUs: number;
  readonly mostValueBytes: number;
  readonly requestMs: number;
  readonly network: { leastDelayUs: number; mostDelayUs: number; slowChance: number; slowUs: number };
  readonly distantMs: number;
  readonly leastFlushUs: number;
  readonly mostFlushUs: number;
  readonly cacheBytes: number;
  readonly delayedCompletions: boolean;
  /** Small writes can overtake values of this size (D14). */
  readonly largeValueBytes: number;
  readonly volumes: 1 | 2;
  readonly capacityBytes: number;
  readonly extentBytes: number;
  readonly wallSkewMs: number;
  readonly rateSkew: number;
  /** A minority whose wall clocks can show any time. */
  readonly wrongClocks: readonly ReplicaId[];
  readonly inNamespace: boolean;
  readonly collection: Partial<CollectionOptions>;
  /** Expired values are replaced by tombstones in the background. If not, only reads and collections end such values. */
  readonly expiresInBackground: boolean;
  readonly strikeEveryMs: number;
  readonly faultyMs: number;
}

export const PROFILES = [
  "swarm",
  "calm",
  "network",
  "processes",
  "time",
  "disks",
  "load",
  "full",
  "repair",
  "losses",
  "sparse",
] as const;
export type ProfileName = (typeof PROFILES)[number];

const OF_PROFILE: Readonly<Record<ProfileName, (kind: FaultKind) => boolean>> = {
  swarm: () => true,
  /** Many keys with small values, so that most steps take the fast path. */
  sparse: (kind) => OF_SPARSE.has(kind),
  full: (kind) => kind === "disk-full",
  calm: () => false,
  network: between("drop", "corrupt-frame"),
  processes: between("kill", "crash-in-recovery"),
  time: between("wall-jump", "skewed-rate"),
  disks: (kind) => kind === "kill" || kind === "kill-all" || between("read-error", "old-copy")(kind),
  load: between("hot-key", "swapped-disks"),
  repair: (kind) => OF_REPAIR.has(kind),
  losses: (kind) => OF_LOSSES.has(kind),
};

/** Losses of votes, with other faults beside them (P29 to P33). */
const OF_REPAIR: ReadonlySet<FaultKind> = new Set([
  "drop",
  "reorder",
  "delay",
  "partition",
  "isolation",
  "kill",
  "kill-all",
  "read-error",
  "lost-flushed",
  "lost-write",
  "bit-flip",
  "bad-blocks",
  "misdirected-write",
  "stale-read",
  "truncated",
  "disk-lost",
  "old-copy",
  "machine-replaced",
  "learner-toggled",
]);
/** Repeated losses of whole disks, at different replicas. */
const OF_LOSSES: ReadonlySet<FaultKind> = new Set([
  "drop",
  "reorder",
  "delay",
  "partition",
  "isolation",
  "kill",
  "pause",
  "slow-disk",
  "disk-lost",
  "machine-replaced",
]);
const OF_SPARSE: ReadonlySet<FaultKind> = new Set([
  "drop",
  "duplicate",
  "reorder",
  "delay",
  "kill",
  "stall",
  "slow-disk",
]);
const SPARSE_KEYS: KeyCounts = { counters: 60, registers: 130, mixed: 0, rich: 10 };
/** Profiles whose seeds have a random selection of their kinds. The others have all. */
const DRAWN_PROFILES: readonly ProfileName[] = ["swarm", "repair", "losses", "sparse"];

/** Chance of each kind in these profiles. */
const KIND_CHANCE = 0.4;
/** The engine reserves several extents, so a disk with few extents has space for few large values. */
const SMALL_EXTENT_BYTES = 256 << 10;
const SMALL_DISK_BYTES = 12 * SMALL_EXTENT_BYTES;
const KEYS_THAT_FILL_IT = 60;
/** Additional request timeout on small disks, because many large values are in flight. */
const EXTRA_FOR_LARGE_MS = 60;
/** Additional request timeout with a distant replica. Without it, no request there could succeed in some seeds. */
const DISTANT_ROUND_TRIPS = 3;
const PLENTY_BYTES = 16 << 20;
/** A value has at most a quarter of an extent (D1), and an entry is a little longer than its value. */
const MOST_VALUE_BYTES = 30_000;
const EXTENT_BYTES = 128 << 10;
const LARGER = SMALL_EXTENT_BYTES / EXTENT_BYTES;
/** Plan.largeValueBytes for seeds with large values. Most of their values are longer. */
const OVERTAKEN_BYTES = 1000;
/** Duration of a pass of the collection, which covers all keys. */
const PASS_SECONDS = [0.02, 0.05, 0.1, 0.5];
const PLAN_STREAM = 0x706c616e;
const CLOCK_STREAM = 0x636c6f63;

function between(first: FaultKind, last: FaultKind): (kind: FaultKind) => boolean {
  return (kind) => {
    const at = FAULT_KINDS.indexOf(kind);
    return at >= FAULT_KINDS.indexOf(first) && at <= FAULT_KINDS.indexOf(last);
  };
}

export function drawPlan(seed: number, options: PlanOptions = {}): Plan {
  const random = new Random(seed ^ PLAN_STREAM);
  const { profile = "swarm", engine = "memory" } = options;
  const drawnReplicas = random.chance(0.3) && profile !== "sparse" ? 5 : 3;
  const replicas = options.replicas ?? drawnReplicas;
  const kinds = drawKinds(random, profile, engine, options.without ?? []);
  const drawnExpendable = drawMinority(random, replicas);
  const roams = profile !== "losses" ? null : seed % 2 === 0 ? "all" : "one";
  if (roams !== null) kinds.add("disk-lost");
  const expendable = profile === "repair" && drawnExpendable.length === 0 ? [seed % replicas] : drawnExpendable;
  const rough = random.chance(0.5);
  const drawnClients = 1 + random.below(random.chance(0.3) ? 24 : 8);
  const drawnOperations = 300 + random.below(60);
  const clients = options.clients ?? drawnClients;
  const operations = options.operations ?? drawnOperations;
  const small = kinds.has("disk-full");
  const keys =
    profile === "sparse" && options.keys === undefined
      ? SPARSE_KEYS
      : drawKeys(random, options.keys, kinds.has("hot-key"), small);
  const large = kinds.has("large-values");
  const faultyMs = 800 + random.below(random.chance(0.2) ? 8000 : 2500);
  const thinkUs = random.chance(0.5)
    ? 1 + random.below(2000)
    : Math.floor((faultyMs * 1000 * drawnClients * 1.6) / drawnOperations);
  return {
    seed,
    profile,
    engine,
    replicas,
    kinds,
    expendable,
    roams,
    clients,
    keys,
    operations,
    thinkUs,
    mostValueBytes:
      large || small
        ? (2000 + random.below(MOST_VALUE_BYTES - 2000)) * (small ? LARGER : 1)
        : 4 + random.below(random.chance(0.3) ? 1500 : 60),
    requestMs:
      (kinds.has("overload") ? 10 + random.below(60) + (small ? EXTRA_FOR_LARGE_MS : 0) : 300 + random.below(1200)) +
      DISTANT_ROUND_TRIPS * (options.distantMs ?? 0),
    network: {
      leastDelayUs: 20 + random.below(60),
      mostDelayUs: rough ? 3000 : 300,
      slowChance: rough ? 0.02 : 0.002,
      slowUs: 40_000,
    },
    distantMs: options.distantMs ?? 0,
    leastFlushUs: 30 + random.below(100),
    mostFlushUs: random.chance(0.3) ? 8000 : 400,
    cacheBytes: random.chance(0.4) && profile !== "sparse" ? 64 + random.below(400) : 1 << 20,
    delayedCompletions: large,
    largeValueBytes: large ? OVERTAKEN_BYTES : LARGE_VALUE_BYTES,
    volumes: large && !small && seed % 2 === 0 ? 2 : 1,
    capacityBytes: small ? SMALL_DISK_BYTES : PLENTY_BYTES,
    extentBytes: small ? SMALL_EXTENT_BYTES : EXTENT_BYTES,
    wallSkewMs: random.chance(0.5) ? 1 + random.below(100) : 0,
    inNamespace: options.inNamespace ?? false,
    collection:
      options.collects === true ? { collects: true, passSeconds: PASS_SECONDS[seed % 4] ?? 1, retryMs: 5 } : {},
    expiresInBackground: options.collects !== true || seed % 3 > 0,
    wrongClocks: kinds.has("wall-jump") ? drawMinority(new Random(seed ^ CLOCK_STREAM), replicas) : [],
    rateSkew: kinds.has("skewed-rate") ? 0.02 + random.below(200) / 1000 : 0,
    strikeEveryMs: 20 + random.below(400),
    faultyMs: options.faultyMs ?? faultyMs,
  };
}

function drawKinds(
  random: Random,
  profile: ProfileName,
  engine: EngineName,
  without: readonly FaultKind[],
): Set<FaultKind> {
  const kinds = new Set<FaultKind>();
  for (const kind of FAULT_KINDS) {
    const drawn = random.chance(KIND_CHANCE) || !DRAWN_PROFILES.includes(profile);
    if (!drawn || !OF_PROFILE[profile](kind) || without.includes(kind)) continue;
    if (engine === "memory" && ENGINE_KINDS.has(kind)) continue;
    kinds.add(kind);
  }
  return kinds;
}

/** Draws a minority, which is rarely empty. */
function drawMinority(random: Random, replicas: number): ReplicaId[] {
  const chosen: ReplicaId[] = [];
  const tolerated = (replicas - 1) / 2;
  const wanted = Math.min(tolerated, random.below(tolerated + 2));
  while (chosen.length < wanted) {
    const replica = random.below(replicas);
    if (!chosen.includes(replica)) chosen.push(replica);
  }
  return chosen;
}

function drawKeys(random: Random, wanted: number | undefined, hot: boolean, many: boolean): KeyCounts {
  const most = hot ? 1 : 2 + random.below(6);
  const counts = {
    counters: random.below(most + 1),
    registers: 1 + random.below(most) + (many ? KEYS_THAT_FILL_IT : 0),
    mixed: random.chance(0.3) ? 1 : 0,
    rich: random.below(most + 1),
  };
  if (wanted === undefined) return counts;
  const sorts = ["registers", "rich", "counters", "mixed"] as const;
  const kept = { counters: 0, registers: 0, mixed: 0, rich: 0 };
  let left = Math.max(1, wanted);
  for (let round = 0; left > 0 && round < 32; round++) {
    for (const sort of sorts) {
      if (left === 0 || kept[sort] >= counts[sort]) continue;
      kept[sort]++;
      left--;
    }
  }
  return kept;
}

/** The given options as words of a command line. */
export function planWords(options: PlanOptions): string[] {
  const words: string[] = [];
  if (options.replicas !== undefined) words.push(`--replicas ${options.replicas}`);
  if (options.profile !== undefined && options.profile !== "swarm") words.push(`--profile ${options.profile}`);
  if (options.engine !== undefined) words.push(`--engine ${options.engine}`);
  if (options.operations !== undefined) words.push(`--ops ${options.operations}`);
  if (options.clients !== undefined) words.push(`--clients ${options.clients}`);
  if (options.keys !== undefined) words.push(`--keys ${options.keys}`);
  if (options.faultyMs !== undefined) words.push(`--faulty-ms ${options.faultyMs}`);
  if (options.distantMs !== undefined) words.push(`--distant-ms ${options.distantMs}`);
  if (options.inNamespace === true) words.push("--in-namespace");
  if (options.older !== undefined) words.push(`--older ${options.older}`);
  if (options.collects === true) words.push("--collects");
  if (options.without !== undefined && options.without.length > 0) words.push(`--without ${options.without.join(",")}`);
  return words;
}
