/** Sends the entries that the receiving side of a move asks for: from the cache, from a read-ahead, or from the disk. */
import { SLOTS, slotOfName } from "../../base/hash-slot.ts";
import { rangeOfSlot } from "../../map/cluster-map.ts";
import { plannedMoves } from "../../map/move-plan.ts";
import { type BulkValues, needsSeeks, type RecordName } from "../../storage/bulk.ts";
import { addEntry, completePage, draftPage, type PageDraft } from "../common/page-reader.ts";
import type { EntriesQuery, HeldKey, Member } from "./exchange.ts";
import { UNUSABLE_HASH } from "./parts.ts";
import { isWorthItsWalk, ReadAhead } from "./read-ahead.ts";
import type { SourceHost } from "./source-host.ts";

/** Estimated speed of an answer. While an answer is on its way, a repeated query gets no second one. */
const BYTES_PER_TICK = 16 << 10;
/** A read-ahead begins when this many entries outside it were needed from the disk. */
const MANY_SEEKS = 32;
/** Further queries are dropped while this many are open. Their senders repeat them. */
const MAX_OPEN = 256;
const UNUSED_TICKS = 60_000;
/** A query that waits for a read-ahead is dropped if it is not repeated for this long. Its sender has moved on. */
const STALE_TICKS = 10_000;
const ANSWERS_PER_BEAT = 4;

interface Asked {
  readonly from: Member;
  readonly query: EntriesQuery;
}

export class EntrySource {
  readonly #host: SourceHost;
  /** The open queries, by sender and number: when the answer will have arrived. */
  readonly #open = new Map<string, { untilTick: number }>();
  /** Those that wait for the read-ahead. */
  readonly #waiting = new Map<string, Asked & { readonly tick: number }>();
  #ahead: ReadAhead | null = null;
  #seeks = 0;
  #usedTick = 0;

  constructor(host: SourceHost) {
    this.#host = host;
  }

  get isReadingAhead(): boolean {
    return this.#ahead?.isReading === true || this.#waiting.size > 0;
  }

  onQuery(from: Member, query: EntriesQuery, hasWaited = false): void {
    const { tick, send } = this.#host;
    const name = `${from.group} ${from.replica} ${query.query}`;
    for (const [other, { untilTick }] of this.#open) if (tick() >= untilTick) this.#open.delete(other);
    for (const [other, asked] of this.#waiting) if (tick() > asked.tick + STALE_TICKS) this.#waiting.delete(other);
    this.#waiting.delete(name);
    this.#usedTick = tick();
    if (this.#open.has(name) || this.#open.size + this.#waiting.size >= MAX_OPEN) return;
    const page = this.#draft(from, query);
    const isUrgent = page.onDisk.some(({ key }) => this.#isAwaited(from, slotOfName(key)));
    if (!isUrgent && !hasWaited && this.#readsAhead({ from, query }, page.onDisk)) {
      this.#waiting.set(name, { from, query, tick: tick() });
      return;
    }
    const open = { untilTick: Number.POSITIVE_INFINITY };
    this.#open.set(name, open);
    completePage(page, isUrgent ? { read: this.#readAtOnce.bind(this) } : this.#host.store.bulk, () => {
      if (this.#open.get(name) !== open) return;
      const isSent = send(from, { type: "entries", query: query.query, entries: page.entries });
      open.untilTick = isSent ? tick() + page.bytes / BYTES_PER_TICK : 0;
    });
  }

  #draft(from: Member, { keys }: EntriesQuery): PageDraft {
    const { held, group, store } = this.#host;
    const wanted = from.group === group ? "chosen" : "newest";
    const names = keys.map(({ key }) => key);
    const page = draftPage(store, names, (key, records) => {
      const state = held.stateOf(key, records, wanted);
      return state?.hash === UNUSABLE_HASH ? null : state;
    });
    page.onDisk = page.onDisk.filter((name) => !addEntry(page, name, this.#ahead?.find(name.key) ?? null));
    return page;
  }

  /** True if clients wait for the copy of this slot. */
  #isAwaited(from: Member, slot: number): boolean {
    const map = this.#host.map();
    return from.group !== this.#host.group && (map === null || rangeOfSlot(map, slot)?.stage !== "copy");
  }

  /** True if the answer has to wait for a read-ahead, which this may begin. */
  #readsAhead({ from, query: { keys } }: Asked, onDisk: readonly HeldKey[]): boolean {
    const { store, group } = this.#host;
    if (onDisk.length === 0) return false;
    if (this.#ahead?.isReading === true) return true;
    const slots = onDisk.map(({ key }) => slotOfName(key));
    // The other keys have changed since, or their slot alone does not fit. Another pass would not help them.
    const uncovered = slots.filter((slot) => this.#ahead?.covers(slot) !== true);
    this.#seeks += uncovered.length;
    if (this.#seeks < MANY_SEEKS) return false;
    this.#seeks = 0;
    if (!needsSeeks(store.stats()) || !isWorthItsWalk(store)) return false;
    const isWanted = new Uint8Array(SLOTS).fill(from.group === group ? 1 : 0);
    const map = this.#host.map();
    const moving = map === null ? [] : [...plannedMoves(map), ...map.ranges.filter(({ stage }) => stage === "copy")];
    for (const { first, last } of moving) isWanted.fill(1, first, last + 1);
    // Other replicas may still need the beginning of the range.
    const slot = Math.min(...keys.map(({ key }) => slotOfName(key)));
    const { first } = map === null || from.group === group ? { first: slot } : rangeOfSlot(map, slot);
    const tried = this.#ahead?.first ?? -1;
    this.#ahead = new ReadAhead(store, tried < first ? first : slot, isWanted);
    return true;
  }

  /** Outside the budget of background reads. */
  #readAtOnce(records: readonly RecordName[], done: (values: BulkValues) => void): void {
    const { reads, schedule } = this.#host;
    const values: (Uint8Array | null)[] = [];
    let left = records.length;
    for (const [at, { key, position }] of records.entries()) {
      reads.read(key, position, (value) => {
        values[at] = value;
        if (--left === 0) done(values);
      });
    }
    schedule();
  }

  /** `walk` runs a step if the budget allows one. */
  beat(walk: (step: (keys: number) => void) => void): void {
    const ahead = this.#ahead;
    if (ahead === null) return;
    if (this.#host.tick() > this.#usedTick + UNUSED_TICKS) this.clear();
    else if (ahead.isReading) walk((keys) => ahead.step(keys));
    else {
      const waiting = [...this.#waiting.values()].slice(0, ANSWERS_PER_BEAT);
      for (const { from, query } of waiting) this.onQuery(from, query, true);
    }
  }

  clear(): void {
    this.#open.clear();
    this.#waiting.clear();
    this.#ahead = null;
  }
}
