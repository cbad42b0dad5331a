/**
 * A random walk of real replicas: messages, crashes, suspicions and clients, all from one seed. Then the faults end:
 * every operation must end, every replica must serve, and every key instance must become idle. The seed also chooses
 * which faults occur and how often, so that walks differ. The oracle reports violations.
 */
import { userKey, type Key } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import { isIdle } from "../../../src/paxos/key-instance.ts";
import type { Operation } from "../../../src/values/operation.ts";
import type { Input } from "../../../src/paxos/step.ts";
import { oneOf } from "../draw.ts";
import { checkHistory, describeFailures } from "../swarm/linearizability.ts";
import { drawWrite, featuresOf } from "./operations.ts";
import { Oracle, Violation } from "./oracle.ts";
import { renderInput, renderOperation, renderRead, renderRecord, renderWrite, renderMessage } from "./render.ts";
import { bytes } from "./value-model.ts";
import { type SentMessage, type Observer, type Replica, type MutantHooks, ModelCluster } from "./model-cluster.ts";
import { ENOUGH, FULL, LOW, setSpace } from "./space.ts";

export interface WalkOptions {
  readonly seed: number;
  readonly replicas: number;
  readonly hooks?: MutantHooks;
  readonly trace?: boolean;
  /** False: do not check whether messages leave too early, for mutants that do this. */
  readonly checksLeaving?: boolean;
  /**
   * Draws the operations of clients instead of the usual mixture; null = a read. Not used by walks with plain sets
   * only.
   */
  readonly operation?: (random: Random, wallMs: number) => Operation | null;
}

export interface WalkResult {
  /** Null: no violation was found. */
  readonly violation: string | null;
  readonly trace: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
  /** Kinds and conditions of the operations that succeeded. */
  readonly succeeded: readonly string[];
  readonly steps: number;
  /** After the faults: ticks until new operations were answered, and then until all key instances were idle. */
  readonly freshTicks: number;
  readonly restTicks: number;
}

/** Parameters of a walk, drawn from its seed. */
interface Profile {
  readonly keys: readonly Key[];
  readonly clients: number;
  readonly actions: number;
  readonly loss: number;
  readonly duplication: number;
  /** A delivery chooses one of this many oldest messages. */
  readonly reorderWindow: number;
  readonly weights: readonly (readonly [Action, number])[];
  readonly longestDeadline: number;
  readonly plain: boolean;
}

type Action =
  "deliver" | "flush" | "tick" | "invoke" | "crash" | "isolate" | "suspect" | "drop" | "full" | "learner" | "skew";

const RETRY_TIMEOUT = 6;
const RECOVER_TICKS = 40;
/** Limits for the two times after the faults (see WalkResult). */
export const FRESH_TICKS = RETRY_TIMEOUT * 30;
export const REST_TICKS = RECOVER_TICKS * 8;
const MAX_HEAL_MESSAGES = 20_000;

function makeProfile(random: Random): Profile {
  const keys = random.chance(0.75) ? [userKey(oneOf(random, ["a", "b", "c", "d", "e"]))] : [userKey("x"), userKey("y")];
  return {
    keys,
    clients: 2 + random.below(6),
    actions: 150 + random.below(450),
    loss: oneOf(random, [0, 0, 0.03, 0.15, 0.4]),
    duplication: oneOf(random, [0, 0, 0.1, 0.4]),
    reorderWindow: oneOf(random, [1, 3, 1000, 1000]),
    weights: [
      ["deliver", 60],
      ["flush", oneOf(random, [6, 15, 30, 60])],
      ["tick", oneOf(random, [1, 5, 15, 40])],
      ["invoke", oneOf(random, [3, 10, 30])],
      ["crash", oneOf(random, [0, 0.3, 1, 4])],
      ["isolate", oneOf(random, [0, 0, 1])],
      ["suspect", oneOf(random, [0, 1, 4])],
      ["drop", oneOf(random, [0, 3])],
      ["full", oneOf(random, [0, 0, 0, 0.5])],
      ["learner", oneOf(random, [0, 0, 0, 0, 0.5])],
      ["skew", oneOf(random, [0, 1])],
    ],
    longestDeadline: oneOf(random, [30, 100, 400]),
    plain: random.chance(0.2),
  };
}

