/**
 * Ends the intents of this node's committed transactions, together with its next writes (T19). They share a flush, and on a
 * common key also an entry. They wait only while writes follow commits closely, because listeners and other nodes wait
 * with them.
 *
 * The resolution of a staged transaction's primary key is its decision. The other keys are *held* until that is chosen,
 * unless this node writes them again (T24).
 */
import type { TimerHandle } from "../../../base/clock.ts";
import type { Key } from "../../../base/key.ts";
import type { ChangeOperation, Purposed, WriteOutcome } from "../../../values/operation.ts";
import { RESOLUTION_WAIT_TICKS } from "../../tuning.ts";
import type { FinishedRecords } from "../finished-records.ts";
import { isDecided, type TransactionHost } from "../host.ts";

/** A committed transaction that has intents left. */
export class OpenIntents {
  readonly id: string;
  readonly primary: Key;
  /** The other keys with intents. */
  readonly keys: readonly Key[];
  /** Called once. False: some intents may be left, which the sweep ends. */
  readonly done: (areEnded: boolean) => void;
  isDecided = false;
  areEnded = true;
  /** The resolutions without an outcome. */
  left: number;
  /** The keys that may have a record, because their intents were resolved before the decision. */
  readonly early: Key[] = [];

  constructor(id: string, primary: Key, keys: readonly Key[], done: OpenIntents["done"]) {
    this.id = id;
    this.primary = primary;
    this.keys = keys;
    this.done = done;
    this.left = keys.length + 1;
  }
}

export class Resolutions {
  readonly #host: TransactionHost;
  readonly #finished: FinishedRecords;
  #waiting = new Map<Key, OpenIntents>();
  readonly #held = new Map<Key, OpenIntents>();
  #timer: TimerHandle | null = null;
  /** Until this tick, a write counts as following the last commit. 0: one has followed, or that time is over. */
  #followsUntilTick = 0;
  #waitTicks: number = RESOLUTION_WAIT_TICKS.least;
  #isInSeries = false;

  constructor(host: TransactionHost, finished: FinishedRecords) {
    this.#host = host;
    this.#finished = finished;
  }

  /** A transaction has committed. "decided": its primary key has the record. */
  add(ending: OpenIntents, tookTicks: number, state: "decided" | "staged"): void {
    const { least, most } = RESOLUTION_WAIT_TICKS;
    this.#waitTicks = Math.min(Math.max(least, tookTicks), most);
    this.#noteSeries("commit");
    if (state === "decided") this.#onResolved(ending.primary, ending, true, this.#wait);
    else {
      for (const key of ending.keys) {
        this.release(key); // read intents can share a key
        this.#held.set(key, ending);
      }
      this.#wait(ending.primary, ending);
    }
    this.#schedule();
  }

  /** What follows one commit predicts what follows the next one. */
  #noteSeries(event: "commit" | "write"): void {
    if (event === "write" && this.#followsUntilTick === 0) return;
    const tick = this.#host.clock.tick();
    const isClose = tick < this.#followsUntilTick;
    if (this.#followsUntilTick > 0 && (event === "write" || !isClose)) this.#isInSeries = isClose;
    this.#followsUntilTick = event === "commit" ? tick + this.#waitTicks : 0;
  }

  readonly #wait = (key: Key, ending: OpenIntents): void => {
    const earlier = this.#waiting.get(key);
    if (earlier !== undefined) this.#send(key, earlier);
    this.#waiting.set(key, ending);
  };

  #schedule(): void {
    if (!this.#isInSeries) this.#sendAll();
    else if (this.#waiting.size > 0) {
      this.#timer ??= this.#host.clock.after(this.#waitTicks, () => {
        this.#isInSeries = false;
        this.#sendAll();
      });
    }
  }

  /** Begins a change of the key, in one operation with what this node has left to do there. */
  change(key: Key, change: ChangeOperation & Purposed, done: (outcome: WriteOutcome) => void): void {
    const ending = this.#take(this.#waiting, key) ?? this.#take(this.#held, key);
    const finished = this.#finished.take(key);
    if (ending === undefined && finished.length === 0) {
      this.#host.write(key, change, done);
      return;
    }
    const { purpose } = change;
    const isEarly = ending !== undefined && this.noteEarly(key, ending);
    this.#host.write(key, { kind: "chain", id: ending?.id ?? "", isEarly, finished, change, purpose }, (outcome) => {
      const hasResolved = this.hasResolved(outcome);
      if (!hasResolved) for (const id of finished) this.#finished.add(key, id);
      if (ending === undefined) done(outcome);
      else {
        if (hasResolved) this.#onOutcome(key, ending, true);
        else this.#send(key, ending);
        done(outcome);
      }
    });
  }

  /** A failed "chain" leaves the earlier intent where it is. */
  hasResolved({ status }: WriteOutcome): boolean {
    return status === "ok";
  }

  /** True if a resolution of the key must leave a record. Without it, the intent would look like one that is missing. */
  noteEarly(key: Key, ending: OpenIntents): boolean {
    const isEarly = !ending.isDecided && key !== ending.primary;
    if (isEarly) ending.early.push(key);
    return isEarly;
  }

  /** Another write of the key is about to begin, which must not wait for a decision. */
  release(key: Key): void {
    const ending = this.#take(this.#held, key);
    if (ending !== undefined) this.#send(key, ending);
  }

  /** A write of this node begins. */
  flush(): void {
    this.#noteSeries("write");
    this.#sendAll();
  }

  #sendAll(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#waiting.size === 0) return;
    const waiting = this.#waiting;
    this.#waiting = new Map();
    for (const [key, ending] of waiting) this.#send(key, ending);
  }

  #take(from: Map<Key, OpenIntents>, key: Key): OpenIntents | undefined {
    const ending = from.size === 0 ? undefined : from.get(key);
    if (ending !== undefined) from.delete(key);
    return ending;
  }

  #send(key: Key, ending: OpenIntents): void {
    const { id } = ending;
    this.#host.write(
      key,
      this.noteEarly(key, ending) ? { kind: "resolve-early", id } : { kind: "resolve", id, isCommitted: true },
      (outcome) => this.#onOutcome(key, ending, isDecided(outcome)),
    );
  }

  #onOutcome(key: Key, ending: OpenIntents, isEnded: boolean): void {
    this.#onResolved(key, ending, isEnded, this.#unhold);
    if (key === ending.primary) this.#schedule();
  }

  readonly #unhold = (key: Key, ending: OpenIntents): void => {
    if (this.#held.get(key) !== ending) return;
    this.#held.delete(key);
    if (ending.isDecided) this.#wait(key, ending);
    else ending.left--;
  };

  /** After the primary key, `next` gets each of the other ones. */
  #onResolved(key: Key, ending: OpenIntents, isEnded: boolean, next: (key: Key, ending: OpenIntents) => void): void {
    ending.areEnded &&= isEnded;
    if (key === ending.primary) {
      ending.isDecided = isEnded;
      for (const other of ending.keys) next(other, ending);
    }
    if (--ending.left > 0) return;
    if (ending.isDecided) for (const early of ending.early) this.#finished.add(early, ending.id);
    ending.done(ending.areEnded);
  }
}
