/** Commands on single members of sorted sets, and their pops. Ranges are in sorted-ranges.ts. */
import type { Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import type { Direction } from "../../../values/structures/elements.ts";
import type { Scored, SortedSet } from "../../../values/structures/sorted-set.ts";
import type { DataHandler, DataPlan } from "../../plans/data-plan.ts";
import { doubleText } from "../../resp/double-text.ts";
import { wrongArity } from "../../plans/arguments.ts";
import { countedKeys, entries, flags } from "../../plans/command-entry.ts";
import { type Notify, ZSET } from "./data-types.ts";
import { blockingPop, multiplePop, type Popping } from "./popping.ts";
import { randomPairs } from "./sampling.ts";
import { scanning } from "./scanning.ts";
import { writeItem, writeItems, writePairs } from "./shapes.ts";
import * as is from "../../plans/traits.ts";
import { command, NOT_POSITIVE, refuse, SYNTAX, type Words } from "../../plans/words.ts";
import { checkElements, SMALLER_COUNT } from "../../plans/work-limits.ts";

export function storeScored(keyspace: Keyspace, key: Key, event: string, members: readonly Scored[]): number {
  return ZSET.store(keyspace, key, event, members, (set, [member, score]) => set.set(member, score));
}

const ADD_OPTIONS = ["nx", "xx", "gt", "lt", "ch", "incr"] as const;
type AddOption = (typeof ADD_OPTIONS)[number];

/** The options that follow the key, and the position of the first other argument. */
export function addOptions(words: Words, allowed: readonly AddOption[]): { options: Set<AddOption>; first: number } {
  const options = new Set<AddOption>();
  let first = 2;
  for (; first < words.length; first++) {
    const word = words.option(first);
    const option = allowed.find((one) => one === word);
    if (option === undefined) break;
    options.add(option);
  }
  return { options, first };
}

/** Undefined: the options forbid the change. */
function nextScore(old: number | undefined, given: number, options: ReadonlySet<AddOption>): number | undefined {
  if (old === undefined) return options.has("xx") ? undefined : given;
  if (options.has("nx")) return undefined;
  const score = options.has("incr") ? old + given : given;
  if (Number.isNaN(score)) refuse("ERR resulting score is not a number (NaN)");
  return (options.has("gt") && score <= old) || (options.has("lt") && score >= old) ? undefined : score;
}

export function addPlan(words: Words, members: readonly Scored[], options: ReadonlySet<AddOption>): DataPlan {
  return ZSET.plan(words, (set, out, notify) => {
    set.needToChange(members.map(([member]) => member));
    const before = set.size;
    let changed = 0;
    let score: number | undefined;
    for (const [member, given] of members) {
      const old = set.score(member);
      score = nextScore(old, given, options);
      if (score === undefined || score === old) continue;
      set.set(member, score);
      changed++;
    }
    if (changed > 0) notify(options.has("incr") ? "zincr" : "zadd");
    if (options.has("incr")) writeItem(out, score);
    else out.integer(options.has("ch") ? changed : set.size - before);
  });
}

function adding(implied: AddOption | null): DataHandler {
  return command((words) => {
    const { options, first } = addOptions(words, ADD_OPTIONS);
    if (implied !== null) options.add(implied);
    const count = (words.length - first) / 2;
    if (count === 0 || !Number.isInteger(count)) refuse(SYNTAX);
    if (options.has("nx") && options.has("xx")) refuse("ERR XX and NX options at the same time are not compatible");
    if (Number(options.has("nx")) + Number(options.has("gt")) + Number(options.has("lt")) > 1) {
      refuse("ERR GT, LT, and/or NX options at the same time are not compatible");
    }
    if (options.has("incr") && count > 1) refuse("ERR INCR option supports a single increment-element pair");
    const members: Scored[] = [];
    for (let at = first; at < words.length; at += 2) members.push([words.text(at + 1), words.double(at)]);
    return addPlan(words, members, options);
  });
}

const zrem = command((words) =>
  ZSET.plan(words, (set, out, notify) => {
    const members = words.texts(2);
    set.needToChange(members);
    const removed = members.filter((member) => set.delete(member)).length;
    if (removed > 0) notify("zrem");
    out.integer(removed);
  }),
);

export function scoresOf(set: SortedSet, members: readonly string[]): (number | undefined)[] {
  set.need(members);
  return members.map((member) => set.score(member));
}

const zcard = command((words) => ZSET.plan(words, (set, out) => out.integer(set.size)));
const zscore = command((words) => ZSET.plan(words, (set, out) => writeItem(out, set.score(words.text(2)))));
const zmscore = command((words) => ZSET.plan(words, (set, out) => writeItems(out, scoresOf(set, words.texts(2)))));
const zscan = scanning(
  ZSET,
  (set: SortedSet) => set.range(0, set.size),
  ([member, score]) => [member, doubleText(score)],
);

function ranking(direction: Direction): DataHandler {
  return command((words) => {
    if (words.length > 4) return wrongArity(words.option(0));
    const withScore = words.endsWith(3, "withscore");
    return ZSET.plan(words, (set, out) => {
      const rank = set.rank(words.text(2));
      if (rank !== undefined) {
        if (withScore) out.array(2);
        out.integer(direction === "forward" ? rank : set.size - 1 - rank);
        if (withScore) writeItem(out, set.score(words.text(2)));
      } else if (withScore) out.nullArray();
      else out.null();
    });
  });
}

type End = "min" | "max";

function pop(set: SortedSet, end: End, most: number, notify: Notify): Scored[] {
  const count = Math.min(most, set.size);
  checkElements(count, SMALLER_COUNT);
  if (count > 0) notify(`zpop${end}`);
  return end === "min" ? set.deleteRange(0, count) : set.deleteRange(set.size - count, set.size).reverse();
}

const POPS: Popping<SortedSet, End, Scored> = { type: ZSET, ends: ["min", "max"], pop, write: writeItems };
const zmpop = multiplePop(POPS, "at-once");
const bzmpop = multiplePop(POPS, "blocking");

function popping(end: End): DataHandler {
  return command((words) => {
    if (words.length > 3) refuse(SYNTAX);
    const count = words.length === 3 ? words.atLeast(0, 2, NOT_POSITIVE) : null;
    return ZSET.plan(words, (set, out, notify) => {
      const popped = pop(set, end, count ?? 1, notify);
      if (count === null) writeItems(out, popped[0] ?? []);
      else writePairs(out, popped, true);
    });
  });
}

export const SORTED_SET_COMMANDS = [
  ...entries("sorted-set", is.READS, [
    ["zrandmember", -2, "6.2.0", "Returns random members.", randomPairs(ZSET, "withscores"), is.SAMPLED],
    ["zscan", -3, "2.8.0", "Iterates over the members.", zscan, is.SAMPLED],
  ]),
  ...entries("sorted-set", is.READS_FAST, [
    ["zcard", 2, "1.2.0", "Counts the members.", zcard, is.MEASURED],
    ["zmscore", -3, "6.2.0", "Returns the scores of several members.", zmscore, is.READ],
    ["zrank", -3, "2.0.0", "Counts the members before this one.", ranking("forward"), is.READ],
    ["zrevrank", -3, "2.0.0", "Counts the members after this one.", ranking("backward"), is.READ],
    ["zscore", 3, "1.2.0", "Returns the member's score.", zscore, is.READ],
  ]),
  ...entries("sorted-set", is.GROWS_FAST, [
    ["zadd", -4, "1.2.0", "Sets the scores of members, with conditions.", adding(null), is.UPDATED],
    ["zincrby", 4, "1.2.0", "Adds to the member's score.", adding("incr"), is.COUNTED],
  ]),
  ...entries("sorted-set", is.SHRINKS_FAST, [
    ["zpopmax", -2, "5.0.0", "Takes the last members.", popping("max"), is.POPPED],
    ["zpopmin", -2, "5.0.0", "Takes the first members.", popping("min"), is.POPPED],
    ["zrem", -3, "1.2.0", "Removes members.", zrem, is.REMOVED],
  ]),
  ...entries("sorted-set", flags("write", "movablekeys"), [
    ["zmpop", -4, "7.0.0", "Takes members from the first set that has any.", zmpop, countedKeys(1, "RW access delete")],
  ]),
  ...entries("sorted-set", flags("write", "blocking", "fast"), [
    ["bzpopmax", -3, "5.0.0", "ZPOPMAX that waits for one of several sets.", blockingPop(POPS, "max"), is.AWAITED],
    ["bzpopmin", -3, "5.0.0", "ZPOPMIN that waits for one of several sets.", blockingPop(POPS, "min"), is.AWAITED],
  ]),
  ...entries("sorted-set", flags("write", "blocking", "movablekeys"), [
    ["bzmpop", -5, "7.0.0", "ZMPOP that waits for a member.", bzmpop, countedKeys(2, "RW access delete")],
  ]),
];
