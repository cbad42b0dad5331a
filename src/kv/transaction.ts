/**
 * Transactions with optimistic concurrency control (Kung and Robinson, 1981). An attempt reads from one moment and
 * collects its writes. It commits if nothing that it has read was written since, and otherwise the function runs again.
 */
import type { Key } from "../base/key.ts";
import { StoreError } from "../storage/errors.ts";
import type { KeySpan, Page } from "../storage/native/ordered-pages.ts";
import { type Commit, Commits } from "./commits.ts";
import { type ExpiryOptions, expiryOf, expiryOption, headerWithExpiry } from "./expiry.ts";
import { Reader, READER_ARGUMENTS, type StableView } from "./snapshot.ts";
import { coveredBy, overlay, sortedKeys } from "../storage/sorted-keys.ts";
import { type Bytes, deletionOf, keyOf, putOf, valueOf, type Write } from "./values.ts";
import { MomentView, type PresentView, type View } from "./views.ts";
import { copyOf, costOf } from "./writer.ts";
import { refuseSurplusArguments } from "../callers/no-options.ts";
import { clearTimeout, setTimeout } from "../storage/real-timers.ts";
import { callersContext } from "../callers/context.ts";

const MAX_ATTEMPTS = 8;
/** The second attempt holds other writes back for at most this long, and each further one for twice as long. */
const FIRST_HOLD_MS = 50;

export class Attempt implements StableView, Commit {
  readonly #present: PresentView;
  /** Opened by the first read. */
  #moment: MomentView | null;
  readonly #written = sortedKeys<Write>();
  readonly #readKeys = new Set<Key>();
  readonly #readSpans: KeySpan[] = [];
  readonly #nowMs = Date.now();
  #bytes = 0;
  /** The caller's function has returned. */
  isOver = false;

  constructor(present: PresentView, moment: MomentView | null) {
    this.#present = present;
    this.#moment = moment;
  }

  get writes(): readonly Write[] {
    return this.#written.valuesArray();
  }

  hasConflict(): boolean {
    return this.#moment?.hasChanged(this.#readKeys, this.#readSpans) ?? false;
  }

  close(): void {
    this.#moment?.close();
  }

  check(): void {
    if (this.isOver)
      throw new StoreError("closed", "the transaction has ended: await all its calls inside its function");
    this.#moment?.check();
  }

