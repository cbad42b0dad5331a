/** Commands on whole keys: deletion of one or all, existence, and the state of a key at every replica. */
import type { Operation } from "../../values/operation.js";
import type { Arguments } from "../resp/stored-arguments.js";
import { keyAt, keysFrom, SYNTAX_ERROR } from "../plans/arguments.js";
import { ALL_DATABASES } from "../../server/commands/cluster-scan.js";
import { AGGREGATED, DANGEROUS, entries, flags, keysAt, oneKey, ORDERED, tips } from "../plans/command-entry.js";
import { type Handler, type Plan, read, write } from "../../server/calls/plan.js";
import { plog } from "../../server/commands/plog.js";
import { renderApplied, renderManyFound, renderManySum, renderOldValue, renderType } from "../plans/replies.js";
import { readCondition, UNCONDITIONAL } from "./set-options.js";

const DELETE: Operation = { kind: "delete" };
const TAKE: Operation = { kind: "remove", condition: UNCONDITIONAL, returnOld: true };

/** DEL and UNLINK do the same here, because neither frees memory in the foreground. */
const del: Handler = (args, client) => {
  if (args.argc === 2) return write(keyAt(args, 1, client), DELETE, renderApplied);
  const keys = keysFrom(args, 1, 1, client);
  return { kind: "write-many", keys, operations: keys.map(() => DELETE), render: renderManySum };
};

const exists: Handler = (args, client) => ({
  kind: "read-many",
  keys: keysFrom(args, 1, 1, client),
  keeping: "existence",
  render: renderManyFound,
});

/** DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]. */
const delex: Handler = (args, client) => {
  const condition = args.argc === 2 ? UNCONDITIONAL : args.argc === 4 ? readCondition(args, 2) : null;
  if (condition === null) return SYNTAX_ERROR;
  if (condition.kind === "error") return condition;
  return write(keyAt(args, 1, client), { kind: "remove", condition, returnOld: false }, renderApplied);
};

const delifeq: Handler = (args, client) => {
  const condition = { kind: "equal", value: args.bytes(2) } as const;
  return write(keyAt(args, 1, client), { kind: "remove", condition, returnOld: false }, renderApplied);
};

const type: Handler = (args, client) => read(keyAt(args, 1, client), renderType);
const getdel: Handler = (args, client) => write(keyAt(args, 1, client), TAKE, renderOldValue);

const COUNTED = { ...keysAt(1, -1, 1, "RO"), ...AGGREGATED };
const DELETED = oneKey("RW delete");
const REMOVED = { ...keysAt(1, -1, 1, "RM delete"), ...AGGREGATED };

export const KEY_COMMANDS = [
  ...entries("generic", flags("write"), [["del", -2, "1.0.0", "Deletes keys.", del, REMOVED]]),
  ...entries("generic", flags("write", "fast"), [["unlink", -2, "4.0.0", "The same as DEL.", del, REMOVED]]),
  ...entries("generic", flags("readonly", "fast"), [
    ["exists", -2, "1.0.0", "Counts how many of the keys exist.", exists, COUNTED],
    ["touch", -2, "3.2.1", "The same as EXISTS: no access times are kept.", exists, COUNTED],
    ["type", 2, "1.0.0", "Returns the kind of the value, or none.", type, oneKey("RO")],
  ]),
  ...entries("generic", flags("readonly", "no_multi"), [
    ["plog", 2, "0.1.0", "Returns every replica's state of a key.", plog, oneKey("RO")],
  ]),
  ...entries("string", flags("write", "fast"), [
    ["delex", -2, "8.4.0", "Deletes the key if a condition on its value holds.", delex, DELETED],
    ["delifeq", 3, "9.0.0", "Deletes the key if its value equals the argument, as in Valkey.", delifeq, DELETED],
    ["getdel", 2, "6.2.0", "Returns the value and deletes the key.", getdel, oneKey("RW access delete")],
  ]),
];

/** ASYNC and SYNC do the same: the reply comes when the keys are gone, and other clients are served meanwhile. */
function flush(args: Arguments, databases: readonly number[]): Plan {
  if (args.argc > 2 || (args.argc === 2 && !args.is(1, "async") && !args.is(1, "sync"))) return SYNTAX_ERROR;
  return {
    kind: "ask",
    isBarrier: true,
    begin: (answer, { flush: flushing }) => void flushing.begin(databases).then((problem) => answer(problem ?? "")),
    render: (out, problem) => {
      if (problem === "") out.simple("OK");
      else out.error(`UNKNOWN some keys may not be removed; repeat the command (${problem})`);
    },
  };
}

const flushdb: Handler = (args, { database }) => flush(args, [database]);
const flushall: Handler = (args) => flush(args, ALL_DATABASES);

const OF_SHARDS = {
  ...DANGEROUS,
  ...ORDERED,
  ...tips("request_policy:all_shards", "response_policy:all_succeeded"),
};

export const FLUSH_COMMANDS = entries("server", flags("write", "no_multi"), [
  ["flushall", -1, "1.0.0", "Removes all keys of all databases.", flushall, OF_SHARDS],
  ["flushdb", -1, "1.0.0", "Removes all keys of the database.", flushdb, OF_SHARDS],
]);
