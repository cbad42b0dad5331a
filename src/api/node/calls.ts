/** The way of a node's calls to its executor, in a real node and in a simulated one. */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Call, CallHandle, CallOutcome } from "../../executor/call.ts";
import type { Reach, ReachedParts } from "../../executor/reach.ts";
import type { Found } from "../../executor/transactions/commits.ts";
import type { KeyHold, UsedKeys } from "../../services/backup/restore-hold.ts";
import type { EnteringCall } from "../../services/monitoring/entrance.ts";
import { callError } from "../errors.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import type { KeyTurns } from "../../services/keys/key-turns.ts";
import type { RunOnKey, Waiting } from "../calls/structures/common.ts";
import type { WriteOrder } from "./write-order.ts";
import { abortedBy } from "../calls/signals.ts";

const DOWN = { status: "not-applied", code: "LOADING", message: "the node does not serve" } as const;
const DIED = { status: "unknown", message: "the node died before it answered" } as const;
const UNSURE = new Error("the node asks whether a restore has begun");

export interface CallsHost {
  readonly reach: Reach;
  readonly clock: Clock;
  readonly order: WriteOrder;
  /** Throws a PlogError if the node takes no more calls. Otherwise the node stays open until `run` ends. */
  readonly admit: <T>(access: Call["access"], run: () => Promise<T>) => Promise<T>;
  /** Calls `run` behind all earlier calls. See `Backlog.pass`. */
  readonly enqueue: <T>(call: EnteringCall & UsedKeys, run: () => Promise<T>) => Promise<T>;
  readonly hold: Pick<KeyHold, "isAsking" | "confirm">;
  /** Throws a PlogError if a restore keeps the call from its keys. */
  readonly checkHold: (call: EnteringCall) => void;
  readonly maxValueBytes: () => number;
  /** The protocol version that all nodes support. */
  readonly level: () => number;
  /** Aborted when the node is closed. */
  readonly closed: AbortSignal;
  /** The time of the cluster. Throws a PlogError if it is unknown. */
  readonly nowMs: () => number;
}

export class ExecutorCalls {
  readonly host: CallsHost;
  readonly turns: KeyTurns<Key>;

  constructor(host: CallsHost, turns: KeyTurns<Key>) {
    this.host = host;
    this.turns = turns;
  }

  /** Like `Executor.submit`. */
  readonly submit = <Result>(
    call: Call<Result>,
    done: (outcome: CallOutcome<Result>) => void,
  ): Pick<CallHandle, "cancel"> => {
    let handle: CallHandle | undefined;
    let ending: CallOutcome<Result> | undefined;
    const run = async (): Promise<CallOutcome<Result>> => {
      ending = await this.#outcomeOf(call, (begun) => (handle = begun));
      if (ending.status !== "ok") throw callError(ending, call.access); // for the entrance
      return ending;
    };
    const outcome = call.wait === undefined ? this.#inOrder(call, run) : run();
    outcome.then(done, (error: unknown) => done(ending ?? { status: "thrown", error }));
    return { cancel: () => handle?.cancel() };
  };

