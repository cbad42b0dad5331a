/**
 * CLIENT TRACKING of one connection: its options, and the invalidations that wait for it. If a pending reply can have the old
 * value, an invalidation must follow it. It is also sent at once, unless that reply is the next one and comes soon.
 */
import type { Key } from "../../base/key.ts";

/** With BCAST, more waiting names become one invalidation of everything. Otherwise the tracked keys bound them. */
const MAX_WAITING_BYTES = 256 << 10;
const NAME_BYTES = 16;

export interface TrackingOptions {
  readonly mode: "default" | "bcast" | "optin" | "optout";
  readonly isNoLoop: boolean;
  readonly prefixes: readonly string[];
  /** The connection that gets the invalidations; `node` is null for this one. */
  readonly redirect: { readonly id: number; readonly node: string | null } | null;
}

/** Null: all keys. */
export type Invalidation = readonly string[] | null;

export interface ReplyCounts {
  /** The replies that were queued since the connection began. */
  readonly queuedReplies: number;
  readonly pendingReplies: number;
}

const bytesOf = (names: Invalidation): number => names?.reduce((sum, name) => sum + name.length + NAME_BYTES, 0) ?? 0;

export class Tracker {
  options: TrackingOptions;
  /** Each with the number of the last reply that can have its value. */
  readonly keys = new Map<Key, number>();
  /** The same for BCAST, which remembers no keys. */
  lastRead = 0;
  /** The reply of the last command that may write. */
  lastWrite = 0;
  /** The keys that the open transaction will read. */
  queued: Key[] = [];
  /** CLIENT CACHING has made an exception for the next command or transaction. */
  hasException = false;
  isRedirectBroken = false;
  readonly #replies: ReplyCounts;
  readonly #send: (names: Invalidation) => void;
  /** Pending reads that a write and a further read follow, by key or null for BCAST. Their invalidation is due before that write's reply. */
  readonly #earlier = new Map<Key | null, readonly number[]>();
  /** By the reply that they must follow. */
  readonly #waiting = new Map<number, Invalidation[]>();
  /** None waits for this reply or an earlier one. */
  #released = 0;
  /** Those that wait for the next reply, and were not sent ahead of it. */
  #unsent: Invalidation[] = [];
  #beats = 0;
  #bytes = 0;

  constructor(options: TrackingOptions, replies: ReplyCounts, send: (names: Invalidation) => void) {
    this.options = options;
    this.#replies = replies;
    this.#send = send;
  }

  /** The keys that the present command reads are remembered. */
  get isCaching(): boolean {
    const { mode } = this.options;
    return mode === "default" || mode === (this.hasException ? "optin" : "optout");
  }

  /** The present command reads the key. Null: any key, for BCAST. */
  onRead(key: Key | null): void {
    const [before, written] = [this.#lastReadOf(key), this.#written()];
    if (before > written && before <= this.lastWrite)
      this.#earlier.set(key, [...(this.#earlier.get(key) ?? []).filter((reply) => reply > written), before]);
    if (key === null) this.lastRead = this.#replies.queuedReplies;
    else this.keys.set(key, this.#replies.queuedReplies);
  }

  /** False: it was not tracked. */
  forget(key: Key): boolean {
    this.#earlier.delete(key);
    return this.keys.delete(key);
  }

  /** The pending replies that can have the key's value, and that an invalidation must follow. */
  pendingReadsOf(key: Key): readonly number[] {
    return [...(this.#earlier.get(key) ?? []), this.#lastReadOf(key)].filter((reply) => reply > this.#written());
  }

  #lastReadOf(key: Key | null): number {
    return key === null ? this.lastRead : (this.keys.get(key) ?? 0);
  }

  /** Invalidates what the reads of the key have put into the cache, or will put there. */
  invalidateReads(key: Key | null, names: Invalidation): void {
    for (const reply of this.#earlier.get(key) ?? []) this.#repeatAfter(reply, names);
    this.invalidate(names, this.#lastReadOf(key));
  }

  /** `afterReply`: the last reply that can have an old value. */
  invalidate(names: Invalidation, afterReply: number): void {
    if (afterReply !== this.#written() + 1) this.#send(names);
    else if (this.#unsent.push(names) === 1) this.#beats = 0;
    this.#repeatAfter(afterReply, names);
  }

  #repeatAfter(afterReply: number, names: Invalidation): void {
    if (afterReply <= this.#written()) return;
    if (this.#waiting.size === 0) [this.#released, this.#bytes] = [this.#written(), 0];
    this.#bytes += bytesOf(names);
    const isTooMuch = this.options.mode === "bcast" && this.#bytes > MAX_WAITING_BYTES;
    const waiting = this.#waiting.get(afterReply);
    if (waiting === undefined || isTooMuch) {
      for (const replaced of waiting ?? []) this.#bytes -= bytesOf(replaced);
      if (isTooMuch) this.#bytes -= bytesOf(names);
      this.#waiting.set(afterReply, [isTooMuch ? null : names]);
    } else if (waiting[0] === null) this.#bytes -= bytesOf(names);
    else waiting.push(names);
  }

  /** Sends ahead what waits for the next reply. */
  hurry(): void {
    if (this.#unsent.length > 0) for (const names of this.#unsent.splice(0)) this.#send(names);
  }

  onBeat(): void {
    if (++this.#beats > 1) this.hurry();
  }

  #written(): number {
    return this.#replies.queuedReplies - this.#replies.pendingReplies;
  }

  /** Sends the invalidations whose replies are written. */
  release(): void {
    while (this.#waiting.size > 0 && this.#released < this.#written()) {
      const due = this.#waiting.get(++this.#released) ?? [];
      this.#waiting.delete(this.#released);
      this.#unsent = [];
      for (const names of due) {
        this.#bytes -= bytesOf(names);
        this.#send(names);
      }
    }
  }
}
