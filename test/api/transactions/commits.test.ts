// What a transaction defers to its commit, how it waits, and how its repetition ends.
import { expect, expectTypeOf, it, onTestFinished, vi } from "vitest";
import { type NodeTransaction, simulate } from "../../../src/api/simulation.ts";
import { Connection } from "../../../src/api/client/connection.ts";
import { onNodeAndClient } from "../library/node-and-client.ts";
import { withSixNodes } from "../library/six-nodes.ts";

const COUNT = { type: "increment", key: "count" } as const;
const INVALID = { code: "INVALID", outcome: "not-applied" };

onNodeAndClient("applies its batch last, and does not conflict on unconditional writes", async ({ db, other }) => {
  let runs = 0;
  await db.transaction(async (tx) => {
    runs++;
    await tx.get("warm");
    await tx.batch([COUNT]);
    await tx.set("count", "10");
    await other.set("count", "5");
  });
  expect([runs, String(await db.get("count"))]).toEqual([1, "11"]);
});

onNodeAndClient("shows a set to later calls, and refuses to read a key of its batch", async ({ db }) => {
  await db.transaction(async (tx) => {
    await tx.set("a", "1", { ttlMs: 60_000 });
    await tx.set("a", "2", { expiresAtMs: "keep" });
    expect(await tx.increment("a")).toBe(3n);
    await tx.batch([COUNT]);
    await expect(tx.get("count")).rejects.toMatchObject(INVALID);
    await expect(tx.range({ prefix: "c" }).toArray()).rejects.toMatchObject(INVALID);
    await expect(tx.batch([COUNT, { type: "nothing" } as never])).rejects.toThrow(TypeError);
  });
  expect([(await db.getMany(["a", "count"])).join(), await db.expiresAt("a")]).toEqual(["3,1", expect.any(Number)]);
});

onNodeAndClient("refuses a check of a key that it has written, because that would miss the write", async ({ db }) => {
  const free = { type: "check", key: "name", exists: false } as const;
  const claim = (tx: NodeTransaction) => tx.batch([free, { type: "put", key: "name", value: "ann" }]);
  for (const write of [claim, (tx: NodeTransaction) => tx.set("name", "bob")])
    await expect(db.transaction((tx) => write(tx).then(() => claim(tx)))).rejects.toMatchObject(INVALID);
  await db.transaction(async (tx) => {
    await tx.get("name");
    await tx.batch([free]);
    await tx.set("name", "eve");
  });
  expect(String(await db.get("name"))).toBe("eve");
});

onNodeAndClient("judges `expectedIndex` only where it counts the earlier appends of the run", async ({ db }) => {
  const appendAt = (expectedIndex: number) => [{ type: "logs.append", key: "log", value: "b", expectedIndex }] as const;
  const mixed = db.transaction(async (tx) => tx.batch(appendAt((await tx.logs.append("log", "a")) + 1)));
  await expect(mixed).rejects.toMatchObject({ ...INVALID, message: expect.stringContaining("tx.logs.append") });
  await db.transaction(async (tx) => {
    await tx.batch(appendAt(1));
    await tx.batch(appendAt(2));
  });
  expect(await db.logs.append("log", "c")).toBe(3);
});

onNodeAndClient("names the condition or the operation that fails, and writes nothing", async ({ db }) => {
  const operations = [
    COUNT,
    { type: "check", key: "warm", exists: true },
    { type: "check", key: "no", exists: true },
  ] as const;
  const failed = { code: "CHECK_FAILED", outcome: "not-applied", operation: "check", key: "no" };
  expect(await db.batch(operations)).toBe(false);
  await expect(db.batch(operations, { orThrow: true })).rejects.toMatchObject(failed);
  await expect(db.transaction((tx) => tx.batch(operations))).rejects.toMatchObject(failed);
  const wrong = db.transaction((tx) => tx.batch([COUNT, { type: "increment", key: "warm" }]));
  await expect(wrong).rejects.toMatchObject({ code: "NOT_INTEGER", key: "warm" });
  expect([await db.has("count"), await db.batch(operations.slice(0, 2))]).toEqual([false, true]);
});

