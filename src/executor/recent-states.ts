/**
 * The states that this node has just committed, with which the next batch begins (C7). The local replica may not have
 * them yet. Any past state is safe; an outdated one only costs an attempt. So states are kept briefly.
 */
import { Generations } from "../base/generations.ts";
import type { Key } from "../base/key.ts";
import type { KeyState } from "../values/content.ts";
import { NO_EXPIRY } from "../values/operation.ts";

/** A generation ends at either limit. Two generations are kept. */
const GENERATION_MS = 50;
const GENERATION_BYTES = 4 * 1024 * 1024;

export class RecentStates {
  readonly #states = new Generations<Key, KeyState>();
  #bytes = 0;
  #sinceTick = 0;

  /** Call it before `get` and `set`. */
  age(tick: number): void {
    const passedMs = tick - this.#sinceTick;
    if (passedMs < GENERATION_MS && this.#bytes < GENERATION_BYTES) return;
    if (passedMs < 2 * GENERATION_MS) this.#states.age();
    else this.#states.clear();
    this.#bytes = 0;
    this.#sinceTick = tick;
  }

  /** Only a strong read decides that a value has expired (P25). */
  get(key: Key, wallMs: () => number): KeyState | undefined {
    const state = this.#states.get(key);
    const expiryMs = state?.content?.expiryMs ?? NO_EXPIRY;
    return expiryMs === NO_EXPIRY || expiryMs > wallMs() ? state : undefined;
  }

  set(key: Key, state: KeyState): void {
    if (this.#bytes < GENERATION_BYTES) this.#states.set(key, state);
    else this.delete(key);
    this.#bytes += key.length + (state.content?.value.length ?? 0);
  }

  delete(key: Key): void {
    this.#states.delete(key);
  }

  onChange(key: Key, stamp: number): void {
    if (this.#states.isEmpty) return;
    const state = this.#states.get(key);
    if (state !== undefined && state.stamp < stamp) this.delete(key);
  }
}
