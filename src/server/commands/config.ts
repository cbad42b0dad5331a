/**
 * CONFIG, for the parameters that clients and tools ask for. Most values come from the configuration file and cannot
 * change; a few can, until the next start.
 */
import { DATABASES } from "../../base/key.js";
import { isLoopback } from "../../config/units.js";
import { MAX_SLOW_ENTRIES } from "../monitoring/slow-log.js";
import { parseEvents } from "../notifications/change-feed.js";
import type { Arguments } from "../resp/stored-arguments.js";
import { cString, SYNTAX_ERROR, wordsFrom } from "./arguments.js";
import { ADMIN, ANY_TIME, entries, flags, help, ON_ALL_NODES } from "./command-entry.js";
import { globMatches } from "./glob.js";
import { change, type ErrorPlan, error, type Handler, reply, type ServerState } from "./plan.js";
import { writeData } from "./reply-data.js";

type Change = (server: ServerState) => void;

interface Parameter {
  readonly name: string;
  readonly get: (server: ServerState) => string;
  /** Returns the change to the value in `text`, or the reason of a refusal. */
  readonly set: (text: string) => Change | string;
}

function parameter(name: string, get: Parameter["get"], set: Parameter["set"] = refuseChange): Parameter {
  return { name, get, set };
}

function refuseChange(): string {
  return "can't set immutable config";
}

function integer(min: number, max: number, assign: (server: ServerState, value: number) => void): Parameter["set"] {
  return (text) => {
    if (!/^-?[0-9]{1,16}$/.test(text)) return "argument couldn't be parsed into an integer";
    const value = Number(text);
    if (value < min || value > max) return `argument must be between ${min} and ${max} inclusive`;
    return (server) => assign(server, value);
  };
}

function readEvents(text: string): Change | string {
  const events = parseEvents(text);
  if (events === null) return "Invalid event class character. Use 'g$lshzxeKEtmdnA'.";
  return ({ settings, feed }) => {
    settings.notifyEvents = text;
    feed.events = events;
  };
}

/** The largest time, in seconds or milliseconds. */
const MAX_TIME = 2 ** 31 - 1;

const PARAMETERS: readonly Parameter[] = [
  parameter("appendfsync", ({ config }) => (config.storage.durability === "flush" ? "always" : "no")),
  parameter("appendonly", () => "yes"),
  parameter("bind", ({ config }) => config.listen.host),
  parameter("cluster-enabled", () => "no"),
  parameter("databases", () => String(DATABASES)),
  parameter(
    "latency-monitor-threshold",
    ({ settings }) => String(settings.latencyThresholdMs),
    integer(0, MAX_TIME, ({ settings }, value) => {
      settings.latencyThresholdMs = value;
    }),
  ),
  parameter("maxclients", ({ limits }) => String(limits.maxClients)),
  parameter("maxmemory", () => "0"),
  parameter("maxmemory-policy", () => "noeviction"),
  parameter("notify-keyspace-events", ({ settings }) => settings.notifyEvents, readEvents),
  parameter("port", ({ port }) => String(port)),
  parameter("proto-max-bulk-len", ({ limits }) => String(limits.maxValueBytes)),
  parameter("protected-mode", ({ config }) =>
    (config.protectedMode ?? isLoopback(config.listen.host)) ? "yes" : "no",
  ),
  parameter("save", () => ""),
  parameter(
    "slowlog-log-slower-than",
    ({ settings }) => (Number.isFinite(settings.slowerThanUs) ? String(settings.slowerThanUs) : "-1"),
    integer(-1, Number.MAX_SAFE_INTEGER, ({ settings }, value) => {
      settings.slowerThanUs = value < 0 ? Number.POSITIVE_INFINITY : value;
    }),
  ),
  parameter(
    "slowlog-max-len",
    ({ settings }) => String(settings.slowLogEntries),
    integer(0, MAX_SLOW_ENTRIES, ({ settings, slowLog }, value) => {
      settings.slowLogEntries = value;
      slowLog.trim(value);
    }),
  ),
  parameter("tcp-keepalive", () => "300"),
  parameter(
    "timeout",
    ({ settings }) => String(settings.idleSeconds),
    integer(0, MAX_TIME, ({ settings }, value) => {
      settings.idleSeconds = value;
    }),
  ),
];

const get: Handler = (args) => {
  const patterns = wordsFrom(args, 2).map((pattern) => pattern.toLowerCase());
  const found = PARAMETERS.filter(({ name }) => patterns.some((pattern) => globMatches(pattern, name)));
  return reply((out, server) => writeData(out, Object.fromEntries(found.map((one) => [one.name, one.get(server)]))));
};

/** Changes all named parameters or none. */
const set: Handler = (args) => {
  const changes = changesFrom(args);
  if ("kind" in changes) return changes;
  return change((out, _client, server) => {
    for (const one of changes) one(server);
    out.simple("OK");
  });
};

function changesFrom(args: Arguments): readonly Change[] | ErrorPlan {
  if (args.argc % 2 !== 0) return SYNTAX_ERROR;
  const changes = new Map<string, Change>();
  for (let at = 2; at < args.argc; at += 2) {
    const name = args.latin1(at).toLowerCase();
    const shown = cString(args.latin1(at));
    const found = PARAMETERS.find((one) => one.name === name);
    if (found === undefined) {
      return error(`ERR Unknown option or number of arguments for CONFIG SET - '${shown}'`);
    }
    const result = changes.has(name) ? "duplicate parameter" : found.set(args.latin1(at + 1));
    if (typeof result === "string") {
      return error(`ERR CONFIG SET failed (possibly related to argument '${shown}') - ${result}`);
    }
    changes.set(name, result);
  }
  return [...changes.values()];
}

const resetStat = change((out, _client, server) => {
  server.counters.reset();
  for (const writer of [server.out, server.scratch]) {
    writer.errors = 0;
    writer.errorCodes.clear();
  }
  for (const command of server.commands.withSubcommands) command.resetCounts();
  out.simple("OK");
});

const rewrite = error("ERR the configuration file belongs to the operator and is not written by the server");

const CONFIG = [
  ...entries("server", ADMIN, [
    ["config|get", -3, "2.0.0", "Returns parameters.", get],
    ["config|resetstat", 2, "2.0.0", "Resets the counters of INFO.", () => resetStat],
    ["config|rewrite", 2, "2.8.0", "Refused: the file belongs to the operator.", () => rewrite],
    ["config|set", -4, "2.0.0", "Sets some of the parameters until the next start.", set, ON_ALL_NODES],
  ]),
  ...entries("server", ANY_TIME, [help("config", "5.0.0")]),
];

export const CONFIG_COMMANDS = entries("server", flags(), [
  ["config", -2, "2.0.0", "Commands about parameters.", null, { subcommands: CONFIG }],
]);
