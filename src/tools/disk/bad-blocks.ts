/** The addresses of the blocks of one file or device that have failed. */
import { counted } from "../common/output.ts";
import type { BadRange } from "./measure/results.ts";

/** From so many entries on, a block joins its neighbour if both have the same cause. */
const MOST_SINGLE = 256;
/** Beyond that, blocks are only counted. */
const MOST_ENTRIES = 10_000;

export class BadBlocks {
  total = 0;
  readonly #entries: BadRange[] = [];
  /** Those without an entry. */
  #rest: BadRange | null = null;

  add(offset: number, bytes: number, cause: string): void {
    this.#addRange({ offset, bytes, blocks: 1, cause });
  }

  addAll(other: BadBlocks): void {
    for (const range of other.#entries) this.#addRange(range);
    if (other.#rest !== null) this.#addToRest(other.#rest);
  }

  /** In the order of their offsets. A block that has failed again in the same way appears once. */
  ranges(): BadRange[] {
    const unique = new Map(this.#entries.map((one) => [`${one.offset} ${one.bytes} ${one.cause}`, one]));
    const sorted = [...unique.values()].sort((a, b) => a.offset - b.offset);
    return this.#rest === null ? sorted : [...sorted, this.#rest];
  }

  #addRange(range: BadRange): void {
    const { length } = this.#entries;
    const last = this.#entries.at(-1);
    const follows = last?.cause === range.cause && last.offset + last.bytes === range.offset;
    if (length >= MOST_SINGLE && follows)
      this.#entries[length - 1] = { ...last, bytes: last.bytes + range.bytes, blocks: last.blocks + range.blocks };
    else if (length < MOST_ENTRIES) this.#entries.push(range);
    else {
      this.#addToRest(range);
      return;
    }
    this.total += range.blocks;
  }

  #addToRest({ offset, bytes, blocks }: BadRange): void {
    const rest = this.#rest ?? { offset, bytes, blocks: 0 };
    const from = Math.min(rest.offset, offset);
    const to = Math.max(rest.offset + rest.bytes, offset + bytes);
    this.#rest = { offset: from, bytes: to - from, blocks: rest.blocks + blocks, cause: "too many to list" };
    this.total += blocks;
  }
}

export function describeBad({ offset, bytes, blocks, cause }: BadRange): string {
  return blocks === 1
    ? `block at byte ${offset}, length ${bytes}: ${cause}`
    : `${counted(blocks, "block")} from byte ${offset} to ${offset + bytes}: ${cause}`;
}
