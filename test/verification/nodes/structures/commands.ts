/** Commands on a pair of lists, sorted sets or texts. Each runs on the real keyspace, and on arrays as its specification. */
import { hashKey } from "../../../../src/base/hash.ts";
import type { Key } from "../../../../src/base/key.ts";
import type { Random } from "../../../../src/base/random.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import { List } from "../../../../src/values/structures/list.ts";
import { SortedSet } from "../../../../src/values/structures/sorted-set.ts";
import { oneOf } from "../../draw.ts";
import { removeRanks } from "../../../../src/values/tasks/ranges.ts";

/** A text is a string of records that have equal lengths. */
export type SequenceKind = "list" | "zset" | "text";
export type Side = 0 | 1;
/** The elements of both keys. A key that is absent or holds a string has none. */
export type PairState = [readonly string[], readonly string[]];

interface Sequence {
  size(): number;
  range(from: number, to: number): readonly string[];
  add(elements: readonly string[]): void;
  dropFirst(count: number): void;
  clear(): void;
  /** Replaces the other key of the pair. */
  copy(): void;
}

export interface Command {
  readonly name: string;
  readonly access: "read" | "write";
  readonly usesBoth?: boolean;
  /** Returns elements. */
  run(own: Sequence, other: Sequence): readonly string[];
}

export interface Answer {
  /** Of the keys before the command. They leave the checker few choices. */
  readonly sizes: readonly number[];
  readonly elements: readonly string[];
}

export function answerOf(command: Command, own: Sequence, other: Sequence): Answer {
  return {
    sizes: command.usesBoth === true ? [own.size(), other.size()] : [own.size()],
    elements: command.run(own, other),
  };
}

function take(from: Sequence, count: number): readonly string[] {
  const taken = from.range(0, count);
  from.dropFirst(count);
  return taken;
}

const writing = (name: string, change: (...both: Parameters<Command["run"]>) => void): Command => ({
  name,
  access: "write",
  run: (own, other) => {
    change(own, other);
    return [];
  },
});

export const POP: Command = { name: "pop", access: "write", run: (own) => take(own, 1) };
export const CLEAR = writing("clear", (own) => own.clear());
export const READ_BOTH: Command = {
  name: "read both",
  access: "read",
  usesBoth: true,
  run: (own, other) => own.range(0, own.size()).concat(other.range(0, other.size())),
};

export function drawCommand(random: Random, newElement: () => string): Command {
  const count = 1 + random.below(random.chance(0.05) ? 100 : 10);
  const elements = Array.from({ length: count }, newElement);
  const add = writing("add", (own) => own.add(elements));
  return oneOf<Command>(random, [
    ...[add, add, add, POP, CLEAR, READ_BOTH],
    { ...add, name: "look and add", usesBoth: true },
    { name: "read", access: "read", run: (own) => own.range(0, own.size()) },
    writing("trim", (own) => own.dropFirst(Math.max(0, own.size() - count))),
    { ...writing("move", (own, other) => other.add(take(own, count))), usesBoth: true },
    writing("overwrite", (own) => {
      own.clear();
      own.add(elements);
    }),
  ]);
}

/** Commands that become tasks, also several in one call and after changes of the same call. */
export function drawLongCommand(random: Random, newElement: () => string): Command {
  const elements = Array.from({ length: 1 + random.below(20) }, newElement);
  const onBoth = (...how: Parameters<typeof writing>): Command => ({ ...writing(...how), usesBoth: true });
  return oneOf(random, [
    writing("cut", (own) => own.dropFirst(own.size() >> 1)),
    onBoth("rename", (own) => {
      own.copy();
      own.clear();
    }),
    onBoth("add, rename and cut", (own, other) => {
      own.add(elements);
      own.copy();
      own.clear();
      other.dropFirst(other.size() >> 1);
    }),
  ]);
}

export function arraySequence(kind: SequenceKind, state: PairState, side: Side): Sequence {
  const byScore = (a: string, b: string): number => hashKey(a) - hashKey(b) || (a < b ? -1 : 1);
  return {
    size: () => state[side].length,
    range: (from, to) => state[side].slice(from, to),
    add: (elements) => {
      const all = state[side].concat(elements);
      state[side] = kind === "zset" ? all.sort(byScore) : all;
    },
    dropFirst: (count) => (state[side] = state[side].slice(count)),
    clear: () => (state[side] = []),
    copy: () => (state[side === 0 ? 1 : 0] = state[side]),
  };
}

const RECORD_BYTES = 15;

function textSequence(keyspace: Keyspace, key: Key): Omit<Sequence, "clear" | "copy"> {
  const size = (): number => Math.floor(keyspace.parts(key).length / RECORD_BYTES);
  const read = (from: number, to: number): Uint8Array =>
    keyspace.parts(key).read(from * RECORD_BYTES, Math.min(to, size()) * RECORD_BYTES);
  return {
    size,
    range: (from, to) => Buffer.from(read(from, to)).toString().split("\0").filter(Boolean),
    add: (elements) => {
      const records = elements.map((element) => element.padEnd(RECORD_BYTES, "\0"));
      keyspace.parts(key).write(size() * RECORD_BYTES, Buffer.from(records.join("")));
    },
    dropFirst: (count) => {
      const rest = read(count, Infinity);
      keyspace.delete(key);
      if (rest.length > 0) keyspace.parts(key).write(0, rest);
    },
  };
}

export function realSequence(kind: SequenceKind, keyspace: Keyspace, key: Key, other: Key): Sequence {
  const whole = { clear: () => keyspace.delete(key), copy: () => keyspace.copy(key, other) };
  if (kind === "text") return { ...textSequence(keyspace, key), ...whole };
  const exists = (): boolean => keyspace.kindOf(key) === kind;
  const open = (): List | SortedSet => {
    const tree = exists() ? keyspace.tree(key, kind) : keyspace.create(key, kind);
    return kind === "list" ? new List(tree) : new SortedSet(tree);
  };
  return {
    size: () => (exists() ? open().size : 0),
    range: (from, to) =>
      (exists() ? open().range(from, to) : []).map((one) => (typeof one === "string" ? one : one[0])),
    add: (elements) => {
      const structure = open();
      if (structure instanceof SortedSet) structure.needToChange(elements);
      for (const element of elements) {
        if (structure instanceof List) structure.push("right", element);
        else structure.set(element, hashKey(element));
      }
    },
    dropFirst: (count) => {
      const structure = exists() ? open() : null;
      if (structure instanceof List) structure.trim(Math.min(count, structure.size), structure.size);
      else if (structure !== null) removeRanks(keyspace, key, [0, Math.min(count, structure.size)]);
    },
    ...whole,
  };
}
