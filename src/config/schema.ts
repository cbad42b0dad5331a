/**
 * The schema of a configuration: structure, units, limits, defaults, and rules between several values. It sees plain
 * values only; config.ts knows whether one comes from the file, a variable or a flag.
 */
import { z } from "zod";
import { byParameter, type ParameterName, parameterText, parseParameter, type ServerParameters } from "./parameters.ts";
import { parsePasswordHash, type PasswordHash } from "./password.ts";
import { GROUPINGS, placementOfMachines } from "../map/placement.ts";
import { formatAddress, type Address } from "./server-config.ts";
import { formatSize, isLoopback, type Parsed, parseHours, parseName, show } from "./units.ts";
import { address, countFrom, dialled, filePath, name, oneOf, read, sizeFrom, yesOrNo } from "./value-shapes.ts";
import { MOST_WORKERS } from "../base/workers.ts";
import { checkPortRanges, firstClusterPort, type PortRange } from "./workers.ts";
import { parseMemory } from "./cache-size.ts";
import { parseSecrets, SECRET_ADVICE } from "./secret.ts";

const MIB = 2 ** 20;
const BLOCK_BYTES = 4096;
/** The smallest store. Its extents have 1 MiB each, so it has space for the four reserved extents and for data. */
const MIN_SIZE_BYTES = 16 * MIB;
const DEFAULT_MAX_VALUE_BYTES = 16 * MIB;
/**
 * A record must fit into a quarter of an extent. This much of that quarter is set aside for block headers, key, entry
 * and request ids.
 */
const VALUE_OVERHEAD_BYTES = 128 * 1024;
const MAX_VOLUMES = 16;
/** A store has space for a name of 64 characters, and a worker adds up to six. */
const MAX_MACHINE_NAME = 58;

const mapError = (issue: { readonly input?: unknown; readonly code?: string }) =>
  issue.code === "invalid_type" ? `${show(issue.input)} must be a map (key: value)` : undefined;

function mapOf<const Fields extends z.core.$ZodLooseShape>(fields: Fields) {
  return z.strictObject(fields, { error: mapError });
}

const listError = (issue: { readonly input?: unknown; readonly code?: string }) => {
  if (issue.code === "invalid_type") {
    return issue.input === undefined
      ? "is missing; add it, for example data: [./data/n1]"
      : `${show(issue.input)} is not a list; write it in brackets, as in data: [./data/n1]`;
  }
  return `must name 1 to ${MAX_VOLUMES} volumes, for example data: [./data/n1]`;
};

const joinError = () =>
  "must be a list of peer addresses in the cluster that this node joins, as in join: [127.0.0.1:7101]";

const nodeShape = mapOf({
  peer: dialled("127.0.0.1:7101"),
  client: dialled("127.0.0.1:7001"),
  clusterClientPort: countFrom(1, 65_535, "clusterClientPort: 7051").optional(),
  zone: name("a").optional(),
});

const mergeShape = mapOf({
  rate: sizeFrom(64 * 1024, "rate: 64MiB").optional(),
  operations: countFrom(1, 1_000_000, "operations: 1000").optional(),
  hours: read(parseHours, "hours: 1-5").optional(),
  paused: yesOrNo.optional(),
});

const scrubShape = mapOf({ rate: sizeFrom(0, "rate: 4MiB").optional() });

const repairShape = mapOf({
  keys: countFrom(1, 10_000_000, "keys: 320000").optional(),
  rate: sizeFrom(64 * 1024, "rate: 64MiB").optional(),
  verifySeconds: countFrom(1, 30 * 86_400, "verifySeconds: 60").optional(),
});

const collectionShape = mapOf({
  enabled: yesOrNo.optional(),
  passSeconds: countFrom(1, 30 * 86_400, "passSeconds: 3600").optional(),
});

const storageShape = mapOf({
  size: sizeFrom(MIN_SIZE_BYTES, "size: 4GiB").optional(),
  preallocate: yesOrNo.optional(),
  acceptLoss: yesOrNo.optional(),
  durability: oneOf(["flush", "device", "none"]).optional(),
  cache: sizeFrom(0, "cache: 256MiB").optional(),
  memory: read(parseMemory, "memory: 16GiB").optional(),
  maxValue: sizeFrom(1, "maxValue: 1MiB").optional(),
  merge: mergeShape.optional(),
  scrub: scrubShape.optional(),
});

