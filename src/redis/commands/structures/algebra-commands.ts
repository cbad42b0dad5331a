/** Commands that combine sets or sorted sets. */
import type { Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { inShownOrder } from "../../../values/structures/set.ts";
import { allKeys, countedKeys, entries, flags, keysAt } from "../../plans/command-entry.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import {
  AGGREGATES,
  type Combination,
  countCommon,
  difference,
  intersection,
  type Operand,
  sourceOfSet,
  union,
} from "./algebra.ts";
import { SET, ZSET } from "./data-types.ts";
import { byScore, writePairs, writeSet } from "./shapes.ts";
import { storeScored } from "./sorted-sets.ts";
import * as is from "../../plans/traits.ts";
import { command, NO_NUMKEYS, refuse, run, SYNTAX, type Words } from "../../plans/words.ts";
import { COUNT_COMMON, type Formula, type Operator, STORE_COMBINATION, workOf } from "./algebra-task.ts";
import { SortedSet } from "../../../values/structures/sorted-set.ts";

type Result = "reply" | "store";

function setsAt(keyspace: Keyspace, keys: readonly Key[]): Operand[] {
  return keys.map((key) => ({ source: sourceOfSet(SET.open(keyspace, key)), weight: 1 }));
}

function anySetsAt(keyspace: Keyspace, keys: readonly Key[]): Operand[] {
  return keys.flatMap((key) =>
    keyspace.kindOf(key) === "set" ? setsAt(keyspace, [key]) : { source: ZSET.open(keyspace, key), weight: 1 },
  );
}

const COMBINATIONS: Readonly<Record<Operator, Combination>> = { union, intersection, difference };

function described(operands: readonly Operand[]): Formula["operands"] {
  return operands.map(({ source, weight }) => ({ isSet: !(source instanceof SortedSet), size: source.size, weight }));
}

/** With a limit the count usually ends early. */
function sizeOfCommon(keyspace: Keyspace, keys: readonly Key[], given: readonly Operand[], limit: number): number {
  const operands = described(given);
  const most = limit === 0 ? Infinity : limit;
  if (!keyspace.isLong(Math.min(most, workOf("intersection", operands)))) return countCommon(given, limit);
  return Math.min(most, keyspace.perform(COUNT_COMMON, operands, keys));
}

/** Stores the result by a task and returns its size. Null: the job is short. */
function storeIfLong(
  keyspace: Keyspace,
  words: Words,
  keys: readonly Key[],
  operator: Operator,
  { operands: given, aggregate }: Omit<Options, "withScores">,
  type: typeof SET | typeof ZSET,
): number | null {
  const operands = described(given);
  if (!keyspace.isLong(workOf(operator, operands))) return null;
  const formula = { operator, aggregate, operands, storesSet: type === SET };
  return type.storeBy(keyspace, words.key(1), words.option(0), STORE_COMBINATION, formula, keys);
}

function ofSets(operator: Operator, result: Result): DataHandler {
  return command((words) =>
    run(words.keys(1), (keyspace, out) => {
      const keys = words.keys(result === "store" ? 2 : 1);
      const operands = setsAt(keyspace, keys);
      const stored =
        result === "store" ? storeIfLong(keyspace, words, keys, operator, { operands, aggregate: "sum" }, SET) : null;
      if (stored !== null) {
        out.integer(stored);
        return;
      }
      const members = inShownOrder(COMBINATIONS[operator](operands, AGGREGATES.sum).map(([member]) => member));
      if (result === "reply") writeSet(out, members);
      else out.integer(SET.store(keyspace, words.key(1), words.option(0), members, (set, member) => set.add(member)));
    }),
  );
}

function limitFrom(words: Words, first: number): number {
  let limit = 0;
  for (let at = first; at < words.length; at += 2) {
    words.oneOf(at, ["limit"]);
    limit = words.atLeast(0, at + 1, "ERR LIMIT can't be negative");
  }
  return limit;
}

const sintercard = command((words) => {
  const end = 2 + words.atLeast(1, 1, NO_NUMKEYS);
  if (end > words.length) refuse("ERR Number of keys can't be greater than number of args");
  const [keys, limit] = [words.keys(2, end), limitFrom(words, end)];
  return run(keys, (keyspace, out) => out.integer(sizeOfCommon(keyspace, keys, setsAt(keyspace, keys), limit)));
});

function inputKeys(words: Words, countAt: number): Key[] {
  const count = words.integer(countAt);
  if (count < 1) refuse(`ERR at least 1 input key is needed for '${words.option(0)}' command`);
  return countAt + count < words.length ? words.keys(countAt + 1, countAt + 1 + count) : refuse(SYNTAX);
}

