/** Clients append to keys of three databases, alone and in transactions, and flush two of them in all ways. */
import { runTask } from "../../../../src/base/task.ts";
import type { Host, NodeProcess } from "../../../../src/sim/nodes.ts";
import type { RespValue } from "../../../support/reply.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { oneOf } from "../../draw.ts";
import { Backups } from "../backups/backups.ts";
import { judgeBackup } from "../backups/history.ts";
import { SimulatedServer, type Words } from "../connections/server.ts";
import type { Client, Workload, World } from "../profile.ts";
import { type Append, type Change, type Flush, type History, judgeFlushes } from "./history.ts";

const WATCH_US = 5000;
const DEATH_US = 10;
const KEYS = Array.from({ length: 10 }, (_, at) => `k${at}`);
/** Only FLUSHALL empties the last one. */
export const DATABASES = [0, 1, 2] as const;
const FLUSHES = {
  FLUSHDB: [["FLUSHDB"]],
  ASYNC: [["FLUSHDB", "ASYNC"]],
  FLUSHALL: [["FLUSHALL"]],
  MULTI: [["MULTI"], ["FLUSHDB"], ["EXEC"]],
  script: [["EVAL", "return redis.call('FLUSHDB')", "0"]],
} as const;

export type Database = (typeof DATABASES)[number];

type OnReplies = (last: RespValue, all: RespValue[]) => void;

const newHistory = (): History => ({ appends: new Map(), flushes: [], reads: [] });

export class FlushWorkload implements Workload {
  readonly #world: World;
  readonly #servers = new WeakMap<NodeProcess, SimulatedServer>();
  readonly #histories = [newHistory(), newHistory(), newHistory()] as const;
  /** Flushes whose node has given up or died. The next decision of the register ends their chance. */
  readonly #abandoned = new Set<Flush>();
  readonly #backupChance: number;
  readonly #backups: Backups;
  #writes = 0;
  /** A transaction over this database and another one may have left its intents behind. */
  #cut: Database | null = null;

  /** `backupChance`: the share of operations that are backups. */
  constructor(world: World, backupChance = 0) {
    this.#world = world;
    this.#backupChance = backupChance;
    this.#backups = new Backups(world);
    this.#watch();
  }

  /** A node answers the others only when it has a server. */
  #watch(): void {
    const { hosts, time } = this.#world.cluster;
    for (const host of hosts) if (host.process?.opened && host.process.events.isOpen) this.#serverOf(host);
    time.after(WATCH_US, () => this.#watch());
  }

  #serverOf(host: Host): SimulatedServer {
    const { process } = host;
    if (!process?.opened) throw new Error("clients come only to open nodes");
    const server =
      this.#servers.get(process) ??
      new SimulatedServer(this.#world, host, process, process.opened, () => undefined, "usual");
    this.#servers.set(process, server);
    return server;
  }

  next(client: Client): void {
    const { random } = this.#world;
    const [database, draw] = [oneOf(random, DATABASES), random.below(100)];
    const junk = `junk${random.below(50)}`;
    const cut = this.#cut;
    if (draw === 8 || draw === 9) this.#raise(client);
    if (cut !== null && this.#world.cluster.host(client.nodeId).process?.opened?.node.isJoined === true) {
      this.#cut = null;
      this.flush(client, cut, "ASYNC");
    } else if (this.#backupChance > 0 && random.chance(this.#backupChance)) this.backUp(client);
    else if (draw < 8) this.flush(client, oneOf(random, [0, 1] as const));
    else if (draw < 50) this.append(client, database);
    else if (draw < 58)
      this.send(
        client,
        database,
        [
          ["SET", junk, "v"],
          ["DEL", junk],
        ],
        () => undefined,
      );
    else this.read(client, database, random.chance(0.5) ? KEYS : [oneOf(random, KEYS)]);
  }

  /** What a restore does first. It must remove no key, and its horizons have more than 32 bits (E10). */
  #raise({ nodeId }: Client): void {
    const world = this.#world;
    const { services } = this.#serverOf(world.cluster.host(nodeId));
    if (services === null || world.older !== undefined) return;
    runTask(services.clock, services.flush.raise(DATABASES, 2 ** 39), (isRaised) =>
      world.count("raise", Number(isRaised)),
    );
  }

