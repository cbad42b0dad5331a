/**
 * Injects disk faults. Errors that the store reports can affect any replica: its node restarts on the same disk. Silent
 * loss and damage affect only expendable replicas. Some losses are detectable only by what the peers remember (P29).
 * They happen while no other fault is active.
 */
import type { Key } from "../../../src/base/key.ts";
import type { Random } from "../../../src/base/random.ts";
import type { NodeError } from "../../../src/replica/common/node-error.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { NodeStats } from "../../../src/replica/service.ts";
import type { SimulatedDisk } from "../../../src/sim/medium.ts";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.ts";
import type { MemoryFaults } from "../../../src/sim/store/memory-store.ts";
import type { Store } from "../../../src/storage/store.ts";
import type { StoreOpenError } from "../../../src/storage/errors.ts";
import { nameOf, type SimulatedCluster } from "../group/cluster.ts";
import type { Report } from "./oracle.ts";
import { type DiskFaultKind, EngineDisk } from "./engine-disk.ts";
import type { FaultKind } from "../../../src/sim/fault-kinds.ts";
import type { Plan } from "./plan.ts";

interface StruckNode {
  stats(): Pick<NodeStats, "mode" | "restoring" | "corruptKeys" | "loss" | "lossAll" | "incarnation" | "peers">;
}

/** The replicas of one group, or whole nodes, by their numbers. */
export interface StruckCluster
  extends Pick<
    SimulatedCluster,
    "time" | "hits" | "isUp" | "kill" | "wipe" | "putDisk" | "slowDisk" | "store" | "nodeStore"
  > {
  readonly disks: readonly SimulatedDisk[];
  /** Null if the node is not open. */
  opened(replica: ReplicaId): StruckNode | null;
  /** Null if it does not serve. */
  node(replica: ReplicaId): StruckNode | null;
}

/** The part of the nemesis that disk faults use. */
export interface DiskArena {
  readonly cluster: StruckCluster;
  readonly plan: Pick<Plan, "replicas" | "expendable" | "roams">;
  readonly random: Random;
  readonly later: (us: number, run: () => void) => void;
  /** Like `later`, unless the faults have ended by then. */
  readonly meanwhile: (us: number, run: () => void) => void;
  readonly report: Report;
  /** From now on, records of this replica may be damaged or old. */
  allowLoss(replica: ReplicaId): void;
  /** The replica runs on an old copy of its disk that its peers have not recognized yet. */
  distrust(replica: ReplicaId, keys: ReadonlySet<Key>): void;
  missingVotes(replica: ReplicaId, store: Store | null): ReadonlySet<Key>;
  start(replica: ReplicaId): boolean;
  isLost(replica: ReplicaId): boolean;
  /** Another machine takes the replica's place. */
  replace(replica: ReplicaId): void;
  /** Calls `run` and injects no other fault until `done`. Does nothing if this is impossible now. */
  alone(run: (done: () => void) => void): void;
}

/** Faults that the simulated disk injects itself, with their names there. */
const ARMED: Partial<Record<FaultKind, DiskFaultKind>> = {
  "read-error": "read-error",
  "write-error": "write-error",
  "flush-error": "flush-error",
  "short-write": "short-write",
  "lost-flushed": "lying-flush",
  "lost-write": "lost-write",
  "bit-flip": "bit-flip",
  "bad-blocks": "bad-blocks",
  "misdirected-write": "misdirected-write",
  "stale-read": "stale-read",
  truncated: "truncated-volume",
};
/** Effects of power failures on unflushed writes. The disk counts them. */
const OF_POWER = ["lost-unflushed", "torn-write", "reordered-writes"] as const;
/** Longest wait for a fault to occur before the process is killed. */
const WAIT_US = 200_000;
const POLL_US = 5000;
const FOLLOW_US = 500;
/** Longest time until a node notices that its disk lost state. */
const DETECTION_US = 1_200_000;

/** Numbers of a replica's last loss, and of its last loss of all state. */
interface LossNumbers {
  readonly last: number;
  readonly all: number;
}

export class DiskStrikes {
  readonly #arena: DiskArena;
  /** Replicas with a store in memory whose next batch or read fails. */
  readonly #failNextBatch = new Set<ReplicaId>();
  readonly #breakNextRead = new Set<ReplicaId>();
  /** Replicas whose disks had errors. */
  readonly #errors = new Set<ReplicaId>();
  /** Replicas whose disks may have lost state, with their loss numbers before. */
  readonly #losses = new Map<ReplicaId, LossNumbers>();
  readonly #copies = new Map<ReplicaId, SimulatedDisk>();
  /** Replaced disks. Their faults are counted at the end. */
  readonly #retired: SimulatedDisk[] = [];

