/** The appends of one run of a transaction, at its node. Their request ids decide whether the run is a repetition (A5). */
import type { Key } from "../../base/key.ts";
import type { PlogError } from "../../base/plog-error.ts";
import { type Append, type Appended, circumstancesOf, logOf } from "../../values/structures/log.ts";
import { appendError } from "../errors.ts";
import type { RunOnKey } from "../calls/structures/common.ts";
import { checkLength, repeatedIdError, requestName } from "../calls/logs/arguments.ts";

export class TransactionAppends {
  #requests: Set<string> | null = null;
  #hasKnown = false;
  #hasNew = false;
  #isForgotten = false;

  /** An earlier try has committed, so this run must write nothing. */
  isRepetition(): boolean {
    return this.#hasKnown;
  }

  /** Why the run can neither commit nor count as a repetition, even if its function catches each error. */
  get refusal(): PlogError | null {
    if (this.#isForgotten) return appendError("forgotten");
    return this.#hasKnown && this.#hasNew ? appendError("partial") : null;
  }

  async append(run: RunOnKey, key: Key, append: Append, maxValueBytes: number): Promise<Appended> {
    checkLength("entry", append.entry.length, maxValueBytes);
    const request = append.requestId === undefined ? null : requestName(key, append.requestId);
    const requests = (this.#requests ??= new Set());
    // The commit repeats the step with its clock, so earlier appends may then forget ids. That must not change the verdict.
    let verdict: { readonly earlier: Exclude<Appended, "conflict"> | null } | undefined;
    const { earlier, appended } = await run(key, "write", (keyspace) => {
      const log = logOf(keyspace, key);
      const { earlier } = (verdict ??= { earlier: log.recall(append) });
      return { earlier, appended: earlier ?? log.add(append, circumstancesOf(keyspace, key)) };
    });
    this.#isForgotten ||= earlier === "forgotten";
    if (request === null || typeof appended !== "number") return appended;
    if (requests.has(request)) throw repeatedIdError();
    requests.add(request);
    if (earlier === null) this.#hasNew = true;
    else this.#hasKnown = true;
    return appended;
  }
}
