/**
 * `plogdb/sim`: a simulated cluster for tests, in one process and on virtual time. The nodes run the real code.
 * Network, disks, clocks and processes are simulated, and one seed determines all random events, so a failed run can be
 * repeated.
 *
 * The nodes are PlogNode objects like those of `openNode`, so an application can be tested unchanged. The application
 * itself is not simulated: a scenario that waits for real files or sockets is not repeatable, and a real timer is an error.
 *
 * @module plogdb/sim
 */
import { Random } from "../base/random.ts";
import { DEFAULT_LIMITS } from "../net/options.ts";
import { HARDWARE, type Host, REQUEST_MS, SimulatedNodes } from "../sim/nodes.ts";
import { RealTimerGuard } from "../sim/real-timer-guard.ts";
import { wallMsAt } from "../sim/virtual-time.ts";
import { FaultInjector, WEATHER_KINDS, type WeatherKind } from "../sim/fault-injector.ts";
import { type OptionNames, refuseUnknownOptions } from "../config/known-options.ts";
import { refuseSurplusArguments } from "../callers/no-options.ts";
import type { PlogClient } from "./client/client.ts";
import { SimulatedClient } from "./client/simulated.ts";
import { PlogNode } from "./node.ts";
import { SimulatedNode, type SimulatedSurroundings } from "./node/simulated.ts";
import { nextTurn } from "../storage/real-timers.ts";

export { PlogError, type PlogErrorCode, type WriteDoubt } from "../base/plog-error.ts";
export type { PlogNode } from "./node.ts";
export type { PlogClient };
export type { PlogDatabase } from "./database.ts";
export type { Bytes } from "../callers/bytes.ts";
export type { SetOptions } from "./calls/arguments.ts";
export type { Versioned } from "./calls/versioned.ts";
export type { BatchResult, BatchResults } from "./calls/batches.ts";
export type { TransactionLogs } from "./calls/logs/transaction-logs.ts";
export type { Logs } from "./logs/logs.ts";
export type * from "./calls/logs/types.ts";
export type { KeyList, KeysOptions } from "./calls/keys.ts";
export type { MemberStatus, NodeStatus, Problem } from "./calls/status.ts";
export type { NodeHash } from "./calls/structures/hash.ts";
export type { NodeList } from "./calls/structures/list.ts";
export type { NodeSet } from "./calls/structures/set.ts";
export type { NodeSortedSet, ScoredMember } from "./calls/structures/sorted-set.ts";
export type { NodeTransaction, NodeTransactionOptions } from "./calls/transaction.ts";
export type { ShownKind as Kind } from "../values/content.ts";
export type { Leader, NodeElection } from "./locks/election.ts";
export type { NodeLock } from "./locks/lock.ts";
export type { LockOptions, LockWaitOptions } from "./locks/locks.ts";
export type { Fence, KeyOperation, NodeBatchOperation } from "./calls/batch.ts";
export type { Encoding } from "./calls/encodings.ts";
export type { NodeEntry, NodeRange, NodeRangeOptions } from "./calls/range.ts";
export type { NodeView, ViewOptions, ViewState } from "./view.ts";
export type { ViewOperation, ViewTransaction, WholeOperation } from "./calls/view-calls.ts";
export type { KeyState, KeysWatch, Watch, WatchOptions } from "./calls/watch.ts";
export { WEATHER_KINDS, type WeatherKind };

export interface SimulationOptions {
  /** Determines all random events: 0 to 2^32 - 1. Default: 1. */
  readonly seed?: number;
  /** Default: 3. */
  readonly replicas?: 3 | 5;
  /** Time limit of a request, in ms. Default: 3000. */
  readonly requestMs?: number;
  /** Shortest and longest delay of a message, in microseconds. Default: 50 to 150. */
  readonly networkUs?: readonly [number, number];
  /** Shortest and longest duration of a durable write, in microseconds. Default: 80 to 200. */
  readonly diskUs?: readonly [number, number];
  /** Largest error of the wall clocks, in ms. Default: 0. */
  readonly clockSkewMs?: number;
  /** Kinds of random faults during the scenario; [] = none. Default: all. */
  readonly faults?: readonly WeatherKind[];
  /** Average virtual time between two faults, in ms. Default: 500. */
  readonly faultEveryMs?: number;
  /** Limit of virtual time for the scenario, in ms. Default: one hour. */
  readonly limitMs?: number;
}

