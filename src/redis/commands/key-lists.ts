/**
 * KEYS, SCAN, DBSIZE, RANDOMKEY, FLUSHDB and FLUSHALL: their arguments, and what they do in a transaction or script. Alone,
 * the server runs them in steps, without the limits of a call.
 */
import { clientBytes, DATABASES, type Key } from "../../base/key.ts";
import {
  cursorOfRank,
  type KeyFilter,
  type KeyPage,
  MAX_PATTERN_BYTES,
  rankOfCursor,
  RANKS,
} from "../../values/key-lists.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { cursorAt, digitsAt, NOT_INTEGER, SYNTAX_ERROR } from "../plans/arguments.ts";
import { DANGEROUS, entries, flags, ORDERED, tips } from "../plans/command-entry.ts";
import type { CommandSpec } from "../plans/command-table.ts";
import { type CallPlan, type DatabaseOwner, type DataHandler, type ErrorPlan, failure } from "../plans/data-plan.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import type { Arguments } from "../resp/stored-arguments.ts";

const USUAL_COUNT = 10;
/** A larger COUNT is reduced to this. */
const MAX_COUNT = 10_000;
const RANDOM_AMONG = 16;
const LONG_PATTERN = failure(`ERR pattern is too long (the limit is ${MAX_PATTERN_BYTES} bytes)`);

export type ListRequest =
  | { readonly kind: "keys" | "count" | "random"; readonly filter: KeyFilter }
  | { readonly kind: "scan"; readonly filter: KeyFilter; readonly from: number; readonly count: number }
  | { readonly kind: "flush"; readonly databases: readonly number[]; readonly how: "sync" | "async" };

type Parser = (args: Arguments, client: DatabaseOwner) => ListRequest | ErrorPlan;

export function filterOf({ database, visibleKeys }: DatabaseOwner): KeyFilter {
  return { database, visible: visibleKeys };
}

const keys: Parser = (args, client) =>
  args.bytesOf(1) > MAX_PATTERN_BYTES
    ? LONG_PATTERN
    : { kind: "keys", filter: { ...filterOf(client), pattern: args.latin1(1) } };

const scan: Parser = (args, client) => {
  const cursor = cursorAt(args, 1);
  if (typeof cursor !== "bigint") return cursor;
  let [filter, count] = [filterOf(client), USUAL_COUNT];
  for (let at = 2; at < args.argc; at += 2) {
    if (at + 1 >= args.argc) return SYNTAX_ERROR;
    if (args.bytesOf(at + 1) > MAX_PATTERN_BYTES) return LONG_PATTERN;
    if (args.is(at, "match")) filter = { ...filter, pattern: args.latin1(at + 1) };
    else if (args.is(at, "type")) filter = { ...filter, type: args.latin1(at + 1).toLowerCase() };
    else if (args.is(at, "count")) {
      const digits = digitsAt(args, at + 1);
      if (digits === null) return NOT_INTEGER;
      count = Math.min(Number(digits), MAX_COUNT);
      if (count < 1) return SYNTAX_ERROR;
    } else return SYNTAX_ERROR;
  }
  return { kind: "scan", filter, from: rankOfCursor(cursor), count };
};

/** With ASYNC, the reply does not wait until the records of the removed keys are deleted. */
function flush(args: Arguments, databases: readonly number[]): ListRequest | ErrorPlan {
  const isValid = args.argc === 1 || (args.argc === 2 && (args.is(1, "async") || args.is(1, "sync")));
  return isValid
    ? { kind: "flush", databases, how: args.argc === 2 && args.is(1, "async") ? "async" : "sync" }
    : SYNTAX_ERROR;
}

const dbsize: Parser = (_args, client) => ({ kind: "count", filter: filterOf(client) });
const randomkey: Parser = (_args, client) => ({ kind: "random", filter: filterOf(client) });
const flushdb: Parser = (args, { database }) => flush(args, [database]);
const flushall: Parser = (args) => flush(args, [...Array(DATABASES).keys()]);

export function writeKey(out: ReplyWriter, key: Key | null): void {
  if (key === null) out.null();
  else out.latin1(clientBytes(key));
}

