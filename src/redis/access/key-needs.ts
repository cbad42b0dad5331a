/** Which permission a command needs for a key. A few commands need more or less, depending on their options. */
import type { KeyPlaces } from "../plans/key-places.ts";
import type { Arguments } from "../resp/stored-arguments.ts";

/** Bits. A command that only tells whether a key exists, or its size, needs none of them, but a pattern that matches. */
export const [READ, WRITE, READ_WRITE] = [1, 2, 3] as const;

const WRITING = ["insert", "update", "delete"];
/** Options that show the old value, or compare it. */
const READING_OPTIONS = ["get", "ifeq", "ifne", "ifdeq", "ifdne"];

function hasWord(args: Arguments, first: number, words: readonly string[]): boolean {
  for (let at = first; at < args.argc; at++) for (const word of words) if (args.is(at, word)) return true;
  return false;
}

export type Need = (args: Arguments) => number;

const BY_OPTIONS = new Map<string, Need>([
  ["set", (args) => (hasWord(args, 3, READING_OPTIONS) ? READ_WRITE : WRITE)],
  ["delex", (args) => (args.argc > 2 ? READ_WRITE : WRITE)],
  ["delifeq", () => READ_WRITE],
  ["bitfield", (args) => (hasWord(args, 2, ["set", "incrby"]) ? READ_WRITE : READ)],
]);

export function needOf(name: string, { access }: KeyPlaces): Need {
  const need = (access.includes("access") ? READ : 0) | (WRITING.some((one) => access.includes(one)) ? WRITE : 0);
  return BY_OPTIONS.get(name) ?? (() => need);
}

/** The position of the first pattern by which SORT reads further keys, or -1. */
export function sortPatternAt(args: Arguments): number {
  for (let at = 2; at < args.argc - 1; at++) {
    if (args.is(at, "store")) at++;
    else if ((args.is(at, "by") || args.is(at, "get")) && args.latin1(++at).includes("*")) return at;
  }
  return -1;
}