const passwordHashes = read((input): Parsed<readonly [PasswordHash, ...PasswordHash[]]> => {
  const [first, ...others] = [input].flat().map((one) => (typeof one === "string" ? parsePasswordHash(one) : null));
  if (first && others.every((one) => one !== null)) return { ok: true, value: [first, ...others] };
  // The value can be the password itself, so the message does not repeat it.
  return { ok: false, problem: "is not the hash of a password; use the output of `plogdb hash-password`" };
}, "password: scrypt$16384$8$1$...");

// A text in place of a user can be a password, so the message does not repeat it.
const usersError = (issue: { readonly code?: string }) =>
  issue.code === "invalid_type"
    ? 'must be a map, as in users: { app: { role: write, password: "scrypt$..." } }'
    : undefined;

const userShape = z.strictObject(
  {
    role: oneOf(["read", "write", "admin"]),
    password: passwordHashes,
    rules: z.string({ error: 'must be a text, as in rules: "~app:* &app:*"' }).optional(),
  },
  { error: usersError },
);

const tlsShape = mapOf({
  cert: filePath("./tls/n1.crt"),
  key: filePath("./tls/n1.key"),
  ca: filePath("./tls/ca.crt").optional(),
  clientCa: filePath("./tls/ca.crt").optional(),
});

const peerTlsShape = mapOf({
  cert: filePath("./tls/n1.crt"),
  key: filePath("./tls/n1.key"),
  ca: filePath("./tls/ca.crt"),
});

/** Unlike other keys, a parameter can be an empty text. */
const parameter = (key: ParameterName) =>
  z
    .unknown()
    .transform((input, context) => {
      const parsed = parseParameter(key, parameterText(input ?? ""));
      if (parsed.ok) return parsed.value;
      context.issues.push({ code: "custom", message: `${show(input)} is not accepted: ${parsed.problem}`, input });
      return z.NEVER;
    })
    .optional();

/** The parameters that a file sets. */
export function parametersOf({ parameters = {} }: ConfigFile): Partial<ServerParameters> {
  return Object.values(parameters).reduce<Partial<ServerParameters>>((all, one) => ({ ...all, ...one }), {});
}

