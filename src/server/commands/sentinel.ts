/** SENTINEL: the questions by which clients find a node. The name of the "master" is that of the cluster. */
import { ANY_TIME, help, VARYING } from "../../redis/plans/command-entry.js";
import { error } from "../../redis/plans/data-plan.js";
import { type ReplyData, writeData } from "../../redis/plans/reply-data.js";
import type { ReplyWriter } from "../../redis/resp/reply-writer.js";
import { change, type Handler, keylessEntries, type Plan, type ServerState } from "../calls/plan.js";
import type { ClientFacts } from "../state/client.js";
import { clusterNodeId } from "../state/cluster-view.js";
import type { Machine } from "../state/sentinel.js";

/** All that the port `sentinelPort` answers. */
export const OF_SENTINEL_PORT: ReadonlySet<string> = new Set([
  ...["sentinel", "subscribe", "psubscribe", "unsubscribe", "punsubscribe"],
  ...["auth", "hello", "client", "command", "echo", "info", "ping", "quit", "reset", "role"],
]);

const NO_SUCH_MASTER = error("ERR No such master with that name");
const NO_NODE = "NOQUORUM this node knows none that can serve; ask another one";

type Answer = (out: ReplyWriter, named: Machine | null, server: ServerState, client: ClientFacts) => void;

function asking(answer: Answer): Plan {
  return change((out, client, server) => {
    server.sentinel.onAsked();
    answer(out, server.sentinel.named(client), server, client);
  });
}

/** A subcommand whose argument is the name of the cluster. */
function ofCluster(answer: Answer, otherwise: Plan = NO_SUCH_MASTER): Handler {
  return (args, _client, { cluster }) => (args.latin1(2) === cluster.config.clusterId ? asking(answer) : otherwise);
}

function fieldsOf({ name, client }: Machine, flags: string, { config }: ServerState, port = client.port) {
  return { name, ip: client.host, port: String(port), runid: clusterNodeId(config.clusterId, name), flags };
}

function replicasOf(named: Machine | null, server: ServerState, { mode }: ClientFacts): ReplyData[] {
  // The clients of that port ask each node for its role, and expect one master.
  if (named === null || mode === "sentinel") return [];
  const master = { "master-host": named.client.host, "master-port": String(named.client.port) };
  return server.sentinel
    .machines()
    .filter(({ name, state }) => name !== named.name && state === "ready")
    .map((machine) => ({
      ...fieldsOf(machine, "slave", server),
      ...{ name: `${machine.client.host}:${machine.client.port}`, "master-link-status": "ok", ...master },
      ...{ "slave-priority": "100", "slave-repl-offset": "0" },
    }));
}

function sentinelsOf(server: ServerState, { mode }: ClientFacts): ReplyData[] {
  const { sentinel } = server;
  return sentinel.machines().flatMap((machine) => {
    const port = mode === "sentinel" ? machine.sentinelPort : machine.client.port;
    if (port === undefined || sentinel.isSelf(machine)) return [];
    return fieldsOf(machine, machine.state === "unavailable" ? "s_down,sentinel" : "sentinel", server, port);
  });
}

function masterOf(named: Machine, server: ServerState, client: ClientFacts): ReplyData {
  const others = sentinelsOf(server, client).length;
  return {
    ...fieldsOf(named, "master", server),
    ...{ name: server.config.clusterId, "role-reported": "master", "config-epoch": "0" },
    "num-slaves": String(replicasOf(named, server, client).length),
    "num-other-sentinels": String(others),
    quorum: String(Math.floor((others + 1) / 2) + 1),
  };
}

// If no node can serve, each of the next three has the reply after which its clients ask the next Sentinel.

const address = ofCluster(
  (out, named) => (named === null ? out.nullArray() : writeData(out, [named.client.host, String(named.client.port)])),
  change((out) => out.nullArray()),
);

const masters = asking((out, named, server, client) =>
  writeData(out, named === null ? [] : [masterOf(named, server, client)]),
);

const master = ofCluster((out, named, server, client) =>
  named === null ? out.error(NO_NODE) : writeData(out, masterOf(named, server, client)),
);

const replicas = ofCluster((out, named, server, client) => writeData(out, replicasOf(named, server, client)));

const sentinels = ofCluster((out, _named, server, client) => writeData(out, sentinelsOf(server, client)));

const checkQuorum = ofCluster((out, named) =>
  named === null ? out.error(NO_NODE) : out.simple(`OK ${named.name} has a majority`),
);

const myId = change((out, _client, { config }) => out.text(clusterNodeId(config.clusterId, config.nodeId)));

const SENTINEL = [
  ...keylessEntries(
    "connection",
    ["noscript", ...ANY_TIME],
    [
      ["sentinel|ckquorum", 3, "2.8.4", "Returns OK if this node knows one that can serve.", checkQuorum, VARYING],
      ["sentinel|get-master-addr-by-name", 3, "2.8.4", "Returns the address of a node to use.", address, VARYING],
      ["sentinel|master", 3, "2.8.4", "Describes a node to use.", master, VARYING],
      ["sentinel|masters", 2, "2.8.4", "The same, as a list.", () => masters, VARYING],
      ["sentinel|myid", 2, "6.2.0", "Returns the id of this node.", () => myId],
      ["sentinel|replicas", 3, "5.0.0", "Lists the other nodes that are ready.", replicas, VARYING],
      ["sentinel|sentinels", 3, "2.8.4", "Lists the other nodes.", sentinels, VARYING],
      ["sentinel|slaves", 3, "2.8.0", "The same as SENTINEL REPLICAS.", replicas, VARYING],
    ],
  ),
  ...keylessEntries("connection", ANY_TIME, [help("sentinel", "6.2.0")]),
];

export const SENTINEL_COMMANDS = keylessEntries(
  "connection",
  [],
  [["sentinel", -2, "2.8.4", "Commands by which clients find a node.", null, { subcommands: SENTINEL }]],
);
