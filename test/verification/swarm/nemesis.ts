/**
 * The nemesis injects the faults of a plan into a cluster, at random times, and ends them all when `end` is called. It
 * stays within the assumptions of the protocol: only a minority of disks loses durable state (Plan.expendable). While a
 * disk loses state silently, no other fault is active, because nodes detect such a loss only with the help of their
 * peers (P29).
 */
import type { Random } from "../../../src/base/random.ts";
import type { NodeError } from "../../../src/replica/common/node-error.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { SimulatedCluster } from "../group/cluster.ts";
import { DiskStrikes } from "./disk-strikes.ts";
import { FAULT_KINDS, type FaultKind } from "../../../src/sim/fault-kinds.ts";
import { strikeNetwork } from "./network-strikes.ts";
import type { Oracle, Report } from "./oracle.ts";
import type { Plan } from "./plan.ts";
import { StoreOpenError } from "../../../src/storage/errors.ts";

/** After this many failed starts in sequence, a damaged machine is replaced. */
const MOST_FAILED_STARTS = 4;
const STORM_RESTARTS = 6;
/** Longest time until a dead process is restarted. */
const LATEST_RESTART_US = 700_000;
/** Faults that last for the whole run or result from the load, so that there is no single strike. */
const CONTINUOUS: ReadonlySet<FaultKind> = new Set([
  "drop",
  "duplicate",
  "reorder",
  "delay",
  "corrupt-frame",
  "skewed-rate",
  "disk-full",
  "hot-key",
  "large-values",
  "overload",
]);

/** The part of the nemesis that strikes use. */
export interface Arena {
  readonly cluster: SimulatedCluster;
  readonly plan: Plan;
  readonly random: Random;
  /** Calls `run` later, even if the faults have ended by then. */
  later(us: number, run: () => void): void;
  /** Calls `run` later, unless the faults have ended by then. */
  meanwhile(us: number, run: () => void): void;
}

export class Nemesis implements Arena {
  readonly cluster: SimulatedCluster;
  readonly plan: Plan;
  readonly random: Random;
  readonly #report: Report;
  readonly #strikes: readonly FaultKind[];
  readonly #disks: DiskStrikes;
  /** Nodes that cannot be started any more. */
  readonly #lost = new Set<ReplicaId>();
  readonly #failedStarts: number[];
  /** Replicas that are configured with a wrong cluster id now. */
  readonly #wrongCluster = new Set<ReplicaId>();
  /** Replicas that ever were. */
  readonly #everWrongCluster = new Set<ReplicaId>();
  #pauses: number[];
  #ended = false;
  /** A disk loses state, so no other fault begins. */
  #exclusive = false;