  /** A write waits for the transactions of this node that have reserved its key. Rejects with a PlogError. */
  readonly onKey: RunOnKey = (key, access, step, waiting) => {
    const call = { keys: [key], access, run: (keyspace: Keyspace) => step(keyspace, () => keyspace.nowMs) };
    const { admit, enqueue, order } = this.host;
    const inOrder = <T>(run: () => Promise<T>): Promise<T> => {
      const begin = (): Promise<T> => enqueue(call, run);
      return access === "read"
        ? order.behind(key, call, begin)
        : order.run(key, call, "turn", () => this.turns.after(key, begin));
    };
    return admit(access, () => {
      if (waiting === undefined) return inOrder(() => this.#resultOf(call));
      // It begins in its order, but gives its place up at once: what it waits for may be queued behind it.
      return inOrder(() => Promise.resolve({ result: this.#awaited(call, waiting) })).then(({ result }) => result);
    });
  };

  /** For the second step of a write that is admitted, and has its place among the writes of its key. */
  inTurn<Result>(key: Key, call: Call<Result>): Promise<Result> {
    return this.turns.after(key, () => this.host.enqueue(call, () => this.#resultOf(call)));
  }

  /** A run that is under way when the wait is ended can still succeed. Its result is returned, so nothing is lost (C23). */
  async #awaited<Result>(call: Call<Result>, { timeoutMs, signal, until }: Waiting<Result>): Promise<Result> {
    const ended = abortedBy(this.host.closed, signal);
    ended.signal.throwIfAborted();
    const { clock, hold } = this.host;
    const untilTick = clock.tick() + timeoutMs;
    const wait = { timeoutMs: timeoutMs === Infinity ? 0 : Math.ceil(timeoutMs), until };
    let handle: CallHandle | undefined;
    ended.signal.addEventListener("abort", () => handle?.cancel());
    // A restore may have begun meanwhile, and the wait would take its elements.
    const run: typeof call.run = (keyspace) => {
      if (hold.isAsking) throw UNSURE;
      this.host.checkHold(call);
      return call.run(keyspace);
    };
    try {
      const outcome = await this.#outcomeOf({ ...call, run, wait }, (begun) => {
        handle = begun;
        if (ended.signal.aborted) begun.cancel();
      });
      if (outcome.status === "thrown" && outcome.error === UNSURE) {
        await hold.confirm();
        return await this.#awaited(call, { timeoutMs: Math.max(1, untilTick - clock.tick()), signal, until });
      }
      if (outcome.status !== "ok") throw callError(outcome, call.access);
      if (!until(outcome.result)) ended.signal.throwIfAborted();
      return outcome.result;
    } finally {
      handle = undefined;
      ended.abort();
    }
  }

  /** `prepare` is called when the call has its turn, and the node has started. */
  run<Result>(call: Call<Result>, prepare?: () => void): Promise<Result> {
    return this.#admitted(call, () => {
      prepare?.();
      return this.#resultOf(call);
    });
  }

  /** Like `run`. If the keys of the call are plain strings or absent, `show` gives the same result without a run. */
  read<Result>(call: Call<Result>, show: (all: readonly Found[]) => Result): Promise<Result> {
    return this.#admitted(call, async () => {
      const answer = await new Promise<{ readonly all: readonly Found[] | null } | string>((resolve) =>
        this.host.reach<{ readonly all: readonly Found[] | null }>(
          ({ executor }, done) => executor.plainReads.read(call.keys, Infinity, (all) => done({ all })),
          resolve,
        ),
      );
      const all = typeof answer === "string" ? null : answer.all;
      return all?.every(({ kind }) => kind === "string") === true ? show(all) : this.#resultOf(call);
    });
  }

  /** Like `run`, in the order of the writes on the call's first key. */
  runInOrder<Result>(call: Call<Result>, prepare: () => void): Promise<Result> {
    return this.#inOrder(call, () => {
      prepare();
      return this.#resultOf(call);
    });
  }

  #inOrder<T>(call: EnteringCall, run: () => Promise<T>): Promise<T> {
    const { admit, enqueue, order } = this.host;
    const [key] = call.keys;
    const begin = (): Promise<T> => enqueue(call, run);
    if (key === undefined) return admit(call.access, begin);
    return admit(call.access, () =>
      call.access === "read" ? order.behind(key, call, begin) : order.run(key, call, "call", begin),
    );
  }

  #admitted<T>(call: EnteringCall, run: () => Promise<T>): Promise<T> {
    return this.host.admit(call.access, () => this.host.enqueue(call, run));
  }

  /** For requests that change no value. */
  ask<T extends object>(begin: (parts: ReachedParts, done: (answer: T) => void) => void): Promise<T> {
    return this.#admitted({ access: "write", keys: [] }, async () => {
      const answer = await new Promise<T | string>((resolve) => this.host.reach(begin, resolve));
      if (typeof answer === "string") throw new PlogError(DOWN.code, DOWN.message, "not-applied");
      return answer;
    });
  }

  async #resultOf<Result>(call: Call<Result>): Promise<Result> {
    const outcome = await this.runNow(call);
    if (outcome.status === "ok") return outcome.result;
    throw callError(outcome, call.access);
  }

  /** For a caller that has its turn already. */
  runNow<Result>(call: Call<Result>): Promise<CallOutcome<Result>> {
    return this.#outcomeOf(call, () => undefined);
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
