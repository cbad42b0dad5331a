/**
 * Runs one seed of a profile. Clients work while the operator changes the cluster and faults occur. Then the faults end:
 * all changes must complete, all operations end, and all members vote, serve and agree. At last the workload judges its answers.
 */
import { SLOTS } from "../../../src/base/hash-slot.ts";
import { Random } from "../../../src/base/random.ts";
import { type ClusterMap, mapText } from "../../../src/map/index.ts";
import { DEFAULT_REPAIR } from "../../../src/replica/common/options.ts";
import type { FaultKind } from "../../../src/sim/fault-kinds.ts";
import { memoryMedium } from "../../../src/sim/memory-medium.ts";
import { VirtualTime } from "../../../src/sim/virtual-time.ts";
import { oneOf } from "../draw.ts";
import { WallClocks } from "../group/wall-clocks.ts";
import { engineMedium } from "../swarm/engine-medium.ts";
import type { EngineName } from "../swarm/plan.ts";
import { RENDERER } from "../swarm/render.ts";
import type { SeedResult } from "../swarm/run.ts";
import type { Target } from "./aimed-crashes.ts";
import { Clients } from "./clients.ts";
import { type Host, type NodesOptions, type NodesWatch, SimulatedNodes } from "../../../src/sim/nodes.ts";
import { compareFastSteps } from "../fast/compare.ts";
import { Faults, NODE_FAULTS } from "./faults.ts";
import { MovePauses } from "./move-pauses.ts";
import { OlderRelease } from "./older.ts";
import { Operator } from "./operator.ts";
import type { Client, NodesPlan, Profile, Workload, World } from "./profile.ts";
import { findDisagreement } from "./replicas/agreement.ts";
import { swingPressure, withChangingWays } from "./shares/changing-ways.ts";
import { checkedMedium } from "./replicas/checked-medium.ts";

export interface NodesRunOptions extends Partial<NodesPlan> {
  readonly engine?: EngineName;
  readonly without?: readonly FaultKind[];
  readonly withLog?: boolean;
  /** The folder of an earlier release, which some nodes run. */
  readonly older?: string;
}

const FAULTY_MS_PER_CHANGE = 10_000;
const CALM_MS_PER_CHANGE = 90_000;
/** Clients continue after the faults until this many operations have succeeded. */
const LEAST_SUCCESSES = 20;
/** A look at all stores is dear. */
const AGREEMENT_STEP_MS = 250;
const MOST_VIOLATIONS = 12;
const STACK_LINES = 10;
const CLOCK_STREAM = 0x636c6f63;
const WAY_STREAM = 0x77617973;
const PLAN_STREAM = 0x6e6f6465;

export function runNodes(profile: Profile, seed: number, options: NodesRunOptions = {}): SeedResult {
  const run = new Run(profile, seed, options);
  const removals = [...(profile.probes?.(run) ?? []), ...run.probes].map((apply) => apply());
  if (run.plan.changesWays === true) removals.push(swingPressure(run, new Random(~seed ^ WAY_STREAM))());
  try {
    return run.run();
  } finally {
    for (const remove of removals.toReversed()) remove();
  }
}

function drawPlan(random: Random, profile: Profile, options: NodesRunOptions): NodesPlan {
  const drawn: NodesPlan = {
    nodes: 3,
    changes: random.chance(0.5) ? ["grow", "replace", "shrink"] : ["replace", "grow", "shrink"],
    isCoarse: random.chance(0.9),
    faults: NODE_FAULTS.filter((kind) => random.chance(kind === "kill-all" ? 0.2 : 0.5)),
    faultEveryMs: 150 + random.below(600),
    faultyMs: 2000,
    clients: 3 + random.below(4),
    thinkMs: 200,
    patienceMs: 30_000,
    tuning: {
      requestMs: 300 + random.below(700),
      collection: { collects: random.chance(0.5), passSeconds: oneOf(random, [0.5, 2]), retryMs: 20 },
    },
  };
  const own = profile.plan?.(random);
  const plan = { ...drawn, ...own, ...options, tuning: { ...drawn.tuning, ...own?.tuning, ...options.tuning } };
  const fills = plan.fillsStores === true && options.faults === undefined && plan.faults.length > 0;
  const faults: readonly FaultKind[] = fills ? [...plan.faults, "disk-full"] : plan.faults;
  return { ...plan, faults: faults.filter((kind) => options.without?.includes(kind) !== true) };
}

function drawHardware(
  random: Random,
  { engine = "native" }: NodesRunOptions,
  { extentBytes = 256 << 10, hasEagerWriters: isEager = false }: NodesPlan,
): Partial<NodesOptions> {
  return {
    network: { leastDelayUs: 30, mostDelayUs: oneOf(random, [100, 200, 600]), slowChance: 0.002, slowUs: 10_000 },
    leastFlushUs: 30,
    mostFlushUs: oneOf(random, [100, 200, 1000]),
    cacheBytes: random.chance(0.3) ? 256 : 1 << 20,
    wallSkewMs: oneOf(random, [0, 50]),
    ...(engine === "native" ? { medium: engineMedium({ extentBytes, isEager }), capacityBytes: 16 << 20 } : {}),
  };
}

