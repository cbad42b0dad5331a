/**
 * Writes a short duration to a key of another group. That group would get only the absolute time, which can pass while the
 * operation waits there. So such a write is a call of the executor, and later calls on its key wait for it (C30).
 */
import type { Key } from "../../base/key.js";
import { readKey } from "../../node/promises.js";
import type { Keyspace } from "../../values/keyspace.js";
import type { Operation, Step, WriteOutcome } from "../../values/operation.js";
import { writeOutcomeOf } from "../../values/steps.js";
import { callError } from "../errors.js";
import type { ExecutorCalls } from "./calls.js";
import type { ServingNode } from "./serving.js";

export class ShortLives {
  readonly #node: ServingNode;
  readonly #calls: ExecutorCalls;
  /** The end of the last such write of each key. */
  readonly #ends = new Map<Key, Promise<void>>();

  constructor(node: ServingNode, calls: ExecutorCalls) {
    this.#node = node;
    this.#calls = calls;
  }

  takes(key: Key, operation: Operation): boolean {
    const ttlMs = "ttlMs" in operation ? operation.ttlMs : undefined;
    return ttlMs !== undefined && ttlMs <= this.#node.requestMs && !this.#node.service.holds(key);
  }

  /** Calls `run` behind the writes of the key that are under way here. The calls keep their order. */
  after<T>(key: Key, run: () => Promise<T>): Promise<T> {
    return (this.#ends.size === 0 ? undefined : this.#ends.get(key))?.then(run) ?? run();
  }

  write(key: Key, step: Step): Promise<WriteOutcome> {
    const outcome = this.after(key, () => this.#write(key, step));
    const onEnded = (): void => {
      if (this.#ends.get(key) === end) this.#ends.delete(key);
    };
    const end = outcome.then(onEnded, onEnded);
    this.#ends.set(key, end);
    return outcome;
  }

  async #write(key: Key, step: Step): Promise<WriteOutcome> {
    // The router lets this read wait for the earlier writes of the key.
    const read = await readKey(this.#node.service, key);
    if (read.status === "refused" && read.code !== "CORRUPT") return { ...read, status: "not-applied" };
    const run = (keyspace: Keyspace): WriteOutcome => {
      const answer = keyspace.apply(key, step);
      keyspace.stampOf(key); // the answer shows the version
      return writeOutcomeOf(answer, 0);
    };
    const outcome = await this.#calls.runNow({ keys: [key], access: "write", run });
    if (outcome.status === "thrown") throw callError(outcome, "write");
    return outcome.status === "ok" ? outcome.result : outcome;
  }
}
