/**
 * Removes keys, a bounded number at a time, for FLUSHDB and FLUSHALL. Each key is read first and is removed only in the
 * version that was read: a removal of unknown outcome can take effect late, and must not hit a value that was written since.
 */
import type { Key } from "../../base/key.js";
import type { Executor } from "../../executor/executor.js";
import { IGNORE_REPLIES } from "../../values/keys.js";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.js";
import type { KeysHost } from "./questions.js";
import type { Account } from "../../base/budget.js";

/**
 * The most keys in progress at once. Each read brings a value into memory, so with large values WINDOW_BYTES lowers the
 * number.
 */
const WINDOW = 128;
const WINDOW_BYTES = 8 << 20;
const RETRY_MS = 20;
/** At a node with so few keys, a flush is a command like any other. Otherwise it is background work. */
const FREE_KEYS = 1024;
const LEAST_PORTION = 32;
/** The estimate for the removal of a key (B5). */
const REMOVAL_US = 40;
const BUDGET_TICKS = 4;
/** The removal fails if no key at all could be removed for this long. */
const STANDSTILL_MS = 10_000;
/** The removal also fails if a single key could not be removed for this long, although others could. */
const GIVE_UP_MS = 30_000;

/** Gets null, or why a key may still be there. */
type Done = (problem: string | null) => void;

export interface RemovalHost extends KeysHost {
  readonly executor: Pick<Executor, "submit">;
}

export class KeyRemoval {
  readonly #host: RemovalHost;
  readonly #closing: AbortSignal;
  /** The maximum size of the recent values. It decays with each read. */
  #largest = 0;
  readonly #account: Account;
  /** Keys that may begin without asking the budget. */
  #granted: number;
  #progressMs = 0;
  #problem: string | null = null;

  constructor(host: RemovalHost, closing: AbortSignal) {
    this.#host = host;
    this.#closing = closing;
    this.#granted = host.service.countKeys() <= FREE_KEYS ? FREE_KEYS : 0;
    this.#account = host.service.budget.account("flush");
  }

  removeAll(keys: readonly Key[], done: Done): void {
    const { clock } = this.#host;
    let [begun, open] = [0, 0];
    let isPaused = false;
    const removeMore = (): void => {
      if (isPaused) return;
      const window = this.#failure() !== null ? 0 : Math.min(WINDOW, WINDOW_BYTES / (this.#largest + 1));
      for (let key = keys[begun]; key !== undefined && open < window; key = keys[++begun]) {
        if (!this.#mayBegin()) {
          isPaused = true;
          clock.after(BUDGET_TICKS, () => {
            isPaused = false;
            removeMore();
          });
          return;
        }
        open++;
        this.#remove(key, clock.tick(), () => {
          open--;
          removeMore();
        });
      }
      if (open === 0) done(this.#failure());
    };
    this.#progressMs = clock.tick();
    removeMore();
  }

  #mayBegin(): boolean {
    this.#granted ||= this.#account.portion(REMOVAL_US, LEAST_PORTION, WINDOW);
    if (this.#granted === 0) return false;
    this.#granted--;
    this.#account.spend(REMOVAL_US);
    return true;
  }

  #failure(): string | null {
    return this.#closing.aborted ? "the node is closing" : this.#problem;
  }

  #remove(key: Key, sinceMs: number, done: () => void): void {
    const { admission, clock } = this.#host;
    const onTried: Done = (problem) => {
      const nowMs = clock.tick();
      if (problem === null) this.#progressMs = nowMs;
      else if (nowMs - this.#progressMs > STANDSTILL_MS || nowMs - sinceMs > GIVE_UP_MS) this.#problem ??= problem;
      if (problem === null || this.#failure() !== null) done();
      else clock.after(RETRY_MS, () => this.#remove(key, sinceMs, done));
    };
    const onAdmitted = (): void => {
      admission.begin();
      this.#tryToRemove(key, (problem) => {
        admission.end();
        onTried(problem);
      });
    };
    if (admission.admits({ onAdmitted, expire: () => onTried("BUSY too many requests are under way") })) onAdmitted();
  }

  #tryToRemove(key: Key, done: Done): void {
    const { service } = this.#host;
    const onWrite = (_tag: number, written: WriteOutcome): void => {
      if (written.status === "not-applied") done(`${written.code} ${written.message}`);
      else if (written.status === "failed") this.#removeChanged(key, done);
      else done(written.status === "unknown" ? written.message : null);
    };
    const onRead = (_tag: number, read: ReadOutcome): void => {
      if (read.status === "refused") done(`${read.code} ${read.message}`);
      else if (!read.found) done(null);
      else {
        this.#largest = Math.max(read.value.length, Math.floor(this.#largest * 0.99));
        const condition = { kind: "version", version: read.version } as const;
        this.#account.run(() =>
          service.write(key, { kind: "remove", condition, returnOld: false }, { ...IGNORE_REPLIES, onWrite }, 0),
        );
      }
    };
    this.#account.run(() => service.read(key, { ...IGNORE_REPLIES, onRead }, 0));
  }

  /**
   * A write such as INCR or HSET keeps old data, so the key must still go. Where a call can claim the key, it wins also against
   * steady writers (C11). This one cannot travel, so it too removes only a version that this node has read.
   */
  #removeChanged(key: Key, done: Done): void {
    this.#host.executor.submit({ keys: [key], access: "write", run: (keyspace) => keyspace.delete(key) }, (outcome) => {
      if (outcome.status === "ok") done(null);
      else done(outcome.status === "thrown" ? String(outcome.error) : outcome.message);
    });
  }
}
