/**
 * Logs and state machines. Clients append, repeat their appends at other nodes, make checkpoints and read strongly. Each
 * node feeds a database, which loses its last changes or everything in a crash. Every sighting of an entry must agree
 * with all others, and in the end every database must catch up unasked.
 */
import type { Clock } from "../../../src/base/clock.ts";
import { type Key, userKey } from "../../../src/base/key.ts";
import { PlogError } from "../../../src/base/plog-error.ts";
import type { Database } from "../../../src/executor/logs/delivery.ts";
import { Follower } from "../../../src/executor/logs/follower.ts";
import { LogCalls, ok, type Submit } from "../../../src/executor/logs/log-calls.ts";
import type { Keyspace } from "../../../src/values/keyspace.ts";
import { type Append, REQUEST_MEMORY_MS } from "../../../src/values/structures/log.ts";
import { oneOf } from "../draw.ts";
import { LOG_MUTANTS } from "./log-mutants.ts";
import type { Client, Profile, Workload, World } from "./profile.ts";

export const LOG_KEYS = ["a", "b", "c"].map((name) => userKey(`log:${name}`));
const PART_BYTES = 96;
/** A request id lasts about this long in a run, however long the product keeps it. */
const REQUEST_MEMORY_US = 300_000;

/** A database: the applied entries of each log. */
type Applied = Map<Key, string[]>;

/** The application in one process. */
interface Site {
  readonly node: Client["node"];
  readonly applied: Applied;
  readonly calls: LogCalls;
  readonly follower: Follower;
}

function entriesOf(applied: Applied, key: Key): string[] {
  const entries = applied.get(key) ?? [];
  applied.set(key, entries);
  return entries;
}

function hurriedMs(nowUs: number): number {
  return 2 * Math.floor(nowUs) + REQUEST_MEMORY_MS * Math.floor(nowUs / REQUEST_MEMORY_US);
}

class LogWorkload implements Workload {
  readonly #world: World;
  readonly #sites = new Map<string, Site>();
  /** All that anybody has seen of the logs. */
  readonly #seen: Applied = new Map();
  readonly #indexOf = new Map<string, number>();
  readonly #requests: (Append & { key: Key })[] = [];
  #snapshots = 0;

  constructor(world: World) {
    this.#world = world;
  }

