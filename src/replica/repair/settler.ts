/**
 * After a start, finds out for many keys that their newest entry is chosen (P13, P27). A crash loses the latest flags,
 * and a store of plogdb 0.3.0 has none. The first user of each such key would have to ask the peers, and bulk work
 * would fall back to a seek for each. The settler opens the keys in the order of the disk, and brings the entries that
 * have no outline.
 */
import { isReplicated, type Key } from "../../base/key.ts";
import { hasOutline, isUndecided } from "../../codec/record.ts";
import { decodeEntry, type Entry } from "../../paxos/entry.ts";
import { isLoading, type RecordName } from "../../storage/bulk.ts";
import { DiskOrder } from "../../storage/disk-order.ts";
import { keysIn, readRecords } from "../../storage/read-records.ts";
import type { Cursor } from "../../storage/store.ts";
import type { AntiEntropyHost } from "./host.ts";

const COUNTED_PER_STEP = 8192;
const STEP_KEYS = 512;
const STEP_BYTES = 1 << 20;
const MAX_READS = 4;
/** Without a majority, the instances stay open. */
const MAX_INSTANCES = 512;
const STUCK_TICKS = 2000;
const LOADING_TICKS = 100;

export class Settler {
  readonly #host: AntiEntropyHost;
  /** Fewer undecided keys are left to their users. */
  readonly #manyKeys: number;
  /** Later records belong to writes in flight. */
  readonly #watermark: number;
  #counting: Cursor | null;
  #undecided = 0;
  /** A crash loses only the latest flags, so most keys lie before the first undecided record. */
  #leastLsn = Number.MAX_SAFE_INTEGER;
  #order: DiskOrder | null = null;
  #stepKeys = 0;
  #reads = 0;
  readonly #ready: { readonly key: Key; readonly entries: readonly Entry[] }[] = [];
  #nextTick = 0;
  #freeTick: number;

  constructor(host: AntiEntropyHost, manyKeys: number) {
    this.#host = host;
    this.#manyKeys = manyKeys;
    this.#watermark = host.store.watermark();
    this.#counting = host.store.stats().keys > manyKeys ? host.store.beginIteration() : null;
    this.#freeTick = host.context.tick;
  }

  /** It has work, and gets on with it. */
  get isWorking(): boolean {
    return (this.#counting !== null || this.#order !== null) && this.#host.context.tick < this.#freeTick + STUCK_TICKS;
  }

  /** Called while a majority is in contact. */
  beat(): void {
    const { context, store, pace } = this.#host;
    if ((this.#counting === null && this.#order === null) || this.#host.instances() > MAX_INSTANCES) return;
    if (this.#reads < MAX_READS) this.#freeTick = context.tick;
    if (this.#counting !== null) this.#count(this.#counting);
    if (this.#order === null || context.tick < this.#nextTick) return;
    if (this.#stepKeys === 0 && isLoading(store.stats())) {
      this.#nextTick = context.tick + LOADING_TICKS;
      return;
    }
    this.#stepKeys ||= keysIn(store, STEP_BYTES, STEP_KEYS);
    if (this.#reads < MAX_READS && this.#ready.length < this.#stepKeys && pace.mayList) this.#read(this.#order);
    if (pace.hasPortion) this.#open();
    if (this.#order.done && this.#reads + this.#ready.length === 0) this.#order = null;
  }

  #count(cursor: Cursor): void {
    const { store } = this.#host;
    for (const lsn of store.bulk.listUndecided(cursor, COUNTED_PER_STEP)) {
      if (lsn <= this.#watermark) this.#undecided++;
      this.#leastLsn = Math.min(this.#leastLsn, lsn);
    }
    if (!cursor.done) return;
    this.#counting = null;
    if (this.#undecided > this.#manyKeys)
      this.#order = new DiskOrder(store, store.beginIteration(), { leastLsn: this.#leastLsn });
  }

  #read(order: DiskOrder): void {
    const { store, slots, pace } = this.#host;
    const names: RecordName[] = [];
    order.step(this.#stepKeys, (key, position, header) => {
      if (!isUndecided(header) || !isReplicated(key) || !slots.isOpen(key)) return;
      if (hasOutline(header)) this.#ready.push({ key, entries: [] });
      else names.push({ key, position }, { key, position: position - 1 });
    });
    pace.takeListed(this.#stepKeys / 4); // no message is sent
    this.#reads++;
    readRecords(store, names, Number.POSITIVE_INFINITY, (values) => {
      this.#reads--;
      for (const [at, { key }] of names.entries()) {
        if (at % 2 === 1) continue;
        const entries = values.slice(at, at + 2).flatMap((value) => (value && decodeEntry(value)) ?? []);
        this.#ready.push({ key, entries });
      }
    });
  }

  #open(): void {
    const { pace } = this.#host;
    for (let opened = 0; opened < MAX_INSTANCES / 2 && pace.mayTake; opened++) {
      const next = this.#ready.pop();
      if (next === undefined) return;
      pace.takeKey();
      this.#host.enqueue(next.key, { type: "open", entries: next.entries });
    }
  }
}
