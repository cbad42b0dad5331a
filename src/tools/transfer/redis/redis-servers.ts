/**
 * The servers of an import or export: a single one, or all masters of a Redis Cluster. A key is used where it is at
 * present, also while its slot moves from one master to another.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { slotOfName } from "../../../base/hash-slot.ts";
import { userKey } from "../../../base/key.ts";
import type { Word } from "../../common/command-writer.ts";
import { listOf, type Reply, ReplyError } from "../../common/reply-parser.ts";
import { nameOf, type RedisAddress } from "./address.ts";
import { type Found, RedisKeys } from "./redis-keys.ts";

/** Most attempts to read one key. Redirections and refusals end when the key's slot has a master again. */
const MOST_REDIRECTIONS = 100;
/** After this many attempts, each further attempt follows a pause, because the masters do not agree yet. */
const QUICK_REDIRECTIONS = 4;
const RETRY_MS = 100;
const TRANSIENT: ReadonlySet<string> = new Set(["CLUSTERDOWN", "TRYAGAIN", "LOADING"]);

export interface Master {
  /** Stays the same when the master gets other slots. */
  readonly id: string;
  readonly keys: RedisKeys;
}

export class RedisServers {
  readonly #first: RedisKeys;
  readonly #maxValueBytes: number;
  readonly #nowMs: () => number;
  readonly #byName = new Map<string, RedisKeys>();
  /** The master that had the slot last. */
  readonly #bySlot = new Map<number, RedisKeys>();
  isCluster = false;

  /** `nowMs`: the time of the cluster. */
  constructor(first: RedisAddress, maxValueBytes: number, nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#maxValueBytes = maxValueBytes;
    this.#first = this.#at(first);
  }

  /**
   * The single server, or all present masters. Masters without slots are included, because they can get slots later.
   */
  async masters(): Promise<readonly Master[]> {
    const connection = await this.#first.connect(0);
    if (!this.isCluster) {
      const text = String(await connection.call("INFO", "cluster"));
      this.isCluster = /^cluster_enabled:1/m.test(text);
      if (!this.isCluster) return [{ id: "", keys: this.#first }];
    }
    const [slots, nodes] = await Promise.all([
      connection.call("CLUSTER", "SLOTS"),
      connection.call("CLUSTER", "NODES"),
    ]);
    const addresses = new Map([...this.#withoutSlots(String(nodes)), ...this.#withSlots(slots)]);
    return [...addresses].map(([id, address]) => ({ id, keys: this.#at(address) }));
  }

  /** The slots that each master says it has. Null: some are moving at present. */
  async slots(): Promise<string | null> {
    const all: string[] = [];
    for (const { id, keys } of await this.masters()) {
      const text = this.isCluster ? String(await (await keys.connect(0)).call("CLUSTER", "NODES")) : "";
      const own = text.split("\n").find((line) => line.includes("myself")) ?? "";
      if (own.includes("[")) return null;
      all.push(`${id} ${own.split(" ").slice(8).join(" ")}`);
    }
    return all.toSorted().join("\n");
  }

  find(database: number, key: string): Promise<Found> {
    return this.#atMaster(key, (master, isAsking) => master.find(database, key, isAsking));
  }

  /** The master that had the key's slot last. It may redirect. */
  likelyMaster(key: string): RedisKeys {
    return (this.isCluster ? this.#bySlot.get(slotOfName(userKey(key))) : undefined) ?? this.#first;
  }

  /** Sends a command on one key. */
  call(database: number, key: string, words: readonly Word[]): Promise<Reply> {
    return this.#atMaster(key, (master, isAsking) => master.call(database, words, isAsking));
  }

  async #atMaster<T>(key: string, run: (master: RedisKeys, isAsking: boolean) => Promise<T>): Promise<T> {
    let at = this.likelyMaster(key);
    let isAsking = false;
    for (let count = 1; ; count++) {
      try {
        return await run(at, isAsking);
      } catch (error) {
        if (!this.isCluster || !(error instanceof ReplyError) || count === MOST_REDIRECTIONS) throw error;
        const [code, , to = ""] = error.message.split(" ");
        isAsking = code === "ASK";
        if (isAsking || code === "MOVED") at = this.#redirected(at, to);
        else if (!TRANSIENT.has(error.code)) throw error;
        if (code === "MOVED") this.#bySlot.set(slotOfName(userKey(key)), at);
        if (count > QUICK_REDIRECTIONS) await sleep(RETRY_MS);
      }
    }
  }

  /** Largest difference between two reads of the same expiry time, in ms. */
  get deadlineMs(): number {
    return Math.max(...[...this.#byName.values()].map(({ deadlineMs }) => deadlineMs));
  }

  async close(): Promise<void> {
    for (const keys of this.#byName.values()) await keys.close();
  }

  #at(address: RedisAddress): RedisKeys {
    const name = nameOf(address);
    return this.#byName.getOrInsertComputed(name, () => new RedisKeys(address, this.#maxValueBytes, this.#nowMs));
  }

  /** `to`: host:port. A node that does not know its own address reports an empty host. */
  #redirected({ address }: RedisKeys, to: string): RedisKeys {
    const colon = to.lastIndexOf(":");
    const host = to.slice(0, colon).replaceAll(/^\[|\]$/g, "");
    return this.#at({ ...address, host: host === "" ? address.host : host, port: Number(to.slice(colon + 1)) });
  }

  #withSlots(reply: Reply): [id: string, address: RedisAddress][] {
    return listOf(reply).map((range) => {
      const [host, port, id] = listOf(listOf(range)[2]);
      if (typeof port !== "number" || !Buffer.isBuffer(id))
        throw new Error("CLUSTER SLOTS was answered in an unknown form");
      const { address } = this.#redirected(
        this.#first,
        `${Buffer.isBuffer(host) ? host.toString("latin1") : ""}:${port}`,
      );
      return [id.toString("latin1"), address];
    });
  }

  #withoutSlots(nodes: string): [id: string, address: RedisAddress][] {
    const masters: [string, RedisAddress][] = [];
    for (const line of nodes.split("\n")) {
      const [id = "", place = "", flags = ""] = line.split(" ");
      const all = flags.split(",");
      if (!all.includes("master") || all.some((flag) => ["fail", "handshake", "noaddr"].includes(flag))) continue;
      masters.push([id, this.#redirected(this.#first, place.replace(/@.*/, "")).address]);
    }
    return masters;
  }
}
