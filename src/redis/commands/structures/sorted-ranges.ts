/**
 * Commands on ranges of a sorted set. Every range, by rank, score or name, becomes two ranks before any member is read.
 * So counting, and the offset of LIMIT, take logarithmic time.
 */
import type { Direction } from "../../../values/structures/elements.ts";
import type { Side, SortedSet } from "../../../values/structures/sorted-set.ts";
import { entries } from "../../plans/command-entry.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import { ZSET } from "./data-types.ts";
import { parseBound } from "../../plans/doubles.ts";
import { writePairs } from "./shapes.ts";
import { storeScored } from "./sorted-sets.ts";
import * as is from "../../plans/traits.ts";
import { command, refuse, run, type Span, spanOf, SYNTAX, type Words } from "../../plans/words.ts";
import { checkElements } from "../../plans/work-limits.ts";
import { KEEP_RANKS, removeRanks } from "../../../values/tasks/ranges.ts";

type By = "rank" | "score" | "lex";
/** `including` is the side on which the range ends if it includes the bound. */
type Bound = (text: string, including: Side) => (set: SortedSet) => number;

const OPPOSITE = { before: "after", after: "before" } as const;

const scoreBound: Bound = (text, including) => {
  const isOpen = text.startsWith("(");
  const score = parseBound(isOpen ? text.slice(1) : text) ?? refuse("ERR min or max is not a float");
  return (set) => set.rankOfScore(score, isOpen ? OPPOSITE[including] : including);
};

const nameBound: Bound = (text, including) => {
  if (text === "-") return () => 0;
  if (text === "+") return (set) => set.size;
  const isOpen = text.startsWith("(");
  if (!isOpen && !text.startsWith("[")) refuse("ERR min or max not valid string range item");
  return (set) => set.rankOfName(text.slice(1), isOpen ? OPPOSITE[including] : including);
};

/** The range that the two arguments from `at` on give. */
function rangeAt(words: Words, at: number, by: By, direction: Direction): (set: SortedSet) => Span {
  const [lowAt, highAt] = direction === "forward" ? [at, at + 1] : [at + 1, at];
  if (by === "rank") {
    const [low, high] = [words.integer(lowAt), words.integer(highAt)];
    return ({ size }) => (direction === "forward" ? spanOf(low, high, size) : spanOf(-1 - low, -1 - high, size));
  }
  const bound = by === "score" ? scoreBound : nameBound;
  const [low, high] = [bound(words.text(lowAt), "before"), bound(words.text(highAt), "after")];
  return (set) => {
    const from = low(set);
    return [from, Math.max(from, high(set))];
  };
}

/** What the name of a command fixes; options decide the rest. */
interface Form {
  by?: By;
  direction?: Direction;
  withScores?: boolean;
}

interface Query {
  readonly withScores: boolean;
  readonly direction: Direction;
  readonly select: (set: SortedSet) => Span;
}

/** The range at `first`, and the options behind it. */
function queryAt(words: Words, first: number, form: Readonly<Form>): Query {
  const chosen: Form = { ...form };
  let [offset, count] = [0, -1];
  for (let at = first + 2; at < words.length; at++) {
    const option = words.option(at);
    if (option === "limit" && at + 2 < words.length) [offset, count] = [words.integer(++at), words.integer(++at)];
    else if (option === "withscores" && form.withScores === undefined) chosen.withScores = true;
    else if (option === "rev" && chosen.direction === undefined) chosen.direction = "backward";
    else if (chosen.by !== undefined) refuse(SYNTAX);
    else chosen.by = words.oneOf(at, ["byscore", "bylex"]) === "bylex" ? "lex" : "score";
  }
  const { by = "rank", direction = "forward", withScores = false } = chosen;
  if (by === "rank" && count !== -1)
    refuse(`${SYNTAX}, LIMIT is only supported in combination with either BYSCORE or BYLEX`);
  if (by === "lex" && withScores) refuse(`${SYNTAX}, WITHSCORES not supported in combination with BYLEX`);
  const range = rangeAt(words, first, by, direction);
  return { withScores, direction, select: (set) => limited(range(set), direction, by === "rank" ? 0 : offset, count) };
}