class Walk {
  readonly random: Random;
  readonly oracle: Oracle;
  readonly cluster: ModelCluster;
  readonly profile: Profile;
  readonly lines: string[] = [];
  readonly busy = new Map<number, number>();
  readonly isolated = new Set<number>();
  readonly options: WalkOptions;
  #nextToken = 1;
  freshTicks = 0;
  restTicks = 0;

  constructor(options: WalkOptions) {
    this.options = options;
    this.random = new Random(options.seed * 2_654_435 + options.replicas);
    this.profile = makeProfile(this.random);
    this.oracle = new Oracle(options.replicas);
    this.oracle.checksLeaving = options.checksLeaving ?? true;
    this.cluster = new ModelCluster({
      replicas: options.replicas,
      seed: options.seed,
      retryTimeoutTicks: RETRY_TIMEOUT,
      recoverTicks: RECOVER_TICKS,
      leavesOut: options.seed % 2 === 0,
      observer: options.trace === true ? this.#tracing(this.oracle) : this.oracle,
      ...(options.hooks === undefined ? {} : { hooks: options.hooks }),
    });
    this.oracle.tickOf = () => this.cluster.tick;
  }

  log(line: string): void {
    if (this.options.trace === true) this.lines.push(`t${this.cluster.tick} ${line}`);
  }

