/** Commands on whole keys: deletion, existence and type. */
import type { Operation } from "../../values/operation.ts";
import { read, write, type DataHandler } from "../plans/data-plan.ts";
import { keyAt, keysFrom, SYNTAX_ERROR } from "../plans/arguments.ts";
import { AGGREGATED, entries, flags, keysAt, oneKey } from "../plans/command-entry.ts";
import { renderApplied, renderManyFound, renderManySum, renderOldValue, renderType } from "../plans/replies.ts";
import { readCondition, UNCONDITIONAL } from "./set-options.ts";

const DELETE: Operation = { kind: "delete" };
const TAKE: Operation = { kind: "remove", condition: UNCONDITIONAL, returnOld: true };

/** DEL and UNLINK do the same here, because neither frees memory in the foreground. */
const del: DataHandler = (args, client) => {
  if (args.argc === 2) return write(keyAt(args, 1, client), DELETE, renderApplied);
  const keys = keysFrom(args, 1, 1, client);
  return { kind: "write-many", keys, operations: keys.map(() => DELETE), render: renderManySum };
};

const exists: DataHandler = (args, client) => ({
  kind: "read-many",
  keys: keysFrom(args, 1, 1, client),
  keeping: "existence",
  render: renderManyFound,
});

/** DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]. */
const delex: DataHandler = (args, client) => {
  const condition = args.argc === 2 ? UNCONDITIONAL : args.argc === 4 ? readCondition(args, 2) : null;
  if (condition === null) return SYNTAX_ERROR;
  if (condition.kind === "error") return condition;
  return write(keyAt(args, 1, client), { kind: "remove", condition, returnOld: false }, renderApplied);
};

const delifeq: DataHandler = (args, client) => {
  const condition = { kind: "equal", value: args.bytes(2) } as const;
  return write(keyAt(args, 1, client), { kind: "remove", condition, returnOld: false }, renderApplied);
};

const type: DataHandler = (args, client) => read(keyAt(args, 1, client), renderType);
const getdel: DataHandler = (args, client) => write(keyAt(args, 1, client), TAKE, renderOldValue);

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
  ...entries("string", flags("write", "fast"), [
    ["delex", -2, "8.4.0", "Deletes the key if a condition on its value holds.", delex, DELETED],
    ["delifeq", 3, "9.0.0", "Deletes the key if its value equals the argument, as in Valkey.", delifeq, DELETED],
    ["getdel", 2, "6.2.0", "Returns the value and deletes the key.", getdel, oneKey("RW access delete")],
  ]),
];
