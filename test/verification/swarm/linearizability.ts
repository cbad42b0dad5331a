/**
 * Decides whether a history is linearizable. Each key is checked by itself, because linearizability is local. This file
 * knows the sequential specification of a key, and nothing of Paxos, nodes or clocks.
 *
 * The algorithm is the search of Wing and Gong. It takes any operation that no unfinished operation precedes, applies
 * it and compares the reply. If no operation fits, it goes back. It never tries a configuration (finished operations,
 * value and version) twice. Seven rules make the search faster without missing an order:
 *
 * 1. An operation that fits and changes nothing is taken at once. Any order that takes it later can take it now.
 * 2. An UNKNOWN write has no end, so it can always wait. Without versions in the replies, it is tried only if another
 *    operation does not fit the value, and not directly before another write that would overwrite it.
 * 3. UNKNOWN writes that no reply distinguishes are taken in the order of their starts.
 * 4. If the value of an UNKNOWN write was read, the write ended before that read was answered.
 * 5. A value that cannot return is kept until all operations that saw it have their place.
 * 6. A write whose value was never read is taken at once if no remaining operation saw the present value either. This
 *    holds only if the key is never deleted and no reply contains a version. Then no reply distinguishes the two
 *    values.
 * 7. Versions only grow. So the search never passes a version that a remaining operation saw.
 *
 * Each change raises the version by exactly one. Only if the caller passes `forgettingFrom`, the replicas may also forget
 * an absent key at or after that time, which makes its version jump (F1). No client sees this step or its horizon, so the
 * search tries it like an UNKNOWN write.
 */
import { assert } from "../../../src/base/assert.ts";
import {
  applyCall,
  describeOperation,
  forget,
  NEVER_WRITTEN,
  safeInteger,
  sameReply,
  type Call,
  type HistoryOperation,
  type KeyState,
} from "./history.ts";
import { horizonsToTry, prepare, versionBefore, type Problem, type Required } from "./linearizability-problem.ts";

/** Configurations of one key until the search gives up with the verdict "undecided". */
export const MAX_CONFIGURATIONS = 2_000_000;

/** The default of `forgettingFrom`: no key is forgotten. */
const NEVER = Infinity;

export type KeyVerdict =
  | { readonly key: string; readonly verdict: "linearizable"; readonly explored: number }
  | {
      readonly key: string;
      /** "undecided": the search gave up. This does not mean that the history is linearizable. */
      readonly verdict: "not-linearizable" | "undecided";
      readonly explored: number;
      /** The longest order found, the state after it, and the next operations, none of which fits. */
      readonly prefix: readonly HistoryOperation[];
      readonly state: KeyState;
      readonly stuck: readonly HistoryOperation[];
    };

/** Verdicts of all keys of a history, in the order in which the keys first appear. */
export function checkHistory(
  history: Iterable<HistoryOperation>,
  maxConfigurations: number = MAX_CONFIGURATIONS,
  forgettingFrom: number = NEVER,
): KeyVerdict[] {
  const keys = new Map<string, HistoryOperation[]>();
  for (const operation of history) {
    const list = keys.get(operation.key);
    if (list === undefined) keys.set(operation.key, [operation]);
    else list.push(operation);
  }
  return [...keys.values()].map((operations) => checkKey(operations, NEVER_WRITTEN, maxConfigurations, forgettingFrom));
}

/** Verdict of the operations of one key, which started from `initial`. */
export function checkKey(
  operations: readonly HistoryOperation[],
  initial: KeyState = NEVER_WRITTEN,
  maxConfigurations: number = MAX_CONFIGURATIONS,
  forgettingFrom: number = NEVER,
): KeyVerdict {
  const key = operations[0]?.key ?? "";
  assert(
    operations.every((operation) => operation.key === key),
    "a key is checked by itself",
  );
  const forgetting = { from: forgettingFrom, horizons: forgettingFrom === NEVER ? [] : horizonsToTry(operations) };
  return new Search(prepare(operations, initial), initial, maxConfigurations, forgetting).run(key);
}

/** The checker's name in a violation that only says that the search gave up. It does not count as catching a mutant. */
export const UNDECIDED = "undecided";
/** Configurations of one key in a seeded search. */
const SEARCH_CONFIGURATIONS = 400_000;

