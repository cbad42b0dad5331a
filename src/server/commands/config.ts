/**
 * CONFIG, for the parameters that clients and tools ask for. Most values come from the configuration file and cannot
 * change; those of config/parameters.ts can, until the next start.
 */
import { DATABASES } from "../../base/key.ts";
import {
  byParameter,
  isParameterName,
  parameterText,
  parseParameter,
  type ServerParameters,
} from "../../config/parameters.ts";
import { isLoopback } from "../../config/units.ts";
import { type ErrorPlan, error } from "../../redis/plans/data-plan.ts";
import { zeroCounters } from "../state/server-counters.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import { cString, SYNTAX_ERROR, wordsFrom } from "../../redis/plans/arguments.ts";
import { ADMIN, ANY_TIME, flags, help, ON_ALL_NODES } from "../../redis/plans/command-entry.ts";
import { globMatches } from "../../base/glob.ts";
import { change, type Handler, reply, type ServerState, keylessEntries } from "../calls/plan.ts";
import { writeData } from "../../redis/plans/reply-data.ts";
import { shownMemoryLimit } from "../monitoring/memory-limit.ts";
import type { ServerContext } from "../state/server-context.ts";

const VALUES: Readonly<Record<string, (server: ServerContext) => string>> = {
  appendfsync: ({ config }) => (config.storage.durability === "flush" ? "always" : "no"),
  appendonly: () => "yes",
  bind: ({ config }) => config.listen.host,
  "cluster-enabled": () => "no",
  databases: () => String(DATABASES),
  maxclients: ({ limits }) => String(limits.maxClients),
  maxmemory: (context) => String(shownMemoryLimit(context) ?? 0),
  "maxmemory-policy": () => "noeviction",
  port: ({ port }) => String(port),
  "proto-max-bulk-len": ({ limits }) => String(limits.maxValueBytes),
  "protected-mode": ({ config }) => parameterText(config.protectedMode ?? isLoopback(config.listen.host)),
  save: () => "",
  unixsocket: ({ config }) => config.unixSocket ?? "",
  "tcp-keepalive": () => "300",
  ...byParameter((name) => (server: ServerState) => parameterText(server.settings.parameters[name])),
};
const SORTED = Object.entries(VALUES).toSorted(([a], [b]) => (a < b ? -1 : 1));

const get: Handler = (args) => {
  const patterns = wordsFrom(args, 2).map((pattern) => pattern.toLowerCase());
  const found = SORTED.filter(([name]) => patterns.some((pattern) => globMatches(pattern, name)));
  return reply((out, server) => writeData(out, Object.fromEntries(found.map(([name, read]) => [name, read(server)]))));
};

/** Changes all named parameters or none. */
const set: Handler = (args) => {
  const changes = changesFrom(args);
  if ("kind" in changes) return changes;
  return change((out, _client, { settings, feed, slowLog, tracking }) => {
    settings.parameters = { ...settings.parameters, ...changes };
    feed.enable(settings.parameters["notify-keyspace-events"]);
    tracking.trim();
    slowLog.trim(settings.slowLogEntries);
    out.simple("OK");
  });
};

function changesFrom(args: Arguments): Partial<ServerParameters> | ErrorPlan {
  if (args.argc % 2 !== 0) return SYNTAX_ERROR;
  let changes: Partial<ServerParameters> = {};
  for (let at = 2; at < args.argc; at += 2) {
    const name = args.latin1(at).toLowerCase();
    const shown = cString(args.latin1(at));
    const failed = (why: string): ErrorPlan =>
      error(`ERR CONFIG SET failed (possibly related to argument '${shown}') - ${why}`);
    if (!Object.hasOwn(VALUES, name))
      return error(`ERR Unknown option or number of arguments for CONFIG SET - '${shown}'`);
    if (!isParameterName(name)) return failed("can't set immutable config");
    if (name in changes) return failed("duplicate parameter");
    const parsed = parseParameter(name, args.latin1(at + 1));
    if (!parsed.ok) return failed(parsed.problem);
    changes = { ...changes, ...parsed.value };
  }
  return changes;
}

const resetStat = change((out, _client, server) => {
  Object.assign(server.counters, zeroCounters());
  for (const writer of [server.out, server.scratch]) writer.errorCodes.clear();
  for (const command of server.commands.withSubcommands) command.resetCounts();
  out.simple("OK");
});

const rewrite = error("ERR the configuration file belongs to the operator and is not written by the server");

const CONFIG = [
  ...keylessEntries("server", ADMIN, [
    ["config|get", -3, "2.0.0", "Returns parameters.", get],
    ["config|resetstat", 2, "2.0.0", "Resets the counters of INFO.", () => resetStat],
    ["config|rewrite", 2, "2.8.0", "Refused: the file belongs to the operator.", () => rewrite],
    ["config|set", -4, "2.0.0", "Sets some of the parameters until the next start.", set, ON_ALL_NODES],
  ]),
  ...keylessEntries("server", ANY_TIME, [help("config", "5.0.0")]),
];

export const CONFIG_COMMANDS = keylessEntries("server", flags(), [
  ["config", -2, "2.0.0", "Commands about parameters.", null, { subcommands: CONFIG }],
]);
