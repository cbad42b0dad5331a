/** The appends of one run of a transaction, at its node. Their request ids decide whether the run is a repetition (A5). */
import type { Key } from "../../base/key.ts";
import type { PlogError } from "../../base/plog-error.ts";
import { type Append, type Appended, circumstancesOf, logOf } from "../../values/structures/log.ts";
import type { EarlierTry, Request } from "../../values/structures/log-batch.ts";
import { checkLength, repeatedIdError, requestName } from "../calls/logs/arguments.ts";
import type { RunOnKey } from "../calls/structures/common.ts";
import { repetitionError } from "../errors.ts";

export class TransactionAppends {
  readonly #requests: Request[] = [];
  /** The names of the requests that this run appends. */
  #added: Set<string> | null = null;
  #own: PlogError | null = null;
  /** The log in whose loaded state the function has met a known id. */
  #knowingKey: Key | null = null;
  readonly #inherited: PlogError | null;

  /** `inherited`: what `knownSoFar` of the run before has returned. */
  constructor(inherited: PlogError | null) {
    this.#inherited = inherited;
  }

  /**
   * Not null: the run must write nothing, and ends with this error, whatever its function does. If the function has not come to
   * its ids this time, those of the run before count.
   */
  repetition(): PlogError | null {
    return this.#own ?? (this.#requests.length === 0 ? this.#inherited : null);
  }

  knownSoFar(): PlogError | null {
    return this.#own ?? this.#inherited;
  }

  /** A known id ends the run. */
  checkIsNew(): void {
    if (this.#own?.code === "REPEATED") throw this.#own;
  }

  /** The requests that the end of the run must look up, even if its function has thrown. */
  unsettled(): readonly Request[] {
    return this.#knowingKey === null ? this.#requests : [];
  }

  /** No later change of that log can undo this, so it need not be unchanged. */
  hasKnownIdIn(key: Key): boolean {
    return key === this.#knowingKey;
  }

  onEarlierTry(earlier: EarlierTry): PlogError {
    if (this.#own?.code !== "REPEATED") this.#own = repetitionError(earlier);
    return this.#own;
  }

  /** For those of `tx.batch`. */
  addAll(requests: readonly Request[]): void {
    const names = requests.map(([key, { requestId = "" }]) => requestName(key, requestId));
    if (names.some((name) => this.#added?.has(name) === true)) throw repeatedIdError();
    for (const name of names) (this.#added ??= new Set()).add(name);
    for (const request of requests) this.#requests.push(request);
  }

  async append(run: RunOnKey, key: Key, append: Append, maxValueBytes: number): Promise<Appended> {
    const { entry, ...request } = append;
    const name = request.requestId === undefined ? null : requestName(key, request.requestId);
    if (name !== null) this.#requests.push([key, request]);
    checkLength("entry", entry.length, maxValueBytes);
    // The commit repeats the step with its clock, so earlier appends may then forget ids. That must not change the verdict.
    let isNew = false;
    return run(key, "write", (keyspace) => {
      const log = logOf(keyspace, key);
      if (name !== null && !isNew) {
        if (this.#added?.has(name) === true) throw repeatedIdError();
        const index = log.earlierTry(request);
        if (typeof index === "number") this.#knowingKey = key;
        if (index !== null) throw this.onEarlierTry([key, index]);
        isNew = true;
      }
      const appended = log.add(append, circumstancesOf(keyspace, key));
      if (name !== null && appended !== "conflict") (this.#added ??= new Set()).add(name);
      return appended;
    });
  }
}