const zintercard = command((words) => {
  const keys = inputKeys(words, 1);
  return run(keys, (keyspace, out) =>
    out.integer(sizeOfCommon(keyspace, keys, anySetsAt(keyspace, keys), limitFrom(words, 2 + keys.length))),
  );
});

interface Options {
  operands: readonly Operand[];
  aggregate: keyof typeof AGGREGATES;
  withScores: boolean;
}

function optionsFrom(words: Words, first: number, allowed: readonly string[], operands: readonly Operand[]): Options {
  const options: Options = { operands, aggregate: "sum", withScores: false };
  for (let at = first; at < words.length; at++) {
    const option = words.oneOf(at, allowed);
    if (option === "withscores") options.withScores = true;
    else if (option === "aggregate") options.aggregate = words.oneOf(++at, ["sum", "min", "max"]);
    else if (at + operands.length >= words.length) refuse(SYNTAX);
    else options.operands = operands.map(({ source }) => ({ source, weight: words.double(++at, NO_WEIGHT) }));
  }
  return options;
}

const NO_WEIGHT = "ERR weight value is not a float";

function ofSortedSets(operator: Operator, result: Result): DataHandler {
  const countAt = result === "store" ? 2 : 1;
  const allowed = operator === "difference" ? [] : ["weights", "aggregate"];
  if (result === "reply") allowed.push("withscores");
  return command((words) => {
    const keys = inputKeys(words, countAt);
    return run(words.keys(1, countAt).concat(keys), (keyspace, out) => {
      const options = optionsFrom(words, countAt + 1 + keys.length, allowed, anySetsAt(keyspace, keys));
      const combine = () => COMBINATIONS[operator](options.operands, AGGREGATES[options.aggregate]);
      if (result === "reply") writePairs(out, combine().toSorted(byScore), options.withScores);
      else {
        const stored = storeIfLong(keyspace, words, keys, operator, options, ZSET);
        out.integer(stored ?? storeScored(keyspace, words.key(1), words.option(0), combine()));
      }
    });
  });
}

const ALL = { ...keysAt(1, -1, 1, "RO access"), ...is.ANY_ORDER };
const FROM_ALL = allKeys(is.STORED, keysAt(2, -1, 1, "RO access"));
const COUNTED = countedKeys(1, "RO access");
const FROM_COUNTED = allKeys(is.STORED, countedKeys(2, "RO access"));

export const ALGEBRA_COMMANDS = [
  ...entries("set", is.READS, [
    ["sdiff", -2, "1.0.0", "Returns the members that only the first set has.", ofSets("difference", "reply"), ALL],
    ["sinter", -2, "1.0.0", "Returns the members that all sets have.", ofSets("intersection", "reply"), ALL],
    ["sunion", -2, "1.0.0", "Returns the members that any set has.", ofSets("union", "reply"), ALL],
  ]),
  ...entries("set", flags("readonly", "movablekeys"), [
    ["sintercard", -3, "7.0.0", "Counts the result of SINTER.", sintercard, COUNTED],
  ]),
  ...entries("set", is.GROWS, [
    ["sdiffstore", -3, "1.0.0", "Stores the result of SDIFF.", ofSets("difference", "store"), FROM_ALL],
    ["sinterstore", -3, "1.0.0", "Stores the result of SINTER.", ofSets("intersection", "store"), FROM_ALL],
    ["sunionstore", -3, "1.0.0", "Stores the result of SUNION.", ofSets("union", "store"), FROM_ALL],
  ]),
  ...entries("sorted-set", flags("readonly", "movablekeys"), [
    ["zdiff", -3, "6.2.0", "SDIFF with scores.", ofSortedSets("difference", "reply"), COUNTED],
    ["zinter", -3, "6.2.0", "SINTER with combined scores.", ofSortedSets("intersection", "reply"), COUNTED],
    ["zintercard", -3, "7.0.0", "Counts the result of ZINTER.", zintercard, COUNTED],
    ["zunion", -3, "6.2.0", "SUNION with combined scores.", ofSortedSets("union", "reply"), COUNTED],
  ]),
  ...entries("sorted-set", flags("write", "denyoom", "movablekeys"), [
    ["zdiffstore", -4, "6.2.0", "Stores the result of ZDIFF.", ofSortedSets("difference", "store"), FROM_COUNTED],
    ["zinterstore", -4, "2.0.0", "Stores the result of ZINTER.", ofSortedSets("intersection", "store"), FROM_COUNTED],
    ["zunionstore", -4, "2.0.0", "Stores the result of ZUNION.", ofSortedSets("union", "store"), FROM_COUNTED],
  ]),
];
