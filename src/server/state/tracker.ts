/**
 * CLIENT TRACKING of one connection: its options, and the invalidations that wait for it. An invalidation follows the replies
 * that were pending when it arose, because one of them can have the old value. If they take long, it also goes ahead of them.
 */
import type { Key } from "../../base/key.js";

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

interface Waiting {
  readonly names: Invalidation;
  readonly afterReply: number;
  readonly bytes: number;
  beats: number;
}

export class Tracker {
  options: TrackingOptions;
  readonly keys = new Set<Key>();
  /** The keys that the open transaction will read. */
  queued: Key[] = [];
  /** CLIENT CACHING has made an exception for the next command or transaction. */
  hasException = false;
  isRedirectBroken = false;
  readonly #replies: ReplyCounts;
  readonly #send: (names: Invalidation) => void;
  #waiting: Waiting[] = [];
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

  invalidate(given: Invalidation): void {
    const bytes = given?.reduce((sum, name) => sum + name.length + NAME_BYTES, 0) ?? 0;
    const afterReply = this.#replies.queuedReplies;
    if (given !== null && (this.options.mode !== "bcast" || this.#bytes + bytes <= MAX_WAITING_BYTES)) {
      this.#waiting.push({ names: given, afterReply, bytes, beats: 0 });
      this.#bytes += bytes;
    } else {
      // It replaces the others, and must not be later than they would have been.
      this.#waiting = [{ names: null, afterReply, bytes: 0, beats: Math.min(1, this.#waiting.length) }];
      this.#bytes = 0;
    }
    this.release();
  }

  /** Sends the invalidations whose replies are written. */
  release(): void {
    const written = this.#replies.queuedReplies - this.#replies.pendingReplies;
    for (let first = this.#waiting[0]; first !== undefined && first.afterReply <= written; first = this.#waiting[0]) {
      this.#waiting.shift();
      this.#bytes -= first.bytes;
      this.#send(first.names);
    }
  }

  onBeat(): void {
    for (const waiting of this.#waiting) if (++waiting.beats === 2) this.#send(waiting.names);
  }
}
