/**
 * The effect of each command that Redis and Valkey write into append-only files. Commands on strings and on whole keys
 * are applied here, those on structures in structure-commands.ts. Of a command on a type that a cluster lacks, only the
 * type of its key is noted. Any other command is an error, because it could have changed any key.
 */
import { addLongDoubles, formatLongDouble, parseLongDouble } from "../../../../values/long-double.ts";
import { itemOfDump } from "../rdb-file.ts";
import { bitField, bitOperation, setBit } from "./bit-commands.ts";
import { BadCommand, integerOf, type LoggedCommand } from "./command-reader.ts";
import { allowsExpiry, TIMES, timeOf } from "./expiry.ts";
import { type Entry, mayBeAbsent, type ReplayedKeys, valueOf } from "./keyspace.ts";
import { isStructureCommand, replayOnStructure, usesOnlyFirstKey } from "./structure-commands.ts";
import { changeLibraries } from "./function-commands.ts";

type Effect = (space: ReplayedKeys, command: LoggedCommand) => unknown;
type Options = ReadonlyMap<string, number>;

const NO_OPTIONS: Options = new Map();
const only = (option: string, at = 0): Options => new Map([[option, at]]);

/** A table by name, from rows with several names each. */
function byName<T>(rows: Readonly<Record<string, T>>): ReadonlyMap<string, T> {
  return new Map(Object.entries(rows).flatMap(([names, value]) => names.split(" ").map((name) => [name, value])));
}

const EFFECTS = byName<Effect>({
  select: (space, command) => (space.selected = command.index(1)),
  flushall: (space) => space.flushAll(),
  flushdb: (space) => space.flushSelected(),
  swapdb: (space, command) => space.swap(command.index(1), command.index(2)),
  "set getset": (space, command) => {
    const options = command.options(3, ["nx", "xx", "get", "keepttl"], [...TIMES, "ifeq", "ifne", "ifdeq", "ifdne"]);
    setAll(space, command, [[1, 2]], options);
  },
  setex: (space, command) => setAll(space, command, [[1, 3]], only("ex", 2)),
  psetex: (space, command) => setAll(space, command, [[1, 3]], only("px", 2)),
  mset: (space, command) => setAll(space, command, pairs(1, command.words.length), NO_OPTIONS),
  "setnx msetnx": (space, command) => setAll(space, command, pairs(1, command.words.length), only("nx")),
  msetex: (space, command) => {
    const end = 2 + 2 * command.index(1);
    if (end > command.words.length) throw new BadCommand("lacks an argument");
    setAll(space, command, pairs(2, end), command.options(end, ["nx", "xx", "keepttl"], TIMES));
  },
  append: (space, command) => {
    const entry = space.string(command.key(1));
    overwrite(space, command.key(1), entry?.kind === "string" ? entry.length : 0, command.bytes(2));
  },
  setrange: (space, command) => {
    if (command.bytes(3).length > 0) overwrite(space, command.key(1), command.index(2), command.bytes(3));
  },
  "incr decr incrby decrby": (space, command) => {
    const amount = (command.name.endsWith("by") ? command.integer(2) : 1n) * (command.name.startsWith("d") ? -1n : 1n);
    changeNumber(space, command.key(1), (text) => String(integerOf(String(integerOf(text) + amount))));
  },
  incrbyfloat: (space, command) => changeNumber(space, command.key(1), (text) => floatSum(text, command.key(2))),
  setbit: setBit,
  bitfield: bitField,
  bitop: bitOperation,
  "del unlink getdel": (space, { words }) => {
    for (const word of words.slice(1)) space.keys().delete(word.toString("latin1"));
  },
  expire: expireBy("ex"),
  pexpire: expireBy("px"),
  expireat: expireBy("exat"),
  pexpireat: expireBy("pxat"),
  persist: (space, command) => {
    const entry = space.keys().get(command.key(1));
    if (entry !== undefined) entry.expiryMs = 0;
  },
  rename: (space, command) => move(space, command.key(1), space.selected, command.key(2)),
  renamenx: (space, command) => {
    if (space.existing(command.key(2)) === undefined) move(space, command.key(1), space.selected, command.key(2));
  },
  move: (space, command) => {
    const [key, database, options] = [command.key(1), command.index(2), command.options(3, ["replace"])];
    if (options.has("replace") || space.existing(key, database) === undefined) move(space, key, database, key);
  },
  copy,
  "restore restore-asking": restore,
  function: changeLibraries,
});