  next(client: Client): void {
    const { random } = this.#world;
    const [site, key, draw] = [
      this.#siteOf(client),
      oneOf(random, [...LOG_KEYS, ...LOG_KEYS.slice(0, 1)]),
      random.below(100),
    ];
    if (draw < 45 || this.#requests.length === 0) this.#append(client, site, this.#newRequest(key));
    else if (draw < 60) this.#append(client, site, oneOf(random, this.#requests.slice(draw < 55 ? -4 : 0)));
    else if (draw < 75) this.#sync(client, site, key);
    else if (draw < 90) this.#checkpoint(client, site, key);
    else {
      site.calls.loadSnapshot(key, (outcome) => {
        if (outcome.status === "ok" && outcome.result !== null) this.#decode(key, outcome.result);
        client.done(outcome.status === "ok");
      });
    }
  }

  finish(client: Client): void {
    this.#append(client, this.#siteOf(client), this.#newRequest(oneOf(this.#world.random, LOG_KEYS)));
  }

  waitsFor(): string | null {
    for (const { id } of this.#world.cluster.members) {
      const applied = this.#sites.get(id)?.applied ?? new Map();
      const late = LOG_KEYS.find((key) => entriesOf(applied, key).length < entriesOf(this.#seen, key).length);
      if (late !== undefined) return `the database of ${id} to catch up with ${late}`;
    }
    return null;
  }

  check(): void {
    for (const { entry, expectedIndex } of this.#requests) {
      const index = this.#indexOf.get(entry);
      if (index !== undefined && index !== (expectedIndex ?? index))
        this.#fail(`${entry} is at ${index}, not at ${expectedIndex}`);
    }
  }

  #newRequest(key: Key): Append & { key: Key } {
    const [entry, after] = [`e${this.#requests.length}`, entriesOf(this.#seen, key).length];
    const request = {
      key,
      entry,
      requestId: entry,
      ...(this.#world.random.chance(0.3) ? { expectedIndex: after + 1 } : { after }),
    };
    this.#requests.push(request);
    return request;
  }

  #append(client: Client, { calls }: Site, request: Append & { key: Key }): void {
    const { key, entry } = request;
    const wasAppended = this.#indexOf.has(entry);
    calls.append(key, request, (outcome) => {
      if (outcome.status === "ok") {
        const { result } = outcome;
        this.#world.log(`append ${entry} to ${key} through ${client.nodeId} -> ${result}`);
        if (typeof result === "number") this.#see(key, result, entry);
        else if (result === "conflict" && wasAppended) this.#fail(`${entry} is in the log, but is reported as refused`);
        this.#world.count(typeof result === "string" ? result : wasAppended ? "repeated" : "appended");
      }
      client.done(outcome.status === "ok");
    });
  }

  #sync(client: Client, { follower, applied }: Site, key: Key): void {
    const known = entriesOf(this.#seen, key).length;
    follower.sync(key, ({ status }) => {
      const { length } = entriesOf(applied, key);
      if (status === "ok" && length < known) this.#fail(`a strong read of ${key} found ${length} of ${known} entries`);
      if (status === "ok") this.#world.count("strong reads");
      client.done(status === "ok");
    });
  }

  #checkpoint(client: Client, { calls, applied }: Site, key: Key): void {
    const entries = entriesOf(applied, key);
    const snapshot = { logId: 0, index: entries.length, bytes: this.#encode(entries) };
    calls.checkpoint(key, snapshot, this.#world.random.below(3), (outcome) => {
      if (outcome.status === "ok") this.#world.count(`checkpoints ${outcome.result}`);
      client.done(outcome.status === "ok");
    });
  }

  /** Every part bears the number of its snapshot, so a mixture shows. */
  #encode(entries: readonly string[]): string {
    const number = ++this.#snapshots;
    return entries.map((entry) => `${number}:${entry}`).join();
  }

  #decode(key: Key, { index, bytes }: { index: number; bytes: string }): string[] {
    const parts = bytes.split(",").map((part) => part.split(":"));
    if (parts.length !== index || new Set(parts.map(([number]) => number)).size > 1)
      this.#fail(`the snapshot of ${key} at ${index} is damaged: ${bytes}`);
    if (bytes.length > PART_BYTES) this.#world.count("snapshots in parts");
    return parts.map(([, entry = ""], at) => this.#see(key, at + 1, entry));
  }

  #see(key: Key, index: number, entry: string): string {
    const known = (entriesOf(this.#seen, key)[index - 1] ??= entry);
    if (known !== entry) this.#fail(`${key} has both ${known} and ${entry} at ${index}`);
    if ((this.#indexOf.get(entry) ?? index) !== index) this.#fail(`${entry} is in ${key} twice`);
    this.#indexOf.set(entry, index);
    return entry;
  }

  #fail(text: string): void {
    this.#world.report("logs", text);
  }

  #siteOf({ node, nodeId }: Client): Site {
    const { random, cluster } = this.#world;
    const earlier = this.#sites.get(nodeId);
    if (earlier?.node === node) return earlier;
    const applied: Applied = new Map();
    if (earlier !== undefined) {
      const isLost = random.chance(0.4);
      this.#world.count(isLost ? "databases lost" : "databases resumed");
      for (const [key, entries] of isLost ? [] : earlier.applied)
        applied.set(key, entries.slice(0, Math.max(0, entries.length - random.below(3))));
    }
    const clock = cluster.host(nodeId).process?.clock as Clock;
    const calls = new LogCalls(this.#submitAt(node), PART_BYTES);
    const follower = new Follower({
      calls,
      clock,
      database: this.#databaseOf(nodeId, applied, clock),
      list: (cursor, done) =>
        done(random.chance(0.1) ? null : { keys: LOG_KEYS.slice(cursor, cursor + 2), next: 2 - cursor }),
      onFailure: (key, failure) => {
        if (failure.status === "thrown" && failure.error instanceof PlogError)
          this.#fail(`${nodeId} on ${key}: ${failure.error.message}`);
      },
      checkpointEvery: 2 + random.below(8),
      entriesPerSecond: oneOf(random, [30, 1000]),
      logsPerSecond: 100,
      rescanMs: 300,
    });
    node.listen((key) => {
      if (LOG_KEYS.includes(key) && random.chance(0.5)) follower.hint(key);
    });
    const site = { node, applied, calls, follower };
    this.#sites.set(nodeId, site);
    return site;
  }

  /** The logs see clocks that race and disagree, so they forget request ids and displace uploads within a run. */
  #submitAt(node: Client["node"]): Submit {
    const skewMs = this.#world.random.below(60_000);
    const hurried = (real: Keyspace): Keyspace =>
      ({
        nowMs: hurriedMs(this.#world.nowUs()) + skewMs,
        maxValueBytes: real.maxValueBytes,
        tree: real.tree.bind(real),
        random: real.random.bind(real),
        isUnchanged: real.isUnchanged.bind(real),
      }) as Keyspace;
    return (call, done) =>
      node.executor.submit({ ...call, run: (keyspace) => call.run(hurried(keyspace)) }, (outcome) => {
        if (outcome.status === "thrown") this.#fail(`a call threw ${outcome.error}`);
        done(outcome);
      });
  }

  #databaseOf(nodeId: string, applied: Applied, clock: Clock): Database {
    const world = this.#world;
    const later = (run: () => void): unknown => clock.after(world.random.below(8), run);
    return {
      position: (key, done) => later(() => done(ok({ logId: 0, index: entriesOf(applied, key).length }))),
      snapshot: (key, done) => later(() => done(ok(this.#encode(entriesOf(applied, key))))),
      restore: (key, snapshot, done) =>
        later(() => {
          if (snapshot.index <= entriesOf(applied, key).length) this.#fail(`${nodeId} goes back in ${key}`);
          applied.set(key, this.#decode(key, snapshot));
          world.count("restored");
          done(ok(undefined));
        }),
      apply: (key, { index }, entries, done) =>
        later(() => {
          const own = entriesOf(applied, key);
          if (index !== own.length + 1) this.#fail(`${nodeId} gets entry ${index} of ${key} after ${own.length}`);
          const count = world.random.chance(0.05) ? world.random.below(entries.length) : entries.length;
          for (const entry of entries.slice(0, count)) own.push(this.#see(key, own.length + 1, entry));
          world.count("applied", count);
          if (world.random.chance(0.003)) world.crash(nodeId);
          done(
            count === entries.length ? ok(undefined) : { status: "thrown", error: new Error("the database failed") },
          );
        }),
    };
  }
}

export const LOGS: Profile = {
  name: "logs",
  plan: (random) => ({
    ...oneOf(random, [
      { nodes: 3, changes: [] },
      { nodes: 3, changes: ["grow"] },
      { nodes: 1, changes: ["grow"] },
      { nodes: 5, changes: ["three-copies"] },
    ] as const),
    thinkMs: 60,
    tuning: {
      pages: { sizes: { rootBytes: 256, pageBytes: 512, maxChildren: 4 }, freeDelayMs: oneOf(random, [0, 200]) },
    },
  }),
  workload: (world) => new LogWorkload(world),
  mustOccur: [
    ...["appended", "repeated", "conflict", "forgotten", "applied", "strong reads", "checkpoints stored", "restored"],
    ...["snapshots in parts", "databases lost", "databases resumed", "grow", "three-copies"],
  ],
  mutants: LOG_MUTANTS,
};
