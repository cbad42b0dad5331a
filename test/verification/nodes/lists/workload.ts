/** Clients create and delete keys in two databases. Right after each write, a client lists them through another node. */
import type { Services } from "../../../../src/services/services.ts";
import type { Host, NodeProcess } from "../../../../src/sim/nodes.ts";
import type { RespValue } from "../../../support/reply.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { oneOf } from "../../draw.ts";
import { SimulatedServer, type Words } from "../connections/server.ts";
import type { Client, Workload, World } from "../profile.ts";
import { Disturbance } from "../transactions/disturbance.ts";
import { judgeListing, type Listing, type Write } from "./history.ts";
import { readWholeRange } from "./ranges.ts";
import { WatchedCopies } from "./watched-copies.ts";

const WATCH_US = 5000;
/** Writes move on to new names, because an unknown outcome excuses much on its key. */
const WRITES_PER_NAME = 5;
const SCAN_SCRIPT = `local cursor, all = '0', {} repeat
  local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', 3)
  cursor = page[1] for _, key in ipairs(page[2]) do all[#all + 1] = key end
until cursor == '0' return all`;
/** A listed key exists when the script uses it. Its own key is listed while it exists. */
const OWN_SCRIPT = `redis.call('SET', 'own', 1) assert(#redis.call('KEYS', 'ow*') == 1) redis.call('DEL', 'own')
local all = redis.call('KEYS', ARGV[1])
for at = 1, math.min(4, #all) do assert(redis.call('EXISTS', all[at]) == 1) end return all`;

interface Database {
  readonly number: number;
  readonly keys: Map<string, Write[]>;
  readonly listings: Listing[];
  /** Flushes in progress, which also concern keys that are new. */
  readonly flushes: Set<Write>;
}

type Done = (hasSucceeded: boolean) => void;