onNodeAndClient("ends a repetition with REPEATED, whatever its function does", async ({ db }) => {
  const ways = [
    (tx: NodeTransaction, value: string) => tx.logs.append("log", value, { requestId: "a" }).catch(() => null),
    (tx: NodeTransaction, value: string) => tx.batch([{ type: "logs.append", key: "log", value, requestId: "a" }]),
  ];
  await db.transaction((tx) => tx.logs.append("log", "first", { requestId: "a" }));
  for (const append of ways) {
    for (const throws of [false, true]) {
      const again = db.transaction(async (tx) => {
        await append(tx, "another entry");
        if (throws) throw new Error("not enough money");
        return tx.increment("count");
      });
      await expect(again).rejects.toMatchObject({ code: "REPEATED", outcome: "applied", key: "log", index: 1 });
    }
  }
  expect(await db.has("count")).toBe(false);
});

onNodeAndClient("is no repetition if it has computed its id from an outdated value", async ({ db, other }) => {
  const next = async (tx: NodeTransaction, meanwhile = async () => undefined as unknown): Promise<number> => {
    const requestId = String(await tx.increment("count"));
    await meanwhile();
    return tx.logs.append("log", "", { requestId });
  };
  let rival: Promise<number> | undefined;
  expect(await db.transaction((tx) => next(tx, () => (rival ??= other.transaction(next))))).toBe(2);
});

onNodeAndClient("keeps an id for a day after a trim", async ({ db, sim }) => {
  const append = (requestId: string) => db.logs.append("log", "", { requestId, maxLength: 1 });
  for (const id of ["a", "b"]) await append(id);
  await sim.jump(23 * 3_600_000);
  expect([await append("c"), await append("a"), await db.logs.info("log")]).toMatchObject([3, 1, { first: 3 }]);
  await expect(db.logs.follow("log").next()).rejects.toMatchObject({ code: "TRIMMED" });
  await sim.jump(2 * 3_600_000);
  expect([await db.logs.trim("log", { upTo: 9 }), await append("a")]).toEqual([1, 4]);
});

onNodeAndClient("stops waiting for its turn at its limit or signal", async ({ db, sim }) => {
  const slow = (tx: NodeTransaction) => tx.increment("count").then(() => sim.sleep(50));
  const others = Array.from({ length: 20 }, () => db.transaction(slow));
  await sim.sleep(100);
  const abort = new AbortController();
  const sinceMs = sim.now();
  void sim.sleep(200).then(() => abort.abort("mine"));
  const ends = await Promise.allSettled(
    [{ timeoutMs: 200 }, { signal: abort.signal }].map((limit) => db.transaction(slow, limit)),
  );
  expect(ends).toMatchObject([{ reason: { code: "BUSY", outcome: "not-applied" } }, { reason: "mine" }]);
  expect(sim.now() - sinceMs).toBeLessThan(220);
  await Promise.all(others);
  expect(String(await db.get("count"))).toBe("20");
});

onNodeAndClient(
  "commits a first run beyond its limit, also after the conflict of another",
  async ({ db, other, sim }) => {
    const loseOnce = (): Promise<unknown> => {
      let rival: Promise<bigint> | undefined;
      return db.transaction((tx) => tx.increment("count").then(() => (rival ??= other.increment("count"))));
    };
    const slow = (ms: number) => async (tx: NodeTransaction) => {
      await tx.get("warm");
      await sim.sleep(ms);
      await loseOnce();
      return tx.increment("count");
    };
    expect(await db.transaction(slow(5), { timeoutMs: 0 })).toBe(3n);
    expect(await db.transaction(slow(10_100))).toBe(6n);
  },
);

onNodeAndClient("takes a key that is absent before and after for unchanged", async ({ db, other }) => {
  let runs = 0;
  await db.transaction(async (tx) => {
    runs++;
    await tx.range({ prefix: "room/" }).toArray();
    await tx.set("a", "mine", { when: "absent" });
    await other.set("a", "brief").then(() => other.delete("a"));
  });
  expect([runs, String(await db.get("a"))]).toEqual([1, "mine"]);
});

