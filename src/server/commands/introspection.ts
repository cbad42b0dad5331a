/**
 * What the server is and can do: INFO, TIME, and COMMAND, from which clients learn the positions of a command's keys.
 * Also SHUTDOWN, and DEBUG, which is disabled.
 */
import { error } from "../../redis/plans/data-plan.ts";
import { infoText } from "../monitoring/info.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { ServerContext } from "../state/server-context.ts";
import { SYNTAX_ERROR, wordsFrom } from "../../redis/plans/arguments.ts";
import {
  ADMIN,
  ANY_TIME,
  AS_CONNECTION,
  DANGEROUS,
  flags,
  help,
  tips,
  VARYING,
} from "../../redis/plans/command-entry.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { globMatches } from "../../base/glob.ts";
import { areMovable, indexesOf, type KeyPlaces } from "../../redis/plans/key-places.ts";
import { change, type Handler, reply, keylessEntries } from "../calls/plan.ts";
import { type ReplyData, writeData } from "../../redis/plans/reply-data.ts";

const info: Handler = (args, { mode, user }, { users, redisVersion }) => {
  if (mode === "sentinel" && !users.mayRun(user, "info"))
    return reply((out) => out.verbatim(`# Server\r\nredis_version:${redisVersion}\r\nredis_mode:sentinel\r\n`));
  const sections = wordsFrom(args, 1).map((word) => word.toLowerCase());
  return reply((out, context) => out.verbatim(infoText(context, sections, mode)));
};

/** The time that decides expiry, in whole milliseconds. Later replies within one of them count the microseconds since the first. */
const time = reply((out, server) => {
  const [wallMs, fineUs, { lastTime }] = [Math.floor(server.now().wallMs), server.nowUs(), server];
  if (wallMs !== lastTime.wallMs) Object.assign(lastTime, { wallMs, fineUs });
  const nowUs = wallMs * 1000 + Math.min(999, Math.floor(fineUs - lastTime.fineUs));
  writeData(out, [String(Math.floor(nowUs / 1_000_000)), String(nowUs % 1_000_000)]);
});

const SHUTDOWN_WORDS = ["nosave", "save", "now", "force"];

/** Acknowledged writes are durable already, so all forms do the same. There is no reply: the connection ends. */
const shutdown: Handler = (args) => {
  if (args.argc === 2 && args.is(1, "abort")) return error("ERR No shutdown in progress.");
  for (let index = 1; index < args.argc; index++) {
    if (!SHUTDOWN_WORDS.some((word) => args.is(index, word))) return SYNTAX_ERROR;
  }
  return change((_out, client, server) => {
    server.shutdown("SHUTDOWN");
    client.quit();
  });
};

const debug = error("ERR DEBUG command not allowed.");

const describeAll = reply((out, { commands }) => {
  out.array(commands.all.length);
  for (const command of commands.all) describe(out, command);
});

const count = reply((out, { commands }) => out.integer(commands.all.length));

/** COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]. */
const list: Handler = (args) => {
  const filter = listFilter(args);
  if (filter === null) return SYNTAX_ERROR;
  return reply((out, { commands }) => {
    const listed = commands.withSubcommands.filter(({ rule }) => filter(rule));
    out.set(listed.length);
    for (const { spec } of listed) out.text(spec.name);
  });
};

function listFilter(args: Arguments): ((rule: Command["rule"]) => boolean) | null {
  if (args.argc === 2) return () => true;
  if (args.argc !== 5 || !args.is(2, "filterby")) return null;
  const value = args.latin1(4).toLowerCase();
  if (args.is(3, "module")) return () => false;
  if (args.is(3, "aclcat")) return ({ categories }) => categories.includes(`@${value}`);
  return args.is(3, "pattern") ? ({ name }) => globMatches(value, name) : null;
}

/** The commands that the arguments from `index` on name; null for an unknown one. */
function namedCommands(args: Arguments, index: number, { commands }: ServerContext): readonly (Command | null)[] {
  return wordsFrom(args, index).map((name) => commands.byName(name.toLowerCase()));
}

const describeNamed: Handler = (args) =>
  args.argc === 2
    ? describeAll
    : reply((out, context) => {
        const named = namedCommands(args, 2, context);
        out.array(named.length);
        for (const command of named) {
          if (command === null) out.null();
          else describe(out, command);
        }
      });

const docs: Handler = (args) =>
  reply((out, context) => {
    const named = args.argc === 2 ? context.commands.all : namedCommands(args, 2, context);
    const known = named.filter((command) => command !== null);
    out.map(known.length);
    for (const command of known) {
      out.text(command.spec.name);
      writeData(out, documentOf(command));
    }
  });

/** COMMAND GETKEYS and GETKEYSANDFLAGS: the keys of the command that is given as their arguments. */
function getKeys(withAccess: boolean): Handler {
  return (args) =>
    reply((out, { commands }) => {
      const command = commands.resolve(args, 2);
      if (command === null) out.error("ERR Invalid command specified");
      else if (command.spec.keys.length === 0) out.error("ERR The command has no key arguments");
      else if (!command.takes(args.argc - 2)) out.error("ERR Invalid number of arguments specified for command");
      else writeKeys(out, args, command, withAccess);
    });
}

