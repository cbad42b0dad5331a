/**
 * The parameters that CONFIG SET changes, with the names and the values of Redis. The file has them under `parameters`.
 * Both read them with this table, so neither can know a parameter that the other lacks.
 */
import type { ServerParameters } from "./server-config.ts";
import type { Parsed } from "./units.ts";

export type { ServerParameters };
export type ParameterName = keyof ServerParameters;

export const DEFAULT_PARAMETERS: ServerParameters = {
  "acllog-max-len": 128,
  "command-order": "connection",
  "latency-monitor-threshold": 0,
  "latency-tracking": true,
  "latency-tracking-info-percentiles": [50, 99, 99.9],
  "notify-keyspace-events": "",
  "slowlog-log-slower-than": 10_000,
  "slowlog-max-len": 128,
  timeout: 0,
  "tracking-table-max-keys": 1_000_000,
};

export const MAX_SLOW_ENTRIES = 4096;
const MAX_PERCENTILES = 100;
/** In seconds or milliseconds. */
const MAX_TIME = 2 ** 31 - 1;
/** The classes of events for which "A" stands. */
const CLASSES_OF_A = "g$lshzxetd";

const PARSERS: { readonly [Name in ParameterName]: (text: string) => Parsed<ServerParameters[Name]> } = {
  "acllog-max-len": integer(0, MAX_SLOW_ENTRIES),
  "command-order": commandOrder,
  "latency-monitor-threshold": integer(0, MAX_TIME),
  "latency-tracking": yesOrNo,
  "latency-tracking-info-percentiles": percentiles,
  "notify-keyspace-events": eventClasses,
  "slowlog-log-slower-than": integer(-1, Number.MAX_SAFE_INTEGER),
  "slowlog-max-len": integer(0, MAX_SLOW_ENTRIES),
  timeout: integer(0, MAX_TIME),
  "tracking-table-max-keys": integer(0, Number.MAX_SAFE_INTEGER),
};

export function isParameterName(name: string): name is ParameterName {
  return Object.hasOwn(PARSERS, name);
}

/** An object with one field for each parameter. */
export function byParameter<Value>(valueOf: (name: ParameterName) => Value): Record<ParameterName, Value> {
  const entries = Object.keys(PARSERS)
    .filter(isParameterName)
    .map((name) => [name, valueOf(name)]);
  return Object.fromEntries(entries) as Record<ParameterName, Value>; // fromEntries forgets the names
}

/** The result has only the field `name`. */
export function parseParameter(name: ParameterName, text: string): Parsed<Partial<ServerParameters>> {
  const parsed = PARSERS[name](text);
  return parsed.ok ? { ok: true, value: { [name]: parsed.value } } : parsed;
}

/** A value of the file or of ServerParameters, as CONFIG writes it. */
export function parameterText(value: unknown): string {
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (Array.isArray(value)) return value.map(parameterText).join(" ");
  return typeof value === "string" ? value : JSON.stringify(value);
}

export function hasEventClass(classes: string, letter: string): boolean {
  return classes.includes(letter) || (classes.includes("A") && CLASSES_OF_A.includes(letter));
}

function integer(min: number, max: number): (text: string) => Parsed<number> {
  return (text) => {
    if (!/^-?[0-9]{1,16}$/.test(text)) return { ok: false, problem: "argument couldn't be parsed into an integer" };
    const value = Number(text);
    if (value >= min && value <= max) return { ok: true, value };
    return { ok: false, problem: `argument must be between ${min} and ${max} inclusive` };
  };
}

function yesOrNo(text: string): Parsed<boolean> {
  const word = text.toLowerCase();
  if (word === "yes" || word === "no") return { ok: true, value: word === "yes" };
  return { ok: false, problem: "argument must be 'yes' or 'no'" };
}

function commandOrder(text: string): Parsed<ServerParameters["command-order"]> {
  const value = text.toLowerCase();
  if (value === "connection" || value === "key" || value === "declared") return { ok: true, value };
  return { ok: false, problem: "argument must be 'connection', 'key' or 'declared'" };
}

function percentiles(text: string): Parsed<readonly number[]> {
  const value =
    text.trim() === ""
      ? []
      : text
          .trim()
          .split(/\s+/, MAX_PERCENTILES + 1)
          .map(Number);
  if (value.length <= MAX_PERCENTILES && value.every((one) => one >= 0 && one <= 100)) return { ok: true, value };
  return { ok: false, problem: `argument must be at most ${MAX_PERCENTILES} numbers between 0 and 100` };
}

/** Brings the letters into the order of Redis. */
function eventClasses(text: string): Parsed<string> {
  if (/[^Ag$lshzxetdnKEm]/.test(text))
    return { ok: false, problem: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." };
  const letters = Array.from(`${CLASSES_OF_A}nKEm`).filter((letter) => hasEventClass(text, letter));
  return { ok: true, value: letters.join("").replace(CLASSES_OF_A, "A") };
}
