/** Goes over the records of one hash range: for a survey (F5), to find dead keys, and to delete them (F8). */
import { addEntry } from "../../base/entry-sums.ts";
import { isDataKey, type Key, nodeKey } from "../../base/key.ts";
import { HASH_RANGES, type CollectionRefusal } from "../../codec/collection.ts";
import { type HeldState, heldState, type LoadContext } from "../../codec/key-records.ts";
import { CLASS_LIVE, CLASS_PAGE, isPastDeadline, isPinned } from "../../codec/record.ts";
import { DIGEST_BUCKETS, type KeyVisitor, type LoadedKey, type Store } from "../../storage/store.ts";
import type { HashRange } from "./hash-range.ts";
import type { OpenSlots } from "./open-slots.ts";

const BUCKETS_PER_RANGE = DIGEST_BUCKETS / HASH_RANGES;
const KEYS_PER_STEP = 1024;
/** The sums of a survey include the hash of the slots in which the replica takes part, under this key. */
const OPEN_SLOTS = nodeKey("slots");

export function rangeOfBucket(bucket: number): number {
  return Math.floor(bucket / BUCKETS_PER_RANGE);
}

/**
 * Visits the newest record of each client key of the hash range, except for slots in which this replica takes no part.
 */
export function visitRange(store: Store, slots: Pick<OpenSlots, "isOpen">, number: number, visit: KeyVisitor): void {
  visitRanges(store, slots, number, number + 1, visit);
}

function visitRanges(
  store: Store,
  slots: Pick<OpenSlots, "isOpen">,
  from: number,
  to: number,
  visit: KeyVisitor,
): void {
  const [first, end] = [from * BUCKETS_PER_RANGE, to * BUCKETS_PER_RANGE];
  const cursor = store.beginIteration(store.placeOfBucket(first), store.placeOfBucket(end));
  while (!cursor.done) {
    store.iterate(cursor, KEYS_PER_STEP, (key, position, header) => {
      if (isDataKey(key) && slots.isOpen(key)) visit(key, position, header);
    });
  }
}

/** True if the key has no entry, or if its newest one is a tombstone or has an expiry time up to `cutoff` (F12). */
export function isDead(header: Uint8Array, cutoff: number): boolean {
  if (isPinned(header)) return false;
  return (header[0] !== CLASS_LIVE && header[0] !== CLASS_PAGE) || isPastDeadline(header, cutoff * 1000);
}

/** The hash ranges from `from` to `to` - 1 that have at least `least` dead keys. */
export function deadRanges(
  store: Store,
  slots: OpenSlots,
  from: number,
  to: number,
  cutoff: number,
  least = 1,
): number[] {
  const dead: Key[] = [];
  visitRanges(store, slots, from, to, (key, _position, header) => {
    if (isDead(header, cutoff)) dead.push(key);
  });
  if (dead.length < least) return [];
  if (to === from + 1) return [from];
  const results: LoadedKey[] = [];
  store.load(dead, results, 0);
  const counts = new Map<number, number>();
  for (const range of results.map(({ bucket }) => rangeOfBucket(bucket)))
    counts.set(range, (counts.get(range) ?? 0) + 1);
  return [...counts].filter(([, count]) => count >= least).map(([range]) => range);
}

export interface Findings {
  readonly problem: CollectionRefusal | null;
  readonly highest: number;
  readonly sums: readonly [number, number, number, number];
  readonly dead: number;
}

export interface SurveyOptions {
  readonly slots: OpenSlots;
  readonly seed: number;
  readonly cutoff: number;
  readonly newestOf: (held: HeldState) => HeldEntry;
}

/** An entry of a key, by its position and hash. The hash is 0 if there is none. */
export interface HeldEntry {
  readonly position: number;
  readonly hash: number;
}

/**
 * The newest entry that a replica holds. An undecided entry counts like a chosen one: if all replicas hold the same
 * entry, no other one can be chosen there any more. So a collection need not wait for a restarted replica, which does
 * not know what was decided (F5).
 */
export function newestOf({ chosenPosition, chosenHash, acceptedHash }: HeldState): HeldEntry {
  return acceptedHash === 0
    ? { position: chosenPosition, hash: chosenHash }
    : { position: chosenPosition + 1, hash: acceptedHash };
}

export function survey(store: Store, context: LoadContext, range: HashRange, options: SurveyOptions): Findings {
  const { seed, cutoff, newestOf, slots } = options;
  let problem: CollectionRefusal | null = null;
  const sums = new Uint32Array(4);
  let highest = 0;
  let dead = 0;
  // All replicas must take part in the same slots. Otherwise one replica could treat a key as dead while another has
  // yet to import it.
  if (slots.openSlots > 0) addEntry(sums, seed, OPEN_SLOTS, 1, slots.openSlots, false);
  visitRange(store, slots, range.number, (key, position, header) => {
    const isOver = isDead(header, cutoff);
    if (isOver) dead++;
    highest = Math.max(highest, position);
    const held = heldState(position, header, context, () => range.horizon);
    if (held === null || held.learner || !held.votes) problem = "learner";
    else {
      const { position, hash } = newestOf(held);
      if (hash !== 0) addEntry(sums, seed, key, position, hash, isOver);
    }
  });
  const [a = 0, b = 0, c = 0, d = 0] = sums;
  return { problem, highest, sums: [a, b, c, d], dead };
}
