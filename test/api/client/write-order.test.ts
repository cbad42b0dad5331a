// Writes on one key take effect in their order, whichever way each of them takes through a node.
import { expect, it } from "vitest";
import { Backlog } from "../../../src/api/node/backlog.ts";
import { type Route, WriteOrder } from "../../../src/api/node/write-order.ts";
import { type PlogDatabase, simulate } from "../../../src/api/simulation.ts";
import { rawKey } from "../../../src/base/key.ts";
import { SystemClock } from "../../../src/node/system-clock.ts";
import { Admission } from "../../../src/services/common/admission.ts";
import { Entrance } from "../../../src/services/monitoring/entrance.ts";

type Write = (db: PlogDatabase, key: string) => Promise<unknown>;

const WRITES: Readonly<Record<string, Write>> = {
  set: (db, key) => db.set(key, "1"),
  delete: (db, key) => db.delete(key),
  increment: (db, key) => db.increment(key),
  append: (db, key) => db.append(key, "2"),
  expire: (db, key) => db.expire(key, 4e12),
  "hash.set": (db, key) => db.hash(key).set("field", "value"),
  "list.push": (db, key) => db.list(key).push("element"),
  "logs.append": (db, key) => db.logs.append(key, "entry"),
};

async function stateOf(db: PlogDatabase, key: string): Promise<unknown[]> {
  const type = await db.type(key);
  return [type, await db.expiresAt(key), type === "string" ? Buffer.from((await db.get(key)) ?? "").toString() : null];
}

it.each(["node", "client"])("a %s gives each pair of writes the result of one after the other", async (kind) => {
  await simulate({ faults: [] }, async (sim) => {
    const db = kind === "node" ? (sim.nodes[0] as PlogDatabase) : await sim.connect();
    for (const [firstName, first] of Object.entries(WRITES)) {
      for (const [secondName, second] of Object.entries(WRITES)) {
        const name = `${firstName}, ${secondName}`;
        for (const write of [first, second]) await write(db, `apart ${name}`).catch(() => undefined);
        await Promise.allSettled([first, second].map((write) => write(db, name)));
        expect(await stateOf(db, name), name).toEqual(await stateOf(db, `apart ${name}`));
      }
    }
  });
});

it("lets no write pass one that waits for a transaction, and no read pass a write that waits for its order", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const db = sim.nodes[0] as PlogDatabase;
    const rivals = Array.from({ length: 8 }, () => db.transaction((tx) => tx.hash("k").increment("f")));
    await sim.sleep(5);
    await Promise.all([db.hash("k").set("mine", "1"), db.expire("k", 4e12), ...rivals]);
    expect(await db.expiresAt("k")).toBe(4e12);
    // The read begins together with the last write, so it may or may not see that one.
    const [, , , read] = await Promise.all([db.set("n", "1"), db.increment("n"), db.set("n", "3"), db.get("n")]);
    expect(Buffer.from(read ?? "").toString()).toMatch(/^[23]$/);
  });
});

it("lets a write end a wait on its key", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const db = sim.nodes[0] as PlogDatabase;
    const [taken] = await Promise.all([
      db.list("l").shift({ timeoutMs: 60_000 }),
      db.delete("l"),
      db.list("l").push("a"),
    ]);
    expect(Buffer.from(taken ?? "").toString()).toBe("a");
  });
});

it.each(["node", "client"])("a %s without a majority spends no time limit on each write that waits", async (kind) => {
  await simulate({ faults: [] }, async (sim) => {
    const db = kind === "node" ? (sim.nodes[0] as PlogDatabase) : await sim.connect();
    await db.set("other", "1");
    for (const node of [1, 2]) sim.kill(node);
    const calls = Array.from({ length: 20 }, () => [db.increment("k"), db.expire("k", 4e12), db.get("k")]).flat();
    const ends = await Promise.race([Promise.allSettled(calls), sim.sleep(15_000)]);
    expect(ends).toMatchObject(calls.map(() => ({ status: "rejected" })));
    await expect(calls.at(-2)).rejects.toMatchObject({ retryable: true, outcome: "not-applied" });
  });
});

/** Each write has a megabyte, and three of them can wait. */
function writesOnOneKey() {
  const clock = new SystemClock();
  const entrance = new Entrance(new Admission({ most: 1, requestMs: 1000, overloadMs: 0, clock }), clock, null);
  const [order, key] = [new WriteOrder(new Backlog(entrance, 1000, 3 << 20)), rawKey("k")];
  const call = { access: "write", keys: [key], bytes: 1e6 } as const;
  return (route: Route, run: () => Promise<unknown>) => order.run(key, call, route, run);
}

it("counts the writes that wait against the memory of the queue, and keeps the order beside a refused one", async () => {
  const write = writesOnOneKey();
  for (let round = 0; round < 2; round++) {
    const [first, begun] = [Promise.withResolvers<null>(), [] as number[]];
    const numbered = (at: number) => write(at % 2 === 0 ? "operation" : "call", () => Promise.resolve(begun.push(at)));
    const taken = [write("operation", () => first.promise), ...[1, 2, 3].map(numbered)];
    await expect(numbered(4)).rejects.toMatchObject({ code: "BUSY", outcome: "not-applied" });
    expect(begun).toEqual([]);
    first.resolve(null);
    await Promise.all(taken);
    expect(begun).toEqual([1, 2, 3]);
  }
});
