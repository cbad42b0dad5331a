/**
 * The Prepares that a replica has left unanswered to save its reserve (D12). A proposer repeats a Prepare only if the other
 * replicas have not decided, so a repetition shows that this one is needed. This is advice: no error here is unsafe.
 */
import { hashKey } from "../../base/hash.ts";
import type { PrepareMessage } from "../message.ts";

/** At this bound all are forgotten, so the next repetition of each counts as the first. */
const MAX_NOTED = 65_536;

export class IgnoredPrepares {
  readonly #hashes = new Set<number>();

  /** Notes the Prepare. True if it was noted before. */
  isRepeated({ key, position, ballot }: PrepareMessage): boolean {
    const hash = hashKey(`${position} ${ballot.round} ${ballot.replica} ${key}`);
    if (this.#hashes.has(hash)) return true;
    if (this.#hashes.size >= MAX_NOTED) this.#hashes.clear();
    this.#hashes.add(hash);
    return false;
  }
}