export function writeKeys(out: ReplyWriter, all: readonly Key[]): void {
  out.array(all.length);
  for (const key of all) writeKey(out, key);
}

export function writePage(out: ReplyWriter, page: KeyPage): void {
  out.array(2);
  out.latin1(cursorOfRank(page.next));
  writeKeys(out, page.keys);
}

/** One of the keys behind a random rank, or else of the first ones. A small database needs only its first page. */
function randomKey(keyspace: Keyspace, filter: KeyFilter): Key | null {
  const [lists, rank, share] = [keyspace.lists(), Math.floor(keyspace.random() * RANKS), keyspace.random()];
  let page = lists.page(filter, 0, RANDOM_AMONG);
  const drawn = page.next < rank ? lists.page(filter, rank, RANDOM_AMONG) : page;
  if (drawn.keys.length > 0) page = drawn;
  while (page.keys.length === 0 && page.next < RANKS) page = lists.page(filter, page.next, RANDOM_AMONG);
  return page.keys[Math.floor(share * page.keys.length)] ?? null;
}

export function listCall(request: ListRequest): CallPlan {
  const run = (keyspace: Keyspace, out: ReplyWriter): void => {
    const lists = keyspace.lists();
    if (request.kind === "flush") {
      for (const database of request.databases)
        for (const key of lists.page({ database, isForFlush: true }, 0, Infinity).keys) keyspace.delete(key);
      out.simple("OK");
    } else if (request.kind === "scan") writePage(out, lists.page(request.filter, request.from, request.count));
    else if (request.kind === "keys") writeKeys(out, lists.page(request.filter, 0, Infinity).keys);
    else if (request.kind === "count") out.integer(lists.count(request.filter));
    else writeKey(out, randomKey(keyspace, request.filter));
  };
  const visibleKeys = "filter" in request ? request.filter.visible : undefined;
  return { kind: "call", keys: [], run, blocking: null, usesAnyKey: true, visibleKeys };
}

const ALL_SHARDS = "request_policy:all_shards";
const LISTING = { ...ORDERED, reach: "listed" } as const;
const DRAWN = { ...tips(ALL_SHARDS, "response_policy:special", "nondeterministic_output"), ...LISTING };
const LISTED = { ...DANGEROUS, ...tips(ALL_SHARDS, "nondeterministic_output_order"), ...LISTING };
const SCANNED = { ...tips("nondeterministic_output", "request_policy:special"), ...LISTING };
const COUNTED = { categories: ["@keyspace"], ...tips(ALL_SHARDS, "response_policy:agg_sum"), ...LISTING };
const FLUSHED = { ...DANGEROUS, ...tips(ALL_SHARDS, "response_policy:all_succeeded"), ...ORDERED };

export function listCommands<Handler>(handlerOf: (parse: Parser) => Handler): CommandSpec<Handler>[] {
  return [
    ...entries<Handler>("server", flags("write"), [
      [
        "flushall",
        -1,
        "1.0.0",
        "Removes all keys of all databases.",
        handlerOf(flushall),
        { ...FLUSHED, reach: "databases" },
      ],
      [
        "flushdb",
        -1,
        "1.0.0",
        "Removes all keys of the database.",
        handlerOf(flushdb),
        { ...FLUSHED, reach: "database" },
      ],
    ]),
    ...entries<Handler>("generic", flags("readonly"), [
      ["keys", 2, "1.0.0", "Returns the keys that match a pattern.", handlerOf(keys), LISTED],
      ["randomkey", 1, "1.0.0", "Returns a random key of the database.", handlerOf(randomkey), DRAWN],
      ["scan", -2, "2.8.0", "Iterates over the keys of the database.", handlerOf(scan), SCANNED],
    ]),
    ...entries<Handler>("server", flags("readonly", "fast"), [
      ["dbsize", 1, "1.0.0", "Returns the number of keys in the database.", handlerOf(dbsize), COUNTED],
    ]),
  ];
}

export const LIST_CALLS = listCommands<DataHandler>((parse) => (args, client) => {
  const request = parse(args, client);
  return request.kind === "error" ? request : listCall(request);
});
