/**
 * Runs attempts to collect hash ranges: hold, freeze, compare the surveys of all replicas, and decide in the register
 * (F3 to F6). An attempt that fails at any step is decided as failed, so that the frozen replicas take part again.
 */
import { assert } from "../../base/assert.ts";
import type { CollectionMessage, CollectionRefusal, RegisterValue, SurveyMessage } from "../../codec/collection.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { CollectionHost } from "./host.ts";
import type { RegisterState, Registers } from "./registers.ts";

/** Limit for horizons. With a higher horizon, versions would need more than 53 bits (F17). */
const MAX_HORIZON = 2 ** 46;

/**
 * The cutoff lies this far in the past. It must have passed at every replica, and their times differ slightly (F12).
 */
export const CLOCK_MARGIN_MS = 1000;

/** The cutoff of an attempt that begins now: expiry times up to this second have passed at all replicas. */
export function cutoffAt(wallMs: number): number {
  return Math.max(0, Math.floor((wallMs - CLOCK_MARGIN_MS) / 1000));
}

/**
 * How an attempt ended. "missing": a replica or the register did not answer in time. "lost": a replica has lost state.
 */
export type AttemptResult = "collected" | "missing" | CollectionRefusal;

interface Attempt {
  readonly range: number;
  readonly token: number;
  phase: "holding" | "freezing" | "deciding";
  register: RegisterState;
  untilTick: number;
  readonly held: Set<ReplicaId>;
  readonly surveys: Map<ReplicaId, SurveyMessage>;
  readonly refused: Set<ReplicaId>;
}

export interface CollectorOptions {
  readonly holdTicks: () => number;
  readonly attemptTimeoutTicks: () => number;
  /** `replica` caused the failure, -1 = none in particular. */
  readonly onEnd: (range: number, result: AttemptResult, replica: ReplicaId | -1) => void;
}

export class Collector {
  readonly #host: CollectionHost;
  readonly #registers: Registers;
  readonly #options: CollectorOptions;
  /** The running attempts by hash range. Null while the register of the hash range is being read. */
  readonly #attempts = new Map<number, Attempt | null>();

  constructor(host: CollectionHost, registers: Registers, options: CollectorOptions) {
    this.#host = host;
    this.#registers = registers;
    this.#options = options;
  }

  /** Number of attempts that have not ended. */
  get running(): number {
    return this.#attempts.size;
  }

  isRunning(range: number): boolean {
    return this.#attempts.has(range);
  }

  /** Forgets all attempts, as a restart would. The frozen replicas find out how they ended (F6). */
  clear(): void {
    this.#attempts.clear();
  }

