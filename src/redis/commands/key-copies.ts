/** Commands that give the value of one key to another one. A structure is copied element by element. */
import { databaseAt, keyAt, SYNTAX_ERROR } from "../plans/arguments.js";
import { allKeys, entries, flags, oneKey } from "../plans/command-entry.js";
import { call, error, type DataHandler } from "../plans/data-plan.js";

const SAME_KEY = error("ERR source and destination objects are the same");

function rename(existing: "replaced" | "kept"): DataHandler {
  return (args, client) => {
    const [from, to] = [keyAt(args, 1, client), keyAt(args, 2, client)];
    return call([from, to], (keyspace, out) => {
      if (keyspace.kindOf(from) === null) {
        out.error("ERR no such key");
        return;
      }
      const isRenamed = from !== to && (existing === "replaced" || keyspace.kindOf(to) === null);
      if (isRenamed) {
        keyspace.copy(from, to);
        keyspace.delete(from);
        keyspace.notify(from, "g", "rename_from");
        keyspace.notify(to, "g", "rename_to");
      }
      if (existing === "replaced") out.simple("OK");
      else out.integer(isRenamed ? 1 : 0);
    });
  };
}

/** COPY source destination [DB number] [REPLACE]. */
const copy: DataHandler = (args, client) => {
  let { database } = client;
  let replaces = false;
  for (let at = 3; at < args.argc; at++) {
    if (args.is(at, "replace")) replaces = true;
    else {
      const named = args.is(at, "db") && at + 1 < args.argc ? databaseAt(args, ++at) : SYNTAX_ERROR;
      if (typeof named !== "number") return named;
      database = named;
    }
  }
  const [from, to] = [keyAt(args, 1, client), keyAt(args, 2, { database })];
  if (from === to) return SAME_KEY;
  return call([from, to], (keyspace, out) => {
    const isCopied = keyspace.kindOf(from) !== null && (replaces || keyspace.kindOf(to) === null);
    if (isCopied) {
      keyspace.copy(from, to);
      keyspace.notify(to, "g", "copy_to");
    }
    out.integer(isCopied ? 1 : 0);
  });
};

const move: DataHandler = (args, client) => {
  const database = databaseAt(args, 2);
  if (typeof database !== "number") return database;
  const [from, to] = [keyAt(args, 1, client), keyAt(args, 1, { database })];
  if (from === to) return SAME_KEY;
  return call([from, to], (keyspace, out) => {
    const isMoved = keyspace.kindOf(from) !== null && keyspace.kindOf(to) === null;
    if (isMoved) {
      keyspace.copy(from, to);
      keyspace.delete(from);
      keyspace.notify(from, "g", "move_from");
      keyspace.notify(to, "g", "move_to");
    }
    out.integer(isMoved ? 1 : 0);
  });
};

const RENAMED = allKeys(oneKey("RW access delete"), oneKey("OW update", 2));
const RENAMED_TO_NEW = allKeys(oneKey("RW access delete"), oneKey("OW insert", 2));
const COPIED = allKeys(oneKey("RO access"), oneKey("OW update", 2));

export const KEY_COPY_COMMANDS = [
  ...entries("generic", flags("write"), [
    ["rename", 3, "1.0.0", "Gives the key another name.", rename("replaced"), RENAMED],
  ]),
  ...entries("generic", flags("write", "denyoom"), [
    ["copy", -3, "6.2.0", "Copies value and expiry to another key.", copy, COPIED],
  ]),
  ...entries("generic", flags("write", "fast"), [
    ["move", 3, "1.0.0", "Moves the key to another database.", move, oneKey("RW access update")],
    ["renamenx", 3, "1.0.0", "Gives the key a name that is not in use.", rename("kept"), RENAMED_TO_NEW],
  ]),
];
