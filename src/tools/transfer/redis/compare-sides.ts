/**
 * Compares all keys of Redis servers with all keys of the cluster, in both directions. Both sides may change
 * meanwhile: keys that change or differ are noted, and compared again after all writers have stopped.
 */
import { DATABASES } from "../../../base/key.ts";
import type { KeyValue } from "../../../codec/key-value.ts";
import { readAllKeys } from "../backup/all-keys.ts";
import type { KeyClient } from "../backup/key-client.ts";
import { CLOCK_MS, compareKey, isExpired, isSameExpiry } from "../../../backup/restore/key-writer.ts";
import type { Nodes } from "../backup/nodes.ts";
import type { Difference, Differences } from "./differences.ts";
import { whyNoPlace } from "./import-target.ts";
import { keyOfName, nameOfKey } from "./key-name.ts";
import type { RedisServers } from "./redis-servers.ts";
import { itemOf } from "./source-key.ts";

/** Most noted keys. If more keys change while clients still write, the comparison in progress is abandoned. */
const MOST_NOTED = 100_000;
/** Up to this many noted keys are left for the comparison at the end. */
const FEW_NOTED = 1000;
/** Up to this many keys are all compared again at the end, which also finds changes that no server has reported. */
const FEW_KEYS = 10_000;
const KEYS_AT_ONCE = 500;

/**
 * idle: no comparison is valid, so changes are not noted. changing: both sides may change during the comparison. final:
 * all writers have stopped.
 */
type Mode = "idle" | "changing" | "final";

export class SideComparison {
  readonly #nodes: Nodes;
  readonly #client: KeyClient;
  readonly #servers: RedisServers;
  readonly #onProblem: (problem: string) => void;
  /** Keys to compare again, the longest-waiting first. A key gets a new number with each change. */
  readonly #noted = new Map<string, number>();
  #serial = 0;
  #mode: Mode = "idle";
  /** All keys are equal, except perhaps the noted ones. */
  isComplete = false;
  compared = 0;
  /** From 0 to 1. */
  share = 0;
  /** The result of `finish`. */
  readonly found: Differences;

  constructor(
    nodes: Nodes,
    client: KeyClient,
    servers: RedisServers,
    found: Differences,
    onProblem: (problem: string) => void,
  ) {
    this.found = found;
    this.#nodes = nodes;
    this.#client = client;
    this.#servers = servers;
    this.#onProblem = onProblem;
  }

  /** The key has changed, or differs at present. */
  note(database: number, key: string): void {
    if (this.#mode === "idle") return;
    const name = nameOfKey(database, key);
    this.#noted.delete(name);
    this.#noted.set(name, ++this.#serial);
    if (this.#noted.size > MOST_NOTED) this.abandon();
  }

  /** Too many keys have changed, or unknown ones: all must be compared again. */
  abandon(): void {
    if (this.#mode === "final") return;
    this.#mode = "idle";
    this.isComplete = false;
    this.#noted.clear();
  }

  /** Compares all keys while both sides may change. Ends early if `isOver`, or if too many keys change. */
  async compareAll(isOver: () => boolean): Promise<void> {
    this.#mode = "changing";
    await this.#compareAll(() => isOver() || this.#mode === "idle");
  }

  /** Compares noted keys again while both sides may change, if there are many. */
  async shrink(): Promise<void> {
    if (this.#noted.size <= FEW_NOTED) return;
    const oldest: [string, number][] = [];
    for (const entry of this.#noted) if (oldest.push(entry) === KEYS_AT_ONCE) break;
    const compared = oldest.map(async ([name, serial]) => {
      const isEqual = (await this.#differenceOf(name)) === null;
      if (isEqual && this.#noted.get(name) === serial) this.#noted.delete(name);
    });
    await Promise.all(compared);
  }

  /**
   * Call this after all writers have stopped. Compares the noted keys, or all keys if no full comparison is complete.
   */
  async finish(): Promise<void> {
    this.#mode = "final";
    if (!this.isComplete || this.compared <= FEW_KEYS) await this.#compareAll(() => false);
    await this.#countNoted();
  }

  async #compareAll(isOver: () => boolean): Promise<void> {
    this.#noted.clear();
    this.compared = 0;
    await readAllKeys(this.#nodes, {
      take: async (items) => {
        await Promise.all(items.map((item) => this.#compareItem(item)));
        this.compared += items.length;
        await this.#bound();
      },
      onShare: (share) => {
        this.share = share / 2;
      },
      onProblem: this.#onProblem,
      isOver,
    });
    const masters = await this.#servers.masters();
    for (const [at, { keys }] of masters.entries()) {
      for (const database of (await keys.databases()).keys()) {
        if (database >= DATABASES) continue;
        for await (const names of keys.scan(database)) {
          if (isOver()) return;
          await Promise.all(names.map((key) => this.#findMissing(database, key)));
          await this.#bound();
        }
      }
      this.share = (1 + (at + 1) / masters.length) / 2;
    }
    this.isComplete = !isOver();
  }

  /** Keeps memory bounded when very many keys differ. */
  async #bound(): Promise<void> {
    if (this.#mode === "final" && this.#noted.size > MOST_NOTED) await this.#countNoted();
  }

  async #countNoted(): Promise<void> {
    const names = [...this.#noted.keys()];
    this.#noted.clear();
    while (names.length > 0) {
      const counted = names.splice(-KEYS_AT_ONCE).map(async (name) => {
        const difference = await this.#differenceOf(name);
        if (difference !== null) this.found.add(difference, keyOfName(name));
      });
      await Promise.all(counted);
    }
  }

  async #compareItem(item: KeyValue): Promise<void> {
    if (item.kind !== "string") {
      if ((await this.#differenceOf(nameOfKey(item.database, item.key))) !== null) this.note(item.database, item.key);
      return;
    }
    const there = await this.#servers.find(item.database, item.key);
    const isEqual =
      there.kind === "value" &&
      there.item.kind === "string" &&
      isSameExpiry(there.item.expiryMs, item.expiryMs, this.#servers.deadlineMs) &&
      Buffer.compare(there.item.value, item.value) === 0;
    if (!isEqual) this.note(item.database, item.key);
  }

  async #findMissing(database: number, key: string): Promise<void> {
    if (whyNoPlace({ database, key }) !== null || (await this.#client.call(database, key, "EXISTS")) === 1) return;
    if ((await this.#servers.find(database, key)).kind === "value") this.note(database, key);
  }

  async #differenceOf(name: string): Promise<Difference | null> {
    const { database, key } = keyOfName(name);
    if (whyNoPlace({ database, key }) !== null) return null;
    const there = await this.#servers.find(database, key);
    if (there.kind === "value") {
      const comparison = await compareKey(this.#client, itemOf(there.item), this.#servers.deadlineMs);
      return comparison === "equal" ? null : comparison === "absent" ? "missing" : "different";
    }
    const expiryMs = Number(await this.#client.call(database, key, "PEXPIRETIME"));
    const isAbsent = expiryMs === -2 || (expiryMs > 0 && isExpired({ expiryMs }, this.#nodes.nowMs() + CLOCK_MS));
    return isAbsent ? null : "additional";
  }
}
