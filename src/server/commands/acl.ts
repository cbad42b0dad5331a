/** ACL: the users of the cluster, their rules, and the log of refusals. */
import { randomBytes } from "node:crypto";
import { applyRules, flagsOf, hasSpace, rulesText, selectorFields, type UserRules } from "../../redis/access/rules.ts";
import { cString, digitsAt, NOT_INTEGER, wordsFrom, wrongArity } from "../../redis/plans/arguments.ts";
import { ADMIN, ANY_TIME, FILTERED, flags, help } from "../../redis/plans/command-entry.ts";
import { CATEGORIES } from "../../redis/plans/command-rule.ts";
import { type ErrorPlan, error } from "../../redis/plans/data-plan.ts";
import { type ReplyData, setOf, writeData } from "../../redis/plans/reply-data.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import { type Arguments, TextArguments } from "../../redis/resp/stored-arguments.ts";
import { awaiting, type Handler, keylessEntries, OK, type Plan, reply, serverEntries, tasked } from "../calls/plan.ts";
import type { AccessEntry } from "../state/access-log.ts";
import { restricts, type User } from "../state/users.ts";
import { mayDemandLogins, OPEN_PEER_PORT } from "../state/access/peer-guard.ts";

/** Applying a word takes time in proportion to the rules before it. */
const MAX_WORDS = 4096;
const USUAL_ENTRIES = 10;

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const data = (value: ReplyData): Plan => reply((out) => writeData(out, value));
const shown = (text: string): string => cString(text).slice(0, 128);

function tooMany(args: Arguments): ErrorPlan {
  return error(`ERR unknown subcommand or wrong number of arguments for '${args.latin1(1)}'. Try ACL HELP.`);
}

function configured(name: string): ErrorPlan {
  return error(`ERR The user '${name}' belongs to the configuration file; change it there, and reload the nodes`);
}

const setUser: Handler = (args, _client, { users, commands, cluster }) => {
  const [name = "", ...words] = wordsFrom(args, 2);
  if (hasSpace(name)) return error("ERR Usernames can't contain spaces or null characters");
  if (words.join(" ").split(/\s/).length > MAX_WORDS) return error(`ERR ACL SETUSER takes at most ${MAX_WORDS} rules`);
  if (users.find(name)?.entry) return configured(name);
  const changed = (before = users.firstRules(name)): UserRules | string => {
    const rules = applyRules(before, words, commands);
    if (typeof rules === "string") return `ERR ${rules}`;
    if (name === "default" && restricts(rules) && !mayDemandLogins(cluster)) return `ERR ${OPEN_PEER_PORT}`;
    const opensPort = name === "default" && rules.passwords === null && users.areConfigured;
    return opensPort ? "ERR The 'default' user needs a password, because the configuration names users" : rules;
  };
  const tried = changed(users.find(name)?.rules);
  if (typeof tried === "string") return error(tried);
  const change = (stored: Map<string, UserRules>): string | null => {
    const rules = changed(stored.get(name));
    if (typeof rules === "string") return rules;
    stored.set(name, rules);
    return null;
  };
  return tasked(
    (server) => server.users.update([name], change),
    (out, problem) => (problem === null ? out.simple("OK") : out.error(problem)),
  );
};

const deleteUsers: Handler = (args, _client, { users }) => {
  const names = wordsFrom(args, 2);
  if (names.includes("default")) return error("ERR The 'default' user cannot be removed");
  const fixed = names.find((name) => users.find(name)?.entry && !users.isStored(name));
  if (fixed !== undefined) return configured(fixed);
  let count = 0;
  const change = (stored: Map<string, UserRules>): null => {
    count = names.filter((name) => stored.delete(name)).length;
    return null;
  };
  return tasked(
    (server) => server.users.update(names, change),
    (out, problem) => (problem === null ? out.integer(count) : out.error(problem)),
  );
};

const getUser: Handler = (args, _client, { users }) => {
  const rules = users.find(args.latin1(2))?.rules;
  if (rules === undefined) return data(null);
  const [root, ...selectors] = [rules.root, ...rules.selectors].map((selector) =>
    Object.fromEntries(Object.entries(selectorFields(selector)).map(([name, text]) => [name, bytes(text)])),
  );
  // Some clients find the fields by their positions.
  const { databases, ...usual } = root ?? {};
  return data({
    flags: setOf(flagsOf(rules)),
    passwords: rules.passwords ?? [],
    ...usual,
    selectors,
    ...(databases && { databases }),
  });
};

const list: Handler = (_args, _client, { users }) =>
  data(users.all.map(({ name, rules }) => bytes(`user ${name} ${rulesText(rules)}`)));

const names: Handler = (_args, _client, { users }) => data(users.all.map(({ name }) => bytes(name)));

const whoAmI: Handler = (_args, { user }) => data(bytes(user?.name ?? "default"));

const categories: Handler = (args, _client, { commands }) => {
  if (args.argc > 3) return tooMany(args);
  if (args.argc === 2) return data(CATEGORIES.map((category) => category.slice(1)));
  const category = `@${args.latin1(2).toLowerCase()}`;
  if (!CATEGORIES.includes(category)) return error(`ERR Unknown category '${shown(args.latin1(2))}'`);
  return data(commands.withSubcommands.flatMap(({ rule }) => (rule.categories.includes(category) ? [rule.name] : [])));
};

