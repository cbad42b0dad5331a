/**
 * The verdicts about a node on which the way of its commits depends: its disk is slow, and it is busy (G9). A third one finds
 * shares that take turns (H7). Safety depends on none of them.
 */
import type { Clock } from "../../base/clock.ts";
import { BUSY, GATHERING } from "../tuning.ts";
import type { TransactionHost } from "./host.ts";

type ConditionsHost = Pick<TransactionHost, "options" | "flushUs" | "inputWaitUs" | "isDistant"> & {
  readonly clock: Pick<Clock, "tick">;
};

export class Conditions {
  readonly #host: ConditionsHost;
  /** Shares relieve the node. So the end of the pressure does not prove that it could stage its commits again. */
  #busyUntilTick = -Infinity;
  #nextSampleTick = 0;
  /** Rises with each sample in which input has waited long, and falls with each other one. */
  #pressure = 0;
  /** The keys of the commits under way. */
  #openKeys = 0;
  /** The commits in a row that have begun under a light load. */
  #lightCommits = Infinity;
  /** How long shares have waited recently, in the times of their decisions. */
  #waits = 0;

  constructor(host: ConditionsHost) {
    this.#host = host;
  }

  hasSlowDisk(): boolean {
    return this.#host.flushUs() > this.#host.options.slowFlushUs;
  }

  isBusy(): boolean {
    const tick = this.#host.clock.tick();
    if (tick >= this.#nextSampleTick) this.#sample(tick);
    return tick < this.#busyUntilTick;
  }

  onBegun(keys: number): void {
    this.#openKeys += keys;
    this.#lightCommits = this.#openKeys >= this.#host.options.busy.leastKeys ? 0 : this.#lightCommits + 1;
  }

  onEnded(keys: number): void {
    this.#openKeys -= keys;
  }

  hasSlowWrites(): boolean {
    return this.hasSlowDisk() || this.#host.isDistant();
  }

  /** A share and a decision are one joint commit each, and shares wait for each other first. True: the shares keep waiting. */
  takesTurnsAfter(shareTicks: number, decisionTicks: number): boolean {
    if (!this.hasSlowWrites()) return false;
    const factor = Math.min(GATHERING.mostFactor, shareTicks / Math.max(1, decisionTicks));
    this.#waits = Math.max(0, this.#waits + factor - GATHERING.usualFactor);
    if (this.#waits < this.#host.options.gathering.waits) return false;
    this.#waits = 0;
    return true;
  }

  #sample(tick: number): void {
    const { samples, calmSamples } = this.#host.options.busy;
    const change = this.#host.inputWaitUs() > BUSY.waitUs ? 1 : -1;
    this.#nextSampleTick = tick + BUSY.sampleTicks;
    this.#pressure = Math.min(samples, Math.max(0, this.#pressure + change));
    if (this.#lightCommits >= BUSY.lightCommits) this.#busyUntilTick = -Infinity;
    else if (this.#pressure === samples) this.#busyUntilTick = tick + calmSamples * BUSY.sampleTicks;
  }
}
