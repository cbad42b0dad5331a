/**
 * The settings that have a variable and a flag, one row each. A variable overrides the configuration file, and a flag
 * overrides the variable. The list of nodes comes from the file only. Relative paths in a variable or flag are relative to
 * the working directory.
 */
import { resolve } from "node:path";
import { ConfigError } from "./config-error.ts";
import { nearest } from "./units.ts";

export type KeyPath = readonly (string | number)[];

export interface Setting {
  readonly path: readonly string[];
  readonly variable: string;
  /** The flag, in the syntax of the package commander. Commander stores its value under the name in `option`. */
  readonly flag: string;
  readonly option: string;
  readonly description: string;
  /** A list of paths: separated by commas in a variable, by spaces after the flag, which may be repeated. */
  readonly isPathList: boolean;
}

/** Derives the name of the variable from `dotted`: `storage.maxValue` becomes PLOGDB_STORAGE_MAX_VALUE. */
function setting(dotted: string, flag: string, description: string): Setting {
  const name = /^--([a-z-]+)/.exec(flag)?.[1] ?? "";
  const option = name.replaceAll(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
  return {
    path: dotted.split("."),
    variable: `PLOGDB_${dotted.replaceAll(/\.|(?=[A-Z])/g, "_").toUpperCase()}`,
    flag,
    option,
    description,
    isPathList: dotted === "data",
  };
}

export const SETTINGS: readonly Setting[] = [
  setting("cluster", "--cluster <name>", "cluster id"),
  setting("node", "--node <id>", "id of this node"),
  setting("workers", "--workers <count>", "processes that share the keys of each machine; one per two cores"),
  setting("groups", "--groups <kind>", "separate or overlapping: the first groups of six or more nodes"),
  setting("data", "--data <path...>", "volumes: directories or block devices"),
  setting("listen", "--listen <host:port>", "address for clients"),
  setting("peer", "--peer <host:port>", "address for the other nodes"),
  setting("http", "--http <host:port>", "address for metrics, health and the HTTP API"),
  setting("probes", "--probes <host:port>", "address for /livez and /readyz alone, without TLS"),
  setting("mode", "--mode <mode>", "what Redis clients see at the address for clients: cluster or standalone"),
  setting("masters", "--masters <which>", "the nodes of a single group that cluster clients use: one or all"),
  setting("storage.size", "--size <size>", "size up to which the store may grow, such as 4GiB"),
  setting(
    "storage.preallocate",
    "--preallocate <true|false>",
    "true: allocate the whole size at the start, for mechanical disks",
  ),
  setting(
    "storage.acceptLoss",
    "--accept-loss <true|false>",
    "true: continue on files that have or may have lost writes",
  ),
  setting("storage.durability", "--durability <mode>", "when writes are durable: flush, device or none"),
  setting("storage.cache", "--cache <size>", "memory for cached values"),
  setting("storage.memory", "--memory <size>", "memory for the whole process, or off"),
  setting("storage.maxValue", "--max-value <size>", "size of the largest value"),
  setting("storage.merge.rate", "--merge-rate <size>", "limit of merge, in bytes read per second"),
  setting("storage.merge.operations", "--merge-operations <count>", "limit of merge, in reads per second"),
  setting("storage.merge.hours", "--merge-hours <hours>", "hours in which merge runs, such as 1-5"),
  setting("storage.merge.paused", "--merge-paused <true|false>", "true: merge only when space runs out"),
  setting("storage.scrub.rate", "--scrub-rate <size>", "bytes per second that scrub checks; 0: no scrub"),
  setting("timeouts.requestMs", "--request-ms <ms>", "time limit of a request"),
  setting("timeouts.overloadMs", "--overload-ms <ms>", "time of overload until the node refuses commands"),
  setting("timeouts.cutOffMs", "--cut-off-ms <ms>", "time without a majority until requests fail at once; 0: never"),
  setting("limits.maxClients", "--max-clients <count>", "client connections at most"),
  setting("limits.maxPending", "--max-pending <count>", "unfinished commands at most"),
  setting("limits.maxOutput", "--max-output <size>", "unread replies of one client at most"),
  setting("limits.maxCallKeys", "--max-call-keys <count>", "keys of one script or transaction at most"),
  setting("limits.maxCallSize", "--max-call-size <size>", "what one script or transaction reads, or writes, at most"),
  setting("limits.scriptMs", "--script-ms <ms>", "time of a script, and as much again for each 10,000 keys"),
  setting("fastPath", "--fast-path <true|false>", "false: every request takes the general path"),
  setting("warmUp", "--warm-up <true|false>", "false: no warm-up after a restart, or for a failover"),
  setting("awaitRestore", "--await-restore <true|false>", "true: a new cluster keeps clients out until its restore"),
  setting("logLevel", "--log-level <level>", "silent, error, warn, info or debug"),
];

/** It has no flag, because every user of a machine can see command lines. */
const SECRET_VARIABLE = "PLOGDB_SECRET";
const SECRET_FILE_VARIABLE = "PLOGDB_SECRET_FILE";

export type Environment = Readonly<Record<string, string | undefined>>;
export type FlagValues = Readonly<Record<string, unknown>>;

/** The words of a command line that gives these flags. */
export function wordsOf(flags: FlagValues): string[] {
  return SETTINGS.flatMap(({ flag, option }) =>
    [flags[option]].flat().flatMap((value) => (typeof value === "string" ? flag.replace(/ .*/, "=") + value : [])),
  );
}

export interface Override {
  readonly path: readonly string[];
  /** The variable's or flag's name. */
  readonly where: string;
  readonly value: unknown;
}

/**
 * The values of variables and flags. Later entries override earlier ones. An unknown PLOGDB_* variable that resembles a
 * known one is refused as a typing error. Other unknown variables are ignored, because container platforms create
 * PLOGDB_* variables for a service named plogdb.
 */
export function overridesFrom(environment: Environment, flags: FlagValues): readonly Override[] {
  const names = [...SETTINGS.map((one) => one.variable), SECRET_VARIABLE, SECRET_FILE_VARIABLE];
  for (const name of Object.keys(environment)) {
    const meant = name.startsWith("PLOGDB_") && !names.includes(name) ? nearest(name, names) : undefined;
    if (meant !== undefined) {
      throw new ConfigError([{ where: name, key: "", message: `is not a known variable; did you mean ${meant}?` }]);
    }
  }
  const overrides: Override[] = [];
  const secret = environment[SECRET_VARIABLE] ?? "";
  if (secret !== "") overrides.push({ path: ["secret"], where: SECRET_VARIABLE, value: secret });
  const file = environment[SECRET_FILE_VARIABLE] ?? "";
  if (file !== "") overrides.push({ path: ["secretFile"], where: SECRET_FILE_VARIABLE, value: resolve(file) });
  for (const one of SETTINGS) {
    const given = environment[one.variable];
    if (given === undefined || given === "") continue;
    const value = one.isPathList ? given.split(",").map((path) => resolve(path.trim())) : given;
    overrides.push({ path: one.path, where: one.variable, value });
  }
  for (const one of SETTINGS) {
    const given = flags[one.option];
    if (given === undefined) continue;
    const value = one.isPathList && Array.isArray(given) ? given.map((path) => resolve(String(path))) : given;
    overrides.push({ path: one.path, where: one.flag.split(" ")[0] ?? one.flag, value });
  }
  return overrides;
}
