/**
 * Resolutions that wait for the next commit of this node (T19). They share its flush, and on a common key also its entry.
 * They wait only while commits follow each other closely, because listeners and other nodes' writers wait with them.
 */
import type { TimerHandle } from "../../base/clock.js";
import type { Key } from "../../base/key.js";
import type { TransactionalOperation, WriteOutcome } from "../../values/operation.js";
import { isDecided, type TransactionHost } from "./host.js";

/** They wait for a third of the time of a commit, within these bounds. */
const [LEAST_WAIT_TICKS, MOST_WAIT_TICKS] = [4, 30];

interface Waiting {
  readonly id: string;
  readonly done: (isEnded: boolean) => void;
}

export class Resolutions {
  readonly #host: TransactionHost;
  #waiting = new Map<Key, Waiting>();
  #timer: TimerHandle | null = null;
  #committedTick = -Infinity;
  #waitTicks = LEAST_WAIT_TICKS;
  #isInSeries = false;

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  /** A transaction of this node begins. */
  onBegin(): void {
    this.#isInSeries = this.#host.clock.tick() - this.#committedTick < this.#waitTicks;
  }

  /** One has committed. Returns true if its resolutions should wait. */
  onCommitted(tookTicks: number): boolean {
    this.#waitTicks = Math.min(Math.max(LEAST_WAIT_TICKS, Math.ceil(tookTicks / 3)), MOST_WAIT_TICKS);
    this.#committedTick = this.#host.clock.tick();
    return this.#isInSeries && this.#host.hasGrowthLevel();
  }

  add(key: Key, id: string, done: Waiting["done"]): void {
    if (this.#waiting.has(key)) this.flush(); // read intents can share a key
    this.#waiting.set(key, { id, done });
    this.#timer ??= this.#host.clock.after(this.#waitTicks, () => this.flush());
  }

  place(
    key: Key,
    operation: Extract<TransactionalOperation, { kind: "place" }>,
    done: (outcome: WriteOutcome) => void,
  ): void {
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) {
      this.#host.write(key, operation, done);
      return;
    }
    const { stamp, writer, transaction, next } = operation;
    this.#waiting.delete(key);
    this.#host.write(key, { kind: "follow", id: waiting.id, stamp, writer, transaction, next }, (outcome) => {
      if (this.hasResolved(outcome)) waiting.done(true);
      else this.#send(key, waiting);
      done(outcome);
    });
  }

  /** A failed "follow" leaves the earlier intent where it is. */
  hasResolved({ status }: WriteOutcome): boolean {
    return status === "ok";
  }

  flush(): void {
    if (this.#timer === null) return;
    const waiting = this.#waiting;
    this.#timer.cancel();
    this.#timer = null;
    this.#waiting = new Map();
    for (const [key, one] of waiting) this.#send(key, one);
  }

  #send(key: Key, { id, done }: Waiting): void {
    this.#host.write(key, { kind: "resolve", id, isCommitted: true }, (outcome) => done(isDecided(outcome)));
  }
}
