/**
 * The verdicts about a node on which the way of its commits depends: its disk is slow, and it is busy (G9). Each begins at
 * one limit and ends at another, so that the way does not flap. A third one finds shares that take turns (H7). Safety depends
 * on none of them.
 */
import type { Clock } from "../../base/clock.ts";
import { BUSY, GATHERING, QUICK_AGAIN_SHARE } from "../tuning.ts";
import type { TransactionHost } from "./host.ts";

type ConditionsHost = Pick<TransactionHost, "options" | "flushUs" | "inputWaitUs" | "isDistant"> & {
  readonly clock: Pick<Clock, "tick">;
};

export class Conditions {
  readonly #host: ConditionsHost;
  #hasSlowDisk = false;
  #isBusy = false;
  #nextSampleTick = 0;
  /** Rises with each sample in which input has waited long, and falls with each other one. */
  #pressure = 0;
  /** Since the pressure was at its highest. Samples are taken only while a choice asks for the verdict. */
  #calmSamples = 0;
  /** Shares relieve the node. So the end of the pressure does not prove that it could stage its commits again. */
  #neededSamples: number;
  #relapseUntilTick = -Infinity;
  /** The keys of the commits under way. */
  #openKeys = 0;
  /** With fewer open keys, the load is light. */
  #heavyKeys: number;
  /** The commits in a row that have begun under a light load. */
  #lightCommits = Infinity;
  /** How long shares have waited recently, in the times of their decisions. */
  #waits = 0;

  constructor(host: ConditionsHost) {
    this.#host = host;
    this.#neededSamples = host.options.busy.calmSamples;
    this.#heavyKeys = host.options.busy.leastKeys;
  }

  hasSlowDisk(): boolean {
    const limitUs = this.#host.options.slowFlushUs * (this.#hasSlowDisk ? QUICK_AGAIN_SHARE : 1);
    return (this.#hasSlowDisk = this.#host.flushUs() > limitUs);
  }

  isBusy(): boolean {
    const tick = this.#host.clock.tick();
    if (tick >= this.#nextSampleTick) this.#sample(tick);
    return this.#isBusy;
  }

  onBegun(keys: number): void {
    this.#openKeys += keys;
    if (this.#isBusy) this.#heavyKeys = Math.max(this.#heavyKeys, Math.min(this.#openKeys / 4, BUSY.mostHeavyKeys));
    this.#lightCommits = this.#openKeys >= this.#heavyKeys ? 0 : this.#lightCommits + 1;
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
    const { samples, leastKeys, calmSamples } = this.#host.options.busy;
    const change = this.#host.inputWaitUs() > (this.#isBusy ? BUSY.lastingWaitUs : BUSY.waitUs) ? 1 : -1;
    const isLight = this.#lightCommits >= BUSY.lightCommits || tick - this.#nextSampleTick > BUSY.idleTicks;
    this.#nextSampleTick = tick + BUSY.sampleTicks;
    this.#pressure = Math.min(samples, Math.max(0, this.#pressure + change));
    this.#calmSamples = this.#pressure === samples ? 0 : this.#calmSamples + 1;
    if (!this.#isBusy) {
      if (this.#pressure === samples && !isLight) this.#becomeBusy(tick);
      return;
    }
    const isCalm = this.#calmSamples >= this.#neededSamples;
    if (change > 0 || !(isCalm || isLight)) return;
    this.#isBusy = false;
    this.#pressure = 0;
    this.#heavyKeys = leastKeys;
    this.#relapseUntilTick = isLight ? -Infinity : tick + calmSamples * BUSY.sampleTicks;
  }

  /** If the same load has brought the pressure back at once, the next trial comes later. */
  #becomeBusy(tick: number): void {
    const { calmSamples } = this.#host.options.busy;
    this.#neededSamples = tick < this.#relapseUntilTick ? BUSY.relapseFactor * calmSamples : calmSamples;
    this.#isBusy = true;
  }
}