  constructor(arena: DiskArena) {
    this.#arena = arena;
  }

  /** Faults of a replica's store in memory. */
  faultsOf(replica: ReplicaId): MemoryFaults {
    const { hits } = this.#arena.cluster;
    return {
      batch: () => {
        if (!this.#failNextBatch.delete(replica)) return "ok";
        hits.hit("write-error");
        return "failed";
      },
      read: () => {
        if (!this.#breakNextRead.delete(replica)) return "ok";
        hits.hit("read-error");
        return "corrupt";
      },
    };
  }

  /** Cancels all faults that have not occurred yet. */
  end(): void {
    this.#failNextBatch.clear();
    this.#breakNextRead.clear();
    for (const disk of this.#arena.cluster.disks) if (disk instanceof EngineDisk) disk.disarm();
  }

  mayHaveLost(replica: ReplicaId): boolean {
    return this.#losses.has(replica);
  }

  mayBeBroken(replica: ReplicaId): boolean {
    return this.#losses.has(replica) || this.#errors.has(replica);
  }

  /** True if the node failed because of an injected disk fault. */
  isExpected(replica: ReplicaId, error: NodeError): boolean {
    if (error.message.includes("would undo")) return false; // no fault of a disk excuses a step back (D40)
    if (error.code === "io") return this.mayBeBroken(replica);
    return error.code === "damaged" && this.#losses.has(replica);
  }

  isOpenExpected(replica: ReplicaId, error: StoreOpenError): boolean {
    return error.code !== "locked" && this.mayBeBroken(replica);
  }

  /** Injects a disk fault. False: the kind is not one of these. */
  strike(kind: FaultKind): boolean {
    const { plan, random } = this.#arena;
    const anyReplica = random.below(plan.replicas);
    const expendable =
      plan.roams !== null
        ? this.#drawLosingReplica()
        : plan.expendable[random.below(Math.max(1, plan.expendable.length))];
    switch (kind) {
      case "slow-disk":
        this.#slow(anyReplica);
        return true;
      case "write-error":
      case "flush-error":
      case "short-write":
        this.#fail(kind, anyReplica);
        return true;
      case "torn-write":
      case "reordered-writes":
      case "lost-unflushed":
        this.#cutPower(anyReplica);
        return true;
      case "read-error":
      case "bit-flip":
      case "bad-blocks":
        if (expendable !== undefined) this.#damage(kind, expendable);
        return true;
      case "lost-flushed":
      case "lost-write":
      case "misdirected-write":
      case "stale-read":
      case "truncated":
        if (expendable !== undefined) this.#loseState(kind, expendable);
        return true;
      case "disk-lost":
        if (expendable !== undefined) this.#loseDisk(expendable);
        if (plan.roams !== null && expendable !== undefined) this.#loseNext(expendable);
        return true;
      case "machine-replaced":
        if (plan.roams === null) return false;
        if (expendable !== undefined) this.replace(expendable);
        return true;
      case "old-copy":
        if (expendable !== undefined) this.#restoreCopy(expendable);
        return true;
      default:
        return kind === "disk-full";
    }
  }

  #slow(victim: ReplicaId): void {
    const { cluster, random, later } = this.#arena;
    cluster.slowDisk(victim, 3 + random.below(100));
    later(10_000 + random.below(400_000), () => cluster.slowDisk(victim, 1));
  }

  #arm(kind: FaultKind, victim: ReplicaId): boolean {
    const disk = this.#arena.cluster.disks[victim];
    const fault = ARMED[kind];
    if (!(disk instanceof EngineDisk) || fault === undefined) return false;
    return disk.arm({ kind: fault, in: 1 + this.#arena.random.below(4), seed: this.#arena.random.next32() });
  }

  #fail(kind: FaultKind, victim: ReplicaId): void {
    if (!this.#arena.cluster.isUp(victim)) return;
    this.#errors.add(victim);
    if (!this.#arm(kind, victim) && kind === "write-error") this.#failNextBatch.add(victim);
  }

  #cutPower(victim: ReplicaId): void {
    const { cluster, random } = this.#arena;
    const disk = cluster.disks[victim];
    if (!(disk instanceof EngineDisk) || !cluster.isUp(victim)) return;
    const when = (["before", "within", "after"] as const)[random.below(3)] ?? "within";
    disk.armPowerCut({ in: 1 + random.below(30), when, seed: random.next32() });
  }

  /** Damages single records. The replica then has no vote for their keys (P30). */
  #damage(kind: FaultKind, victim: ReplicaId): void {
    const { cluster, random } = this.#arena;
    if (!cluster.isUp(victim)) return;
    this.#mayLose(victim);
    if (this.#arm(kind, victim)) return;
    const disk = cluster.disks[victim];
    if (!(disk instanceof MemoryDisk)) return;
    if (kind === "read-error") {
      this.#breakNextRead.add(victim);
      return;
    }
    const keys = [...disk.keys];
    const [key, records] = keys[random.below(Math.max(1, keys.length))] ?? [];
    const position = records?.[records.length - 1]?.position;
    if (key !== undefined && position !== undefined && disk.corrupt(key, position)) cluster.hits.hit("bit-flip");
    cluster.store(victim)?.scrubAll();
  }

  #mayLose(victim: ReplicaId): void {
    this.#losses.set(victim, this.#lossesOf(victim));
    this.#arena.allowLoss(victim);
  }

  /** The disk silently loses or damages durable data. Then the process is killed, and the next one must detect the loss. */
  #loseState(kind: FaultKind, victim: ReplicaId): void {
    const { cluster, random } = this.#arena;
    if (!(cluster.disks[victim] instanceof EngineDisk) || this.#arena.isLost(victim)) return;
    this.#arena.alone((done) => {
      this.#mayLose(victim);
      const before = this.#hitsOf(kind, victim);
      this.#arm(kind, victim);
      const untilUs = cluster.time.nowUs + WAIT_US;
      const wait = (): void => {
        const struck = this.#hitsOf(kind, victim) > before;
        if (!struck && cluster.time.nowUs < untilUs) {
          this.#arena.later(POLL_US, wait);
          return;
        }
        // Wait until the peers know the replica's watermark. A loss that no peer knows about is undetectable (D17).
        this.#arena.later(WAIT_US + random.below(60_000), () => {
          this.#restart(victim, () => {
            // A truncated disk can fail at any later write, so an operator would replace it.
            if (kind === "truncated") this.#arena.replace(victim);
            done();
          });
        });
      };
      wait();
    });
  }

  /** Restarts the replica after a power failure, and waits until it has detected the loss. */
  #restart(victim: ReplicaId, done: () => void): void {
    const { cluster } = this.#arena;
    const disk = cluster.disks[victim];
    cluster.kill(victim, "silent");
    if (disk instanceof EngineDisk) disk.disarm();
    this.#arena.start(victim);
    this.#awaitDetection(victim, done);
  }

  /** Calls `done` when the new process has reported a loss, or after DETECTION_US. */
  #awaitDetection(victim: ReplicaId, done: () => void): void {
    const { cluster } = this.#arena;
    const untilUs = cluster.time.nowUs + DETECTION_US;
    const check = (): void => {
      if (this.#isDetected(victim) || this.#arena.isLost(victim) || cluster.time.nowUs >= untilUs) done();
      else this.#arena.later(POLL_US, check);
    };
    check();
  }

  #isWhole(replica: ReplicaId): boolean {
    const stats = this.#arena.cluster.node(replica)?.stats();
    return stats?.mode === "voter" && !stats.restoring && stats.corruptKeys === 0;
  }

  /** For Plan.roams: a random replica, if enough others have no loss to repair. */
  #drawLosingReplica(): ReplicaId | undefined {
    const { random, plan } = this.#arena;
    const victim = random.below(plan.replicas);
    let whole = 0;
    for (let replica = 0; replica < plan.replicas; replica++) {
      if (replica !== victim && this.#isWhole(replica)) whole++;
    }
    return whole >= (plan.roams === "all" ? plan.replicas - 1 : 1) ? victim : undefined;
  }

  /** For Plan.roams: as soon as a replica has repaired its loss, another one usually loses its disk. */
  #loseNext(victim: ReplicaId): void {
    this.#arena.meanwhile(FOLLOW_US, () => {
      if (!this.#isWhole(victim)) this.#loseNext(victim);
      else if (this.#arena.random.chance(0.7)) this.strike("disk-lost");
    });
  }

  /** Replaces the machine of a running node by one with the same name and an empty disk (P33). */
  replace(victim: ReplicaId): void {
    if (!this.#arena.cluster.isUp(victim) || this.#arena.isLost(victim)) return;
    this.#mayLose(victim);
    this.#arena.replace(victim);
  }

  #loseDisk(victim: ReplicaId): void {
    const { cluster } = this.#arena;
    if (this.#arena.isLost(victim)) return;
    this.#mayLose(victim);
    cluster.kill(victim);
    this.retire(victim);
    cluster.wipe(victim);
    cluster.hits.hit("disk-lost");
    this.#arena.start(victim);
  }

  /** The first call copies the disk. A later one replaces the disk by its copy. */
  #restoreCopy(victim: ReplicaId): void {
    const { cluster } = this.#arena;
    const copy = this.#copies.get(victim);
    const disk = cluster.disks[victim];
    if (this.#arena.isLost(victim) || disk === undefined || !cluster.isUp(victim)) return;
    if (copy === undefined) {
      this.#copies.set(victim, disk.copy());
      this.#arena.later(50_000 + this.#arena.random.below(400_000), () => {
        if (this.#copies.has(victim)) this.#restoreCopy(victim);
      });
      return;
    }
    this.#arena.alone((done) => {
      // Detection needs peers that know the disk's present watermark (P29). So all replicas must be connected for a while first.
      // If one is not, or restarts, this fault is skipped.
      const before = this.#watermarkOf(victim);
      const incarnations = this.#incarnations();
      this.#arena.later(WAIT_US, () => {
        if (incarnations.includes(0) || incarnations.join() !== this.#incarnations().join()) {
          done();
          return;
        }
        this.#mayLose(victim);
        const knownMissing = this.#arena.missingVotes(victim, cluster.nodeStore(victim));
        cluster.kill(victim);
        this.retire(victim);
        cluster.putDisk(victim, copy);
        this.#copies.delete(victim);
        cluster.hits.hit("old-copy");
        this.#arena.start(victim);
        const isOlder = before > (cluster.store(victim)?.facts.recoveredWatermark ?? before);
        // Votes that were already missing belong to an earlier loss, which the peers know.
        const missing = [...this.#arena.missingVotes(victim, cluster.nodeStore(victim))];
        this.#arena.distrust(victim, new Set(missing.filter((key) => !knownMissing.has(key))));
        this.#awaitDetection(victim, () => {
          this.#arena.distrust(victim, new Set());
          const votes = cluster.node(victim) !== null && !this.#isDetected(victim);
          if (isOlder && votes) this.#arena.report("identity", `${nameOf(victim)} votes on an old copy of its disk`);
          done();
        });
      });
    });
  }

  /**
   * True if the replica has a new loss number. The number itself can repeat: an earlier process may have used it for a
   * single record, and lost it with its disk before any peer knew it. Then only `all` rises.
   */
  #isDetected(victim: ReplicaId): boolean {
    const before = this.#losses.get(victim) ?? { last: 0, all: 0 };
    const now = this.#lossesOf(victim);
    return now.last > before.last || now.all > before.all;
  }

  #lossesOf(victim: ReplicaId): LossNumbers {
    const stats = this.#arena.cluster.opened(victim)?.stats();
    return { last: stats?.loss ?? 0, all: stats?.lossAll ?? 0 };
  }

  /** The incarnation of each replica; 0 = it does not serve, or reaches none of its peers. */
  #incarnations(): number[] {
    const { cluster, plan } = this.#arena;
    return Array.from({ length: plan.replicas }, (_, replica) => {
      const { incarnation = 0, peers = [] } = cluster.node(replica)?.stats() ?? {};
      const others = peers.filter(({ state }) => state !== "self");
      return others.length === 0 || others.some(({ state }) => state === "connected") ? incarnation : 0;
    });
  }

  #watermarkOf(victim: ReplicaId): number {
    return this.#arena.cluster.store(victim)?.watermark() ?? 0;
  }

  /** Keeps the replica's disk, so that its faults are counted at the end. */
  retire(victim: ReplicaId): void {
    const disk = this.#arena.cluster.disks[victim];
    if (disk !== undefined) this.#retired.push(disk);
  }

  // ---- counting the faults of disks

  #hitsOf(kind: FaultKind, victim: ReplicaId): number {
    const disk = this.#arena.cluster.disks[victim];
    const fault = ARMED[kind];
    return disk instanceof EngineDisk && fault !== undefined ? disk.hits()[fault] : 0;
  }

  /** Adds the faults of all disks to the counts of the cluster. Call this once, at the end of a run. */
  countHits(): void {
    const { cluster } = this.#arena;
    for (const disk of new Set([...this.#retired, ...cluster.disks])) {
      if (!(disk instanceof EngineDisk)) continue;
      const hits = disk.hits();
      for (const [kind, fault] of Object.entries(ARMED)) cluster.hits.hit(kind as FaultKind, hits[fault]);
      for (const kind of OF_POWER) cluster.hits.hit(kind, hits[kind]);
    }
  }
}
