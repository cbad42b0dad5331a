/** A load for each call of the library. Its name begins with that of the call. */
import type { NodeBatchOperation } from "../../src/api/calls/batch.ts";
import type { NodeTransaction } from "../../src/api/calls/transaction.ts";
import type { PlogDatabase } from "../../src/api/database.ts";
import type { Data, Load, Target } from "./load.ts";

type Call = (db: PlogDatabase, target: Target) => Promise<unknown>;

/** Contended callers may have to take turns for long. */
const PATIENT = { timeoutMs: 600_000 } as const;

const one = (call: Call): Load => ({ data: "strings", uses: "one", call });
const blind = (call: Call): Load => ({ ...one(call), isBlind: true });
const many = (call: Call, data: Data = "strings"): Load => ({ data, uses: "many", call });
const all = (data: Data, call: Call): Load => ({ data, uses: "all", call });
const element = (data: Data, call: Call): Load => ({ data, uses: "element", call });
const large = (load: Load): Load => ({ ...load, mostKeys: 4096 });
const consuming = (load: Load): Load => ({ ...load, consumes: true });

const putsOf = ({ keys, value }: Target): NodeBatchOperation[] => keys.map((key) => ({ type: "put", key, value }));

function inTransaction(run: (tx: NodeTransaction, target: Target) => Promise<unknown>): Call {
  return (db, target) =>
    db.transaction((tx) => {
      target.countRun();
      return run(tx, target);
    }, PATIENT);
}

async function deleteWithFence(db: PlogDatabase, { prefix }: Target): Promise<void> {
  const lock = await db.lock(`lock of ${prefix}`);
  await db.deletePrefix(prefix, { fence: lock.fence });
  await lock.release();
}

async function take(items: AsyncIterable<unknown>, count: number): Promise<void> {
  const iterator = items[Symbol.asyncIterator]();
  for (let taken = 0; taken < count; taken++) await iterator.next();
  await iterator.return?.();
}

const KEYS: Record<string, Load> = {
  get: one((db, { key }) => db.get(key)),
  getWithVersion: one((db, { key }) => db.getWithVersion(key)),
  has: one((db, { key }) => db.has(key)),
  type: one((db, { key }) => db.type(key)),
  version: one((db, { key }) => db.version(key)),
  token: one((db, { key }) => db.token(key)),
  expiresAt: one((db, { key }) => db.expiresAt(key)),
  set: blind((db, { key, value }) => db.set(key, value)),
  delete: consuming(blind((db, { key }) => db.delete(key))),
  compareAndSet: one(async (db, { key, value }) => db.compareAndSet(key, value, await db.version(key))),
  increment: { ...one((db, { key }) => db.increment(key)), data: "nothing" },
  append: one((db, { key }) => db.append(key, "+")),
  expire: one((db, { key }) => db.expire(key, { ttlMs: 1e9 })),
  waitForChange: one((db, { key }) => db.waitForChange(key, 0)),
  lock: { ...one(async (db, { key }) => (await db.lock(key)).release()), data: "nothing" },
  tryLock: { ...one(async (db, { key }) => (await db.tryLock(key))?.release()), data: "nothing" },
  election: { ...one(async (db, { key }) => (await db.election(key).campaign("me")).release()), data: "nothing" },
};

const SEVERAL_KEYS: Record<string, Load> = {
  getMany: large(many((db, { keys }) => db.getMany(keys))),
  batch: { ...many((db, target) => db.batch(putsOf(target))), isBlind: true, mostKeys: 4096 },
  "batch+counter": many((db, target) => db.batch([{ type: "increment", key: "total" }, ...putsOf(target)])),
  "batch+log": many((db, target) =>
    db.batch([{ type: "logs.append", key: "outbox", value: "sent" }, ...putsOf(target)]),
  ),
  "batch+hashes": many(
    (db, { keys }) => db.batch(keys.map((key) => ({ type: "hash.increment", key, field: "count" }))),
    "hashes",
  ),
  transaction: many(
    inTransaction(async (tx, { keys, value }) => {
      await tx.getMany(keys);
      await Promise.all(keys.map((key) => tx.set(key, value)));
    }),
  ),
  "transaction+batch": many(
    inTransaction(async (tx, target) => {
      await tx.get(target.key);
      await tx.batch([{ type: "logs.append", key: "outbox", value: "sent" }, ...putsOf(target)]);
    }),
  ),
  "transaction+steps": all(
    "strings",
    inTransaction(async (tx, { keys, value }) => {
      for (const key of keys) await tx.set(key, (await tx.get(key)) ?? value);
    }),
  ),
  "transaction+range": all(
    "strings",
    inTransaction(async (tx, { prefix, key, value }) => {
      await tx.range({ prefix }).toArray();
      await tx.set(key, value);
    }),
  ),
  "transaction+pages": consuming(
    all(
      "strings",
      inTransaction(async (tx, { prefix }) => {
        const next = () => tx.range({ prefix, limit: 4 }).toArray();
        for (let page = await next(); page.length > 0; page = await next())
          await Promise.all(page.map(({ key }) => tx.delete(key)));
      }),
    ),
  ),
  keys: { ...all("strings", (db, { prefix }) => db.keys({ prefix }).toArray()), isBlind: true },
  usage: { ...all("strings", (db, { prefix }) => db.usage({ prefix })), isBlind: true },
  range: large(all("strings", (db, { prefix }) => db.range({ prefix }).toArray())),
  view: all("strings", (db, { prefix }) => db.view({ prefix, encoding: "text" }).range().toArray()),
  watch: all("strings", (db, { prefix, keys }) => take(db.watch({ prefix, initial: true }), keys.length)),
  deletePrefix: {
    ...consuming(all("strings", (db, { prefix }) => db.deletePrefix(prefix))),
    isBlind: true,
    mostKeys: 4096,
  },
  "deletePrefix+fence": { ...consuming(all("strings", deleteWithFence)), isBlind: true },
  "deletePrefix+hashes": consuming(all("hashes", (db, { prefix }) => db.deletePrefix(prefix))),
};

