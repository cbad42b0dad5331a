/**
 * The arm of a disk in memory. It makes one access at a time, and each takes a seek. An access also serves the waiting
 * reads that lie close behind, as in the engine (D30). The LSN of a record stands for its place, so a few thousand
 * records behave like a large disk.
 */
const GAP = 32;
const SPAN = 256;

interface Access {
  readonly place: number;
  readonly done: () => void;
}

export class MemoryArm {
  readonly #seek: (run: () => void) => void;
  #waiting: Access[] = [];
  #head = 0;
  #isMoving = false;
  seeks = 0;

  /** `seek` calls `run` after the time of one access. */
  constructor(seek: (run: () => void) => void) {
    this.#seek = seek;
  }

  read(place: number, done: () => void): void {
    this.#waiting.push({ place, done });
    this.#move();
  }

  /** The process has died. */
  clear(): void {
    this.#waiting = [];
  }

  #move(): void {
    if (this.#isMoving || this.#waiting.length === 0) return;
    this.#isMoving = true;
    this.#seek(() => {
      this.seeks++;
      for (const { done } of this.#takeSpan()) done();
      this.#isMoving = false;
      this.#move();
    });
  }

  #takeSpan(): Access[] {
    const waiting = this.#waiting.sort((a, b) => a.place - b.place);
    const ahead = waiting.findIndex(({ place }) => place > this.#head);
    const from = Math.max(0, ahead);
    const first = (this.#head = waiting[from]?.place ?? 0);
    let count = 0;
    for (const { place } of waiting.slice(from)) {
      if (place > this.#head + GAP || place >= first + SPAN) break;
      this.#head = place;
      count++;
    }
    return waiting.splice(from, count);
  }
}
