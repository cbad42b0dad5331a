/**
 * A random walk on virtual time: slots move from group to group while clients write and read, processes die, connections are
 * cut, and disks get lost. Two coordinators work at once. Then the faults end: all slots must arrive in the last group, and
 * the history of each key must be linearizable.
 */
import { type Key, userKey } from "../../../src/base/key.js";
import { Random } from "../../../src/base/random.js";
import type { ClusterOptions } from "../group/cluster.js";
import type { RefuseCode } from "../../../src/values/operation.js";
import type { Call, CallOutcome, HistoryOperation } from "../swarm/history.js";
import { checkHistory, describeFailures } from "../swarm/linearizability.js";
import { ofCall } from "../swarm/operation-generator.js";
import { MovingGroups } from "./groups.js";

export interface MoveWalkOptions {
  readonly seed: number;
  /** The result contains a log. */
  readonly trace?: boolean;
  /** Dead keys are collected meanwhile. */
  readonly collects?: boolean;
  /** Default: processes, connections and disks fail. */
  readonly faults?: readonly Fault[];
  readonly cluster?: Partial<ClusterOptions>;
  /** One move of few keys, under many faults. */
  readonly isShort?: boolean;
  /** Number of replicas of each group. */
  readonly sizes?: readonly number[];
}

export type Fault = "restart" | "wipe" | "cut";

export interface MoveWalkResult {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
  readonly log: readonly string[];
}

const LONG = { sizes: [3, 3, 3], healMs: 60_000, ranges: 8, keys: 8, steps: 100, stepMs: 40 };
const SHORT = { sizes: [3, 3], healMs: 10_000, ranges: 2, keys: 3, steps: 20, stepMs: 15 };
const CLIENTS = 6;
const REQUEST_MS = 300;
const MOST_CONFIGURATIONS = 40_000;
const ALL_FAULTS: readonly Fault[] = ["restart", "wipe", "cut"];
const decoder = new TextDecoder();

export class MoveWalk {
  readonly groups: MovingGroups;
  readonly counts: Record<string, number> = {};
  readonly log: string[] = [];
  readonly #random: Random;
  readonly #history: HistoryOperation[] = [];
  readonly #options: MoveWalkOptions;
  #values = 0;
  readonly #size: Omit<typeof LONG, "sizes"> & { readonly sizes: readonly number[] };
  #isOver = false;

  constructor(options: MoveWalkOptions) {
    const { seed, trace = false, collects = false } = options;
    this.#options = options;
    const size = options.isShort === true ? SHORT : LONG;
    this.#size = { ...size, sizes: options.sizes ?? size.sizes };
    this.#random = new Random(seed * 104_729 + 5);
    const collection = { collects, passSeconds: 1, atOnce: 16, retryMs: 20 };
    const note = (text: string): void => {
      if (trace) this.log.push(text);
    };
    const cluster = { requestMs: REQUEST_MS, collection, ...options.cluster };
    this.groups = new MovingGroups({ ...this.#size, seed, log: note, cluster });
  }

  #note(text: string): void {
    const [what = ""] = text.split(" ");
    this.counts[what] = (this.counts[what] ?? 0) + 1;
    this.groups.log(text);
  }

  run(): MoveWalkResult {
    const { groups } = this;
    const violations: string[] = [];
    for (const group of groups.groups) group.startAll();
    for (const group of groups.groups) if (!group.runUntilServing(3000)) violations.push("a group did not start");
    for (let client = 0; client < CLIENTS; client++) this.#next(client);
    for (let coordinator = 0; coordinator < 2; coordinator++) groups.coordinate(() => this.#isOver);
    for (let step = 0; step < this.#size.steps; step++) {
      this.#run(1 + this.#random.below(this.#size.stepMs));
      this.#act();
    }
    if (!this.#heal()) violations.push(`after the faults, the slots do not arrive: ${this.#states()}`);
    this.#run(500);
    this.#isOver = true;
    this.#run(REQUEST_MS + 1000);
    const failed = checkHistory(this.#history, MOST_CONFIGURATIONS).filter(
      ({ verdict }) => verdict === "not-linearizable",
    );
    if (failed.length > 0) violations.push(describeFailures(failed));
    for (const { alarms } of groups.groups) {
      for (const alarm of alarms) if (!alarm.includes("lost state")) violations.push(`alarm: ${alarm}`);
    }
    for (const { fatal } of groups.groups) for (const error of fatal) violations.push(`fatal: ${error.message}`);
    this.counts["operations"] = this.#history.length;
    this.counts["maps"] = groups.map.version;
    groups.end();
    return { violations, counts: this.counts, log: this.log };
  }

  #run(ms: number): void {
    const { time } = this.groups;
    time.runUntil(time.nowUs + ms * 1000);
  }

  #states(): string {
    return JSON.stringify([
      this.groups.map.ranges,
      this.groups.groups.map((group) =>
        [...group.disks.keys()].map((replica) => {
          const stats = group.opened(replica)?.stats();
          return stats === undefined ? null : [stats.state, stats.mode, stats.restoring, stats.waitingFor];
        }),
      ),
    ]);
  }

  #act(): void {
    const random = this.#random;
    const group = random.below(this.#size.sizes.length);
    const machine = random.below(this.#replicasOf(group));
    const { faults = ALL_FAULTS } = this.#options;
    const fault = faults[random.below(faults.length)];
    this.groups.lossChance = random.chance(0.5) ? 0 : random.below(30) / 100;
    if (fault === "restart") this.#restart(group, machine, false);
    else if (fault === "wipe" && random.chance(0.3)) this.#restart(group, machine, true);
    else if (fault === "cut") this.#cut(group, machine);
    if (!random.chance(0.4)) return;
    this.groups.uninformed.clear();
    for (const { network } of this.groups.groups) network.heal();
  }

  #replicasOf(group: number): number {
    return this.#size.sizes[group] ?? 0;
  }

  /** All replicas of the group run, and vote for every key. */
  #isWhole(group: number): boolean {
    return [...Array(this.#replicasOf(group)).keys()].every((machine) => {
      const stats = this.groups.groups[group]?.node(machine)?.stats();
      return stats !== undefined && !stats.restoring && stats.mode === "voter";
    });
  }

