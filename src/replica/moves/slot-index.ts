/**
 * An index of clients' keys by slot, with the newest recorded entry of each key. It covers only slots that somebody
 * needs.
 *
 * A walk fills the lists of some slots from their handles (slot-handles.ts), in small steps. From the beginning of the walk
 * on, the index notes each changed key. So replicas that copy the slots can ask for the changes only, and the digest of all
 * keys is known at any time.
 */
import { SLOTS, slotOfName } from "../../base/hash-slot.ts";
import { isDataKey, type Key } from "../../base/key.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import type { Store } from "../../storage/store.ts";
import { FIRST_PAGE, type HeldKey, type PagePlace } from "./exchange.ts";
import { KeptDigest } from "./kept-digest.ts";
import type { RecordReader } from "./parts.ts";
import { type Batches, SlotHandles } from "./slot-handles.ts";

/** The engine examines this many keys in the time that one takes to enter the lists. */
const EXAMINED_PER_LISTED = 8;
/** If the lists have more keys, a new walk drops those that nobody has asked for in so many steps. */
const KEPT = { keys: 100_000, steps: 250 } as const;
/** The lists are dropped when nobody has used them for this long. */
const UNUSED_TICKS = 60_000;
/**
 * The lists are also dropped when this many keys were added since the last walk. Deleted keys stay in the lists, so
 * these would otherwise grow without limit.
 */
const MOST_NOTED = 1_000_000;
/** Limit for the changes that are remembered. A replica that asks for older ones has to compare everything again. */
const MOST_CHANGES = 200_000;
/**
 * A step reads at least this share of the keys that have changed. So the index keeps up with clients, however small the
 * steps are.
 */
const LEAST_READ = 1 / 4;
/**
 * A walk is complete only when at most this many changed keys are unread. They are read when somebody asks for the
 * slots.
 */
const MOST_UNREAD = 4096;
/** The value of `slot` in a PagePlace that is in the list of changes. */
const CHANGES = SLOTS;

/** The keys of a slot. A key that was deleted stays in the lists. */
interface SlotKeys {
  /** Index of each key in the lists. */
  readonly places: Map<Key, number>;
  readonly list: Key[];
  /** The newest entry that is recorded of each key, null = none. */
  readonly held: (HeldKey | null)[];
}

/** NOTHING, SOME and ALL say which keys of a slot the index knows. */
const NOTHING = 0;
/** The present walk collects the keys of the slot. */
const SOME = 1;
const ALL = 2;

export interface KeyPage {
  readonly keys: readonly HeldKey[];
  readonly next: PagePlace | null;
}

export interface SlotIndexHost extends Batches {
  readonly store: Store;
  readonly held: RecordReader;
  readonly hasEnded: (token: number) => boolean;
}

/**
 * Edition numbers (see `#edition`) repeat after this many. That is safe: a PagePlace is used within seconds, or never.
 */
const EDITIONS = 1024;

export class SlotIndex {
  readonly #host: SlotIndexHost;
  /** The version of the lists. It changes whenever a PagePlace from an earlier page no longer fits the lists. */
  #edition: number;
  readonly #firstEdition: number;
  #editions = 0;
  /** By slot. */
  readonly #known = new Uint8Array(SLOTS);
  /** By slot: 1 = its lists were dropped in this edition, so places from before do not fit new ones. */
  readonly #isForgotten = new Uint8Array(SLOTS);
  /** By slot: the step in which somebody last asked for it. */
  readonly #askedStep = new Uint32Array(SLOTS);
  #steps = 0;
  /** True if there are lists or handles for some slots. */
  #hasLists = false;
  /** By slot; undefined for slots without keys. */
  #slots: (SlotKeys | undefined)[] = [];
  #wanted: SlotInterval[] = [];
  readonly #handles: SlotHandles;
  /** The handles that the present walk has not visited yet. */
  #walk: Float64Array[] | null = null;
  /** The walk waits for this batch: its records may not be in the store's index yet. */
  #afterToken = 0;
  /** Keys whose record has changed since it was read, with the batch that contains the change. */
  readonly #unread = new Map<Key, number>();
  /** Keys in the order of their changes, and how many earlier ones were dropped. */
  #changes: Key[] = [];
  #droppedChanges = 0;
  #digest: KeptDigest | null = null;
  /** True if somebody has asked for keys since the last step. */
  #isUsed = false;
  #usedTick = 0;
  /** Keys in the lists, now and at the end of the last walk. */
  #listed = 0;
  #listedByWalk = 0;

