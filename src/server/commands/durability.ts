/**
 * WAIT, WAITAOF, ROLE and LASTSAVE. The cluster counts as one server, so the first copy of a key is the "master" and the
 * others are its "replicas". Counts are never higher than what is proven. An acknowledged write proves a majority.
 */
import type { Key } from "../../base/key.js";
import { readKey } from "../../node/promises.js";
import { majorityOf } from "../../paxos/quorum.js";
import { digitsAt, NOT_INTEGER, timeoutAt } from "../../redis/plans/arguments.js";
import { AS_CONNECTION, flags, tips } from "../../redis/plans/command-entry.js";
import { error } from "../../redis/plans/data-plan.js";
import { writeData } from "../../redis/plans/reply-data.js";
import type { Services } from "../../services/services.js";
import { awaiting, type Handler, keylessEntries, reply } from "../calls/plan.js";
import type { ClientFacts } from "../state/client.js";

/** Pauses between the questions to the replicas. */
const [FIRST_PAUSE_MS, LAST_PAUSE_MS] = [2, 200];
const KEYS_AT_ONCE = 64;

const TOO_MANY = "ERR a majority has the writes, but they are too many to ask the other replicas; send WAIT more often";

/** The least count of any group, without its first copy. */
function leastOf({ layout }: Pick<Services, "layout">, count: (members: readonly string[]) => number): number {
  return Math.max(0, Math.min(...layout.ranges.map(({ group }) => count(layout.membersOf(group)))) - 1);
}

const inMajority = (node: Pick<Services, "layout">): number => leastOf(node, ({ length }) => majorityOf(length));

/** What the replicas have reported about the writes of one connection. */
class Copies {
  /** The keys that some replica may lack, with a position that includes the connection's write. */
  readonly lacking: Map<Key, { position: number | null; replicas: number }>;
  readonly #node: Services;

  constructor(keys: readonly Key[], node: Services) {
    const replicas = inMajority(node);
    this.lacking = new Map(keys.map((key) => [key, { position: null, replicas }]));
    this.#node = node;
  }

  get replicas(): number {
    const { service, config } = this.#node;
    let least = leastOf(
      this.#node,
      (members) => members.filter((id) => id === config.nodeId || service.isReachable(id)).length,
    );
    for (const { replicas } of this.lacking.values()) least = Math.min(least, replicas);
    return least;
  }

  /** Asks about the first keys. They go to the end if a replica lacks them. Resolves with true if none does. */
  async askSome(): Promise<boolean> {
    const { service, queries } = this.#node;
    const asked = [...this.lacking].slice(0, KEYS_AT_ONCE).map(async ([key, known]) => {
      const read = known.position === null ? await readKey(service, key) : null;
      if (read?.status === "ok") known.position = read.position;
      const all = (await queries.plog(key))?.replicas ?? [];
      const having = all.filter(
        ({ chosenIndex }) => (chosenIndex ?? -1) >= (known.position ?? Number.POSITIVE_INFINITY),
      );
      known.replicas = Math.max(known.replicas, having.length - 1);
      this.lacking.delete(key);
      if (all.length === 0 || having.length < all.length) this.lacking.set(key, known);
      return !this.lacking.has(key);
    });
    return asked.length > 0 && (await Promise.all(asked)).every(Boolean);
  }
}

