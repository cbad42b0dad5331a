/**
 * Combines the YAML file, PLOGDB_* variables and flags into a checked ServerConfig. Variables override the file, and
 * flags override both. All values pass the same schema. Problems name file, line, key and remedy. Paths in the file are
 * relative to the file.
 */
import { readFileSync, statSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import type { z } from "zod";
import { memorySizes, nodesBeside } from "./cache-size.ts";
import { ConfigError, type ConfigProblem } from "./config-error.ts";
import { DEFAULT_COLLECTION, DEFAULT_REPAIR } from "../replica/common/options.ts";
import { DEFAULT_MERGE } from "../storage/store.ts";
import {
  type ConfigFile,
  configSchema,
  DEFAULT_SCRUB_BYTES_PER_SECOND,
  DEFAULT_SIZE_BYTES,
  knownKeys,
  largestValueBytes,
  parametersOf,
} from "./schema.ts";
import { decodeText, falseSpaces } from "./file-text.ts";
import { NO_PLACEMENT, placementOfMachines } from "../map/placement.ts";
import type { NodeEntry, PeerTlsFiles, ServerConfig, TlsFiles } from "./server-config.ts";
import { type Environment, type FlagValues, type KeyPath, type Override, overridesFrom } from "./settings.ts";
import { formatSize, nearest, withoutPassword } from "./units.ts";
import { MAX_FILE_BYTES, YamlSource } from "./yaml-source.ts";
import { workerEntries } from "./workers.ts";
import { doubtsAboutNodes, doubtsAboutValues } from "./doubts.ts";

const BLOCK_BYTES = 4096;
const INDENTED_SECRET = "must be a map; the `secret` of the cluster begins its line, without indentation";

type Source = Pick<YamlSource, "value" | "typedAt" | "locate">;

/** Reads and checks the file at `path`. Throws ConfigError. */
export function loadConfig(path: string, environment: Environment, flags: FlagValues): ServerConfig {
  return parseConfig(readText(path), path, environment, flags);
}

/**
 * Checks a configuration given as text. Messages use `path` as the name of the file, and relative paths start from the
 * directory of `path`.
 */
export function parseConfig(text: string, path: string, environment: Environment, flags: FlagValues): ServerConfig {
  try {
    return check(new YamlSource(text, shortName(path)), path, environment, flags);
  } catch (error) {
    const spaces = error instanceof ConfigError ? falseSpaces(text, shortName(path)) : [];
    throw error instanceof ConfigError && spaces.length > 0 ? new ConfigError([...spaces, ...error.problems]) : error;
  }
}

/** Checks values that the call `name` was given. They count as their JSON, and paths start from the working directory. */
export function configOfValues(values: object, name: string): ServerConfig {
  const value: unknown = JSON.parse(JSON.stringify(values));
  return check({ value, typedAt: () => undefined, locate: () => name }, name, {}, {});
}

function check(source: Source, path: string, environment: Environment, flags: FlagValues): ServerConfig {
  const overrides = overridesFrom(environment, flags);
  const merged = merge(source.value, overrides);
  const result = configSchema.safeParse(merged);
  if (!result.success) throw new ConfigError(problemsOf(result.error.issues, source, overrides));
  const doubts = [...doubtsAboutValues(merged, source.typedAt), ...doubtsAboutNodes(machinesOf(result.data))];
  const warnings = doubts.map((one) => `${whereIs(one.path, source, overrides)}: ${shownKey(one.path)}: ${one.text}`);
  return { ...assemble(result.data, dirname(resolve(path)), source), ...(warnings.length > 0 ? { warnings } : {}) };
}

function whereIs(path: KeyPath, source: Source, overrides: readonly Override[]): string {
  const override = overrides.findLast((one) => one.path.every((part, index) => part === path[index]));
  return override?.where ?? source.locate(path);
}

function readText(path: string): string {
  const where = shortName(path);
  let problem: string;
  try {
    const { size } = statSync(path);
    const decoded = size <= MAX_FILE_BYTES ? decodeText(readFileSync(path)) : null;
    if (decoded !== null && "text" in decoded) return decoded.text;
    problem =
      decoded?.problem ??
      `is ${formatSize(size)} long (${size} bytes); a configuration has at most ${formatSize(MAX_FILE_BYTES)} (${MAX_FILE_BYTES} bytes)`;
  } catch (error) {
    problem = `cannot be read (${errorCode(error)}); name an existing file after --config`;
  }
  throw new ConfigError([{ where, key: "", message: problem }]);
}

function errorCode(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : String(error);
}

/** The shorter one of the absolute path and the relative one. */
function shortName(path: string): string {
  const fromHere = relative(process.cwd(), resolve(path));
  return fromHere !== "" && fromHere.length < path.length ? fromHere : path;
}

/**
 * Replaces values of the file with the overrides. A value that is not a map stays unchanged, and the schema rejects it.
 */
function merge(value: unknown, overrides: readonly Override[]): unknown {
  if (!isPlainMap(value)) return value ?? {};
  let merged: unknown = value;
  for (const { path, value: override } of overrides) merged = withValue(merged, path, override);
  return merged;
}

function withValue(map: unknown, path: readonly string[], override: unknown): unknown {
  const [first, ...rest] = path;
  if (first === undefined) return override;
  if (!isPlainMap(map)) return map;
  return { ...map, [first]: withValue(map[first] ?? (rest.length > 0 ? {} : undefined), rest, override) };
}

function isPlainMap(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function problemsOf(
  issues: readonly z.core.$ZodIssue[],
  source: Source,
  overrides: readonly Override[],
): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  for (const issue of issues) {
    const path = issue.path.map((part) => (typeof part === "symbol" ? String(part) : part));
    const secretAt = path.findIndex((part, at) => at > 0 && part === "secret");
    if (secretAt > 0 && issue.code === "invalid_type") {
      const place = path.slice(0, secretAt + 1);
      problems.push({ where: source.locate(place), key: shownKey(place), message: INDENTED_SECRET });
      continue;
    }
    if (issue.code === "unrecognized_keys") {
      for (const key of issue.keys) problems.push(unknownKey([...path, key], source));
      continue;
    }
    const where = whereIs(path, source, overrides);
    // A file with a single text can be a file with a password.
    const isText = typeof source.value !== "object";
    problems.push({
      where,
      key: shownKey(path),
      message: isText ? "the file must be a map (key: value)" : issue.message,
    });
  }
  return problems;
}

/** Without a space after the colon, `name:password` is one key. */
function shownKey(path: KeyPath): string {
  const shown = (part: string): string =>
    path[0] === "users" ? part.replace(/([\s:=]).+/s, "$1***") : withoutPassword(part);
  return path.map(String).map(shown).join(".");
}

function unknownKey(path: KeyPath, source: Source): ConfigProblem {
  const known = knownKeys(path.slice(0, -1)) ?? [];
  const similar = nearest(String(path.at(-1)), known);
  const fix = similar === undefined ? `remove it (known here: ${known.join(", ")})` : `did you mean ${similar}?`;
  // A comma in a password without quotes turns its rest into a key.
  const key = shownKey(path[0] === "users" && similar === undefined ? path.with(-1, "***") : path);
  return { where: source.locate(path), key, message: `is not a known key; ${fix}` };
}

/** Sorts by bytes, so that replica numbers do not depend on the locale. */
export function replicaOrder(ids: readonly string[]): readonly string[] {
  return [...ids].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
}

function tlsFiles(tls: ConfigFile["tls"], baseDir: string): TlsFiles | null {
  if (tls === undefined) return null;
  const pathOf = (file: string | undefined): string | null => (file === undefined ? null : resolve(baseDir, file));
  const { cert, key, ca, clientCa } = tls;
  return { cert: resolve(baseDir, cert), key: resolve(baseDir, key), ca: pathOf(ca), clientCa: pathOf(clientCa) };
}

function peerTlsFiles({ peerTls }: ConfigFile, baseDir: string): PeerTlsFiles | null {
  if (peerTls === undefined) return null;
  const { cert, key, ca } = peerTls;
  return { cert: resolve(baseDir, cert), key: resolve(baseDir, key), ca: resolve(baseDir, ca) };
}

function machinesOf(file: ConfigFile): Omit<NodeEntry, "replica">[] {
  return replicaOrder(Object.keys(file.nodes)).flatMap((id) => {
    const node = file.nodes[id];
    if (node === undefined) return [];
    const { peer, client, clusterClientPort, zone = id } = node;
    return [{ id, peer, client, zone, ...(clusterClientPort === undefined ? {} : { clusterClientPort }) }];
  });
}

function usersOf({ users = {} }: ConfigFile, source: Source): ServerConfig["users"] {
  return Object.entries(users).map(([name, { role, rules, password: all }]) => {
    const [password, ...otherPasswords] = all;
    return {
      name,
      role,
      password,
      ...(all.length === 1 ? {} : { otherPasswords }),
      ...(rules === undefined ? {} : { rules, rulesPlace: source.locate(["users", name, "rules"]) }),
    };
  });
}

function storageOf(file: ConfigFile): ServerConfig["storage"] {
  const { workers = 1 } = file;
  const users = { kind: "server", nodes: nodesBeside(file.node, machinesOf(file)), workers } as const;
  const sizeBytes = Math.floor((file.storage?.size ?? DEFAULT_SIZE_BYTES) / BLOCK_BYTES) * BLOCK_BYTES;
  return {
    sizeBytes,
    keepsSize: file.storage?.size === undefined,
    preallocate: file.storage?.preallocate ?? false,
    ...(file.storage?.acceptLoss === true ? { acceptLoss: true } : {}),
    durability: file.storage?.durability ?? "flush",
    ...memorySizes(users, file.storage?.memory, file.storage?.cache),
    maxValueBytes: file.storage?.maxValue ?? largestValueBytes(sizeBytes, file.data.length * workers),
    merge: {
      bytesPerSecond: file.storage?.merge?.rate ?? DEFAULT_MERGE.bytesPerSecond,
      operationsPerSecond: file.storage?.merge?.operations ?? DEFAULT_MERGE.operationsPerSecond,
      paused: file.storage?.merge?.paused ?? DEFAULT_MERGE.paused,
      hours: file.storage?.merge?.hours ?? DEFAULT_MERGE.hours,
    },
    scrub: { bytesPerSecond: file.storage?.scrub?.rate ?? DEFAULT_SCRUB_BYTES_PER_SECOND },
  };
}

function assemble(file: ConfigFile, baseDir: string, source: Source): ServerConfig {
  const { workers = 1 } = file;
  const machines = machinesOf(file);
  const nodes = machines.flatMap((one) => workerEntries(one, workers)).map((node, replica) => ({ ...node, replica }));
  const placement = file.join === undefined ? placementOfMachines(machines, workers, file.groups) : NO_PLACEMENT;
  if (typeof placement === "string") throw new Error(`the schema let pass: nodes ${placement}`);
  return {
    clusterId: file.cluster,
    nodeId: file.node,
    replica: machines.findIndex(({ id }) => id === file.node),
    ...(workers === 1 ? {} : { workers }),
    data: file.data.map((path) => resolve(baseDir, path)),
    listen: file.listen,
    peer: file.peer,
    http: file.http ?? null,
    ...(file.mode === undefined ? {} : { mode: file.mode }),
    ...(file.masters === undefined ? {} : { masters: file.masters }),
    ...(file.unixSocket === undefined ? {} : { unixSocket: resolve(baseDir, file.unixSocket) }),
    ...(file.sentinelPort === undefined ? {} : { sentinelPort: file.sentinelPort }),
    ...(file.sentinelLogin === undefined ? {} : { sentinelLogin: file.sentinelLogin }),
    ...(file.standalonePort === undefined ? {} : { standalonePort: file.standalonePort }),
    ...(file.redisVersion === undefined ? {} : { redisVersion: file.redisVersion }),
    ...(file.probes === undefined ? {} : { probes: file.probes }),
    nodes,
    ...(file.join === undefined ? {} : { join: file.join }),
    placement,
    users: usersOf(file, source),
    tls: tlsFiles(file.tls, baseDir),
    httpTls: tlsFiles(file.httpTls, baseDir),
    peerTls: peerTlsFiles(file, baseDir),
    ...(file.secret === undefined ? {} : { secret: file.secret }),
    ...(file.secretFile === undefined ? {} : { secretFile: resolve(baseDir, file.secretFile) }),
    storage: storageOf(file),
    repair: {
      keysPerSecond: file.repair?.keys ?? DEFAULT_REPAIR.keysPerSecond,
      bytesPerSecond: file.repair?.rate ?? DEFAULT_REPAIR.bytesPerSecond,
      verifySeconds: file.repair?.verifySeconds ?? DEFAULT_REPAIR.verifySeconds,
    },
    collection: {
      collects: file.collection?.enabled ?? DEFAULT_COLLECTION.collects,
      passSeconds: file.collection?.passSeconds ?? DEFAULT_COLLECTION.passSeconds,
    },
    timeouts: {
      requestMs: file.timeouts?.requestMs ?? 3000,
      ...(file.timeouts?.overloadMs === undefined ? {} : { overloadMs: file.timeouts.overloadMs }),
      ...(file.timeouts?.cutOffMs === undefined ? {} : { cutOffMs: file.timeouts.cutOffMs }),
    },
    limits: {
      maxClients: file.limits?.maxClients ?? 10_000,
      maxPending: file.limits?.maxPending ?? 16_384,
      maxOutputBytes: file.limits?.maxOutput ?? 64 * 2 ** 20,
      ...(file.limits?.maxCallKeys === undefined ? {} : { maxCallKeys: file.limits.maxCallKeys }),
      ...(file.limits?.maxCallSize === undefined ? {} : { maxCallBytes: file.limits.maxCallSize }),
      ...(file.limits?.scriptMs === undefined ? {} : { scriptMs: file.limits.scriptMs }),
    },
    ...(file.parameters === undefined ? {} : { parameters: parametersOf(file) }),
    ...(file.awaitRestore === undefined ? {} : { awaitRestore: file.awaitRestore }),
    ...(file.fastPath === undefined ? {} : { fastPath: file.fastPath }),
    ...(file.warmUp === undefined ? {} : { warmUp: file.warmUp }),
    logLevel: file.logLevel ?? "info",
    protectedMode: file.protectedMode ?? true,
  };
}