const shape = mapOf({
  cluster: name("cluster: demo"),
  node: name("node: n1"),
  workers: countFrom(1, MOST_WORKERS, "workers: 4").optional(),
  groups: oneOf(GROUPINGS).optional(),
  data: z
    .array(filePath("./data/n1"), { error: listError })
    .min(1, { error: listError })
    .max(MAX_VOLUMES, { error: listError }),
  listen: address("listen: 127.0.0.1:7001"),
  peer: dialled("peer: 127.0.0.1:7101"),
  http: address("http: 127.0.0.1:7201").optional(),
  unixSocket: filePath("/run/plogdb/plogdb.sock").optional(),
  mode: oneOf(["cluster", "standalone"]).optional(),
  masters: oneOf(["one", "all"]).optional(),
  sentinelPort: countFrom(1, 65_535, "sentinelPort: 26379").optional(),
  sentinelLogin: oneOf(["required", "optional"]).optional(),
  standalonePort: countFrom(1, 65_535, "standalonePort: 6379").optional(),
  redisVersion: oneOf(["7.2.0", "7.4.0"]).optional(),
  probes: address("probes: 0.0.0.0:7301").optional(),
  nodes: z.record(z.string(), nodeShape, {
    error: (issue) =>
      issue.input === undefined
        ? "is missing; list every node of the cluster, each as n1: { peer: host:port, client: host:port, zone: a }"
        : mapError(issue),
  }),
  join: z.array(dialled("127.0.0.1:7101"), { error: joinError }).min(1, { error: joinError }).optional(),
  users: z.record(z.string(), userShape, { error: usersError }).optional(),
  tls: tlsShape.optional(),
  httpTls: tlsShape.optional(),
  peerTls: peerTlsShape.optional(),
  secret: read(parseSecrets, "the output of `openssl rand -hex 24`").optional(),
  secretFile: filePath("/run/secrets/plogdb").optional(),
  storage: storageShape.optional(),
  repair: repairShape.optional(),
  collection: collectionShape.optional(),
  timeouts: mapOf({
    requestMs: countFrom(10, 600_000, "requestMs: 3000").optional(),
    overloadMs: countFrom(0, 86_400_000, "overloadMs: 60000").optional(),
    cutOffMs: countFrom(0, 3_600_000, "cutOffMs: 5000").optional(),
  }).optional(),
  limits: mapOf({
    maxClients: countFrom(1, 1_000_000, "maxClients: 10000").optional(),
    maxPending: countFrom(1, 1_000_000, "maxPending: 16384").optional(),
    maxCallKeys: countFrom(1024, 8_000_000, "maxCallKeys: 1000000").optional(),
    maxCallSize: sizeFrom(2 ** 20, "maxCallSize: 256MiB").optional(),
    scriptMs: countFrom(10, 600_000, "scriptMs: 1000").optional(),
    maxOutput: sizeFrom(64 * 1024, "maxOutput: 64MiB").optional(),
  }).optional(),
  parameters: mapOf(byParameter(parameter)).optional(),
  logLevel: oneOf(["info", "silent", "error", "warn", "debug"]).optional(),
  fastPath: yesOrNo.optional(),
  warmUp: yesOrNo.optional(),
  awaitRestore: yesOrNo.optional(),
  protectedMode: z.boolean({ error: (issue) => `${show(issue.input)} is neither true nor false` }).optional(),
});

export type ConfigFile = z.infer<typeof shape>;

/** The keys that are allowed at a place, for "did you mean". Null: any key is allowed. */
export function knownKeys(path: readonly PropertyKey[]): readonly string[] | null {
  let place: unknown = shape;
  for (const key of path) {
    if (place instanceof z.ZodObject) place = place.shape[String(key)];
    else if (place instanceof z.ZodRecord) place = place.valueType;
    if (place instanceof z.ZodOptional) place = place.unwrap();
  }
  return place instanceof z.ZodObject ? Object.keys(place.shape) : null;
}

/**
 * The size of the largest value. `sizeBytes` is the size of all volumes together. An extent has 1/64 of a volume, but
 * at least 1 MiB and at most 64 MiB. A value must fit into a quarter of an extent (D1).
 */
export function largestValueBytes(sizeBytes: number, volumes: number): number {
  return largestValueIn(extentBytesOf(sizeBytes / volumes));
}

/** Of a new volume. */
export function extentBytesOf(volumeBytes: number): number {
  return Math.floor(Math.min(64 * MIB, Math.max(MIB, volumeBytes / 64)) / BLOCK_BYTES) * BLOCK_BYTES;
}

/**
 * The size of the largest value for a given size of extents. An existing store keeps the extent size that it was
 * created with (D26).
 */
export function largestValueIn(extentBytes: number): number {
  return Math.min(
    DEFAULT_MAX_VALUE_BYTES,
    Math.floor(extentBytes / 4 / BLOCK_BYTES) * BLOCK_BYTES - VALUE_OVERHEAD_BYTES,
  );
}

/** Scrub at this rate has no noticeable effect on clients. It checks a terabyte in three days (D19). */
export const DEFAULT_SCRUB_BYTES_PER_SECOND = 4 * MIB;

export const DEFAULT_SIZE_BYTES = 4096 * MIB;

type Report = (path: readonly (string | number)[], message: string) => void;

