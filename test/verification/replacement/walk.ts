/**
 * A random walk on virtual time: machines are replaced while clients write and read through all nodes. A replaced machine
 * may run on, and may not know of its replacement. Processes die, connections are cut, and disks get lost. Then the faults
 * end: all members must vote again, and the history of each key must be linearizable.
 */
import { userKey } from "../../../src/base/key.js";
import { Random } from "../../../src/base/random.js";
import { fixedMap } from "../../../src/map/cluster-map.js";
import { KnownMap } from "../../../src/map/known-map.js";
import { type ClusterTamper, nameOf, QUIET, SimulatedCluster } from "../group/cluster.js";
import {
  type ClusterMap,
  completeReplacement,
  encodeMap,
  type MapNode,
  withReplacement,
} from "../../../src/map/index.js";
import type { Call, CallOutcome, HistoryOperation } from "../swarm/history.js";
import { checkHistory, describeFailures } from "../swarm/linearizability.js";
import { ofCall } from "../swarm/operation-generator.js";

export interface ReplacementWalkOptions {
  readonly seed: number;
  /** The result contains a log. */
  readonly trace?: boolean;
  readonly tamper?: ClusterTamper;
}

export interface ReplacementWalkResult {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
  readonly log: readonly string[];
}

const REPLICAS = 3;
const SPARES = 3;
const KEYS = 6;
const CLIENTS = 6;
const STEPS = 120;
const HEAL_MS = 30_000;
const REQUEST_MS = 300;
const MOST_CONFIGURATIONS = 40_000;
const decoder = new TextDecoder();

function nodeOf(machine: number): MapNode {
  const address = { host: "sim", port: machine };
  return { id: nameOf(machine), peer: address, client: address, zone: "" };
}

export class ReplacementWalk {
  readonly cluster: SimulatedCluster;
  readonly counts: Record<string, number> = {};
  readonly log: string[] = [];
  readonly #random: Random;
  readonly #history: HistoryOperation[] = [];
  readonly #caches: KnownMap[] = [];
  readonly #isTraced: boolean;
  #map: ClusterMap;
  #values = 0;
  #isOver = false;
  #nextSpare = REPLICAS;

  constructor({ seed, trace = false, tamper }: ReplacementWalkOptions) {
    this.#random = new Random(seed * 7_368_787 + 11);
    this.#isTraced = trace;
    const members = Array.from({ length: REPLICAS }, (_, machine) => nameOf(machine));
    this.#map = fixedMap([{ number: 0, space: 0, members, first: 0, last: 16_383 }]);
    this.cluster = new SimulatedCluster({
      ...QUIET,
      seed,
      spares: SPARES,
      requestMs: REQUEST_MS,
      mapOf: (machine) => this.#newCache(machine),
      repair: { verifySeconds: 1 },
      ...(tamper === undefined ? {} : { tamper }),
    });
  }

  /** A machine that joined later gets the newest map when it starts. The first ones know only their configuration. */
  #newCache(machine: number): KnownMap {
    const cache = new KnownMap();
    if (machine >= REPLICAS) cache.offer(encodeMap(this.#map));
    this.#caches[machine] = cache;
    return cache;
  }

  #note(text: string): void {
    const [what = ""] = text.split(" ");
    this.counts[what] = (this.counts[what] ?? 0) + 1;
    if (this.#isTraced) this.log.push(`${this.cluster.time.nowUs} ${text}`);
  }

  get #members(): number[] {
    const [{ members } = { members: [] }] = this.#map.groups;
    return members.map((id) => Number(id.slice(1)) - 1);
  }

