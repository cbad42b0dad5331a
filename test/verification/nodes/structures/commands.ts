/** Commands on a pair of lists or sorted sets. Each runs on the real keyspace, and on arrays as its specification. */
import { hashKey } from "../../../../src/base/hash.js";
import type { Key } from "../../../../src/base/key.js";
import type { Random } from "../../../../src/base/random.js";
import type { Keyspace } from "../../../../src/values/keyspace.js";
import { List } from "../../../../src/values/structures/list.js";
import { SortedSet } from "../../../../src/values/structures/sorted-set.js";
import { oneOf } from "../../draw.js";

export type SequenceKind = "list" | "zset";
export type Side = 0 | 1;
/** The elements of both keys. A key that is absent or holds a string has none. */
export type PairState = [readonly string[], readonly string[]];

interface Sequence {
  size(): number;
  range(from: number, to: number): readonly string[];
  add(elements: readonly string[]): void;
  dropFirst(count: number): void;
  clear(): void;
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

export function arraySequence(kind: SequenceKind, state: PairState, side: Side): Sequence {
  const byScore = (a: string, b: string): number => hashKey(a) - hashKey(b) || (a < b ? -1 : 1);
  return {
    size: () => state[side].length,
    range: (from, to) => state[side].slice(from, to),
    add: (elements) => {
      const all = state[side].concat(elements);
      state[side] = kind === "list" ? all : all.sort(byScore);
    },
    dropFirst: (count) => (state[side] = state[side].slice(count)),
    clear: () => (state[side] = []),
  };
}

export function realSequence(kind: SequenceKind, keyspace: Keyspace, key: Key): Sequence {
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
      else structure?.deleteRange(0, count);
    },
    clear: () => keyspace.delete(key),
  };
}
