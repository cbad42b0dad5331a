/**
 * Finds the keys that a command may change, by the table that the server itself returns (COMMAND). So it also knows the
 * commands of modules and of later releases. Where the table leaves a doubt, it reports that any key may have changed.
 */
import type { Connection } from "../../common/connection.ts";
import { listOf, type Reply } from "../../common/reply-parser.ts";

/** Returns keys among the words of a command, which begin with its name. */
type Rule = (words: readonly Buffer[]) => readonly Buffer[];

const noKeys: Rule = () => [];
const firstKey: Rule = (words) => words.slice(1, 2);
const afterStore: Rule = (words) => words.filter((_, at) => at > 2 && /^store(dist)?$/.test(textOf(words[at - 1])));

/** Commands that the table does not describe well enough, at least before Redis 7. Null: any key may change. */
const OWN_RULES: readonly (readonly [names: string, rule: Rule | null])[] = [
  ["ping multi exec publish spublish script function", noKeys],
  ["sort georadius georadiusbymember", afterStore],
  ["zunionstore zinterstore zdiffstore", firstKey],
  // Old servers replicate a script itself, and a script can write keys that it does not declare.
  ["eval evalsha fcall", null],
];

export class KeyFinder {
  /** By name; subcommands as "xgroup|create". */
  readonly #rules = new Map<string, Rule | null>();

  static async of(connection: Connection): Promise<KeyFinder> {
    const finder = new KeyFinder();
    const rows = listOf(await connection.call("COMMAND")).map(listOf);
    const subcommands = rows.flatMap((row) => listOf(row[9]).map(listOf));
    for (const row of [...rows, ...subcommands]) finder.#rules.set(textOf(row[0]), ruleOf(row));
    for (const [names, rule] of OWN_RULES) for (const name of names.split(" ")) finder.#rules.set(name, rule);
    return finder;
  }

  /** `words` begins with the name of the command. Null: any key may have changed. */
  keysOf(name: string, words: readonly Buffer[]): readonly Buffer[] | null {
    const rule = this.#rules.get(name) ?? this.#rules.get(`${name}|${textOf(words[1])}`);
    return rule?.(words) ?? null;
  }
}

function ruleOf([, , flags, first, last, step, , , specifications]: readonly Reply[]): Rule | null {
  if (!listOf(flags).map(textOf).includes("movablekeys")) {
    if (typeof first !== "number" || typeof last !== "number" || first <= 0) return null;
    return (words) => between(words, first, last < 0 ? words.length + last : last, Number(step));
  }
  const rules = listOf(specifications).map(ruleOfSpecification);
  if (rules.length === 0 || rules.includes(null)) return null;
  return (words) => rules.flatMap((rule) => rule?.(words) ?? []);
}

/** A key specification of Redis 7 says where the search for keys begins, and how it finds them from there. */
function ruleOfSpecification(specification: Reply): Rule | null {
  const flags = listOf(field(specification, "flags")).map(textOf);
  if (flags.includes("ro")) return noKeys;
  const begin = field(field(specification, "begin_search"), "spec");
  const find = field(specification, "find_keys");
  const number = (name: string): number => Number(field(field(find, "spec"), name));
  const [first, type, step] = [field(begin, "index"), textOf(field(find, "type")), number("keystep")];
  if (flags.includes("incomplete") || typeof first !== "number") return null;
  if (type === "keynum") {
    const [countAt, from] = [first + number("keynumidx"), first + number("firstkey")];
    return (words) => between(words, from, from + (Number(textOf(words[countAt])) - 1) * step, step);
  }
  if (type !== "range" || number("limit") > 1) return null;
  const last = number("lastkey");
  return (words) => between(words, first, last + (last < 0 ? words.length : first), step);
}

function between(words: readonly Buffer[], first: number, last: number, step: number): readonly Buffer[] {
  return words.slice(first, last + 1).filter((_, at) => at % Math.max(1, step) === 0);
}

/** RESP2 sends a map as a list of names and values. */
function field(map: Reply | undefined, name: string): Reply | undefined {
  return listOf(map).find((_, at, all) => at % 2 === 1 && textOf(all[at - 1]) === name);
}

const LONGEST_NAME = 100;

/** A name or a number, in lower case. */
export function textOf(word: Reply | undefined): string {
  if (Buffer.isBuffer(word)) return word.toString("latin1", 0, LONGEST_NAME).toLowerCase();
  return typeof word === "string" ? word.toLowerCase() : "";
}
