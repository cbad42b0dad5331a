/**
 * PUBLISH, SUBSCRIBE and their relatives, for messages of clients and keyspace notifications, and VWAIT, which waits for a
 * change of one key.
 */
import { packedCopy } from "../../buffers/kept-buffers.ts";
import { error, failure } from "../../redis/plans/data-plan.ts";
import { CUT_OFF } from "../../replica/loop/requests.ts";
import type { ReadOutcome } from "../../values/operation.ts";
import type { Client, ClientFacts } from "../state/client.ts";
import {
  countHere,
  type Counts,
  MAX_NAME_BYTES,
  type Question,
} from "../../services/notifications/subscriber-counts.ts";
import type { ChannelKind, SubscriptionKind } from "../../services/notifications/subscriptions.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import {
  cString,
  digitsAt,
  keyAt,
  NOT_INTEGER,
  refusedValue,
  versionAt,
  wordsFrom,
} from "../../redis/plans/arguments.ts";
import { hasOneMaster, slotRanges } from "../state/cluster-view.ts";
import {
  ANY_TIME,
  FILTERED,
  flags,
  type Flags,
  help,
  keysAt,
  oneKey,
  ORDERED,
} from "../../redis/plans/command-entry.ts";
import {
  type Handler,
  LOADING,
  pushing,
  reply,
  type ServerFacts,
  type ServerState,
  serverEntries,
} from "../calls/plan.ts";
import { writeData } from "../../redis/plans/reply-data.ts";
import { renderRead } from "../../redis/plans/replies.ts";
import { isPaged, readByCall } from "../../executor/paged-calls.ts";

const MAX_WAIT_MS = 3_600_000;

function confirm(out: ReplyWriter, client: Client, kind: SubscriptionKind, word: string, name: string | null): void {
  out.push(3);
  out.text(word);
  if (name === null) out.null();
  else out.bulk(Buffer.from(name, "latin1"));
  out.integer(kind === "shard" ? client.shardChannels : client.subscriptions - client.shardChannels);
}

function subscribe(kind: SubscriptionKind, word: string): Handler {
  return (args) =>
    pushing((out, client, { feed: { subscriptions }, clock }) => {
      for (const name of wordsFrom(args, 1)) {
        subscriptions.add(client, kind, name, clock.tick());
        confirm(out, client, kind, word, name);
      }
    });
}

function unsubscribe(kind: SubscriptionKind, word: string): Handler {
  return (args) =>
    pushing((out, client, { feed: { subscriptions } }) => {
      const named = wordsFrom(args, 1);
      const names = named.length > 0 ? named : subscriptions.namesOf(client, kind);
      for (const name of names) {
        subscriptions.remove(client, kind, name);
        confirm(out, client, kind, word, name);
      }
      if (names.length === 0) confirm(out, client, kind, word, null);
    });
}

/**
 * Replies with the number of receivers at all nodes that answer in time. A transaction cannot wait, so it counts the
 * subscriptions that the nodes have reported.
 */
function publishing(kind: ChannelKind): Handler {
  return (args, _client, server) => {
    const refused = refusedValue(args, 2, server);
    if (refused !== null) return refused;
    if (server.node === null) return LOADING;
    if (server.cluster.service?.isCutOff === true) return failure(`${CUT_OFF.code} ${CUT_OFF.message}`);
    const [channel, message] = [args.latin1(1), packedCopy(args.bytes(2))];
    return {
      kind: "ask",
      overlaps: !server.node.publisher.streams.isCongested,
      begin: (answer, { publisher }) =>
        publisher.publish(channel, message, (receivers) => answer(String(receivers)), kind),
      atOnce: (out, { node }) => {
        node?.publisher.publish(channel, message, () => undefined, kind);
        out.integer(node?.publisher.receivers.counts.of(kind, channel) ?? 0);
      },
      render: (out, receivers) => out.integer(Number(receivers)),
    };
  };
}

const publish = publishing("channel");

