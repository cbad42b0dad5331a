/** Runs jobs on a store. Every write is a durable put, and without a cache every read comes from the disk. */
import { randomBytes } from "node:crypto";
import { setImmediate, setTimeout } from "node:timers/promises";
import type { KvStore } from "../../../kv/kv-store.ts";
import { Random } from "../../../base/random.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { type Control, OVERTIME, type TimedJob } from "./jobs.ts";
import { Recorder } from "./recorder.ts";
import type { Job, Timings } from "./results.ts";

/** About what key and header add to a value on the disk. */
export const RECORD_BYTES = 100;
/** Operations in flight while a store is prepared, or at a fixed rate. Further ones wait, and their wait counts. */
const MAX_OPEN = 2048;
const MAX_OPEN_BYTES = 8 << 20;
/** Node's timers can be this late on an idle machine. That delay is not the disk's. */
const TIMER_MS = 2;
/** Merge has finished if it reads nothing for this time. */
const MERGE_IDLE_MS = 500;
const YIELD_EVERY = 1024;
/** Values are pieces of this many random bytes, so that a disk cannot compress them. */
const POOL_BYTES = 4 << 20;

/** The records of one job. */
export class EngineLoad {
  /** Jobs use the keys below this number. */
  #keys: number;
  readonly #store: KvStore;
  readonly #bytes: number;
  readonly #window: number;
  readonly #pool: Buffer;
  readonly #random: Random;

  constructor(store: KvStore, { bytes, regionBytes }: Job, seed: number) {
    this.#keys = Math.max(1, Math.floor(regionBytes / (bytes + RECORD_BYTES)));
    this.#store = store;
    this.#bytes = bytes;
    this.#window = Math.min(MAX_OPEN, Math.ceil(MAX_OPEN_BYTES / bytes));
    this.#pool = randomBytes(POOL_BYTES + bytes);
    this.#random = new Random(seed);
  }

  /** The share of live data in the usable space. */
  fullness(): number {
    const { liveBytes, usableBytes } = this.#store.stats().space;
    return liveBytes / usableBytes;
  }

  /** Writes each key once. */
  async fill(control: Control): Promise<void> {
    let next = 0;
    await this.#putUntil(
      () => next / this.#keys,
      () => next++ % this.#keys,
      control,
    );
  }

  /** Adds keys until the store is this full. */
  async fillTo(share: number, control: Control): Promise<void> {
    this.#keys = 0;
    await this.#putUntil(
      () => this.fullness() / share,
      () => this.#keys++,
      control,
    );
  }

  /** Overwrites random keys until merge has emptied this share of the extents. */
  async age(share: number, control: Control): Promise<void> {
    const { merge, space } = this.#store.stats();
    const done = (): number => (this.#store.stats().merge.extents - merge.extents) / (share * space.totalExtents);
    await this.#putUntil(done, () => this.#random.below(this.#keys), control);
  }

  /** Lets merge finish its work and pauses it. Then overwrites just enough that it has work again. */
  async rewindMerge(control: Control): Promise<void> {
    const store = this.#store;
    const hasPlenty = (): boolean => store.stats().space.level === "plenty";
    for (let read = -1; !hasPlenty() && read < store.stats().merge.bytesRead && !control.isStopped();) {
      read = store.stats().merge.bytesRead;
      await setTimeout(MERGE_IDLE_MS);
    }
    store.pauseMerge();
    await this.#putUntil(
      () => Number(!hasPlenty()),
      () => this.#random.below(this.#keys),
      control,
    );
  }

  async run(job: TimedJob, control: Control): Promise<Timings> {
    const recorder = new Recorder(job.readShare === 1 ? "read" : "write", job.seconds);
    const start = performance.now();
    const errors: unknown[] = [];
    const isOver = (): boolean => {
      const share = (performance.now() - start) / 1000 / job.seconds;
      control.onProgress(share);
      return share >= (job.rate > 0 ? OVERTIME : 1) || errors.length > 0 || control.isStopped();
    };
    let turn = 0;
    const operate = async (begun: number): Promise<void> => {
      const isRead = this.#random.chance(job.readShare);
      const key = this.#pick(job.order, turn++);
      try {
        await (isRead ? this.#get(key) : this.#put(key));
        const now = performance.now();
        recorder.record(isRead ? "read" : "write", (now - start) / 1000, (now - begun) * 1e6);
      } catch (error) {
        errors.push(error);
      }
    };
    const caller = async (): Promise<void> => {
      for (let count = 1; !isOver(); count++) {
        await operate(performance.now());
        if (count % YIELD_EVERY === 0) await setImmediate(); // answers from memory would keep signals waiting
      }
    };
    if (job.rate > 0) await this.#openLoop(job, start, operate, isOver);
    else await Promise.all(Array.from({ length: job.callers }, caller));
    if (errors.length > 0) throw errors[0];
    return recorder.finish(job.rate);
  }

  /** Starts each operation when it is due, whether earlier ones have ended or not. */
  async #openLoop(
    { rate, seconds }: TimedJob,
    start: number,
    operate: (begun: number) => Promise<void>,
    isOver: () => boolean,
  ): Promise<void> {
    let open = 0;
    const onDone = (): number => open--;
    for (let next = 0; next < rate * seconds && !isOver();) {
      const [now, due] = [performance.now(), start + (next * 1000) / rate];
      if (now < due || open >= this.#window) await setTimeout(1);
      else {
        next++;
        open++;
        void operate(Math.min(now, due + TIMER_MS)).then(onDone);
      }
    }
    while (open > 0) await setTimeout(1);
  }

  async #putUntil(done: () => number, key: () => number, control: Control): Promise<void> {
    const length = Math.min(this.#window, Math.ceil(this.#store.maxBatchBytes / (this.#bytes + RECORD_BYTES)));
    while (done() < 1 && !control.isStopped()) {
      await Promise.all(Array.from({ length }, () => this.#put(key())));
      control.onProgress(done());
    }
  }

  /** For Zipf's distribution, inverts the integral of x^-order from 1/2 to keys + 1/2. */
  #pick(order: Job["order"], turn: number): number {
    if (order === "sequential") return turn % this.#keys;
    if (order === 0) return this.#random.below(this.#keys);
    const [power, uniform] = [1 - order, this.#random.next32() / 2 ** 32];
    const rank = ((1 - uniform) * 0.5 ** power + uniform * (this.#keys + 0.5) ** power) ** (1 / power);
    return Math.round(rank) % this.#keys;
  }

  #name(key: number): string {
    return `${this.#bytes}:${String(key).padStart(11, "0")}`;
  }

  #put(key: number): Promise<void> {
    const at = this.#random.below(POOL_BYTES);
    return this.#store.put(this.#name(key), this.#pool.subarray(at, at + this.#bytes));
  }

  async #get(key: number): Promise<void> {
    const value = await this.#store.get(this.#name(key));
    if (value?.length !== this.#bytes) throw new CommandError(EXIT.data, "a read returned a wrong value");
  }
}
