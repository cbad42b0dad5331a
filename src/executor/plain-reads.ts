/**
 * Reads keys at one moment without a run, for callers that only look at the states of keys which they name in advance (C9).
 * It handles only the plain case: one read of them all, without an exception (P39). Otherwise the caller submits a call.
 */
import type { Clock } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { Commits, Found } from "./transactions/commits.ts";

/** After reads in vain, ever more callers are declined at once, up to so many in a row. */
const MOST_SKIPPED = 63;

export interface PlainReadsParts {
  readonly clock: Clock;
  readonly commits: Pick<Commits, "options" | "readTogether">;
  /** A reader must not overtake the calls that a change of the key has woken. */
  readonly hasWoken: (key: Key) => boolean;
}

/** One state for each key. Null: the keys need a call. */
type Done = (all: readonly Found[] | null) => void;

export class PlainReads {
  readonly #parts: PlainReadsParts;
  #skipsLeft = 0;
  #nextSkips = 0;

  constructor(parts: PlainReadsParts) {
    this.#parts = parts;
  }

  /** Keys may repeat. `mostBytes` bounds them and their values. It can decline during this call. */
  read(keys: readonly Key[], mostBytes: number, done: Done): void {
    const { clock, commits, hasWoken } = this.#parts;
    const { jointKeys, limits } = commits.options;
    const isSuitable = keys.length > 1 && keys.length <= Math.min(jointKeys, limits.keys) && !keys.some(hasWoken);
    if (!isSuitable || this.#skips()) {
      done(null);
      return;
    }
    // Like a call, it begins behind the writes that have arrived before it.
    clock.defer(() =>
      commits.readTogether(keys, (all) => {
        const isPlain = all !== null && arePlain(keys, all, Math.min(mostBytes, limits.bytes / 4));
        this.#skipsLeft = isPlain ? 0 : this.#nextSkips;
        this.#nextSkips = isPlain ? 0 : Math.min(2 * this.#nextSkips + 1, MOST_SKIPPED);
        done(isPlain ? all : null);
      }),
    );
  }

  #skips(): boolean {
    if (this.#skipsLeft === 0) return false;
    this.#skipsLeft--;
    return true;
  }
}

function arePlain(keys: readonly Key[], all: readonly Found[], mostBytes: number): boolean {
  let bytes = 0;
  for (const key of keys) bytes += key.length;
  for (const { kind, value } of all) bytes += kind === "paged" ? Infinity : value.length;
  return bytes <= mostBytes;
}
