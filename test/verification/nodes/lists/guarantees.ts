/**
 * The profile "guarantees" of `npm run sim`: what programs build on, each with an invariant that any reply can break.
 * Commands on several keys are atomic, lists show one moment (L11), expired values stay away (P25), and so do deleted users (C53).
 */
import { ListGuard } from "../../../../src/executor/lists/list-guard.ts";
import { Transactions } from "../../../../src/executor/transactions/transactions.ts";
import { ClusterTime } from "../../../../src/replica/common/cluster-time.ts";
import { SharedSetting } from "../../../../src/services/common/shared-setting.ts";
import { Lease } from "../../../../src/services/common/lease.ts";
import { ListWatch } from "../../../../src/services/keys/list-watch.ts";
import type { Host, NodeProcess } from "../../../../src/sim/nodes.ts";
import type { RespValue } from "../../../support/reply.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { oneOf } from "../../draw.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { SimulatedServer, type Words } from "../connections/server.ts";
import { ALL_FAULTS } from "../faults.ts";
import type { Client, NodesMutant, Profile, Workload, World } from "../profile.ts";
import { Disturbance } from "../transactions/disturbance.ts";
import { sessionBesideWrongClock, userDeletedDuringPartition } from "./guarantee-scenarios.ts";

const WATCH_US = 5000;
const EDITION = ["edition:0", "edition:1", "edition:2"];
/** Each has one of two names at any time. */
const TOKENS = ["token:0", "token:1", "token:2"];
const TRIES_PER_ROOM = 4;
const ENTER =
  "if #redis.call('KEYS', ARGV[1] .. '*') > 0 then return 0 end redis.call('SET', ARGV[1] .. ARGV[2], 1) return 1";
const MOVE = `if redis.call('DEL', KEYS[1]) == 1 then return redis.call('SET', KEYS[2], 1) end
redis.call('DEL', KEYS[2]) return redis.call('SET', KEYS[1], 1)`;

type Kind = "editions" | "tokens" | "rooms" | "sessions" | "users";

class GuaranteeWorkload implements Workload {
  readonly #world: World;
  readonly #kinds: readonly Kind[];
  readonly #servers = new WeakMap<NodeProcess, SimulatedServer>();
  readonly #disturbance: Disturbance;
  /** The tokens whose creation has been acknowledged. */
  readonly #tokens = new Set<string>();
  readonly #enteredRooms = new Set<string>();
  readonly #sessions: [key: string, endMs: number][] = [];
  readonly #users: string[] = [];
  readonly #deletedUsers: string[] = [];
  #count = 0;
  #entries = 0;

  constructor(world: World, kinds: readonly Kind[]) {
    this.#world = world;
    this.#kinds = kinds;
    this.#disturbance = new Disturbance(world);
    this.#watch();
  }

  /** A node answers the others only when it has a server. A deleted user tries each node that still knows it. */
  #watch(): void {
    for (const host of this.#world.cluster.hosts) {
      const server = this.#serverOf(host);
      for (const user of this.#deletedUsers) if (server?.knows(user) === true) this.#tryDeleted(server, user);
    }
    this.#world.cluster.time.after(WATCH_US, () => this.#watch());
  }

  #serverOf(host: Host): SimulatedServer | null {
    const { process } = host;
    if (!process?.opened) return null;
    if (!this.#servers.has(process) && process.events.isOpen) {
      const server = new SimulatedServer(this.#world, host, process, process.opened, () => server.shareUsers());
      this.#servers.set(process, server);
    }
    return this.#servers.get(process) ?? null;
  }