export class ListWorkload implements Workload {
  readonly #world: World;
  readonly #servers = new WeakMap<NodeProcess, SimulatedServer>();
  readonly #databases = [0, 1].map(
    (number): Database => ({ number, keys: new Map(), listings: [], flushes: new Set() }),
  );
  readonly #disturbance: Disturbance;
  readonly #copies: WatchedCopies | null;
  #writes = 0;

  /** "library": ranges take the place of the commands that list, and each node watches the keys. */
  constructor(world: World, lists: "commands" | "library") {
    this.#copies = lists === "library" ? new WatchedCopies(world, this.#databases) : null;
    this.#world = world;
    this.#disturbance = new Disturbance(world);
    this.#watch();
  }

  #running(): readonly Host[] {
    return this.#world.cluster.hosts.filter(({ process }) => process?.opened && process.events.isOpen);
  }

  /** A node answers the others only when it has a server. */
  #watch(): void {
    for (const host of this.#running()) {
      const { services } = this.#serverOf(host);
      if (services !== null) this.#copies?.keepAt(host, services);
    }
    this.#world.cluster.time.after(WATCH_US, () => this.#watch());
  }

  #serverOf(host: Host): SimulatedServer {
    const { process } = host;
    if (!process?.opened) throw new Error("clients come only to open nodes");
    const server =
      this.#servers.get(process) ?? new SimulatedServer(this.#world, host, process, process.opened, () => undefined);
    this.#servers.set(process, server);
    return server;
  }

  next(client: Client): void {
    const { random, cluster } = this.#world;
    const [host, database] = [cluster.host(client.nodeId), oneOf(random, this.#databases)];
    this.#disturbance.attach(client);
    if (random.chance(0.3))
      this.#list(
        () => host,
        database,
        (hasSucceeded) => client.done(hasSucceeded),
      );
    else {
      this.#write(host, database, () => {
        this.#list(
          () =>
            oneOf(
              random,
              [host, ...this.#running()].filter(({ process }) => process?.opened),
            ),
          database,
          () => undefined,
        );
        client.done(false);
      });
    }
  }

  finish(client: Client): void {
    const { cluster, random } = this.#world;
    this.#list(
      () => cluster.host(client.nodeId),
      oneOf(random, this.#databases),
      (hasSucceeded) => client.done(hasSucceeded),
    );
  }

  /** `done` gets the last reply, or the first error. */
  #send(host: Host, { number }: Database, commands: readonly Words[], done: (reply: RespValue) => void): void {
    const replies: RespValue[] = [];
    const line = this.#serverOf(host).connect((reply) => {
      const isFailed = reply instanceof RespFailure;
      if (replies.push(reply) === 1 && !isFailed) line.send(commands);
      else if (replies.length === 1 || replies.length > commands.length) {
        line.close();
        this.#world.log(
          `${host.id}, database ${number}: ${JSON.stringify(commands).slice(0, 80)}: ${isFailed ? reply.message : JSON.stringify(reply)}`,
        );
        if (isFailed && reply.message.includes("assertion")) this.#world.report("lists", reply.message);
        done(reply);
      }
    });
    line.send([["SELECT", String(number)]]);
  }

  #write(host: Host, database: Database, done: () => void): void {
    const world = this.#world;
    const { random } = world;
    const first = Math.floor(this.#writes++ / WRITES_PER_NAME);
    const [a, b] = [`a:${first + random.below(2)}`, `b:${first + random.below(2)}`];
    const value = `v${this.#writes}`;
    const isFlush = database.number === 1 && random.chance(0.08);
    const [type, keys, ...commands] = isFlush
      ? (["none", [...database.keys.keys()], ["FLUSHDB"]] as const)
      : oneOf<readonly [string, readonly string[], ...Words[]]>(random, [
          ["string", [a], ["SET", a, value]],
          ["string", [b], ["SET", b, value, "EX", "1000000000"]],
          ["string", [a, b], ["MSET", a, value, b, value]],
          ["string", [a, b], ["MSETNX", a, value, b, value]],
          ["hash", [b], ["MULTI"], ["DEL", b], ["HSET", b, "f", "v"], ["EXEC"]],
          ["none", [a], ["DEL", a]],
          ["none", [b], ["DEL", b]],
          ["none", [a, b], ["DEL", a, b]],
        ]);
    const write: Write = { type, value, startUs: world.nowUs(), endUs: Infinity, isRefused: false };
    for (const key of keys) database.keys.set(key, [...(database.keys.get(key) ?? database.flushes), write]);
    if (isFlush) database.flushes.add(write);
    this.#send(host, database, commands, (reply) => {
      if (reply instanceof RespFailure) write.isRefused = !reply.message.startsWith("UNKNOWN");
      else {
        write.endUs = world.nowUs();
        write.isRefused = commands[0]?.[0] === "MSETNX" && reply === 0;
        if (isFlush) world.count("FLUSHDB");
      }
      // A flush of unknown outcome can be decided late.
      if (write.isRefused || write.endUs < Infinity) database.flushes.delete(write);
      done();
    });
  }

  #list(nextHost: () => Host, database: Database, done: Done): void {
    const world = this.#world;
    const { random } = world;
    if (this.#copies !== null) {
      const nextNode = (): Services | null => this.#serverOf(nextHost()).services;
      return readWholeRange(world, database.number, nextNode, (listing) => {
        if (listing !== null) database.listings.push(listing);
        done(listing !== null);
      });
    }
    const what = oneOf(random, ["KEYS", "SCAN", "SCAN", "DBSIZE", "DBSIZE", "RANDOMKEY", "script", "MULTI"] as const);
    const prefix =
      what === "KEYS" || what === "SCAN" || what === "script" ? oneOf(random, ["", "a:", "b:", "b:1"]) : "";
    const type = what === "SCAN" ? oneOf(random, [null, null, "hash", "string"]) : null;
    const [startUs, pattern] = [world.nowUs(), `${prefix}*`];
    const end = (result: unknown): void => {
      database.listings.push({
        what,
        prefix,
        type,
        startUs,
        endUs: world.nowUs(),
        result: result as Listing["result"],
      });
      world.count(what);
      done(true);
    };
    const ask = (commands: readonly Words[], then: (reply: RespValue) => void): void =>
      this.#send(nextHost(), database, commands, (reply) => (reply instanceof RespFailure ? done(false) : then(reply)));
    const scan = (cursor: string, found: readonly string[]): void => {
      const options = [
        "MATCH",
        pattern,
        "COUNT",
        String(1 + random.below(20)),
        ...(type === null ? [] : ["TYPE", type]),
      ];
      ask([["SCAN", cursor, ...options]], (reply) => {
        const [next, keys] = reply as [string, string[]];
        if (next === "0") end([...found, ...keys]);
        else scan(next, [...found, ...keys]);
      });
    };
    if (what === "SCAN") scan("0", []);
    else if (what === "KEYS") ask([["KEYS", pattern]], end);
    else if (what === "DBSIZE") ask([["DBSIZE"]], end);
    else if (what === "RANDOMKEY") ask([["RANDOMKEY"]], (drawn) => end({ drawn }));
    else if (what === "script") ask([["EVAL", oneOf(random, [SCAN_SCRIPT, OWN_SCRIPT]), "0", pattern]], end);
    else
      ask([["MULTI"], ["SET", "own", "v"], ["DBSIZE"], ["DEL", "own"], ["EXEC"]], (all) =>
        end(Number((all as unknown[])[1]) - 1),
      );
  }

  waitsFor(): string | null {
    return this.#copies?.difference() ?? null;
  }

  check(): void {
    for (const { number, keys, listings } of this.#databases) {
      for (const listing of listings) {
        const [violation, { what, startUs, endUs }] = [judgeListing(keys, listing), listing];
        if (violation !== null)
          this.#world.report("lists", `${what} in database ${number}, ${startUs} to ${endUs} us, ${violation}`);
      }
    }
  }
}
