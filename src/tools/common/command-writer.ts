/** Encodes commands for a Redis port. */

/** A string has one character per byte. */
export type Word = string | Uint8Array;

const BUFFER_BYTES = 64 << 10;
/** A type, a length and two line ends. */
const FRAME_BYTES = 24;
/** Up to this length, a loop copies a text faster than a call of Node.js does. */
const SHORT_TEXT = 48;
const [STAR, DOLLAR, CR, LF] = [0x2a, 0x24, 0x0d, 0x0a];

export class CommandWriter {
  #bytes = Buffer.alloc(0);
  #length = 0;

  get isEmpty(): boolean {
    return this.#length === 0;
  }

  add(words: readonly Word[]): void {
    this.#reserve(FRAME_BYTES);
    this.#head(STAR, words.length);
    for (const word of words) {
      this.#reserve(FRAME_BYTES + word.length);
      this.#head(DOLLAR, word.length);
      this.#line(word);
    }
  }

  /** The commands since the last call. Their bytes are never overwritten. */
  take(): Buffer {
    const taken = this.#bytes.subarray(0, this.#length);
    this.#bytes = this.#bytes.subarray(this.#length);
    this.#length = 0;
    return taken;
  }

  #head(type: number, count: number): void {
    this.#bytes[this.#length++] = type;
    this.#line(String(count));
  }

  #line(word: Word): void {
    const bytes = this.#bytes;
    const at = this.#length;
    if (typeof word !== "string") bytes.set(word, at);
    else if (word.length > SHORT_TEXT) bytes.write(word, at, "latin1");
    else for (let i = 0; i < word.length; i++) bytes[at + i] = word.charCodeAt(i);
    bytes[at + word.length] = CR;
    bytes[at + word.length + 1] = LF;
    this.#length = at + word.length + 2;
  }

  #reserve(count: number): void {
    if (this.#length + count <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafe(2 * this.#length + count + BUFFER_BYTES);
    this.#bytes.copy(grown, 0, 0, this.#length);
    this.#bytes = grown;
  }
}
