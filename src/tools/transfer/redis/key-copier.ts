/**
 * Copies keys from Redis servers to the cluster. It reads each key when its turn comes, and again if the key is
 * requested again meanwhile. So both sides are equal at the end, in whatever order the requests came.
 */
import type { ImportTarget } from "./import-target.ts";
import { nameOfKey } from "./key-name.ts";
import type { RedisKeys } from "./redis-keys.ts";
import type { RedisServers } from "./redis-servers.ts";
import { sizeOf, type SourceKey } from "./source-key.ts";
import { type KeyPlace, Tally } from "./tally.ts";

/** Keys in progress at once, fewer while their values are large. */
const WINDOW = 4096;
const WINDOW_BYTES = 32 << 20;
/** Limit for those of them that are not known to be strings of a certain size. */
const MOST_UNKNOWN = 512;
/**
 * Limits on waiting requests. At MOST_FIRST, the listing of all keys pauses. At MOST_CHANGED, or when the waiting names
 * take MOST_NAME_BYTES, the reading of changes pauses.
 */
const MOST_FIRST = 10_000;
const MOST_CHANGED = 100_000;
const MOST_NAME_BYTES = 32 << 20;

/** first: from the list of all keys; changed: from a stream of changes. */
export type Reason = "first" | "changed";

interface Request extends KeyPlace {
  readonly name: string;
  reason: Reason;
}

export class KeyCopier {
  readonly #source: RedisServers;
  readonly #target: ImportTarget;
  /** By name, the longest-waiting first. */
  readonly #waiting = new Map<string, Request>();
  #nameBytes = 0;
  readonly #active = new Map<string, Request>();
  #unknown = 0;
  #stringBytes = 0;
  #isScheduled = false;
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
    if (before === undefined) {
      this.#nameBytes += name.length;
      this.#waiting.set(name, { database, key, name, reason });
    } else if (reason === "changed") {
      // "first" never replaces "changed": only for "changed" does `#copy` delete the cluster's old copy of a key that can
      // no longer be copied.
      before.reason = reason;
    }
    this.#schedule();
  }

  /** Requests the keys in progress again: they may have been read before a change of these databases (null = all). */
  repeatActive(databases: readonly number[] | null): void {
    for (const { database, key } of this.#active.values()) {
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

  /** Like `drained`, but does not wait for later requests. A busy server may never stop making them. */
  async untilPresentCopied(): Promise<void> {
    const present = [...this.#active.values(), ...this.#waiting.values()];
    for (const request of present) {
      await this.#until(
        () => this.#waiting.get(request.name) !== request && this.#active.get(request.name) !== request,
      );
    }
    this.check();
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

  /** All keys that can begin in one turn of the event loop are read together. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      for (const [master, all] of Map.groupBy(this.#takeNext(), ({ key }) => this.#source.likelyMaster(key))) {
        for (const [database, some] of Map.groupBy(all, (request) => request.database)) {
          this.#copyAll(master, database, some).catch(this.#fail);
        }
      }
      for (const resume of this.#resume.splice(0)) resume();
    });
  }

  readonly #fail = (error: unknown): void => {
    this.#failure ??= error;
    this.#schedule();
  };

  #takeNext(): readonly Request[] {
    const window = Math.max(1, Math.min(WINDOW, Math.floor(WINDOW_BYTES / (this.#largest + 1))));
    const next: Request[] = [];
    for (const request of this.#failure === null ? this.#waiting.values() : []) {
      const { name } = request;
      if (this.#active.size >= window || this.#unknown >= MOST_UNKNOWN || this.#stringBytes > WINDOW_BYTES) break;
      if (this.#active.has(name)) continue; // copied again afterwards
      this.#waiting.delete(name);
      this.#nameBytes -= name.length;
      this.#active.set(name, request);
      this.#unknown++;
      next.push(request);
    }
    return next;
  }

  /** Copies the strings together, and each other key on its own. */
  async #copyAll(master: RedisKeys, database: number, requests: readonly Request[]): Promise<void> {
    const found = await master.findStrings(
      database,
      requests.map(({ key }) => key),
    );
    for (const request of requests.filter((_, at) => found[at] === null)) {
      this.#copy(request).then(() => {
        this.#unknown--;
        this.#finish([request]);
      }, this.#fail);
    }
    const strings = found.filter((item) => item !== null);
    const bytes = strings.reduce((sum, { value }) => sum + value.length, 0);
    this.#stringBytes += bytes;
    this.#unknown -= strings.length;
    this.#schedule();
    await this.#write(strings);
    this.#stringBytes -= bytes;
    this.#finish(requests.filter((_, at) => found[at] !== null));
  }

  #finish(requests: readonly Request[]): void {
    for (const { name } of requests) this.#active.delete(name);
    this.#schedule();
  }

  #write(items: readonly SourceKey[]): Promise<void> {
    for (const item of items) this.#largest = Math.max(sizeOf(item), Math.floor(this.#largest * 0.99));
    return this.#target.write(items);
  }

  async #copy({ database, key, reason }: Request): Promise<void> {
    const place = { database, key };
    const found = await this.#source.find(database, key);
    if (found.kind === "left") this.#target.omitted.add(database, key);
    if (found.kind === "value") await this.#write([found.item]);
    else if (found.kind === "refused") this.#target.refuse(found.why, place);
    else if (found.kind === "left" && reason === "first") this.left.add(found.why, place);
    else {
      if (found.kind === "left") this.leftChanges.add(found.why, place);
      await this.#target.remove(place); // an older value must not stay behind
    }
  }
}
