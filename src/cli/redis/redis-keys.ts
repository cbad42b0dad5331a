/** Reads keys of a Redis server with their deadlines, and says why one cannot be copied. */
import { DATABASES } from "../../base/key.js";
import type { KeyValue } from "../../codec/key-value.js";
import { type Connection, ConnectionPool } from "../connection.js";
import { type Reply, ReplyError } from "../reply-parser.js";
import { connectRedis, type RedisAddress } from "./address.js";

/** Longest key of a cluster. */
export const MAX_KEY_BYTES = 16 * 1024;
const SCAN_COUNT = "1000";

/** What the server has under a name. "left": the key cannot be copied, and is left out. */
export type Found =
  | { readonly kind: "value"; readonly item: KeyValue }
  | { readonly kind: "absent" }
  | { readonly kind: "left"; readonly why: string };

export class RedisKeys {
  readonly address: RedisAddress;
  readonly #maxValueBytes: number;
  readonly #pool = new ConnectionPool();
  /** By database. */
  readonly #connections: Connection[] = [];
  /** Before Redis 7 there is no PEXPIRETIME, so deadlines are exact to some milliseconds only. */
  #hasExactDeadlines = true;

  constructor(address: RedisAddress, maxValueBytes: number) {
    this.address = address;
    this.#maxValueBytes = maxValueBytes;
  }

  /** Largest difference between two reads of the same deadline, in ms. */
  get deadlineMs(): number {
    return this.#hasExactDeadlines ? 0 : 1000;
  }

  /** Returns a connection to the database. Each value of `use` gets a connection of its own. */
  connect(database: number, use = ""): Promise<Connection> {
    return this.#pool.get(`${database} ${use}`, async () => {
      const connection = await connectRedis(this.address);
      if (database !== 0) await connection.call("SELECT", String(database));
      return connection;
    });
  }

  #connected(database: number): Connection | null {
    const connection = this.#connections[database];
    return connection === undefined || connection.isLost ? null : connection;
  }

  /** Numbers of the databases with keys, and how many keys each has. */
  async databases(): Promise<ReadonlyMap<number, number>> {
    const connection = await this.connect(0);
    const text = String(await connection.call("INFO", "keyspace"));
    return new Map([...text.matchAll(/^db(\d+):keys=(\d+)/gm)].map(([, id, keys]) => [Number(id), Number(keys)]));
  }

  /** Offset of the replication stream: every change so far has a lower one. */
  async offset(): Promise<number> {
    const text = String(await (await this.connect(0)).call("INFO", "replication"));
    return Number(/^master_repl_offset:(\d+)/m.exec(text)?.[1] ?? 0);
  }

  /** All keys of a database. One that changes meanwhile can appear twice. */
  async *scan(database: number): AsyncGenerator<readonly string[]> {
    const connection = await this.connect(database, "scan");
    let cursor = "0";
    do {
      const reply = await connection.call("SCAN", cursor, "COUNT", SCAN_COUNT);
      const [next, keys] = Array.isArray(reply) ? (reply as readonly Reply[]) : [];
      if (!Buffer.isBuffer(next) || !Array.isArray(keys)) throw new Error("SCAN was answered in an unknown form");
      cursor = next.toString("latin1");
      yield (keys as readonly Reply[]).map((key) => (Buffer.isBuffer(key) ? key.toString("latin1") : ""));
    } while (cursor !== "0");
  }

  /** `isAsking`: the key's slot is on its way to this master of a Redis Cluster. Rejects with MOVED and ASK. */
  async find(database: number, key: string, isAsking = false): Promise<Found> {
    if (database >= DATABASES) return { kind: "left", why: `database above ${DATABASES - 1}` };
    if (key.length > MAX_KEY_BYTES) return { kind: "left", why: "key above 16 KiB" };
    const connection = this.#connected(database) ?? (await this.connect(database));
    this.#connections[database] = connection;
    const ask = (name: string): Promise<Reply> => {
      if (isAsking) connection.call("ASKING").catch(() => undefined); // the next call fails for the same reason
      return connection.call(name, key);
    };
    try {
      const [value, expiryMs] = await Promise.all([ask("GET"), this.#deadline(ask)]);
      if (!Buffer.isBuffer(value) || expiryMs === null) return { kind: "absent" };
      if (value.length > this.#maxValueBytes) return { kind: "left", why: "value above storage.maxValue" };
      return { kind: "value", item: { bucket: 0, database, key, version: 0, expiryMs, value } };
    } catch (error) {
      if (!(error instanceof ReplyError) || error.code !== "WRONGTYPE") throw error;
      return { kind: "left", why: String(await ask("TYPE")) };
    }
  }

  /** 0 = none. Null: the key is gone. */
  async #deadline(ask: (name: string) => Promise<Reply>): Promise<number | null> {
    if (this.#hasExactDeadlines) {
      try {
        const deadline = Number(await ask("PEXPIRETIME"));
        return deadline === -2 ? null : Math.max(0, deadline);
      } catch (error) {
        if (!(error instanceof ReplyError) || !/unknown command/i.test(error.message)) throw error;
        this.#hasExactDeadlines = false;
      }
    }
    const left = Number(await ask("PTTL"));
    return left === -2 ? null : left < 0 ? 0 : Date.now() + left;
  }

  close(): Promise<void> {
    return this.#pool.close();
  }
}
