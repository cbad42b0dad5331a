/** SORT and SORT_RO. The keys that patterns name are read in the same call, so the result is that of one moment. */
import { databaseKey, type Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { toByteString } from "../../../values/structures/byte-string.ts";
import { type Ranked, readEach } from "../../../values/structures/elements.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import type { Arguments } from "../../resp/stored-arguments.ts";
import { cString } from "../../plans/arguments.ts";
import { entries, flags } from "../../plans/command-entry.ts";
import type { KeyPlaces } from "../../plans/key-places.ts";
import { HASH, LIST, SET, ZSET } from "./data-types.ts";
import { compare, writeItems } from "./shapes.ts";
import * as is from "../../plans/traits.ts";
import { command, refuse, run, SYNTAX, type Words } from "../../plans/words.ts";
import { checkBytes, checkElements } from "../../plans/work-limits.ts";
import { type Order, STORE_SORTED, weightOf } from "./sort-task.ts";

const INSTEAD = "a sorted set and ZRANGE";

interface Options extends Order {
  by: string | null;
  readonly gets: string[];
  target: Key | null;
}

function optionsOf(words: Words, access: "read" | "write"): Options {
  const options: Options = {
    isSorted: true,
    isDescending: false,
    isAlpha: false,
    by: null,
    gets: [],
    offset: 0,
    count: -1,
    target: null,
  };
  for (let at = 2; at < words.length; at++) {
    const option = words.option(at);
    if (option === "asc" || option === "desc") options.isDescending = option === "desc";
    else if (option === "alpha") options.isAlpha = true;
    else if (option === "get") options.gets.push(words.text(++at));
    else if (option === "store" && access === "write") options.target = words.key(++at);
    else if (option === "by") {
      options.by = words.text(++at);
      options.isSorted &&= cString(options.by).includes("*");
    } else if (option === "limit" && at + 2 < words.length) {
      options.offset = Math.max(0, words.integer(++at));
      options.count = words.integer(++at);
    } else refuse(SYNTAX);
  }
  if (options.count < 0) options.count = Infinity;
  return options;
}

/** The values that a pattern names for these elements: "#" the element, "a*" a string, "a*->b" a field of a hash. */
type LookUp = (pattern: string, elements: readonly string[]) => readonly (string | undefined)[];

function lookUpIn(keyspace: Keyspace, database: number, maxKeyBytes: number): LookUp {
  // Many elements can name one large string, which is converted only once.
  const strings = new Map<Key, string>();
  const valueAt = (key: Key, field: string): string | undefined => {
    if (keyspace.kindOf(key) !== (field === "" ? "string" : "hash")) return undefined;
    if (field !== "") return HASH.open(keyspace, key).get(field);
    if (!strings.has(key)) strings.set(key, toByteString(keyspace.string(key) ?? new Uint8Array(0)));
    return strings.get(key);
  };
  return (pattern, elements) => {
    if (pattern === "#") return elements;
    const star = cString(pattern).indexOf("*");
    if (star < 0) return elements.map(() => undefined);
    const arrow = cString(pattern).indexOf("->", star);
    const field = arrow < 0 ? "" : pattern.slice(arrow + 2);
    const [before, after] = [pattern.slice(0, star), pattern.slice(star + 1, field === "" ? pattern.length : arrow)];
    checkBytes([{ length: pattern.length * elements.length }], INSTEAD);
    return readEach(elements, (element) => {
      const name = before + element + after;
      return name.length > maxKeyBytes ? undefined : valueAt(databaseKey(database, name), field);
    });
  };
}

function elementsAt(keyspace: Keyspace, key: Key): Ranked<string> {
  const kind = keyspace.kindOf(key);
  if (kind === "set") {
    const set = SET.open(keyspace, key);
    return set.isCompact() ? { size: set.size, range: (from, to) => set.members().slice(from, to) } : set;
  }
  if (kind !== "zset") return LIST.open(keyspace, key);
  const set = ZSET.open(keyspace, key);
  return { size: set.size, range: (from, to) => set.range(from, to).map(([member]) => member) };
}

function unsorted(all: Ranked<string>, { offset, count, isDescending }: Options): readonly string[] {
  const length = Math.max(0, Math.min(count, all.size - offset));
  checkElements(length, "LIMIT");
  const from = isDescending ? all.size - offset - length : offset;
  return isDescending ? all.range(from, from + length).toReversed() : all.range(from, from + length);
}

function sorted(all: Ranked<string>, { by, isAlpha, isDescending, offset, count }: Options, lookUp: LookUp): string[] {
  checkElements(all.size, INSTEAD);
  const elements = all.range(0, all.size);
  const weights = lookUp(by ?? "#", elements);
  checkBytes(weights, INSTEAD);
  // Missing texts come first. Equal numbers are ordered by their elements.
  const rows = elements.map((element, at) => {
    const weight = weights[at];
    if (isAlpha) return { element, number: Number(weight !== undefined), text: weight ?? "" };
    return { element, number: weightOf(weight ?? "0"), text: element };
  });
  const sign = isDescending ? -1 : 1;
  rows.sort((a, b) => sign * (compare(a.number, b.number) || compare(a.text, b.text)));
  return rows.slice(offset, offset + count).map(({ element }) => element);
}

/** A set has no order to keep or reverse. Where Redis needs a repeatable result, it sorts the members as texts. */
function forSet(options: Options, isInScript: boolean): Options {
  if (options.isSorted) return options;
  if (isInScript || options.target !== null) return { ...options, isSorted: true, isAlpha: true, by: null };
  return { ...options, isDescending: false };
}

/** Patterns name keys, which only a run can read. */
function isLong(keyspace: Keyspace, size: number, { isSorted, by, gets, count }: Options): boolean {
  if (gets.length > 0 || (isSorted && by !== null)) return false;
  return keyspace.isLong(isSorted ? size : Math.min(size, count));
}

function sorting(access: "read" | "write"): DataHandler {
  return command((words, { limits }, { isScript = false }) => {
    const key = words.key(1);
    const given = optionsOf(words, access);
    const { target, gets } = given;
    const plan = run(target === null ? [key] : [key, target], (keyspace, out) => {
      const all = elementsAt(keyspace, key);
      const options = keyspace.kindOf(key) === "set" ? forSet(given, isScript) : given;
      if (target !== null && isLong(keyspace, all.size, options)) {
        const input = { ...options, kind: keyspace.kindOf(key), size: all.size };
        out.integer(LIST.storeBy(keyspace, target, "sortstore", STORE_SORTED, input, [key]));
        return;
      }
      const lookUp = lookUpIn(keyspace, words.database, limits.maxKeyBytes);
      const elements = options.isSorted ? sorted(all, options, lookUp) : unsorted(all, options);
      checkElements(elements.length * gets.length, "LIMIT");
      keyspace.spend(elements.length * gets.length);
      const columns = readEach(gets, (pattern) => lookUp(pattern, elements));
      const values = gets.length === 0 ? elements : elements.flatMap((_, at) => columns.map((column) => column[at]));
      checkBytes(values, "LIMIT");
      if (target === null) writeItems(out, values);
      else
        out.integer(
          LIST.store(keyspace, target, "sortstore", values, (list, value) => list.push("right", value ?? "")),
        );
    });
    return { ...plan, usesAnyKey: given.by !== null || gets.length > 0 };
  });
}

/** The last STORE counts. */
function targetPosition(args: Arguments, start: number): number {
  let position = -1;
  for (let at = start + 2; at < args.argc - 1; at++) {
    if (args.is(at, "store")) position = ++at;
    else if (args.is(at, "by") || args.is(at, "get")) at++;
  }
  return position;
}

const OF_PATTERNS: KeyPlaces = { first: 0, last: 0, step: 1, search: () => -1, access: ["RO", "access"] };
const TARGET: KeyPlaces = { ...OF_PATTERNS, search: targetPosition, access: ["OW", "update"] };
const READ = { keys: [...is.READ.keys, OF_PATTERNS], categories: ["@set", "@sortedset", "@list", "@dangerous"] };
const STORED = { ...READ, keys: [...READ.keys, TARGET] };

export const SORT_COMMANDS = [
  ...entries("generic", flags("write", "denyoom", "movablekeys"), [
    [
      "sort",
      -2,
      "1.0.0",
      "Returns or stores the elements in order, or values that they name.",
      sorting("write"),
      STORED,
    ],
  ]),
  ...entries("generic", flags("readonly", "movablekeys"), [
    ["sort_ro", -2, "7.0.0", "SORT without STORE.", sorting("read"), READ],
  ]),
];