  finish(client: Client): void {
    this.read(client, oneOf(this.#world.random, DATABASES));
  }

  /** Nodes of an earlier release have no simulated backups. */
  backUp(client: Client): void {
    const { cluster, older } = this.#world;
    if (older === undefined) this.#backups.take(client, this.#serverOf(cluster.host(client.nodeId)));
    else client.done(false);
  }

  flushesOf(database: Database): readonly Flush[] {
    return this.#histories[database].flushes;
  }

  /** `done` gets the last reply, and those to all commands. */
  send(client: Client, database: Database, commands: readonly Words[], done: OnReplies): void {
    const world = this.#world;
    const replies: RespValue[] = [];
    const line = this.#serverOf(world.cluster.host(client.nodeId)).connect((reply) => {
      const isFailed = reply instanceof RespFailure;
      // A node that starts can refuse SELECT.
      if (replies.push(reply) === 1 && !isFailed) return line.send(commands);
      if (replies.length > 1 && replies.length <= commands.length) return;
      line.close();
      world.log(
        `${client.nodeId}, database ${database}: ${commands.join(" ")}: ${isFailed ? reply.message : JSON.stringify(reply)}`,
      );
      if (isFailed && reply.message.startsWith("UNKNOWN")) world.count("unknown");
      done(reply, replies.slice(1));
      client.done(!isFailed);
    });
    line.send([["SELECT", String(database)]]);
  }

  #end(change: Change, reply: RespValue): void {
    if (reply instanceof RespFailure) change.isRefused = !reply.message.startsWith("UNKNOWN");
    else change.endUs = this.#world.nowUs();
  }

  #begin(): Change {
    return { startUs: this.#world.nowUs(), endUs: Infinity, isRefused: false };
  }

  /** A transaction over two databases can have its primary key in the one that is flushed. */
  append(client: Client, database: Database): void {
    const { random } = this.#world;
    const keys = [...new Set(Array.from({ length: oneOf(random, [1, 1, 2, 3]) }, () => oneOf(random, KEYS)))];
    const write: Append = { ...this.#begin(), number: ++this.#writes, keys };
    const databases = [...new Set([database, random.chance(0.3) ? oneOf(random, DATABASES) : database])];
    for (const one of databases) this.#histories[one].appends.set(write.number, write);
    const appends = keys.map((key) => ["APPEND", key, `${write.number} `]);
    const inAll = databases.flatMap((one) => [["SELECT", String(one)], ...appends]);
    this.send(client, database, inAll.length === 2 ? appends : [["MULTI"], ...inAll, ["EXEC"]], (reply) => {
      this.#end(write, reply);
      if (databases.length > 1 && !(reply instanceof RespFailure)) this.#mayDieAfterCommit(client, databases);
    });
  }

  /** Only a flush right after such a death meets intents, because a living node resolves its own first (E2). */
  #mayDieAfterCommit({ nodeId }: Client, databases: readonly Database[]): void {
    const world = this.#world;
    const areAllUp = world.cluster.hosts.every(({ process }) => process !== null);
    if (!world.plan.faults.includes("kill") || !areAllUp || !world.random.chance(0.3)) return;
    world.crash(nodeId);
    world.cluster.time.after(DEATH_US, () => {
      this.#cut = oneOf(
        world.random,
        databases.filter((one) => one < 2),
      );
    });
  }

  flush(client: Client, database: Database, given?: keyof typeof FLUSHES): void {
    const world = this.#world;
    const how =
      given ?? oneOf(world.random, ["FLUSHDB", "FLUSHDB", "ASYNC", "ASYNC", "FLUSHALL", "MULTI", "script"] as const);
    const usesRegister = how !== "MULTI" && how !== "script";
    const flush: Flush = { ...this.#begin(), isCall: !usesRegister };
    const earlier = [...this.#abandoned];
    for (const one of how === "FLUSHALL" ? DATABASES : [database]) this.#histories[one].flushes.push(flush);
    if (usesRegister) client.onLost(() => this.#abandoned.add(flush));
    this.send(client, database, FLUSHES[how], (reply) => {
      this.#end(flush, reply);
      world.count(reply instanceof RespFailure ? "failed flush" : how);
      if (!usesRegister) return;
      if (reply instanceof RespFailure) this.#abandoned.add(flush);
      else for (const one of earlier) if (this.#abandoned.delete(one)) one.closedUs = world.nowUs();
    });
  }

  read(client: Client, database: Database, keys: readonly string[] = KEYS): void {
    const startUs = this.#world.nowUs();
    this.send(client, database, [[keys.length === 1 ? "GET" : "MGET", ...keys]], (reply) => {
      if (reply instanceof RespFailure) return;
      const texts = [reply].flat() as (string | null)[];
      const values = new Map(keys.map((key, at) => [key, (texts[at] ?? "").split(" ").slice(0, -1).map(Number)]));
      this.#histories[database].reads.push({ startUs, endUs: this.#world.nowUs(), values });
    });
  }

  waitsFor(): string | null {
    const { cluster, older } = this.#world;
    const late = cluster.hosts.find(
      ({ process }) => older === undefined && DATABASES.some((one) => process?.opened?.node.flushes.isClearing(one)),
    );
    return late === undefined ? null : `${late.id} still has flushed keys`;
  }

  check(): void {
    for (const backup of this.#backups.taken) {
      const violation = judgeBackup(backup, this.#histories);
      if (violation !== null) this.#world.report("backups", violation);
    }
    for (const database of DATABASES) {
      const violation = judgeFlushes(this.#histories[database]);
      if (violation !== null) this.#world.report("flushes", `database ${database}: ${violation}`);
    }
  }
}
