/**
 * Breadth-first search over the states of a small cluster of real replicas. A state is a row of numbers: the states of
 * the replicas and operations, the faults so far, and a set of messages and votes. The set only grows. Each message in
 * it can be delivered at any time and any number of times. So loss, duplication and reordering need no actions of their
 * own.
 */
import type { MutantHooks } from "../model/model-cluster.ts";
import { keyLedBy } from "../model/keys.ts";
import { ACTIONS, TransitionCache, REPLICAS, type Transition } from "./transition-cache.ts";
import { type Status, STATUSES, Facts, acknowledgedIndex } from "./facts.ts";
import { Healer } from "./healer.ts";
import { pairsOf, type Scope } from "./scope.ts";
import { grown, VisitedStates } from "./visited-states.ts";

export interface SearchOptions {
  readonly scope: Scope;
  /** The search gives up after this many states. */
  readonly maxStates: number;
  readonly hooks?: MutantHooks;
  readonly checksLeaving?: boolean;
  /** Every `healEvery`th state is continued without faults; 0 = none. */
  readonly healEvery?: number;
}

export interface SearchResult {
  readonly states: number;
  readonly exhausted: boolean;
  readonly depth: number;
  /** Steps of the real core, and distinct states of one replica. */
  readonly steps: number;
  readonly coreStates: number;
  readonly heals: number;
  readonly violation: string | null;
  /** The actions that lead to the violation. render-path.ts prints them. */
  readonly path: readonly number[];
}

// Positions in a row. The replicas' states come first, the items last.
const ACKED = REPLICAS;
const FAULTS = REPLICAS + 1;
const WAKES = REPLICAS + 2;
const OPERATIONS = REPLICAS + 3;

const DELIVER = ACTIONS.indexOf("deliver");
const FLUSH = ACTIONS.indexOf("flush");
const CRASH = ACTIONS.indexOf("crash");
const TEAR = ACTIONS.indexOf("tear");
const LOSE = ACTIONS.indexOf("lose-disk");
const WAKE = ACTIONS.indexOf("wake");
const BEGIN = ACTIONS.indexOf("begin");
const DOUBT = ACTIONS.indexOf("doubt");

const CRASH_BITS = 0xff;
const LOSS_SHIFT = 8;
const DOUBT_SHIFT = 16;
const FATE_BITS = 7;

const NEW = STATUSES.indexOf("new");
const RUNNING = STATUSES.indexOf("running");
const LOST = STATUSES.indexOf("lost");

function actionCode(replica: number, action: number, about: number): number {
  return (about * ACTIONS.length + action) * 4 + replica;
}

export function readActionCode(code: number): { replica: number; action: number; about: number } {
  const rest = code >> 2;
  return { replica: code & 3, action: rest % ACTIONS.length, about: Math.floor(rest / ACTIONS.length) };
}

export class Search {
  readonly cache: TransitionCache;
  readonly #scope: Scope;
  readonly #options: SearchOptions;
  readonly #facts: Facts;
  readonly #healer: Healer;
  readonly #seen = new VisitedStates();
  /** Rows of this depth and of the next one. Each has its number, its length and its words. */
  #level = new Int32Array(1 << 12);
  #levelEnd = 0;
  #next = new Int32Array(1 << 12);
  #nextEnd = 0;
  /** The next row under construction. */
  #row = new Int32Array(1 << 10);
  readonly #itemsAt: number;
  readonly #crashOf: ReadonlySet<number>;
  readonly #doubts: readonly (readonly [number, number])[];
  #violation: string | null = null;
  #path: number[] = [];
  #heals = 0;

  constructor(options: SearchOptions) {
    const { scope } = options;
    this.#scope = scope;
    this.#options = options;
    const key = keyLedBy(0, REPLICAS);
    this.cache = new TransitionCache({ ...options, key });
    this.#facts = new Facts(this.cache);
    this.#healer = new Healer(this.cache, options.hooks);
    this.#itemsAt = OPERATIONS + this.cache.operations.length;
    this.#crashOf = new Set(scope.crashOf ?? [0, 1, 2]);
    this.#doubts = pairsOf(scope.laterSuspects);
  }

