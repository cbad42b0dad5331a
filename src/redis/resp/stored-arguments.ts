/** The arguments of a command, and a copy that outlives the received bytes, for commands that wait for EXEC. */
import { ownCopy, packedBytesOf } from "../../buffers/kept-buffers.ts";
import { SHORT_TEXT } from "../../base/cursor.ts";

export interface Arguments {
  /** Number of arguments, the name of the command included. */
  readonly argc: number;
  /** Length of an argument or command that exceeds its limit; 0 = none does. */
  readonly oversized: number;
  bytesOf(index: number): number;
  bytes(index: number): Buffer;
  /** One character per byte. */
  latin1(index: number): string;
  /** A faster form of `first + latin1(index)`, where `first` is one character. */
  prefixed?(first: string, index: number): string;
  /** The argument is `word`, in upper or lower case. `word` is lower-case ASCII. */
  is(index: number, word: string): boolean;
  nameHash(index: number): number;
}

const EMPTY: Buffer = Buffer.alloc(0);

export class StoredArguments implements Arguments {
  readonly oversized = 0;
  readonly #all: readonly Buffer[];

  constructor(all: readonly Buffer[]) {
    this.#all = all;
  }

  /** Shares the received bytes, and so keeps them in memory. Short words cost less as text. */
  static viewOf(from: Arguments): Arguments {
    if (from instanceof StoredArguments || from instanceof TextArguments) return from;
    const words: string[] = [];
    while (words.length < from.argc && from.bytesOf(words.length) <= SHORT_TEXT) words.push(from.latin1(words.length));
    if (words.length === from.argc) return new TextArguments(words);
    const all: Buffer[] = [];
    for (let index = 0; index < from.argc; index++) all.push(from.bytes(index));
    return new StoredArguments(all);
  }

  /** Keeps no other bytes in memory than those of the arguments. */
  static copyOf(from: Arguments): Arguments {
    const view = StoredArguments.viewOf(from);
    return view instanceof StoredArguments ? new StoredArguments(view.#all.map((bytes) => ownCopy(bytes))) : view;
  }

  get argc(): number {
    return this.#all.length;
  }

  bytes(index: number): Buffer {
    return this.#all[index] ?? EMPTY;
  }

  bytesOf(index: number): number {
    return this.bytes(index).length;
  }

  latin1(index: number): string {
    return this.bytes(index).toString("latin1");
  }

  is(index: number, word: string): boolean {
    return this.bytesOf(index) === word.length && this.latin1(index).toLowerCase() === word;
  }

  nameHash(index: number): number {
    return hashName(this.latin1(index).toLowerCase());
  }
}

/** Arguments with one character per byte. Such strings pass between threads much faster than buffers. */
export class TextArguments implements Arguments {
  readonly oversized = 0;
  readonly words: readonly string[];

  constructor(words: readonly string[]) {
    this.words = words;
  }

  get argc(): number {
    return this.words.length;
  }

  bytes(index: number): Buffer {
    return packedBytesOf(this.latin1(index), "latin1");
  }

  bytesOf(index: number): number {
    return this.latin1(index).length;
  }

  latin1(index: number): string {
    return this.words[index] ?? "";
  }

  is(index: number, word: string): boolean {
    return this.bytesOf(index) === word.length && this.latin1(index).toLowerCase() === word;
  }

  nameHash(index: number): number {
    return hashName(this.latin1(index).toLowerCase());
  }
}

/** The hash of a name in lower case, as Arguments.nameHash computes it from the received bytes. */
export function hashName(name: string): number {
  let hash = 0;
  for (let i = 0; i < name.length; i++) hash = (Math.imul(hash, 31) + name.charCodeAt(i)) | 0;
  return hash;
}
