/**
 * Decides when the next step of a move may begin. Each step costs clients some time: all nodes process each version of
 * the cluster map, and requests wait while a range is closed. So there is a pause after each step, and a range closes
 * only while the nodes answer quickly.
 */

/** The pause after a step is this multiple of the time that the step took. */
const REST_FACTOR = 10;
const MOST_REST_MS = 3000;
/** Pause after new groups were added, while their replicas start. */
const START_MS = 500;
/** Nodes that answer within this time are not busy. */
const QUICK_MS = 5;
/** Some nodes never answer within QUICK_MS. So each answer that is too slow raises the limit by this factor. */
const LIMIT_GROWTH = 1.1;

export class MovePace {
  #restUntilMs = 0;
  #quickMs = QUICK_MS;

  /** Time to wait before the next step. */
  restMs(nowMs: number): number {
    return Math.max(0, this.#restUntilMs - nowMs);
  }

  onStep(tookMs: number, nowMs: number): void {
    this.#restUntilMs = Math.max(this.#restUntilMs, nowMs + Math.min(MOST_REST_MS, REST_FACTOR * tookMs));
  }

  onNewGroups(nowMs: number): void {
    this.#restUntilMs = Math.max(this.#restUntilMs, nowMs + START_MS);
  }

  /** `answerMs`: how long the slowest node took to answer. */
  mayClose(answerMs: number): boolean {
    const isQuick = answerMs <= this.#quickMs;
    this.#quickMs = isQuick ? Math.max(QUICK_MS, answerMs) : this.#quickMs * LIMIT_GROWTH;
    return isQuick;
  }
}
