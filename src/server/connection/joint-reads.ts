/**
 * Reads the keys of a round of plain reads side by side, without the executor. Values that were valid in the same turn of
 * a replica may be shown in any order (T12).
 */
import { assert } from "../../base/assert.js";
import type { Key } from "../../base/key.js";
import { isPaged } from "../../executor/paged-calls.js";
import type { Services } from "../../services/services.js";
import type { Keys, ReplySink } from "../../values/keys.js";
import type { ReadOutcome } from "../../values/operation.js";
import type { PendingReply } from "./pending-reply.js";
import { MAX_OPERATIONS } from "../calls/program-call.js";

/** The first keys of the round. Null unless all commands are plain reads of one replica of this node. */
export function jointKeysOf(round: readonly PendingReply[], { layout, service, executor }: Services): Key[] | null {
  const keys: Key[] = [];
  let group: number | null = null;
  for (const { plan, wasReadInVain } of round) {
    if (plan?.kind !== "read" || wasReadInVain || executor.hasWoken(plan.key)) return null;
    group ??= service.holds(plan.key) ? layout.groupOf(plan.key) : null;
    if (layout.groupOf(plan.key) !== group) return null;
    if (keys.length < MAX_OPERATIONS) keys.push(plan.key);
  }
  // A call reads a single key only once.
  return keys.some((key) => key !== keys[0]) ? keys : null;
}

export class JointReads implements ReplySink {
  readonly #keys: readonly Key[];
  readonly #outcomes: ReadOutcome[];
  readonly #turns: (number | undefined)[];
  readonly #done: (outcomes: readonly ReadOutcome[]) => void;
  readonly #maxBytes: number;
  #answered = 0;

  /** `done` gets the outcomes of the first keys, as far as they are in order and fit. Only the last can be a refusal. */
  constructor(keys: readonly Key[], maxBytes: number, done: (outcomes: readonly ReadOutcome[]) => void) {
    this.#keys = keys;
    this.#outcomes = new Array<ReadOutcome>(keys.length);
    this.#turns = new Array<number | undefined>(keys.length);
    this.#maxBytes = maxBytes;
    this.#done = done;
  }

  begin(service: Keys): void {
    for (const [at, key] of this.#keys.entries()) service.read(key, this, at);
  }

  onRead(at: number, outcome: ReadOutcome, validInTurn?: number): void {
    this.#outcomes[at] = outcome;
    this.#turns[at] = validInTurn;
    if (++this.#answered === this.#keys.length) this.#done(this.#outcomes.slice(0, this.#countInOrder()));
  }

  onWrite(): void {
    assert(false, "a read gets the outcome of a read");
  }

  #countInOrder(): number {
    const [turn] = this.#turns;
    let [count, bytes] = [0, 0];
    for (const outcome of this.#outcomes) {
      if (outcome.status === "refused") return count + 1;
      bytes += outcome.value.length;
      const followsFirst = turn !== undefined && this.#turns[count] === turn && bytes <= this.#maxBytes;
      if (isPaged(outcome) || (count > 0 && !followsFirst)) break;
      count++;
    }
    return count;
  }
}