  run(): SearchResult {
    const first = this.cache.first;
    const row = this.#row;
    row.fill(0);
    row.set(first);
    this.#seen.add(row, 0, this.#itemsAt, 0, 0);
    this.#put(0, this.#itemsAt);
    let depth = 0;
    let exhausted = true;
    while (this.#nextEnd > 0 && this.#violation === null && exhausted) {
      [this.#level, this.#next] = [this.#next, this.#level];
      this.#levelEnd = this.#nextEnd;
      this.#nextEnd = 0;
      depth++;
      exhausted = this.#searchLevel();
    }
    return {
      states: this.#seen.count,
      exhausted: exhausted && this.#violation === null,
      depth,
      steps: this.cache.steps,
      coreStates: this.cache.states.length,
      heals: this.#heals,
      violation: this.#violation,
      path: this.#path,
    };
  }

  /** False: `maxStates` is reached. */
  #searchLevel(): boolean {
    const { maxStates } = this.#options;
    for (let at = 0; at < this.#levelEnd;) {
      const number = this.#level[at] ?? 0;
      const length = this.#level[at + 1] ?? 0;
      this.#expand(number, at + 2, length);
      if (this.#violation !== null) return true;
      if (this.#seen.count >= maxStates) return false;
      at += length + 2;
    }
    return true;
  }

  #expand(number: number, at: number, length: number): void {
    const level = this.#level;
    for (let i = this.#itemsAt; i < length && this.#violation === null; i++) {
      const item = level[at + i] ?? 0;
      const to = this.cache.receivers[item] ?? -1;
      if (to >= 0) this.#try(number, at, length, to, DELIVER, item);
    }
    for (let replica = 0; replica < REPLICAS && this.#violation === null; replica++) {
      this.#expandReplica(number, at, length, replica);
    }
    for (const [operation, { replica }] of this.cache.operations.entries()) {
      if (this.#violation !== null) return;
      if (this.#mayBegin(at, operation, replica)) this.#try(number, at, length, replica, BEGIN, operation);
    }
  }

  #expandReplica(number: number, at: number, length: number, replica: number): void {
    const level = this.#level;
    const scope = this.#scope;
    const state = this.cache.state(level[at + replica] ?? 0);
    if (state.queued > 0) this.#try(number, at, length, replica, FLUSH, 1);
    if (state.queued > 1) this.#try(number, at, length, replica, FLUSH, state.queued);
    const faults = level[at + FAULTS] ?? 0;
    if (state.touched && this.#crashOf.has(replica) && (faults & CRASH_BITS) < (scope.crashes ?? 0)) {
      this.#try(number, at, length, replica, CRASH, 0);
      if (scope.torn === true && state.nextRecords > 1) this.#try(number, at, length, replica, TEAR, 0);
    }
    if (scope.lossOf?.includes(replica) === true && (faults >> LOSS_SHIFT) % (1 << LOSS_SHIFT) === 0) {
      this.#try(number, at, length, replica, LOSE, 0);
    }
    const wakes = (level[at + WAKES] ?? 0) >> (replica * 8);
    if (state.wakeTick > 0 && (wakes & 0xff) < (scope.wakes?.[replica] ?? 0))
      this.#try(number, at, length, replica, WAKE, 0);
    for (const [doubt, [who, whom]] of this.#doubts.entries()) {
      if (who === replica && ((faults >> (DOUBT_SHIFT + doubt)) & 1) === 0)
        this.#try(number, at, length, replica, DOUBT, whom);
    }
  }

  #mayBegin(at: number, operation: number, replica: number): boolean {
    if (this.#fate(this.#level, at, operation) !== NEW) return false;
    for (let earlier = 0; earlier < operation; earlier++) {
      if (this.cache.operations[earlier]?.replica === replica && this.#fate(this.#level, at, earlier) === NEW)
        return false;
    }
    return true;
  }

  #fate(words: Int32Array, at: number, operation: number): number {
    return (words[at + OPERATIONS + operation] ?? 0) & FATE_BITS;
  }

  /** Applies an action to a state, checks the next state, and stores it if it is new. */
  #try(number: number, at: number, length: number, replica: number, action: number, about: number): void {
    const transition = this.cache.transition(this.#level[at + replica] ?? 0, action, about);
    const end = this.#make(at, length, replica, transition);
    if (action === DELIVER && end < 0 && transition.problem === null) return; // nothing has changed
    const row = this.#row;
    this.#count(replica, action, about);
    const code = actionCode(replica, action, about);
    const problem = transition.problem ?? this.#check(transition, end < 0 ? length : end);
    this.#recordReplies(transition);
    if (problem !== null) {
      this.#fail(problem, number, code);
      return;
    }
    const rowEnd = end < 0 ? length : end;
    if (!this.#seen.add(row, 0, rowEnd, number, code)) return;
    const made = this.#seen.count - 1;
    this.#put(made, rowEnd);
    const { healEvery = 0 } = this.#options;
    if (healEvery > 0 && made % healEvery === 0) this.#healState(made, rowEnd);
  }

  /**
   * Fills #row with the next state: the replica's new state, and the items without obsolete messages. Returns its
   * length, or -1 if nothing has changed.
   */
  #make(at: number, length: number, replica: number, transition: Transition): number {
    const level = this.#level;
    const { items, next } = transition;
    if (this.#row.length < length + items.length) this.#row = grown(this.#row, length + items.length);
    const row = this.#row;
    for (let i = 0; i < this.#itemsAt; i++) row[i] = level[at + i] ?? 0;
    const moved = level[at + replica] !== next;
    row[replica] = next;
    let same = !moved && transition.replies.length === 0;
    let end = this.#itemsAt;
    let taken = 0;
    for (let i = this.#itemsAt; i <= length; i++) {
      const item = i < length ? (level[at + i] ?? 0) : Number.MAX_SAFE_INTEGER;
      for (; taken < items.length && (items[taken] ?? 0) < item; taken++) {
        const made = items[taken] ?? 0;
        if (this.#isDead(made, row)) continue;
        row[end++] = made;
        same = false;
      }
      if (i === length) break;
      if (items[taken] === item) taken++;
      if (moved && this.cache.receivers[item] === replica && this.cache.isObsolete(item, next)) continue;
      row[end++] = item;
    }
    return same ? -1 : end;
  }

  #isDead(item: number, row: Int32Array): boolean {
    const receiver = this.cache.receivers[item] ?? -1;
    return receiver >= 0 && this.cache.isObsolete(item, row[receiver] ?? 0);
  }

  /** Counts the faults and wake-ups, and updates the states of the operations. */
  #count(replica: number, action: number, about: number): void {
    const row = this.#row;
    if (action === CRASH || action === TEAR) row[FAULTS] = (row[FAULTS] ?? 0) + 1;
    else if (action === LOSE) row[FAULTS] = (row[FAULTS] ?? 0) | (1 << (LOSS_SHIFT + replica));
    else if (action === WAKE) row[WAKES] = (row[WAKES] ?? 0) + (1 << (replica * 8));
    else if (action === BEGIN) row[OPERATIONS + about] = RUNNING | ((row[ACKED] ?? 0) << 3);
    else if (action === DOUBT) {
      const doubt = this.#doubts.findIndex(([who, whom]) => who === replica && whom === about);
      row[FAULTS] = (row[FAULTS] ?? 0) | (1 << (DOUBT_SHIFT + doubt));
    }
    if (action !== CRASH && action !== TEAR && action !== LOSE) return;
    for (const [operation, { replica: origin }] of this.cache.operations.entries()) {
      const word = row[OPERATIONS + operation] ?? 0;
      if (origin === replica && (word & FATE_BITS) === RUNNING)
        row[OPERATIONS + operation] = (word & ~FATE_BITS) | LOST;
    }
  }

  #check(transition: Transition, end: number): string | null {
    const chosen = this.#facts.chosen(this.#row, this.#itemsAt, end);
    if (typeof chosen === "string") return chosen;
    return this.#facts.check(
      transition,
      chosen,
      (operation) => STATUSES[this.#fate(this.#row, 0, operation)] ?? "new",
      (operation) => (this.#row[OPERATIONS + operation] ?? 0) >> 3,
    );
  }

  /** Updates the states of the answered operations. */
  #recordReplies(transition: Transition): void {
    const row = this.#row;
    for (const reply of transition.replies) {
      const word = row[OPERATIONS + reply.operation] ?? 0;
      const fate: Status = reply.outcome.status;
      row[OPERATIONS + reply.operation] = (word & ~FATE_BITS) | STATUSES.indexOf(fate);
      row[ACKED] = Math.max(row[ACKED] ?? 0, acknowledgedIndex(reply));
    }
  }

  #put(number: number, length: number): void {
    if (this.#next.length < this.#nextEnd + length + 2) this.#next = grown(this.#next, this.#nextEnd + length + 2);
    const next = this.#next;
    next[this.#nextEnd] = number;
    next[this.#nextEnd + 1] = length;
    const at = this.#nextEnd + 2;
    for (let i = 0; i < length; i++) next[at + i] = this.#row[i] ?? 0;
    this.#nextEnd = at + length;
  }

  #healState(number: number, end: number): void {
    const row = this.#row;
    this.#heals++;
    const chosen = this.#facts.chosen(row, this.#itemsAt, end);
    if (typeof chosen === "string") return; // already reported
    const problem = this.#healer.heal([row[0] ?? 0, row[1] ?? 0, row[2] ?? 0], chosen, row[ACKED] ?? 0);
    if (problem !== null) {
      this.#violation = problem;
      this.#path = this.#seen.pathTo(number);
    }
  }

  #fail(problem: string, parent: number, code: number): void {
    this.#violation = problem;
    this.#path = [...this.#seen.pathTo(parent), code];
  }
}
