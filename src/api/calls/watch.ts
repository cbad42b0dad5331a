/** Watches of one key or of a prefix. Each delivers results of strong reads, and reads only when its caller asks. */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { nameOf } from "./keys.ts";
import type { PrefixWatches } from "./prefix-watches.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import { PrefixWatch, type PrefixWatchHost } from "../../services/keys/prefix-watch.ts";
import type { KeyVersion } from "../../services/keys/ranges.ts";
import { isWaitLimit, problemError, shownName } from "../errors.ts";
import { traced } from "./caller.ts";
import type { SharedWaits } from "./shared-waits.ts";
import { abortedBy, unlessAborted } from "./signals.ts";

export interface WatchOptions {
  /** Only keys that begin with these bytes. Default: all keys. */
  readonly prefix?: Bytes | undefined;
  /** Begins with the present values, so that the watch alone keeps a copy right. Default: false. */
  readonly initial?: boolean | undefined;
  /** Ends the watch without an error. */
  readonly signal?: AbortSignal | undefined;
}

export const WATCH_NAMES = { prefix: true, initial: true, signal: true } as const;

/** A key, as a strong read has found it. */
export interface KeyState<Name = Buffer, Value = Buffer> {
  readonly key: Name;
  /** Null: the key is absent. */
  readonly value: Value | null;
  /** 0: the key is absent. */
  readonly version: number;
  /** Expiry time in ms since 1970; undefined = never. */
  readonly expiresAtMs: number | undefined;
}

/** States of watched keys. Leaving the loop ends the watch. So do an error, and closing the node. */
export interface Watch<State = KeyState> extends AsyncIterableIterator<State> {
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

/** The watch of a prefix. */
export interface KeysWatch<State = KeyState> extends Watch<State> {
  /**
   * Resolves when no later change can be missed. With `initial`, the loop has then handled all present values. Always
   * begin the loop first. Rejects if the watch ends before.
   */
  readonly ready: Promise<void>;
}

type Found = Omit<KeyState, "key"> | null;

export interface WatchHost {
  /** Aborted when the node is closed. */
  readonly closed: AbortSignal;
  readonly clock: Clock;
  partsOf(prefix: Key): Omit<PrefixWatchHost, "onReady" | "onFailed">;
  readonly prefixWatches: PrefixWatches;
  complete(found: KeyVersion): Promise<Found> | Found;
  read(key: Key): Promise<Found>;
  readonly waits: SharedWaits;
}

/** The pause before the watch of a key asks again in an outage. */
const RETRY_MS = 250;
const ABSENT = { value: null, version: 0, expiresAtMs: undefined } as const;

function stateOf(key: Key, found: Found): KeyState {
  return { key: nameOf(key), ...(found ?? ABSENT) };
}

/** `next` must settle soon after `ended` is aborted. */
function watchOf(watched: Key, ended: AbortController, next: () => Promise<KeyState>): Watch {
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
  const key = shownName(watched);
  const watch: Watch = {
    [Symbol.asyncIterator]: () => watch,
    next: () => traced({ operation: "watch", key }, () => states.next()),
    return: () => {
      close(); // the generator alone would first wait for the next change
      return states.return(undefined);
    },
    close,
  };
  return watch;
}

/** The same watch with other states. `show` returns undefined to leave one out. If it throws, the watch ends. */
export function mapWatch<State>(inner: Watch, show: (state: KeyState) => State | undefined): Watch<State> {
  const watch: Watch<State> = {
    ...(inner as Watch<never>), // it has no other states than those of `next`
    [Symbol.asyncIterator]: () => watch,
    next: async () => {
      try {
        for (;;) {
          const next = await inner.next();
          if (next.done === true) return next;
          const value = show(next.value);
          if (value !== undefined) return { done: false, value };
        }
      } catch (error) {
        inner.close();
        throw error;
      }
    },
  };
  return watch;
}

export function watchKey(
  host: WatchHost,
  key: Key,
  signal: AbortSignal | undefined,
  inOutage: "waits" | "rejects",
): Watch {
  const next = inOutage === "waits" ? nextDespiteOutages : nextOf;
  const ended = new AbortController();
  let version: number | null = null;
  return watchOf(key, ended, async () => {
    // Only a waiting watch is known to the node, so a forgotten one is garbage. Closing the node ends all waits.
    const step = abortedBy(ended.signal, signal);
    try {
      step.signal.throwIfAborted();
      const state = stateOf(key, await next(host, key, version, step.signal));
      ({ version } = state);
      return state;
    } finally {
      if (step.signal.aborted || host.closed.aborted) ended.abort();
      step.abort();
    }
  });
}

/** The present state, or with a version the next one. */
function nextOf(host: WatchHost, key: Key, version: number | null, signal: AbortSignal): Promise<Found> {
  return version === null ? unlessAborted(signal, () => host.read(key)) : host.waits.wait(key, version, signal);
}

/** Repeats the request after each retryable error. At the limit of waits it rejects, because only the program can end some. */
async function nextDespiteOutages(
  host: WatchHost,
  key: Key,
  version: number | null,
  signal: AbortSignal,
): Promise<Found> {
  for (;;) {
    try {
      return await nextOf(host, key, version, signal);
    } catch (error) {
      if (!(error instanceof PlogError) || !error.retryable || isWaitLimit(error)) throw error;
    }
    await pause(host, signal);
    signal.throwIfAborted();
  }
}

function pause({ clock, closed }: WatchHost, signal: AbortSignal): Promise<void> {
  const ended = abortedBy(closed, signal);
  if (ended.signal.aborted) return Promise.resolve();
  const timer = clock.after(RETRY_MS, () => ended.abort());
  return new Promise((resolve) =>
    ended.signal.addEventListener("abort", () => {
      timer.cancel();
      resolve();
    }),
  );
}

/** Ends watches that their callers have dropped. A caller that waits for a change keeps its watch alive. */
const forgotten = new FinalizationRegistry<AbortController>((ended) => ended.abort());

/** Outside of `watchPrefix`, whose closures all keep the watch alive. */
function unregister(ended: AbortController): () => void {
  return () => forgotten.unregister(ended);
}

export function watchPrefix(
  host: WatchHost,
  prefix: Key,
  initial: boolean,
  signal: AbortSignal | undefined,
): KeysWatch {
  const ended = abortedBy(signal);
  const states = new PrefixStates(host, prefix, { initial }, ended);
  const next = (): Promise<KeyState> => states.next();
  // The registry holds `ended`, and through its reason the stack of the `close` that has aborted it, with the watch.
  if (!ended.signal.aborted) forgotten.register(next, ended, ended);
  ended.signal.addEventListener("abort", unregister(ended));
  return Object.assign(watchOf(prefix, ended, next), { ready: states.ready });
}

/** A PrefixWatch with promises. It ends while its node learns of no changes. */
class PrefixStates {
  readonly ready: Promise<void>;
  readonly #host: WatchHost;
  readonly #watch: PrefixWatch;
  /** The last one is the next. */
  #states: KeyVersion[] = [];
  #failure: PlogError | null = null;
  #wake: (() => void) | null = null;