function writeKeys(out: ReplyWriter, args: Arguments, { spec }: Command, withAccess: boolean): void {
  const found = spec.keys.flatMap((places) => indexesOf(places, args, 2).map((index) => ({ index, places })));
  out.array(found.length);
  for (const { index, places } of found) {
    if (withAccess) out.array(2);
    out.bulk(args.bytes(index));
    if (withAccess) words(out, places.access);
  }
}

/** A set of status replies. */
function words(out: ReplyWriter, all: readonly string[]): void {
  out.set(all.length);
  for (const word of all) out.simple(word);
}

/** Writes the ten fields with which COMMAND INFO describes a command in Redis 7. */
function describe(out: ReplyWriter, command: Command): void {
  const { spec } = command;
  const { keys } = spec;
  out.array(10);
  out.text(spec.name);
  out.integer(spec.arity);
  words(out, spec.flags);
  const fixed = keys.filter((places) => !areMovable(places));
  out.integer(fixed[0]?.first ?? 0);
  out.integer(fixed.at(-1)?.last ?? 0);
  out.integer(fixed[0]?.step ?? 0);
  words(out, command.rule.categories);
  out.set(spec.tips.length);
  for (const tip of spec.tips) out.text(tip);
  out.set(keys.length);
  for (const places of keys) keySpecification(out, places);
  const subcommands = command.subcommands?.all ?? [];
  out.set(subcommands.length);
  for (const subcommand of subcommands) describe(out, subcommand);
}

function keySpecification(out: ReplyWriter, places: KeyPlaces): void {
  out.map(3);
  out.text("flags");
  words(out, places.access);
  out.text("begin_search");
  writeData(out, beginningOf(places));
  out.text("find_keys");
  writeData(out, extentOf(places));
}

function beginningOf({ first, countAt, keyword, search }: KeyPlaces): ReplyData {
  if (search !== undefined) return { type: "unknown", spec: {} };
  if (keyword === undefined) return { type: "index", spec: { index: countAt ?? first } };
  return { type: "keyword", spec: { keyword: keyword.toUpperCase(), startfrom: first } };
}

function extentOf({ first, last, step, countAt, share = 0, search }: KeyPlaces): ReplyData {
  if (search !== undefined) return { type: "unknown", spec: {} };
  if (countAt !== undefined)
    return { type: "keynum", spec: { keynumidx: 0, firstkey: first - countAt, keystep: step } };
  return { type: "range", spec: { lastkey: last < 0 ? last : last - first, keystep: step, limit: share } };
}

function documentOf({ spec: { summary, since, group }, subcommands }: Command): ReplyData {
  if (subcommands === null) return { summary, since, group };
  const documents = subcommands.all.map((subcommand) => [subcommand.spec.name, documentOf(subcommand)]);
  return { summary, since, group, subcommands: Object.fromEntries(documents) as ReplyData };
}

const LISTED = { ...AS_CONNECTION, ...tips("nondeterministic_output_order") };
const INFO = {
  ...DANGEROUS,
  ...tips("nondeterministic_output", "request_policy:all_shards", "response_policy:special"),
};

const COMMAND = keylessEntries("server", ANY_TIME, [
  ["command|count", 2, "2.8.13", "Returns how many commands there are.", () => count, AS_CONNECTION],
  ["command|docs", -2, "7.0.0", "Describes the purpose of commands.", docs, LISTED],
  ["command|getkeys", -3, "2.8.13", "Returns the keys in a full command.", getKeys(false), AS_CONNECTION],
  ["command|getkeysandflags", -3, "7.0.0", "Returns the keys and the access to each.", getKeys(true), AS_CONNECTION],
  help("command", "5.0.0", AS_CONNECTION),
  ["command|info", -2, "2.8.13", "Describes commands.", describeNamed, LISTED],
  ["command|list", -2, "7.0.0", "Returns the commands' names.", list, LISTED],
]);

export const INTROSPECTION_COMMANDS = [
  ...keylessEntries("server", ANY_TIME, [
    ["command", -1, "2.8.13", "Describes all commands.", () => describeAll, { subcommands: COMMAND, ...LISTED }],
    ["info", -1, "1.0.0", "Returns facts and counters of the server.", info, INFO],
  ]),
  ...keylessEntries("server", flags("loading", "stale", "fast"), [
    ["time", 1, "2.6.0", "Returns the server's time.", () => time, VARYING],
  ]),
  ...keylessEntries("server", ADMIN, [["debug", -2, "1.0.0", "Refused.", () => debug]]),
  ...keylessEntries("server", flags(...ADMIN, "no_multi", "allow_busy"), [
    ["shutdown", -1, "1.0.0", "Answers pending commands and stops the node.", shutdown],
  ]),
];
