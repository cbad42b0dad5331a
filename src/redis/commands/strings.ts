/**
 * Commands on string values. Each becomes one operation, or one per key. The replica that proposes the key's next entry
 * evaluates the operation on the latest value.
 */
import { exactText, parseLongDouble } from "../../values/long-double.ts";
import { xxh3 } from "../../values/xxh3.ts";
import { type Condition, type Expiring, KEEP_EXPIRY, NO_EXPIRY, type Operation } from "../../values/operation.ts";
import {
  call,
  type ErrorPlan,
  error,
  read,
  write,
  type DataPlan,
  type DataFacts,
  type DatabaseOwner,
  type DataHandler,
} from "../plans/data-plan.ts";
import type { Arguments } from "../resp/stored-arguments.ts";
import {
  digitsAt,
  keyAt,
  keysFrom,
  NOT_INTEGER,
  refusedValue,
  type TimeForm,
  versionAt,
  wrongArity,
} from "../plans/arguments.ts";
import { entries, flags, keysAt, oneKey, tips } from "../plans/command-entry.ts";
import {
  NOT_FLOAT,
  renderApplied,
  renderLength,
  renderManyOk,
  renderManyValues,
  renderNumber,
  renderNumberAsText,
  renderOldValue,
  renderPart,
  renderRead,
  renderSet,
  renderValue,
  renderVersion,
  renderVersioned,
} from "../plans/replies.ts";
import { IF_ABSENT, type Options, positiveExpiry, readOptions, TIME_FORMS, UNCONDITIONAL } from "./set-options.ts";
import { MAX_STRING_BYTES, STRING_TOO_LONG } from "../../values/structures/paged-string.ts";
import type { Span } from "../plans/words.ts";

const get: DataHandler = (args, client) => read(keyAt(args, 1, client), renderValue, "all");
const strlen: DataHandler = (args, client) => read(keyAt(args, 1, client), renderLength);
const vget: DataHandler = (args, client) => read(keyAt(args, 1, client), renderVersioned, "all");

const mget: DataHandler = (args, client) => ({
  kind: "read-many",
  keys: keysFrom(args, 1, 1, client),
  keeping: "values",
  wanted: "all",
  render: renderManyValues,
});

const renderDigest = renderRead((out, { found, value }) => {
  if (found) out.text(xxh3(value));
  else out.null();
});

const digest: DataHandler = (args, client) => read(keyAt(args, 1, client), renderDigest, "all");

const getrange: DataHandler = (args, client) => {
  const [from, to] = [digitsAt(args, 2), digitsAt(args, 3)];
  if (from === null || to === null) return NOT_INTEGER;
  const [first, last] = [Number(from), Number(to)];
  // Two different 64-bit integers can round to the same number. In that case they are compared as BigInts.
  const isBackwards = first < 0 && last < 0 && (first > last || (first === last && BigInt(from) > BigInt(to)));
  const wanted = (length: number): Span => (isBackwards ? [0, 0] : rangeOf(length, first, last));
  const render = renderPart((out, { kind, value }) =>
    out.bulk(kind === "paged" ? value : value.subarray(...wanted(value.length))),
  );
  return read(keyAt(args, 1, client), render, wanted);
};

/** Both ends are included; negative ones count from the end. */
function rangeOf(length: number, first: number, last: number): Span {
  const from = Math.max(0, first < 0 ? length + first : first);
  const to = Math.min(length - 1, Math.max(0, last < 0 ? length + last : last));
  return from > to ? [0, 0] : [from, to + 1];
}

// ---- numbers

function add(args: Arguments, client: DatabaseOwner, delta: string): DataPlan {
  return write(keyAt(args, 1, client), { kind: "add", delta }, renderNumber);
}

const incr: DataHandler = (args, client) => add(args, client, "1");
const decr: DataHandler = (args, client) => add(args, client, "-1");

const incrby: DataHandler = (args, client) => {
  const delta = digitsAt(args, 2);
  return delta === null ? NOT_INTEGER : add(args, client, delta);
};

const MIN_INT64_DIGITS = "-9223372036854775808";

const decrby: DataHandler = (args, client) => {
  const delta = digitsAt(args, 2);
  if (delta === null) return NOT_INTEGER;
  if (delta === MIN_INT64_DIGITS) return error("ERR decrement would overflow");
  if (delta === "0") return add(args, client, delta);
  return add(args, client, delta.startsWith("-") ? delta.slice(1) : `-${delta}`);
};

const incrbyfloat: DataHandler = (args, client, { limits }) => {
  const delta = parseLongDouble(args.latin1(2));
  if (delta === null) return NOT_FLOAT;
  const maxBytes = limits.maxValueBytes;
  return write(keyAt(args, 1, client), { kind: "add-float", delta: exactText(delta), maxBytes }, renderNumberAsText);
};

// ---- SET and its forms

const NEVER: Expiring = { expiryMs: NO_EXPIRY, ttlMs: undefined };
const KEPT: Expiring = { expiryMs: KEEP_EXPIRY, ttlMs: undefined };

