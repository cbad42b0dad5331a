/**
 * The outcomes of a command that can have several keys. In a call, they are those of its steps. WATCH, and such a command
 * on a single key, send an operation for each key instead, of which a bounded number run at once.
 */
import type { Key } from "../../base/key.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../values/operation.ts";
import { lengthOfRoot } from "../../values/structures/paged-string.ts";
import { unlessDamaged } from "../../values/structures/byte-string.ts";

/** Concurrent operations of one command. */
const WINDOW = 256;
/**
 * Concurrent operations of a command that only checks whether keys exist. Each such read still brings the whole value
 * into memory.
 */
const EXISTENCE_WINDOW = 16;

/** The part of each read that stays in memory. */
export type Keeping = "values" | "existence";

const NO_VALUE = new Uint8Array(0);

export class ManyKeys {
  readonly keys: readonly Key[];
  /** One per key; null for reads. */
  readonly operations: readonly Operation[] | null;
  /** Answers to reads, in the order of the keys. */
  readonly reads: (ReadOutcome | null)[];
  issued = 0;
  finished = 0;
  /** Of the results of the writes. */
  sum = 0;
  /** The first write that was refused or has an unknown outcome, and the first read that failed. */
  failedWrite: WriteOutcome | null = null;
  refusedRead: ReadOutcome | null = null;
  #pagedBytes = 0;
  readonly #keeping: Keeping;
  readonly #window: number;

  constructor(keys: readonly Key[], operations: readonly Operation[] | null, keeping: Keeping = "values") {
    this.keys = keys;
    this.#keeping = keeping;
    this.#window = keeping === "values" ? WINDOW : EXISTENCE_WINDOW;
    this.operations = operations;
    this.reads = operations === null ? keys.map(() => null) : [];
  }

  /** After a refusal or an unknown outcome no further operation is issued. */
  get mayIssue(): boolean {
    const hasFailed = this.failedWrite !== null || this.refusedRead !== null;
    return !hasFailed && this.issued < this.keys.length && this.issued - this.finished < this.#window;
  }

  get isComplete(): boolean {
    return this.issued === this.finished && !this.mayIssue;
  }

  /** Bytes of the answer that stay in memory until the reply is written. */
  heldBytes(outcome: ReadOutcome): number {
    return outcome.status === "ok" && this.#keeping === "values" ? outcome.value.length : 0;
  }

  /** Counts a string in pages before its bytes are read. Returns the length of all so far. */
  addPaged(outcome: ReadOutcome): number {
    if (outcome.status === "ok") this.#pagedBytes += unlessDamaged(() => lengthOfRoot(outcome.value)) ?? 0;
    return this.#pagedBytes;
  }

  addWrite(outcome: WriteOutcome): void {
    this.finished++;
    if (outcome.status === "not-applied" || outcome.status === "unknown") this.failedWrite ??= outcome;
    else if (outcome.status === "ok" && typeof outcome.result === "number") this.sum += outcome.result;
  }

  addRead(index: number, outcome: ReadOutcome): void {
    this.finished++;
    const isValueDropped = this.#keeping === "existence" && outcome.status === "ok";
    this.reads[index] = isValueDropped ? { ...outcome, value: NO_VALUE } : outcome;
    if (outcome.status === "refused") this.refusedRead ??= outcome;
  }
}