async function awaitReplicas(
  wanted: number,
  timeoutMs: number,
  client: ClientFacts,
  node: Services,
): Promise<number | string> {
  const keys = client.writtenKeys.take();
  if (keys === null) return timeoutMs === 0 ? TOO_MANY : inMajority(node);
  const { clock } = node;
  const copies = new Copies(keys, node);
  const endTick = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.tick() + timeoutMs;
  const sleep = (ms: number) =>
    new Promise<null>((resolve) => clock.after(Math.max(1, Math.min(ms, endTick - clock.tick())), () => resolve(null)));
  let asking: Promise<boolean> | null = null;
  for (let pauseMs = FIRST_PAUSE_MS; copies.replicas < wanted && clock.tick() < endTick && !client.isEnding; ) {
    const hasAdvanced: boolean | null = await Promise.race([(asking ??= copies.askSome()), sleep(LAST_PAUSE_MS)]);
    if (hasAdvanced !== null) asking = null;
    if (hasAdvanced !== false || copies.replicas >= wanted) continue;
    await sleep(pauseMs);
    pauseMs = Math.min(2 * pauseMs, LAST_PAUSE_MS);
  }
  for (const key of copies.lacking.keys()) client.writtenKeys.add(key);
  return copies.replicas;
}

const wait: Handler = (args, client, { cluster }) => {
  const [wanted, timeoutMs] = [digitsAt(args, 1), timeoutAt(args, 2)];
  if (wanted === null) return NOT_INTEGER;
  if (typeof timeoutMs !== "number") return timeoutMs;
  const proven = inMajority(cluster);
  if (Number(wanted) <= proven) return reply((out) => out.integer(proven));
  return {
    ...awaiting(
      (_server, node) => awaitReplicas(Number(wanted), timeoutMs, client, node),
      (out, replicas) => out.integer(replicas),
    ),
    atOnce: (out) => out.integer(proven),
  };
};

/** Replicas beyond a majority do not report their flushes, so there is nothing to wait for. */
const waitForDisks: Handler = (args, _client, { cluster }) => {
  const [local, replicas, timeoutMs] = [digitsAt(args, 1), digitsAt(args, 2), timeoutAt(args, 3)];
  if (local === null || replicas === null) return NOT_INTEGER;
  if (local !== "0" && local !== "1") return error("ERR value is out of range, value must between 0 and 1");
  if (Number(replicas) < 0) return error("ERR value is out of range, must be positive");
  if (typeof timeoutMs !== "number") return timeoutMs;
  const isDurable = cluster.config.storage.durability !== "none";
  if (!isDurable && local === "1")
    return error("ERR WAITAOF cannot be used when numlocal is set but storage.durability is none.");
  const proven = isDurable ? inMajority(cluster) : 0;
  // Without a timeout, a program takes any reply for success.
  if (timeoutMs === 0 && Number(replicas) > proven)
    return error(`ERR WAITAOF would never end: at most ${proven} replicas report their flushes`);
  return reply((out) => writeData(out, [Number(isDurable), proven]));
};

/** Clients would take listed replicas for read-only ones, and no log has an offset for all keys. */
const role: Handler = (_args, { mode }) =>
  reply((out, { config }) =>
    writeData(out, mode === "sentinel" ? ["sentinel", [config.clusterId]] : ["master", 0, []]),
  );

const lastSave = reply((out, server) => {
  if (server.config.storage.durability === "none")
    out.error("ERR no time is known, because storage.durability is none");
  else out.integer(Math.floor(server.now().wallMs / 1000));
});

const OF_SHARDS = { ...AS_CONNECTION, ...tips("request_policy:all_shards", "response_policy:agg_min") };
const OF_OPERATORS = { categories: ["@admin", "@dangerous"] };

export const DURABILITY_COMMANDS = [
  ...keylessEntries("server", flags("noscript"), [
    ["wait", 3, "3.0.0", "Waits until so many further copies have the writes of the connection.", wait, OF_SHARDS],
    [
      "waitaof",
      4,
      "7.2.0",
      "Returns how many copies have flushed the writes of the connection.",
      waitForDisks,
      OF_SHARDS,
    ],
  ]),
  ...keylessEntries("server", flags("noscript", "loading", "stale", "fast"), [
    [
      "lastsave",
      1,
      "1.0.0",
      "Returns the present time: each acknowledged write is saved.",
      () => lastSave,
      OF_OPERATORS,
    ],
    ["role", 1, "2.8.12", "Returns master: every node takes writes.", role, OF_OPERATORS],
  ]),
];
