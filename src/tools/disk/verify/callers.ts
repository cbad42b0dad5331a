/** The threads that make the system calls of one stream of a verifying job, and the queue before them. */
import { loadAddon } from "../../../storage/native/addon.ts";
import { SECTOR_CALLS, type SectorThreads } from "../../../storage/native/disk-tools.ts";
import type { Content, Version } from "./sectors.ts";
import type { Block } from "./sequence.ts";

/** The columns of the addon's rows. */
const ROW = {
  number: 0,
  error: 1,
  latencyNs: 2,
  ageNs: 3,
  depth: 4,
  isDamaged: 5,
  run: 6,
  pass: 7,
  length: 8,
} as const;

export interface Ended {
  /** An errno, or 0. */
  readonly error: number;
  readonly latencyNs: number;
  /** Its end, on the clock of `performance.now`. */
  readonly atMs: number;
  /** The calls in flight when it began, with itself. */
  readonly depth: number;
  /** Of a read: the version of an intact block, or else all bytes that were read. */
  readonly reading: Version | Buffer;
}

export interface Call {
  readonly kind: (typeof SECTOR_CALLS)[number];
  readonly fd: number;
  readonly block: Block;
  /** Of a write. */
  readonly version?: Version;
  readonly onEnd: (ended: Ended) => void;
}

export class Callers {
  /** What the functions `onEnd` have thrown. */
  readonly errors: unknown[] = [];
  readonly #threads: SectorThreads;
  /** By their numbers, in their order. */
  readonly #pending = new Map<number, Call>();
  #wake = (): void => undefined;

  constructor({ pattern, hasHeaders }: Content, mostBytes: number, threads: number) {
    this.#threads = new (loadAddon().SectorThreads)(
      pattern?.bytes ?? Buffer.alloc(0),
      pattern?.offsets ?? [],
      hasHeaders,
      mostBytes,
      threads,
      (rows, damaged) => this.#onEnds(rows, damaged),
    );
  }

  /** The calls that were added and have not ended. */
  get pending(): number {
    return this.#pending.size;
  }

  add(call: Call): void {
    const { kind, fd, block, version } = call;
    const number = this.#threads.add(
      SECTOR_CALLS.indexOf(kind),
      fd,
      block.offset,
      block.bytes,
      version?.run ?? 0,
      version?.pass ?? 0,
    );
    this.#pending.set(number, call);
  }

  /** Drops the calls that have not begun, and returns their blocks. */
  withdraw(): Block[] {
    const dropped = [...this.#pending].slice(this.#pending.size - this.#threads.withdraw());
    for (const [number] of dropped) this.#pending.delete(number);
    return dropped.map(([, { block }]) => block);
  }

  /** Waits until calls have ended, or for `ms`. After an error or a damaged block, the queue rests until this is called. */
  async wait(ms = Infinity): Promise<void> {
    this.#threads.resume();
    const timer = ms < Infinity ? setTimeout(() => this.#wake(), ms) : undefined;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    clearTimeout(timer);
  }

  close(): void {
    this.#threads.close();
  }

  #onEnds(rows: Float64Array, damaged: Buffer[]): void {
    const now = performance.now();
    for (let row = 0; row < rows.length; row += ROW.length) {
      const number = rows[row + ROW.number] ?? 0;
      const call = this.#pending.get(number);
      const data = rows[row + ROW.isDamaged] === 1 ? damaged.shift() : undefined;
      this.#pending.delete(number);
      try {
        call?.onEnd({
          error: rows[row + ROW.error] ?? 0,
          latencyNs: rows[row + ROW.latencyNs] ?? 0,
          atMs: now - (rows[row + ROW.ageNs] ?? 0) / 1e6,
          depth: rows[row + ROW.depth] ?? 1,
          reading: data ?? { run: rows[row + ROW.run] ?? 0, pass: rows[row + ROW.pass] ?? 0 },
        });
      } catch (error) {
        this.errors.push(error);
      }
    }
    this.#wake();
  }
}