onNodeAndClient("conflicts if a key that it only sets is created within its range", async ({ db, other }) => {
  const enter = (name: string) => async (tx: NodeTransaction) =>
    (await tx.range({ prefix: "room/" }).toArray()).length === 0 && tx.set("room/owner", name);
  const entered = await Promise.all([db.transaction(enter("ann")), other.transaction(enter("bob"))]);
  expect(entered.toSorted()).toEqual([false, true]);
});

onNodeAndClient("composes views, and gives them logs", async ({ db }) => {
  const users = db.view({ prefix: "user/", encoding: "json" });
  const names = db.view({ prefix: "name/", encoding: "text" });
  await users.batch([names.operation({ type: "put", key: "ann", value: "1" })]);
  await users.transaction(async (tx) => {
    await names.in(tx).set("bob", "2");
    await tx.logs.append("log", "a");
    await tx.batch([COUNT, { ...names.operation(COUNT) }]);
  });
  const keys = (await db.keys().toArray()).map(String).sort();
  expect(keys).toEqual(["name/ann", "name/bob", "name/count", "user/count", "user/log", "warm"]);
  for await (const { entity } of users.logs.follow({ prefix: "l" })) if (entity === "log") break;
  expectTypeOf(await users.logs.append("log", "b")).toEqualTypeOf<number>();
  expectTypeOf(await db.set("a", "")).toEqualTypeOf<number>();
  const [entry] = await db.range({ values: keys.length === 0 }).toArray();
  expectTypeOf<NonNullable<typeof entry>["value"]>().toEqualTypeOf<Buffer | undefined>();
});

onNodeAndClient("keeps the order of a long append and a short one", async ({ db }) => {
  await db.set("long", "x".repeat((1 << 20) - 50));
  await Promise.all([db.append("long", "1".repeat(100)), db.append("long", "2")]);
  expect(String(await db.get("long")).slice(-2)).toBe("12");
});

onNodeAndClient("applies the writes behind a deletePrefix after it", async ({ db }) => {
  await db.batch(["a", "b", "c"].map((name) => ({ type: "put", key: `cache/${name}`, value: "7" })));
  const later = () => [db.set("cache/a", "1"), db.increment("cache/a"), db.increment("cache/b")];
  const [count] = await Promise.all([db.deletePrefix("cache/"), ...later()]);
  expect([count, (await db.getMany(["cache/a", "cache/b", "cache/c"])).join()]).toEqual([3, "2,1,"]);
});

onNodeAndClient("demands the id of the log from a state machine", async ({ db }) => {
  await db.logs.append("log", "a");
  const machine = db.logs.stateMachine({
    prefix: "log",
    appliedIndex: () => 1 as never,
    apply: () => undefined,
    onError: () => undefined,
  });
  await expect(machine.sync("log")).rejects.toThrow("logId");
  await machine.close();
});

it("needs one request for each read of a client, and one for the commit", () =>
  simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    const requests = vi.spyOn(Connection.prototype, "request");
    onTestFinished(() => requests.mockRestore());
    await db.transaction(async (tx) => {
      await tx.set("a", "1");
      await tx.get("b");
      await Promise.all([tx.set("b", "2"), tx.batch([COUNT])]);
    });
    expect(requests.mock.calls.map(([name]) => name)).toEqual(["tx.call", "tx.end"]);
    expect((await db.getMany(["a", "b", "count"])).join()).toBe("1,2,1");
  }));

it("lets the transactions of six nodes take turns", () =>
  withSixNodes(async (sim, node) => {
    let runs = 0;
    const add = (tx: NodeTransaction) => {
      runs++;
      return Promise.all([tx.increment("a"), tx.increment("b")]);
    };
    await Promise.all(
      sim.nodes.map(async (one) => {
        for (let at = 0; at < 8; at++) await one.transaction(add);
      }),
    );
    expect(String(await node.get("a"))).toBe("48");
    expect(runs).toBeLessThan(2.5 * 48);
  }));

it("refuses a real timer in a scenario", async () => {
  const timed = simulate({ faults: [] }, () => new Promise((resolve) => setTimeout(resolve, 1)));
  await expect(timed).rejects.toThrow("real timer");
});
