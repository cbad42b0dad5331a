/**
 * The limits of connections, keys and values, and what happens beyond them. Some come from the configuration, the
 * others are fixed.
 */
import type { ServerConfig } from "../config/index.ts";
import type { ParserLimits } from "./resp/resp-parser.ts";

export interface ServerLimits {
  /** Longest key. Longer ones are rejected with -ERR. */
  readonly maxKeyBytes: number;
  /** Longest value, as in the engine. A longer one is skipped while it arrives, and rejected with -ERR. */
  readonly maxValueBytes: number;
  readonly parser: ParserLimits;
  /** The parser's limits for a connection that has not authenticated yet, if users are configured. */
  readonly unauthenticatedParser: ParserLimits;
  /** Most connections. Further ones get -ERR and are closed. */
  readonly maxClients: number;
  /** Most HTTP connections that use keys or the state of the cluster. Further ones get 503. Probes do not count. */
  readonly maxHttpClients: number;
  /** Most bytes of large values that HTTP clients have not read yet. Further reads of such values get 503. */
  readonly maxHttpOutputBytes: number;
  /** Time for the header of an HTTP request, and the longest pause within its body. Slower requests get 408. */
  readonly httpPauseMs: number;
  /** Most concurrent operations in the node, from all connections. Further ones wait. */
  readonly maxInFlight: number;
  /** The same in a new process. */
  readonly firstInFlight: number;
  /** Most bytes of values in unfinished writes. Further writes wait. */
  readonly maxInFlightBytes: number;
  /**
   * Most bytes of incomplete commands, over all connections. A connection that exceeds it is closed with an error. The
   * same limit applies to commands queued for EXEC. Beyond it, the command and its transaction are rejected.
   */
  readonly maxPartialBytes: number;
  /**
   * Replies that wait for a slow client. Above the soft limit, the server stops reading from the connection. Above the
   * hard limit, it closes the connection.
   */
  readonly softOutputBytes: number;
  readonly maxOutputBytes: number;
  /** Clients that are still sending may exceed the soft limit, together by this much. */
  readonly sharedOutputBytes: number;
  /** Such a client is closed when it has reached the hard limit, and reads nothing for this time. */
  readonly fullOutputMs: number;
  /**
   * A connection is closed if the client exceeds one of these times. They limit the wait for the first complete
   * command of a client that must log in, for the rest of a started command, and for it to read a reply.
   */
  readonly handshakeMs: number;
  readonly partialCommandMs: number;
  readonly stalledOutputMs: number;
  /** A connection without commands is closed after this time, as in Redis; 0 = never. CONFIG SET timeout changes it. */
  readonly idleMs: number;
  /** After the server has closed its side of a connection, it waits this long for the client's side. */
  readonly lingerMs: number;
}

const MIB = 1024 * 1024;

/** Memory limit of the thread that runs scripts: code, libraries, and copies of the largest value. Scripts run one at a time. */
export function scriptMemoryBytes({ maxValueBytes }: ServerLimits): number {
  return 64 * MIB + 8 * maxValueBytes;
}

export function limitsFrom(config: {
  readonly storage: Pick<ServerConfig["storage"], "maxValueBytes">;
  readonly limits: ServerConfig["limits"];
}): ServerLimits {
  const { maxValueBytes } = config.storage;
  const { maxClients, maxPending, maxOutputBytes } = config.limits;
  return {
    maxKeyBytes: 16 * 1024,
    maxValueBytes,
    parser: {
      maxArguments: 1024 * 1024,
      maxArgumentBytes: Math.max(maxValueBytes, 64 * 1024),
      maxCommandBytes: Math.max(64 * MIB, maxValueBytes + MIB),
    },
    unauthenticatedParser: { maxArguments: 10, maxArgumentBytes: 16 * 1024, maxCommandBytes: 64 * 1024 },
    maxClients,
    maxHttpClients: Math.max(256, maxClients),
    maxHttpOutputBytes: Math.max(512 * MIB, 64 * maxValueBytes),
    httpPauseMs: 10_000,
    maxInFlight: maxPending,
    firstInFlight: 32,
    maxInFlightBytes: Math.max(256 * MIB, 2 * maxValueBytes),
    maxPartialBytes: Math.max(512 * MIB, 4 * maxValueBytes),
    softOutputBytes: Math.min(MIB, maxOutputBytes / 2),
    maxOutputBytes,
    sharedOutputBytes: 128 * MIB,
    fullOutputMs: 3_000,
    handshakeMs: 60_000,
    partialCommandMs: 60_000,
    stalledOutputMs: 60_000,
    idleMs: 0,
    lingerMs: 5_000,
  };
}
