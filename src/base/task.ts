/**
 * A task is a sequence of steps that wait for callbacks, written as a generator. It reads like an async function. But
 * it continues through the Clock, so a simulation decides when each step runs. Not for the path of a request.
 */
import type { Clock } from "./clock.ts";

export type Task<T> = Generator<(resume: () => void) => void, T, undefined>;

/** Begins something that calls `done` once. */
export type Begin<T> = (done: (result: T) => void) => void;

/** Begins all at once, and returns their results in the same order. */
export function* waitForAll<T>(all: readonly Begin<T>[]): Task<T[]> {
  const results = new Array<T>(all.length);
  let left = all.length;
  if (left === 0) return results;
  yield (resume) => {
    for (const [at, begin] of all.entries()) {
      begin((result) => {
        results[at] = result;
        if (--left === 0) resume();
      });
    }
  };
  return results;
}

export function* waitFor<T>(begin: Begin<T>): Task<T> {
  return (yield* waitForAll([begin]))[0] as T; // one result for one beginning
}

/** No step runs during this call, or within a callback that the task has waited for. */
export function runTask<T>(clock: Clock, task: Task<T>, done?: (result: T) => void): void {
  const resume = (): void => {
    clock.defer(() => {
      const step = task.next();
      if (step.done === true) done?.(step.value);
      else step.value(resume);
    });
  };
  resume();
}

/** Runs tasks one after the other. */
export class Turns {
  isTaken = false;
  readonly #waiting: (() => void)[] = [];

  *take<T>(task: Task<T>): Task<T> {
    if (this.isTaken) yield (resume) => this.#waiting.push(resume);
    this.isTaken = true;
    const result = yield* task;
    this.isTaken = this.#waiting.length > 0;
    this.#waiting.shift()?.();
    return result;
  }
}