/** Commands that can create their first key with a type that a cluster lacks. */
const CREATORS = byName({ "arset armset arinsert arring": "array", "vadd json.set json.mset json.merge": "module" });

/** Commands that create no key and change none that is copied, with what they concern. */
const OTHERS = byName({
  "ardel ardelrange arseek": "array",
  "vrem vsetattr": "module",
  script: "scripts",
  "ping publish spublish": "messages",
});

/** The modules that come with Redis 8 change only keys of their own types. */
const MODULE_COMMAND = /^(json|bf|cf|cms|topk|tdigest|ts|ft)\./;

/** The words that name all keys which a command changes, for the commands that can fail on one odd key. */
const CHANGED = byName<(command: LoggedCommand) => readonly number[]>({
  "set getset setex psetex append setrange incr decr incrby decrby incrbyfloat setbit bitfield": () => [1],
  "expire pexpire expireat pexpireat restore restore-asking pfmerge pfcount geosearchstore zrangestore": () => [1],
  "sdiffstore sinterstore sunionstore zdiffstore zinterstore zunionstore": () => [1],
  "lmove rpoplpush smove": () => [1, 2],
  "bitop xgroup": () => [2],
  "lmpop zmpop": (command) => [...command.words.keys()].slice(2, 2 + command.index(1)),
  "sort georadius georadiusbymember": (command) =>
    [...command.words.keys()].filter((at) => at > 2 && /^store(dist)?$/.test(command.option(at - 1))),
});

/**
 * Returns null if the command was applied, and otherwise what it concerns. If its effect cannot be computed, its keys
 * become odd. Throws BadCommand if these keys are unknown too.
 */
export function replay(space: ReplayedKeys, command: LoggedCommand): string | null {
  try {
    return apply(space, command);
  } catch (error) {
    const { name } = command;
    const changed = usesOnlyFirstKey(name) || CREATORS.has(name) ? [1] : CHANGED.get(name)?.(command);
    if (!(error instanceof BadCommand) || changed === undefined) throw error;
    const why = `${name.toUpperCase()} ${error.message}`;
    for (const at of changed) space.setOdd(command.key(at), why);
    return why;
  }
}

function apply(space: ReplayedKeys, command: LoggedCommand): string | null {
  const { name } = command;
  const effect = EFFECTS.get(name);
  if (effect !== undefined) {
    effect(space, command);
    return null;
  }
  if (isStructureCommand(name)) return replayOnStructure(space, command);
  const type = CREATORS.get(name);
  if (type !== undefined) {
    const key = command.key(1);
    if (space.string(key) !== undefined) throw new BadCommand("is not possible on a string");
    const expiryMs = space.keys().get(key)?.expiryMs ?? 0;
    space.keys().set(key, { kind: "collection", why: type, expiryMs });
    return type;
  }
  const concern = MODULE_COMMAND.test(name) ? "module" : OTHERS.get(name);
  if (concern === undefined) throw new BadCommand("has an unknown effect");
  return concern;
}

/** The words that `replay` may use as keys. Null: it may read any key. */
export function possibleKeys({ name, words }: LoggedCommand): readonly Buffer[] | null {
  if (name === "sort" && words.some((word) => word.includes("*"))) return null;
  if (OTHERS.has(name)) return [];
  return words.slice(1, name === "set" || name === "append" || usesOnlyFirstKey(name) ? 2 : words.length);
}

/** The indexes of a key and of its value. */
type Pair = readonly [key: number, value: number];

function pairs(first: number, end: number): readonly Pair[] {
  return Array.from({ length: Math.ceil((end - first) / 2) }, (_, i) => [first + 2 * i, first + 2 * i + 1]);
}