function drawClocks(random: Random, { faults, nodes }: NodesPlan, wallSkewMs = 0) {
  const time = new VirtualTime();
  const wrongClocks = faults.includes("wall-jump") && random.chance(0.5) ? [random.below(nodes)] : [];
  const rateSkew = faults.includes("skewed-rate") ? 0.02 + random.below(200) / 1000 : 0;
  const clocks = new WallClocks(time, { wallSkewMs, wrongClocks, rateSkew });
  const clockAt = (at: number) => ({ wallOffsetMs: clocks.drawOffset(at, random), rate: clocks.drawRate(random) });
  if (faults.includes("wall-jump") || rateSkew > 0) return { time, clocks, clockAt };
  // The cluster draws the errors itself, within these bounds.
  for (const offsetMs of [-wallSkewMs, wallSkewMs]) clocks.note(0, offsetMs);
  return { time, clocks };
}

class Run implements World {
  readonly random: Random;
  readonly plan: NodesPlan;
  readonly cluster: SimulatedNodes;
  readonly clocks: WallClocks;
  readonly older: OlderRelease | undefined;
  readonly #violations: string[] = [];
  readonly #counts: Record<string, number> = {};
  readonly #maps = new Map<number, string>();
  readonly #faults: Faults;
  readonly #operator: Operator;
  readonly #workload: Workload;
  readonly #epilogue: Profile["epilogue"];
  readonly #clients: Clients;

