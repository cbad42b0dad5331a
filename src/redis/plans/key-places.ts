/** Where the keys of a command are among its arguments. Routing, the check of key lengths and COMMAND use this. */
import type { Arguments } from "../resp/stored-arguments.ts";

/** One sequence of keys. A command has several if it uses its keys in different ways. */
export interface KeyPlaces {
  readonly first: number;
  /** Negative: counted from the end, and -1 is the last argument. */
  readonly last: number;
  readonly step: number;
  /** The position of the argument that contains the number of keys, if the command has one. It replaces `last`. */
  readonly countAt?: number;
  /** The keys begin behind this word, which is searched from `first` on. In lower case. */
  readonly keyword?: string;
  /** 2: only the first half of these arguments are keys. */
  readonly share?: number;
  /** Replaces `first` where only the command's own syntax shows it. Returns the position, or -1. */
  readonly search?: (args: Arguments, start: number) => number;
  /** How the command uses the keys, in the words of COMMAND INFO: "RW", "access" and so on. */
  readonly access: readonly string[];
}

/** True if the positions depend on the contents of the arguments. */
export function areMovable({ countAt, keyword, search }: KeyPlaces): boolean {
  return countAt !== undefined || keyword !== undefined || search !== undefined;
}

/** The position of the first key, where the command begins at argument `start`; `args.argc` if there is none. */
export function firstKey({ first, keyword, search }: KeyPlaces, args: Arguments, start: number): number {
  if (search !== undefined) {
    const found = search(args, start);
    return found < 0 ? args.argc : found;
  }
  if (keyword === undefined) return start + first;
  for (let index = start + first; index < args.argc; index++) if (args.is(index, keyword)) return index + 1;
  return args.argc;
}

/**
 * The position of the last key, where the first one is at `from`. An invalid number of keys counts as none, because the
 * command itself refuses it.
 */
export function lastKey({ first, last, countAt, share = 1 }: KeyPlaces, args: Arguments, from: number): number {
  if (countAt !== undefined) {
    const count = Number(args.latin1(from - first + countAt));
    return Number.isInteger(count) && from + count <= args.argc ? from + count - 1 : 0;
  }
  if (last >= 0) return Math.min(from + last - first, args.argc - 1);
  return from + Math.floor((args.argc - from) / share) + last;
}

/** The positions of all keys of the sequence. */
export function indexesOf(places: KeyPlaces, args: Arguments, start: number): number[] {
  const indexes: number[] = [];
  const first = firstKey(places, args, start);
  const last = lastKey(places, args, first);
  for (let index = first; index <= last; index += places.step) indexes.push(index);
  return indexes;
}
