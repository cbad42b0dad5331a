/** The way of a node's calls to its executor, in a real node and in a simulated one. */
import type { Clock } from "../../base/clock.js";
import type { Key } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import type { Call, CallHandle, CallOutcome } from "../../executor/call.js";
import type { Reach, ReachedParts } from "../../executor/reach.js";
import { callError } from "../errors.js";
import { KeyTurns } from "./key-turns.js";

const DOWN = { status: "not-applied", code: "LOADING", message: "the node does not serve" } as const;
const DIED = { status: "unknown", message: "the node died before it answered" } as const;

export interface CallsHost {
  readonly reach: Reach;
  readonly clock: Clock;
  /** Throws a PlogError if the node takes no more calls. Otherwise the node stays open until `run` ends. */
  readonly admit: <T>(access: Call["access"], run: () => Promise<T>) => Promise<T>;
  readonly maxValueBytes: () => number;
}

export class ExecutorCalls {
  readonly host: CallsHost;
  readonly turns: KeyTurns;

  constructor(host: CallsHost) {
    this.host = host;
    this.turns = new KeyTurns(host.clock);
  }

  /** Like `Executor.submit`. */
  readonly submit = <Result>(
    call: Call<Result>,
    done: (outcome: CallOutcome<Result>) => void,
  ): Pick<CallHandle, "cancel"> => {
    let handle: CallHandle | undefined;
    const run = (): Promise<CallOutcome<Result>> => this.#outcomeOf(call, (begun) => (handle = begun));
    const outcome = call.wait === undefined ? this.host.admit(call.access, run) : run();
    outcome.then(done, (error: unknown) => done({ status: "thrown", error }));
    return { cancel: () => handle?.cancel() };
  };

  /** A write waits for the transactions of this node that have reserved its key. Rejects with a PlogError. */
  onKey<Result>(key: Key, access: Call["access"], run: Call<Result>["run"]): Promise<Result> {
    const begin = (): Promise<Result> => this.#resultOf({ keys: [key], access, run });
    return this.host.admit(access, () => (access === "read" ? begin() : this.turns.after(key, begin)));
  }

  run<Result>(call: Call<Result>): Promise<Result> {
    return this.host.admit(call.access, () => this.#resultOf(call));
  }

  /** For requests that change no value. */
  ask<T extends object>(begin: (parts: ReachedParts, done: (answer: T) => void) => void): Promise<T> {
    return this.host.admit("write", async () => {
      const answer = await new Promise<T | string>((resolve) => this.host.reach(begin, resolve));
      if (typeof answer === "string") throw new PlogError(DOWN.code, DOWN.message, "not-applied");
      return answer;
    });
  }

  async #resultOf<Result>(call: Call<Result>): Promise<Result> {
    const outcome = await this.#outcomeOf(call, () => undefined);
    if (outcome.status === "ok") return outcome.result;
    throw callError(outcome, call.access);
  }

  #outcomeOf<Result>(call: Call<Result>, onBegun: (handle: CallHandle) => unknown): Promise<CallOutcome<Result>> {
    return new Promise((resolve) => {
      this.host.reach<CallOutcome<Result>>(
        ({ executor }, done) => onBegun(executor.submit(call, done)),
        (outcome) =>
          resolve(typeof outcome !== "string" ? outcome : outcome === "died" && call.access === "write" ? DIED : DOWN),
      );
    });
  }
}