/** Reports all keys that are not shown to be linearizable. */
export function judgeHistory(
  history: Iterable<HistoryOperation>,
  report: (checker: string, text: string) => void,
  forgettingFrom: number = NEVER,
): void {
  for (const one of checkHistory(history, SEARCH_CONFIGURATIONS, forgettingFrom)) {
    if (one.verdict === "linearizable") continue;
    report(one.verdict === "undecided" ? UNDECIDED : "linearizability", describeFailures([one]));
  }
}

/** Describes all failures as text. Empty if every verdict is "linearizable". */
export function describeFailures(verdicts: readonly KeyVerdict[]): string {
  const lines: string[] = [];
  for (const verdict of verdicts) {
    if (verdict.verdict === "linearizable") continue;
    lines.push(`key ${verdict.key}: ${verdict.verdict} (${verdict.explored} configurations)`);
    lines.push(`  ${verdict.prefix.length} operations fit; the last of them:`);
    for (const operation of verdict.prefix.slice(-6)) lines.push(`    ${describeOperation(operation)}`);
    lines.push(
      `  then value ${JSON.stringify(verdict.state.value)}, version ${verdict.state.version}; none of these fits:`,
    );
    for (const operation of verdict.stuck.slice(0, 24)) lines.push(`    ${describeOperation(operation)}`);
  }
  return lines.join("\n");
}

/** The earliest time at which the key can be forgotten, and the horizons to try, lowest first. */
interface Forgetting {
  readonly from: number;
  readonly horizons: readonly number[];
}

/** One configuration on the present path of the search. */
interface Frame {
  readonly state: KeyState;
  /** Candidates, tried from the end: an index of `required`, or -1 - an index of `optional`. */
  readonly candidates: number[];
  /** States after the key is forgotten, tried from the end when no candidate is left. */
  readonly jumps: KeyState[];
  /** The candidate that led here, and the previous value of #low, for going back. */
  readonly via: number;
  readonly lowBefore: number;
}

/** The `via` of a configuration that no operation led to: the first one, and each one after a jump. */
const NO_OPERATION = Number.MIN_SAFE_INTEGER;

class Search {
  readonly #problem: Problem;
  readonly #initial: KeyState;
  readonly #maxConfigurations: number;
  readonly #forgetting: Forgetting;
  /** For each required operation, whether it has its place. All below #low have it. */
  readonly #done: Uint8Array;
  #low = 0;
  #highestDone = -1;
  #doneCount = 0;
  /** For each class of optional operations, the number of those that have a place. */
  readonly #used: number[];
  /** For each value, the number of operations without a place that saw it. */
  readonly #readers = new Map<string, number>();
  /** The operations that saw a version, lowest version first. All before #versionsDone have their place. */
  readonly #byVersion: { readonly place: number; readonly version: number }[];
  readonly #versionRank = new Map<number, number>();
  #versionsDone = 0;
  readonly #entered = new Set<string>();
  readonly #path: Frame[] = [];
  #best: { prefix: HistoryOperation[]; state: KeyState; stuck: HistoryOperation[]; done: number } | null = null;