  constructor(profile: Profile, seed: number, options: NodesRunOptions) {
    const random = new Random(seed ^ PLAN_STREAM);
    this.random = new Random(random.next32());
    const plan = drawPlan(random, profile, options);
    const ways = new Random(seed ^ WAY_STREAM);
    const changesWays = options.tuning === undefined && ways.chance(profile.changingWays ?? 0);
    this.plan = changesWays ? withChangingWays(plan, ways) : plan;
    compareFastSteps();
    const hardware = drawHardware(random, options, this.plan);
    const { clocks, ...timing } = drawClocks(new Random(seed ^ CLOCK_STREAM), this.plan, hardware.wallSkewMs);
    this.clocks = clocks;
    this.older = options.older === undefined ? undefined : new OlderRelease(options.older, new Random(seed));
    this.cluster = new SimulatedNodes({
      ...hardware,
      ...timing,
      ...(options.withLog === true ? { renderer: RENDERER } : {}),
      ...this.plan,
      tuning: { ...(this.plan.isCoarse ? { slotsPerMove: SLOTS / 2 } : {}), ...this.plan.tuning },
      medium: checkedMedium(hardware.medium ?? memoryMedium(), this),
      seed,
      older: this.older,
      watch: this.#watch(),
    });
    this.log(`plan: ${JSON.stringify(this.plan)}`);
    this.#faults = new Faults(
      this,
      new Random(random.next32()),
      (this.plan.mostFlushUs ?? hardware.mostFlushUs ?? 0) / 2,
    );
    this.#operator = new Operator(this.cluster, new Random(random.next32()), this.plan.isCoarse);
    this.#workload = profile.workload(this);
    this.#epilogue = profile.epilogue;
    this.#clients = new Clients(this, this.#workload);
  }

  readonly nowUs = (): number => this.cluster.time.nowUs;
  readonly log = (text: string): void => this.cluster.trace.log(text);
  readonly crash = (nodeId: string): void => this.#faults.crash(this.cluster.host(nodeId));
  readonly wipe = (nodeId: string): void => this.#faults.wipe(this.cluster.host(nodeId));
  readonly mayHaveLost = (host: Host): boolean => this.#faults.mayHaveLost(host);
  readonly onCopied = (host: Host): void => this.#faults.onCopied(host);
  readonly diesBehind = (nodeId: string, targets: readonly Target[]): boolean =>
    this.#faults.aimed?.onTargets(this.cluster.host(nodeId), targets) === true;

  get probes(): readonly (() => () => void)[] {
    return this.#faults.aimed?.probes() ?? [];
  }

  readonly count = (name: string, times = 1): void => {
    this.#counts[name] = (this.#counts[name] ?? 0) + times;
    if (this.plan.isHealthy === true && this.older === undefined && name.toLowerCase() === "unknown" && times > 0)
      this.report("doubt", "a healthy cluster has answered that an outcome is unknown");
  };

  readonly report = (checker: string, text: string): void => {
    this.log(`VIOLATION of ${checker}: ${text}`);
    if (this.#violations.length < MOST_VIOLATIONS) this.#violations.push(`${checker}: ${text}`);
  };

  #watch(): NodesWatch {
    return {
      onKilled: (host) => {
        this.#clients.onKilled(host);
        this.#faults.onKilled(host);
      },
      onFatal: (host, error) => {
        if (!this.#faults.onFatal(host, error)) this.report("fatal", `${host.id}: ${error.message}`);
      },
      onAlarm: (host, text) => {
        if (!this.#faults.explainsAlarm(host, text)) this.report("alarm", `${host.id}: ${text}`);
      },
      onMap: (map, isNew) => this.#onMap(map, isNew),
    };
  }

  #onMap(map: ClusterMap, isNew: boolean): void {
    const text = mapText(map);
    if ((this.#maps.get(map.version) ?? text) !== text) this.report("map", `two maps have version ${map.version} (M1)`);
    this.#maps.set(map.version, text);
    if (!isNew) return;
    this.count("maps");
    this.#faults.onStep();
    if (map.order === undefined || map.ranges.some(({ stage }) => stage === "close")) this.#clients.hurry();
  }

  run(): SeedResult {
    const { cluster } = this;
    try {
      this.#phases();
    } catch (error) {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.report("assertion", text.split("\n").slice(0, STACK_LINES).join("\n"));
    }
    this.#faults.countHits();
    cluster.end();
    return {
      operations: this.#clients.begun,
      violations: this.#violations,
      hits: cluster.hits,
      counts: { ...this.#counts, succeeded: this.#clients.succeeded },
      traceHash: cluster.trace.hash(),
      virtualMs: Math.round(cluster.time.nowUs / 1000),
      log: cluster.trace.lines(),
    };
  }

  #runUntil(holds: () => boolean, withinMs: number): boolean {
    return this.cluster.runUntil(() => this.#violations.length > 0 || holds(), withinMs);
  }

  /** Runs until nothing is missing. */
  #await(missing: () => string | null, withinMs = this.plan.patienceMs): void {
    if (!this.#runUntil(() => missing() === null, withinMs)) this.report("liveness", `${missing()}`);
  }

  #phases(): void {
    const { cluster, plan } = this;
    const { faultyMsPerChange = FAULTY_MS_PER_CHANGE } = plan;
    const [clients, operator, workload] = [this.#clients, this.#operator, this.#workload];
    this.#await(() => (cluster.isServing ? null : "the cluster does not start"));
    this.older?.upgradeSome(cluster);
    this.#await(() => (cluster.isServing ? null : "the cluster does not serve after an upgrade"));
    clients.start();
    this.#faults.begin();
    operator.carryOut(plan.changes, this.count);
    const pauses = plan.pausesMoves === true ? new MovePauses(this) : null;
    this.#runUntil(() => false, plan.faultyMs);
    this.#runUntil(() => operator.waitsFor === null, plan.changes.length * faultyMsPerChange);
    this.#await(() => (this.#faults.isBusy ? "the fault of a disk does not end" : null));
    this.log("the faults end");
    this.#faults.end();
    pauses?.end();
    this.#await(() => this.#openChange(), plan.changes.length * CALM_MS_PER_CHANGE);
    this.#await(() => (clients.succeeded < LEAST_SUCCESSES ? `only ${clients.succeeded} operations succeeded` : null));
    clients.stop();
    this.#await(() => (clients.openAt.length > 0 ? `operations at ${clients.openAt.join()} never end` : null));
    this.#await(() => cluster.whyNeeded());
    if (workload.finish !== undefined) this.#finish(workload.finish.bind(workload));
    this.#await(() => workload.waitsFor?.() ?? null);
    if (this.#epilogue !== undefined && this.#violations.length === 0) {
      this.#epilogue(this);
      this.#await(() => (cluster.isServing ? cluster.whyNeeded() : "the cluster does not serve again"));
    }
    this.#awaitAgreement();
    if (this.#violations.length === 0) workload.check();
  }

  /** What a replica has missed without noticing, it finds in its next regular comparison. */
  #awaitAgreement(): void {
    const { cluster, plan } = this;
    const find = (): string | null => findDisagreement(cluster);
    const { verifySeconds } = { ...DEFAULT_REPAIR, ...plan.tuning.repair };
    const startUs = this.nowUs();
    const isOver = (): boolean => this.#violations.length > 0 || find() === null;
    if (!cluster.runUntil(isOver, plan.patienceMs + 2000 * verifySeconds, AGREEMENT_STEP_MS))
      this.report("agreement", `${find()}`);
    this.count("ms until agreement", Math.round((this.nowUs() - startUs) / 1000));
  }

  #openChange(): string | null {
    const { waitsFor } = this.#operator;
    const reasons = this.cluster.hosts.map(({ process }) => process?.opened?.map.movesWaitFor ?? "");
    return waitsFor === null ? null : [waitsFor, ...reasons.filter((reason) => reason !== "")].join("; ");
  }

  #finish(begin: (client: Client) => void): void {
    for (const host of this.cluster.members) {
      let hasSucceeded: boolean | null = false;
      this.#await(() => {
        if (hasSucceeded === false) {
          hasSucceeded = null;
          this.#clients.run(0, host, begin, (result) => (hasSucceeded = result));
        }
        return hasSucceeded === true ? null : `${host.id} does not serve the last reads`;
      });
    }
  }
}