function checkNodes(file: ConfigFile, report: Report): void {
  const ids = Object.keys(file.nodes);
  // Sorted by id, because the placement must not depend on the order in the file.
  const placed = ids.toSorted((a, b) => (a < b ? -1 : 1)).map((id) => ({ id, zone: file.nodes[id]?.zone ?? id }));
  if (file.join !== undefined && ids.some((id) => id !== file.node)) {
    report(
      ["nodes"],
      `names other nodes than ${file.node}; with join, the running cluster names them: remove the others`,
    );
  }
  const placement = placementOfMachines(placed, file.join === undefined ? (file.workers ?? 1) : 1);
  if (typeof placement === "string") report(["nodes"], placement);
  if (!ids.includes(file.node)) {
    report(
      ["node"],
      `${show(file.node)} is not among the nodes (${ids.join(", ")}); use one of them or add it to nodes`,
    );
  }
  for (const side of ["peer", "client"] as const) {
    const owners = new Map<string, string>();
    for (const [id, node] of Object.entries(file.nodes)) {
      if (!parseName(id).ok) continue;
      const where = formatAddress(node[side]);
      const owner = owners.get(where);
      if (owner !== undefined)
        report(["nodes", id, side], `${where} is also the ${side} address of ${owner}; give each node its own`);
      owners.set(where, id);
    }
  }
  checkClusterClientPorts(file, report);
}

function checkClusterClientPorts({ nodes }: ConfigFile, report: Report): void {
  const owners = new Map<string, string>();
  for (const [id, { client, peer }] of Object.entries(nodes)) {
    owners.set(formatAddress(client), `the client address of ${id}`);
    owners.set(formatAddress(peer), `the peer address of ${id}`);
  }
  for (const [id, { client, clusterClientPort: port }] of Object.entries(nodes)) {
    if (port === undefined) continue;
    const where = formatAddress({ host: client.host, port });
    const owner = owners.get(where);
    if (owner !== undefined) report(["nodes", id, "clusterClientPort"], `${where} is also ${owner}; take another port`);
    owners.set(where, `the port for cluster clients of ${id}`);
  }
}

function checkOwnPorts(file: ConfigFile, report: Report): void {
  const owners = new Map<string, string>();
  for (const side of ["listen", "peer", "http", "probes"] as const) {
    const own = file[side];
    if (own === undefined || own.port === 0) continue;
    const where = formatAddress(own);
    const owner = owners.get(where);
    if (owner !== undefined) report([side], `${where} is already used for ${owner}; take another port`);
    owners.set(where, side);
  }
  const further = [
    [["nodes", file.node, "clusterClientPort"], file.nodes[file.node]?.clusterClientPort],
    [["sentinelPort"], file.sentinelPort],
    [["standalonePort"], file.standalonePort],
  ] as const;
  if (file.sentinelLogin === "optional" && file.sentinelPort === undefined)
    report(["sentinelLogin"], "applies only to the port for Sentinel clients; add sentinelPort: 26379");
  for (const [path, port] of further) {
    if (port === undefined) continue;
    const where = formatAddress({ host: file.listen.host, port });
    const owner = owners.get(where);
    if (owner !== undefined) report(path, `${where} is already used for ${owner}; take another port`);
    owners.set(where, path.join("."));
  }
}

/** The protection that a port needs before other machines may reach it. */
const GUARDS: Readonly<Record<"listen" | "peer" | "http", { holds: (file: ConfigFile) => boolean; fix: string }>> = {
  listen: {
    holds: ({ users, tls }) => Object.keys(users ?? {}).length > 0 || tls?.clientCa !== undefined,
    fix: "name users, or ",
  },
  peer: {
    holds: ({ peerTls, secret, secretFile }) => (peerTls ?? secret ?? secretFile) !== undefined,
    fix: `${SECRET_ADVICE}, or `,
  },
  http: {
    holds: ({ httpTls }) => httpTls?.clientCa !== undefined,
    fix: "name certificates and a clientCa under httpTls, or ",
  },
};

