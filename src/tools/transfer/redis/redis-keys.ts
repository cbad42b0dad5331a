/** Reads keys of a Redis server with their expiry times, and says why one cannot be copied. */
import { DATABASES } from "../../../base/key.ts";
import type { StringItem } from "../../../backup/restore/key-writer.ts";
import type { Word } from "../../common/command-writer.ts";
import { type Connection, ConnectionPool } from "../../common/connection.ts";
import { listOf, type Reply, ReplyError } from "../../common/reply-parser.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { connectRedis, nameOf, type RedisAddress } from "./address.ts";
import { expiryTimeOf, TOO_LARGE, whyNoPlace } from "./import-target.ts";
import { itemOfDump } from "./rdb-file.ts";
import { type SourceKey, sourceKeyOf } from "./source-key.ts";
import { type ServerState, stateOf } from "./server-state.ts";
import { isRedisKind, readWithCommands } from "./structure-replies.ts";

/** A key can get another type between two commands. */
const TRIES = 3;
const SCAN_COUNT = "1000";
/** A reply of PTTL that may be older than this is not used. */
const MOST_VAGUE_MS = 50;
/** Replies of TYPE for which DUMP is worth reading. The key can have changed since its GET. */
const COPIED_TYPES: ReadonlySet<string> = new Set(["hash", "list", "set", "zset", "stream", "string", "none"]);

/** What the server has under a name. left: a cluster cannot hold the key. refused: the user may not read it. */
export type Found =
  | { readonly kind: "value"; readonly item: SourceKey }
  | { readonly kind: "absent" }
  | { readonly kind: "left" | "refused"; readonly why: string };

export class RedisKeys {
  readonly address: RedisAddress;
  readonly #maxValueBytes: number;
  readonly #nowMs: () => number;
  readonly #pool = new ConnectionPool();
  /** By database. */
  readonly #connections: Connection[] = [];
  /** Before Redis 7 there is no PEXPIRETIME, so expiry times are exact to some milliseconds only. */
  #hasExactExpiries = true;
  #identity: string | null = null;

  /** `nowMs`: the time of the cluster, from which a time to live counts. */
  constructor(address: RedisAddress, maxValueBytes: number, nowMs: () => number) {
    this.#nowMs = nowMs;
    this.address = address;
    this.#maxValueBytes = maxValueBytes;
  }

  /** Largest difference between two reads of the same expiry time, in ms. */
  get deadlineMs(): number {
    return this.#hasExactExpiries ? 0 : 1000;
  }

