/**
 * The field names of ServerConfig. A program may change the result of loadConfig, so its fields are checked against
 * these names, and misspelt ones are reported.
 */
import type { OptionNames } from "./known-options.js";
import { byParameter } from "./parameters.js";
import type { ServerConfig } from "./server-config.js";

export const CONFIG_NAMES: OptionNames<ServerConfig> = {
  warnings: true,
  clusterId: true,
  nodeId: true,
  replica: true,
  workers: true,
  data: true,
  listen: true,
  peer: true,
  http: true,
  probes: true,
  unixSocket: true,
  mode: true,
  masters: true,
  sentinelPort: true,
  sentinelLogin: true,
  standalonePort: true,
  redisVersion: true,
  nodes: true,
  join: true,
  placement: true,
  users: true,
  tls: true,
  httpTls: true,
  peerTls: true,
  storage: {
    sizeBytes: true,
    keepsSize: true,
    preallocate: true,
    ordered: true,
    durability: true,
    cacheBytes: true,
    leastCacheBytes: true,
    memoryBytes: true,
    maxValueBytes: true,
    merge: true,
    scrub: true,
  },
  repair: { keysPerSecond: true, bytesPerSecond: true, verifySeconds: true },
  collection: true,
  timeouts: { requestMs: true, cutOffMs: true, overloadMs: true },
  limits: {
    maxClients: true,
    maxPending: true,
    maxOutputBytes: true,
    maxCallKeys: true,
    maxCallBytes: true,
    scriptMs: true,
  },
  parameters: byParameter(() => true as const),
  directCalls: true,
  fastPath: true,
  awaitRestore: true,
  logLevel: true,
  protectedMode: true,
};
