/**
 * Removes keys that this node holds, a bounded number at a time, for FLUSHDB and FLUSHALL. Each key is read first and
 * is removed only in the version that was read: a removal of unknown outcome can take effect late, and must not hit a
 * value that was written since.
 */
import type { Clock } from "../../base/clock.js";
import type { Key } from "../../base/key.js";
import { readKey, writeKey } from "../../node/promises.js";
import type { KeyService } from "../../replica/service.js";
import type { Admission } from "../common/admission.js";
import { runAdmitted } from "../common/run-admitted.js";
import { nextTurn, sleep } from "../common/timers.js";

/**
 * The most keys in progress at once. Each read brings a value into memory, so with large values WINDOW_BYTES lowers the
 * number.
 */
const WINDOW = 128;
const WINDOW_BYTES = 8 << 20;
/** Index entries examined without a pause. */
const KEYS_PER_SCAN = 1000;
const RETRY_MS = 20;
/** The removal fails if no key at all could be removed for this long. */
const STANDSTILL_MS = 10_000;
/** The removal also fails if a single key could not be removed for this long, although others could. */
const GIVE_UP_MS = 30_000;

export class KeyRemoval {
  readonly #service: KeyService;
  readonly #admission: Admission;
  readonly #clock: Clock;
  readonly #closing: AbortSignal;
  #active = 0;
  /** The maximum size of the recent values. It decays with each read. */
  #largest = 0;
  #progressMs: number;
  #problem: string | null = null;

  constructor(service: KeyService, admission: Admission, clock: Clock, closing: AbortSignal) {
    this.#service = service;
    this.#admission = admission;
    this.#clock = clock;
    this.#progressMs = clock.tick();
    this.#closing = closing;
  }

  /** Resolves with null, or with why a key could not be removed. */
  async removeAll(isWanted: (key: Key) => boolean): Promise<string | null> {
    let cursor = 0n;
    do {
      const keys: Key[] = [];
      cursor = this.#service.scanKeys(cursor, KEYS_PER_SCAN, (key) => {
        if (isWanted(key)) keys.push(key);
      });
      await Promise.all(Array.from({ length: this.#window() }, () => this.#removeEach(keys)));
      await nextTurn(this.#clock);
    } while (cursor !== 0n && this.#failure() === null);
    return this.#failure();
  }

  #window(): number {
    return Math.max(1, Math.min(WINDOW, Math.floor(WINDOW_BYTES / (this.#largest + 1))));
  }

  #failure(): string | null {
    return this.#closing.aborted ? "the node is closing" : this.#problem;
  }

  /**
   * Concurrent calls take their keys from the same array. When large values shrink the window, the surplus calls end;
   * at least one continues.
   */
  async #removeEach(keys: Key[]): Promise<void> {
    this.#active++;
    while (this.#active <= this.#window() && this.#failure() === null) {
      const key = keys.pop();
      if (key === undefined) break;
      await this.#remove(key);
    }
    this.#active--;
  }

  async #remove(key: Key): Promise<void> {
    const sinceMs = this.#clock.tick();
    for (;;) {
      const problem = await runAdmitted(this.#admission, 0, () => this.#tryToRemove(key));
      const nowMs = this.#clock.tick();
      if (problem === "") {
        this.#progressMs = nowMs;
        return;
      }
      if (nowMs - this.#progressMs > STANDSTILL_MS || nowMs - sinceMs > GIVE_UP_MS) {
        this.#problem ??= problem ?? "BUSY too many requests are under way";
      }
      if (this.#failure() !== null) return;
      await sleep(this.#clock, RETRY_MS);
    }
  }

  /** Resolves with the reason if the key may still be there, else with an empty text. */
  async #tryToRemove(key: Key): Promise<string> {
    const read = await readKey(this.#service, key);
    if (read.status === "refused") return `${read.code} ${read.message}`;
    this.#largest = Math.max(read.value.length, Math.floor(this.#largest * 0.99));
    if (!read.found) return "";
    const condition = { kind: "version", version: read.version } as const;
    const written = await writeKey(this.#service, key, { kind: "remove", condition, returnOld: false });
    if (written.status === "not-applied") return `${written.code} ${written.message}`;
    return written.status === "unknown" ? written.message : ""; // removed, or written meanwhile
  }
}