  /** All members run, serve, and vote for every key. */
  get #isWhole(): boolean {
    return this.#members.every((machine) => {
      const stats = this.cluster.node(machine)?.stats();
      return stats !== undefined && !stats.restoring && stats.mode === "voter";
    });
  }

  run(): ReplacementWalkResult {
    const { cluster } = this;
    for (let machine = 0; machine < REPLICAS; machine++) cluster.start(machine);
    const violations: string[] = [];
    if (!cluster.runUntilServing(3000)) violations.push("the cluster did not start");
    for (let client = 0; client < CLIENTS; client++) this.#next(client);
    for (let step = 0; step < STEPS; step++) {
      cluster.run(1 + this.#random.below(60));
      this.#act();
    }
    if (!this.#heal()) violations.push(`after the faults, the members do not vote: ${this.#states()}`);
    this.#isOver = true;
    cluster.run(REQUEST_MS + 1000);
    const failed = checkHistory(this.#history, MOST_CONFIGURATIONS).filter(
      ({ verdict }) => verdict === "not-linearizable",
    );
    if (failed.length > 0) violations.push(describeFailures(failed));
    for (const alarm of cluster.alarms) if (!alarm.includes("lost state")) violations.push(`alarm: ${alarm}`);
    this.counts["operations"] = this.#history.length;
    cluster.end();
    return { violations, counts: this.counts, log: this.log };
  }

  #states(): string {
    const stateOf = (machine: number): string => {
      const stats = this.cluster.opened(machine)?.stats();
      return `${nameOf(machine)} ${JSON.stringify(stats === undefined ? null : [stats.state, stats.mode, stats.waitingFor, stats.unfenced])}`;
    };
    return this.#members.map(stateOf).join("; ");
  }

  #act(): void {
    const random = this.#random;
    const machine = random.below(REPLICAS + SPARES);
    const draw = random.below(100);
    if (draw < 25) this.#replace();
    else if (draw < 45) this.inform(machine);
    else if (draw < 60) this.#restart(machine, false);
    else if (draw < 66) this.#restart(machine, true);
    else if (draw < 85) this.#cut(machine);
    else this.cluster.network.heal();
  }

  /** One machine at a time is replaced, and only while all others vote, as the command demands. */
  #replace(): void {
    const random = this.#random;
    const old = this.#members[random.below(REPLICAS)] ?? 0;
    if (this.#nextSpare >= REPLICAS + SPARES || !this.#isWhole) return;
    this.replace(old);
    if (random.chance(0.3)) this.cluster.kill(old, "silent");
    if (random.chance(0.7)) this.inform(this.#members[random.below(REPLICAS)] ?? 0);
  }

  /** The next spare machine takes the place of this one, which runs on. */
  replace(old: number): void {
    const spare = this.#nextSpare;
    const nodes = Array.from({ length: REPLICAS }, (_, machine) => nodeOf(machine));
    const ordered = withReplacement(this.#map, { nodes, placement: { digest: 0 } }, nameOf(old), nodeOf(spare));
    if (typeof ordered === "string") throw new Error(ordered);
    this.#map = completeReplacement(ordered);
    this.#nextSpare++;
    this.#note(`replace ${nameOf(old)} by ${nameOf(spare)}`);
    this.cluster.start(spare);
  }

  inform(machine: number): void {
    if (!this.cluster.isUp(machine)) return;
    this.#note(`inform ${nameOf(machine)}`);
    this.#caches[machine]?.offer(encodeMap(this.#map));
  }

  /** Lost disks come one at a time, because only one replica may lose the same data. */
  #restart(machine: number, isDiskLost: boolean): void {
    const { cluster } = this;
    if (machine >= this.#nextSpare || (isDiskLost && !(this.#isWhole && this.#members.includes(machine)))) return;
    this.#note(`${isDiskLost ? "wipe" : "restart"} ${nameOf(machine)}`);
    cluster.kill(machine, this.#random.chance(0.5) ? "closed" : "silent");
    if (isDiskLost) cluster.wipe(machine);
    cluster.time.after(this.#random.below(100_000), () => {
      if (!cluster.isUp(machine)) cluster.start(machine);
    });
  }

  #cut(machine: number): void {
    const other = this.#random.below(REPLICAS + SPARES);
    if (other === machine) return;
    this.#note(`cut ${nameOf(machine)} ${nameOf(other)}`);
    this.cluster.network.cut(machine, other);
    this.cluster.network.cut(other, machine);
  }

  runUntilWhole(withinMs: number): boolean {
    const { time } = this.cluster;
    time.runUntil(time.nowUs + withinMs * 1000, () => this.#isWhole);
    return this.#isWhole;
  }

  #heal(): boolean {
    const { cluster } = this;
    this.#note("heal");
    cluster.network.heal();
    const untilUs = cluster.time.nowUs + HEAL_MS * 1000;
    while (cluster.time.nowUs < untilUs) {
      cluster.run(100);
      for (const machine of this.#members) {
        if (!cluster.isUp(machine)) cluster.start(machine);
        this.inform(machine);
      }
      if (this.#isWhole) return true;
    }
    return false;
  }

  // ---- clients

  #next(client: number): void {
    if (this.#isOver) return;
    const random = this.#random;
    const { cluster } = this;
    const machine = random.below(REPLICAS + SPARES);
    const later = (): void => void cluster.time.after(1 + random.below(4000), () => this.#next(client));
    if (cluster.node(machine) === null) later();
    else this.#send(client, machine, `k${random.below(KEYS)}`, this.#draw(), later);
  }

  #draw(): Call {
    const value = `v${++this.#values}`;
    switch (this.#random.below(5)) {
      case 0:
      case 1:
        return { kind: "set", value };
      case 2:
        return { kind: "set-absent", value };
      case 3:
        return this.#random.chance(0.3) ? { kind: "delete" } : { kind: "set", value };
      default:
        return { kind: "read-version" };
    }
  }

  #send(client: number, machine: number, name: string, call: Call, later: () => void): void {
    const { cluster } = this;
    const key = userKey(name);
    const start = cluster.time.nowUs;
    let isOpen = true;
    const end = (outcome: CallOutcome): void => {
      if (!isOpen) return; // the client gave up
      isOpen = false;
      this.#history.push({ client, key: name, call, start, end: cluster.time.nowUs, outcome });
      later();
    };
    const { operation } = ofCall(call);
    if (operation === null) {
      cluster.read(machine, key, (outcome) => {
        if (outcome.status === "refused") end({ status: "not-applied" });
        else end({ status: "replied", reply: outcome.found ? [outcome.version, decoder.decode(outcome.value)] : null });
      });
    } else {
      cluster.write(machine, key, operation, (outcome) => {
        if (outcome.status === "unknown" || outcome.status === "not-applied") end({ status: outcome.status });
        else end({ status: "replied", reply: outcome.status === "ok" ? 1 : 0 });
      });
    }
    cluster.time.after(REQUEST_MS * 2000, () => end({ status: "unknown" }));
  }
}

export function walkReplacements(options: ReplacementWalkOptions): ReplacementWalkResult {
  return new ReplacementWalk(options).run();
}
