/**
 * Copies keys from Redis servers to the cluster. It reads each key when its turn comes, and again if the key is
 * requested again meanwhile. So both sides are equal at the end, in whatever order the requests came.
 */
import type { ImportTarget } from "./import-target.js";
import { keyOfName, nameOfKey } from "./key-name.js";
import type { RedisServers } from "./redis-servers.js";
import { sizeOf } from "./source-key.js";
import { Tally } from "./tally.js";

/** Keys in progress at once, fewer while their values are large. */
const WINDOW = 512;
const WINDOW_BYTES = 32 << 20;
/**
 * Limits on waiting requests. At MOST_FIRST, the listing of all keys pauses. At MOST_CHANGED, or when the waiting names
 * take MOST_NAME_BYTES, the reading of changes pauses.
 */
const MOST_FIRST = 10_000;
const MOST_CHANGED = 100_000;
const MOST_NAME_BYTES = 32 << 20;

/** first: from the list of all keys; changed: from a stream of changes. */
export type Reason = "first" | "changed";

export class KeyCopier {
  readonly #source: RedisServers;
  readonly #target: ImportTarget;
  /** By name, the longest-waiting first. */
  readonly #waiting = new Map<string, Reason>();
  #nameBytes = 0;
  readonly #active = new Set<string>();
  #largest = 0;
  #resume: (() => void)[] = [];
  #failure: unknown = null;
  /** Number of keys that were left out, by reason. */
  readonly left = new Tally();
  /** Number of later changes that were left out, by reason. */
  readonly leftChanges = new Tally();

  constructor(source: RedisServers, target: ImportTarget) {
    this.#source = source;
    this.#target = target;
  }

  /** Keys that are not copied yet. */
  get pending(): number {
    return this.#waiting.size + this.#active.size;
  }

  request(database: number, key: string, reason: Reason): void {
    const name = nameOfKey(database, key);
    const before = this.#waiting.get(name);
    if (before === undefined) this.#nameBytes += name.length;
    // "first" never replaces "changed": only for "changed" does `#copy` delete the cluster's old copy of a key that can
    // no longer be copied.
    this.#waiting.set(name, before === "changed" ? "changed" : reason);
    this.#start();
  }

  /** Requests the keys in progress again: they may have been read before a change of these databases (null = all). */
  repeatActive(databases: readonly number[] | null): void {
    for (const { database, key } of [...this.#active].map(keyOfName)) {
      if (databases?.includes(database) !== false) this.request(database, key, "changed");
    }
  }

  /** Resolves when further keys of the list may be requested. Throws if a key could not be copied. */
  async untilKeysAccepted(): Promise<void> {
    await this.#until(() => this.#waiting.size < MOST_FIRST);
  }

  /** False: changes must wait in `untilChangesAccepted`, so that memory stays bounded. */
  get acceptsChanges(): boolean {
    return this.#waiting.size < MOST_CHANGED && this.#nameBytes < MOST_NAME_BYTES;
  }

  async untilChangesAccepted(): Promise<void> {
    await this.#until(() => this.acceptsChanges);
  }

  /** Resolves when no key waits. Throws if one could not be copied. */
  async drained(): Promise<void> {
    await this.#until(() => this.pending === 0);
  }

  /** Throws if a key could not be copied. */
  check(): void {
    if (this.#failure !== null) throw this.#failure instanceof Error ? this.#failure : new Error("copying failed");
  }

  async #until(condition: () => boolean): Promise<void> {
    while (this.#failure === null && !condition()) {
      await new Promise<void>((resolve) => this.#resume.push(resolve));
    }
    this.check();
  }

  #start(): void {
    const window = Math.max(1, Math.min(WINDOW, Math.floor(WINDOW_BYTES / (this.#largest + 1))));
    if (this.#active.size >= window || this.#failure !== null) return;
    for (const [name, reason] of this.#waiting) {
      if (this.#active.has(name)) continue; // copied again afterwards
      this.#waiting.delete(name);
      this.#nameBytes -= name.length;
      this.#active.add(name);
      void this.#copy(name, reason)
        .catch((error: unknown) => {
          this.#failure ??= error;
        })
        .then(() => {
          this.#active.delete(name);
          for (const resume of this.#resume.splice(0)) resume();
          this.#start();
        });
      if (this.#active.size >= window) return;
    }
  }

  async #copy(name: string, reason: Reason): Promise<void> {
    const place = keyOfName(name);
    const found = await this.#source.find(place.database, place.key);
    if (found.kind === "value") {
      this.#largest = Math.max(sizeOf(found.item), Math.floor(this.#largest * 0.99));
      await this.#target.write(found.item);
    } else if (found.kind === "refused") this.#target.refused.add(found.why, place);
    else if (found.kind === "left" && reason === "first") this.left.add(found.why, place);
    else {
      if (found.kind === "left") this.leftChanges.add(found.why, place);
      await this.#target.remove(place); // an older value must not stay behind
    }
  }
}
