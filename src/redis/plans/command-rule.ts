/** What access rules need to know of a command. It follows from the command's row. */
import type { KeyPlaces } from "./key-places.ts";

/**
 * What a command touches besides the keys in its arguments. A row without keys must state it.
 * - "nothing": no key and no channel.
 * - "filtered": it shows names of keys or channels, and its handler leaves out those that the user may not read.
 * - "listed": the same, for keys of the selected database.
 * - "channel", "channels", "patterns": the channel in its first argument, or those in all arguments.
 * - "selected": the database in its first argument.
 * - "database", "databases": all keys of the selected database, or of all. It writes them if it has the flag "write".
 */
export type Reach =
  "nothing" | "filtered" | "listed" | "channel" | "channels" | "patterns" | "selected" | "database" | "databases";

export interface CommandRule {
  readonly name: string;
  /** Each with its "@". */
  readonly categories: readonly string[];
  readonly keys: readonly KeyPlaces[];
  /** "unstated": only users with all keys and channels may run it. */
  readonly reach: Reach | "unstated";
}

interface Row extends Omit<CommandRule, "reach"> {
  readonly reach: Reach | null;
  readonly flags: readonly string[];
  readonly group: string;
  readonly handler: unknown;
}

const OF_DATA = ["@set", "@sortedset", "@list", "@hash", "@string", "@bitmap", "@hyperloglog", "@geo", "@stream"];

/** In the order of Redis. */
export const CATEGORIES = [
  ...["@keyspace", "@read", "@write", ...OF_DATA, "@pubsub", "@admin", "@fast", "@slow", "@blocking"],
  ...["@dangerous", "@connection", "@transaction", "@scripting"],
];

export function ruleOf(row: Row): CommandRule {
  const keys = row.keys.filter(({ access }) => !access.includes("not_key"));
  const reach = row.reach ?? (keys.length > 0 || row.handler === null ? "nothing" : "unstated");
  return { name: row.name, categories: categoriesOf(row), keys, reach };
}

/** Without functions. Only commands on data have those, and every thread has their rows. */
export function portableRule(rule: CommandRule): CommandRule {
  return { ...rule, keys: rule.keys.filter(({ search }) => search === undefined) };
}

function categoriesOf({ flags, group, categories, handler, reach }: Row): readonly string[] {
  const held = new Set(categories);
  if (flags.includes("readonly") && group !== "scripting") held.add("@read");
  if (flags.includes("write")) held.add("@write");
  if (flags.includes("admin")) held.add("@admin").add("@dangerous");
  else if (flags.includes("write") && reach?.startsWith("database") === true && group !== "scripting")
    held.add("@keyspace");
  const ofGroup = `@${group.replace("-", "")}`;
  if (OF_DATA.includes(ofGroup) && handler !== null) held.add(ofGroup);
  if (group === "generic" && handler !== null && !OF_DATA.some((one) => held.has(one))) held.add("@keyspace");
  if (flags.includes("pubsub")) held.add("@pubsub");
  if (flags.includes("blocking")) held.add("@blocking");
  if (group === "transactions") held.add("@transaction");
  if (group === "connection" && handler !== null) held.add("@connection");
  if (group === "scripting" && handler !== null) held.add("@scripting");
  held.add(flags.includes("fast") ? "@fast" : "@slow");
  return CATEGORIES.filter((category) => held.has(category));
}
