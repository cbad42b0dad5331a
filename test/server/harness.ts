// A server on free ports over a service in memory, closed with its clients after each test.
import type { ConnectionOptions } from "node:tls";
import { pino } from "pino";
import { onTestFinished } from "vitest";
import { Random } from "../../src/base/random.ts";
import type { Role, ServerConfig, UserEntry } from "../../src/config/index.ts";
import { hashPassword, parsePasswordHash } from "../../src/config/password.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { Relay } from "../../src/mesh/relay.ts";
import { SystemClock } from "../../src/node/system-clock.ts";
import { limitsFrom, type ServerLimits } from "../../src/redis/limits.ts";
import { ClusterMapService } from "../../src/node/cluster-map-service.ts";
import { type OpenNode, type RunningServer, startServer } from "../../src/server/server.ts";
import { DEFAULT_MERGE, NO_SCRUB } from "../../src/storage/store.ts";
import { NaiveService } from "./naive-service.ts";
import { RespClient } from "../support/resp-client.mjs";
import { PATIENT_MS } from "../support/patience.mjs";

export const silent = pino({ level: "silent" });

export function testConfig(): ServerConfig {
  const local = (port: number) => ({ host: "127.0.0.1", port });
  return {
    clusterId: "test",
    nodeId: "n1",
    replica: 0,
    data: ["/nowhere"],
    listen: local(0),
    peer: local(1),
    http: local(0),
    nodes: [{ id: "n1", replica: 0, peer: local(1), client: local(2), zone: "a" }],
    placement: { groups: [{ number: 0, space: 0, members: ["n1"], first: 0, last: 16_383 }], digest: 0 },
    users: [],
    tls: null,
    httpTls: null,
    peerTls: null,
    storage: {
      sizeBytes: 2 ** 30,
      durability: "none",
      cacheBytes: 0,
      maxValueBytes: 1 << 20,
      merge: DEFAULT_MERGE,
      scrub: NO_SCRUB,
    },
    repair: { keysPerSecond: 20_000, bytesPerSecond: 64 * 2 ** 20, verifySeconds: 60 },
    timeouts: { requestMs: PATIENT_MS },
    limits: {
      maxClients: 100,
      maxPending: 4096,
      maxOutputBytes: 64 * 2 ** 20,
      maxCallKeys: 16_384,
      maxCallBytes: 64 * 2 ** 20,
    },
    logLevel: "silent",
  };
}

/** The password is the name unless another one is given. */
export async function userEntry(name: string, role: Role, password = name): Promise<UserEntry> {
  const hash = parsePasswordHash(await hashPassword(password));
  if (hash === null) throw new Error("a hash of our own cannot be read");
  return { name, role, password: hash };
}

/** A client that is closed at the end of its test. */
export function openClient(port = 0, options: ConstructorParameters<typeof RespClient>[1] = {}): RespClient {
  const client = new RespClient(port, options);
  onTestFinished(() => client.close());
  return client;
}

export interface TestServer {
  readonly server: RunningServer;
  readonly service: NaiveService;
  readonly layout: KnownMap;
  connect(tls?: ConnectionOptions): RespClient;
  /** Connected when it is used for the first time. */
  readonly client: RespClient;
}

/** What the services of the cluster map need from their machine. */
export function serviceParts() {
  return { log: silent, clock: new SystemClock(), random: new Random(1) };
}

/** The service as an opened replica. */
export function naiveReplica(
  service: NaiveService,
  { placement, nodeId, nodes, timeouts: { requestMs } }: ServerConfig,
): OpenNode {
  const known = new KnownMap(nodes, placement);
  return {
    service,
    layout: known,
    map: new ClusterMapService({ service, known, placement, nodeId, nodes, requestMs, ...serviceParts() }),
    relay: new Relay([nodeId], nodeId, [[nodeId]]),
    spares: () => [],
    facts: { ioMode: "memory" },
    failed: new Promise<never>(() => undefined),
    renewCertificates: () => undefined,
    close: () => Promise.resolve(),
  };
}

/** `seed`: of the order in which the service answers. */
export async function startTestServer(
  change: Partial<ServerConfig> = {},
  limits: Partial<ServerLimits> = {},
  seed = 1,
): Promise<TestServer> {
  const config = { ...testConfig(), ...change };
  const service = new NaiveService(seed, {
    requestTicks: config.timeouts.requestMs,
    maxValueBytes: limits.maxValueBytes ?? config.storage.maxValueBytes,
  });
  const replica = naiveReplica(service, config);
  const open = () => Promise.resolve(replica);
  const server = await startServer(config, silent, open, { ...limitsFrom(config), firstInFlight: Infinity, ...limits });
  onTestFinished(async () => {
    service.release();
    await server.close();
  });
  const connect = (tls?: ConnectionOptions): RespClient =>
    openClient(server.client.port, { tls: tls ?? null, allowHalfOpen: true });
  let first: RespClient | undefined;
  return {
    server,
    service,
    layout: replica.layout,
    connect,
    get client() {
      return (first ??= connect());
    },
  };
}
