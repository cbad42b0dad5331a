/**
 * The keys for which this node competes with other writers (C11). A batch claims them before its first run, instead of
 * losing first. So the nodes take turns, and few runs are wasted.
 */
import type { Key } from "../base/key.ts";

/** A key is forgotten after at most this time without a use, or after this many uses in a row without another writer. */
const MEMORY_MS = 3000;
const QUIET_USES = 3;
const MAX_KEYS = 4096;
const MIN_CLAIM_MS = 20;
/** A claim lasts this many times as long as recent attempts. A dead node delays the key for that long. */
const CLAIM_ATTEMPTS = 3;
const DECAY = 0.8;

interface Contended {
  untilTick: number;
  usesLeft: number;
  /** The stamp that this node has left. */
  stamp: number;
  attemptMs: number;
}

export class Contention {
  readonly #keys = new Map<Key, Contended>();
  /** Another writer has changed the key, which this node uses too. */
  readonly onConflict: (key: Key, tick: number) => void;

  constructor(onConflict: Contention["onConflict"]) {
    this.onConflict = onConflict;
  }

  among(keys: readonly Key[], tick: number): readonly Key[] {
    return this.#keys.size === 0 ? [] : keys.filter((key) => (this.#keys.get(key)?.untilTick ?? 0) > tick);
  }

  claimMs(keys: readonly Key[]): number {
    return keys.reduce(
      (most, key) => Math.max(most, CLAIM_ATTEMPTS * (this.#keys.get(key)?.attemptMs ?? 0)),
      MIN_CLAIM_MS,
    );
  }

  onLost(key: Key, tick: number, attemptMs: number): void {
    this.onConflict(key, tick);
    if (this.#keys.size >= MAX_KEYS) this.#keys.clear();
    const longestMs = Math.max(attemptMs, DECAY * (this.#keys.get(key)?.attemptMs ?? 0));
    this.#keys.set(key, { untilTick: tick + MEMORY_MS, usesLeft: 1, stamp: -1, attemptMs: longestMs });
  }

  /** An attempt with a claim on the key has succeeded. It found the stamp `before`. */
  onUsed(key: Key, before: number, after: number, tick: number, attemptMs: number): void {
    const known = this.#keys.get(key);
    if (known === undefined) return;
    // The attempt that repeats a lost one says nothing about further writers.
    if (known.stamp >= 0) known.usesLeft = known.stamp === before ? known.usesLeft - 1 : QUIET_USES;
    if (known.stamp >= 0 && known.stamp !== before) this.onConflict(key, tick);
    known.stamp = after;
    known.untilTick = tick + Math.min(MEMORY_MS, MIN_CLAIM_MS + 10 * attemptMs);
    known.attemptMs = Math.max(attemptMs, DECAY * known.attemptMs);
    if (known.usesLeft === 0) this.#keys.delete(key);
  }
}
