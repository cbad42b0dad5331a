// Writes on one key take effect in their order, whichever way each of them takes through a node.
import { expect, it } from "vitest";
import { type PlogDatabase, simulate } from "../../../src/api/simulation.ts";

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
    const [, , read] = await Promise.all([db.set("n", "1"), db.increment("n"), db.get("n")]);
    expect(Buffer.from(read ?? "").toString()).toBe("2");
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
