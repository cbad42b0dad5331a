/**
 * Refuses options that do not exist. A JavaScript caller can misspell one, or use that of another library. The call would
 * then run without its condition, its bound or its expiry.
 */
import { nearest } from "./units.ts";
import type { Doubt } from "./doubts.ts";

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

/** What Redis clients and other stores call our options, in lower case. */
const FOREIGN_NAMES: Readonly<Record<string, readonly [ours: string, form: string]>> = {
  nx: ["when", 'when: "absent"'],
  ifabsent: ["when", 'when: "absent"'],
  xx: ["when", 'when: "present"'],
  ex: ["ttlMs", "ttlMs, which counts milliseconds"],
  px: ["ttlMs", "ttlMs"],
  expirein: ["ttlMs", "ttlMs"],
  expiresin: ["ttlMs", "ttlMs"],
  exat: ["expiresAtMs", "expiresAtMs, which counts milliseconds"],
  pxat: ["expiresAtMs", "expiresAtMs"],
  keepttl: ["when", 'expiresAtMs: "keep"'],
  version: ["when", "the call compareAndSet"],
};

/** The warnings emitted so far. Each is emitted only once, even if the call is in a loop. */
const warned = new Set<string>();
const MAX_WARNINGS = 100;

export function isOptions(given: unknown): boolean {
  return Object.prototype.toString.call(given) === "[object Object]";
}

/** Throws a TypeError. `call` is the function as its caller writes it, such as "openStore". Undefined counts as not given. */
export function refuseUnknownOptions<T>(call: string, options: T, known: OptionNames<T>): void {
  check(call, "", options, known);
}

function check(call: string, path: string, options: unknown, known: NameTree): void {
  if (options === undefined || options === null) return;
  if (!isOptions(options)) {
    // As in set(key, value, "EX", 60) of Redis clients. The argument is not shown, because it can be data.
    const what = path === "" ? `the \`options\` of ${call} are` : `the option \`${path.slice(0, -1)}\` of ${call} is`;
    throw new TypeError(`${what} an object: { ${Object.keys(known).join(", ")} }`);
  }
  // Also called for each operation of a batch, so it allocates nothing.
  for (const name in options) {
    const within = Object.hasOwn(known, name) ? known[name] : undefined;
    if (within === true) continue;
    const value: unknown = Reflect.get(options, name);
    if (within !== undefined) check(call, `${path}${name}.`, value, within);
    else if (value !== undefined && !(name in Object.prototype))
      throw new TypeError(`${call} has no option \`${path}${name}\`; ${hintFor(path, name, Object.keys(known))}`);
  }
}

function hintFor(path: string, name: string, known: readonly string[]): string {
  const [ours = "", form = ""] = FOREIGN_NAMES[name.toLowerCase()] ?? [];
  if (known.includes(ours)) return `use ${form}`;
  const meant = nearest(name, known) ?? known.find((one) => isPartOf(one, name));
  if (meant !== undefined) return `did you mean ${path}${meant}?`;
  return known.length === 0 ? "it has no options" : `the options are ${known.join(", ")}`;
}

export function warnOfDoubts(call: string, doubts: readonly Doubt[]): void {
  for (const { path, text } of doubts) warnOnce(`${call}: ${path.join(".")}: ${text}`);
}

/** Warns of a valid setting that is probably not meant. Each `mistake` is reported once. */
export function warnOnce(mistake: string): void {
  if (warned.has(mistake) || warned.size >= MAX_WARNINGS) return;
  warned.add(mistake);
  process.emitWarning(mistake, { type: "PlogdbWarning", code: "PLOGDB_OPTION" });
}

/** True if one name contains the other. For example, "maxValue" is suggested for "maxValueBytes". */
function isPartOf(known: string, name: string): boolean {
  const [one, other] = [known.toLowerCase(), name.toLowerCase()];
  return one.includes(other) || other.includes(one);
}
