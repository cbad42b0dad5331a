/** What a node does for the coordinator of a flush, with its transactions and all its replicas (E2 to E5). */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { runTask, type Task, waitFor } from "../../base/task.ts";
import { type FlushState, joinFlushes, NO_FLUSHES } from "../../codec/flush.ts";
import type { Transactions } from "../transactions/transactions.ts";
import type { FlushParticipant, FreezeOrder, FreezeResult } from "../../replica/flush/participant.ts";
import { ANY_ATTEMPT } from "../../replica/gate/databases.ts";
import type { Keys } from "../../values/keys.ts";
import { FlushRegister, type RegisterState } from "./register.ts";

const MOST_PAUSE_MS = 20;
/** After this time, a node ends the transactions that their coordinators have not ended. */
const HELP_MS = 30;
/** A hold lasts for so many times the coordinator's patience, because the order to freeze follows it. */
export const HOLD_FACTOR = 1.5;

interface Member {
  readonly isServing: boolean;
  readonly flushes: FlushParticipant;
}

interface FlushesParts {
  readonly clock: Clock;
  /** The replicas of this node. */
  readonly set: {
    readonly all: readonly (readonly [group: number, replica: Member])[];
    get(group: number): Member | undefined;
  };
  readonly keys: Keys;
  readonly commits: Transactions;
}

interface Hold {
  readonly databases: readonly number[];
  readonly timer: TimerHandle;
}

export class NodeFlushes {
  readonly register: FlushRegister;
  /** Called once for a flush that has removed keys, whichever node has coordinated it. */
  onFlush: () => void = () => undefined;
  readonly #parts: FlushesParts;
  /** By the names that their coordinators have given them. */
  readonly #holds = new Map<string, Hold>();
  readonly #waiting = new Set<() => void>();
  #newestHorizon = 0;
  #isResolving = false;
  #isClosed = false;

  constructor(parts: FlushesParts) {
    this.#parts = parts;
    this.register = new FlushRegister(parts.keys, () =>
      this.#serving().reduce((all, { state }) => joinFlushes(all, state), NO_FLUSHES),
    );
  }

  attach(participant: FlushParticipant): void {
    participant.onProgress = () => {
      for (const wake of this.#waiting) wake();
    };
    participant.onHorizon = (horizon) => {
      if (horizon <= this.#newestHorizon) return;
      this.#newestHorizon = horizon;
      this.onFlush();
    };
    participant.onOverdue = () => {
      if (this.#isResolving) return;
      this.#isResolving = true;
      runTask(this.#parts.clock, this.#resolve(participant), () => (this.#isResolving = false));
    };
  }

  /** New writes of the databases wait. Returns true when those under way have ended here. */
  *hold(name: string, databases: readonly number[], patienceMs: number): Task<boolean> {
    const { clock, commits } = this.#parts;
    this.#renew(name, databases, patienceMs);
    let helpTick = clock.tick() + HELP_MS;
    const isQuiet = (): boolean => {
      if (!this.#holds.has(name)) return true;
      if (!commits.holds.hasCommitsIn(databases) && this.#serving().every((one) => one.isQuiet(databases))) return true;
      if (clock.tick() < helpTick) return false;
      helpTick = Infinity;
      const pinned = this.#serving().flatMap((one) => one.pinnedIn(databases));
      commits.unpin(pinned, () => (helpTick = clock.tick() + HELP_MS));
      return false;
    };
    return yield* this.#until(isQuiet, patienceMs);
  }

  /** Renews a hold. Returns the marks of all replicas, or null if they do not come to rest (E9). */
  *mark(name: string, databases: readonly number[], patienceMs: number): Task<string | null> {
    this.#renew(name, databases, patienceMs);
    const marks = (): (string | null)[] => this.#serving().map((one) => one.markOf(databases));
    return (yield* this.#until(() => !marks().includes(null), patienceMs)) ? marks().join(" ") : null;
  }

  #renew(name: string, databases: readonly number[], patienceMs: number): void {
    const timer = this.#parts.clock.after(Math.ceil(HOLD_FACTOR * patienceMs), () => this.release(name));
    this.#holds.get(name)?.timer.cancel();
    this.#holds.set(name, { databases, timer });
    this.#onHolds();
  }

  /** The names of the holds on any of the databases. */
  holdsOn(databases: readonly number[]): string[] {
    return [...this.#holds].flatMap(([name, hold]) =>
      hold.databases.some((one) => databases.includes(one)) ? name : [],
    );
  }

  release(name: string): void {
    this.#holds.get(name)?.timer.cancel();
    if (this.#holds.delete(name)) this.#onHolds();
  }

  /** An order that comes after the end of its hold would stop the databases for nothing. */
  *freeze(name: string, group: number, order: FreezeOrder): Task<FreezeResult> {
    let result: FreezeResult = "wait";
    const isOver = (): boolean => {
      const replica = this.#parts.set.get(group);
      if (!this.#holds.has(name)) return true;
      result = replica?.isServing === true ? replica.flushes.freeze(order) : "unfit";
      return result !== "wait";
    };
    yield* this.#until(isOver, order.patienceMs);
    return result;
  }

  learn(state: FlushState): void {
    for (const participant of this.#serving()) participant.learn(state);
  }

  /** Waits until this node lists no key that `state` has removed. */
  *awaitCleared(state: FlushState, databases: readonly number[], mostMs: number): Task<boolean> {
    const participants = this.#serving();
    const isDone = (one: FlushParticipant): boolean => !participants.includes(one) || one.hasCleared(state, databases);
    return yield* this.#until(() => this.#serving().every(isDone), mostMs);
  }

  /** The databases whose old keys this node has yet to delete. */
  isClearing(database: number): boolean {
    return this.#serving().some((one) => one.phaseOf(database) === "clearing");
  }

  close(): void {
    this.#isClosed = true;
    for (const name of this.#holds.keys()) this.release(name);
  }

  /** The coordinator has sent no outcome. */
  *#resolve(participant: FlushParticipant): Task<void> {
    if (participant.frozenFor === ANY_ATTEMPT) {
      const bound = participant.boundUnknown();
      const read = yield* waitFor<RegisterState | string>((done) => this.register.read(done));
      if (typeof read !== "string") bound(read.state);
    }
    const state = participant.frozenFor === ANY_ATTEMPT ? null : yield* this.register.end(participant.frozenFor);
    if (state !== null) this.learn(state);
    else if (!this.#isClosed) yield (resume) => this.#parts.clock.after(MOST_PAUSE_MS, resume);
  }

  #onHolds(): void {
    const held = new Set([...this.#holds.values()].flatMap(({ databases }) => databases));
    for (const [, replica] of this.#parts.set.all) replica.flushes.hold(held);
    this.#parts.commits.hold(held);
  }

  #serving(): FlushParticipant[] {
    return this.#parts.set.all.flatMap(([, replica]) => (replica.isServing ? replica.flushes : []));
  }

  *#until(isTrue: () => boolean, mostMs: number): Task<boolean> {
    const { clock } = this.#parts;
    const sinceTick = clock.tick();
    while (!this.#isClosed) {
      if (isTrue()) return true;
      const waitedMs = clock.tick() - sinceTick;
      if (waitedMs >= mostMs) break;
      yield (resume) => {
        const timer = clock.after(Math.min(1 + (waitedMs >> 3), MOST_PAUSE_MS), () => wake());
        const wake = (): void => {
          timer.cancel();
          this.#waiting.delete(wake);
          resume();
        };
        this.#waiting.add(wake);
      };
    }
    return false;
  }
}
