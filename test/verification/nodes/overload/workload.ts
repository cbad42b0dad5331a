/**
 * One event meets a cluster under a fixed rate of requests. No request may fail. Background work must neither slow clients
 * down nor starve (B2, B3), and a backlog must not make commands dearer or hold up a quiet client (C52).
 */
import { runTask, type Task, waitFor } from "../../../../src/base/task.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import { VirtualClock, wallMsAt } from "../../../../src/sim/virtual-time.ts";
import { SimulatedServer, type Words } from "../connections/server.ts";
import type { Client, Workload, World } from "../profile.ts";
import { FixedRate, KEYS, TimedLine } from "./fixed-rate.ts";
import { Processor } from "./processor.ts";

export const EVENTS = ["spike", "flood", "expiry", "flush", "death", "lost disk"] as const;
export type OverloadEvent = (typeof EVENTS)[number];

/** Requests per second. */
const RATE = { usual: 2500, spike: 20_000 } as const;
const SPIKE_MS = 300;
const LINES_PER_NODE = 24;
const BULK_KEYS = { expiry: 11_000, flush: 1500, flood: 1500 } as const;
const MOST_P99_MS = { expiry: 50, other: 100 } as const;
const MOST_QUIET_MS = 250;
const MOST_RECOVERY_MS = 2000;
/** Single commands need 0.75: a quarter of them write, at three replicas. Transactions need twice that, and a spike begins with some. */
const MOST_RECORDS_PER_REQUEST = 1.1;

export class OverloadWorkload implements Workload {
  readonly #world: World;
  readonly #event: OverloadEvent;
  readonly #servers: SimulatedServer[] = [];
  readonly #processors: Processor[] = [];
  #awaited: string | null = "the start";
  #quietMs = 0;

  constructor(world: World, event: OverloadEvent) {
    this.#world = world;
    this.#event = event;
    runTask(new VirtualClock(world.cluster.time, { enter: (run) => run() }, { wallOffsetMs: 0 }), this.#run());
  }

  /** The load does not wait for replies, so it needs none of the run's clients. */
  next(client: Client): void {
    client.done(true);
  }

  waitsFor(): string | null {
    return this.#awaited;
  }

  check(): void {
    this.#atMost("ms of a quiet client", this.#quietMs, MOST_QUIET_MS);
    this.#world.count(this.#event);
  }

  #atMost(what: string, value: number, most: number): void {
    this.#world.log(`${this.#event}: ${value} ${what}`);
    if (!(value <= most)) this.#world.report("overload", `${this.#event}: ${value} ${what}, and the limit is ${most}`);
  }

