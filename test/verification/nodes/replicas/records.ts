/** The records of a store as the checks of replicas see them, and the notes of a node among them. */
import { type Key, NODE_NAMESPACE } from "../../../../src/base/key.ts";
import { type Head, headOf } from "../../../../src/codec/record.ts";
import { keyInNamespace, namespacePrefix, NO_NAMESPACE } from "../../../../src/storage/namespace.ts";
import { describe, standingOf } from "../../swarm/standing.ts";

/** A header has one byte for a replica. */
const ANY_GROUP = 256;

export interface Recorded {
  readonly position: number;
  readonly header: Uint8Array;
  /** Null: a note of the node. */
  readonly head: Head | null;
}

/** `key` has the prefix of its namespace, like all keys in these checks. */
export function recordOf(key: Key, position: number, header: Uint8Array): Recorded {
  const isNote = keyInNamespace(key).startsWith(NODE_NAMESPACE);
  return { position, header: header.slice(), head: isNote ? null : headOf(header, ANY_GROUP) };
}

export function inStore(namespace: number, key: Key): Key {
  return (namespace === NO_NAMESPACE ? key : namespacePrefix(namespace) + key) as Key;
}

/** A field of a note of LocalRecords, by its place in the stored format. Without the note, it is 0. */
export function fieldOf(note: Recorded | undefined, at: number): number {
  return note === undefined ? 0 : new DataView(note.header.buffer).getFloat64(8 + 8 * at, true);
}

export function describeRecord(record: Recorded | undefined): string {
  if (record === undefined) return "no record";
  const { position, head } = record;
  if (head === null) return `position ${position}`;
  return `${describe(standingOf(position, head))}, loss ${head.loss}${head.learner ? ", learner" : ""}`;
}
