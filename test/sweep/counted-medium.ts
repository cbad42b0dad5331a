/** Stores in memory that count their work, and take the time of an SSD or an HDD. Their caches have no limit. */
import type { Medium, StoreHost } from "../../src/sim/medium.ts";
import type { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import type { MemoryStore, Schedule } from "../../src/sim/store/memory-store.ts";
import type { StoreSink } from "../../src/storage/store.ts";
import { before, type Counts } from "./counts.ts";
import type { Product } from "./product.ts";

export const FLUSH_US = { ssd: 300, hdd: 10_000 } as const;
export type Disk = keyof typeof FLUSH_US;

export class CountedMedium implements Medium {
  readonly newDisk: Medium["newDisk"];
  readonly #product: Product;
  readonly #kind: Disk;
  readonly #counts: Counts;
  readonly #disks: MemoryDisk[] = [];

  constructor(product: Product, kind: Disk, counts: Counts) {
    this.newDisk = product.memoryMedium().newDisk;
    this.#product = product;
    this.#kind = kind;
    this.#counts = counts;
  }

  openStore(disk: MemoryDisk, { nodeId, schedule, after }: StoreHost, sink: StoreSink): MemoryStore {
    const { openMemoryStore, SEEK_US } = this.#product;
    const counts = this.#counts;
    const flush = inTurns(schedule, () => counts.fsyncs++);
    /** What the store has scheduled during `submit`. A batch comes last, behind the reads. */
    let submitted: (() => void)[] | null = null;
    const own: Schedule = (run) => (submitted === null ? schedule(run) : submitted.push(run));
    const arm = this.#kind === "hdd" ? { seek: (run: () => void) => after(SEEK_US, run) } : {};
    const store = openMemoryStore({ disk, nodeId, schedule: own, guardsVotes: true, ...arm }, sink);
    const submit = store.submit.bind(store);
    store.submit = () => {
      const runs: (() => void)[] = (submitted = []);
      const token = submit();
      submitted = null;
      for (const [at, run] of runs.entries()) (token > 0 && at === runs.length - 1 ? flush : schedule)(run);
      return token;
    };
    const stats = store.stats.bind(store);
    store.stats = () => ({ ...stats(), flushUs: FLUSH_US[this.#kind] });
    before(
      store,
      "read",
      (_tag, key, position) => (counts.reads += Number(disk.find(key, position)?.cached === false)),
    );
    before(
      store,
      "put",
      (key, _at, _floor, header, value) => (counts.diskBytes += key.length + header.length + value.length),
    );
    before(store, "load", (keys) => (counts.lookups += keys.length));
    this.#disks.push(disk);
    return store;
  }

  /** Only for the keys of a load. Hidden keys are in constant use, so a real cache keeps them. */
  emptyCaches(prefix: string): void {
    for (const { keys } of this.#disks)
      for (const [key, records] of keys) if (key.includes(prefix)) for (const record of records) record.cached = false;
  }
}

/** As in the engine, one fsync runs at a time, and the batches that arrive meanwhile share the next one. */
function inTurns(schedule: Schedule, onFsync: () => void): Schedule {
  let waiting: (() => void)[] | null = null;
  const begin = (runs: readonly (() => void)[]): void => {
    waiting = [];
    onFsync();
    schedule(() => {
      const next = waiting ?? [];
      waiting = null;
      if (next.length > 0) begin(next);
      for (const run of runs) run();
    });
  };
  return (run) => (waiting === null ? begin([run]) : waiting.push(run));
}
