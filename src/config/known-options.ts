/**
 * Warns of options that do not exist. A JavaScript caller can misspell an option, and the default would then apply
 * silently. An unknown option causes a process warning and not an error, because a program may pass an object that it
 * also uses for other things. Only an option whose loss would widen a result is an error.
 */
import { nearest } from "./units.js";
import type { Doubt } from "./doubts.js";

/** The names that an object of options may have. `true`: a value; an object: the names within it. */
export type OptionNames<T> = {
  readonly [K in keyof Required<T> as Exclude<K, symbol>]: true | OptionNames<NonNullable<T[K]>>;
};

/**
 * A parameter from which the compiler infers `Given`, but which it checks as `Known`. So it refuses unknown options in an
 * object literal, which it would accept for a parameter of the type `Given`.
 */
export type OnlyKnown<Given, Known> = [Given] extends [unknown] ? Known : Given;

interface NameTree {
  readonly [name: string]: true | NameTree;
}

/** The warnings emitted so far. Each is emitted only once, even if the call is in a loop. */
const warned = new Set<string>();
const MAX_WARNINGS = 100;

/** `call` is the function as its caller writes it, such as "openStore". */
export function warnOfUnknownOptions<T>(call: string, options: T, known: OptionNames<T>): void {
  // As in set(key, value, "EX", 60) of Redis clients. The text is not shown, because it can be data.
  const isValue = options instanceof Date || Array.isArray(options) || ArrayBuffer.isView(options);
  if (isValue || (typeof options !== "object" && options !== undefined))
    warn(call, "", `that is a ${isValue ? "list or date" : typeof options}`, Object.keys(known));
  else check(call, "", options, known);
}

function check(call: string, path: string, options: unknown, known: NameTree): void {
  if (typeof options !== "object" || options === null || Array.isArray(options)) return;
  // Also called for each operation of a batch, so it allocates nothing.
  for (const name in options) {
    if (!Object.hasOwn(options, name)) continue;
    const within = Object.hasOwn(known, name) ? known[name] : undefined;
    if (within === undefined) warn(call, path, name, Object.keys(known));
    else if (within !== true) check(call, `${path}${name}.`, Reflect.get(options, name), within);
  }
}

function warn(call: string, path: string, name: string, known: readonly string[]): void {
  const option = `${call}: there is no option ${path}${name}`;
  if (warned.has(option)) return;
  const meant = nearest(name, known) ?? known.find((one) => isPartOf(one, name));
  const all = known.length === 0 ? "this call has no options" : `the options are ${known.join(", ")}`;
  const hint = meant === undefined ? all : `did you mean ${path}${meant}?`;
  warnOnce(option, `, and it has no effect; ${hint}`);
}

export function warnOfDoubts(call: string, doubts: readonly Doubt[]): void {
  for (const { path, text } of doubts) warnOnce(`${call}: ${path.join(".")}: ${text}`);
}

/** Warns of a wrong call. Each `mistake` is reported once. */
export function warnOnce(mistake: string, advice = ""): void {
  if (warned.has(mistake) || warned.size >= MAX_WARNINGS) return;
  warned.add(mistake);
  process.emitWarning(mistake + advice, { type: "PlogdbWarning", code: "PLOGDB_OPTION" });
}

/** True if one name contains the other. For example, "maxValue" is suggested for "maxValueBytes". */
function isPartOf(known: string, name: string): boolean {
  const [one, other] = [known.toLowerCase(), name.toLowerCase()];
  return one.includes(other) || other.includes(one);
}

/** What other libraries, and other calls of this one, call the bounds of a range. */
const BOUND_NAMES =
  /^(start|end|begin|stop|from|to|after|before|above|below|lower|upper|min|max|since|until|gte?|lte?|prefix|match|pattern)(At|After|Before|Bound|Key|sWith)?$/;
/** Their misspellings are recognized. Shorter names are close to too many words. */
const NARROWING = ["prefix", "limit", "cursor"];
/** As in the options of ioredis and Keyv. */
const LIKE_PREFIX = /^(.+Prefix|namespace)$/;
const LIKE_FROM = /^(form|frm|fom|from.+)$/;

/**
 * Like `warnOfUnknownOptions`, for a call that returns more without some option. It throws a TypeError for an unknown option
 * that looks like a bound, or is a misspelt one. If the call has `bounds` and none is given, it throws for any option with data
 * as its value. An option that only repeats the call's `argument`, as in restore(o.from, o), is no error.
 */
export function checkBounds<T>(
  call: string,
  options: T,
  known: OptionNames<T>,
  bounds: readonly (keyof T)[],
  argument?: unknown,
): void {
  const names = Object.keys(known);
  for (const [name, value] of typeof options === "object" && options !== null ? Object.entries(options) : []) {
    if (names.includes(name) || !isData(value) || value === argument) continue;
    const lacksPrefix = names.includes("prefix") && Reflect.get(options as object, "prefix") === undefined;
    const meant = lacksPrefix && LIKE_PREFIX.test(name) ? "prefix" : meantBy(name, names);
    const isBounded = bounds.length === 0 || bounds.some((bound) => options[bound] !== undefined);
    if (isBounded && !BOUND_NAMES.test(name) && meant === undefined) continue;
    const hint = meant === undefined ? `the options are ${names.join(", ")}` : `did you mean ${meant}?`;
    throw new TypeError(`${call} has no option \`${name}\`, and would take more than you may have meant; ${hint}`);
  }
  warnOfUnknownOptions(call, options, known);
}

/** The narrowing option of which `name` is a misspelling. */
function meantBy(name: string, known: readonly string[]): string | undefined {
  if (known.includes("from") && LIKE_FROM.test(name)) return "from";
  const narrowing = known.filter((one) => NARROWING.includes(one));
  return nearest(name, narrowing);
}

/** False for what can be no bound: flags, functions, and objects of classes, such as a signal or a logger. */
function isData(value: unknown): boolean {
  if (typeof value !== "object") return ["string", "number", "bigint"].includes(typeof value);
  if (value === null) return false;
  const isBuiltIn =
    Array.isArray(value) || ArrayBuffer.isView(value) || value instanceof RegExp || value instanceof Date;
  return isBuiltIn || Object.getPrototypeOf(value) === Object.prototype;
}