  constructor(problem: Problem, initial: KeyState, maxConfigurations: number, forgetting: Forgetting) {
    this.#problem = problem;
    this.#initial = initial;
    this.#maxConfigurations = maxConfigurations;
    this.#forgetting = forgetting;
    this.#done = new Uint8Array(problem.required.length);
    this.#used = problem.optional.map(() => 0);
    for (const { sees } of problem.required) this.#countReader(sees, 1);
    this.#byVersion = problem.required
      .map((operation, place) => ({ place, version: versionBefore(operation) }))
      .filter(({ version }) => version < Infinity)
      .sort((a, b) => a.version - b.version);
    for (const [rank, { place }] of this.#byVersion.entries()) this.#versionRank.set(place, rank);
  }

  run(key: string): KeyVerdict {
    const total = this.#problem.required.length;
    const { contradiction } = this.#problem;
    if (contradiction !== null) {
      return {
        key,
        verdict: "not-linearizable",
        explored: 0,
        prefix: [],
        state: this.#initial,
        stuck: [contradiction],
      };
    }
    this.#enter(this.#initial, NO_OPERATION, 0);
    while (this.#doneCount < total) {
      const frame = this.#path.at(-1);
      if (frame === undefined) return this.#failure(key, "not-linearizable");
      const candidate = frame.candidates.pop();
      const jump = candidate === undefined ? frame.jumps.pop() : undefined;
      if (candidate !== undefined) this.#take(frame.state, candidate);
      else if (jump !== undefined) this.#enter(jump, NO_OPERATION, this.#low);
      else this.#leave();
      if (this.#entered.size > this.#maxConfigurations) return this.#failure(key, "undecided");
    }
    return { key, verdict: "linearizable", explored: this.#entered.size };
  }

  #failure(key: string, verdict: "not-linearizable" | "undecided"): KeyVerdict {
    const best = this.#best;
    return {
      key,
      verdict,
      explored: this.#entered.size,
      prefix: best?.prefix ?? [],
      state: best?.state ?? this.#initial,
      stuck: best?.stuck ?? this.#problem.required.map((required) => required.source),
    };
  }

  #take(state: KeyState, candidate: number): void {
    const lowBefore = this.#low;
    const call = this.#callOf(candidate);
    const step = applyCall(state, call);
    assert(step !== null, "a candidate can be applied");
    if (candidate < 0) {
      const place = -1 - candidate;
      this.#used[place] = (this.#used[place] ?? 0) + 1;
    } else {
      this.#done[candidate] = 1;
      this.#doneCount++;
      this.#countReader(this.#problem.required[candidate]?.sees, -1);
      this.#highestDone = Math.max(this.#highestDone, candidate);
      while (this.#done[this.#low] === 1) this.#low++;
    }
    this.#enter(step.state, candidate, lowBefore);
  }

  /** A configuration that was entered before has no candidates, because it has failed. */
  #enter(state: KeyState, via: number, lowBefore: number): void {
    const name = this.#nameOf(state);
    const frame: Frame = { state, candidates: [], jumps: [], via, lowBefore };
    this.#path.push(frame);
    if (this.#entered.has(name)) return;
    this.#entered.add(name);
    frame.candidates.push(...this.#candidates(frame));
  }

  #leave(): void {
    const frame = this.#path.pop();
    if (frame === undefined || frame.via === NO_OPERATION) return;
    if (frame.via < 0) {
      const place = -1 - frame.via;
      this.#used[place] = (this.#used[place] ?? 0) - 1;
    } else {
      this.#done[frame.via] = 0;
      this.#doneCount--;
      this.#countReader(this.#problem.required[frame.via]?.sees, 1);
      this.#versionsDone = Math.min(this.#versionsDone, this.#versionRank.get(frame.via) ?? Infinity);
      this.#low = frame.lowBefore;
    }
  }

  #countReader(value: string | undefined, change: number): void {
    if (value !== undefined) this.#readers.set(value, (this.#readers.get(value) ?? 0) + change);
  }

  #lowestUnplacedVersion(): number {
    for (;;) {
      const next = this.#byVersion[this.#versionsDone];
      if (next === undefined) return Infinity;
      if (this.#done[next.place] === 0) return next.version;
      this.#versionsDone++;
    }
  }

  /** The candidates for the next place, the most promising one last. Also adds the jumps to the frame. */
  #candidates(frame: Frame): number[] {
    const { state, via } = frame;
    const { required, versioned, transient } = this.#problem;
    const waiting = state.value === null ? 0 : (this.#readers.get(state.value) ?? 0);
    const held = state.value !== null && waiting > 0 && transient.has(state.value);
    const passed = state.version > this.#lowestUnplacedVersion();
    const fitting: number[] = [];
    const open: Required[] = [];
    let firstEnd = Infinity;
    let misfit = false;
    for (let place = this.#low; place < required.length; place++) {
      const operation = required[place];
      if (operation === undefined || operation.start > firstEnd) break;
      if (this.#done[place] === 1) continue;
      firstEnd = Math.min(firstEnd, operation.end);
      open.push(operation);
      const step = applyCall(state, operation.call);
      const changes = step !== null && step.state !== state;
      const fits = step !== null && (operation.reply === undefined ? changes : sameReply(step.reply, operation.reply));
      if (passed) continue;
      if (fits && !changes) return [place];
      if (fits && waiting === 0 && this.#overwritesUnread(state, operation)) return [place];
      if (fits && !(held && (waiting > 1 || operation.sees !== state.value))) fitting.push(place);
      if (!fits) misfit = true;
    }
    if (passed) return this.#dead(state, open);
    this.#addJumps(frame, firstEnd);
    fitting.sort((a, b) => (required[b]?.due ?? 0) - (required[a]?.due ?? 0));
    const optional =
      !held && (versioned || misfit) ? this.#optionalCandidates(state, firstEnd, via < 0 && via !== NO_OPERATION) : [];
    if (fitting.length === 0 && optional.length === 0) return this.#dead(state, open);
    return [...optional, ...fitting];
  }

  /** A jump precedes all operations without a place, so none of them may end before forgetting begins. */
  #addJumps({ state, via, jumps }: Frame, firstEnd: number): void {
    const { from, horizons } = this.#forgetting;
    const afterJump = via === NO_OPERATION && this.#path.length > 1; // two jumps in a row equal one
    if (firstEnd < from || afterJump) return;
    const limit = this.#lowestUnplacedVersion();
    for (const horizon of horizons) {
      const next = forget(state, horizon);
      if (next !== null && next.version <= limit) jumps.push(next);
    }
  }

  /** Rule 6. */
  #overwritesUnread(state: KeyState, { call }: Required): boolean {
    const { overwritesUnread, adds } = this.#problem;
    if (!overwritesUnread || state.value === null || call.kind !== "set" || (this.#readers.get(call.value) ?? 0) > 0)
      return false;
    return !adds || (safeInteger(state.value) === null && safeInteger(call.value) === null);
  }

  #optionalCandidates(state: KeyState, firstEnd: number, afterOptional: boolean): number[] {
    const { optional, versioned } = this.#problem;
    const list: number[] = [];
    for (let place = 0; place < optional.length; place++) {
      const group = optional[place];
      const next = group?.sources[this.#used[place] ?? 0];
      if (group === undefined || next === undefined || next.start > firstEnd) continue;
      const overwrites = group.call.kind === "set" || group.call.kind === "delete";
      if (!versioned && afterOptional && overwrites) continue;
      const step = applyCall(state, group.call);
      if (step === null || step.state === state) continue;
      list.push(-1 - place);
    }
    return list;
  }

  /** Remembers the present path if it is the longest so far. */
  #dead(state: KeyState, open: readonly Required[]): number[] {
    if (this.#best !== null && this.#best.done >= this.#doneCount) return [];
    const used = this.#problem.optional.map(() => 0);
    const prefix: HistoryOperation[] = [];
    for (const { via } of this.#path) {
      if (via !== NO_OPERATION) prefix.push(this.#sourceOf(via, used));
    }
    this.#best = { prefix, state, stuck: open.map((required) => required.source), done: this.#doneCount };
    return [];
  }

  #callOf(candidate: number): Call {
    const { required, optional } = this.#problem;
    const call = candidate < 0 ? optional[-1 - candidate]?.call : required[candidate]?.call;
    assert(call !== undefined, "a candidate names an operation");
    return call;
  }

  #sourceOf(candidate: number, used: number[]): HistoryOperation {
    const { required, optional } = this.#problem;
    let source = required[candidate]?.source;
    if (candidate < 0) {
      const place = -1 - candidate;
      const count = used[place] ?? 0;
      source = optional[place]?.sources[count];
      used[place] = count + 1;
    }
    assert(source !== undefined, "a candidate names an operation");
    return source;
  }

  /** The configuration as a string: finished operations (15 bits per character), used classes, version and value. */
  #nameOf(state: KeyState): string {
    while (this.#highestDone >= 0 && this.#done[this.#highestDone] === 0) this.#highestDone--;
    const groups = Math.max(0, Math.ceil((this.#highestDone + 1 - this.#low) / 15));
    let name = String.fromCharCode(this.#low & 0x7fff, this.#low >>> 15, groups);
    let bits = 0;
    let width = 0;
    for (let place = this.#low; place <= this.#highestDone; place++) {
      bits = (bits << 1) | (this.#done[place] ?? 0);
      if (++width < 15) continue;
      name += String.fromCharCode(bits);
      bits = 0;
      width = 0;
    }
    if (width > 0) name += String.fromCharCode(bits << (15 - width));
    for (const count of this.#used) name += String.fromCharCode(count);
    const version = this.#problem.versioned ? state.version : 0;
    return `${name}${version}${state.value === null ? "" : `=${state.value}`}`;
  }
}
