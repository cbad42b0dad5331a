/**
 * Holds the calls of a node that has just opened, until it has met the others, and those of one that asks whether a restore
 * has begun. The calls keep their order. One that has waited for its time limit begins, and gets the node's own refusal.
 */
import type { TimerHandle } from "../../base/clock.ts";
import type { ServingNode } from "./serving.ts";

export const READY_POLL_MS = 10;

interface Held {
  readonly sinceMs: number;
  readonly begin: () => void;
}

export class StartGate {
  readonly #node: ServingNode;
  readonly #held: Held[] = [];
  /** The last time at which the node was seen waiting for its first contact. */
  #waitedMs: number;
  #timer: TimerHandle | null = null;
  #hasStarted: boolean;

  constructor(node: ServingNode) {
    this.#node = node;
    this.#waitedMs = node.clock.tick();
    this.#hasStarted = node.startWaitMs === 0;
  }

  get isOpen(): boolean {
    if (!this.#hasStarted && this.#timer === null) this.#look();
    return this.#hasStarted && this.#held.length === 0 && !this.#node.restoreHold.isAsking;
  }

  pass<T>(run: () => Promise<T>): Promise<T> {
    if (this.isOpen) return run();
    return new Promise((resolve) => {
      const begin = (): void => resolve(new Promise<T>((settle) => settle(run()))); // `run` may throw
      this.#held.push({ sinceMs: this.#node.clock.tick(), begin });
      this.#timer ??= this.#node.clock.after(READY_POLL_MS, () => this.#look());
    });
  }

  #look(): void {
    const node = this.#node;
    const nowMs = node.clock.tick();
    const dueMs = nowMs - node.startWaitMs;
    if (node.service.stats().state === "waiting") this.#waitedMs = nowMs;
    // A group that stays without a majority must not delay the keys of the others. A spare waits for an operator.
    this.#hasStarted ||= node.isReady() || this.#waitedMs <= dueMs || !node.holdsKeys();
    const isAsking = node.restoreHold.isAsking;
    const later = this.#held.findIndex(({ sinceMs }) => isAsking || (!this.#hasStarted && sinceMs > dueMs));
    this.#timer = later < 0 ? null : node.clock.after(READY_POLL_MS, () => this.#look());
    for (const { begin } of this.#held.splice(0, later < 0 ? Infinity : later)) begin();
  }
}
