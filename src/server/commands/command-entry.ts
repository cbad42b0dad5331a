/**
 * Helpers with which each file of commands declares its commands. Group and flags are written once for all commands
 * that share them.
 */
import type { CommandFlag, CommandSpec, KeyPlaces } from "./command-table.js";
import { type Handler, reply } from "./plan.js";

export type Flags = readonly CommandFlag[];
type Traits = Partial<
  Pick<CommandSpec<Handler>, "keys" | "tips" | "categories" | "subcommands" | "isOrdered" | "role">
>;

/** `since` is the version that introduced the command: of Redis, or of plogdb for its own commands. */
export type Entry = readonly [
  name: string,
  arity: number,
  since: string,
  summary: string,
  handler: Handler | null,
  traits?: Traits,
];

export function entries(
  group: CommandSpec["group"],
  flags: Flags,
  all: readonly Entry[],
): readonly CommandSpec<Handler>[] {
  return all.map(([name, arity, since, summary, handler, traits]) => ({
    name,
    arity,
    flags,
    keys: null,
    group,
    categories: [],
    tips: [],
    since,
    summary,
    isOrdered: false,
    role: null,
    handler,
    subcommands: [],
    ...traits,
  }));
}

export function keysAt(first: number, last: number, step: number, access: string): { readonly keys: KeyPlaces } {
  return { keys: { first, last, step, access: access.split(" ") } };
}

/** One key, the first argument. */
export function oneKey(access: string): { readonly keys: KeyPlaces } {
  return keysAt(1, 1, 1, access);
}

export const flags = (...all: Flags): Flags => all;
export const tips = (...all: readonly string[]): { readonly tips: readonly string[] } => ({ tips: all });

export const ANY_TIME: Flags = ["loading", "stale"];
export const ADMIN: Flags = ["admin", "noscript", "loading", "stale"];
export const ORDERED = { isOrdered: true };
export const VARYING = tips("nondeterministic_output");
export const AGGREGATED = tips("request_policy:multi_shard", "response_policy:agg_sum");
export const ON_ALL_NODES = tips("request_policy:all_nodes", "response_policy:all_succeeded");
export const AS_CONNECTION = { categories: ["@connection"] };
export const DANGEROUS = { categories: ["@dangerous"] };

/** The HELP subcommand of `container`, which is a command with subcommands, such as CLIENT. */
export function help(container: string, since: string, traits: Traits = {}): Entry {
  const title = container.toUpperCase();
  const plan = reply((out, { commands }) => {
    const all = commands.byName(container)?.subcommands?.all ?? [];
    out.array(all.length + 1);
    out.simple(`${title} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`);
    for (const { spec } of all) out.simple(`${spec.name.slice(container.length + 1).toUpperCase()}: ${spec.summary}`);
  });
  return [`${container}|help`, 2, since, "Lists the subcommands.", () => plan, traits];
}
