/**
 * The scripts that clients can run by SHA-1 (EVALSHA). Those of SCRIPT LOAD stay until SCRIPT FLUSH. Those that only EVAL has
 * brought have a space of their own, from which the least recently used one is evicted.
 */
import { hash } from "node:crypto";

export const MAX_LOADED_BYTES = 256 * 2 ** 20;
const MAX_EVALUATED_BYTES = 32 * 2 ** 20;
/** Memory of a script besides its text. */
const ENTRY_BYTES = 320;

export function shaOf(text: Uint8Array): string {
  return hash("sha1", text);
}

export interface CachedScript {
  readonly sha: string;
  readonly text: Uint8Array;
  readonly isLoaded: boolean;
  /** The other nodes have been sent it. */
  isShared: boolean;
}

class Scripts {
  /** By SHA-1, oldest first. */
  readonly all = new Map<string, CachedScript>();
  textBytes = 0;

  get memoryBytes(): number {
    return this.textBytes + this.all.size * ENTRY_BYTES;
  }

  add(script: CachedScript): void {
    this.all.set(script.sha, script);
    this.textBytes += script.text.length;
  }

  take(sha: string): CachedScript | undefined {
    const script = this.all.get(sha);
    this.textBytes -= script?.text.length ?? 0;
    this.all.delete(sha);
    return script;
  }
}

export class ScriptCache {
  #loaded = new Scripts();
  #evaluated = new Scripts();

  get size(): number {
    return this.#loaded.all.size + this.#evaluated.all.size;
  }

  get bytes(): number {
    return this.#loaded.textBytes + this.#evaluated.textBytes;
  }

  /** SCRIPT LOAD takes no new script. */
  get isFull(): boolean {
    return this.#loaded.memoryBytes >= MAX_LOADED_BYTES;
  }

  get shas(): string[] {
    return [...this.#loaded.all.keys(), ...this.#evaluated.all.keys()];
  }

  /** Does not count as a use. */
  find(sha: string): CachedScript | undefined {
    return this.#loaded.all.get(sha) ?? this.#evaluated.all.get(sha);
  }

  /** The text; null: unknown. */
  get(sha: string): Uint8Array | null {
    const script = this.#loaded.all.get(sha) ?? this.#evaluated.take(sha);
    if (script?.isLoaded === false) this.#evaluated.add(script);
    return script?.text ?? null;
  }

  /** Returns the text in a buffer of its own, for the thread. Another text with the same SHA-1 does not replace it. */
  add({ sha, text: given, isLoaded, isShared }: CachedScript): Uint8Array {
    const known = this.get(sha);
    if (known !== null && Buffer.compare(known, given) !== 0) return new Uint8Array(given);
    const text = known ?? new Uint8Array(given);
    if (isLoaded && !this.isFull && !this.#loaded.all.has(sha)) {
      this.#evaluated.take(sha);
      this.#loaded.add({ sha, text, isLoaded, isShared });
    } else if (known === null) {
      this.#evaluated.add({ sha, text, isLoaded: false, isShared });
      for (const oldest of this.#evaluated.all.keys()) {
        if (this.#evaluated.memoryBytes <= MAX_EVALUATED_BYTES) break;
        this.#evaluated.take(oldest);
      }
    }
    return text;
  }

  delete(sha: string): void {
    this.#loaded.take(sha);
    this.#evaluated.take(sha);
  }

  clear(): void {
    this.#loaded = new Scripts();
    this.#evaluated = new Scripts();
  }
}