function setOperation(
  value: Uint8Array,
  { expiryMs, ttlMs }: Expiring,
  condition: Condition,
  returnOld: boolean,
): Operation {
  return { kind: "set", value, expiryMs, ttlMs, condition, returnOld };
}

const set: DataHandler = (args, client, facts) => {
  const refused = refusedValue(args, 2, facts);
  if (refused !== null) return refused;
  const value = args.bytes(2);
  if (args.argc === 3)
    return write(keyAt(args, 1, client), setOperation(value, NEVER, UNCONDITIONAL, false), renderSet);
  const options = readOptions(args, 3, "set");
  if ("kind" in options) return options;
  const expiry = expiryOfSet(args, options, facts);
  if ("kind" in expiry) return expiry;
  const { condition, returnOld } = options;
  const operation = setOperation(value, expiry, condition ?? UNCONDITIONAL, returnOld);
  return write(keyAt(args, 1, client), operation, returnOld ? renderOldValue : renderSet);
};

function expiryOfSet(args: Arguments, { deadline, timeIndex }: Options, facts: DataFacts): Expiring | ErrorPlan {
  if (deadline === "keep") return KEPT;
  if (deadline === null || deadline === "drop") return NEVER;
  return positiveExpiry(args, timeIndex, TIME_FORMS[deadline], "set", facts);
}

const setnx: DataHandler = (args, client, facts) =>
  refusedValue(args, 2, facts) ??
  write(keyAt(args, 1, client), setOperation(args.bytes(2), NEVER, IF_ABSENT, false), renderApplied);

const getset: DataHandler = (args, client, facts) =>
  refusedValue(args, 2, facts) ??
  write(keyAt(args, 1, client), setOperation(args.bytes(2), NEVER, UNCONDITIONAL, true), renderOldValue);

function setWithTime(command: string, form: TimeForm): DataHandler {
  return (args, client, facts) => {
    const refused = refusedValue(args, 3, facts);
    if (refused !== null) return refused;
    const expiry = positiveExpiry(args, 2, form, command, facts);
    if ("kind" in expiry) return expiry;
    return write(keyAt(args, 1, client), setOperation(args.bytes(3), expiry, UNCONDITIONAL, false), renderSet);
  };
}

/** VSET key value version: version 0 = the key must not exist. It drops an expiry time, as SET does. */
const vset: DataHandler = (args, client, facts) => {
  const refused = refusedValue(args, 2, facts);
  if (refused !== null) return refused;
  const version = versionAt(args, 3);
  if (version === null) return NOT_INTEGER;
  const operation = setOperation(args.bytes(2), NEVER, { kind: "version", version }, false);
  return write(keyAt(args, 1, client), operation, renderVersion);
};

const getex: DataHandler = (args, client, facts) => {
  const key = keyAt(args, 1, client);
  const options = readOptions(args, 2, "getex");
  if ("kind" in options) return options;
  const { deadline, timeIndex } = options;
  if (deadline === null || deadline === "keep") return read(key, renderValue, "all");
  const expiry = deadline === "drop" ? NEVER : positiveExpiry(args, timeIndex, TIME_FORMS[deadline], "getex", facts);
  if (!("kind" in expiry)) return write(key, { kind: "touch", ...expiry }, renderOldValue);
  if (expiry.isFailure === true) return expiry;
  // As Redis: an invalid time is an error only if the key exists.
  return read(
    key,
    renderPart((out, { found }) => {
      if (found) out.error(expiry.text);
      else out.null();
    }),
  );
};

const append: DataHandler = (args, client, facts) =>
  refusedValue(args, 2, facts) ??
  write(
    keyAt(args, 1, client),
    { kind: "append", value: args.bytes(2), maxBytes: facts.limits.maxValueBytes },
    renderNumber,
  );

/** Redis has this error too. So it is no failure, and lets later commands run (C29). */
const renderTooLong = renderPart((out) => out.error(`ERR ${STRING_TOO_LONG}`));

const setrange: DataHandler = (args, client, facts) => {
  const refused = refusedValue(args, 3, facts);
  if (refused !== null) return refused;
  const digits = digitsAt(args, 2);
  if (digits === null) return NOT_INTEGER;
  if (digits.startsWith("-")) return error("ERR offset is out of range");
  const maxBytes = facts.limits.maxValueBytes;
  if (args.bytesOf(3) > 0 && Number(digits) + args.bytesOf(3) > MAX_STRING_BYTES)
    return read(keyAt(args, 1, client), renderTooLong);
  const offset = Math.min(Number(digits), MAX_STRING_BYTES);
  return write(keyAt(args, 1, client), { kind: "set-range", offset, value: args.bytes(3), maxBytes }, renderNumber);
};