export interface SimulationReport<T> {
  readonly result: T;
  /** Virtual time of the scenario, in ms. */
  readonly ms: number;
  /** Number of random faults of each kind. */
  readonly faults: Readonly<Partial<Record<WeatherKind, number>>>;
  /** Hash of all events. It is equal for the same seed, scenario and version. */
  readonly traceHash: string;
}

const SIMULATION_NAMES: OptionNames<SimulationOptions> = {
  seed: true,
  replicas: true,
  requestMs: true,
  networkUs: true,
  diskUs: true,
  clockSkewMs: true,
  faults: true,
  faultEveryMs: true,
  limitMs: true,
};

const DEFAULT_SEED = 1;
const FAULT_EVERY_MS = 500;
const LIMIT_MS = 3_600_000;
const START_MS = 10_000;
/** On a slow network, a handshake and a start get the time for this many messages in addition. */
const START_MESSAGES = 10;
/** The simulation runs for at most this much virtual time before it lets the scenario's promises continue. */
const SLICE_MS = 50;
/** The nodes have accepted a jump of their clocks after this time. */
const JUMP_MS = 3000;
const MAX_VALUE_BYTES = 1 << 20;
/** Nodes reconnect and compare their data sooner than on real machines, so that short scenarios see a recovery. */
const TUNING = {
  linkLimits: { backoffLastMs: 20 },
  cutOffMs: 0, // a call right after `heal` must wait for the new connections, and not be refused
  repair: { verifySeconds: 3 },
  collection: { collects: false },
  maxValueBytes: () => MAX_VALUE_BYTES,
};

/** The argument of a scenario: the nodes, and control over time and faults. */
export class Simulation {
  readonly #cluster: SimulatedNodes;
  readonly #faultInjector: FaultInjector | null;
  readonly #random: Random;
  readonly #serving: readonly SimulatedNode[];
  readonly #startMs: number;
  readonly #clients = new Map<PlogClient, SimulatedClient>();
  readonly #around: SimulatedSurroundings;
  readonly #timerGuard = new RealTimerGuard();
  #lastClient = 0;
  #isAwaited = false;
  /** The nodes n1, n2 and so on. A node that is not running rejects calls with LOADING. */
  readonly nodes: readonly PlogNode[];