function limited([from, to]: Span, direction: Direction, offset: number, count: number): Span {
  const length = Math.min(to - from - offset, count < 0 ? Infinity : count);
  if (offset < 0 || length <= 0) return [0, 0];
  return direction === "forward" ? [from + offset, from + offset + length] : [to - offset - length, to - offset];
}

function reading(form: Form): DataHandler {
  return command((words) => {
    const { select, direction, withScores } = queryAt(words, 2, form);
    return ZSET.plan(words, (set, out) => {
      const [from, to] = select(set);
      checkElements(to - from, "ZSCAN, or ZRANGE with shorter ranges");
      const members = set.range(from, to);
      writePairs(out, direction === "forward" ? members : members.reverse(), withScores);
    });
  });
}

const forward = (by: By): DataHandler => reading({ by, direction: "forward" });
const backward = (by: By): DataHandler => reading({ by, direction: "backward" });

const zrangestore = command((words) => {
  const { select } = queryAt(words, 3, { withScores: false });
  return run(words.keys(1, 3), (keyspace, out) => {
    const [target, source] = [words.key(1), words.key(2)];
    const set = ZSET.open(keyspace, source);
    const [from, to] = select(set);
    if (keyspace.isLong(to - from)) ZSET.storeBy(keyspace, target, "zrangestore", KEEP_RANKS, [[from, to]], [source]);
    else storeScored(keyspace, target, "zrangestore", set.range(from, to));
    out.integer(to - from);
  });
});

function counting(by: By): DataHandler {
  return command((words) => {
    const range = rangeAt(words, 2, by, "forward");
    return ZSET.plan(words, (set, out) => {
      const [from, to] = range(set);
      out.integer(to - from);
    });
  });
}

function removing(by: By): DataHandler {
  return command((words) => {
    const range = rangeAt(words, 2, by, "forward");
    return ZSET.plan(words, (set, out, notify, keyspace) => {
      const [from, to] = range(set);
      if (from < to) notify(`zremrangeby${by}`);
      removeRanks(keyspace, words.key(1), [from, to]);
      out.integer(to - from);
    });
  });
}

export const SORTED_RANGE_COMMANDS = [
  ...entries("sorted-set", is.READS, [
    ["zrange", -4, "1.2.0", "Returns the members between two ranks, scores or names.", reading({}), is.READ],
    ["zrangebylex", -4, "2.8.9", "ZRANGE with BYLEX.", forward("lex"), is.READ],
    ["zrangebyscore", -4, "1.0.5", "ZRANGE with BYSCORE.", forward("score"), is.READ],
    ["zrevrange", -4, "1.2.0", "ZRANGE with REV.", backward("rank"), is.READ],
    ["zrevrangebylex", -4, "2.8.9", "ZRANGE with BYLEX and REV.", backward("lex"), is.READ],
    ["zrevrangebyscore", -4, "2.2.0", "ZRANGE with BYSCORE and REV.", backward("score"), is.READ],
  ]),
  ...entries("sorted-set", is.READS_FAST, [
    ["zcount", 4, "2.0.0", "Counts the members between two scores.", counting("score"), is.READ],
    ["zlexcount", 4, "2.8.9", "Counts the members between two names.", counting("lex"), is.READ],
  ]),
  ...entries("sorted-set", is.GROWS, [
    ["zrangestore", -5, "6.2.0", "Stores the result of ZRANGE.", zrangestore, is.STORED_FROM_ONE],
  ]),
  ...entries("sorted-set", is.SHRINKS, [
    ["zremrangebylex", 4, "2.8.9", "Removes the members between two names.", removing("lex"), is.REMOVED],
    ["zremrangebyrank", 4, "2.0.0", "Removes the members between two ranks.", removing("rank"), is.REMOVED],
    ["zremrangebyscore", 4, "1.2.0", "Removes the members between two scores.", removing("score"), is.REMOVED],
  ]),
];
