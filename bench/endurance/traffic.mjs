// What the programs of bench:endurance share: a fixed rate, the choice of a connection, and the record of what happened.
import { setTimeout as sleep } from "node:timers/promises";

/** A fault is over long before this time has passed, also on a busy machine. */
export const PATIENCE_MS = 300_000;
/** Pauses double from the first to the last, or retries would keep a slow cluster overloaded. */
const FIRST_PAUSE_MS = 250;
const LAST_PAUSE_MS = 8000;
const MOST_VIOLATIONS = 100;

/** An invariant of a program does not hold. Any other error is a request that has failed, which faults cause. */
class Violation extends Error {}

export function check(holds, text) {
  if (!holds) throw new Violation(text);
}

/** Repeats `attempt` until it returns true. Failed requests are repeated too. */
export async function eventually(what, attempt) {
  const untilMs = performance.now() + PATIENCE_MS;
  let last = "";
  const failed = (error) => void (last = `; the last error: ${error.message}`);
  for (let pauseMs = FIRST_PAUSE_MS; !(await attempt().catch(failed)); pauseMs = Math.min(2 * pauseMs, LAST_PAUSE_MS)) {
    check(performance.now() < untilMs, `${what}: not within ${PATIENCE_MS / 1000} s${last}`);
    await sleep(pauseMs);
  }
}

/** Takes turns among clients, and skips those without a connection. */
export function anyOf(clients, isReady) {
  let turn = 0;
  return () => {
    const ready = clients.filter(isReady);
    return ready[turn++ % ready.length] ?? clients[0];
  };
}

export class Traffic {
  /** By program: how many of its flows have ended well, and how many met a failed request. */
  counts = {};
  /** How often each error was seen, by its first words. */
  errors = {};
  violations = [];
  #durationsMs = [];
  #flows = new Set();
  #isOver = false;

  /** Starts `flow(number)` so many times per second, whether or not earlier flows have ended. */
  async repeat(program, perSecond, flow) {
    const counts = (this.counts[program] = { done: 0, failed: 0 });
    const beganMs = performance.now();
    for (let number = 0; !this.#isOver; number++) {
      const running = this.judge(program, () => flow(number)).then((isDone) => {
        counts[isDone ? "done" : "failed"]++;
        this.#flows.delete(running);
      });
      this.#flows.add(running);
      await sleep(Math.max(0, beganMs + (1000 * (number + 1)) / perSecond - performance.now()));
    }
  }

  /** Runs `work`, and records its error. Returns whether it had none. */
  async judge(program, work) {
    try {
      await work();
      return true;
    } catch (error) {
      const kind = error.message.split(/[ :]/, 3).join(" ");
      if (!(error instanceof Violation)) this.errors[kind] = (this.errors[kind] ?? 0) + 1;
      else if (this.violations.length < MOST_VIOLATIONS) {
        this.violations.push(`${program}: ${error.message}`);
        console.error(`${new Date().toISOString()} ${this.violations.at(-1)}`);
      }
      return false;
    }
  }

  /** Records the latency of a request that succeeds. */
  async timed(request) {
    const beganMs = performance.now();
    const result = await request;
    this.#durationsMs.push(performance.now() - beganMs);
    return result;
  }

  /** The latencies since the last call, in ascending order. */
  takeDurations() {
    return this.#durationsMs.splice(0).sort((a, b) => a - b);
  }

  /** Starts no more flows, and waits for the running ones. */
  async end() {
    this.#isOver = true;
    await this.judge("all", () => eventually("every request has its answer", async () => this.#flows.size === 0));
  }
}
