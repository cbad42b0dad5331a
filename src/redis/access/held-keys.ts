/** Whether a command can use a key that a restore holds. A script is judged by the keys that it names, and then by each of its commands. */
import type { Selection } from "../../backup/restore/selection.ts";
import type { CommandRule } from "../plans/command-rule.ts";
import { indexesOf } from "../plans/key-places.ts";
import type { Arguments } from "../resp/stored-arguments.ts";

export const HELD =
  "clients are kept out until `plogdb restore` has ended; `plogdb restore --end` lets them in without it";

/** They can use keys that they do not name. */
const LISTS: readonly string[] = ["listed", "database", "unstated"];
/** They can use the same names in another database. */
const CROSS_DATABASES: readonly string[] = ["move", "copy"];

export function mayUseKeys({ name, keys, reach }: CommandRule): boolean {
  return keys.length > 0 || name === "exec" || reach === "databases" || reach === "filtered" || LISTS.includes(reach);
}

/** `database` is null if it is not certain. */
export function mayUse(held: Selection, rule: CommandRule, args: Arguments, database: number | null): boolean {
  if (rule.reach === "databases") return true;
  if (database !== null && !held.hasDatabase(database) && !CROSS_DATABASES.includes(rule.name)) return false;
  if (rule.name === "keys" || rule.name === "scan") return held.hasNameWithStart(fixedStartOf(rule, args));
  if (LISTS.includes(rule.reach) || rule.name.startsWith("sort")) return true;
  return namesHeldKey(held, rule, args);
}

export function namesHeldKey(held: Selection, rule: CommandRule, args: Arguments): boolean {
  return rule.keys.some((places) => indexesOf(places, args, 0).some((at) => held.hasName(args.latin1(at))));
}

/** The text with which all names of a KEYS or SCAN begin. */
function fixedStartOf({ name }: CommandRule, args: Arguments): string {
  let pattern = name === "keys" && args.argc > 1 ? args.latin1(1) : "";
  for (let at = 2; name === "scan" && at + 1 < args.argc; at += 2)
    if (args.latin1(at).toLowerCase() === "match") pattern = args.latin1(at + 1);
  return /^[^*?[\\]*/.exec(pattern)?.[0] ?? "";
}