  constructor(
    cluster: SimulatedCluster,
    plan: Plan,
    random: Random,
    report: Report,
    oracle: Pick<Oracle, "allowLoss" | "distrust" | "missingVotes">,
  ) {
    this.cluster = cluster;
    this.plan = plan;
    this.random = random;
    this.#report = report;
    this.#failedStarts = new Array<number>(plan.replicas).fill(0);
    this.#pauses = new Array<number>(plan.replicas).fill(0);
    this.#disks = new DiskStrikes({
      cluster,
      plan,
      random,
      allowLoss: oracle.allowLoss.bind(oracle),
      distrust: oracle.distrust.bind(oracle),
      missingVotes: oracle.missingVotes.bind(oracle),
      report,
      later: (us, run) => this.later(us, run),
      meanwhile: (us, run) => this.meanwhile(us, run),
      start: (replica) => this.startNow(replica),
      // A node with a wrong cluster id would bootstrap on an empty disk as a new node of that other cluster.
      isLost: (replica) => this.#lost.has(replica) || this.#wrongCluster.has(replica),
      replace: (replica) => this.#replace(replica),
      alone: (run) => this.#beAlone(run),
    });
    this.#strikes = [...plan.kinds].filter((kind) => !CONTINUOUS.has(kind));
  }

  /** True if the node cannot be started any more. */
  isLost(replica: ReplicaId): boolean {
    return this.#lost.has(replica);
  }

  clusterIdOf(replica: ReplicaId): string {
    return this.#wrongCluster.has(replica) ? "another" : "sim";
  }

  get disks(): DiskStrikes {
    return this.#disks;
  }

  /** True while a disk loses state. Do not call `end` meanwhile. */
  get isBusy(): boolean {
    return this.#exclusive;
  }

  begin(): void {
    const { faults } = this.cluster.network;
    const { kinds } = this.plan;
    const rate = (kind: FaultKind, most: number): number =>
      kinds.has(kind) ? (most * (1 + this.random.below(100))) / 100 : 0;
    faults.drop = rate("drop", 0.05);
    faults.duplicate = rate("duplicate", 0.05);
    faults.reorder = rate("reorder", 0.08);
    faults.delay = rate("delay", 0.05);
    faults.delayUs = 1000 + this.random.below(40_000);
    faults.corrupt = rate("corrupt-frame", 0.003);
    if (this.#strikes.length > 0) this.#nextStrike();
    this.#merge();
  }

  /** Injects no further faults, and undoes the present ones as far as possible. */
  end(): void {
    this.#ended = true;
    const { network } = this.cluster;
    Object.assign(network.faults, { drop: 0, duplicate: 0, reorder: 0, delay: 0, corrupt: 0 });
    network.heal();
    for (const end of network.ends()) end?.readSlowly(0);
    this.#disks.end();
    for (let replica = 0; replica < this.plan.replicas; replica++) {
      this.cluster.slowDisk(replica, 1);
      for (; (this.#pauses[replica] ?? 0) > 0; this.#pauses[replica] = (this.#pauses[replica] ?? 0) - 1) {
        this.cluster.resume(replica);
      }
    }
    this.#wrongCluster.clear();
    this.startDead();
  }

  /** Starts all nodes that do not run. */
  startDead(): void {
    for (let replica = 0; replica < this.plan.replicas; replica++)
      if (!this.cluster.isUp(replica)) this.startNow(replica);
  }

  /** Merges all stores repeatedly, because merge can run at any time (D5). */
  #merge(): void {
    this.meanwhile(20_000 + this.random.below(60_000), () => {
      for (let replica = 0; replica < this.plan.replicas; replica++) this.cluster.store(replica)?.mergeAll();
      this.#merge();
    });
  }

  later(us: number, run: () => void): void {
    this.cluster.time.after(us, run);
  }

  meanwhile(us: number, run: () => void): void {
    this.cluster.time.after(us, () => {
      if (!this.#ended) run();
    });
  }

  #nextStrike(): void {
    this.meanwhile(1000 + this.random.below(this.plan.strikeEveryMs * 2000), () => {
      if (!this.#exclusive) this.strike(this.#strikes[this.random.below(this.#strikes.length)] ?? "kill");
      this.#nextStrike();
    });
  }

  /** Heals the network and starts all nodes before a disk loses state. */
  #beAlone(run: (done: () => void) => void): void {
    if (this.#exclusive || this.#ended) return;
    this.#exclusive = true;
    this.cluster.network.heal();
    for (let replica = 0; replica < this.plan.replicas; replica++) {
      while ((this.#pauses[replica] ?? 0) > 0) this.#resume(replica);
    }
    this.startDead();
    run(() => {
      this.#exclusive = false;
    });
  }

  strike(kind: FaultKind): void {
    this.cluster.trace.note("fault", 0, FAULT_KINDS.indexOf(kind));
    this.cluster.trace.log(`fault: ${kind}`);
    if (strikeNetwork(this, kind) || this.#disks.strike(kind)) return;
    const victim = this.random.below(this.plan.replicas);
    switch (kind) {
      case "kill":
        this.#kill(victim, 5000 + this.random.below(600_000));
        return;
      case "kill-all":
        this.#killAll();
        return;
      case "pause":
        this.#pause(victim, 30_000 + this.random.below(1_200_000), kind);
        return;
      case "stall":
        this.#pause(victim, 2000 + this.random.below(60_000), kind);
        return;
      case "restart-storm":
        this.#storm(victim, STORM_RESTARTS);
        return;
      case "crash-in-recovery":
        this.#crashInRecovery(victim);
        return;
      case "wall-jump":
        this.#jumpWall(victim);
        return;
      case "machine-replaced": {
        const expendable = this.plan.expendable[this.random.below(Math.max(1, this.plan.expendable.length))];
        if (expendable !== undefined) this.#disks.replace(expendable);
        return;
      }
      case "learner-toggled":
        this.#toggleLearner(victim);
        return;
      case "wrong-cluster":
        this.#startInWrongCluster(victim);
        return;
      case "swapped-disks":
        this.#swapDisks(victim, (victim + 1 + this.random.below(this.plan.replicas - 1)) % this.plan.replicas);
        return;
      default:
    }
  }

  #jumpWall(victim: ReplicaId): void {
    const jump = this.cluster.clocks.drawJump(victim, this.random, (replica) => this.cluster.isUp(replica));
    if (jump === null) return;
    this.cluster.jumpWall(...jump);
    this.cluster.hits.hit("wall-jump");
  }

  // ---- processes

  #kill(victim: ReplicaId, downUs: number): boolean {
    if (!this.cluster.isUp(victim)) return false;
    this.cluster.kill(victim, this.random.chance(0.2) ? "silent" : "closed");
    this.#pauses[victim] = 0;
    this.cluster.hits.hit("kill");
    this.meanwhile(downUs, () => this.startNow(victim));
    return true;
  }

  #killAll(): void {
    let some = false;
    const downUs = 1000 + this.random.below(80_000);
    for (let replica = 0; replica < this.plan.replicas; replica++) {
      if (this.#kill(replica, downUs + this.random.below(30_000))) some = true;
    }
    if (some) this.cluster.hits.hit("kill-all");
  }

  #storm(victim: ReplicaId, times: number): void {
    if (times === 0 || this.#exclusive || !this.#kill(victim, 500 + this.random.below(4000))) return;
    if (times < STORM_RESTARTS) this.cluster.hits.hit("restart-storm");
    this.meanwhile(6000 + this.random.below(30_000), () => this.#storm(victim, times - 1));
  }

  #crashInRecovery(victim: ReplicaId): void {
    if (!this.#kill(victim, 0)) return;
    this.meanwhile(1 + this.random.below(1500), () => {
      if (!this.cluster.isUp(victim) || this.cluster.node(victim) !== null || this.#exclusive) return;
      if (this.#kill(victim, this.random.below(3000))) this.cluster.hits.hit("crash-in-recovery");
    });
  }

  #pause(victim: ReplicaId, us: number, kind: "pause" | "stall"): void {
    if (!this.cluster.isUp(victim)) return;
    this.cluster.pause(victim);
    this.#pauses[victim] = (this.#pauses[victim] ?? 0) + 1;
    this.meanwhile(us, () => {
      if (this.#resume(victim) > 0) this.cluster.hits.hit(kind);
    });
  }

  #resume(victim: ReplicaId): number {
    const pauses = this.#pauses[victim] ?? 0;
    if (pauses === 0) return 0; // the process was killed, or the faults have ended
    this.#pauses[victim] = pauses - 1;
    return this.cluster.resume(victim);
  }

  /** Starts a replica that does not run. False: this failed or is impossible. */
  startNow(replica: ReplicaId): boolean {
    if (this.cluster.isUp(replica) || this.#lost.has(replica)) return false;
    try {
      this.cluster.start(replica);
      // The power can fail while the node opens its disk.
      if (!this.cluster.isUp(replica)) this.onKilled(replica);
      else this.#failedStarts[replica] = 0;
      return this.cluster.isUp(replica);
    } catch (error) {
      if (!(error instanceof StoreOpenError)) throw error;
      this.cluster.trace.log(`n${replica + 1} does not open its store: ${error.message}`);
      if (!this.#disks.isOpenExpected(replica, error)) {
        this.#report("fatal", `n${replica + 1} does not open its store: ${error.message}`);
      }
      this.#failed(replica);
      return false;
    }
  }

  #failed(replica: ReplicaId): void {
    const failures = (this.#failedStarts[replica] ?? 0) + 1;
    this.#failedStarts[replica] = failures;
    if (this.#disks.mayBeBroken(replica) && failures >= MOST_FAILED_STARTS) this.#replace(replica);
    else this.cluster.time.after(20_000, () => this.startNow(replica));
  }

  /** Restarts a node that stopped with an error, or replaces its machine if the disk is useless. */
  onFatal(replica: ReplicaId, error: NodeError): void {
    const expected =
      this.#disks.isExpected(replica, error) || (error.code === "foreign" && this.#everWrongCluster.has(replica));
    if (!expected) this.#report("fatal", `n${replica + 1} stopped without an injected fault: ${error.message}`);
    // The identity on the disk is damaged, so an operator has to provide an empty disk.
    const isBeyondUse = error.code === "damaged" && this.#disks.mayBeBroken(replica);
    this.cluster.time.after(1000, () => {
      this.cluster.kill(replica);
      this.#pauses[replica] = 0;
      if (isBeyondUse) {
        this.#replace(replica);
        return;
      }
      if (!this.#wrongCluster.has(replica)) this.startNow(replica);
    });
  }

  /** Restarts a dead process after a while, unless this has happened by then. */
  onKilled(replica: ReplicaId): void {
    this.#pauses[replica] = 0;
    this.cluster.time.after(LATEST_RESTART_US, () => {
      if (!this.#wrongCluster.has(replica)) this.startNow(replica);
    });
  }

  // ---- operators

  /** Makes the replica a learner by command, and a voter again later (P30). */
  #toggleLearner(victim: ReplicaId): void {
    if (!this.cluster.setLearner(victim, true)) return;
    this.cluster.hits.hit("learner-toggled");
    // The process can die before the change is durable, so repeat it until it is.
    let isBack = false;
    const back = (): void => {
      if (isBack) return;
      this.cluster.setLearner(victim, false, () => {
        isBack = true;
      });
      this.later(20_000, back);
    };
    this.later(10_000 + this.random.below(600_000), back);
  }

  /** Replaces the machine by one with the same name and an empty disk (P33). */
  #replace(victim: ReplicaId): void {
    this.cluster.kill(victim);
    this.#disks.retire(victim);
    this.cluster.wipe(victim);
    this.#failedStarts[victim] = 0;
    this.cluster.hits.hit("machine-replaced");
    this.startNow(victim);
  }

  /** Starts the node with another cluster id. It must refuse its own disk, and its peers must refuse it. */
  #startInWrongCluster(victim: ReplicaId): void {
    // On an empty disk, the node would bootstrap as a new node of that other cluster.
    if (this.cluster.node(victim) === null || this.#wrongCluster.size > 0) return;
    this.cluster.kill(victim);
    this.#pauses[victim] = 0;
    this.#wrongCluster.add(victim);
    this.#everWrongCluster.add(victim);
    if (!this.startNow(victim)) this.#wrongCluster.delete(victim);
    this.later(30_000, () => {
      if (!this.#wrongCluster.has(victim)) return;
      if (this.cluster.node(victim) !== null)
        this.#report("identity", `n${victim + 1} serves with the id of another cluster`);
      this.cluster.hits.hit("wrong-cluster");
      this.cluster.kill(victim);
      this.#pauses[victim] = 0;
      this.#wrongCluster.delete(victim);
      this.startNow(victim);
    });
  }

  #swapDisks(a: ReplicaId, b: ReplicaId): void {
    const { disks } = this.cluster;
    if (!this.cluster.isUp(a) || !this.cluster.isUp(b) || this.#lost.has(a) || this.#lost.has(b)) return;
    for (const replica of [a, b]) {
      this.cluster.kill(replica);
      this.#pauses[replica] = 0;
    }
    const [first, second] = [disks[a], disks[b]];
    if (first === undefined || second === undefined) return;
    disks[a] = second;
    disks[b] = first;
    try {
      this.cluster.start(a);
      if (this.cluster.isUp(a)) this.#report("identity", `n${a + 1} starts on the disk of n${b + 1}`);
      this.cluster.kill(a); // if the node does not run, the power failed while it opened the disk
    } catch (error) {
      if (!(error instanceof StoreOpenError)) throw error;
      this.cluster.hits.hit("swapped-disks");
    }
    disks[a] = first;
    disks[b] = second;
    for (const replica of [a, b]) this.startNow(replica);
  }
}
