/**
 * Clients with a cache (CLIENT TRACKING), and subscribers. Counters only rise, so a cache is outdated if it has less than an
 * acknowledged INCR has returned.
 */
import type { RespValue } from "../../../support/reply.ts";
import { oneOf } from "../../draw.ts";
import type { World } from "../profile.ts";
import type { Line, SimulatedServer, Words } from "./server.ts";

export const COUNTERS = ["cached:1", "cached:2", "cached:3"];
/** Its messages name a counter and a value that it has reached. */
export const CHANGED = "changed";
/** Its messages are the numbers of the first one of their burst, and of their own. */
export const NUMBERS = "numbers";

/** A message whose number is its index. Once it is acknowledged, every subscriber must get it or be closed. */
export interface SentMessage {
  readonly server: SimulatedServer;
  readonly atUs: number;
  isAcknowledged: boolean;
}

/** One connection with a cache and subscriptions, until the server closes it. */
export class CachingClient {
  readonly server: SimulatedServer;
  isClosed = false;
  readonly #world: World;
  readonly #sent: readonly SentMessage[];
  readonly #line: Line;
  readonly #cache = new Map<string, number>();
  readonly #awaited: ((reply: RespValue) => void)[] = [];
  #isTracking = false;
  #subscribedUs = Number.POSITIVE_INFINITY;
  readonly #received = new Set<number>();
  /** The last message of each burst, by its first one. */
  readonly #lastOf = new Map<number, number>();

  constructor(world: World, server: SimulatedServer, sent: readonly SentMessage[]) {
    this.server = server;
    this.#world = world;
    this.#sent = sent;
    this.#line = server.connect(
      (reply) => this.#onReply(reply),
      () => {
        this.isClosed = true;
        world.count("closed subscribers");
        for (const done of this.#awaited.splice(0)) done(null);
      },
    );
    const mode = oneOf(world.random, [[], [], ["BCAST", "PREFIX", "cached:"]]);
    this.#send(["HELLO", "3"], () => undefined);
    this.#send(["CLIENT", "TRACKING", "ON", ...mode], (reply) => (this.#isTracking = reply === "OK"));
    this.#line.send([["SUBSCRIBE", CHANGED, NUMBERS]]);
  }

  #send(command: Words, done: (reply: RespValue) => void): void {
    if (this.isClosed) return done(null);
    this.#awaited.push(done);
    this.#line.send([command]);
  }

  /** Reads and changes counters in one pipeline. */
  work(done: (hasSucceeded: boolean) => void): void {
    const { random, cluster } = this.#world;
    let [left, hasSucceeded] = [1 + random.below(4), true];
    for (let count = left; count > 0; count--) {
      const [key, isWrite] = [oneOf(random, COUNTERS), random.chance(0.3)];
      this.#send([isWrite ? "INCR" : "GET", key], (reply) => {
        if (typeof reply === "string" && this.#isTracking) this.#cache.set(key, Number(reply));
        // The invalidation can be the next thing in the same bytes.
        else if (typeof reply === "number") cluster.time.after(1, () => this.#check(key, reply, "its own write"));
        else hasSucceeded &&= reply === null;
        if (--left === 0) done(hasSucceeded);
      });
    }
  }

  #onReply(reply: RespValue): void {
    const [kind, second, third] = Array.isArray(reply) ? reply : [];
    if (kind === "subscribe") this.#subscribedUs = this.#world.nowUs();
    else if (kind === "invalidate") {
      this.#world.count("invalidations");
      if (Array.isArray(second)) for (const key of second) this.#cache.delete(String(key));
      else this.#cache.clear();
    } else if (kind !== "message") this.#awaited.shift()?.(reply);
    else if (second === NUMBERS) this.#onNumber(String(third));
    else {
      const [key = "", value] = String(third).split("=");
      // A node that does not answer is left out (C35).
      if (this.#world.plan.faults.length === 0) this.#check(key, Number(value), "a later message");
    }
  }

  #check(key: string, reached: number, after: string): void {
    const cached = this.#cache.get(key) ?? reached;
    if (cached < reached && !this.isClosed)
      this.#world.report("cache", `after ${after}, a cache has ${key} = ${cached}, which has reached ${reached}`);
  }

  #onNumber(message: string): void {
    const [first = 0, number = 0] = message.split(" ").map(Number);
    if (number <= (this.#lastOf.get(first) ?? -1))
      this.#world.report("messages", `message ${number} is late or repeated`);
    this.#lastOf.set(first, number);
    this.#received.add(number);
  }

  /** What must still arrive, or null. Messages of a node that has died may be lost. */
  lacks(reached: ReadonlyMap<string, number>, mustReach: (publisher: SimulatedServer) => boolean): string | null {
    if (this.isClosed || !this.server.isRunning) return null;
    for (const [key, cached] of this.#cache)
      if (cached < (reached.get(key) ?? 0))
        return `a cache keeps ${key} = ${cached}, which has reached ${reached.get(key)}`;
    const missing = this.#sent.findIndex(
      ({ server, atUs, isAcknowledged }, number) =>
        isAcknowledged && atUs > this.#subscribedUs && !this.#received.has(number) && mustReach(server),
    );
    return missing < 0 ? null : `a subscriber is open, and lacks message ${missing}`;
  }
}