  /** Returns a connection to the database. Each value of `use` gets a connection of its own. */
  connect(database: number, use = ""): Promise<Connection> {
    return this.#pool.get(`${database} ${use}`, async () => {
      const connection = await connectRedis(this.address);
      try {
        if (database !== 0) await connection.call("SELECT", String(database));
      } catch (error) {
        connection.close();
        throw error;
      }
      return connection;
    });
  }

  #connected(database: number): Connection | null {
    const connection = this.#connections[database];
    return connection === undefined || connection.isLost ? null : connection;
  }

  /** Numbers of the databases with keys, and how many keys each has. Database 0 is always listed: proxies report none. */
  async databases(): Promise<ReadonlyMap<number, number>> {
    const connection = await this.connect(0);
    const text = String(await connection.call("INFO", "keyspace"));
    const counts = new Map([[0, 0]]);
    for (const [, id, keys] of text.matchAll(/^db(\d+):keys=(\d+)/gm)) counts.set(Number(id), Number(keys));
    return counts;
  }

  async isEmpty(): Promise<boolean> {
    for (const database of (await this.databases()).keys())
      for await (const names of this.scan(database)) if (names.length > 0) return false;
    return true;
  }

  /** Throws a CommandError if the server has no current data, or can have replaced its data since the first call. */
  async state(): Promise<ServerState> {
    const state = await stateOf(await this.connect(0), this.address);
    this.#identity ??= state.identity;
    if (state.identity === this.#identity) return state;
    const text = `${nameOf(this.address)} has restarted or changed its master meanwhile, so keys can be missing`;
    throw new CommandError(EXIT.failed, `${text}: run this command again`);
  }

  /** All keys of a database. One that changes meanwhile can appear twice. */
  async *scan(database: number): AsyncGenerator<readonly string[]> {
    const connection = await this.connect(database, "scan");
    let cursor = "0";
    do {
      const reply = await connection.call("SCAN", cursor, "COUNT", SCAN_COUNT);
      const [next, keys] = listOf(reply);
      if (!Buffer.isBuffer(next) || !Array.isArray(keys)) throw new Error("SCAN was answered in an unknown form");
      cursor = next.toString("latin1");
      yield listOf(keys).map((key) => (Buffer.isBuffer(key) ? key.toString("latin1") : ""));
    } while (cursor !== "0");
  }

  /** `isAsking`: the key's slot is on its way to this master of a Redis Cluster. Rejects with MOVED and ASK. */
  async call(database: number, words: readonly Word[], isAsking: boolean): Promise<Reply> {
    const connection = this.#connected(database) ?? (await this.connect(database));
    this.#connections[database] = connection;
    if (isAsking) connection.call("ASKING").catch(() => undefined); // the next call fails for the same reason
    return await connection.call(...words);
  }

  /** Reads many keys at once. Null stands for anything but a string that can be copied: `find` says what it is. */
  async findStrings(database: number, keys: readonly string[]): Promise<readonly (StringItem | null)[]> {
    if (database >= DATABASES) return keys.map(() => null);
    const isExact = this.#hasExactExpiries;
    const commands: Word[][] = [];
    for (const key of keys) commands.push(["GET", key], [isExact ? "PEXPIRETIME" : "PTTL", key]);
    const connection = await this.connect(database);
    const sentMs = this.#nowMs();
    const replies = await connection.callAll(commands);
    const nowMs = this.#nowMs();
    const isVague = !isExact && nowMs - sentMs > MOST_VAGUE_MS;
    return keys.map((key, at) => {
      const value = replies[2 * at];
      const time = replies[2 * at + 1];
      const expiryMs = typeof time === "number" && (time < 0 || !isVague) ? expiryOf(time, isExact ? 0 : nowMs) : null;
      if (expiryMs === null || !Buffer.isBuffer(value) || value.length > this.#maxValueBytes) return null;
      const item = { database, key, expiryMs, kind: "string", value } as const;
      return whyNoPlace(item) === null ? item : null;
    });
  }

  /** Rejects like `call`. */
  async find(database: number, key: string, isAsking: boolean, tries = TRIES): Promise<Found> {
    const why = whyNoPlace({ database, key });
    if (why !== null) return { kind: "left", why };
    const ask = (name: string): Promise<Reply> => this.call(database, [name, key], isAsking);
    try {
      const [value, expiryMs] = await Promise.all([ask("GET"), this.#deadline(ask)]);
      if (!Buffer.isBuffer(value) || expiryMs === null) return { kind: "absent" };
      return this.#found({ database, key, kind: "string", expiryMs, value });
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      if (/^NOPERM .* to access /.test(error.message)) return { kind: "refused", why: "the user may not read the key" };
      if (error.code !== "WRONGTYPE") throw error;
      const type = String(await ask("TYPE"));
      if (!COPIED_TYPES.has(type)) return { kind: "left", why: type };
      const found = (await this.#dump(database, key, ask)) ?? (await this.#read(database, key, type, isAsking));
      return found.kind === "refused" && tries > 1 ? this.find(database, key, isAsking, tries - 1) : found;
    }
  }

  /** DUMP returns a whole structure as it was at one moment. Null: it is forbidden, or its encoding is unknown. */
  async #dump(database: number, key: string, ask: (name: string) => Promise<Reply>): Promise<Found | null> {
    try {
      const [dump, expiryMs] = await Promise.all([ask("DUMP"), this.#deadline(ask)]);
      if (!Buffer.isBuffer(dump) || expiryMs === null) return { kind: "absent" };
      const item = itemOfDump({ database, key, expiryMs }, dump);
      // TYPE has named a type that is copied. Other servers use the numbers of arrays and modules for such types.
      return item === null || "why" in item ? null : this.#found(item);
    } catch (error) {
      if (!(error instanceof ReplyError) || !["ERR", "NOPERM"].includes(error.code)) throw error;
      return null;
    }
  }

  async #read(database: number, key: string, type: string, isAsking: boolean): Promise<Found> {
    if (!isRedisKind(type)) return { kind: "refused", why: "the key keeps changing its type" };
    const call = (...words: readonly string[]): Promise<Reply> => this.call(database, words, isAsking);
    try {
      const [structure, expiryMs] = await Promise.all([
        readWithCommands(type, key, call),
        this.#deadline((name) => call(name, key)),
      ]);
      const isEmpty = !structure.exists && structure.bytes === 0;
      return expiryMs === null || isEmpty
        ? { kind: "absent" }
        : this.#found(sourceKeyOf({ database, key, expiryMs }, structure));
    } catch (error) {
      if (!(error instanceof ReplyError) || !["ERR", "NOPERM", "WRONGTYPE"].includes(error.code)) throw error;
      return { kind: "refused", why: `neither DUMP nor ordinary commands read it: ${error.message}` };
    }
  }

  #found(item: SourceKey): Found {
    const isTooLarge = item.kind === "string" && item.value.length > this.#maxValueBytes;
    return isTooLarge ? { kind: "left", why: TOO_LARGE } : { kind: "value", item };
  }

  /** 0 = none. Null: the key is gone. */
  async #deadline(ask: (name: string) => Promise<Reply>): Promise<number | null> {
    if (this.#hasExactExpiries) {
      try {
        return expiryOf(Number(await ask("PEXPIRETIME")), 0);
      } catch (error) {
        if (!(error instanceof ReplyError) || !/unknown command/i.test(error.message)) throw error;
        this.#hasExactExpiries = false;
      }
    }
    return expiryOf(Number(await ask("PTTL")), this.#nowMs());
  }

  close(): Promise<void> {
    return this.#pool.close();
  }
}

/** The expiry time in a reply of PEXPIRETIME or PTTL; 0 = none. Null: the key is gone. */
function expiryOf(reply: number, sinceMs: number): number | null {
  return reply === -2 ? null : reply < 0 ? 0 : expiryTimeOf(sinceMs + reply);
}