/** The values of MSET and MSETNX as operations. */
function pairs(
  args: Arguments,
  command: string,
  condition: Condition,
  facts: DataFacts,
): readonly Operation[] | ErrorPlan {
  if (args.argc % 2 === 0) return wrongArity(command);
  const operations: Operation[] = [];
  for (let index = 2; index < args.argc; index += 2) {
    const refused = refusedValue(args, index, facts);
    if (refused !== null) return refused;
    operations.push(setOperation(args.bytes(index), NEVER, condition, false));
  }
  return operations;
}

const mset: DataHandler = (args, client, facts) => {
  const operations = pairs(args, "mset", UNCONDITIONAL, facts);
  if ("kind" in operations) return operations;
  const [first] = operations;
  if (first !== undefined && operations.length === 1) return write(keyAt(args, 1, client), first, renderSet);
  return { kind: "write-many", keys: keysFrom(args, 1, 2, client), operations, render: renderManyOk };
};

const msetnx: DataHandler = (args, client, facts) => {
  const operations = pairs(args, "msetnx", IF_ABSENT, facts);
  if ("kind" in operations) return operations;
  const keys = keysFrom(args, 1, 2, client);
  const [key, last] = [keyAt(args, 1, client), operations.at(-1)];
  if (last !== undefined && keys.every((other) => other === key)) return write(key, last, renderApplied);
  const values = keys.map((one, at) => [one, args.bytes(2 + 2 * at)] as const);
  return call(keys, (keyspace, out) => {
    const isSet = keys.every((one) => keyspace.kindOf(one) === null);
    if (isSet) for (const [one, value] of values) keyspace.setString(one, value);
    out.integer(isSet ? 1 : 0);
  });
};

const READ = oneKey("RO access");
const COUNTED = oneKey("RW access update");
const UPDATED = oneKey("RW update");
const OVERWRITTEN = oneKey("OW update");
const ALL_READ = { ...keysAt(1, -1, 1, "RO access"), ...tips("request_policy:multi_shard") };
const ALL_OVERWRITTEN = {
  ...keysAt(1, -1, 2, "OW update"),
  ...tips("request_policy:multi_shard", "response_policy:all_succeeded"),
};
const ALL_INSERTED = keysAt(1, -1, 2, "OW insert");

const psetex = setWithTime("psetex", TIME_FORMS.px);
const setex = setWithTime("setex", TIME_FORMS.ex);
const SET_KEY = oneKey("RW access update variable_flags");

export const STRING_COMMANDS = [
  ...entries("string", flags("readonly", "fast"), [
    ["digest", 2, "8.4.0", "Returns the value's digest (XXH3).", digest, READ],
    ["get", 2, "1.0.0", "Returns the value.", get, READ],
    ["mget", -2, "1.0.0", "Returns the values of several keys.", mget, ALL_READ],
    ["strlen", 2, "2.2.0", "Returns the length of the value.", strlen, oneKey("RO")],
    ["vget", 2, "0.1.0", "Returns version and value.", vget, READ],
  ]),
  ...entries("string", flags("readonly"), [
    ["getrange", 4, "2.4.0", "Returns a part of the value.", getrange, READ],
    ["substr", 4, "1.0.0", "The former name of GETRANGE.", getrange, READ],
  ]),
  ...entries("string", flags("write", "fast"), [
    ["getex", -2, "6.2.0", "Returns the value and sets or drops its expiry time.", getex, COUNTED],
  ]),
  ...entries("string", flags("write", "denyoom", "fast"), [
    ["append", 3, "2.0.0", "Appends to the value.", append, oneKey("RW insert")],
    ["decr", 2, "1.0.0", "Subtracts one from the number.", decr, COUNTED],
    ["decrby", 3, "1.0.0", "Subtracts from the number.", decrby, COUNTED],
    ["getset", 3, "1.0.0", "Sets the value and returns the old one.", getset, COUNTED],
    ["incr", 2, "1.0.0", "Adds one to the number.", incr, COUNTED],
    ["incrby", 3, "1.0.0", "Adds to the number.", incrby, COUNTED],
    ["incrbyfloat", 3, "2.6.0", "Adds to the floating point number.", incrbyfloat, COUNTED],
    ["setnx", 3, "1.0.0", "Sets the value if the key does not exist.", setnx, oneKey("OW insert")],
    ["vset", 4, "0.1.0", "Sets the value if the key has the given version.", vset, UPDATED],
  ]),
  ...entries("string", flags("write", "denyoom"), [
    ["mset", -3, "1.0.1", "Sets the values of several keys.", mset, ALL_OVERWRITTEN],
    ["msetnx", -3, "1.0.1", "Sets the values if none of the keys exists.", msetnx, ALL_INSERTED],
    ["psetex", 4, "2.6.0", "Sets the value with an expiry time in milliseconds.", psetex, OVERWRITTEN],
    ["set", -3, "1.0.0", "Sets the value, with conditions and an expiry time.", set, SET_KEY],
    ["setex", 4, "2.0.0", "Sets the value with an expiry time in seconds.", setex, OVERWRITTEN],
    ["setrange", 4, "2.2.0", "Overwrites a part of the value.", setrange, UPDATED],
  ]),
];