  #tracing(oracle: Oracle): Observer {
    const at = (replica: Replica): string => `${replica.id}.${replica.context.incarnation}`;
    return {
      onStep: (replica, instance, input, effects) => {
        this.log(`${at(replica)} ${instance.key.slice(1)} <- ${renderInput(input)}`);
        for (const write of effects.persist) this.log(`      ${renderRecord(write)}`);
        if (effects.updateHeaderAt > 0) this.log(`      header update ${effects.updateHeaderAt}`);
        oracle.onStep(replica, instance, input, effects);
      },
      onLeave: (replica, instance, envelope) => {
        this.log(`      ${at(replica)} -> ${envelope.to}: ${renderMessage(envelope.message)}`);
        oracle.onLeave(replica, instance, envelope);
      },
      onDurable: (replica, batch) => {
        this.log(
          `${at(replica)} durable: ${batch.writes.map(renderRecord).join("; ")}${batch.updateHeaderAt > 0 ? ` header update ${batch.updateHeaderAt}` : ""}`,
        );
        oracle.onDurable(replica, batch);
      },
      onCrash: (replica) => {
        this.log(`${at(replica)} RESTARTED`);
        oracle.onCrash(replica);
      },
      onWriteReply: (replica, key, client, outcome) => {
        this.log(`      client ${client}: ${renderWrite(outcome)}`);
        oracle.onWriteReply(replica, key, client, outcome);
      },
      onReadReply: (replica, key, client, outcome) => {
        this.log(`      client ${client}: ${renderRead(outcome)}`);
        oracle.onReadReply(replica, key, client, outcome);
      },
    };
  }

  // ---- with faults

  runFaults(): void {
    const { weights, actions } = this.profile;
    const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
    for (let i = 0; i < actions; i++) {
      let point = (this.random.below(1_000_000) / 1_000_000) * total;
      for (const [action, weight] of weights) {
        point -= weight;
        if (point < 0) {
          this.act(action);
          break;
        }
      }
    }
  }

  act(action: Action): void {
    const { random, cluster } = this;
    const replica = cluster.replica(random.below(cluster.replicas.length));
    switch (action) {
      case "deliver":
        this.deliverRandom();
        return;
      case "flush":
        if (replica.queue.length > 0) cluster.flush(replica, 1 + random.below(replica.queue.length));
        return;
      case "tick":
        cluster.advanceTick();
        return;
      case "invoke":
        this.invoke(replica);
        return;
      case "crash":
        this.crash(replica);
        return;
      case "isolate":
        if (!this.isolated.delete(replica.id) && random.chance(0.3)) this.isolated.add(replica.id);
        this.log(`isolated: ${[...this.isolated].join(" ")}`);
        return;
      case "suspect": {
        const peer = random.below(cluster.replicas.length);
        this.log(`${replica.id} suspects ${peer} or not`);
        cluster.setSuspected(replica, peer, random.chance(0.5));
        return;
      }
      case "drop":
        if (cluster.dropIdle(replica) > 0) this.log(`${replica.id} drops its idle key instances`);
        return;
      case "full":
        if (random.chance(0.4)) setSpace(replica.context, random.chance(0.5) ? LOW : FULL);
        else setSpace(replica.context, ENOUGH);
        replica.context.doubtsMajority = replica.context.space.hasEnough; // advice may be wrong at any time (P10)
        return;
      case "learner":
        replica.context.mayVote = random.chance(0.6);
        this.log(`${replica.id} may vote: ${replica.context.mayVote}`);
        return;
      case "skew":
        replica.skewMs = random.below(80) - 40;
        return;
    }
  }

  deliverRandom(): void {
    const { random, cluster, profile } = this;
    if (cluster.inFlight.length === 0) return;
    const at = random.below(Math.min(profile.reorderWindow, cluster.inFlight.length));
    const flight = cluster.inFlight[at];
    if (flight === undefined) return;
    if (random.chance(profile.duplication)) this.log("(the next message stays on the network)");
    else cluster.inFlight.splice(at, 1);
    if (cluster.inFlight.length > 400) cluster.inFlight.splice(0, 100);
    this.#maybeDeliver(flight, profile.loss);
  }

  #maybeDeliver(flight: SentMessage, loss: number): void {
    const cut = this.isolated.has(flight.from) || this.isolated.has(flight.to);
    if (cut || this.random.chance(loss)) return;
    this.cluster.deliver(flight);
  }

  crash(replica: Replica): void {
    const { random, cluster } = this;
    const all = random.chance(0.1) ? cluster.replicas : [replica];
    for (const one of all) {
      cluster.crash(one, random.below(one.queue.length + 1), random.chance(0.5));
      if (random.chance(0.7)) cluster.announceIncarnation(one);
    }
  }

  invoke(replica: Replica): void {
    const { random, profile } = this;
    const key = oneOf(random, profile.keys);
    const inputs: Input[] = [];
    const count = random.chance(0.2) ? 1 + random.below(4) : 1;
    for (let i = 0; i < count; i++) {
      const client = random.below(profile.clients);
      const token = this.busy.get(client);
      if (token !== undefined && this.oracle.operations.get(token)?.status === "running") continue;
      inputs.push(this.newInput(replica, key, client, this.someOperation(), 5 + random.below(profile.longestDeadline)));
    }
    if (inputs.length > 0) this.cluster.input(replica, key, ...inputs);
  }

  newInput(replica: Replica, key: Key, client: number, operation: Operation | null, ticks: number): Input {
    const token = this.#nextToken++;
    const deadlineTick = this.cluster.tick + ticks;
    this.busy.set(client, token);
    this.log(`client ${token} at ${replica.id}: ${renderOperation(operation)} (by ${deadlineTick})`);
    return this.oracle.begin(replica, key, token, operation, deadlineTick);
  }

  someOperation(): Operation | null {
    const { random, profile } = this;
    const value = bytes(String(random.below(100)));
    const plain = { kind: "none" } as const;
    if (profile.plain) {
      return random.chance(0.4) ? null : { kind: "set", value, expiryMs: 0, condition: plain, returnOld: false };
    }
    const wall = 1_000_000 + this.cluster.tick;
    if (this.options.operation !== undefined) return this.options.operation(random, wall);
    if (random.chance(0.2)) return null;
    const newValue = (): string => String(random.below(100));
    const expiryMs = (): number => wall + random.below(60) - 10;
    return drawWrite({ random, version: this.#likelyVersion(), maxBytes: 12, newValue, expiryMs });
  }

  #likelyVersion(): number {
    let version = 0;
    for (const key of this.profile.keys) {
      for (const { entry } of this.oracle.factsOf(key).chosen.values()) version = Math.max(version, entry.version);
    }
    return version;
  }

  // ---- after the faults

  heal(): void {
    const { cluster } = this;
    this.log("---- healing");
    this.isolated.clear();
    for (const replica of cluster.replicas) {
      setSpace(replica.context, ENOUGH);
      replica.context.mayVote = true;
      cluster.announceIncarnation(replica);
      for (const peer of cluster.replicas) replica.context.suspected[peer.id] = false;
    }
    cluster.travelTicks = 1;
    const before = cluster.sent;
    const running = (): boolean => [...this.oracle.operations.values()].some((one) => one.status === "running");
    this.#runUntil(() => !running(), 1000, "an operation never ends");
    this.#checkService(running);
    this.#checkQuiescence();
    if (cluster.sent - before > MAX_HEAL_MESSAGES)
      throw new Violation(`LOOP: ${cluster.sent - before} messages while healing`);
  }

  /**
   * Checks that every replica answers a read and then a write with OK in time. The read comes first, because a replica
   * far behind may have to answer a write with UNKNOWN: its list of requests does not cover the missed positions (P14).
   */
  #checkService(running: () => boolean): void {
    const { cluster, profile } = this;
    const first = this.#nextToken;
    const start = cluster.tick;
    for (const kind of ["read", "write"] as const) {
      for (const replica of cluster.replicas) {
        for (const key of profile.keys) {
          const value = bytes(`f${replica.id}`);
          const set: Operation = { kind: "set", value, expiryMs: 0, condition: { kind: "none" }, returnOld: false };
          cluster.input(replica, key, this.newInput(replica, key, -1, kind === "read" ? null : set, FRESH_TICKS));
        }
      }
      this.#runUntil(() => !running(), FRESH_TICKS + 2, `a fresh ${kind} never ends`);
    }
    this.freshTicks = cluster.tick - start;
    for (let token = first; token < this.#nextToken; token++) {
      const operation = this.oracle.operations.get(token);
      if (operation !== undefined && operation.status !== "ok") {
        throw new Violation(`LIVENESS: after the faults client ${token} gets ${operation.status}`);
      }
    }
  }

  #checkQuiescence(): void {
    const { cluster } = this;
    const start = cluster.tick;
    const busy = (): boolean =>
      cluster.replicas.some((replica) => [...replica.instances.values()].some((instance) => !isIdle(instance)));
    this.#runUntil(() => !busy() && cluster.inFlight.length === 0, REST_TICKS, "a key instance never becomes idle");
    this.restTicks = cluster.tick - start;
    for (const replica of cluster.replicas) cluster.dropIdle(replica);
    for (const replica of cluster.replicas) {
      if (replica.instances.size > 0) throw new Violation("an idle key instance was not dropped");
    }
  }

  #runUntil(done: () => boolean, ticks: number, otherwise: string): void {
    const { cluster } = this;
    const end = cluster.tick + ticks;
    while (!done()) {
      if (cluster.tick >= end) throw new Violation(`LIVENESS: ${otherwise}${this.#describeWaiting()}`);
      const ready = cluster.inFlight.filter((flight) => flight.readyTick <= cluster.tick);
      cluster.inFlight = cluster.inFlight.filter((flight) => flight.readyTick > cluster.tick);
      for (const flight of ready) cluster.deliver(flight);
      for (const replica of cluster.replicas) if (replica.queue.length > 0) cluster.flush(replica);
      const quiet = cluster.inFlight.length === 0 && cluster.replicas.every((replica) => replica.queue.length === 0);
      if (quiet && cluster.nextWake() === 0 && !done()) {
        throw new Violation(
          `STUCK: ${otherwise}, without a message or wake-up that could continue it${this.#describeWaiting()}`,
        );
      }
      cluster.advanceTick();
    }
  }

  #describeWaiting(): string {
    let out = "";
    for (const replica of this.cluster.replicas) {
      for (const [key, instance] of replica.instances) {
        if (isIdle(instance)) continue;
        const { round, read, plog } = instance;
        out += `; replica ${replica.id} ${key.slice(1)}: chosen ${plog.chosen.position}, accepted ${plog.accepted.round}, ops ${instance.operations.length}, forwarded ${instance.forwarded.length}, round ${round?.phase ?? "none"}, read ${read !== null}, expired ${instance.expiredReads.length}, recover ${instance.recoverPosition}, wake ${replica.wakes.get(key) ?? 0}`;
      }
    }
    return out;
  }
}

export function runWalk(options: WalkOptions): WalkResult {
  const walk = new Walk(options);
  let violation: string | null = null;
  try {
    walk.runFaults();
    walk.heal();
    // Histories of reads and plain sets are also checked for linearizability.
    if (walk.profile.plain) {
      const wrong = checkHistory(walk.oracle.history()).filter(({ verdict }) => verdict !== "linearizable");
      if (wrong.length > 0) violation = `NOT LINEARIZABLE: ${describeFailures(wrong)}`;
    }
  } catch (error) {
    violation =
      error instanceof Violation ? error.message : String(error instanceof Error ? (error.stack ?? error) : error);
  }
  return {
    violation,
    trace: walk.lines,
    counts: walk.oracle.counts,
    succeeded: [...walk.oracle.operations.values()].flatMap((one) =>
      one.status === "ok" ? featuresOf(one.operation) : [],
    ),
    steps: walk.cluster.steps,
    freshTicks: walk.freshTicks,
    restTicks: walk.restTicks,
  };
}
