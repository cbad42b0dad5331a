/**
 * The received bytes of a connection that are not consumed yet, as a queue of chunks from the socket. Bytes within one chunk
 * are not copied; bytes that span several chunks are joined once. Memory is allocated for received bytes only, never for
 * an announced length.
 */

const EMPTY: Buffer = Buffer.alloc(0);
/** Small chunks are gathered in a buffer of this size, so a client that sends single bytes does not cost an object each. */
const GATHER_BYTES = 16 * 1024;
const NEWLINE = 10;

export class ChunkQueue {
  /** The first chunk, consumed up to `at`. */
  front: Buffer = EMPTY;
  at = 0;
  #rest: Buffer[] = [];
  #restBytes = 0;
  /** While small chunks are gathered: the buffer of which the last chunk of #rest is a view, and its used length. */
  #gather: Buffer | null = null;
  #gathered = 0;
  /** Bytes from `at` on that are known to contain no newline: a line that arrives in pieces is searched once. */
  #searched = 0;

  /** Bytes not yet consumed. */
  get length(): number {
    return this.front.length - this.at + this.#restBytes;
  }

  push(chunk: Buffer): void {
    if (this.at === this.front.length && this.#rest.length === 0) {
      this.front = chunk;
      this.at = 0;
      return;
    }
    this.#restBytes += chunk.length;
    const gather = this.#gather;
    if (gather !== null && this.#gathered + chunk.length <= gather.length) {
      chunk.copy(gather, this.#gathered);
      this.#gathered += chunk.length;
      this.#rest[this.#rest.length - 1] = gather.subarray(0, this.#gathered);
    } else if (chunk.length < GATHER_BYTES / 4) {
      const fresh = Buffer.allocUnsafeSlow(Math.min(GATHER_BYTES, Math.max(1024, this.#restBytes * 2)));
      chunk.copy(fresh);
      this.#gather = fresh;
      this.#gathered = chunk.length;
      this.#rest.push(fresh.subarray(0, chunk.length));
    } else {
      this.#gather = null;
      this.#rest.push(chunk);
    }
  }

  /** Makes `count` bytes contiguous in `front` from `at` on. False: they have not arrived. */
  ensure(count: number): boolean {
    if (this.front.length - this.at >= count) return true;
    if (this.length < count) return false;
    this.#join(count);
    return true;
  }

  /**
   * Makes the next line contiguous in `front` and returns the offset behind its newline; -1 when `limit` bytes, or all
   * received ones, contain no newline.
   */
  lineEnd(limit: number): number {
    const { front, at } = this;
    const near = Math.min(front.length, at + limit);
    for (let i = at + this.#searched; i < near; i++) {
      if (front[i] === NEWLINE) {
        this.#searched = 0;
        return i + 1;
      }
    }
    return this.#lineEndBeyond(limit);
  }

  #lineEndBeyond(limit: number): number {
    let before = this.front.length - this.at;
    for (const chunk of this.#rest) {
      if (before >= limit) break;
      const from = Math.max(0, this.#searched - before);
      const found = from < chunk.length ? chunk.indexOf(NEWLINE, from) : -1;
      if (found >= 0 && before + found < limit) {
        this.#searched = 0;
        const count = before + found + 1;
        this.#join(count);
        return this.at + count;
      }
      before += chunk.length;
    }
    this.#searched = Math.min(this.length, limit);
    return -1;
  }

  consume(count: number): void {
    this.at += count;
    this.#searched = 0;
    if (this.at === this.front.length && this.#rest.length > 0) this.#advance();
  }

  /** Drops up to `count` bytes and returns the number dropped. */
  discard(count: number): number {
    let left = count;
    while (left > 0 && this.length > 0) {
      const here = Math.min(left, this.front.length - this.at);
      this.consume(here);
      left -= here;
    }
    return count - left;
  }

  /** Releases the memory of a chunk that is consumed completely. */
  release(): void {
    if (this.at === this.front.length && this.#rest.length === 0) {
      this.front = EMPTY;
      this.at = 0;
    }
  }

  #advance(): void {
    this.front = this.#rest.shift() ?? EMPTY;
    this.#restBytes -= this.front.length;
    this.at = 0;
    // A chunk that is being read must not grow.
    if (this.#rest.length === 0) this.#gather = null;
  }

  /** Copies the next `count` bytes into a new first chunk. */
  #join(count: number): void {
    const joined = Buffer.allocUnsafeSlow(count);
    let filled = this.front.copy(joined, 0, this.at);
    let used = 0;
    let last = EMPTY;
    let lastUsed = 0;
    while (filled < count) {
      last = this.#rest[used++] ?? EMPTY;
      lastUsed = Math.min(last.length, count - filled);
      last.copy(joined, filled, 0, lastUsed);
      filled += lastUsed;
      this.#restBytes -= lastUsed;
    }
    if (lastUsed < last.length) this.#rest[--used] = last.subarray(lastUsed);
    this.#rest.splice(0, used);
    if (this.#rest.length <= 1) this.#gather = null;
    this.front = joined;
    this.at = 0;
  }
}
