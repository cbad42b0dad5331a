/** Which calls a node takes from one caller, between their start and their end. It counts them, so that `close` can wait for their answers. */
import { setMaxListeners } from "node:events";
import { PlogError } from "../../base/plog-error.ts";
import { CUT_OFF } from "../../replica/loop/requests.ts";
import type { KeyHold, UsedKeys } from "../../services/backup/restore-hold.ts";
import { sleep, waitUntil } from "../../services/common/timers.ts";
import type { EnteringCall } from "../../services/monitoring/entrance.ts";
import type { Services } from "../../services/services.ts";
import { closedError } from "../errors.ts";
import { Backlog } from "./backlog.ts";
import type { CallsHost } from "./calls.ts";
import type { ServingNode } from "./serving.ts";
import type { OpenNode } from "./open-node.ts";
import type { StartGate } from "./start-gate.ts";
import { WriteOrder } from "./write-order.ts";
import { abortedBy } from "../calls/signals.ts";

/** What the error of a refused call says about its outcome. A read has none. */
type Doubt = "not-applied" | undefined;

export const RESTORING =
  "a restore of these keys has not ended; `node.endRestore()` or `plogdb restore --end` lets calls in without it";

/** Null: no restore keeps the call out, not even one that the node has missed. */
function heldError(hold: KeyHold, call: EnteringCall & UsedKeys): PlogError | null {
  const outcome = call.access === "write" ? "not-applied" : undefined;
  if (hold.stops(call)) return new PlogError("LOADING", RESTORING, outcome);
  const usesKeys = call.keys.length > 0 || call.span !== undefined;
  return usesKeys && hold.isUnconfirmed ? new PlogError("NOQUORUM", CUT_OFF.message, outcome) : null;
}

export class Lifetime {
  readonly gate: StartGate;
  readonly order: WriteOrder;
  /** Asked when a write has its turn. Its caller may have given it up meanwhile. */
  refusalOfWrite: () => PlogError | null = () => null;
  readonly #open: OpenNode;
  readonly #node: ServingNode;
  readonly #backlog: Backlog;
  readonly #closed = new AbortController();
  /** Ends the calls that have no time limit. */
  readonly closed: AbortSignal = this.#closed.signal;
  /** Number of unanswered calls. */
  #pending = 0;
  #onIdle: (() => void) | null = null;
  #transactions = 0;
  #endsTransactions = false;
  #hasEnded = false;
  #closing: Promise<void> | null = null;

  constructor(open: OpenNode) {
    const { node } = open;
    this.#open = open;
    this.#node = node;
    this.#backlog = new Backlog(node.entrance, node.requestMs);
    this.order = new WriteOrder(this.#backlog);
    this.gate = open.gate;
    setMaxListeners(0, this.closed);
  }

  /** True when `close` no longer waits for calls. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Rejects if the node is closed or fails before. */
  async until(holds: () => boolean, pollMs: number): Promise<void> {
    for (;;) {
      this.closed.throwIfAborted();
      if (this.#open.failure !== null) throw this.#open.failure;
      if (holds()) return;
      await sleep(this.#node.clock, pollMs);
    }
  }

  /** Throws if the node takes no more calls. */
  admit(doubt?: Doubt): void {
    if (this.#closing !== null) throw closedError(doubt);
  }

  /** The node stays open until the call ends. */
  count<T>(call: Promise<T>): Promise<T> {
    this.#pending++;
    call.then(this.#onEnded, this.#onEnded);
    return call;
  }

  /**
   * For calls of the executor. Those of running transactions are taken for a while after `close`. Those of a transaction
   * that has reserved its keys pass the backlog, because the calls that wait for these keys can hold all places.
   */
  entranceOf(
    users: "calls" | "transactions" | "reservations",
  ): Pick<CallsHost, "closed" | "order" | "admit" | "enqueue" | "checkHold" | "hold"> {
    return {
      closed: this.closed,
      order: this.order,
      admit: async (access, run) => {
        if (users === "calls" || this.#endsTransactions) this.admit(access === "write" ? "not-applied" : undefined);
        return this.count(run());
      },
      enqueue: (call, run) =>
        users === "reservations" ? this.#node.entrance.begin(call, this.#guarded(call, run)) : this.enqueue(call, run),
      hold: this.#node.restoreHold,
      checkHold: (call) => {
        const error = heldError(this.#node.restoreHold, call);
        if (error !== null) throw error;
      },
    };
  }

  runTransaction<T>(run: () => Promise<T>): Promise<T> {
    this.admit("not-applied");
    this.#transactions++;
    return run().finally(() => this.#transactions--);
  }

  /** Runs a call of many steps. Its signal is aborted by `given` and by `close`, which waits for the call's end. */
  async runLong<T>(
    call: string,
    given: AbortSignal | undefined,
    run: (services: Services, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    this.admit();
    given?.throwIfAborted();
    const ended = abortedBy(this.closed, given);
    try {
      const begin = (): Promise<T> => {
        ended.signal.throwIfAborted();
        return this.#node.withServices(call, (services) => run(services, ended.signal));
      };
      return await this.count(call === "status" ? begin() : this.gate.pass(begin));
    } catch (error) {
      throw ended.signal.aborted ? ended.signal.reason : error;
    } finally {
      ended.abort();
    }
  }

  /** `last` runs when all calls have ended. It can still use `count`. */
  close(last: () => Promise<void>): Promise<void> {
    if (this.#closing === null) {
      this.#closing = this.#end(last);
      this.#closed.abort(closedError());
    }
    return this.#closing;
  }

  async #end(last: () => Promise<void>): Promise<void> {
    const { clock, requestMs } = this.#node;
    await waitUntil(clock, clock.tick() + requestMs, () => this.#transactions === 0);
    this.#endsTransactions = true;
    await this.#idle();
    await last();
    await this.#idle();
    this.#hasEnded = true;
  }

  readonly #onEnded = (): void => {
    if (--this.#pending === 0) this.#onIdle?.();
  };

  /** Resolves when no call is unanswered. Each call has a time limit, so this does not take forever. */
  #idle(): Promise<void> {
    if (this.#pending === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onIdle = resolve;
    });
  }

  #guarded<T>(call: EnteringCall & UsedKeys, run: () => Promise<T>): () => Promise<T> {
    const { restoreHold } = this.#node;
    const begin = (): Promise<T> => {
      const error = heldError(restoreHold, call);
      if (error !== null) return Promise.reject(error);
      if (call.access === "read") return run();
      const refusal = this.refusalOfWrite();
      if (refusal !== null) return Promise.reject(refusal);
      restoreHold.onOtherWrite();
      return run();
    };
    // The gate can close while a call waits in the backlog.
    return () => (this.gate.isOpen ? begin() : this.gate.pass(begin));
  }

  /** Runs an admitted call behind all earlier ones. */
  enqueue<T>(call: EnteringCall & UsedKeys, run: () => Promise<T>): Promise<T> {
    return this.#backlog.pass(call, this.#guarded(call, run));
  }
}