  next(client: Client): void {
    const { random, cluster } = this.#world;
    const server = this.#serverOf(cluster.host(client.nodeId));
    if (server === null) return client.done(false);
    this.#disturbance.attach(client);
    const ask = (commands: readonly Words[], then: (reply: RespValue) => void): void =>
      server.talk([commands], (replies) => {
        const reply = replies.at(-1) ?? null;
        this.#world.log(
          `${client.nodeId}: ${commands.join(" ").slice(-80)}: ${JSON.stringify(reply instanceof RespFailure ? reply.message : reply)}`,
        );
        if (!(reply instanceof RespFailure)) then(reply);
        client.done(!(reply instanceof RespFailure));
      });
    this[oneOf(random, this.#kinds)](ask);
  }

  editions(ask: Ask): void {
    const [world, edition] = [this.#world, String(++this.#count)];
    const keys = world.random.chance(0.5) ? EDITION : EDITION.toReversed();
    if (world.random.chance(0.4)) ask([["MSET", ...keys.flatMap((key) => [key, edition])]], () => undefined);
    else if (world.random.chance(0.2)) ask([["DEL", ...keys]], () => undefined);
    else {
      ask([["MGET", ...keys]], (values) => {
        world.count("editions");
        if (new Set(values as unknown[]).size > 1) world.report("editions", `MGET returns ${JSON.stringify(values)}`);
      });
    }
  }

  tokens(ask: Ask): void {
    const world = this.#world;
    const [token, existing] = [oneOf(world.random, TOKENS), [...this.#tokens]];
    const judge = (how: string, names: unknown): void => {
      const countOf = (one: string): number => (names as string[]).filter((name) => name.startsWith(one)).length;
      world.count(how);
      if (TOKENS.some((one) => countOf(one) > 1) || existing.some((one) => countOf(one) === 0))
        world.report(
          "lists",
          `${how} finds ${JSON.stringify(names)}, although ${existing.join(", ")} each have one name`,
        );
    };
    const how = oneOf(world.random, ["move", "move", "move", "KEYS", "KEYS", "script", "MULTI"] as const);
    if (how === "move") ask([["EVAL", MOVE, "2", `${token}:a`, `${token}:b`]], () => this.#tokens.add(token));
    else if (how === "KEYS") ask([["KEYS", "token:*"]], (names) => judge(how, names));
    else if (how === "script")
      ask([["EVAL", "return redis.call('KEYS', 'token:*')", "0"]], (names) => judge(how, names));
    else ask([["MULTI"], ["KEYS", "token:*"], ["INCR", "looks"], ["EXEC"]], (all) => judge(how, (all as unknown[])[0]));
  }

  rooms(ask: Ask): void {
    const room = `room:${Math.floor(this.#entries++ / TRIES_PER_ROOM)}:`;
    ask([["EVAL", ENTER, "0", room, String(this.#entries)]], (reply) => {
      if (reply === 1 && this.#enteredRooms.has(room))
        this.#world.report("lists", `two scripts have found ${room}* empty`);
      if (reply === 1) this.#enteredRooms.add(room);
      this.#world.count(reply === 1 ? "room entered" : "room taken");
    });
  }

  sessions(ask: Ask): void {
    const world = this.#world;
    const nowMs = world.clocks.earliestWallMs();
    if (this.#sessions.length === 0 || world.random.chance(0.4)) {
      const [key, endMs] = [`session:${++this.#count}`, Math.ceil(nowMs) + 100 + world.random.below(1500)];
      this.#sessions.push([key, endMs]);
      return ask([["SET", key, "in", "PXAT", String(endMs)]], () => undefined);
    }
    const [key, endMs] = oneOf(world.random, this.#sessions.slice(-12));
    const read = oneOf<Words>(world.random, [
      ["GET", key],
      ["MGET", key, "none"],
      ["GETEX", key, "PXAT", String(endMs)],
    ]);
    ask([read], (reply) => {
      if (nowMs <= endMs) return;
      world.count("expired sessions");
      if ([reply].flat().includes("in"))
        world.report("expiry", `${read.join(" ")} succeeds ${nowMs - endMs} ms after the end`);
    });
  }

  users(ask: Ask): void {
    const [name = `user${++this.#count}`, isNew] = [this.#users[0], this.#users.length === 0];
    if (isNew) return ask([["ACL", "SETUSER", name, "on", "nopass", "+@all"]], () => this.#users.push(name));
    this.#users.shift();
    ask([["ACL", "DELUSER", name]], () => {
      this.#world.count("users deleted");
      this.#deletedUsers.push(name);
    });
  }

  #tryDeleted(server: SimulatedServer, user: string): void {
    const judge = ([reply]: readonly RespValue[]): void => {
      this.#world.count("deleted user tried");
      if (reply === "in") this.#world.report("users", `${user} still works at ${server.nodeId}`);
    };
    if (this.#world.random.chance(0.1)) server.talk([[["ECHO", "in"]]], judge, user);
  }

  /** Each reply was judged when it came. */
  check(): void {}
}

type Ask = (commands: readonly Words[], then: (reply: RespValue) => void) => void;

const ALL_KINDS = [
  "editions",
  "editions",
  "tokens",
  "tokens",
  "tokens",
  "rooms",
  "rooms",
  "sessions",
  "sessions",
] as const;
const BUSY = {
  nodes: 3,
  changes: [],
  thinkMs: 5,
  faultyMs: 1000,
  faults: ["slow-disk", "clog"],
  faultEveryMs: 100,
} as const;
const CUT = { nodes: 3, changes: [], thinkMs: 100, faultyMs: 12_000, faultEveryMs: 500 } as const;

const MUTANTS: readonly NodesMutant[] = [
  {
    name: "keys-one-by-one",
    rule: "T1",
    plan: BUSY,
    apply: around(Transactions, "commit", (commit, [branches, ageMs, deadlineTick, done, terms]) => {
      const [first, ...others] = branches;
      if (first?.key.includes("edition") !== true) return commit(branches, ageMs, deadlineTick, done, terms);
      commit([first], ageMs, deadlineTick, () =>
        others.some(({ next }) => next !== "unchanged")
          ? commit(others, ageMs, deadlineTick, () => done({ status: "unknown", message: "" }))
          : done({ status: "unknown", message: "" }),
      );
    }),
  },
  {
    name: "lists-of-calls-unchecked",
    rule: "L11",
    plan: BUSY,
    apply: around(ListGuard, "check", function* (check, given) {
      yield* check(...given);
      return null;
    }),
  },
  {
    name: "keys-uncorrected",
    rule: "L11",
    plan: BUSY,
    apply: around(ListWatch, "corrections", function* (corrections, given) {
      yield* corrections(...given);
      return new Map();
    }),
  },
  {
    name: "doubtful-time-keeps-values",
    rule: "P25",
    scenario: sessionBesideWrongClock,
    apply: around(ClusterTime, "tell", (tell, [context]) => {
      tell(context);
      context.doubtMs = 0;
    }),
  },
  {
    name: "lease-never-ends",
    rule: "C53",
    scenario: userDeletedDuringPartition,
    apply: around(Lease, "isValid", () => true),
  },
  {
    name: "change-ignores-leases",
    rule: "C53",
    scenario: userDeletedDuringPartition,
    apply: around(SharedSetting, "outlastLeases", function* () {
      yield* [];
      return [];
    }),
  },
];

export const GUARANTEES: Profile = {
  name: "guarantees",
  plan: (random) =>
    oneOf(random, [
      BUSY,
      { nodes: 3, changes: [], thinkMs: 25, faultyMs: 2000, faultEveryMs: 200 },
      { nodes: 3, changes: [], thinkMs: 40, faultyMs: 4000, faultEveryMs: 400, faults: ALL_FAULTS },
      { ...CUT, faults: ["isolation", "partition", "pause", "kill", "wall-jump"] },
      { nodes: 6, groups: "separate", changes: [], thinkMs: 30, faultyMs: 1500 },
      { nodes: 3, changes: ["grow"], thinkMs: 100, faultyMs: 500 },
      { nodes: 3, changes: ["replace"], thinkMs: 100, faultyMs: 500 },
    ] as const),
  // A change of users can take seconds, which only a long run has.
  workload: (world) => new GuaranteeWorkload(world, world.plan.faultyMs >= 4000 ? [...ALL_KINDS, "users"] : ALL_KINDS),
  mustOccur: ["editions", "KEYS", "script", "MULTI", "room entered", "room taken", "expired sessions", "users deleted"],
  mutants: MUTANTS,
};