function checkExposure(file: ConfigFile, report: Report): void {
  if (file.httpTls !== undefined && file.http === undefined) report(["httpTls"], "is for the HTTP port; add http");
  const [proof, other] = (["secret", "secretFile", "peerTls"] as const).filter((key) => file[key] !== undefined);
  if (proof !== undefined && other !== undefined) report([proof], `${other} does the same; remove one of the two`);
  if (file.protectedMode === false) return;
  const hasPeers = Object.keys(file.nodes).length > 1 || file.join !== undefined || (file.workers ?? 1) > 1;
  if (hasPeers && Object.keys(file.users ?? {}).length > 0 && isLoopback(file.peer.host) && !GUARDS.peer.holds(file))
    report(["peer"], `any program on this machine could read all keys there, without a password; ${SECRET_ADVICE}`);
  for (const side of ["listen", "peer", "http"] as const) {
    const own = file[side];
    if (own === undefined || isLoopback(own.host) || GUARDS[side].holds(file)) continue;
    const ways = `${GUARDS[side].fix}use a loopback address`;
    report(
      [side],
      `${formatAddress(own)} can be reached from other machines without a password; ` +
        `${ways} (127.0.0.1), or set protectedMode: false where the whole network is trusted`,
    );
  }
}

function checkStorage(file: ConfigFile, report: Report): void {
  const sizeBytes = file.storage?.size ?? DEFAULT_SIZE_BYTES;
  const maxValue = file.storage?.maxValue;
  const bound = largestValueBytes(sizeBytes, file.data.length * (file.workers ?? 1));
  if (maxValue !== undefined && maxValue > bound) {
    const fix = bound === largestValueBytes(DEFAULT_SIZE_BYTES, 1) ? "" : " or make storage.size larger";
    report(["storage", "maxValue"], `${formatSize(maxValue)} is too large; use at most ${formatSize(bound)}${fix}`);
  }
}

function checkWorkers(file: ConfigFile, report: Report): void {
  const { workers = 1, nodes } = file;
  if (workers === 1) return;
  if (file.node.length > MAX_MACHINE_NAME) report(["node"], `with workers, use at most ${MAX_MACHINE_NAME} characters`);
  const leastBytes = workers * MIN_SIZE_BYTES;
  if ((file.storage?.size ?? DEFAULT_SIZE_BYTES) < leastBytes)
    report(["storage", "size"], `is divided among ${workers} workers; use at least ${formatSize(leastBytes)}`);
  const range = (first: Address | undefined, count: number, ...path: string[]): PortRange[] =>
    first === undefined ? [] : [{ path, first, count }];
  const clusterPorts = (id: string, { host }: Address): PortRange[] =>
    range(nodes[id] && { host, port: firstClusterPort(nodes[id]) }, workers, "nodes", id, "clusterClientPort");
  const listed = Object.entries(nodes).flatMap(([id, { client, peer }]) => [
    range(client, workers + 1, "nodes", id, "client"),
    range(peer, workers, "nodes", id, "peer"),
    clusterPorts(id, client),
  ]);
  const own = [
    clusterPorts(file.node, file.listen),
    range(file.listen, workers + 1, "listen"),
    range(file.peer, workers, "peer"),
    range(file.http, workers, "http"),
    range(file.probes, workers + 1, "probes"),
    ...(["sentinelPort", "standalonePort"] as const).map((key) =>
      range(file[key] === undefined ? undefined : { ...file.listen, port: file[key] }, 1, key),
    ),
  ];
  for (const ranges of [listed, own]) checkPortRanges(ranges.flat(), report);
}

function checkUsers(file: ConfigFile, report: Report): void {
  for (const name of Object.keys(file.users ?? {})) {
    if (!/^[!-~]{1,64}$/.test(name))
      report(["users", name], `${show(name)} is not a name; use 1 to 64 printable characters`);
  }
}

function checkNames(file: ConfigFile, report: Report): void {
  for (const id of Object.keys(file.nodes)) {
    const parsed = parseName(id);
    if (!parsed.ok) report(["nodes", id], parsed.problem);
  }
  const seen = new Set<string>();
  for (const [index, path] of file.data.entries()) {
    if (seen.has(path)) report(["data", index], `${show(path)} is named twice; a volume can be used once`);
    seen.add(path);
  }
}

export const configSchema = shape.superRefine((file, context) => {
  const report: Report = (path, message) => context.addIssue({ code: "custom", path: [...path], message });
  for (const check of [checkNames, checkNodes, checkOwnPorts, checkExposure, checkStorage, checkWorkers, checkUsers])
    check(file, report);
});