  /** Lost disks come one at a time, because only one replica may lose the same data. */
  #restart(group: number, machine: number, isDiskLost: boolean): void {
    const { groups, time } = this.groups;
    const cluster = groups[group];
    const mayLose = this.#replicasOf(group) > 1 && this.#isWhole(group);
    if (cluster === undefined || (isDiskLost && !mayLose)) return;
    this.#note(`${isDiskLost ? "wipe" : "restart"} ${group}/${machine}`);
    // Sometimes all processes of the group die at once.
    const machines = !isDiskLost && this.#random.chance(0.2) ? [...Array(this.#replicasOf(group)).keys()] : [machine];
    for (const one of machines) {
      cluster.kill(one, this.#random.chance(0.5) ? "closed" : "silent");
      if (isDiskLost) {
        cluster.wipe(one);
        this.groups.forgetMaps(group, one);
      }
      time.after(this.#random.below(60_000), () => {
        if (!cluster.isUp(one)) cluster.start(one);
      });
    }
  }

  #cut(group: number, machine: number): void {
    const replicas = this.#replicasOf(group);
    if (replicas === 1) return;
    const other = (machine + 1 + this.#random.below(replicas - 1)) % replicas;
    const network = this.groups.groups[group]?.network;
    this.#note(`cut ${group}/${machine} ${other}`);
    if (this.#random.chance(0.5)) this.groups.uninformed.add(`${group}/${machine}`);
    network?.cut(machine, other);
    network?.cut(other, machine);
  }

  #heal(): boolean {
    const { groups, time } = this.groups;
    this.#note("heal");
    this.groups.lossChance = 0;
    this.groups.uninformed.clear();
    for (const { network } of groups) network.heal();
    const untilUs = time.nowUs + this.#size.healMs * 1000;
    while (time.nowUs < untilUs) {
      this.#run(50);
      for (const [number, group] of groups.entries()) {
        for (let machine = 0; machine < this.#replicasOf(number); machine++) {
          if (!group.isUp(machine)) group.start(machine);
          this.groups.inform(number, machine);
        }
      }
      if (this.groups.isMoved) return true;
    }
    return false;
  }

  // ---- clients

  #next(client: number): void {
    if (this.#isOver) return;
    const key = `k${this.#random.below(this.#size.keys)}`;
    this.#send(client, key, this.#draw(), () => {
      this.groups.time.after(1 + this.#random.below(4000), () => {
        this.#next(client);
      });
    });
  }

  #draw(): Call {
    const value = `v${++this.#values}`;
    switch (this.#random.below(6)) {
      case 0:
      case 1:
        return { kind: "set", value };
      case 2:
        return { kind: "set-absent", value };
      case 3:
        return this.#random.chance(0.6) ? { kind: "delete" } : { kind: "set", value };
      default:
        // A key that was deleted and forgotten continues at a higher version.
        return this.#options.collects === true ? { kind: "read" } : { kind: "read-version" };
    }
  }

  #send(client: number, name: string, call: Call, later: () => void): void {
    const { time } = this.groups;
    const start = time.nowUs;
    let isOpen = true;
    const end = (outcome: CallOutcome): void => {
      if (!isOpen) return; // the client gave up
      isOpen = false;
      this.#history.push({ client, key: name, call, start, end: time.nowUs, outcome });
      this.groups.log(`client ${client} ${name} ${JSON.stringify(call)}: ${JSON.stringify(outcome)}`);
      later();
    };
    time.after(REQUEST_MS * 2000, () => {
      end({ status: "unknown" });
    });
    this.#try(userKey(name), call, () => isOpen, end);
  }

  /** The client knows the group that holds the key, or it does not, and asks another one after a refusal. */
  #try(key: Key, call: Call, isOpen: () => boolean, end: (outcome: CallOutcome) => void): void {
    if (!isOpen()) return;
    const random = this.#random;
    const { groups, time } = this.groups;
    const number = random.chance(0.8) ? this.groups.groupOf(key) : random.below(groups.length);
    const group = groups[number];
    const again = (): void => {
      time.after(500, () => {
        this.#try(key, call, isOpen, end);
      });
    };
    const refuse = (code: RefuseCode): void => {
      if (code === "ELSEWHERE") again();
      else end({ status: "not-applied" });
    };
    const machine = random.below(this.#replicasOf(number));
    const { operation } = ofCall(call);
    const isSent =
      operation === null
        ? group?.read(machine, key, (outcome) => {
            if (outcome.status === "refused") refuse(outcome.code);
            else if (!outcome.found) end({ status: "replied", reply: null });
            else {
              const text = decoder.decode(outcome.value);
              end({ status: "replied", reply: call.kind === "read" ? text : [outcome.version, text] });
            }
          })
        : group?.write(machine, key, operation, (outcome) => {
            if (outcome.status === "unknown") end({ status: "unknown" });
            else if (outcome.status === "not-applied") refuse(outcome.code);
            else end({ status: "replied", reply: outcome.status === "ok" ? 1 : 0 });
          });
    if (isSent !== true) again();
  }
}

export function walkMoves(options: MoveWalkOptions): MoveWalkResult {
  return new MoveWalk(options).run();
}
