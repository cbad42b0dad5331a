/** Commands on lists. */
import type { End, List } from "../../../values/structures/list.ts";
import { wrongArity } from "../../plans/arguments.ts";
import { countedKeys, entries, flags } from "../../plans/command-entry.ts";
import type { DataHandler, DataPlan } from "../../plans/data-plan.ts";
import { LIST, type Notify } from "./data-types.ts";
import { blockingPop, fromFirst, multiplePop, type Popping, popPlan, timeoutMsAt } from "./popping.ts";
import { writeIntegers, writeItem, writeItems } from "./shapes.ts";
import * as is from "../../plans/traits.ts";
import { command, NOT_POSITIVE, refuse, spanOf, type Words } from "../../plans/words.ts";
import { checkElements, SMALLER_COUNT } from "../../plans/work-limits.ts";
import { removeOccurrences } from "../../../values/tasks/ranges.ts";

const ENDS: readonly End[] = ["left", "right"];
const PUSH_EVENTS = { left: "lpush", right: "rpush" };
const POP_EVENTS = { left: "lpop", right: "rpop" };

function pushing(end: End, onto: "any" | "existing"): DataHandler {
  return command((words) =>
    LIST.plan(words, (list, out, notify) => {
      if (onto === "any" || list.size > 0) {
        for (let at = 2; at < words.length; at++) list.push(end, words.text(at));
        notify(PUSH_EVENTS[end]);
      }
      out.integer(list.size);
    }),
  );
}

function pop(list: List, end: End, count: number, notify: Notify): string[] {
  checkElements(Math.min(count, list.size), SMALLER_COUNT);
  const popped = list.pop(end, count);
  if (popped.length > 0) notify(POP_EVENTS[end]);
  return popped;
}

const POPS: Popping<List, End, string> = { type: LIST, ends: ENDS, pop, write: writeItem };
const lmpop = multiplePop(POPS, "at-once");
const blmpop = multiplePop(POPS, "blocking");

function popping(end: End): DataHandler {
  return command((words) => {
    if (words.length > 3) return wrongArity(words.option(0));
    const count = words.length === 3 ? words.atLeast(0, 2, NOT_POSITIVE) : null;
    return LIST.plan(words, (list, out, notify) => {
      if (count === null) writeItem(out, pop(list, end, 1, notify)[0]);
      else if (list.size === 0) out.nullArray();
      else writeItems(out, pop(list, end, count, notify));
    });
  });
}

function move(words: Words, from: End, to: End, timeoutMs: number | null): DataPlan {
  const targetKey = words.key(2);
  const attempt = fromFirst(LIST, [words.key(1)], (source, sourceKey, keyspace, out) => {
    const target = LIST.open(keyspace, targetKey);
    const [element = ""] = source.pop(from, 1);
    target.push(to, element);
    LIST.notify(keyspace, targetKey, PUSH_EVENTS[to]);
    LIST.notify(keyspace, sourceKey, POP_EVENTS[from]);
    out.latin1(element);
  });
  return popPlan(words.keys(1, 3), timeoutMs, attempt, (out) => out.null());
}

const lmove = command((words) => move(words, words.oneOf(3, ENDS), words.oneOf(4, ENDS), null));
const blmove = command((words) => move(words, words.oneOf(3, ENDS), words.oneOf(4, ENDS), timeoutMsAt(words, 5)));
const rpoplpush = command((words) => move(words, "right", "left", null));
const brpoplpush = command((words) => move(words, "right", "left", timeoutMsAt(words, 3)));

const llen = command((words) => LIST.plan(words, (list, out) => out.integer(list.size)));

function indexIn({ size }: List, index: number): number {
  return index < 0 ? size + index : index;
}

const lindex = command((words) =>
  LIST.plan(words, (list, out) => {
    const index = list.size === 0 ? 0 : indexIn(list, words.integer(2));
    writeItem(out, list.range(index, index + 1)[0]);
  }),
);

const lset = command((words) =>
  LIST.plan(words, (list, out, notify) => {
    if (list.size === 0) refuse("ERR no such key");
    if (!list.set(indexIn(list, words.integer(2)), words.text(3))) refuse("ERR index out of range");
    notify("lset");
    out.simple("OK");
  }),
);

const lrange = command((words) => {
  const [first, last] = [words.integer(2), words.integer(3)];
  return LIST.plan(words, (list, out) => {
    const [from, to] = spanOf(first, last, list.size);
    checkElements(to - from, "LRANGE with shorter ranges");
    writeItems(out, list.range(from, to));
  });
});

const ltrim = command((words) => {
  const [first, last] = [words.integer(2), words.integer(3)];
  return LIST.plan(words, (list, out, notify) => {
    if (list.size > 0) notify("ltrim");
    list.trim(...spanOf(first, last, list.size));
    out.simple("OK");
  });
});

const linsert = command((words) => {
  const offset = words.oneOf(2, ["before", "after"]) === "after" ? 1 : 0;
  return LIST.plan(words, (list, out, notify) => {
    const [pivot] = list.find(words.text(3), "left", 1);
    if (pivot !== undefined) {
      list.insert(pivot + offset, words.text(4));
      notify("linsert");
    }
    out.integer(pivot === undefined && list.size > 0 ? -1 : list.size);
  });
});

