/** A disk in memory with a write cache and a power switch. On request it breaks its promises in one way. */
import { Random } from "../../../base/random.ts";
import { BLOCK_BYTES, type Disk, SECTOR_BYTES } from "./blocks.ts";

export const DEFECTS = ["lost", "torn", "reordered", "misplaced", "stale", "ignores-flushes"] as const;
export type Defect = (typeof DEFECTS)[number];

/** The disk remembers at least this many flushed writes, so that a defect can undo them. */
const HISTORY = 1024;

interface Change {
  readonly offset: number;
  readonly before: Buffer;
}

export class VolatileDisk implements Disk {
  readonly #bytes: Buffer;
  readonly #random: Random;
  readonly #defect: Defect | undefined;
  /** Writes since the last flush, each within one block, the oldest first. */
  #cached: Change[] = [];
  #flushed: Change[] = [];
  /** For the defect "stale": the first content of each place. */
  readonly #first = new Map<number, Buffer>();
  /** While the power is off: how many of the cached writes came before the cut. */
  #cutAt: number | null = null;

  constructor(bytes: number, seed: number, defect?: Defect) {
    this.#bytes = Buffer.alloc(bytes);
    this.#random = new Random(seed);
    this.#defect = defect;
  }

  read(offset: number, into: Buffer): void {
    this.#bytes.subarray(offset).copy(into);
  }

  write(start: number, data: Buffer): void {
    for (let at = 0; at < data.length; at += BLOCK_BYTES) {
      const [offset, part] = [start + at, data.subarray(at, at + BLOCK_BYTES)];
      this.#cached.push({ offset, before: Buffer.from(this.#bytes.subarray(offset, offset + part.length)) });
      if (this.#defect === "stale" && !this.#first.has(offset)) this.#first.set(offset, Buffer.from(part));
    }
    data.copy(this.#bytes, start);
  }

  flush(): void {
    if (this.#cutAt !== null) return;
    if (this.#defect !== undefined) this.#flushed = this.#flushed.concat(this.#cached).slice(-HISTORY);
    this.#cached = [];
  }

  /** Nothing that follows is kept. The disk still answers, so that its file system can be unmounted. */
  cutPower(): void {
    this.#cutAt = this.#cached.length;
  }

  /** Of the writes that were not flushed at the cut, none survive, or random blocks, or random sectors. */
  restorePower(): void {
    this.#undo(this.#cached.splice(this.#cutAt ?? this.#cached.length));
    const isWiped = this.#defect === "ignores-flushes" || this.#random.below(3) === 0;
    const unit = this.#random.chance(0.5) ? SECTOR_BYTES : BLOCK_BYTES;
    for (const { offset, before } of this.#cached.toReversed()) {
      for (let at = 0; at < before.length; at += unit) {
        if (isWiped || this.#random.chance(0.5)) before.copy(this.#bytes, offset + at, at, at + unit);
      }
    }
    if (this.#defect !== undefined) this.#misbehave(this.#defect);
    this.#cached = [];
    this.#flushed = [];
    this.#cutAt = null;
  }

  #undo(changes: readonly Change[]): void {
    for (const { offset, before } of changes.toReversed()) before.copy(this.#bytes, offset);
  }

  #misbehave(defect: Defect): void {
    const age = (defect === "lost" ? HISTORY / 2 : HISTORY / 32) + this.#random.below(HISTORY / 8);
    const victim = this.#flushed.at(-age);
    if (victim === undefined) return;
    const { offset, before } = victim;
    switch (defect) {
      case "ignores-flushes":
        this.#undo(this.#flushed.slice(-age));
        break;
      case "lost":
        this.#undo([victim]);
        break;
      case "reordered":
        this.#undo(this.#flushed.slice(-age, -1).filter((_, i) => i === 0 || this.#random.chance(0.5)));
        break;
      case "torn":
        before.copy(this.#bytes, offset, 0, SECTOR_BYTES * (1 + this.#random.below(BLOCK_BYTES / SECTOR_BYTES - 1)));
        break;
      case "misplaced":
        this.#bytes.copy(this.#bytes, this.#flushed.at(-age - 1)?.offset ?? 0, offset, offset + before.length);
        this.#undo([victim]);
        break;
      case "stale":
        this.#first.get(offset)?.copy(this.#bytes, offset);
    }
  }
}
