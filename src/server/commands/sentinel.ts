/** SENTINEL: the questions by which clients find a node. */
import { ANY_TIME, help, VARYING } from "../../redis/plans/command-entry.ts";
import { error } from "../../redis/plans/data-plan.ts";
import { type ReplyData, writeData } from "../../redis/plans/reply-data.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import { change, type Handler, keylessEntries, type Plan, type ServerFacts, type ServerState } from "../calls/plan.ts";
import type { Client, ClientFacts } from "../state/client.ts";
import { clusterNodeId } from "../state/cluster-view.ts";
import { addressOf, type Machine } from "../state/sentinel/masters.ts";

/** All that the port `sentinelPort` answers. */
export const OF_SENTINEL_PORT: ReadonlySet<string> = new Set([
  ...["sentinel", "subscribe", "psubscribe", "unsubscribe", "punsubscribe"],
  ...["auth", "hello", "client", "command", "echo", "info", "ping", "quit", "reset", "role"],
]);

/** With SENTINEL, these let a client find a master. At that port they reveal only addresses. */
const FINDING: ReadonlySet<string> = new Set([
  ...["subscribe", "psubscribe", "unsubscribe", "punsubscribe", "echo", "info", "ping", "role", "hello"],
  ...["client|setname", "client|setinfo", "client|id"],
]);
/** Bounds the memory that a client without a login can take. */
const MAX_SUBSCRIPTIONS = 32;

/** True if the command needs no right of a user, and with `sentinelLogin: optional` no login. */
export function isOpenQuestion(client: ClientFacts, name: string, { cluster }: Pick<ServerFacts, "cluster">): boolean {
  if (client.mode !== "sentinel" || !(FINDING.has(name) || name.startsWith("sentinel|"))) return false;
  return (
    client.user !== null || (cluster.config.sentinelLogin === "optional" && client.subscriptions < MAX_SUBSCRIPTIONS)
  );
}

const NO_SUCH_MASTER = error("ERR No such master with that name");
const NO_NODE = "NOQUORUM this node knows none that can serve; ask another one";

interface Master {
  readonly name: string;
  readonly machine: Machine;
}

type Answer = (
  out: ReplyWriter,
  masters: readonly [Master, ...Master[]],
  server: ServerState,
  client: ClientFacts,
) => void;
type NoAnswer = (out: ReplyWriter, client: Client) => void;

/** Each possible reply makes some client give up. After a closed connection, all ask the next Sentinel. */
const closing: NoAnswer = (out, client) => (client.lastCommand === "exec" ? out.error(NO_NODE) : client.quit());

/** A question about the master in its argument, or about all. */
function asking(answer: Answer, unknown: Plan = NO_SUCH_MASTER, noAnswer = closing): Handler {
  return (args, facts, { cluster: { sentinel } }) => {
    const names = [...sentinel.names(facts)].filter(([name]) => args.argc === 2 || name === args.latin1(2));
    if (names.length === 0) return unknown;
    const render = (out: ReplyWriter, client: Client, server: ServerState): void => {
      const [first, ...others] = names.flatMap(([name, home]) => {
        const machine = sentinel.named(home);
        return machine === null ? [] : { name, machine };
      });
      if (first === undefined) noAnswer(out, client);
      else answer(out, [first, ...others], server, client);
    };
    sentinel.onAsked();
    if (sentinel.isCertain || !facts.lastCommand.startsWith("sentinel") || facts.queuedCommands !== null)
      return change(render);
    return {
      kind: "ask",
      begin: (done) => void sentinel.untilCertain().then(() => done("")),
      render: (out, _text, server, client) => render(out, client, server),
    };
  };
}

function fieldsOf({ name, client }: Machine, flags: string, { config }: ServerState, port = client.port) {
  return { name, ip: client.host, port: String(port), runid: clusterNodeId(config.clusterId, name), flags };
}

function replicasOf(named: Machine, server: ServerState, { mode }: ClientFacts): ReplyData[] {
  // The clients of that port ask each node for its role, and expect one master.
  if (mode === "sentinel") return [];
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

function masterOf({ name, machine }: Master, server: ServerState, client: ClientFacts): ReplyData {
  const others = sentinelsOf(server, client).length;
  return {
    ...fieldsOf(machine, "master", server, addressOf(machine, client.mode).port),
    ...{ name, "role-reported": "master", "config-epoch": "0" },
    "num-slaves": String(replicasOf(machine, server, client).length),
    "num-other-sentinels": String(others),
    quorum: String(Math.floor((others + 1) / 2) + 1),
  };
}

const address = asking(
  (out, [{ machine }], _server, { mode }) =>
    writeData(out, [machine.client.host, String(addressOf(machine, mode).port)]),
  change((out) => out.nullArray()),
);

const masters = asking((out, all, server, client) =>
  writeData(
    out,
    all.map((one) => masterOf(one, server, client)),
  ),
);

const master = asking((out, [one], server, client) => writeData(out, masterOf(one, server, client)));

const replicas = asking((out, [{ machine }], server, client) => writeData(out, replicasOf(machine, server, client)));

const sentinels = asking((out, _masters, server, client) => writeData(out, sentinelsOf(server, client)));

const checkQuorum = asking(
  (out, [{ machine }]) => out.simple(`OK ${machine.name} has a majority`),
  NO_SUCH_MASTER,
  (out) => out.error(NO_NODE),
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
      ["sentinel|masters", 2, "2.8.4", "The same for each name of a master.", masters, VARYING],
      ["sentinel|myid", 2, "6.2.0", "Returns the id of this node.", () => myId],
      [
        "sentinel|replicas",
        3,
        "5.0.0",
        "Lists the other nodes that are ready; at sentinelPort, none.",
        replicas,
        VARYING,
      ],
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
