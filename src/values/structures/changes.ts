/**
 * An immutable list of changes, sorted by key, in its stored form. It serves as the buffer of an inner page, as the
 * changes of a working copy, and as a leaf, whose changes all add an element.
 */
import { check, FieldReader, varint, withLength } from "./byte-string.ts";

/** What a change does to the number of elements: it removes one, replaces its value, or adds one. */
export type Delta = -1 | 0 | 1;

export interface Change {
  readonly delta: Delta;
  readonly value: string;
}

/** The one change that equals two successive changes of a key. Null if they cancel out. */
export function combined(older: Delta, newer: Delta): Delta | null {
  if (newer < 0) return older > 0 ? null : -1;
  return older > 0 ? 1 : 0;
}

const reader = new FieldReader();

function compare(a: string, aAt: number, aLength: number, b: string, bAt: number, bLength: number): number {
  const length = Math.min(aLength, bLength);
  for (let i = 0; i < length; i++) {
    const difference = a.charCodeAt(aAt + i) - b.charCodeAt(bAt + i);
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

export class Changes {
  static readonly NONE = new Changes("", [0], true);

  readonly text: string;
  readonly length: number;
  /** Where each change begins in `text`, and where the last one ends. */
  readonly #offsets: readonly number[];
  /** If true, all changes add an element, and `#sums` is not needed. */
  readonly onlyAdds: boolean;
  #sums: number[] | null = null;

  constructor(text: string, offsets: readonly number[], onlyAdds: boolean) {
    this.text = text;
    this.length = offsets.length - 1;
    this.#offsets = offsets;
    this.onlyAdds = onlyAdds;
  }

  /** Validates stored changes. */
  static decode(text: string): Changes {
    const offsets = [0];
    let onlyAdds = true;
    let lastAt = -1;
    let lastLength = 0;
    reader.moveTo(text, 0);
    while (reader.at < text.length) {
      const head = reader.varint();
      check(head < 4 * text.length && (head & 3) !== 3, "a change is invalid");
      const keyAt = reader.at;
      reader.at += head >>> 2;
      const valueLength = reader.varint();
      reader.at += valueLength;
      check(reader.at <= text.length, "a value is cut off");
      check(lastAt < 0 || compare(text, lastAt, lastLength, text, keyAt, head >>> 2) < 0, "keys are out of order");
      lastAt = keyAt;
      lastLength = head >>> 2;
      onlyAdds &&= (head & 3) === 2;
      offsets.push(reader.at);
    }
    return new Changes(text, offsets, onlyAdds);
  }

  static sorted(byKey: ReadonlyMap<string, Change>): Changes {
    const builder = new Builder();
    const keys = [...byKey.keys()];
    if (keys.length > 1) keys.sort();
    for (const key of keys) {
      const change = byKey.get(key);
      if (change !== undefined) builder.push(key, change.delta, change.value);
    }
    return builder.finish();
  }

  /** The keys ascend. */
  static adding(elements: readonly (readonly [key: string, value: string])[]): Changes {
    const builder = new Builder();
    for (const [key, value] of elements) builder.push(key, 1, value);
    return builder.finish();
  }

  /** Joins lists whose keys ascend from one list to the next. */
  static concat(lists: readonly Changes[]): Changes {
    const builder = new Builder();
    for (const list of lists) builder.copy(list, 0, list.length);
    return builder.finish();
  }

  offsetAt(index: number): number {
    return this.#offsets[index] ?? 0;
  }

  deltaAt(index: number): Delta {
    // `decode` has excluded the fourth value of the two bits.
    return ((this.text.charCodeAt(this.offsetAt(index)) & 3) - 1) as Delta;
  }

  keyAt(index: number): string {
    const length = this.#seekKey(index);
    return this.text.slice(reader.at, reader.at + length);
  }

  /** Undefined if the change removes the element. */
  valueAt(index: number): string | undefined {
    if (this.deltaAt(index) < 0) return undefined;
    const length = this.#seekKey(index);
    reader.at += length;
    return reader.withLength();
  }

  /** Appends the keys and values in a half-open range of indexes, apart from those that are removed. */
  appendTo(elements: (readonly [key: string, value: string])[], from: number, to: number): void {
    const { text } = this;
    reader.moveTo(text, this.offsetAt(from));
    for (let index = from; index < to; index++) {
      const head = reader.varint();
      const key = text.slice(reader.at, (reader.at += head >>> 2));
      const value = reader.withLength();
      if ((head & 3) !== 0) elements.push([key, value]);
    }
  }

  /** Negative, zero or positive as the key at `index` is below, equal to or above `key`. */
  compareAt(index: number, key: string): number {
    const length = this.#seekKey(index);
    return compare(this.text, reader.at, length, key, 0, key.length);
  }

  /** The index of `key`. If it is absent, the complement (~) of the index that it would get. */
  find(key: string, from = 0, to = this.length): number {
    while (from < to) {
      const middle = (from + to) >>> 1;
      const order = this.compareAt(middle, key);
      if (order === 0) return middle;
      if (order < 0) from = middle + 1;
      else to = middle;
    }
    return ~from;
  }

  /** The first index whose key is not below `key`. It tries the ends first, where the changes of queues gather. */
  lowerBound(key: string, from = 0, to = this.length): number {
    if (from === to || this.compareAt(from, key) >= 0) return from;
    if (this.compareAt(to - 1, key) < 0) return to;
    const found = this.find(key, from + 1, to - 1);
    return found < 0 ? ~found : found;
  }

  /** The sum of the deltas in a half-open range of indexes. */
  delta(from = 0, to = this.length): number {
    if (this.onlyAdds || from === to) return to - from;
    if (this.#sums === null) {
      this.#sums = [0];
      for (let index = 0, sum = 0; index < this.length; index++) {
        sum += this.deltaAt(index);
        this.#sums.push(sum);
      }
    }
    return (this.#sums[to] ?? 0) - (this.#sums[from] ?? 0);
  }

  slice(from: number, to = this.length): Changes {
    if (to - from === this.length) return this;
    const builder = new Builder();
    builder.copy(this, from, to);
    return builder.finish();
  }

  /** Without the keys from `first` to `last`, both included. */
  without(first: string, last: string): Changes {
    return Changes.concat([this.slice(0, this.lowerBound(first)), this.slice(this.lowerBound(`${last}\0`))]);
  }

  /** The effect of these changes and then the newer ones. */
  merge(newer: Changes): Changes {
    if (this.length === 0) return newer;
    if (newer.length === 0) return this;
    const builder = new Builder();
    let from = 0;
    let index = 0;
    for (; index < newer.length && from < this.length; index++) {
      const key = newer.keyAt(index);
      const found = this.find(key, from);
      builder.copy(this, from, found < 0 ? ~found : found);
      from = found < 0 ? ~found : found + 1;
      const delta = found < 0 ? newer.deltaAt(index) : combined(this.deltaAt(found), newer.deltaAt(index));
      if (delta === newer.deltaAt(index)) builder.copy(newer, index, index + 1);
      else if (delta !== null) builder.push(key, delta, newer.valueAt(index) ?? "");
    }
    builder.copy(this, from, this.length);
    builder.copy(newer, index, newer.length);
    return builder.finish();
  }

  /** Moves the reader to the key of a change, and returns the key's length. */
  #seekKey(index: number): number {
    return reader.moveTo(this.text, this.offsetAt(index)).varint() >>> 2;
  }
}

class Builder {
  #text = "";
  readonly #offsets = [0];
  #onlyAdds = true;

  push(key: string, delta: Delta, value: string): void {
    this.#text += varint(4 * key.length + delta + 1) + key + withLength(value);
    this.#offsets.push(this.#text.length);
    this.#onlyAdds &&= delta > 0;
  }

  copy(source: Changes, from: number, to: number): void {
    if (from === to) return;
    const shift = this.#text.length - source.offsetAt(from);
    this.#text += source.text.slice(source.offsetAt(from), source.offsetAt(to));
    for (let index = from + 1; index <= to; index++) this.#offsets.push(source.offsetAt(index) + shift);
    this.#onlyAdds &&= source.delta(from, to) === to - from;
  }

  finish(): Changes {
    return new Changes(this.#text, this.#offsets, this.#onlyAdds);
  }
}
