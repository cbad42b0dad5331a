/**
 * The sending side of a move: it lists what this replica holds of some slots, and sends entries. It answers replicas of
 * the group to which the slots move, and replicas of its own group that have not imported the slots yet.
 */
import type { Key } from "../../base/key.js";
import { rangeOfSlot, type SlotInterval, type ClusterMap } from "../../map/cluster-map.js";
import { decodeEntry } from "../../paxos/entry.js";
import type { LoadedKey } from "../../storage/store.js";
import type { OpenSlots } from "../gate/open-slots.js";
import type { SlotNotes } from "../gate/slot-notes.js";
import type { EntriesQuery, HorizonsQuery, KeyEntry, KeysQuery, Member, MoveMessage, PagePlace } from "./exchange.js";
import type { HeldKeys } from "./held-keys.js";
import { UNUSABLE_HASH, type Wanted } from "./parts.js";
import type { KeyPage, SlotIndex } from "./slot-index.js";
import type { ValueReads } from "./value-reads.js";

const KEYS_PER_PAGE = 500;
/**
 * Limit for the keys in a page of chosen entries. To look up a chosen entry, the store copies the cached value of the
 * key.
 */
const CHOSEN_PER_PAGE = 500;
/** An answer with entries is not much larger than this, except for one large entry. */
const ENTRY_BYTES = 1 << 20;
/** Estimated speed of an answer. While an answer is on its way, a repeated query gets no second one. */
const BYTES_PER_TICK = 16 << 10;

export interface SourceHost {
  readonly group: number;
  readonly open: OpenSlots;
  readonly index: SlotIndex;
  readonly notes: SlotNotes;
  readonly held: HeldKeys;
  readonly reads: ValueReads;
  readonly map: () => ClusterMap | null;
  /** True if this replica has frozen the slots, and knows what it holds there. */
  readonly isFrozen: (slots: SlotInterval) => boolean;
  /** True if this replica serves, and has a vote for every key of its slots. */
  readonly isWhole: () => boolean;
  /** Returns false if the message was not sent. */
  readonly send: (to: Member, message: MoveMessage) => boolean;
  readonly tick: () => number;
  /** Submits the store's batch soon, and with it the reads. */
  readonly schedule: () => void;
}

interface Asked {
  readonly from: Member;
  readonly query: KeysQuery;
}

export class Source {
  readonly #host: SourceHost;
  /** Queries about a range that is about to be frozen. One for each replica that asks. */
  #waiting: Asked[] = [];
  /** The last answer with entries to each replica. */
  readonly #sent = new Map<string, { readonly query: number; readonly untilTick: number }>();

  constructor(host: SourceHost) {
    this.#host = host;
  }

  onKeysQuery(from: Member, query: KeysQuery): void {
    const { group, open, isWhole } = this.#host;
    if (from.group === group) {
      // The other replica will vote with what it gets, so nothing may be missing here.
      const isReady = isWhole() && open.isOpenIn(query);
      this.#list(from, query, isReady ? "chosen" : null, false);
      return;
    }
    const map = this.#host.map();
    const range = map === null ? null : rangeOfSlot(map, query.first);
    const isLeaving = range !== null && range.group === group && range.to === from.group && range.last >= query.last;
    if (!isLeaving) this.#list(from, query, null, false);
    else if (range.stage !== "close") this.#list(from, query, "newest", range.stage === "take");
    else if (this.#host.isFrozen(range)) this.#list(from, query, "newest", true);
    else if (this.#host.index.hasChanges(query, query.from)) this.#list(from, query, "newest", false);
    else {
      // Nothing has changed since the last answer. The next answer waits until the range is frozen, and is then final.
      this.#waiting = this.#waiting.filter((one) => one.from.replica !== from.replica || one.from.group !== from.group);
      this.#waiting.push({ from, query });
    }
  }

  /** Answers the queries that wait, because the range is frozen or the map has changed. */
  answerWaiting(): void {
    for (const { from, query } of this.#waiting.splice(0)) this.onKeysQuery(from, query);
  }

  /** `wanted`: null = this replica cannot list the slots now. */
  #list(from: Member, query: KeysQuery, wanted: Wanted | null, isFinal: boolean): void {
    const page = wanted === null ? null : this.#page(query, query.from, wanted);
    const isUsable = page?.keys.every(({ hash }) => hash !== UNUSABLE_HASH) ?? false;
    const answer = page !== null && isUsable ? { isListed: true, ...page } : { isListed: false, keys: [], next: null };
    const changes = page === null || wanted === "chosen" ? null : this.#host.index.placeOfChanges;
    this.#host.send(from, { type: "keys", query: query.query, isFinal, changes, ...answer });
  }

  #page(slots: SlotInterval, from: PagePlace, wanted: Wanted): KeyPage | null {
    const { index } = this.#host;
    if (!index.has(slots)) return null;
    index.settle(slots);
    if (wanted === "newest") return index.page(slots, from, KEYS_PER_PAGE);
    const page = index.page(slots, from, CHOSEN_PER_PAGE);
    if (page === null) return null;
    const names = page.keys.map(({ key }) => key);
    return { keys: this.#host.held.of(names, wanted).filter((one) => one !== null), next: page.next };
  }

  onEntriesQuery(from: Member, { query, keys }: EntriesQuery): void {
    const { held, reads, schedule, tick } = this.#host;
    const asker = `${String(from.group)} ${String(from.replica)}`;
    const last = this.#sent.get(asker);
    if (last?.query === query && tick() < last.untilTick) return;
    const wanted = from.group === this.#host.group ? "chosen" : "newest";
    const entries: KeyEntry[] = [];
    let bytes = 0;
    let left = 1;
    const end = (): void => {
      if (!this.#host.send(from, { type: "entries", query, entries })) this.#sent.delete(asker);
    };
    const take = (key: Key, value: Uint8Array | null): void => {
      const entry = value === null ? null : decodeEntry(value);
      if (entry !== null) entries.push({ key, entry });
      if (--left === 0) end();
    };
    const names = keys.map(({ key }) => key);
    for (let at = 0; at < names.length && bytes < ENTRY_BYTES; at++) {
      held.visit(names.slice(at, at + 1), (key, records) => {
        const state = held.stateOf(key, records, wanted);
        const record = state === null || state.hash === UNUSABLE_HASH ? undefined : recordAt(records, state.position);
        if (record === undefined) return;
        const isFirst = bytes === 0;
        bytes += record.valueBytes;
        if (bytes > ENTRY_BYTES && !isFirst) return; // a large entry gets an answer of its own
        left++;
        if (record.value !== null) take(key, record.value);
        else reads.read(key, record.position, (value) => take(key, value));
      });
    }
    this.#sent.set(asker, { query, untilTick: tick() + bytes / BYTES_PER_TICK });
    schedule();
    if (--left === 0) end();
  }

  onHorizonsQuery(from: Member, { query, first, last }: HorizonsQuery): void {
    const { group, open, notes, isWhole, send } = this.#host;
    const isReady = from.group === group && isWhole() && open.isOpenIn({ first, last });
    send(from, { type: "horizons", query, horizons: isReady ? notes.horizonsOf({ first, last }) : [] });
  }

  clear(): void {
    this.#waiting = [];
    this.#sent.clear();
  }
}

function recordAt({ slots, slot }: LoadedKey, wanted: number): LoadedKey["slot"][0] | undefined {
  return slot.slice(0, slots).find(({ position }) => position === wanted);
}
