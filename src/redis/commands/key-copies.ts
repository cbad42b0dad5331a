/** Commands that give the value of one key to another one. A structure is copied element by element. */
import { databaseKey } from "../../base/key.ts";
import { allKeys, entries, flags, oneKey } from "../plans/command-entry.ts";
import { call, error, type DataHandler } from "../plans/data-plan.ts";
import { command } from "../plans/words.ts";

const SAME_KEY = error("ERR source and destination objects are the same");

function rename(existing: "replaced" | "kept"): DataHandler {
  return command((words) => {
    const [from, to] = [words.key(1), words.key(2)];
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
  });
}

/** COPY source destination [DB number] [REPLACE]. */
const copy = command((words) => {
  let { database } = words;
  let replaces = false;
  for (let at = 3; at < words.length; at++) {
    if (words.oneOf(at, ["replace", "db"]) === "db") database = words.databaseNumber(++at);
    else replaces = true;
  }
  const [from, to] = [words.key(1), databaseKey(database, words.text(2))];
  if (from === to) return SAME_KEY;
  return call([from, to], (keyspace, out) => {
    const isCopied = keyspace.kindOf(from) !== null && (replaces || keyspace.kindOf(to) === null);
    if (isCopied) {
      keyspace.copy(from, to);
      keyspace.notify(to, "g", "copy_to");
    }
    out.integer(isCopied ? 1 : 0);
  });
});

const move = command((words) => {
  const database = words.databaseNumber(2);
  const [from, to] = [words.key(1), databaseKey(database, words.text(1))];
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
});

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