const STRUCTURES: Record<string, Load> = {
  "hash.size": element("hash", (db, { key }) => db.hash(key).size()),
  "hash.get": element("hash", (db, { key, element }) => db.hash(key).get(element)),
  "hash.set": element("hash", (db, { key, element }) => db.hash(key).set(element, "new")),
  "hash.increment": element("hash", (db, { key }) => db.hash(key).increment("count")),
  "hash.delete": element("hash", (db, { key, element }) => db.hash(key).delete(element)),
  "hash.setMany": consuming(
    all("nothing", (db, { prefix, keys, value }) =>
      db.hash(prefix).setMany(keys.map((field) => [field, value] as const)),
    ),
  ),
  "hash.entries": all("hash", (db, { key }) => db.hash(key).entries()),
  "hash.scan": all("hash", (db, { key }) => db.hash(key).scan().toArray()),
  "list.size": element("list", (db, { key }) => db.list(key).size()),
  "list.push": element("list", (db, { key, value }) => db.list(key).push(value)),
  "list.unshift": element("list", (db, { key, value }) => db.list(key).unshift(value)),
  "list.pop": element("list", (db, { key }) => db.list(key).pop()),
  "list.shift": element("list", (db, { key }) => db.list(key).shift()),
  "list.trim": element("list", (db, { key }) => db.list(key).trim(1)),
  "list.slice": all("list", (db, { key }) => db.list(key).slice()),
  "memberSet.size": element("set", (db, { key }) => db.memberSet(key).size()),
  "memberSet.has": element("set", (db, { key, element }) => db.memberSet(key).has(element)),
  "memberSet.add": element("set", (db, { key, element }) => db.memberSet(key).add(`${element}+`)),
  "memberSet.delete": element("set", (db, { key, element }) => db.memberSet(key).delete(element)),
  "memberSet.members": all("set", (db, { key }) => db.memberSet(key).members()),
  "memberSet.scan": all("set", (db, { key }) => db.memberSet(key).scan().toArray()),
  "sortedSet.size": element("sortedSet", (db, { key }) => db.sortedSet(key).size()),
  "sortedSet.score": element("sortedSet", (db, { key, element }) => db.sortedSet(key).score(element)),
  "sortedSet.rank": element("sortedSet", (db, { key, element }) => db.sortedSet(key).rank(element)),
  "sortedSet.set": element("sortedSet", (db, { key, element }) => db.sortedSet(key).set(element, -1)),
  "sortedSet.increment": element("sortedSet", (db, { key, element }) => db.sortedSet(key).increment(element, 9)),
  "sortedSet.delete": element("sortedSet", (db, { key, element }) => db.sortedSet(key).delete(element)),
  "sortedSet.trim": element("sortedSet", (db, { key }) => db.sortedSet(key).trim(1)),
  "sortedSet.between": element("sortedSet", (db, { key }) => db.sortedSet(key).between(10, 20)),
  "sortedSet.slice": all("sortedSet", (db, { key }) => db.sortedSet(key).slice()),
  "sortedSet.deleteBetween": consuming(all("sortedSet", (db, { key }) => db.sortedSet(key).deleteBetween(1, Infinity))),
  "stream.size": element("stream", (db, { key }) => db.stream(key).size()),
  "stream.lastId": element("stream", (db, { key }) => db.stream(key).lastId()),
  "stream.add": element("stream", (db, { key, keys, value }) =>
    db.stream(key).add({ value }, { maxLength: keys.length }),
  ),
  "stream.read": element("stream", (db, { key }) => db.stream(key).read("0-0", { limit: 10 })),
  "stream.range": all("stream", (db, { key }) => db.stream(key).range()),
  "stream.trim": consuming(all("stream", (db, { key }) => db.stream(key).trim(1))),
  "stream.readGroup": element("stream", async (db, { key }) => {
    const stream = db.stream(key);
    await stream.createGroup("group", { after: "0-0" });
    const ids = (await stream.readGroup("group", "first", { limit: 2 })).map(({ id }) => id);
    await stream.pending("group");
    await stream.claim("group", "second", { idleMs: 0 });
    await stream.acknowledge("group", ids);
    await stream.delete(ids);
    await stream.deleteGroup("group");
  }),
  "logs.append": element("log", (db, { key, element, value }) => db.logs.append(key, value, { requestId: element })),
  "logs.trim": consuming(all("log", (db, { key }) => db.logs.trim(key, { maxLength: 1 }))),
  "logs.info": element("log", (db, { key }) => db.logs.info(key)),
  "logs.read": all("log", (db, { key, keys }) => db.logs.read(key, { limit: keys.length })),
  "logs.follow": all("log", (db, { key, keys }) => take(db.logs.follow(key), keys.length)),
  "logs.checkpoint": consuming(
    all("log", async (db, { key, keys, value }) => {
      await db.logs.checkpoint(key, keys.length, value);
      await db.logs.snapshot(key);
    }),
  ),
};

export const LIBRARY_LOADS: Readonly<Record<string, Load>> = { ...KEYS, ...SEVERAL_KEYS, ...STRUCTURES };