  constructor(host: WatchHost, prefix: Key, options: { readonly initial: boolean }, ended: AbortController) {
    let onReady = (): void => undefined;
    let onNever: (error: PlogError) => void = onReady;
    this.ready = new Promise((...settle) => ([onReady, onNever] = settle));
    this.ready.catch(() => undefined); // the loop reports it too
    const onFailed = ({ code, message, cause }: ListProblem & { cause?: unknown }): void =>
      stop(cause instanceof PlogError ? cause : problemError(`${code} ${message}`));
    this.#host = host;
    this.#watch = new PrefixWatch({ ...host.partsOf(prefix), onReady, onFailed }, prefix, options);
    const stop = (failure = new PlogError("FAILED", "the watch was closed")): void => {
      this.#failure ??= failure;
      this.#states = [];
      this.#watch.close();
      host.prefixWatches.delete(prefix, this.#watch);
      onNever(failure);
      this.#wake?.();
    };
    ended.signal.addEventListener("abort", () => stop());
    if (ended.signal.aborted) stop();
    else
      host.prefixWatches.add(prefix, this.#watch, (failure) => (failure === undefined ? ended.abort() : stop(failure)));
  }

  async next(): Promise<KeyState> {
    for (;;) {
      if (this.#failure !== null) throw this.#failure;
      const found = this.#states.pop();
      if (found !== undefined) return stateOf(found.key, await this.#host.complete(found));
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#watch.take((states) => {
          this.#states = states.toReversed();
          resolve();
        });
      });
      this.#wake = null;
    }
  }
}
