/**
 * The scripts that clients can run by SHA-1 (EVALSHA), as an LRU cache. If a script is missing, clients send its text
 * again.
 */
import { createHash } from "node:crypto";

const MAX_SCRIPTS = 4096;
const MAX_BYTES = 16 * 2 ** 20;

export function shaOf(text: Uint8Array): string {
  return createHash("sha1").update(text).digest("hex");
}

export class ScriptCache {
  /** By SHA-1, in the order of their latest use. */
  readonly #texts = new Map<string, Uint8Array>();
  /** For each script that has run: whether all its runs used only their first key. */
  readonly #keepsToKeys = new Map<string, boolean>();
  #bytes = 0;

  get size(): number {
    return this.#texts.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  has(sha: string): boolean {
    return this.#texts.has(sha);
  }

  /** The text; null: unknown. */
  get(sha: string): Uint8Array | null {
    const text = this.#texts.get(sha);
    if (text === undefined) return null;
    this.#texts.delete(sha);
    this.#texts.set(sha, text);
    return text;
  }

  keepsToItsKeys(sha: string): boolean {
    return this.#keepsToKeys.get(sha) === true;
  }

  noteRun(sha: string, { usesOtherKeys }: { readonly usesOtherKeys: boolean }): void {
    if (this.has(sha) && this.#keepsToKeys.get(sha) !== false) this.#keepsToKeys.set(sha, !usesOtherKeys);
  }

  /** Returns the text in a buffer of its own, for the thread. Another text with the same SHA-1 does not replace it. */
  add(sha: string, given: Uint8Array): Uint8Array {
    const known = this.get(sha);
    if (known !== null && Buffer.compare(known, given) === 0) return known;
    const text = new Uint8Array(given);
    if (known !== null) return text;
    this.#texts.set(sha, text);
    this.#bytes += text.length;
    for (const oldest of this.#texts.keys()) {
      if (this.#texts.size <= MAX_SCRIPTS && this.#bytes <= MAX_BYTES) break;
      this.delete(oldest);
    }
    return text;
  }

  delete(sha: string): void {
    this.#bytes -= this.#texts.get(sha)?.length ?? 0;
    this.#keepsToKeys.delete(sha);
    this.#texts.delete(sha);
  }

  clear(): void {
    this.#texts.clear();
    this.#keepsToKeys.clear();
    this.#bytes = 0;
  }
}