/**
 * Whose subscribers PUBSUB counts. Cluster clients add up the answers of all nodes, so each subscriber must be in only one
 * of them. On a port for all clients, their connection to a master can look like that of any client. So the only master
 * of a cluster always answers for all nodes, and its replicas for none.
 */
function scopeOf({ audience, knowsCluster }: ClientFacts, { cluster, service }: ServerFacts): "all" | "own" | "none" {
  if (service === null) return "own";
  if (!knowsCluster) return "all";
  if (audience === "cluster" || !hasOneMaster(cluster)) return "own";
  return slotRanges(cluster)[0]?.members[0]?.isSelf === true ? "all" : "none";
}

/** A subcommand of PUBSUB. A transaction cannot wait for other nodes, so it counts only at this one. */
function counting(
  of: Question["of"],
  write: (out: ReplyWriter, counts: Counts, names: readonly string[]) => void,
): Handler {
  return (args, client, server) => {
    const names = [...wordsFrom(args, 2)];
    if (of.endsWith("channels") && names.length > 1) {
      return error(
        `ERR unknown subcommand or wrong number of arguments for '${cString(args.latin1(1))}'. Try PUBSUB HELP.`,
      );
    }
    const own = (all: Counts): Counts =>
      new Map([...all].filter(([name]) => client.user?.rights.mayHear(name, "channel")));
    const atOnce = (out: ReplyWriter, { feed }: ServerState): void =>
      write(out, own(countHere(feed.subscriptions, { of, names })), names);
    // Cluster clients join lists of names, so a repeated name does no harm.
    const isList = of.endsWith("channels") && client.audience !== "cluster" && server.service !== null;
    const scope = isList ? "all" : scopeOf(client, server);
    if (scope !== "all") return reply(scope === "own" ? atOnce : (out) => write(out, new Map(), names));
    let counts: Counts | null = null;
    return {
      kind: "ask",
      atOnce,
      begin: (answer, { publisher }) => {
        void publisher.subscribers.count({ of, names }).then((found) => {
          counts = found;
          answer("");
        });
      },
      render: (out) => {
        if (counts === null)
          out.error(`ERR too many channels or patterns (the limit is ${MAX_NAME_BYTES} bytes of names per node)`);
        else write(out, own(counts), names);
      },
    };
  };
}

function writeNames(out: ReplyWriter, counts: Counts): void {
  out.array(counts.size);
  for (const name of counts.keys()) out.bulk(Buffer.from(name, "latin1"));
}

function writeCounts(out: ReplyWriter, counts: Counts, names: readonly string[]): void {
  out.array(2 * names.length);
  for (const name of names) {
    out.bulk(Buffer.from(name, "latin1"));
    out.integer(counts.get(name) ?? 0);
  }
}

const channels = counting("channels", writeNames);
const numsub = counting("named", writeCounts);
const shardChannels = counting("shard-channels", writeNames);
const shardNumsub = counting("shard-named", writeCounts);
const numpat = counting("patterns", (out, counts) => out.integer(counts.size));

/**
 * VWAIT key version timeout: [version, value] as soon as the key has another version, [0, null] when it is absent, null
 * after the timeout.
 */
const vwait: Handler = (args, client) => {
  const key = keyAt(args, 1, client);
  const version = versionAt(args, 2);
  const timeout = digitsAt(args, 3);
  if (version === null || timeout === null) return NOT_INTEGER;
  const timeoutMs = Number(timeout);
  if (timeoutMs < 1 || timeoutMs > MAX_WAIT_MS) {
    return error(`ERR timeout is from 1 to ${MAX_WAIT_MS} milliseconds`);
  }
  return {
    kind: "wait",
    begin: (answer, { feed: { waits }, node, limits }, isWanted) => {
      const onChanged = (outcome: ReadOutcome | null): void => {
        if (node !== null && isPaged(outcome)) readByCall(node.executor, key, "all", limits.maxOutputBytes, answer);
        else answer(outcome);
      };
      if (waits === null || waits.isFull) answer(TOO_MANY_WAITS);
      else waits.add(key, version, timeoutMs, isWanted, onChanged);
    },
    render: (out, outcome, server) => {
      if (outcome === null) out.nullArray();
      else if (client.user?.rights.mayRead(key) !== true) out.error("NOPERM No permissions to access a key");
      else renderChanged(out, outcome, server);
    },
  };
};

