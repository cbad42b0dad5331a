/** Removes and stores parts of lists and sorted sets, at any size. A long job becomes a task. */
import type { Key } from "../../base/key.ts";
import type { Keyspace } from "../keyspace.ts";
import { type End, List } from "../structures/list.ts";
import { SortedSet, twinOf } from "../structures/sorted-set.ts";
import type { Element } from "../structures/tree-range.ts";
import { filtered, mapped, sliced, sorted } from "./flows.ts";
import { defineTask } from "./task.ts";
import { type Flow, PAUSE, type Steps, type Work } from "./work.ts";

/** Half-open ranks. */
type Span = readonly [from: number, to: number];

/** The removal of a member can rewrite a leaf, and counts as a job on this many elements. */
const REMOVAL_WEIGHT = 4;
/** A search looks at this many elements in the time of one change. */
const LOOKS_PER_CHANGE = 8;

/** The members of the first source, in the order of their scores. */
export function* readRanks(work: Work, spans: readonly Span[]): Flow<Element> {
  const { size } = new SortedSet(work.source());
  for (const [from, to] of spans) yield* work.read(work.source(), size + from, size + to);
}

function* keepRanks(work: Work, spans: readonly Span[]): Steps {
  yield* work.create(function* (writer) {
    yield* writer.add(sorted(work, mapped(readRanks(work, spans), twinOf)));
    yield* writer.add(readRanks(work, spans));
  });
}

export const KEEP_RANKS = defineTask("keep ranks", keepRanks);

/** It reads the members that go or those that stay, whichever are fewer. Other subtrees are kept or dropped unread. */
const REMOVE_RANKS = defineTask("remove ranks", (work, [from, to]: Span) => {
  const { size } = new SortedSet(work.source());
  if (2 * (to - from) > size)
    return keepRanks(work, [
      [0, from],
      [to, size],
    ]);
  return work.edit(function* (writer) {
    yield* work.retry(() => writer.tree.deleteRange(size + from, size + to));
    yield* writer.remove(sorted(work, mapped(readRanks(work, [[from, to]]), twinOf)));
  });
});

/** The ranks are within the sorted set. */
export function removeRanks(keyspace: Keyspace, key: Key, [from, to]: Span): void {
  const set = new SortedSet(keyspace.tree(key, "zset"));
  if (to - from === set.size) keyspace.delete(key);
  else if (keyspace.isLong(REMOVAL_WEIGHT * (to - from)))
    keyspace.perform(REMOVE_RANKS, [from, to], [key], { key, kind: "zset" });
  else set.deleteRange(from, to);
}

interface Occurrences {
  readonly element: string;
  readonly end: End;
  readonly count: number;
}

const REMOVE_OCCURRENCES = defineTask("remove occurrences", function* (work, { element, end, count }: Occurrences) {
  const found = (): Flow<Element> => filtered(work.read(work.source()), ([, value]) => value === element);
  let [skipped, removed] = [0, 0];
  if (end === "right") {
    for (const batch of found()) {
      skipped += batch.length;
      yield PAUSE;
    }
    skipped = Math.max(0, skipped - count);
  }
  yield* work.edit(function* (writer) {
    yield* writer.remove(sliced(found(), skipped, skipped + count));
    removed = work.source().size - writer.tree.size;
  });
  if (removed === 0) work.written = null;
  return removed;
});

/** See `List.remove`. */
export function removeOccurrences(keyspace: Keyspace, key: Key, wanted: Occurrences): number {
  const list = new List(keyspace.tree(key, "list"));
  const isLong = (examined: number, found: number): boolean => keyspace.isLong(examined / LOOKS_PER_CHANGE + found);
  const removed = isLong(Math.min(1, list.size), 0)
    ? null
    : list.remove(wanted.element, wanted.end, wanted.count, isLong);
  return removed ?? keyspace.perform(REMOVE_OCCURRENCES, wanted, [key], { key, kind: "list" });
}