  #view(): MomentView {
    this.check();
    if (this.#moment === null) this.#present.writer.turn.checkRestoring();
    return (this.#moment ??= new MomentView(this.#present, "at-rest"));
  }

  #exists({ value, header, ttlMs }: Write): boolean {
    return value !== null && (ttlMs !== undefined || expiryOf(header) > this.#nowMs);
  }

  prepare(): Promise<unknown> | null {
    return this.#view().prepare();
  }

  frozen(): View {
    const written = this.#written.clone(); // shares its nodes until one of the two changes
    return {
      check: () => this.check(),
      prepare: () => this.prepare(),
      page: (span, limit, withValues) => this.page(span, limit, withValues, written),
      get: (key) => this.get(key, written),
    };
  }

  page(span: KeySpan, limit: number, withValues: boolean, written = this.#written): Page {
    const page = overlay(this.#view().page(span, limit, withValues), span, limit, written, (write) =>
      this.#exists(write),
    );
    this.#readSpans.push(coveredBy(page, span));
    return page;
  }

  async get(key: Key, written = this.#written): Promise<Uint8Array | null> {
    const [view, own] = [this.#view(), written.get(key)];
    if (own !== undefined) return this.#exists(own) ? copyOf(own).value : null;
    this.#readKeys.add(key);
    return view.get(key);
  }

  async expiresAt(key: Key): Promise<number | null> {
    const [view, own] = [this.#view(), this.#written.get(key)];
    if (own !== undefined) return this.#exists(own) ? expiryOf(own.header) : null;
    this.#readKeys.add(key);
    return view.expiresAt(key);
  }

  write(write: Write): void {
    this.check();
    const { writer } = this.#present;
    const refused = writer.tooLarge(write);
    if (refused !== null) throw refused;
    const before = this.#written.get(write.key);
    const others = this.#bytes - (before === undefined ? 0 : costOf([before]));
    const [bytes, { maxTransactionBytes }] = [others + costOf([write]), writer.bounds];
    if (others > 0 && bytes > maxTransactionBytes) {
      throw new StoreError(
        "too-large",
        `a transaction writes at most ${maxTransactionBytes} bytes, not ${bytes}; see \`maxTransaction\``,
      );
    }
    this.#bytes = bytes;
    this.#written.set(write.key, copyOf(write));
  }
}

/**
 * Reads see the store at one moment, with the earlier writes of this transaction. A range has those before the call of
 * `range` or `keys`. Writes take effect when the transaction commits.
 */
export class Transaction extends Reader {
  readonly #attempt: Attempt;

  /** @internal */
  constructor(attempt: Attempt) {
    super(attempt);
    this.#attempt = attempt;
  }

  /**
   * Sets a value. Throws StoreError "too-large" if the writes to several keys exceed `maxTransaction`.
   *
   * @example
   * ```js
   * await store.transaction(async (tx) => {
   *   if (!(await tx.has("lock"))) tx.put("lock", "ann", { ttlMs: 30_000 });
   * });
   * ```
   */
  put(key: Bytes, value: Bytes, options?: ExpiryOptions): void {
    this.#attempt.write(
      putOf(keyOf(key), valueOf(value), headerWithExpiry(expiryOption("put", options)), options?.ttlMs),
    );
  }

  /**
   * The same as `put`, under the name that a node has.
   *
   * @example
   * ```js
   * await store.transaction((tx) => tx.set("greeting", "hello"));
   * ```
   */
  set(key: Bytes, value: Bytes, options?: ExpiryOptions): void {
    expiryOption("set", options); // so that an error names this call
    this.put(key, value, options);
  }

  /**
   * Deletes a key, which may be absent.
   *
   * @example
   * ```js
   * await store.transaction((tx) => {
   *   tx.delete("user:7");
   *   tx.delete("user-by-name:ann");
   * });
   * ```
   */
  delete(key: Bytes): void {
    this.#attempt.write(deletionOf(keyOf(key)));
  }
}

refuseSurplusArguments(Transaction.prototype, { ...READER_ARGUMENTS, put: 3, set: 3, delete: 1 });

type Body<T> = (attempt: Attempt) => T | Promise<T>;
/** Null: a conflict. */
type Outcome<T> = { readonly result: T } | null;

export class Transactions {
  readonly #present: PresentView;
  readonly #commits: Commits;

  constructor(present: PresentView) {
    this.#present = present;
    this.#commits = new Commits(present);
  }

  run<T>(body: Body<T>): Promise<T> {
    return this.#present.writer.turn.call(async () => {
      let outcome = await this.#attempt(body, null, (commit) => this.#commits.add(commit));
      for (let attempts = 1; outcome === null && attempts < MAX_ATTEMPTS; attempts++) {
        const inContext = callersContext(); // the gate runs its sections in the context of the call that shut it
        outcome = await this.#attemptAlone(
          (attempt) => inContext(() => body(attempt)),
          FIRST_HOLD_MS << (attempts - 1),
        );
      }
      if (outcome !== null) return outcome.result;
      const text = `other writes changed what the transaction had read in each of ${MAX_ATTEMPTS} attempts`;
      throw new StoreError(
        "conflict",
        `${text}. Nothing was written. Inside its function, write only through the transaction`,
      );
    });
  }

  async #attempt<T>(
    body: Body<T>,
    moment: MomentView | null,
    commit: (commit: Commit) => Promise<boolean>,
  ): Promise<Outcome<T>> {
    const attempt = new Attempt(this.#present, moment);
    const { turn } = this.#present.writer;
    try {
      turn.checkRestoring();
      const result = await body(attempt);
      attempt.isOver = true;
      if (attempt.writes.length > 0) turn.checkRestoring();
      return attempt.writes.length === 0 || (await commit(attempt)) ? { result } : null;
    } finally {
      attempt.isOver = true;
      attempt.close();
    }
  }

  /**
   * An attempt that holds other writes back, so that it cannot starve. The hold has a limit, because the function may be
   * slow, or may wait for such a write. After that, the attempt continues like a first one.
   */
  async #attemptAlone<T>(body: Body<T>, holdMs: number): Promise<Outcome<T>> {
    const { gate, turn } = this.#present.writer;
    const { outcome } = await gate.exclusive(async () => {
      await turn.settled();
      let isHeld = true;
      let timer: NodeJS.Timeout | undefined;
      const timeout = new Promise((resolve) => {
        timer = setTimeout(() => resolve((isHeld = false)), holdMs);
      });
      const running = this.#attempt(body, new MomentView(this.#present, "now"), (commit) => {
        clearTimeout(timer);
        return isHeld ? this.#commits.alone(commit) : this.#commits.add(commit);
      });
      await Promise.race([timeout, Promise.allSettled([running])]);
      clearTimeout(timer);
      return { outcome: running };
    });
    return outcome;
  }
}
