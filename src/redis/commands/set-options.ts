/**
 * Reads the options of SET and GETEX as Redis does. The same options may be combined or repeated as in Redis, and a
 * time is checked only after all options are parsed.
 */
import type { Condition, Expiring } from "../../values/operation.ts";
import { type ErrorPlan, error, type DataFacts } from "../plans/data-plan.ts";
import type { Arguments } from "../resp/stored-arguments.ts";
import {
  expiryTimeOf,
  digitsAt,
  invalidExpire,
  NOT_INTEGER,
  SYNTAX_ERROR,
  type TimeForm,
  ttlOf,
} from "../plans/arguments.ts";

export const UNCONDITIONAL: Condition = { kind: "none" };
export const IF_ABSENT: Condition = { kind: "absent" };
const IF_PRESENT: Condition = { kind: "present" };

const DIGEST = /^[0-9a-f]{16}$/;
const BAD_DIGEST = error("ERR digest must be exactly 16 hexadecimal characters");

type TimeWord = "ex" | "px" | "exat" | "pxat";

export const TIME_FORMS: Readonly<Record<TimeWord, TimeForm>> = {
  ex: { unitMs: 1000, from: "now" },
  px: { unitMs: 1, from: "now" },
  exat: { unitMs: 1000, from: "epoch" },
  pxat: { unitMs: 1, from: "epoch" },
};
const TIME_WORDS: readonly TimeWord[] = ["ex", "px", "exat", "pxat"];
const CONDITION_WORDS = ["ifeq", "ifne", "ifdeq", "ifdne"] as const;

/** The parsed options. The time is not parsed yet: it is the argument at `timeIndex`. */
export interface Options {
  condition: Condition | null;
  returnOld: boolean;
  /** "keep": KEEPTTL; "drop": PERSIST. */
  deadline: TimeWord | "keep" | "drop" | null;
  timeIndex: number;
}

/** The options from argument `index` on. */
export function readOptions(args: Arguments, index: number, command: "set" | "getex"): Options | ErrorPlan {
  const options: Options = { condition: null, returnOld: false, deadline: null, timeIndex: 0 };
  let at = index;
  while (at < args.argc) {
    const taken = readTime(args, at, command, options) || (command === "set" ? readSetWord(args, at, options) : 0);
    if (taken === 0) return SYNTAX_ERROR;
    if (typeof taken !== "number") return taken;
    at += taken;
  }
  return options;
}

/**
 * Reads an option about the expiry time, and returns the number of arguments taken. 0: the word is no such option, or
 * is not allowed here.
 */
function readTime(args: Arguments, at: number, command: "set" | "getex", options: Options): number {
  const [word, deadline] = command === "set" ? (["keepttl", "keep"] as const) : (["persist", "drop"] as const);
  if (args.is(at, word)) {
    if (options.deadline !== null && options.deadline !== deadline) return 0;
    options.deadline = deadline;
    return 1;
  }
  const time = TIME_WORDS.find((name) => args.is(at, name));
  if (time === undefined || at + 1 >= args.argc) return 0;
  if (options.deadline !== null && options.deadline !== time) return 0;
  options.deadline = time;
  options.timeIndex = at + 1;
  return 2;
}

function readSetWord(args: Arguments, at: number, options: Options): number | ErrorPlan {
  if (args.is(at, "get")) {
    options.returnOld = true;
    return 1;
  }
  const plain = args.is(at, "nx") ? IF_ABSENT : args.is(at, "xx") ? IF_PRESENT : null;
  if (plain !== null) {
    if (options.condition !== null && options.condition !== plain) return 0;
    options.condition = plain;
    return 1;
  }
  if (options.condition !== null) return 0;
  const condition = readCondition(args, at);
  if (condition === null) return 0;
  if (condition.kind === "error") return condition;
  options.condition = condition;
  return 2;
}

/** IFEQ, IFNE, IFDEQ or IFDNE with its operand; null: another word, or no operand. */
export function readCondition(args: Arguments, at: number): Condition | ErrorPlan | null {
  const word = CONDITION_WORDS.find((name) => args.is(at, name));
  if (word === undefined || at + 1 >= args.argc) return null;
  if (word === "ifeq" || word === "ifne") {
    return { kind: word === "ifeq" ? "equal" : "different", value: args.bytes(at + 1) };
  }
  const digest = args.bytesOf(at + 1) === 16 ? args.latin1(at + 1).toLowerCase() : "";
  return DIGEST.test(digest) ? { kind: word === "ifdeq" ? "digest" : "other-digest", digest } : BAD_DIGEST;
}

/** The expiry time at argument `index` for commands that accept only times above zero. */
export function positiveExpiry(
  args: Arguments,
  index: number,
  form: TimeForm,
  command: string,
  facts: Pick<DataFacts, "now">,
): Expiring | ErrorPlan {
  const digits = digitsAt(args, index);
  if (digits === null) return NOT_INTEGER;
  const isPositive = digits !== "0" && !digits.startsWith("-");
  const expiryMs = isPositive ? expiryTimeOf(digits, form, command, facts) : invalidExpire(command);
  return typeof expiryMs === "number" ? { expiryMs, ttlMs: ttlOf(digits, form) } : expiryMs;
}
