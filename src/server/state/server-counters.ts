/** The counters of a server, for INFO and /metrics. Each has a help text that begins with its unit. */
export const SERVER_COUNTERS = [
  ["connections", "Connections that clients have opened."],
  ["rejectedConnections", "Connections that were refused, because too many were open."],
  ["failedHandshakes", "Handshakes of TLS that failed, and failed logins over HTTP."],
  ["failedLogins", "Logins with a wrong name or password, on all ports."],
  ["commands", "Commands received, calls of clients, and requests on keys over HTTP."],
  ["busy", "Requests that were refused as BUSY."],
  ["httpRefused", "Requests on keys over HTTP that the cluster could not serve."],
  ["httpUnknown", "Writes over HTTP whose outcome is unknown."],
  ["inputBytes", "Bytes received from Redis clients."],
  ["outputBytes", "Bytes sent to Redis clients."],
  ["readHits", "Reads that found their key."],
  ["readMisses", "Reads of keys that do not exist."],
  ["protocolErrors", "Requests that were not valid RESP."],
  ["outputOverruns", "Connections that were closed, because too many replies or messages were unread."],
  ["timedOut", "Connections that were closed after a timeout."],
  ["monitorLinesDropped", "Lines of MONITOR that were not sent, because their connection was closed."],
  [
    "notificationsMissed",
    "Times that a subscriber was closed, because it read too slowly or its node may have missed messages.",
  ],
  ["routeOperations", "Commands that went to the replicas of their key as one operation."],
  ["routeSteps", "Transactions (MULTI) that went to the replicas of their key as one operation."],
  ["routeCalls", "Commands that ran in the executor alone."],
  ["routeRounds", "Rounds of several commands that ran in the executor together."],
  ["routeRequests", "Commands that a service of the node answered, such as PUBLISH and SCAN."],
  ["deniedCommands", "Requests that were refused, because their user may not run the command."],
  ["deniedKeys", "Requests that were refused, because their user may not use a key or database."],
  ["deniedChannels", "Requests that were refused, because their user may not use a channel."],
  ["trackingGaps", "Times that the caches of all clients were invalidated, because changes may have been missed."],
] as const;

type ServerCounters = Record<(typeof SERVER_COUNTERS)[number][0], number>;

export function zeroCounters(): ServerCounters {
  return Object.fromEntries(SERVER_COUNTERS.map(([name]) => [name, 0])) as ServerCounters; // one pair for each name
}
