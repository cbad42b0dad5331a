// A signal ends a read at once, and a transaction unless it may be committing.
import { getEventListeners } from "node:events";
import { expect } from "vitest";
import { type PlogDatabase, PlogError, type ReadOptions } from "../../../src/index.ts";
import { onNodeAndClient } from "./node-and-client.ts";

/** As the signal of a lock has it. */
const REASON = new PlogError("BUSY", "given up");

const READS: readonly ((db: PlogDatabase, options: ReadOptions) => Promise<unknown>)[] = [
  ...(["get", "getWithVersion", "has", "type", "version", "token", "expiresAt"] as const).flatMap((name) => [
    (db: PlogDatabase, options: ReadOptions) => db[name]("warm", options),
    (db: PlogDatabase, options: ReadOptions) => db.view({ encoding: "text" })[name]("warm", options),
  ]),
  (db, options) => db.getMany(["warm"], options),
  (db, options) => db.getMany(["warm"], { versions: true, ...options }),
  (db, options) => db.range({ prefix: "w", ...options }).toArray(),
  (db, options) => db.view({ encoding: "text" }).keys(options).toArray(),
  (db, options) => db.hash("h").get("field", options),
  (db, options) => db.list("l").slice(0, undefined, options),
  (db, options) => db.sortedSet("z").between(0, 1, { limit: 1, ...options }),
  (db, options) => db.stream("s").size(options),
  (db, options) => db.logs.read("log", { limit: 1, ...options }),
  (db, options) => db.logs.info("log", options),
  (db, options) => db.election("e").leader(options),
  (db, options) => db.transaction((tx) => tx.range({ prefix: "w", ...options }).toArray(), options),
  (db, options) => db.transaction((tx) => tx.get("warm"), options),
];

onNodeAndClient("a signal changes no result, and keeps no listener", async ({ db }) => {
  const { signal } = new AbortController();
  for (const read of READS) expect(await read(db, { signal })).toStrictEqual(await read(db, {}));
  expect(getEventListeners(signal, "abort")).toEqual([]);
  await expect(db.get("warm", { signal: 5 } as never)).rejects.toThrow("`signal` is an AbortSignal");
  await expect(db.get("warm", { signal, limit: 1 } as never)).rejects.toThrow(TypeError);
  await expect(db.set("warm", "w", { signal } as never)).rejects.toThrow(TypeError);
});

onNodeAndClient("reads reject with the reason at once, also in an outage", async ({ sim, db, cutAll }) => {
  const abort = new AbortController();
  cutAll();
  const results = Promise.allSettled(READS.map((read) => read(db, { signal: abort.signal })));
  await sim.sleep(100);
  const abortedMs = sim.now();
  abort.abort(REASON);
  const late = await Promise.allSettled(READS.map((read) => read(db, { signal: abort.signal })));
  for (const result of [...(await results), ...late]) expect((result as PromiseRejectedResult).reason).toBe(REASON);
  expect(sim.now()).toBe(abortedMs);
  sim.heal();
});

onNodeAndClient(
  "a transaction is applied exactly if it resolves, whenever it is aborted",
  async ({ sim, db, other }) => {
    const outcomes = new Set<string>();
    for (let delayMs = 0; delayMs < 200 && !outcomes.has("applied in run 2"); delayMs++) {
      const abort = new AbortController();
      const key = `key${delayMs}`;
      let runs = 0;
      const ended = db
        .transaction(
          async (tx) => {
            await tx.get("contested");
            if (++runs === 1) await other.increment("contested");
            else await sim.sleep(3);
            await tx.set(key, "v");
          },
          { signal: abort.signal },
        )
        .catch((error: unknown) => error);
      await sim.sleep(delayMs);
      abort.abort(REASON);
      const error = await ended;
      await sim.sleep(50);
      expect([error, await db.has(key)]).toEqual(error === undefined ? [undefined, true] : [REASON, false]);
      outcomes.add(`${error === undefined ? "applied" : "aborted"} in run ${runs}`);
    }
    expect([...outcomes]).toEqual(expect.arrayContaining(["aborted in run 1", "aborted in run 2", "applied in run 2"]));
  },
);

onNodeAndClient("an abort ends a transaction whose function hangs, and its later calls", async ({ sim, db }) => {
  const abort = new AbortController();
  const { promise: resumed, resolve: resume } = Promise.withResolvers<null>();
  let late: unknown;
  const ended = db.transaction(
    async (tx) => {
      await tx.set("first", "v");
      abort.abort(REASON);
      await resumed;
      late = await tx.set("second", "v").catch((error: unknown) => error);
    },
    { signal: abort.signal },
  );
  await expect(ended).rejects.toBe(REASON);
  await sim.sleep(10);
  resume(null);
  await sim.sleep(100);
  expect([late, await db.getMany(["first", "second"])]).toMatchObject([{ code: "INVALID" }, [null, null]]);
});

onNodeAndClient("a transaction commits although it has given up one of its reads", async ({ db }) => {
  await db.transaction(async (tx) => {
    const abort = new AbortController();
    await tx.set("result", "v");
    const read = tx.get("warm", { signal: abort.signal });
    abort.abort(REASON);
    await expect(read).rejects.toBe(REASON);
  });
  expect([String(await db.get("result")), await db.set("warm", "free")]).toEqual(["v", 2]);
});