  *#sleep(ms: number): Task<void> {
    yield (resume) => this.#world.cluster.time.after(ms * 1000, resume);
  }

  /** Returns the ms that it took. */
  *#until(what: string, holds: () => boolean): Task<number> {
    const sinceUs = this.#world.nowUs();
    this.#awaited = `${this.#event}: in vain until ${what}`;
    while (!holds()) yield* this.#sleep(20);
    return (this.#world.nowUs() - sinceUs) / 1000;
  }

  *#attach(host: Host): Task<void> {
    yield* this.#until(`${host.id} is open`, () => Boolean(host.process?.opened));
    const { process } = host;
    const opened = process?.opened;
    if (process && opened)
      yield* waitFor<null>((done) =>
        this.#servers.push(new SimulatedServer(this.#world, host, process, opened, () => done(null), "usual")),
      );
  }

  #limit({ process }: Host): void {
    if (process !== null) this.#processors.push(new Processor(this.#world.cluster.time, process));
  }

  #line(): TimedLine {
    return new TimedLine(this.#world, this.#servers[0] as SimulatedServer);
  }

  *#send(commands: readonly Words[]): Task<void> {
    const line = this.#line();
    line.send(commands, () => undefined);
    yield* this.#until(`${commands.at(-1)?.[0]} is answered`, () => line.open === 0);
  }

  *#fill(database: number, keys: number, ...options: string[]): Task<void> {
    const sets = Array.from({ length: keys }, (_, at) => ["SET", `key:${at}`, "value", ...options]);
    yield* this.#send([["CLIENT", "ORDER", "KEY"], ["SELECT", String(database)], ...sets]);
  }

  *#run(): Task<void> {
    const [world, event] = [this.#world, this.#event];
    const { cluster } = world;
    yield* this.#until("the cluster serves", () => cluster.isServing);
    for (const host of cluster.hosts) yield* this.#attach(host);
    yield* this.#fill(0, KEYS);
    if (event === "flush") yield* this.#fill(1, BULK_KEYS.flush);
    if (event === "expiry") {
      const atMs = Math.ceil(wallMsAt(world.nowUs()) / 1000 + 1) * 1000;
      yield* this.#fill(1, BULK_KEYS.expiry, "PXAT", String(atMs));
      yield* this.#sleep(atMs - wallMsAt(world.nowUs()) - 300);
    }
    for (const host of cluster.hosts) this.#limit(host);
    const lines = this.#servers.flatMap((server) =>
      Array.from({ length: LINES_PER_NODE }, () => new TimedLine(world, server)),
    );
    const load = new FixedRate(world, lines);
    load.perSecond = RATE.usual;
    yield* this.#sleep(300);
    if (event === "spike" || event === "flood") yield* this.#overload(load);
    else yield* this.#background(load);
    load.perSecond = 0;
    yield* this.#until("all requests are answered", () => load.open === 0);
    this.#awaited = null;
  }

  #askQuietly(line: TimedLine): void {
    line.send([["SET", "quiet", "value"]], (ms) => {
      this.#quietMs = Math.max(this.#quietMs, ms);
      this.#world.cluster.time.after(20_000, () => this.#askQuietly(line));
    });
  }

  *#overload(load: FixedRate): Task<void> {
    this.#askQuietly(this.#line());
    if (this.#event === "flood") {
      yield* this.#send(Array.from({ length: BULK_KEYS.flood }, (_, at) => ["SET", `flood:${at}`, "value"]));
      return;
    }
    load.perSecond = RATE.spike;
    yield* this.#sleep(SPIKE_MS);
    load.perSecond = RATE.usual;
    if (load.open < 1000) this.#world.report("overload", "the spike has left no backlog");
    this.#atMost("ms of recovery", yield* this.#until("the backlog is gone", () => load.open < 100), MOST_RECOVERY_MS);
    const records = this.#processors.reduce((sum, one) => sum + one.records, 0);
    this.#atMost("records per request", records / load.timesMs.length, MOST_RECORDS_PER_REQUEST);
  }

  *#background(load: FixedRate): Task<void> {
    const { cluster } = this.#world;
    const keysLeft = (): number => Math.max(...this.#servers.map(({ node }) => node.countKeys())) - KEYS;
    if (this.#event === "flush") yield* this.#send([["SELECT", "1"], ["FLUSHDB"]]);
    else if (this.#event === "expiry")
      yield* this.#until("keys are removed", () => keysLeft() < 0.9 * BULK_KEYS.expiry);
    else {
      const victim = cluster.host("n3");
      if (this.#event === "death") cluster.kill(victim);
      else this.#world.wipe(victim.id);
      yield* this.#sleep(1000);
      cluster.start(victim);
      yield* this.#attach(victim);
      this.#limit(victim);
      yield* this.#until(
        "the node has caught up",
        () => cluster.isWhole(victim) && victim.process?.opened?.node.stats().hasCompared === true,
      );
    }
    const times = load.timesMs.toSorted((a, b) => a - b);
    const mostMs = MOST_P99_MS[this.#event === "expiry" ? "expiry" : "other"];
    this.#atMost("ms at the 99th percentile", times[Math.floor(times.length * 0.99)] ?? NaN, mostMs);
  }
}
