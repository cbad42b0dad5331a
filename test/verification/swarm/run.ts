/**
 * Runs one plan: a new cluster serves clients while the nemesis injects faults. Then the faults end, and quiescence.ts
 * checks that the cluster recovers. At last the history of every key must be linearizable. The result lists all
 * violations.
 */
import { Random } from "../../../src/base/random.ts";
import { Expiry } from "../../../src/replica/expiry/expiry.ts";
import { type ClusterTamper, SimulatedCluster } from "../group/cluster.ts";
import { QuiescenceChecks } from "./quiescence.ts";
import { memoryMedium } from "../../../src/sim/memory-medium.ts";
import { engineMedium } from "./engine-medium.ts";
import { RENDERER } from "./render.ts";
import type { FaultHits } from "../../../src/sim/fault-kinds.ts";
import { withoutGaps } from "./lifetimes.ts";
import { Ledger } from "./ledger.ts";
import { judgeHistory, UNDECIDED } from "./linearizability.ts";
import { replaced } from "./mutants/replaced.ts";
import { Nemesis } from "./nemesis.ts";
import { type KeyFacts, Oracle } from "./oracle.ts";
import type { Plan } from "./plan.ts";
import { Workload } from "./workload.ts";

export interface RunOptions {
  readonly tamper?: ClusterTamper;
  /** Keeps a log as text. */
  readonly withLog?: boolean;
  /** Called at the end, before the disks are freed. */
  readonly onEnd?: (cluster: SimulatedCluster) => void;
}

/** The result of one seed, in any profile. */
export interface SeedResult {
  readonly operations: number;
  /** The first violations, as "checker: description". */
  readonly violations: readonly string[];
  readonly hits: FaultHits;
  readonly traceHash: string;
  /** What has happened, by name. */
  readonly counts: Readonly<Record<string, number>>;
  readonly virtualMs: number;
  readonly log: readonly string[];
}

export interface RunResult extends SeedResult {
  readonly seed: number;
  readonly events: number;
  readonly decisions: number;
  readonly statuses: ReadonlyMap<string, number>;
}

const WORKLOAD_STREAM = 0x776f726b;
const NEMESIS_STREAM = 0x6e656d65;
const BOOTSTRAP_MS = 3000;
/** Virtual time between two checks whether a phase is over. */
const STEP_MS = 20;
/** Longest wait for a silent loss of state to end. */
const END_OF_STRIKE_MS = 5000;
const MOST_VIOLATIONS = 12;
const STACK_LINES = 8;
/** Longest time for the remaining operations of the plan after the faults have ended. */
const REST_OF_WORKLOAD_MS = 20_000;

export function runPlan(plan: Plan, options: RunOptions = {}): RunResult {
  return new Run(plan, options).run();
}

class Run {
  readonly #plan: Plan;
  readonly #violations: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #oracle: Oracle;
  readonly #ledger: Ledger;
  readonly #workload: Workload;
  readonly #nemesis: Nemesis;
  /** Of the present processes, before the final checks, which write each key at all replicas at once. */
  readonly #steps = { fastSteps: 0, generalSteps: 0 };
  readonly #onEnd: RunOptions["onEnd"];

  constructor(plan: Plan, options: RunOptions) {
    this.#plan = plan;
    this.#onEnd = options.onEnd;
    const report = (checker: string, text: string): void => this.#report(checker, text);
    const onChosen = (facts: KeyFacts, position: number, hash: number): void => {
      this.#cluster.trace.note("chosen", position & 255, position, hash % 0x7fff_ffff);
      this.#ledger.onChosen(facts, position, hash);
    };
    const isPast = (expiryMs: number): boolean => expiryMs <= this.#cluster.clocks.latestWallMs();
    this.#oracle = new Oracle(plan.replicas, report, onChosen, isPast);
    this.#cluster = this.#newCluster(options);
    this.#ledger = new Ledger(report, this.#oracle, this.#cluster.clocks);
    // A duplicate of a lost frame is late, too.
    this.#ledger.checksCallOrder = !plan.kinds.has("reorder") && !plan.kinds.has("duplicate");
    this.#workload = new Workload(this.#cluster, plan, this.#ledger, new Random(plan.seed ^ WORKLOAD_STREAM));
    this.#nemesis = new Nemesis(this.#cluster, plan, new Random(plan.seed ^ NEMESIS_STREAM), report, this.#oracle);
  }

  #newCluster({ tamper, withLog = false }: RunOptions): SimulatedCluster {
    const plan = this.#plan;
    const oracle = this.#oracle;
    return new SimulatedCluster({
      ...plan,
      // Every other run repairs its few keys by streams (P37).
      repair: plan.seed % 4 < 2 ? {} : { manyKeys: 0 },
      ...(withLog ? { renderer: RENDERER } : {}),
      ...(tamper === undefined ? {} : { tamper }),
      medium:
        plan.engine === "memory"
          ? memoryMedium((replica) => this.#nemesis.disks.faultsOf(replica))
          : engineMedium(plan),
      clusterIdOf: (replica) => this.#nemesis.clusterIdOf(replica),
      watch: {
        onPut: oracle.onPut.bind(oracle),
        onHeaderUpdate: oracle.onHeaderUpdate.bind(oracle),
        onDrop: oracle.onDrop.bind(oracle),
        onSubmit: oracle.onSubmit.bind(oracle),
        onDurable: oracle.onDurable.bind(oracle),
        onDamaged: oracle.onDamaged.bind(oracle),
        onStarted: (replica) => {
          const store = this.#cluster.nodeStore(replica);
          if (store !== null) oracle.onStarted(replica, store);
        },
        onKilled: (replica) => {
          oracle.onKilled(replica);
          this.#workload.onKilled(replica);
          this.#nemesis.onKilled(replica);
        },
        onFatal: (replica, error) => this.#nemesis.onFatal(replica, error),
        onAlarm: (replica, text) => {
          if (!this.#nemesis.disks.mayBeBroken(replica)) this.#report("alarm", `n${replica + 1}: ${text}`);
        },
      },
    });
  }

  #report(checker: string, text: string): void {
    this.#cluster.trace.log(`VIOLATION of ${checker}: ${text}`);
    if (this.#violations.length < MOST_VIOLATIONS) this.#violations.push(`${checker}: ${text}`);
  }

  get #isBroken(): boolean {
    return this.#violations.length > 0;
  }

