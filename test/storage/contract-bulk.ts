/** The store contract on work with many keys (D29 to D32). */
import { describe, expect, it } from "vitest";
import { databaseKey, type Key, userKey } from "../../src/base/key.ts";
import { CLASS_DELETED, CLASS_LIVE, CLASS_NOTHING, isUndecided } from "../../src/codec/record.ts";
import { SLOTS, slotOfName } from "../../src/base/hash-slot.ts";
import { type BulkValues, isLoading, nextSelected } from "../../src/storage/bulk.ts";
import { ChosenRanges } from "../../src/storage/chosen-ranges.ts";
import { DiskOrder } from "../../src/storage/disk-order.ts";
import { readRecords } from "../../src/storage/read-records.ts";
import type { Store } from "../../src/storage/store.ts";
import { until } from "../support/processes.mjs";
import { bytes, closed, header, load, put, type Scene, type Session } from "./contract-tools.ts";

const VALUE_BYTES = 5000;
const keyAt = (at: number): Key => userKey(`k${at}`);
const KEYS = Array.from({ length: 40 }, (_, at) => keyAt(at));
const VALUES = KEYS.map((_, at) => bytes(VALUE_BYTES, at));
const [UNDECIDED, CHOSEN] = [4, 5].map((flags) => header(0).fill(flags, 1, 2)) as [Uint8Array, Uint8Array];

const inHex = (values: BulkValues) => values.map((value) => value && Buffer.from(value).toString("hex"));

function readAll(store: Store, maxBytes = Infinity): Promise<BulkValues> {
  const names = KEYS.map((key) => ({ key, position: 1 }));
  return new Promise((resolve) => readRecords(store, names, maxBytes, resolve));
}

