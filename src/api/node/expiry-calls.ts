/**
 * The writes of an expiry time that become calls, as at a Redis port: a short duration for a key of another group (C30), and
 * the renewal of a long string (C40). Later calls on their key wait for them.
 */
import type { Key } from "../../base/key.ts";
import { callOfWrite, isShortLife } from "../../executor/short-lives.ts";
import { readKey } from "../../node/promises.ts";
import type { Operation, Step, WriteOutcome } from "../../values/operation.ts";
import { callError } from "../errors.ts";
import type { ExecutorCalls } from "./calls.ts";
import type { ServingNode } from "./serving.ts";

export class ExpiryCalls {
  readonly #node: ServingNode;
  readonly #calls: ExecutorCalls;
  /** The end of the last such write of each key. */
  readonly #ends = new Map<Key, Promise<void>>();

  constructor(node: ServingNode, calls: ExecutorCalls) {
    this.#node = node;
    this.#calls = calls;
  }

  takes(key: Key, operation: Operation): boolean {
    const { requestMs, service, entrance } = this.#node;
    return isShortLife(key, operation, requestMs, service) || entrance.longRenewals.needsCall(key, operation);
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
    const outcome = await this.#calls.runNow(callOfWrite(key, step));
    if (outcome.status === "thrown") throw callError(outcome, "write");
    return outcome.status === "ok" ? outcome.result : outcome;
  }
}
