/** What applications do besides pipelines: caches, bursts of messages, access rules, functions and WAIT. */
import { userKey } from "../../../../src/base/key.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import type { RespValue } from "../../../support/reply.ts";
import { oneOf } from "../../draw.ts";
import type { Client, World } from "../profile.ts";
import { CachingClient, CHANGED, COUNTERS, NUMBERS, type SentMessage } from "./caches.ts";
import { isError } from "./history.ts";
import { multi } from "./requests.ts";
import { hostsForClients, type SimulatedServer, type Words } from "./server.ts";

const ANNOUNCE = `for i = ARGV[1], ARGV[2] do redis.call('PUBLISH', '${NUMBERS}', ARGV[1] .. ' ' .. i) end return 0`;
const STEAL = "return redis.call('INCR', ARGV[1])";
const MOST_LIBRARIES = 3;
/** A connection remembers only the last of so many names with this length. */
const [LONG_KEYS, LONG_KEY_BYTES] = [4, 6000];

export class Sharing {
  readonly #world: World;
  readonly #serverOf: (host: Host) => SimulatedServer;
  readonly #sent: SentMessage[] = [];
  readonly #caches = new Map<SimulatedServer, CachingClient>();
  /** The highest acknowledged value of each counter. */
  readonly #reached = new Map<string, number>();
  readonly #founders: ReadonlySet<string>;
  /** The functions whose FUNCTION LOAD was acknowledged. */
  readonly #functions: string[] = [];
  #names = 0;

  constructor(world: World, serverOf: (host: Host) => SimulatedServer) {
    this.#world = world;
    this.#serverOf = serverOf;
    this.#founders = new Set(world.cluster.members.map(({ id }) => id));
  }

  next(server: SimulatedServer, client: Client): void {
    const done = (hasSucceeded: boolean): void => client.done(hasSucceeded);
    const kind = this.#world.random.below(12);
    if (kind < 4) this.#cacheAt(server).work(done);
    else if (kind < 7) this.#change(server, done);
    else if (kind < 9) this.#burst(server, done);
    else if (kind === 9) this.#trespass(server, done);
    else if (kind === 10) this.#callFunction(server, done);
    else this.#wait(server, done);
  }

  #cacheAt(server: SimulatedServer): CachingClient {
    const known = this.#caches.get(server);
    const cache = known?.isClosed === false ? known : new CachingClient(this.#world, server, this.#sent);
    this.#caches.set(server, cache);
    return cache;
  }