  run(): RunResult {
    const cluster = this.#cluster;
    const restoreExpiry = this.#plan.expiresInBackground
      ? () => undefined
      : replaced(Expiry.prototype, "beat", () => () => undefined);
    try {
      this.#phases();
    } catch (error) {
      // An assertion of the product failed. No fault may cause that.
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.#report("assertion", text.split("\n").slice(0, STACK_LINES).join("\n"));
    }
    restoreExpiry();
    this.#nemesis.disks.countHits();
    const traceHash = cluster.trace.hash();
    this.#onEnd?.(cluster);
    cluster.end();
    // How often a collected key was written again or read as absent.
    const forgotten = [...this.#oracle.keys()].reduce((sum, { absentAt }) => sum + absentAt.size, 0);
    return {
      seed: this.#plan.seed,
      operations: this.#workload.sent,
      violations: this.#violations,
      hits: cluster.hits,
      traceHash,
      events: cluster.trace.events,
      decisions: this.#oracle.decisions,
      counts: {
        ...this.#workload.counts,
        forgotten,
        ...this.#steps,
      },
      virtualMs: Math.round(cluster.time.nowUs / 1000),
      statuses: this.#workload.statuses,
      log: cluster.trace.lines(),
    };
  }

  #phases(): void {
    this.#cluster.startAll();
    if (!this.#cluster.runUntilServing(BOOTSTRAP_MS)) this.#report("liveness", "the cluster did not start");
    if (!this.#isBroken) this.#faultyPhase();
    if (!this.#isBroken) this.#quietPhase();
  }

  /** Runs until `over` returns true, a violation is found or the time is up. */
  #runUntil(over: () => boolean, withinMs: number): boolean {
    const untilUs = this.#cluster.time.nowUs + withinMs * 1000;
    while (!over() && !this.#isBroken && this.#cluster.time.nowUs < untilUs) this.#cluster.run(STEP_MS);
    return over();
  }

  #faultyPhase(): void {
    const { seed, replicas, distantMs } = this.#plan;
    this.#cluster.network.lag(seed % replicas, distantMs * 1000);
    this.#workload.start();
    this.#nemesis.begin();
    this.#runUntil(() => this.#workload.isDone && this.#workload.open === 0, this.#plan.faultyMs);
    this.#runUntil(() => !this.#nemesis.isBusy, END_OF_STRIKE_MS);
    this.#nemesis.end();
  }

  #quietPhase(): void {
    const workload = this.#workload;
    const checks = new QuiescenceChecks({
      cluster: this.#cluster,
      plan: this.#plan,
      workload,
      oracle: this.#oracle,
      isLost: (replica) => this.#nemesis.isLost(replica),
      report: (checker, text) => this.#report(checker, text),
      runUntil: (over, withinMs) => this.#runUntil(over, withinMs),
      isBroken: () => this.#isBroken,
    });
    checks.allNodesServe();
    if (this.#isBroken) return;
    // On full disks, positions stay undecided until keys are deleted. Keys that two replicas have lost stay unserved
    // until an operator decides. So further operations would only run into their deadlines.
    if (this.#plan.kinds.has("disk-full") || this.#plan.roams !== null) workload.stop();
    const isOver = (): boolean => workload.open === 0 && (workload.isStopped || workload.isDone);
    if (!this.#runUntil(isOver, REST_OF_WORKLOAD_MS) && !this.#isBroken) {
      this.#report("liveness", `${workload.open} operations were never answered`);
    }
    workload.stop();
    for (let replica = 0; replica < this.#plan.replicas; replica++) {
      const stats = this.#cluster.opened(replica)?.stats();
      this.#steps.fastSteps += stats?.fastSteps ?? 0;
      this.#steps.generalSteps += stats?.generalSteps ?? 0;
    }
    if (!this.#isBroken && this.#plan.roams !== null) checks.votesReturn();
    if (this.#plan.roams === null || !checks.isLostTwice()) {
      if (!this.#isBroken) checks.everyKeyIsServed();
      if (!this.#isBroken) checks.allInstancesEnd();
      if (!this.#isBroken) checks.votesReturn();
      if (!this.#isBroken) checks.replicasAgree();
    }
    if (this.#isBroken) return;
    this.#ledger.checkEffects();
    if (!workload.statuses.has("ok")) this.#report(UNDECIDED, "no operation has succeeded");
    judgeHistory(withoutGaps(workload.history, this.#oracle), this.#report.bind(this));
  }
}
