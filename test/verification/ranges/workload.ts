/**
 * Transactions with ranges (L12), each with an invariant that any confirmed reply can break. A flush or the restore of a backup leads
 * to an earlier state, in which the invariants held too.
 */
import type { PlogClient } from "../../../src/api/client/client.ts";
import type { Random } from "../../../src/base/random.ts";
import type { NodeTransaction, PlogNode } from "../../../src/index.ts";
import { oneOf } from "../draw.ts";

export interface RangeWorld {
  readonly random: Random;
  readonly nodes: readonly PlogNode[];
  /** Rises with each flush and restore. Null: one of them may take effect at any time. */
  readonly era: number | null;
  report(checker: string, text: string): void;
  count(name: string): void;
}

const ROOMS = ["room/0/", "room/1/"];
const ITEMS = Array.from({ length: 6 }, (_, at) => `item/${at}`);
/** Keys that are no items, within the range of the items. */
const OTHERS = { list: "item/3-list", log: "item/3-log", brief: "item/3-brief" };
const KEPT_MESSAGES = 4;
const OPTIONS = { timeoutMs: 2000 };

const KINDS = ["rooms", "rooms", "toggle", "move", "move", "count", "count", "send", "others", "prefix"] as const;

const textOf = (bytes: Uint8Array | null | undefined): string => Buffer.from(bytes ?? []).toString();
const numberOf = (key: Uint8Array): number => Number.parseInt(textOf(key).slice("message/".length), 10);

export class RangeWorkload {
  readonly #world: RangeWorld;
  /** The highest message that was acknowledged in an era. */
  #sent = { era: 0, number: 0 };
  #names = 0;

  constructor(world: RangeWorld) {
    this.#world = world;
  }