/** In counts and lengths, 0 stands for "all". */
const orAll = (count: number): number => (count === 0 ? Infinity : count);

const lrem = command((words) => {
  const count = words.integer(2);
  const wanted = { element: words.text(3), end: count < 0 ? "right" : "left", count: orAll(Math.abs(count)) } as const;
  return LIST.plan(words, (_list, out, notify, keyspace) => {
    const removed = removeOccurrences(keyspace, words.key(1), wanted);
    if (removed > 0) notify("lrem");
    out.integer(removed);
  });
});

const ZERO_RANK =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
  "or use negative to start from the end of the list";

const lpos = command((words) => {
  let rank = 1;
  let count: number | null = null;
  let within = 0;
  for (let at = 3; at < words.length; at += 2) {
    const option = words.oneOf(at, ["rank", "count", "maxlen"]);
    if (option === "rank") rank = words.negatable(at + 1);
    else if (option === "count") count = words.atLeast(0, at + 1, "ERR COUNT can't be negative");
    else within = words.atLeast(0, at + 1, "ERR MAXLEN can't be negative");
    if (rank === 0) refuse(ZERO_RANK);
  }
  const end = rank < 0 ? "right" : "left";
  const skipped = Math.abs(rank) - 1;
  return LIST.plan(words, (list, out) => {
    const found = list.find(words.text(2), end, skipped + orAll(count ?? 1), orAll(within)).slice(skipped);
    if (count !== null) writeIntegers(out, found);
    else if (found[0] === undefined) out.null();
    else out.integer(found[0]);
  });
});

export const LIST_COMMANDS = [
  ...entries("list", is.READS, [
    ["lindex", 3, "1.0.0", "Returns the element at an index.", lindex, is.READ],
    ["lpos", -3, "6.0.6", "Finds the indexes of an element.", lpos, is.READ],
    ["lrange", 4, "1.0.0", "Returns the elements between two indexes.", lrange, is.READ],
  ]),
  ...entries("list", is.READS_FAST, [["llen", 2, "1.0.0", "Counts the elements.", llen, is.MEASURED]]),
  ...entries("list", is.GROWS, [
    ["linsert", 5, "2.2.0", "Puts an element next to another.", linsert, is.INSERTED],
    ["lmove", 5, "6.2.0", "Moves an element between the ends of two lists.", lmove, is.MOVED],
    ["lset", 4, "1.0.0", "Replaces the element at an index.", lset, is.UPDATED],
    ["rpoplpush", 3, "1.2.0", "LMOVE from the right to the left.", rpoplpush, is.MOVED],
  ]),
  ...entries("list", is.GROWS_FAST, [
    ["lpush", -3, "1.0.0", "Adds elements at the left end.", pushing("left", "any"), is.INSERTED],
    ["lpushx", -3, "2.2.0", "LPUSH if the list exists.", pushing("left", "existing"), is.INSERTED],
    ["rpush", -3, "1.0.0", "Adds elements at the right end.", pushing("right", "any"), is.INSERTED],
    ["rpushx", -3, "2.2.0", "RPUSH if the list exists.", pushing("right", "existing"), is.INSERTED],
  ]),
  ...entries("list", is.SHRINKS, [
    ["lrem", 4, "1.0.0", "Removes occurrences of an element.", lrem, is.REMOVED],
    ["ltrim", 4, "1.0.0", "Keeps only the elements between two indexes.", ltrim, is.REMOVED],
  ]),
  ...entries("list", is.SHRINKS_FAST, [
    ["lpop", -2, "1.0.0", "Takes elements from the left end.", popping("left"), is.POPPED],
    ["rpop", -2, "1.0.0", "Takes elements from the right end.", popping("right"), is.POPPED],
  ]),
  ...entries("list", flags("write", "movablekeys"), [
    [
      "lmpop",
      -4,
      "7.0.0",
      "Takes elements from the first list that has any.",
      lmpop,
      countedKeys(1, "RW access delete"),
    ],
  ]),
  ...entries("list", flags("write", "blocking"), [
    ["blpop", -3, "2.0.0", "LPOP that waits for one of several lists.", blockingPop(POPS, "left"), is.AWAITED],
    ["brpop", -3, "2.0.0", "RPOP that waits for one of several lists.", blockingPop(POPS, "right"), is.AWAITED],
  ]),
  ...entries("list", flags("write", "denyoom", "blocking"), [
    ["blmove", 6, "6.2.0", "LMOVE that waits for an element.", blmove, is.MOVED],
    ["brpoplpush", 4, "2.2.0", "RPOPLPUSH that waits for an element.", brpoplpush, is.MOVED],
  ]),
  ...entries("list", flags("write", "blocking", "movablekeys"), [
    ["blmpop", -5, "7.0.0", "LMPOP that waits for an element.", blmpop, countedKeys(2, "RW access delete")],
  ]),
];