const TOO_MANY_WAITS: ReadOutcome = {
  status: "refused",
  code: "BUSY",
  message: "too many clients wait for keys, try again later",
};

const renderChanged = renderRead((out, { found, version, value }) =>
  writeData(out, found ? [version, value] : [0, null]),
);

const SUBSCRIBING: Flags = ["pubsub", "noscript", "loading", "stale", "no_multi"];

const PUBSUB = [
  ...serverEntries("pubsub", flags("pubsub", "loading", "stale"), [
    ["pubsub|channels", -2, "2.8.0", "Lists the channels with subscribers by name.", channels, FILTERED],
    ["pubsub|numpat", 2, "2.8.0", "Counts the patterns with subscribers.", numpat, FILTERED],
    ["pubsub|numsub", -2, "2.8.0", "Counts the subscribers of channels.", numsub, FILTERED],
    ["pubsub|shardchannels", -2, "7.0.0", "Lists the sharded channels with subscribers.", shardChannels, FILTERED],
    ["pubsub|shardnumsub", -2, "7.0.0", "Counts the subscribers of sharded channels.", shardNumsub, FILTERED],
  ]),
  ...serverEntries("pubsub", ANY_TIME, [help("pubsub", "6.2.0")]),
];

const WRITING = { role: "write", reach: "channel" } as const;
const TO_SHARD = { ...WRITING, ...oneKey("not_key") };
const TO_CHANNELS = { ...ORDERED, reach: "channels" } as const;
const TO_PATTERNS = { ...ORDERED, reach: "patterns" } as const;
const LEAVING = { ...ORDERED, reach: "nothing" } as const;
const TO_SHARDS = { ...TO_CHANNELS, ...keysAt(1, -1, 1, "not_key") };
const FROM_SHARDS = { ...TO_SHARDS, ...LEAVING };
const AWAITED = { ...oneKey("RO access"), ...ORDERED };

export const PUBSUB_COMMANDS = [
  ...serverEntries("pubsub", SUBSCRIBING, [
    ["psubscribe", -2, "2.0.0", "Subscribes to channels by pattern.", subscribe("pattern", "psubscribe"), TO_PATTERNS],
    ["punsubscribe", -1, "2.0.0", "Cancels PSUBSCRIBE.", unsubscribe("pattern", "punsubscribe"), LEAVING],
    ["ssubscribe", -2, "7.0.0", "Subscribes to sharded channels.", subscribe("shard", "ssubscribe"), TO_SHARDS],
    ["sunsubscribe", -1, "7.0.0", "Cancels SSUBSCRIBE.", unsubscribe("shard", "sunsubscribe"), FROM_SHARDS],
    ["subscribe", -2, "2.0.0", "Subscribes to channels by name.", subscribe("channel", "subscribe"), TO_CHANNELS],
    ["unsubscribe", -1, "2.0.0", "Cancels SUBSCRIBE.", unsubscribe("channel", "unsubscribe"), LEAVING],
  ]),
  ...serverEntries("pubsub", flags("pubsub", "loading", "stale", "fast"), [
    ["publish", 3, "2.0.0", "Sends a message to the subscribers of a channel at all nodes.", publish, WRITING],
    ["spublish", 3, "7.0.0", "Sends a message to a sharded channel.", publishing("shard"), TO_SHARD],
  ]),
  ...serverEntries("pubsub", flags(), [
    ["pubsub", -2, "2.8.0", "Commands about subscriptions.", null, { subcommands: PUBSUB }],
  ]),
  ...serverEntries("string", flags("readonly", "blocking", "no_multi"), [
    ["vwait", 4, "0.1.0", "Waits until the version of the key differs from the given one.", vwait, AWAITED],
  ]),
];