  /** @internal */
  constructor(options: SimulationOptions) {
    const { seed = DEFAULT_SEED, replicas = 3, requestMs = REQUEST_MS, clockSkewMs = 0 } = options;
    const { leastDelayUs, mostDelayUs } = HARDWARE.network;
    const [leastNetworkUs, mostNetworkUs] = options.networkUs ?? [leastDelayUs, mostDelayUs];
    const [leastFlushUs, mostFlushUs] = options.diskUs ?? [HARDWARE.leastFlushUs, HARDWARE.mostFlushUs];
    this.#random = new Random(seed ^ 0x73696d);
    const travelMs = Math.floor((START_MESSAGES * mostNetworkUs) / 1000);
    const linkLimits = { ...TUNING.linkLimits, handshakeMs: DEFAULT_LIMITS.handshakeMs + travelMs };
    this.#startMs = START_MS + travelMs;
    this.#cluster = new SimulatedNodes({
      seed,
      nodes: replicas,
      tuning: { ...TUNING, linkLimits, requestMs },
      network: { ...HARDWARE.network, leastDelayUs: leastNetworkUs, mostDelayUs: mostNetworkUs },
      leastFlushUs,
      mostFlushUs,
      wallSkewMs: clockSkewMs,
      watch: {
        onKilled: (host) => this.#serving[this.#cluster.hosts.indexOf(host)]?.onKilled(),
        onOpened: (host) => this.#serving[this.#cluster.hosts.indexOf(host)]?.onOpened(),
      },
    });
    const { faults = WEATHER_KINDS, faultEveryMs = FAULT_EVERY_MS } = options;
    const weatherRandom = new Random(seed ^ 0x77656174);
    this.#faultInjector =
      faults.length === 0 ? null : new FaultInjector(this.#cluster, weatherRandom, faults, faultEveryMs);
    const wake = (): void => {
      this.#isAwaited = true;
    };
    const random = new Random(seed ^ 0x73657276);
    const around = { cluster: this.#cluster, random, requestMs, maxValueBytes: TUNING.maxValueBytes, wake };
    this.#around = around;
    this.#serving = this.#cluster.hosts.map((host) => new SimulatedNode(around, host));
    this.nodes = this.#serving.map((node) => new PlogNode(node));
  }

  /**
   * The virtual wall clock, in ms since 1970. Use it instead of Date.now.
   *
   * @example
   * ```js
   * await sim.nodes[0].set("lease", "ann", { expiresAtMs: sim.now() + 1000 });
   * ```
   */
  now(): number {
    const { nowUs, skippedMs } = this.#cluster.time;
    return wallMsAt(nowUs) + skippedMs;
  }

  /**
   * Resolves after this much virtual time.
   *
   * @example
   * ```js
   * await sim.nodes[0].set("lease", "ann", { expiresAtMs: sim.now() + 1000 });
   * await sim.sleep(2000);
   * await sim.nodes[0].has("lease"); // => false
   * ```
   */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#cluster.time.after(ms * 1000, () => {
        this.#isAwaited = true;
        resolve();
      });
    });
  }

  /**
   * Moves all wall clocks ahead by this much, at the cost of three virtual seconds. Values expire, and so can locks, which get no
   * time to renew themselves. Timers, such as those of `sleep`, and `limitMs` count only the three seconds.
   *
   * @example
   * ```js
   * await sim.nodes[0].set("session", "ann", { ttlMs: 3_600_000 });
   * await sim.jump(3_601_000);
   * await sim.nodes[0].has("session"); // => false
   * ```
   */
  async jump(ms: number): Promise<void> {
    if (!Number.isInteger(ms) || ms < 0 || ms > MAX_MS)
      throw new RangeError(`jump: ms is a whole number from 0 to ${MAX_MS}`);
    this.#cluster.time.skippedMs += Math.max(0, ms - JUMP_MS);
    await this.sleep(Math.min(ms, JUMP_MS));
  }

  /**
   * A random integer from 0 to `bound` - 1, determined by the seed. Use it instead of Math.random.
   *
   * @example
   * ```js
   * await sim.nodes[sim.random(3)].increment("visits");
   * ```
   */
  random(bound: number): number {
    return this.#random.below(bound);
  }

  /**
   * Like `connect`, from a new process on a machine of its own. Random faults meet it only through its nodes.
   *
   * @example
   * ```js
   * const db = await sim.connect();
   * sim.kill(0);
   * await db.has("greeting"); // => false
   * ```
   */
  async connect(): Promise<PlogClient> {
    const process = new SimulatedClient(this.#around, `client${++this.#lastClient}`);
    const client = await process.connect();
    this.#clients.set(client, process);
    return client;
  }

  /**
   * Stops the process of a client for this time, as a long garbage collection does. Its timers and its input wait.
   *
   * @example
   * ```js
   * const db = await sim.connect();
   * await db.lock("lock/report", { ttlMs: 1000 });
   * sim.pause(db, 5000);
   * await sim.nodes[0].lock("lock/report");
   * ```
   */
  pause(client: PlogClient, ms: number): void {
    this.#processOf(client).pause(ms);
  }

  #processOf(client: PlogClient): SimulatedClient {
    const process = this.#clients.get(client);
    if (process !== undefined) return process;
    throw new TypeError("a client of a simulation comes from its `connect`");
  }

  /**
   * Kills the process of a client, whose calls then never end, or that of nodes[index]. Writes that are not yet durable are lost.
   *
   * @example
   * ```js
   * await sim.nodes[0].set("greeting", "hello");
   * sim.kill(0);
   * await sim.nodes[1].has("greeting"); // => true
   * ```
   */
  kill(index: number | PlogClient): void {
    if (typeof index === "object") this.#processOf(index).kill();
    else for (const host of this.#hostsAt(index)) this.#cluster.kill(host);
  }

  /**
   * Restarts a killed node on its disk. Has no effect on a running node.
   *
   * @example
   * ```js
   * sim.kill(0);
   * sim.start(0);
   * sim.isRunning(0); // => true
   * ```
   */
  start(index: number): void {
    for (const host of this.#hostsAt(index)) this.#cluster.start(host);
  }

  /**
   * Messages from nodes[from] to nodes[to] are lost until `heal` is called. Either can be a client instead.
   *
   * @example
   * ```js
   * sim.cut(0, 1);
   * sim.cut(0, 2);
   * await sim.nodes[0].get("greeting").catch((error) => error.code); // => "NOQUORUM"
   * ```
   */
  cut(from: number | PlogClient, to: number | PlogClient): void {
    const idsAt = (index: number | PlogClient): string[] =>
      typeof index === "object" ? [this.#processOf(index).host] : this.#hostsAt(index).map(({ id }) => id);
    this.#cluster.network.cut(idsAt(from), idsAt(to));
  }

  /**
   * Repairs all links.
   *
   * @example
   * ```js
   * sim.cut(0, 1);
   * sim.heal();
   * ```
   */
  heal(): void {
    this.#cluster.network.heal();
  }

  /**
   * Whether the process of nodes[index] runs.
   *
   * @example
   * ```js
   * sim.kill(2);
   * sim.isRunning(2); // => false
   * ```
   */
  isRunning(index: number): boolean {
    return this.#hostsAt(index).some(({ process }) => process !== null);
  }

  /** Empty if there is no such node. */
  #hostsAt(index: number): Host[] {
    return this.#cluster.hosts.filter((_, at) => at === index);
  }

  /**
   * Ends the random faults, repairs the network, starts all nodes, and waits until they serve.
   *
   * @example
   * ```js
   * sim.kill(2);
   * await sim.calm();
   * sim.isRunning(2); // => true
   * ```
   */
  async calm(): Promise<void> {
    this.#faultInjector?.end();
    this.#cluster.network.heal();
    this.#cluster.startAll();
    for (let waited = 0; waited < this.#startMs; waited += SLICE_MS) {
      if (this.#cluster.isServing) return;
      await this.sleep(SLICE_MS);
    }
    throw new Error(`not every node serves ${this.#startMs} ms after all faults ended`);
  }

  /** Starts the cluster, then runs the scenario. @internal */
  async live<T>(scenario: (simulation: Simulation) => Promise<T>, limitMs: number): Promise<SimulationReport<T>> {
    try {
      return await this.#live(scenario, limitMs);
    } finally {
      this.#timerGuard.close();
      this.#cluster.end();
    }
  }

  async #live<T>(scenario: (simulation: Simulation) => Promise<T>, limitMs: number): Promise<SimulationReport<T>> {
    if (!this.#cluster.runUntil(() => this.#cluster.isServing, this.#startMs))
      throw new Error("the simulated cluster did not start");
    // A service returns its last statistics while its node is down, so they are read once now.
    for (const { service } of this.#serving) service.stats();
    const { time } = this.#cluster;
    const beganUs = time.nowUs;
    this.#faultInjector?.begin();
    let isRunning = true;
    const ended = this.#timerGuard
      .run(() => scenario(this))
      .finally(() => {
        isRunning = false;
      });
    ended.catch(() => undefined); // awaited below; this prevents an unhandled rejection until then
    while (isRunning) {
      await nextTurn(); // lets the scenario run until it has to wait for virtual time
      if (this.#timerGuard.error !== null) throw this.#timerGuard.error;
      // The scenario can have ended during the await. The compiler does not see that assignment, hence the cast.
      if (!(isRunning as boolean)) break;
      if (time.nowUs - beganUs > limitMs * 1000) {
        throw new Error(
          `the scenario did not end within ${limitMs} ms of virtual time: a scenario can only wait for its nodes and for sleep()`,
        );
      }
      this.#isAwaited = false;
      if (this.#serving.some((node) => node.usesServices)) time.runNext();
      else time.runUntil(time.nowUs + SLICE_MS * 1000, () => this.#isAwaited);
    }
    this.#faultInjector?.end();
    const ms = (time.nowUs - beganUs) / 1000;
    return {
      result: await ended,
      ms,
      faults: this.#faultInjector?.counts ?? {},
      traceHash: this.#cluster.trace.hash(),
    };
  }
}

refuseSurplusArguments(Simulation.prototype, {
  now: 0,
  sleep: 1,
  jump: 1,
  random: 1,
  connect: 0,
  pause: 2,
  kill: 1,
  start: 1,
  cut: 2,
  heal: 0,
  isRunning: 1,
  calm: 0,
  live: 2,
});

/** One year. */
const MAX_MS = 365 * 86_400_000;

/**
 * Runs `scenario` with a simulated cluster. Rejects with the scenario's error, or if the scenario exceeds `limitMs` of
 * virtual time.
 *
 * @example
 * ```js
 * import { simulate } from "plogdb/sim";
 *
 * const report = await simulate({ seed: 7, faults: [] }, ({ nodes }) => nodes[0].increment("visits"));
 * report.result; // => 1n
 * ```
 */
export function simulate<T>(
  options: SimulationOptions,
  scenario: (simulation: Simulation) => Promise<T>,
): Promise<SimulationReport<T>> {
  checkOptions(options);
  return new Simulation(options).live(scenario, options.limitMs ?? LIMIT_MS);
}

function checkOptions(options: SimulationOptions): void {
  refuseUnknownOptions("simulate", options, SIMULATION_NAMES);
  const { seed, faults, replicas, networkUs, diskUs, faultEveryMs } = options;
  const refuse = (why: string): never => {
    throw new RangeError(`simulate: ${why}`);
  };
  if (seed !== undefined && (!Number.isInteger(seed) || seed < 0 || seed > 0xffff_ffff)) {
    refuse("seed is a whole number from 0 to 2^32 - 1");
  }
  if (replicas !== undefined && ![3, 5].includes(replicas)) refuse("replicas is 3 or 5");
  for (const kind of faults ?? []) {
    if (!WEATHER_KINDS.includes(kind))
      refuse(`there is no fault ${JSON.stringify(kind)}; the faults are ${WEATHER_KINDS.join(", ")}`);
  }
  for (const [least, most] of [networkUs ?? [1, 1], diskUs ?? [1, 1]]) {
    if (!(least > 0 && least <= most && most <= 60_000_000))
      refuse("a range of times is [shortest, longest], in microseconds");
  }
  for (const name of ["requestMs", "limitMs", "clockSkewMs"] as const) {
    const value = options[name];
    const least = name === "clockSkewMs" ? 0 : 1;
    if (value !== undefined && !(value >= least && value <= MAX_MS)) {
      refuse(`${name} must be from ${least} to ${MAX_MS}, in milliseconds`);
    }
  }
  if (faultEveryMs !== undefined && !(faultEveryMs >= 1)) refuse("faultEveryMs is at least 1");
}