const newPassword: Handler = (args) => {
  if (args.argc > 3) return tooMany(args);
  const digits = args.argc === 3 ? digitsAt(args, 2) : "256";
  if (digits === null) return NOT_INTEGER;
  const bits = Number(digits);
  if (bits >= 1 && bits <= 4096)
    return data(
      randomBytes(512)
        .toString("hex")
        .slice(0, Math.ceil(bits / 4)),
    );
  return error(
    "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096",
  );
};

const dryRun: Handler = (args, { database }, { users, commands }) => {
  const rights = users.find(args.latin1(2))?.rights;
  if (rights === undefined) return error(`ERR User '${shown(args.latin1(2))}' not found`);
  const tried = new TextArguments(wordsFrom(args, 3));
  const command = commands.resolve(tried);
  if (command === null) return error(`ERR Command '${shown(args.latin1(3))}' not found`);
  if (!command.takes(tried.argc)) return wrongArity(command.spec.name);
  const denial = command.needsUser ? rights.denial(command.rule, tried, database) : null;
  return denial === null ? OK : data(bytes(rights.explain(denial, "full")));
};

/** A transaction cannot wait for other nodes, so it covers only this one. */
const log: Handler = (args, { user }) => {
  if (args.argc > 3) return tooMany(args);
  const call = args.argc === 3 && args.is(2, "reset") ? "reset-log" : "log";
  const most = args.argc === 3 && call === "log" ? digitsAt(args, 2) : USUAL_ENTRIES;
  if (most === null) return NOT_INTEGER;
  const write = (out: ReplyWriter, all: readonly AccessEntry[]): void => {
    const entries = all.filter((entry) => isVisible(entry, user)).sort((a, b) => b.updatedMs - a.updatedMs);
    if (call === "log") writeData(out, entries.slice(0, Math.max(0, Number(most))).map(entryData));
    else out.simple("OK");
  };
  return {
    ...awaiting(
      ({ clusterClients }) => clusterClients.ask({ call }),
      (out, answers) =>
        write(
          out,
          [...answers.values()].flatMap((answer) => answer.log ?? []),
        ),
    ),
    atOnce: (out, { clusterClients }) => write(out, clusterClients.serve({ call }).log ?? []),
  };
};

function isVisible({ reason, object, username }: AccessEntry, user: User | null): boolean {
  if (user === null || user.name === username) return true;
  if (reason === "key") return user.rights.seesAll;
  return reason !== "channel" || user.rights.mayHear(object, "channel");
}

function entryData({
  count,
  reason,
  context,
  object,
  username,
  client,
  id,
  createdMs,
  updatedMs,
}: AccessEntry): ReplyData {
  return {
    ...{ count, reason, context, object: bytes(object), username: bytes(username) },
    "age-seconds": (out) => out.double(Math.max(0, Date.now() - updatedMs) / 1000),
    "client-info": bytes(client),
    "entry-id": id,
    "timestamp-created": createdMs,
    "timestamp-last-updated": updatedMs,
  };
}

const NO_FILE = error(
  "ERR This Redis instance is not configured to use an ACL file. The cluster stores each change of ACL SETUSER at once",
);

const ACL = [
  ...keylessEntries("server", flags("noscript", "loading", "stale"), [
    ["acl|cat", -2, "6.0.0", "Lists the categories, or the commands of one.", categories],
    ["acl|genpass", -2, "6.0.0", "Returns a random password.", newPassword],
    ["acl|whoami", 2, "6.0.0", "Returns the user of the connection.", whoAmI],
  ]),
  ...keylessEntries("server", flags("admin", "noscript", "stale"), [
    ["acl|dryrun", -4, "7.0.0", "Returns whether a user may run a command.", dryRun],
    ["acl|getuser", 3, "6.0.0", "Returns the rules of a user.", getUser],
    ["acl|list", 2, "6.0.0", "Returns the rules of all users.", list],
    ["acl|load", 2, "6.0.0", "Refused: the cluster stores the users.", () => NO_FILE],
    ["acl|log", -2, "6.0.0", "Returns or clears the failed logins and refusals of all nodes.", log, FILTERED],
    ["acl|save", 2, "6.0.0", "Accepted without effect: each change is stored at once.", () => OK],
    ["acl|users", 2, "6.0.0", "Returns the names of all users.", names],
  ]),
  ...keylessEntries("server", flags(...ADMIN, "no_multi"), [
    ["acl|deluser", -3, "6.0.0", "Removes users, and closes their connections at all nodes.", deleteUsers],
    ["acl|setuser", -3, "6.0.0", "Creates or changes a user of the whole cluster.", setUser],
  ]),
  ...serverEntries("server", ANY_TIME, [help("acl", "6.0.0")]),
];

export const ACL_COMMANDS = serverEntries("server", flags(), [
  ["acl", -2, "6.0.0", "Commands about users and their rules.", null, { subcommands: ACL }],
]);