function setAll(space: ReplayedKeys, command: LoggedCommand, all: readonly Pair[], options: Options): void {
  if (!all.every(([at]) => conditionHolds(space, command, command.key(at), options))) return;
  const time = [...options].find(([name]) => TIMES.includes(name));
  for (const [keyAt, valueAt] of all) {
    const key = command.key(keyAt);
    const old = space.keys().get(key);
    const kept = options.has("keepttl") ? (old?.expiryMs ?? 0) : 0;
    // The expiry time stays only if the collection still had elements, which is not tracked.
    if (kept !== 0 && old?.kind === "collection") throw new BadCommand("keeps the deadline of a key of another type");
    if (options.has("keepttl") && old?.kind === "opaque" && old.isOdd === true) continue; // its expiry time is unknown
    space.set(
      key,
      command.bytes(valueAt),
      time === undefined ? kept : timeOf(time[0], command.integer(time[1]), space.nowMs),
    );
  }
}

/** A condition that cannot be evaluated here has held, because a server logs only commands with an effect. */
function conditionHolds(space: ReplayedKeys, command: LoggedCommand, key: string, options: Options): boolean {
  const entry = space.keys().get(key);
  if (entry === undefined) return !options.has("xx") && !options.has("ifeq");
  if (options.has("nx")) return mayBeAbsent(entry);
  const at = options.get("ifeq") ?? options.get("ifne");
  return (
    at === undefined || entry.kind !== "string" || valueOf(entry).equals(command.bytes(at)) === options.has("ifeq")
  );
}

function expireBy(form: string): Effect {
  return (space, command) => {
    const [entry, ms] = [space.keys().get(command.key(1)), timeOf(form, command.integer(2), space.nowMs)];
    const options = command.options(3, ["nx", "xx", "gt", "lt"]);
    if (entry === undefined) return;
    if (allowsExpiry(options, entry.expiryMs, ms) || entry.kind === "collection") entry.expiryMs = ms;
  };
}

function overwrite(space: ReplayedKeys, key: string, offset: number, part: Buffer): void {
  space.grown(key, offset + part.length)?.set(part, offset);
}

function changeNumber(space: ReplayedKeys, key: string, change: (text: string) => string): void {
  const entry = space.string(key);
  if (entry === undefined) space.set(key, Buffer.from(change("0")), 0);
  else if (entry.kind === "string")
    space.set(key, Buffer.from(change(valueOf(entry).toString("latin1"))), entry.expiryMs);
}

function floatSum(one: string, other: string): string {
  const [a, b] = [parseLongDouble(one), parseLongDouble(other)];
  const sum = a === null || b === null ? null : addLongDoubles(a, b);
  if (sum === null) throw new BadCommand("needs finite numbers");
  return formatLongDouble(sum);
}

function move(space: ReplayedKeys, from: string, database: number, to: string): void {
  const entry = sourceOf(space, from);
  space.keys().delete(from);
  space.keys(database).set(to, entry);
}

/** The key that RENAME, MOVE or COPY reads. It existed, so a key that is unknown here was created by a module. */
function sourceOf(space: ReplayedKeys, key: string): Entry {
  return space.keys().get(key) ?? { kind: "collection", why: "unknown type", expiryMs: 0 };
}

function copy(space: ReplayedKeys, command: LoggedCommand): void {
  const options = command.options(3, ["replace"], ["db"]);
  const [entry, to, at] = [sourceOf(space, command.key(1)), command.key(2), options.get("db")];
  const database = at === undefined ? space.selected : command.index(at);
  if (!options.has("replace") && space.existing(to, database) !== undefined) return;
  if (entry.kind === "string") space.set(to, valueOf(entry), entry.expiryMs, database);
  else space.keys(database).set(to, "why" in entry ? { ...entry } : { ...entry, structure: entry.structure.copy() });
}

function restore(space: ReplayedKeys, command: LoggedCommand): void {
  const options = command.options(4, ["replace", "absttl"], ["idletime", "freq"]);
  const [key, time] = [command.key(1), command.integer(2)];
  const expiryMs = time === 0n ? 0 : timeOf(options.has("absttl") ? "pxat" : "px", time, space.nowMs);
  const item = itemOfDump({ database: space.selected, key, expiryMs }, command.bytes(3));
  if (item === null) throw new BadCommand("has a value of an unknown type");
  if (options.has("replace") || space.existing(key) === undefined) space.load(item);
}
