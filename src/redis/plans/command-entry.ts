/**
 * Helpers with which each file of commands declares its commands. Group and flags are written once for all commands
 * that share them.
 */
import type { CommandFlag, CommandSpec } from "./command-table.ts";
import type { DataHandler, HelpPlan } from "./data-plan.ts";

export type Flags = readonly CommandFlag[];
type Traits<Run> = Partial<
  Pick<CommandSpec<Run>, "keys" | "tips" | "categories" | "subcommands" | "isOrdered" | "role" | "reach">
>;

/** `since` is the version that introduced the command: of Redis, or of plogdb for its own commands. */
export type Entry<Run = DataHandler> = readonly [
  name: string,
  arity: number,
  since: string,
  summary: string,
  handler: Run | null,
  traits?: Traits<Run>,
];

export function entries<Run = DataHandler>(
  group: CommandSpec["group"],
  flags: Flags,
  all: readonly Entry<NoInfer<Run>>[],
): readonly CommandSpec<Run>[] {
  return all.map(([name, arity, since, summary, handler, traits]) => ({
    name,
    arity,
    flags,
    keys: [],
    group,
    categories: [],
    tips: [],
    since,
    summary,
    isOrdered: false,
    role: null,
    reach: null,
    handler,
    subcommands: [],
    ...traits,
  }));
}

type Keys = Pick<CommandSpec, "keys">;

export function keysAt(first: number, last: number, step: number, access: string): Keys {
  return { keys: [{ first, last, step, access: access.split(" ") }] };
}

/** One key, by default the first argument. */
export function oneKey(access: string, at = 1): Keys {
  return keysAt(at, at, 1, access);
}

/** The argument at `countAt` is the number of the keys that follow it. */
export function countedKeys(countAt: number, access: string): Keys {
  return { keys: [{ first: countAt + 1, last: 0, step: 1, countAt, access: access.split(" ") }] };
}

/** Keys behind a word that is searched from `first` on: one key, or the first half of the remaining arguments. */
export function keysBehind(keyword: string, first: number, extent: "one" | "half", access: string): Keys {
  const end = extent === "one" ? { last: first } : { last: -1, share: 2 };
  return { keys: [{ first, ...end, step: 1, keyword, access: access.split(" ") }] };
}

export function allKeys(...parts: readonly Keys[]): Keys {
  return { keys: parts.flatMap(({ keys }) => keys) };
}

export const flags = (...all: Flags): Flags => all;
export const tips = (...all: readonly string[]): { readonly tips: readonly string[] } => ({ tips: all });

export const ANY_TIME: Flags = ["loading", "stale"];
export const ADMIN: Flags = ["admin", "noscript", "loading", "stale"];
export const FILTERED = { reach: "filtered" } as const;
export const ORDERED = { isOrdered: true };
export const VARYING = tips("nondeterministic_output");
export const AGGREGATED = tips("request_policy:multi_shard", "response_policy:agg_sum");
export const ON_ALL_NODES = tips("request_policy:all_nodes", "response_policy:all_succeeded");
export const AS_CONNECTION = { categories: ["@connection"] };
export const DANGEROUS = { categories: ["@dangerous"] };

/** The HELP subcommand of `container`, which is a command with subcommands, such as CLIENT. */
export function help(container: string, since: string, traits: Traits<DataHandler> = {}): Entry {
  const title = container.toUpperCase();
  const render: HelpPlan["render"] = (out, { commands }) => {
    const all = commands.byName(container)?.subcommands?.all ?? [];
    out.array(all.length + 1);
    out.simple(`${title} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`);
    for (const { spec } of all) out.simple(`${spec.name.slice(container.length + 1).toUpperCase()}: ${spec.summary}`);
  };
  return [
    `${container}|help`,
    2,
    since,
    "Lists the subcommands.",
    () => ({ kind: "reply", render }),
    { reach: "nothing", ...traits },
  ];
}
