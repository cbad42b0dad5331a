/**
 * Isolates the writes that a caller has given together. The engine applies their keys one after the other, in a thread of
 * its own. Until it has reported their batch, reads of these keys wait. Reads that cannot wait get the state before it.
 */
import type { Key } from "../base/key.ts";
import type { Store } from "../storage/store.ts";
import { type Expiry, expiryOf } from "./expiry.ts";
import { storedExpiries } from "./stored-expiries.ts";
import type { Write } from "./values.ts";

/** A list that becomes a map only when somebody reads it, so that writers do not pay for that. The last entry of a key counts. */
class Expiries {
  readonly keys: Key[] = [];
  readonly #values: Expiry[] = [];
  #byKey: Map<Key, Expiry> | null = null;
  #indexed = 0;

  add(key: Key, expiry: Expiry): void {
    this.keys.push(key);
    this.#values.push(expiry);
  }

  get(key: Key): Expiry | undefined {
    const byKey = (this.#byKey ??= new Map<Key, Expiry>());
    for (const one of this.keys.slice(this.#indexed)) byKey.set(one, this.#values[this.#indexed++] ?? 0);
    return byKey.get(key);
  }
}

/** The keys of one batch of the engine. */
export class BatchKeys {
  /** What the batch makes of each of its keys. */
  readonly written = new Expiries();
  /** What the isolated ones were at their admission. Writes that were under way then may be missing. */
  readonly isolated = new Expiries();
  /** So many of the isolated keys are counted in the map of all batches. */
  indexed = 0;

  note({ kind, key, header }: Write): void {
    if (kind !== "mark") this.written.add(key, kind === "put" ? expiryOf(header) : 0);
  }
}

/** A place in the list of the batches that have succeeded. It keeps only later ones in memory. */
interface Success {
  next: (Success & { readonly token: number; readonly written: Expiries }) | null;
}

export class Isolation {
  readonly #store: Store;
  /** The unfinished batches with isolated keys, in their order. Each has the last success before its first isolated key. */
  readonly #batches = new Map<BatchKeys, Success>();
  /** Number of unfinished isolated writes per key. It is filled only when somebody reads. */
  readonly #counts = new Map<Key, number>();
  readonly #unindexed = new Set<BatchKeys>();
  #lastSuccess: Success = { next: null };

  constructor(store: Store) {
    this.#store = store;
  }

  get isEmpty(): boolean {
    return this.#batches.size === 0;
  }

  /** Call it before the batch is submitted. */
  add(batch: BatchKeys, keys: readonly Key[]): void {
    if (!this.#batches.has(batch)) this.#batches.set(batch, this.#lastSuccess);
    this.#unindexed.add(batch);
    storedExpiries(this.#store, keys, (key, expiry) => batch.isolated.add(key, expiry));
  }

  has(key: Key): boolean {
    if (this.#batches.size === 0) return false;
    for (const batch of this.#unindexed) {
      const { keys } = batch.isolated;
      for (const one of keys.slice(batch.indexed)) countUp(this.#counts, one);
      batch.indexed = keys.length;
      this.#unindexed.delete(batch);
    }
    return this.#counts.has(key);
  }

  /** The expiry of an isolated key after all batches that have been reported. Undefined: the key is not isolated. */
  reportedExpiry(key: Key): Expiry | undefined {
    if (!this.has(key)) return undefined;
    for (const [{ isolated }, since] of this.#batches) {
      const admitted = isolated.get(key);
      if (admitted !== undefined) return lastWritten(key, since) ?? admitted;
    }
    return undefined;
  }

  /** The engine has reported the batch. */
  end(batch: BatchKeys, token: number, hasSucceeded: boolean): void {
    if (this.#batches.delete(batch)) {
      this.#unindexed.delete(batch);
      for (const key of batch.isolated.keys.slice(0, batch.indexed)) countDown(this.#counts, key);
    }
    if (!hasSucceeded || this.#batches.size === 0) return;
    const success = { next: null, token, written: batch.written };
    this.#lastSuccess.next = success;
    this.#lastSuccess = success;
  }
}

/** The writes of a key take effect in the order of their tokens, but can be reported in another (D14). */
function lastWritten(key: Key, since: Success): Expiry | undefined {
  let last: { readonly token: number; readonly expiry: Expiry } | undefined;
  for (let success = since.next; success !== null; success = success.next) {
    const [{ token }, expiry] = [success, success.written.get(key)];
    if (expiry !== undefined && token > (last?.token ?? 0)) last = { token, expiry };
  }
  return last?.expiry;
}

export function countUp(counts: Map<Key, number>, key: Key): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

export function countDown(counts: Map<Key, number>, key: Key): void {
  const count = counts.get(key) ?? 0;
  if (count > 1) counts.set(key, count - 1);
  else counts.delete(key);
}