  start(range: number): void {
    this.#attempts.set(range, null);
    this.#registers.read(range, (register) => {
      if (this.#attempts.get(range) !== null) return; // cleared meanwhile
      if (register === null || register.horizon >= MAX_HORIZON) {
        this.#end(range, "missing", -1);
        return;
      }
      const { context } = this.#host;
      const token = context.random.next32() * 2 ** 20 + (context.random.next32() >>> 12);
      const attempt: Attempt = {
        range,
        token,
        phase: "holding",
        register,
        untilTick: context.tick + this.#options.holdTicks(),
        held: new Set(),
        surveys: new Map(),
        refused: new Set(),
      };
      this.#attempts.set(range, attempt);
      this.#sendAll({ type: "hold", range, token });
    });
  }

  #sendAll(message: CollectionMessage): void {
    const { context } = this.#host;
    for (let replica = 0; replica < context.replicas; replica++) this.#host.send(replica, message);
  }

  #find(range: number, token: number, phase: Attempt["phase"]): Attempt | null {
    const attempt = this.#attempts.get(range);
    return attempt?.phase === phase && this.isAnswerTo(attempt, token) ? attempt : null;
  }

  /** Answers to another attempt do not count, because they describe another moment. */
  isAnswerTo(attempt: { readonly token: number }, token: number): boolean {
    return attempt.token === token;
  }

  onHeld(from: ReplicaId, range: number, token: number): void {
    const attempt = this.#find(range, token, "holding");
    if (attempt === null) return;
    attempt.held.add(from);
    if (attempt.held.size === this.#host.context.replicas) this.#freeze(attempt);
  }

  #freeze(attempt: Attempt): void {
    const { range, token, register } = attempt;
    const { context } = this.#host;
    assert(attempt.phase === "holding", "an attempt freezes once");
    attempt.phase = "freezing";
    attempt.untilTick = context.tick + this.#options.attemptTimeoutTicks();
    const cutoff = cutoffAt(context.wallMs);
    this.#sendAll({ type: "freeze", range, token, attempt: register.attempt + 1, horizon: register.horizon, cutoff });
  }

  onRefused(from: ReplicaId, range: number, token: number, reason: CollectionRefusal): void {
    const attempt = this.#find(range, token, "freezing");
    if (attempt === null) return;
    attempt.refused.add(from);
    this.#fail(attempt, reason, from);
  }

  onSurvey(from: ReplicaId, message: SurveyMessage): void {
    const attempt = this.#find(message.range, message.token, "freezing");
    if (attempt === null) return;
    attempt.surveys.set(from, message);
    if (this.isEnough(attempt.surveys.size, this.#host.context.replicas)) this.#judge(attempt);
  }

  /** All replicas have to report, not a majority. */
  isEnough(surveys: number, replicas: number): boolean {
    return surveys === replicas;
  }

  /** A state loss voids what the replica reported before (F14). */
  isCurrent(survey: SurveyMessage, boundLoss: number): boolean {
    return survey.loss === boundLoss;
  }

  /** The sums cover live keys too: a replica that lacks a live key would treat it as collected afterwards. */
  isSame(survey: SurveyMessage, other: SurveyMessage): boolean {
    return survey.sums.every((sum, i) => sum === other.sums[i]);
  }

  /** Compares the surveys of all replicas, and decides the attempt (F5). */
  #judge(attempt: Attempt): void {
    const { register, surveys } = attempt;
    const [first] = surveys.values();
    let highest = register.horizon;
    for (const [replica, survey] of surveys) {
      if (!this.isCurrent(survey, this.#host.boundLoss(replica))) {
        this.#fail(attempt, "lost", replica);
        return;
      }
      if (survey.horizon !== register.horizon || first === undefined || !this.isSame(survey, first)) {
        this.#fail(attempt, "differs", replica);
        return;
      }
      highest = Math.max(highest, survey.highest);
    }
    this.#decide(attempt, this.horizonAbove(highest), "collected", -1);
  }

  /** The new horizon. No message from before the collection can name a position above this horizon (F5). */
  horizonAbove(highest: number): number {
    return highest + 1;
  }

  #fail(attempt: Attempt, result: AttemptResult, replica: ReplicaId | -1): void {
    this.#decide(attempt, attempt.register.horizon, result, replica);
  }

  #decide(attempt: Attempt, horizon: number, result: AttemptResult, replica: ReplicaId | -1): void {
    const { range, register } = attempt;
    assert(attempt.phase === "freezing", "an attempt is decided once");
    attempt.phase = "deciding";
    const value = { attempt: register.attempt + 1, horizon };
    this.#registers.decide(range, value, register.version, (decided) => {
      if (this.#attempts.get(range) !== attempt) return;
      // If this write did not decide the attempt, the frozen replicas read the outcome from the register (F6).
      if (decided) this.#announce(range, value);
      this.#end(range, decided ? result : "missing", replica);
    });
  }

  #announce(range: number, value: RegisterValue): void {
    this.#sendAll({ type: "decided", range, ...value });
  }

  #end(range: number, result: AttemptResult, replica: ReplicaId | -1): void {
    this.#attempts.delete(range);
    this.#options.onEnd(range, result, replica);
  }

  /** Called every few ticks. */
  beat(): void {
    const { tick, replicas } = this.#host.context;
    for (const attempt of [...this.#attempts.values()]) {
      if (attempt === null || attempt.phase === "deciding" || tick < attempt.untilTick) continue;
      // The freeze begins even if some replicas have not confirmed the hold, which only improves the chances (F3).
      if (attempt.phase === "holding") this.#freeze(attempt);
      else {
        const missing = Array.from({ length: replicas }, (_, replica) => replica).find(
          (replica) => !attempt.surveys.has(replica),
        );
        this.#fail(attempt, "missing", missing ?? -1);
      }
    }
  }
}
