/**
 * WAIT, WAITAOF, ROLE and LASTSAVE. The cluster counts as one server, so the first copy of a key is the "master" and the
 * others are its "replicas". An acknowledged write proves a majority, and further copies count only with evidence.
 */
import type { Key } from "../../base/key.ts";
import { runTask, type Task, waitFor, waitForAll } from "../../base/task.ts";
import { majorityOf } from "../../paxos/quorum.ts";
import { digitsAt, NOT_INTEGER, timeoutAt } from "../../redis/plans/arguments.ts";
import { AS_CONNECTION, flags, tips } from "../../redis/plans/command-entry.ts";
import { error } from "../../redis/plans/data-plan.ts";
import { writeData } from "../../redis/plans/reply-data.ts";
import type { Services } from "../../services/services.ts";
import { IGNORE_REPLIES } from "../../values/keys.ts";
import type { ReadOutcome } from "../../values/operation.ts";
import { type Handler, keylessEntries, reply, tasked } from "../calls/plan.ts";
import type { ClientFacts } from "../state/client.ts";
import type { WrittenKeys } from "../state/written-keys.ts";

/** Pauses between the questions to the replicas. */
const [FIRST_PAUSE_MS, LAST_PAUSE_MS] = [2, 200];
const KEYS_AT_ONCE = 64;

/** The least count of any group, without its first copy. */
function leastOf({ layout }: Pick<Services, "layout">, count: (members: readonly string[]) => number): number {
  return Math.max(0, Math.min(...layout.ranges.map(({ group }) => count(layout.membersOf(group)))) - 1);
}

const inMajority = (node: Pick<Services, "layout">): number => leastOf(node, ({ length }) => majorityOf(length));

interface Known {
  position: number | null;
  replicas: number;
}

/** What the replicas have reported about the writes of one connection. */
class Copies {
  /** The keys that some replica may lack, with a position that includes the connection's write. */
  readonly lacking: Map<Key, Known>;
  readonly #written: WrittenKeys;
  /** The replicas have the writes whose keys are forgotten. */
  #hasAll: boolean;
  readonly #node: Services;

  constructor(written: WrittenKeys, node: Services) {
    const replicas = inMajority(node);
    this.lacking = new Map(written.take().map((key) => [key, { position: null, replicas }]));
    this.#written = written;
    this.#hasAll = !written.hasForgotten;
    this.#node = node;
  }

  get replicas(): number {
    const { service, config } = this.#node;
    let least = leastOf(
      this.#node,
      (members) => members.filter((id) => id === config.nodeId || service.isReachable(id)).length,
    );
    for (const { replicas } of this.lacking.values()) least = Math.min(least, replicas);
    return this.#hasAll ? least : Math.min(least, inMajority(this.#node));
  }

  /** Asks about the first keys. They go to the end if a replica lacks them. True if none does. */
  *askSome(): Task<boolean> {
    const { clock, steadyCopies } = this.#node;
    if (this.lacking.size === 0 && !this.#hasAll)
      return (this.#hasAll = yield* steadyCopies.haveAllSince(this.#written.sinceTick));
    const asked = [...this.lacking].slice(0, KEYS_AT_ONCE);
    const results = yield* waitForAll<boolean>(asked.map((one) => (done) => runTask(clock, this.#ask(...one), done)));
    return asked.length > 0 && results.every(Boolean);
  }

  *#ask(key: Key, known: Known): Task<boolean> {
    const { service, queries } = this.#node;
    if (known.position === null) {
      const read = yield* waitFor<ReadOutcome>((done) =>
        service.read(key, { ...IGNORE_REPLIES, onRead: (_tag, outcome) => done(outcome) }, 0),
      );
      if (read.status === "ok") known.position = read.position;
    }
    const all = (yield* queries.inspect(key))?.replicas ?? [];
    const having = all.filter(({ chosenIndex }) => (chosenIndex ?? -1) >= (known.position ?? Number.POSITIVE_INFINITY));
    known.replicas = Math.max(known.replicas, having.length - 1);
    this.lacking.delete(key);
    if (all.length === 0 || having.length < all.length) this.lacking.set(key, known);
    return !this.lacking.has(key);
  }

  /** Leaves to the next WAIT what this one has not confirmed. */
  end(): void {
    const written = this.#written;
    written.hasForgotten = !this.#hasAll;
    if (this.#hasAll && this.lacking.size === 0) written.sinceTick = this.#node.clock.tick();
    for (const key of this.lacking.keys()) written.add(key);
  }
}

function* awaitReplicas(wanted: number, timeoutMs: number, client: ClientFacts, node: Services): Task<number> {
  const { clock } = node;
  const copies = new Copies(client.writtenKeys, node);
  const endTick = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.tick() + timeoutMs;
  let hasEnded = false;
  const isOver = (): boolean => (hasEnded ||= copies.replicas >= wanted || clock.tick() >= endTick || client.isEnding);
  let wake = (): void => undefined;
  function* ask(): Task<void> {
    for (let pauseMs = FIRST_PAUSE_MS; !isOver();) {
      if ((yield* copies.askSome()) || isOver()) continue;
      yield (resume) => node.background.after(pauseMs, resume);
      pauseMs = Math.min(2 * pauseMs, LAST_PAUSE_MS);
    }
  }
  runTask(clock, ask(), () => wake());
  // A question can take longer than the client waits.
  while (!isOver()) {
    yield (resume) => {
      const timer = clock.after(Math.min(LAST_PAUSE_MS, endTick - clock.tick()), () => wake());
      wake = () => {
        wake = () => undefined;
        timer.cancel();
        resume();
      };
    };
  }
  copies.end();
  return copies.replicas;
}

const wait: Handler = (args, client, { cluster }) => {
  const [wanted, timeoutMs] = [digitsAt(args, 1), timeoutAt(args, 2)];
  if (wanted === null) return NOT_INTEGER;
  if (typeof timeoutMs !== "number") return timeoutMs;
  const proven = inMajority(cluster);
  if (Number(wanted) <= proven) return reply((out) => out.integer(proven));
  return {
    ...tasked(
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