  next(db: PlogClient): Promise<void> {
    return this[oneOf(this.#world.random, KINDS)](db);
  }

  async finish(db: PlogClient): Promise<void> {
    for (const kind of ["rooms", "rooms", "count", "send"] as const) await this[kind](db);
  }

  /** Write skew: a room has at most one guest, because each enters only an empty one. */
  async rooms(db: PlogClient): Promise<void> {
    const world = this.#world;
    const [prefix, name] = [oneOf(world.random, ROOMS), String(++this.#names)];
    const values = world.random.chance(0.5);
    const guests = await db.transaction(async (tx) => {
      const found = await tx.range({ prefix, values, limit: 2 }).toArray();
      await (found[0] === undefined ? tx.set(prefix + name, "in") : tx.delete(found[0].key));
      return found.map(({ key }) => textOf(key));
    }, OPTIONS);
    world.count(guests.length === 0 ? "room entered" : "room left");
    if (guests.length > 1) world.report("ranges", `${guests.join(" and ")} have both found their room empty`);
  }

  /** The key "items" has the number of items. */
  async toggle(db: PlogClient): Promise<void> {
    const key = oneOf(this.#world.random, ITEMS);
    await db.transaction(async (tx) => {
      const wasThere = await tx.delete(key);
      await Promise.all([wasThere || tx.set(key, "item"), tx.increment("items", wasThere ? -1 : 1)]);
    }, OPTIONS);
  }

  /** It leaves the counter alone, so only a range can notice it. */
  async move(db: PlogClient): Promise<void> {
    const [from, to] = [oneOf(this.#world.random, ITEMS), oneOf(this.#world.random, ITEMS)];
    await db.transaction(async (tx) => {
      const [source, target] = await tx.getMany([from, to]);
      if (source !== null && target === null) await Promise.all([tx.delete(from), tx.set(to, "item")]);
    }, OPTIONS);
  }

  /** Phantoms: the pages of the items and their counter agree. */
  async count(db: PlogClient): Promise<void> {
    const world = this.#world;
    const { random } = world;
    const options = { values: random.chance(0.5), reverse: random.chance(0.5), limit: oneOf(random, [2, Infinity]) };
    const writes = random.chance(0.5);
    const { names, counter } = await db.transaction(async (tx) => {
      const [names, counter] = await Promise.all([itemsIn(tx, options), tx.get("items")]);
      if (writes) await tx.set(`seen/${this.#names % 3}`, names.join());
      return { names, counter: Number(textOf(counter)) };
    }, OPTIONS);
    world.count(writes ? "counted and written" : "counted");
    if (names.length !== counter)
      world.report("ranges", `the items are [${names.join()}], and their counter ${counter}`);
  }

  /** Each message gets the next number, and the oldest ones are trimmed. */
  async send(db: PlogClient): Promise<void> {
    const world = this.#world;
    const { era } = world;
    const least = era !== null && era === this.#sent.era ? this.#sent.number : 0;
    const name = ++this.#names;
    const numbers = await db.transaction(async (tx) => {
      const [last] = await tx.range({ prefix: "message/", reverse: true, limit: 1 }).toArray();
      const next = last === undefined ? 1 : numberOf(last.key) + 1;
      await tx.set(`message/${String(next).padStart(6, "0")} ${name}`, "text");
      const all = await tx.range({ prefix: "message/", values: false }).toArray();
      for (const { key } of all.slice(0, -KEPT_MESSAGES)) await tx.delete(key);
      return all.map(({ key }) => numberOf(key));
    }, OPTIONS);
    const number = numbers.at(-1) ?? 0;
    world.count("message");
    if (numbers.some((one, at) => one !== number - numbers.length + 1 + at))
      world.report("ranges", `the messages have the numbers ${numbers.join()}`);
    if (era === null || era !== world.era) return;
    if (number <= least) world.report("ranges", `a message gets the number ${number} after ${least}`);
    if (era !== this.#sent.era || number > this.#sent.number) this.#sent = { era, number };
  }

  /** Structures that are trimmed, and values that expire. */
  async others(db: PlogClient): Promise<void> {
    const { random } = this.#world;
    const kind = random.below(3);
    if (kind === 0) await db.set(OTHERS.brief, "brief", { ttlMs: 1 + random.below(1500) });
    else if (kind === 1) {
      await db.batch([
        { type: "list.push", key: OTHERS.list, value: "element" },
        { type: "list.trim", key: OTHERS.list, start: random.below(3) },
      ]);
    } else await db.logs.append(OTHERS.log, "entry");
    this.#world.count(kind === 1 ? "trim" : "other key");
  }

  /** `deletePrefix` removes all keys with its fence, and none with an older one (L13). */
  async prefix(db: PlogClient): Promise<void> {
    const world = this.#world;
    const [prefix, era] = [`tenant/${++this.#names}/`, world.era];
    const lock = await db.tryLock(`lock/${prefix}`, { ttlMs: 60_000 });
    if (lock === null) return;
    try {
      await db.batch(["a", "b", "c"].map((name) => ({ type: "put", key: prefix + name, value: "" })));
      const isLate = world.random.chance(0.5) && (await lock.release());
      const deleted = await db.deletePrefix(prefix, { fence: lock.fence });
      const left = (await db.transaction((tx) => tx.range({ prefix }).toArray(), OPTIONS)).length;
      if (era === null || era !== world.era) return;
      world.count(isLate ? "prefix fenced" : "prefix deleted");
      if (isLate ? deleted !== null || left !== 3 : deleted !== null && (deleted !== 3 || left !== 0))
        world.report(
          "prefixes",
          `deletePrefix with ${isLate ? "an old" : "its"} fence gives ${deleted}, and leaves ${left}`,
        );
    } finally {
      await lock.release();
    }
  }
}

async function itemsIn(
  tx: NodeTransaction,
  options: { readonly values: boolean; readonly reverse: boolean; readonly limit: number },
): Promise<string[]> {
  const names: string[] = [];
  let cursor: string | null = null;
  do {
    const page: ReturnType<NodeTransaction["range"]> = tx.range({ ...options, prefix: "item/", cursor });
    for await (const { key } of page) names.push(textOf(key));
    cursor = page.cursor;
  } while (cursor !== null);
  return names.filter((name) => ITEMS.includes(name));
}