  /** `edition`: above 0, and different for each start of the node. */
  constructor(host: SlotIndexHost, edition: number) {
    this.#host = host;
    this.#handles = new SlotHandles(host.store, host);
    this.#firstEdition = edition * EDITIONS;
    this.#edition = this.#firstEdition;
  }

  /** True if all keys of the slots are known. Otherwise they will be, some beats later. */
  has({ first, last }: SlotInterval): boolean {
    this.#isUsed = true;
    this.#askedStep.fill(this.#steps, first, last + 1);
    if (this.isComplete({ first, last })) return true;
    if (!this.#wanted.some((one) => one.first === first && one.last === last)) this.#wanted.push({ first, last });
    return false;
  }

  isComplete({ first, last }: SlotInterval): boolean {
    for (let slot = first; slot <= last; slot++) if (this.#known[slot] !== ALL) return false;
    return true;
  }

  /** True if `step` has to be called often. Otherwise it only drops lists that nobody uses any more. */
  get isWorking(): boolean {
    if (this.#wanted.length > 0 || this.#walk !== null || this.#handles.isWalking) return true;
    return this.#unread.size > 0 || this.#digest?.isComplete === false;
  }

  /** Notes that the batch `token` changes or deletes the record of the key. */
  note(key: Key, token: number): void {
    if (!this.#hasLists || !isDataKey(key)) return;
    const slot = slotOfName(key);
    if (this.#add(key, slot)) this.#unread.set(key, token);
    else this.#handles.note(key, slot);
  }

  /** Adds the key to the lists. Returns false if nobody needs its slot. */
  #add(key: Key, slot: number): boolean {
    if (this.#known[slot] === NOTHING) return false;
    const keys: SlotKeys = (this.#slots[slot] ??= { places: new Map(), list: [], held: [] });
    if (keys.places.has(key)) return true;
    keys.places.set(key, keys.list.length);
    keys.list.push(key);
    keys.held.push(null);
    this.#listed++;
    return true;
  }

  /** Works on about `limit` keys, if a walk is due. `isExpected`: further moves are ordered, even if they pause. */
  step(limit: number, tick: number, isExpected = false): void {
    if (isExpected || this.#isUsed || this.#handles.isWalking) this.#usedTick = tick;
    this.#isUsed = false;
    this.#steps++;
    const isUseless = tick > this.#usedTick + UNUSED_TICKS || this.#listed > this.#listedByWalk + MOST_NOTED;
    if (this.#walk === null && isUseless && this.#hasLists) this.clear();
    this.#handles.step(limit * EXAMINED_PER_LISTED);
    if (this.#walk === null && this.#wanted.length > 0) this.#prepare();
    this.#read(Math.max(limit, this.#unread.size * LEAST_READ), () => true);
    this.#digest?.step(limit, this.#heldIn);
    if (this.#walk === null || this.#host.endedThrough() < this.#afterToken) return;
    this.#host.store.bulk.visitHandles(takeHandles(this.#walk, limit), this.#visit);
    if (this.#walk.length > 0 || this.#unread.size > MOST_UNREAD) return;
    for (let slot = 0; slot < SLOTS; slot++) if (this.#known[slot] === SOME) this.#known[slot] = ALL;
    this.#walk = null;
    this.#listedByWalk = this.#listed;
  }

  /** Takes the state of a key from its header. That is enough, except for some keys that were never decided. */
  readonly #visit = (key: Key, position: number, header: Uint8Array): void => {
    const slot = slotOfName(key);
    if (!isDataKey(key) || !this.#add(key, slot)) return;
    let isClear = true;
    const held = this.#host.held.stateIn(key, position, header, "newest", () => {
      isClear = false;
      return 0;
    });
    if (isClear) this.#set(key, held, slot);
    else if (!this.#unread.has(key)) this.#unread.set(key, 0);
  };

  readonly #heldIn = (slot: number): readonly (HeldKey | null)[] => this.#slots[slot]?.held ?? [];

  /**
   * Reads changed keys again, at most `limit` of those that `isMeant` selects. Returns false if a change is not durable
   * yet.
   */
  #read(limit: number, isMeant: (key: Key) => boolean): boolean {
    let isDurable = true;
    const keys: Key[] = [];
    for (const [key, token] of this.#unread) {
      if (!isMeant(key)) continue;
      if (token > 0 && !this.#host.hasEnded(token)) isDurable = false;
      else if (keys.push(key) >= limit) break;
    }
    this.#host.held.visit(keys, (key, records) => {
      this.#unread.delete(key);
      this.#set(key, this.#host.held.stateOf(key, records, "newest"));
    });
    return isDurable;
  }

  #set(key: Key, held: HeldKey | null, slot = slotOfName(key)): void {
    const keys = this.#slots[slot];
    const at = keys?.places.get(key);
    if (keys === undefined || at === undefined) return;
    const before = keys.held[at] ?? null;
    if (before?.position === held?.position && before?.hash === held?.hash) return;
    keys.held[at] = held;
    this.#digest?.replace(slot, at, before, held);
    if (this.#known[slot] !== ALL) return;
    this.#changes.push(key);
    if (this.#changes.length <= MOST_CHANGES) return;
    this.#changes = this.#changes.slice(MOST_CHANGES / 2);
    this.#droppedChanges += MOST_CHANGES / 2;
  }

  /** Begins a walk for the first wanted slots, once their handles are known. From then on, changes there are noted. */
  #prepare(): void {
    this.#wanted = this.#wanted.filter((slots) => !this.isComplete(slots));
    const [wanted] = this.#wanted;
    const handles = this.#handles;
    if (wanted === undefined || handles.isWalking) return;
    if (this.#listed > KEPT.keys) this.#forgetUnused();
    this.#hasLists = true;
    const isNeeded = (slot: number): boolean => this.#known[slot] === NOTHING;
    const slots = Array.from({ length: wanted.last - wanted.first + 1 }, (_, at) => wanted.first + at).filter(isNeeded);
    if (!slots.every((slot) => handles.has(slot))) {
      handles.find(wanted, isNeeded);
      return;
    }
    if (slots.some((slot) => this.#isForgotten[slot] === 1)) this.#beginEdition();
    for (const slot of slots) this.#known[slot] = SOME;
    this.#wanted.shift();
    this.#walk = slots.flatMap((slot) => handles.take(slot));
    this.#afterToken = this.#host.submit() - 1;
  }

  #forgetUnused(): void {
    for (const [slot, asked] of this.#askedStep.entries())
      if (this.#known[slot] === ALL && asked + KEPT.steps < this.#steps) this.forget({ first: slot, last: slot });
  }

  #beginEdition(): void {
    this.#isForgotten.fill(0);
    this.#edition = this.#firstEdition + (++this.#editions % EDITIONS);
    this.#changes = [];
    this.#droppedChanges = 0;
  }

  /** Some keys of the slots, in a fixed order. Null if the place is from another edition. */
  page(slots: SlotInterval, from: PagePlace, limit: number): KeyPage | null {
    const isFirst = from.edition === FIRST_PAGE.edition;
    if (!isFirst && from.edition !== this.#edition) return null;
    if (from.slot === CHANGES) return this.#pageOfChanges(slots, from.at, limit);
    const keys: HeldKey[] = [];
    let at = isFirst ? 0 : from.at;
    for (let slot = isFirst ? slots.first : from.slot; slot <= slots.last; slot++) {
      const list = this.#heldIn(slot);
      for (; at < list.length; at++) {
        const held = list[at] ?? null;
        if (keys.length === limit) return { keys, next: { edition: this.#edition, slot, at } };
        if (held !== null) keys.push(held);
      }
      at = 0;
    }
    return { keys, next: null };
  }

  /** True if something has changed in the slots since this place. False for a place in the list of all keys. */
  hasChanges(slots: SlotInterval, from: PagePlace): boolean {
    if (from.slot !== CHANGES || !this.has(slots)) return false;
    this.settle(slots);
    return this.page(slots, from, 1)?.keys.length !== 0;
  }

  /** The present end of the list of changes. Pages from this place on contain only later changes. */
  get placeOfChanges(): PagePlace {
    return { edition: this.#edition, slot: CHANGES, at: this.#droppedChanges + this.#changes.length };
  }

  #pageOfChanges({ first, last }: SlotInterval, from: number, limit: number): KeyPage | null {
    if (from < this.#droppedChanges) return null;
    const keys = new Map<Key, HeldKey>();
    let at = from - this.#droppedChanges;
    for (; at < this.#changes.length && keys.size < limit; at++) {
      const key = this.#changes[at];
      const slot = key === undefined ? -1 : slotOfName(key);
      if (key === undefined || slot < first || slot > last) continue;
      const keysOfSlot = this.#slots[slot];
      const held = keysOfSlot?.held[keysOfSlot.places.get(key) ?? -1] ?? null;
      keys.set(key, held ?? { key, position: 1, hash: 0 });
    }
    const isLast = at >= this.#changes.length;
    const next = isLast ? null : { edition: this.#edition, slot: CHANGES, at: at + this.#droppedChanges };
    return { keys: [...keys.values()], next };
  }

  /** Reads all that has changed in the slots. Returns false if a change is not durable yet. */
  settle({ first, last }: SlotInterval): boolean {
    return this.#read(Infinity, (key) => {
      const slot = slotOfName(key);
      return slot >= first && slot <= last;
    });
  }

  /** Begins to compute the digest of these slots, for the attempt `token` to close them. True: it has all keys. */
  prepareDigest(slots: SlotInterval, token: number): boolean {
    if (this.#digest?.isOf(slots, token) !== true) this.#digest = new KeptDigest(slots, token);
    return this.#digest.isComplete;
  }

  /** Null if the digest is not known yet, or if a key is damaged or lacks this replica's vote. */
  digestOf(slots: SlotInterval, token: number): string | null {
    if (!this.has(slots) || !this.settle(slots)) return null;
    this.prepareDigest(slots, token);
    this.#digest?.step(Infinity, this.#heldIn);
    return this.#digest?.text ?? null;
  }

  all({ first, last }: SlotInterval): Key[] {
    const keys: Key[] = [];
    for (let slot = first; slot <= last; slot++) for (const key of this.#slots[slot]?.list ?? []) keys.push(key);
    return keys;
  }

  count({ first, last }: SlotInterval): number {
    let count = 0;
    for (let slot = first; slot <= last; slot++) count += this.#slots[slot]?.list.length ?? 0;
    return count;
  }

  /** Drops the lists of these slots, because nobody needs them any more. */
  forget({ first, last }: SlotInterval): void {
    for (let slot = first; slot <= last; slot++) {
      const keys = this.#slots[slot];
      if (keys === undefined) continue;
      this.#listed -= keys.list.length;
      this.#slots[slot] = undefined;
    }
    this.#known.fill(NOTHING, first, last + 1);
    if (this.#digest?.overlaps({ first, last }) === true) this.#digest = null;
    this.#isForgotten.fill(1, first, last + 1);
  }

  clear(): void {
    this.#handles.clear();
    this.#hasLists = false;
    this.#wanted = [];
    this.#slots = [];
    this.#known.fill(NOTHING);
    this.#walk = null;
    this.#unread.clear();
    this.#digest = null;
    this.#listed = 0;
    this.#listedByWalk = 0;
    this.#beginEdition();
  }
}

/** Removes up to `limit` handles from the lists. */
function takeHandles(lists: Float64Array[], limit: number): number[] {
  const handles: number[] = [];
  while (handles.length < limit) {
    const list = lists.pop();
    if (list === undefined) break;
    const count = limit - handles.length;
    for (const handle of list.subarray(0, count)) handles.push(handle);
    if (list.length > count) lists.push(list.subarray(count));
  }
  return handles;
}
