/** Watches of one key or of a prefix. Each delivers results of strong reads, and reads only when its caller asks. */
import type { Clock } from "../../base/clock.js";
import { type Key, userKey } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import type { ChangeFeed } from "../../services/notifications/change-feed.js";
import type { Bytes } from "../../kv/bytes.js";
import { nameOf } from "./keys.js";

export interface WatchOptions {
  /** Only keys that begin with these bytes. Default: all keys. */
  readonly prefix?: Bytes | undefined;
  /** Ends the watch without an error. */
  readonly signal?: AbortSignal | undefined;
}

/** A key, as a strong read has found it. */
export interface KeyState {
  readonly key: Uint8Array;
  /** Null: the key is absent. */
  readonly value: Uint8Array | null;
  /** 0: the key is absent. */
  readonly version: number;
  /** Expiry time in ms since 1970; undefined = never. */
  readonly expiresAtMs: number | undefined;
}

/** States of watched keys. Leaving the loop ends the watch. So do an error, and closing the node. */
export interface Watch extends AsyncIterableIterator<KeyState> {
  /**
   * Ends the watch. A loop that waits for the next change ends without an error.
   *
   * @example
   * ```js
   * const watch = node.watch({ prefix: "job:" });
   * setTimeout(() => watch.close(), 10);
   * for await (const { key } of watch) console.log(Buffer.from(key).toString());
   * ```
   */
  close(): void;
}

type Found = Omit<KeyState, "key"> | null;

export interface WatchHost {
  readonly feed: ChangeFeed;
  readonly clock: Clock;
  /** Aborted when the node is closed. */
  readonly closed: AbortSignal;
  /** Why the node learns of no changes now, or null. */
  whyUninformed(): PlogError | null;
  read(key: Key): Promise<Found>;
  waitForChange(key: Key, version: number, signal: AbortSignal): Promise<Found>;
}

/** A watch of a prefix ends with BUSY when more changed keys, or more bytes of their names, wait for its caller. */
const MAX_UNREAD_KEYS = 100_000;
const MAX_UNREAD_BYTES = 16 << 20;
const CHECK_MS = 500;
const ABSENT = { value: null, version: 0, expiresAtMs: undefined } as const;

function stateOf(key: Key, found: Found): KeyState {
  return { key: nameOf(key), ...(found ?? ABSENT) };
}

/** Aborts the result when one of the signals is aborted. Aborting the result removes its listeners from them. */
export function abortedBy(...signals: readonly (AbortSignal | undefined)[]): AbortController {
  const result = new AbortController();
  for (const signal of signals) {
    if (signal === undefined || result.signal.aborted) continue;
    const abort = (): void => result.abort(signal.reason);
    signal.addEventListener("abort", abort);
    result.signal.addEventListener("abort", () => signal.removeEventListener("abort", abort));
    if (signal.aborted) abort();
  }
  return result;
}

/** `next` must settle soon after `ended` is aborted. */
function watchOf(ended: AbortController, next: () => Promise<KeyState>): Watch {
  const close = (): void => ended.abort();
  const isOpen = (): boolean => !ended.signal.aborted;
  async function* generate(): AsyncGenerator<KeyState, undefined> {
    try {
      while (isOpen()) {
        const state = await next();
        if (isOpen()) yield state;
      }
    } catch (error) {
      if (isOpen()) throw error;
    } finally {
      close();
    }
  }
  const states = generate();
  const watch: Watch = {
    [Symbol.asyncIterator]: () => watch,
    next: () => states.next(),
    return: () => {
      close(); // the generator alone would first wait for the next change
      return states.return(undefined);
    },
    close,
  };
  return watch;
}

export function watchKey(host: WatchHost, key: Key, signal: AbortSignal | undefined): Watch {
  const ended = new AbortController();
  let version: number | null = null;
  return watchOf(ended, async () => {
    // Only a waiting watch is known to the node, so a forgotten one is garbage. Closing the node ends all waits.
    const step = abortedBy(ended.signal, signal);
    try {
      step.signal.throwIfAborted();
      const state = stateOf(
        key,
        await (version === null ? host.read(key) : host.waitForChange(key, version, step.signal)),
      );
      ({ version } = state);
      return state;
    } finally {
      if (step.signal.aborted || host.closed.aborted) ended.abort();
      step.abort();
    }
  });
}

/** Ends watches that their callers have dropped. A caller that waits for a change keeps its watch alive. */
const forgotten = new FinalizationRegistry<ChangedKeys>((changed) => changed.end());

export function watchPrefix(host: WatchHost, prefix: string, signal: AbortSignal | undefined): Watch {
  const ended = abortedBy(host.closed, signal);
  const changed = new ChangedKeys(host, userKey(prefix), ended);
  const next = async (): Promise<KeyState> => {
    for (;;) {
      const key = await changed.take();
      try {
        return stateOf(key, await host.read(key));
      } catch (error) {
        if (!(error instanceof PlogError) || error.code !== "WRONG_TYPE") throw error;
      }
    }
  };
  forgotten.register(next, changed);
  return watchOf(ended, next);
}

/** The keys of a prefix that have changed and were not taken yet, each once, in the order of their first change. */
class ChangedKeys {
  readonly #ended: AbortController;
  readonly #keys = new Set<Key>();
  /** Also visits keys that are added later. A new iterator for each key would skip all taken ones again. */
  readonly #unread = this.#keys.values();
  #bytes = 0;
  #failure: PlogError | null = null;
  #wake: (() => void) | null = null;
  #release: (() => void) | null = null;

  constructor(host: WatchHost, prefix: Key, ended: AbortController) {
    this.#ended = ended;
    this.#failure = ended.signal.aborted ? null : host.whyUninformed();
    if (ended.signal.aborted || this.#failure !== null) return;
    const unfollow = host.feed.follow((key) => {
      if (key.startsWith(prefix)) this.#add(key);
    });
    const check = (): void => {
      const failure = host.whyUninformed();
      if (failure === null) timer = host.clock.after(CHECK_MS, check);
      else this.#stop(failure);
    };
    let timer = host.clock.after(CHECK_MS, check);
    this.#release = () => {
      unfollow();
      timer.cancel();
    };
    ended.signal.addEventListener("abort", () => this.#stop(null));
  }

  end(): void {
    this.#ended.abort();
  }

  async take(): Promise<Key> {
    for (;;) {
      this.#ended.signal.throwIfAborted();
      if (this.#failure !== null) throw this.#failure;
      const key = this.#keys.size === 0 ? undefined : this.#unread.next().value;
      if (key !== undefined) {
        this.#keys.delete(key);
        this.#bytes -= key.length;
        return key;
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = null;
    }
  }

  #add(key: Key): void {
    if (this.#keys.has(key)) return;
    this.#keys.add(key);
    this.#bytes += key.length;
    if (this.#keys.size <= MAX_UNREAD_KEYS && this.#bytes <= MAX_UNREAD_BYTES) this.#wake?.();
    else this.#stop(new PlogError("BUSY", "the watch has ended, because keys changed faster than it was read"));
  }

  #stop(failure: PlogError | null): void {
    this.#failure = failure;
    this.#release?.();
    this.#keys.clear();
    this.#unread.next(); // lets go of the old keys
    this.#wake?.();
  }
}