export function bulkContract(scene: () => Scene): void {
  async function filled(): Promise<Session> {
    const session = await scene().start();
    for (const [at, value] of VALUES.entries()) session.store.put(keyAt(at), 1, 0, UNDECIDED, value);
    expect(await session.sink.ended(session.store.submit())).toBe("ok");
    return session;
  }

  describe("work with many keys", () => {
    it("visits each key once in the order of the disk, also if keys are written meanwhile", async () => {
      const session = await filled();
      const seen: Key[] = [];
      for (const order = new DiskOrder(session.store); !order.done;) {
        order.step(7, (key) => seen.push(key));
        for (const at of [0, 38]) await put(session, keyAt(at), 2 + seen.length, 2 + seen.length, bytes(10, 1));
      }
      expect(seen).toEqual(KEYS);
    });

    it("leaves out the keys whose newest record lies before an LSN", async () => {
      const session = await filled();
      const { store } = session;
      for (const at of [9, 3]) await put(session, keyAt(at), 2, 2, bytes(10, 1));
      const seen: Key[] = [];
      const order = new DiskOrder(store, store.beginIteration(), { leastLsn: load(store, keyAt(9)).slot[0].lsn });
      while (!order.done) order.step(7, (key) => seen.push(key));
      expect(seen).toEqual([keyAt(9), keyAt(3)]);
    });

    it("selects the keys of some slots, and finds each by its handle", async () => {
      const { store } = await filled();
      const wanted = [keyAt(3), keyAt(17)];
      const slots = new Uint8Array(SLOTS);
      for (const key of wanted) slots[slotOfName(key)] = 1;
      expect(new Set(nextSelected(store, store.beginIteration(), 7, { slots: slots.buffer }))).toEqual(new Set(wanted));
      const seen: Key[] = [];
      store.bulk.visitHandles(
        wanted.map((key) => store.bulk.handleOf(key)),
        (key) => seen.push(key),
      );
      expect(seen).toEqual(wanted);
    });

    it("selects the keys without a value in some databases, also after a new header and after a restart", async () => {
      const session = await filled();
      const write = (database: number, name: string, headerClass: number): Key => {
        session.store.put(databaseKey(database, name), 1, 0, header(0).fill(headerClass, 0, 1), bytes(10, 1));
        return databaseKey(database, name);
      };
      const select = (store: Store, valuelessIn: number): Set<Key> => {
        const keys: Key[] = [];
        for (const cursor = store.beginIteration(); !cursor.done;)
          keys.push(...nextSelected(store, cursor, 7, { valuelessIn }));
        return new Set(keys);
      };
      const dead = [write(3, "a", CLASS_DELETED), write(3, "b", CLASS_NOTHING), write(15, "a", CLASS_DELETED)];
      const live = write(3, "live", CLASS_LIVE);
      write(4, "other", CLASS_DELETED);
      await session.sink.ended(session.store.submit());
      const wanted = (1 << 3) | (1 << 15);
      expect([select(session.store, wanted), select(session.store, wanted)]).toEqual([new Set(dead), new Set(dead)]);
      expect(select(session.store, 1)).toEqual(new Set(KEYS));
      const restarted = await scene().restart(session);
      expect(select(restarted.store, wanted)).toEqual(new Set(dead));
      restarted.store.updateHeader(live, 1, 0, header(0).fill(CLASS_DELETED, 0, 1));
      await restarted.sink.ended(restarted.store.submit());
      expect(select(restarted.store, wanted)).toEqual(new Set([...dead, live]));
    });

    it("knows a bound on all positions, also after a restart", async () => {
      const session = await filled();
      await put(session, keyAt(5), 76, 76, bytes(10, 1));
      await put(session, keyAt(5), 77, 76, bytes(10, 1));
      expect(session.store.stats().highestPosition).toBe(77);
      expect((await scene().restart(session)).store.stats().highestPosition).toBe(77);
    });

    it("reads as many values as fit, and caches none", async () => {
      const { store } = await scene().restart(await filled());
      expect(inHex(await readAll(store))).toEqual(inHex(VALUES));
      expect(await readAll(store, 3 * VALUE_BYTES)).toHaveLength(3);
      expect(await readAll(store, 1)).toHaveLength(1);
      expect(store.stats().cache.uncachedKeys).toBe(KEYS.length);
    });

    it("answers a read that is under way when the store closes", async () => {
      const { store } = await scene().restart(await filled());
      const [values] = await Promise.all([readAll(store), closed(store)]);
      expect(values).toHaveLength(KEYS.length);
    });

    it("loads all values but a damaged one", async () => {
      const session = await filled();
      await put(session, userKey("later"), 1, 0, bytes(10, 1));
      await closed(session.store);
      scene().place.corrupt(keyAt(20), 1, bytes(VALUE_BYTES, 20));
      const { store } = await scene().start();
      store.bulk.loadCache();
      await until("the load ends", () => !isLoading(store.stats()));
      const cached = KEYS.map((key) => load(store, key).slot[0].value);
      // The neighbours share blocks with it.
      expect(inHex(cached.toSpliced(19, 3))).toEqual(inHex(VALUES.toSpliced(19, 3)));
      expect([cached[20], (await readAll(store))[20], load(store, keyAt(20)).corrupt]).toEqual([null, null, true]);
    });

    it("flags exactly those records again that were flagged as chosen before a restart", async () => {
      const session = await filled();
      const undecided = [keyAt(0), keyAt(17), keyAt(39)];
      for (const key of KEYS) if (!undecided.includes(key)) session.store.updateHeader(key, 1, 0, CHOSEN);
      await session.sink.ended(session.store.submit());
      const ranges = new ChosenRanges(session.store.watermark());
      for (const cursor = session.store.beginIteration(); !cursor.done;)
        ranges.exclude(session.store.bulk.listUndecided(cursor, 9));
      session.store.put(keyAt(5), 2, 2, UNDECIDED, bytes(10, 1));
      await session.sink.ended(session.store.submit());
      const { store } = await scene().restart(session);
      for (const cursor = store.beginIteration(); !cursor.done;) store.bulk.markChosen(cursor, 9, ranges.bounds);
      expect(KEYS.filter((key) => isUndecided(load(store, key).slot[0].header))).toEqual([0, 5, 17, 39].map(keyAt));
    });
  });
}
