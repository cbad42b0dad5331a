/**
 * The one entrance for the calls of HTTP and of the library: it admits, counts and times them. They take turns with the
 * connections of the Redis port (C52).
 */
import type { Clock } from "../../base/clock.ts";
import { isUserKey, type Key } from "../../base/key.ts";
import { PlogError, PROBLEM_CODES } from "../../base/plog-error.ts";
import { LongRenewals } from "../../executor/paged-calls.ts";
import type { Admission } from "../common/admission.ts";
import { inTurn, type OnEnded, runCounted } from "../common/run-admitted.ts";
import type { Vitals } from "./vitals.ts";

export interface EnteringCall {
  readonly access: "read" | "write";
  readonly keys: readonly Key[];
  /** The size of its values. */
  readonly bytes?: number | undefined;
  /** An operator only looks at the keys, which must not make them hot. */
  readonly isInspection?: boolean;
}

export interface TimedCall {
  readonly name: string;
  readonly keys: readonly Key[];
  /** The number of those that `keys` leaves out. */
  readonly furtherKeys?: number;
  readonly durationUs: number;
  readonly address: string;
  readonly user?: string | undefined;
}

export class Entrance {
  readonly admission: Admission;
  readonly clock: Clock;
  /** False where nothing lets the counts of hot keys fade. */
  notesKeys = true;
  /** The slow log, for the calls of the library. Null: the node has none. */
  noteDuration: { isSlow(durationUs: number): boolean; note(call: TimedCall): void } | null = null;
  /** The errors of the library. The ports count theirs when they reply. */
  readonly failures = { busy: 0, refused: 0, unknown: 0 };
  /** The Redis port shares them. */
  readonly longRenewals = new LongRenewals();
  readonly #vitals: Vitals | null;

  /** Without `vitals`, it reports nothing. */
  constructor(admission: Admission, clock: Clock, vitals: Vitals | null) {
    this.admission = admission;
    this.clock = clock;
    this.#vitals = vitals;
    if (vitals === null) return;
    const { countClients, countFailures } = vitals;
    vitals.countClients = () => {
      const ofPorts = countClients();
      return { ...ofPorts, refusedBusy: ofPorts.refusedBusy + this.failures.busy };
    };
    vitals.countFailures = () => {
      const { refused, unknown } = countFailures();
      return { refused: refused + this.failures.refused, unknown: unknown + this.failures.unknown };
    };
  }

  /** For the only call of a client. Its latency includes its wait. Null: it got no turn. */
  pass<T>(call: EnteringCall, run: () => Promise<T>): Promise<T | null> {
    const sinceUs = this.clock.microseconds();
    this.admission.adapt(sinceUs);
    return inTurn(this.admission, call.bytes ?? 0, () => this.begin(call, run, undefined, sinceUs));
  }

  /** For a call that has its turn, or for which other calls wait. */
  begin<T>(
    call: EnteringCall,
    run: () => Promise<T>,
    onEnded?: OnEnded,
    sinceUs = this.clock.microseconds(),
  ): Promise<T> {
    const latency = call.access === "read" ? this.#vitals?.readLatency : this.#vitals?.writeLatency;
    if (call.isInspection !== true) for (const key of call.keys) this.noteKey(key);
    return runCounted(this.admission, call.bytes ?? 0, run, (failure) => {
      if (failure?.error instanceof PlogError) this.count(failure.error);
      latency?.record(this.clock.microseconds() - sinceUs);
      onEnded?.(failure);
    });
  }

  /** Counts a use for the hot keys and the busiest prefixes. */
  noteKey(key: Key): void {
    if (this.notesKeys && isUserKey(key)) this.#vitals?.noteKey(key);
  }

  count({ code }: PlogError): void {
    if (code === "BUSY") this.failures.busy++;
    if (code === "UNKNOWN") this.failures.unknown++;
    else if (PROBLEM_CODES.some((one) => one === code)) this.failures.refused++;
  }
}
