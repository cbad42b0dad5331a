/**
 * What keys held after recent runs. A run takes a missed key for that content, and stands if the load finds the same (C8).
 * So a script usually runs only once, although it computes the names of its keys. A wrong guess only costs another run.
 */
import { Generations } from "../base/generations.ts";
import type { Key } from "../base/key.ts";
import type { Content, KeyState } from "../values/content.ts";
import { sameBytes } from "../values/evaluate.ts";
import { NO_EXPIRY } from "../values/operation.ts";
import { garbageOf } from "../values/structures/tree.ts";
import type { RunResult } from "./run.ts";

const MAX_VALUE_BYTES = 2048;
/** Two generations of this size are kept. */
const GENERATION_BYTES = 2 << 20;
const BYTES_PER_KEY = 256;

export class Guesses {
  readonly #contents = new Generations<Key, Content>();
  #bytes = 0;

  /** Never a root with pages: they may be freed, and a run frees only those of a loaded root. */
  get(key: Key, nowMs: number): Content | null {
    const content = this.#contents.get(key);
    if (content === undefined || hasPages(content)) return null;
    return content.expiryMs === NO_EXPIRY || content.expiryMs > nowMs ? content : null;
  }

  /** `states`: what the run began with. A run with more keys than fit leaves no guesses. */
  learn(states: ReadonlyMap<Key, KeyState>, { usedKeys, changes }: RunResult): void {
    if (usedKeys.length > GENERATION_BYTES / BYTES_PER_KEY) {
      this.#contents.clear();
      return;
    }
    for (const key of usedKeys) {
      const change = changes.get(key);
      const content = change === undefined ? states.get(key)?.content : change.next;
      if (content !== undefined) this.#set(key, content);
    }
  }

  #set(key: Key, content: Content | null): void {
    if (content === null || content.value.length > MAX_VALUE_BYTES) {
      this.#contents.delete(key);
      return;
    }
    const { value } = content;
    // A part of a buffer would keep all of it in memory.
    const isWhole = value.byteOffset === 0 && value.length === value.buffer.byteLength;
    this.#contents.set(key, isWhole ? content : { ...content, value: new Uint8Array(value) });
    this.#bytes += BYTES_PER_KEY + key.length + content.value.length;
    if (this.#bytes < GENERATION_BYTES) return;
    this.#contents.age();
    this.#bytes = 0;
  }
}

export function hasPages({ kind, value }: Content): boolean {
  return kind !== "string" && garbageOf(value).length > 0;
}

/** True if each missed key is loaded now, and has the content that the run took it for. */
export function hasGuessedRight({ missedKeys, guesses }: RunResult, states: ReadonlyMap<Key, KeyState>): boolean {
  return missedKeys.every((key, at) => {
    const [guess, found] = [guesses[at] ?? null, states.get(key)?.content];
    if (guess === null || found === null || found === undefined) return guess === found;
    return guess.kind === found.kind && guess.expiryMs === found.expiryMs && sameBytes(guess.value, found.value);
  });
}
