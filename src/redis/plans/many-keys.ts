/**
 * The outcomes of a command that can have several keys. In a call, they are those of its steps. WATCH, and such a read
 * of a single key, send a read for each key instead, of which a bounded number run at once.
 */
import type { Key } from "../../base/key.ts";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.ts";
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
  /** Answers to reads, in the order of the keys. */
  readonly reads: (ReadOutcome | null)[];
  issued = 0;
  finished = 0;
  /** Of the results of the writes. */
  sum = 0;
  /** The first read that failed. */
  refusedRead: ReadOutcome | null = null;
  #pagedBytes = 0;
  readonly #keeping: Keeping;
  readonly #window: number;

  constructor(keys: readonly Key[], keeping: Keeping = "values") {
    this.keys = keys;
    this.#keeping = keeping;
    this.#window = keeping === "values" ? WINDOW : EXISTENCE_WINDOW;
    this.reads = keys.map(() => null);
  }

  /** After a refusal no further read is issued. */
  get mayIssue(): boolean {
    return this.refusedRead === null && this.issued < this.keys.length && this.issued - this.finished < this.#window;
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
    if (outcome.status === "ok" && typeof outcome.result === "number") this.sum += outcome.result;
  }

  addRead(index: number, outcome: ReadOutcome): void {
    this.finished++;
    const isValueDropped = this.#keeping === "existence" && outcome.status === "ok";
    this.reads[index] = isValueDropped ? { ...outcome, value: NO_VALUE } : outcome;
    if (outcome.status === "refused") this.refusedRead ??= outcome;
  }
}
