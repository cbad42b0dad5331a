/**
 * Injects faults into a simulated cluster and ends each after a while. One seed determines the kind of each fault, its
 * node, its start and its duration. The faults are mild, because they are meant for tests of applications: except
 * for "kill-all", at most one node has a fault at a time, so a majority is alive most of the time.
 */
import { assert } from "../base/assert.ts";
import type { Random } from "../base/random.ts";
import type { TimerHandle } from "../base/clock.ts";
import type { Host, SimulatedNodes } from "./nodes.ts";

export const WEATHER_KINDS = ["kill", "kill-all", "pause", "isolate", "one-way", "slow-disk", "clock-jump"] as const;
export type WeatherKind = (typeof WEATHER_KINDS)[number];

const LEAST_MS = 20;
const SLOW_DISK_TIMES = 50;
const MOST_JUMP_MS = 5000;

export class FaultInjector {
  readonly #cluster: SimulatedNodes;
  readonly #random: Random;
  readonly #kinds: readonly WeatherKind[];
  readonly #meanMs: number;
  readonly #counts = new Map<WeatherKind, number>();
  #next: TimerHandle | null = null;
  #undo: (() => void) | null = null;

  /** `meanMs`: average pause before a fault. A fault lasts half as long on average. */
  constructor(cluster: SimulatedNodes, random: Random, kinds: readonly WeatherKind[], meanMs: number) {
    assert(kinds.length > 0 && meanMs > 0, "faults need kinds and a rate");
    this.#cluster = cluster;
    this.#random = random;
    this.#kinds = kinds;
    this.#meanMs = meanMs;
  }

  /** Number of faults by kind. */
  get counts(): Readonly<Partial<Record<WeatherKind, number>>> {
    return Object.fromEntries(this.#counts);
  }

  begin(): void {
    this.#next ??= this.#after(this.#meanMs, () => this.#inject());
  }

  /** Ends the present fault and injects no further ones. */
  end(): void {
    this.#next?.cancel();
    this.#next = null;
    const undo = this.#undo;
    this.#undo = null;
    undo?.();
  }

  #after(meanMs: number, run: () => void): TimerHandle {
    return this.#cluster.time.after((LEAST_MS + this.#random.below(2 * meanMs)) * 1000, run);
  }

  #inject(): void {
    const kind = this.#kinds[this.#random.below(this.#kinds.length)];
    const host = this.#cluster.hosts[this.#random.below(this.#cluster.hosts.length)];
    assert(kind !== undefined && host !== undefined, "one of the kinds, at one of the machines");
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1);
    this.#undo = this.#startFault(kind, host);
    this.#next = this.#after(this.#meanMs / 2, () => {
      this.end();
      this.begin();
    });
  }

  /** Starts a fault. Returns the function that ends it. */
  #startFault(kind: WeatherKind, host: Host): () => void {
    const cluster = this.#cluster;
    const { id, process } = host;
    const all = cluster.hosts.map((one) => one.id);
    switch (kind) {
      case "kill":
      case "kill-all":
        for (const each of kind === "kill" ? [host] : cluster.hosts) cluster.kill(each);
        return () => cluster.startAll();
      case "pause":
        process?.events.close();
        return () => process?.events.open();
      case "isolate":
      case "one-way":
        cluster.network.cut([id], all);
        if (kind === "isolate") cluster.network.cut(all, [id]);
        return () => cluster.network.heal();
      case "slow-disk":
        host.slowness = SLOW_DISK_TIMES;
        return () => (host.slowness = 1);
      case "clock-jump":
        process?.clock.jump(this.#random.below(2 * MOST_JUMP_MS) - MOST_JUMP_MS);
        return () => undefined;
    }
  }
}