  /** Changes a counter, and then announces that through any node. */
  #change(server: SimulatedServer, done: (hasSucceeded: boolean) => void): void {
    const { random } = this.#world;
    const key = oneOf(random, COUNTERS);
    const commands = oneOf<Words[]>(random, [
      [["INCR", key]],
      [["EVAL", STEAL, "0", key]],
      multi(["INCR", "uncached"], ["INCR", key]),
    ]);
    server.talk([commands], (replies) => {
      const value = [replies.at(-1)].flat().at(-1);
      if (typeof value !== "number") return done(false);
      this.#reached.set(key, Math.max(value, this.#reached.get(key) ?? 0));
      this.#serverOf(oneOf(random, hostsForClients(this.#world))).talk(
        [[["PUBLISH", CHANGED, `${key}=${value}`]]],
        () => undefined,
      );
      done(true);
    });
  }

  #burst(server: SimulatedServer, done: (hasSucceeded: boolean) => void): void {
    const { random } = this.#world;
    const sent = this.#sent;
    const [first, atUs] = [sent.length, this.#world.nowUs()];
    const messages = Array.from({ length: 1 + random.below(12) }, () => ({ server, atUs, isAcknowledged: false }));
    sent.push(...messages);
    const each = messages.map((_, at): Words => ["PUBLISH", NUMBERS, `${first} ${first + at}`]);
    const script = [["EVAL", ANNOUNCE, "0", String(first), String(sent.length - 1)]];
    server.talk([oneOf(random, [each, multi(...each), script])], (replies) => {
      const hasSucceeded = !replies.some(isError);
      for (const message of messages) message.isAcknowledged = hasSucceeded;
      done(hasSucceeded);
    });
  }

  /** The user "tenant" tries a foreign key or channel, and then its own. */
  #trespass(server: SimulatedServer, done: (hasSucceeded: boolean) => void): void {
    const world = this.#world;
    const foreign = oneOf(world.random, COUNTERS);
    const form = oneOf<(key: string) => Words[]>(world.random, [
      (key) => [["INCR", key]],
      (key) => [["MGET", "tenant:a", key]],
      (key) => multi(["SET", "tenant:b", "1"], ["INCR", key]),
      (key) => [["EVAL", STEAL, "1", "tenant:a", key]],
      (key) => [["PUBLISH", key, ""]],
      ...this.#functions.map((name) => (key: string) => [["FCALL", name, "1", "tenant:a", key]]),
    ]);
    const onReplies = (replies: readonly RespValue[]): void => {
      const [refused, own] = [replies[replies.length / 2 - 1], replies.at(-1)];
      if (!isError(refused)) world.report("access", `${JSON.stringify(form(foreign))} has succeeded`);
      if (isError(own) && own.message.includes("permission")) world.report("access", own.message);
      world.count("denials");
      done(!isError(own));
    };
    server.talk([form(foreign), form("tenant:a")], onReplies, "tenant");
  }

  /** A function exists at every node once its library is acknowledged (C51). */
  #callFunction(server: SimulatedServer, done: (hasSucceeded: boolean) => void): void {
    const world = this.#world;
    const functions = this.#functions;
    if (functions.length === 0 || (functions.length < MOST_LIBRARIES && world.random.chance(0.3))) {
      const name = `f${++this.#names}`;
      const code = `#!lua name=${name}\nredis.register_function('${name}', function(k, a) return redis.call('INCR', a[1]) end)`;
      server.talk([[["FUNCTION", "LOAD", code]]], ([reply]) => {
        if (reply === name) functions.push(name);
        done(reply === name);
      });
      return;
    }
    const [name, key] = [oneOf(world.random, functions), oneOf(world.random, COUNTERS)];
    const before = this.#reached.get(key) ?? 0;
    server.talk([[["FCALL", name, "1", key, key]]], ([reply]) => {
      if (isError(reply) ? reply.message.includes("not found") : Number(reply) <= before)
        world.report(
          "function",
          `FCALL ${name} gives ${isError(reply) ? reply.message : Number(reply)}, after ${before}`,
        );
      if (typeof reply === "number") this.#reached.set(key, Math.max(reply, this.#reached.get(key) ?? 0));
      if (typeof reply === "number") world.count("FCALL");
      done(typeof reply === "number");
    });
  }

  /** After WAIT 2, all three replicas have the first key of the connection, also if it has forgotten that key. */
  #wait(server: SimulatedServer, done: (hasSucceeded: boolean) => void): void {
    const world = this.#world;
    const key = `awaited:${++this.#names}`;
    const further = Array.from({ length: world.random.chance(0.3) ? LONG_KEYS : 0 }, (_, at): Words => {
      return ["SET", String(at).repeat(LONG_KEY_BYTES), "v"];
    });
    const processes = world.cluster.hosts.map(({ process }) => process);
    server.talk([[["SET", key, "v"], ...further], [["WAIT", "2", "200"]]], (replies) => {
      done(!replies.some(isError));
      if (replies.some(isError) || replies.at(-1) !== 2) return;
      world.count(further.length > 0 ? "WAIT for forgotten keys" : "WAIT");
      server.node.inspect(userKey(key), (views) => {
        // A start can lose the knowledge that an entry is chosen.
        if (world.cluster.hosts.some(({ process }, at) => process !== processes[at])) return;
        if (world.plan.changes.length === 0 && views.some(({ answered, chosenIndex }) => answered && chosenIndex < 1))
          world.report("wait", `WAIT has counted a replica that lacks ${key}`);
      });
    });
  }

  /** A node that is added gets messages only from the nodes that know of it. */
  waitsFor(): string | null {
    for (const cache of this.#caches.values()) {
      const isFounder = this.#founders.has(cache.server.nodeId);
      const lacking = cache.lacks(this.#reached, (publisher) => publisher.isRunning && isFounder);
      if (lacking !== null) return `at ${cache.server.nodeId}, ${lacking}`;
    }
    return null;
  }
}
