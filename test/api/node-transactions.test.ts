// Goal: a node's transactions are atomic and isolated, and each gets its turn; the typed calls work alike on a node and in
// a transaction. Method: simulated clusters. PLOGDB_SEED chooses other faults.
import { describe, expect, it } from "vitest";
import { type NodeTransaction, PlogError, type PlogNode, type Simulation, simulate } from "../../src/api/simulation.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const text = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();
const numberAt = async (from: PlogNode | NodeTransaction, key: string) => Number(text(await from.get(key)));
const MANY = Array.from({ length: 300 }, (_, i) => String(i).padEnd(200));

function calmly(run: (node: PlogNode, other: PlogNode, sim: Simulation) => Promise<unknown>) {
  return async () => {
    await simulate({ seed: SEED, faults: [] }, (sim) => run(sim.nodes[0] as PlogNode, sim.nodes[1] as PlogNode, sim));
  };
}

async function useAllTypes(keys: PlogNode | NodeTransaction): Promise<void> {
  const [hash, list, set, sorted] = [keys.hash("h"), keys.list("l"), keys.memberSet("s"), keys.sortedSet("z")];
  expect([await hash.set("né", "ann"), await hash.set("né", "bob"), await hash.increment("n", -2)]).toEqual([
    true,
    false,
    -2n,
  ]);
  expect((await hash.entries()).flat().map(text)).toEqual(["né", "bob", "n", "-2"]);
  await expect(hash.increment("né")).rejects.toMatchObject({ code: "NOT_INTEGER" });
  await expect(hash.increment("n", -(2n ** 63n))).rejects.toMatchObject({ code: "OVERFLOW" });
  expect([await hash.delete(["né", "n", "other"]), await hash.get("n"), await keys.has("h")]).toEqual([2, null, false]);
  expect([await list.push(["c", "d", "e", "f"]), await list.unshift(["a", "b"])]).toEqual([4, 6]);
  await list.trim(1, -1);
  expect([await list.shift(), await list.pop(), ...(await list.slice(-5))].map(text)).toEqual(["b", "e", "c", "d"]);
  expect([await set.add([...MANY, "x", "x"]), await set.delete("x"), await set.has("x")]).toEqual([301, 1, false]);
  const scanned: string[] = [];
  for await (const member of set.scan()) scanned.push(text(member));
  expect(scanned.sort()).toEqual(MANY.toSorted());
  await Promise.all([sorted.set("a", 3), sorted.set("b", 1), sorted.increment("c", 2)]);
  expect([await sorted.rank("a"), await sorted.score("c"), await keys.type("z")]).toEqual([2, 2, "zset"]);
  expect(await sorted.between(2, Infinity, { limit: 1 })).toEqual([{ member: Buffer.of(99), score: 2 }]);
  await expect(sorted.set("a", Number.NaN)).rejects.toThrow(RangeError);
  for (const wrong of [() => keys.get("l"), () => keys.increment("l"), () => keys.hash("l").size()]) {
    await expect(wrong()).rejects.toMatchObject({ code: "WRONG_TYPE" });
  }
}

describe("structures", () => {
  it("work on a node", calmly(useAllTypes));

  it(
    "work in a transaction",
    calmly(async (node, other) => {
      await node.transaction(useAllTypes);
      expect((await other.list("l").slice()).map(text)).toEqual(["c", "d"]);
      await other.list("l").push(MANY);
      await node.transaction(async (tx) => {
        await tx.list("l").trim(100, -100);
        await tx.expire("l", node.now() + 60_000);
        await tx.memberSet("s").delete(await tx.list("l").slice());
      });
      expect([await other.list("l").size(), await other.memberSet("s").size(), await other.expire("l", null)]).toEqual([
        102,
        198,
        true,
      ]);
    }),
  );

  it(
    "do not end the watch of a prefix",
    calmly(async (node) => {
      const changes = node.watch({ prefix: "" });
      await node.list("l").push("a");
      await node.set("s", "v");
      expect(text((await changes.next()).value.key)).toBe("s");
    }),
  );
});

describe("a transaction", () => {
  it(
    "writes nothing if its function throws, or a limit is exceeded",
    calmly(async (node) => {
      const failing = (fail: (tx: NodeTransaction) => unknown) =>
        node.transaction((tx) => tx.set("a", "1").then(() => fail(tx)));
      await expect(failing(() => Promise.reject(new Error("mine")))).rejects.toThrow("mine");
      await expect(failing((tx) => tx.list("l").push("x".repeat(2 << 20)))).rejects.toMatchObject({
        code: "TOO_LARGE",
      });
      expect(await node.has("a")).toBe(false);
    }),
  );

  it(
    "includes calls that were not awaited, and refuses later ones",
    calmly(async (node) => {
      const ended = await node.transaction((tx) => {
        void tx.set("a", "1");
        void tx.increment("a");
        return tx;
      });
      expect(await numberAt(node, "a")).toBe(2);
      await expect(ended.set("a", "3")).rejects.toMatchObject({ code: "INVALID" });
    }),
  );

  it.each(["returns", "throws"])("never %s what it has seen of two different moments", (how) =>
    calmly(async (node, other) => {
      const seen: number[] = [];
      const sum = await node.transaction(async (tx) => {
        const first = await numberAt(tx, "a");
        if (seen.length === 0)
          await other.transaction((move) => Promise.all([move.increment("a", -5), move.increment("b", 5)]));
        seen.push(first + (await numberAt(tx, "b")));
        if (how === "throws" && seen.at(-1) !== 0) throw new Error("money is missing");
        return seen.at(-1);
      });
      expect([sum, seen]).toEqual([0, [5, 0]]);
    })(),
  );

  it(
    "runs again if its structure is deleted while it reads",
    calmly(async (node, other, sim) => {
      await other.list("l").push(MANY);
      const elements = await node.transaction(async (tx) => {
        if (await tx.has("l")) await other.delete("l").then(() => sim.sleep(7000));
        return tx
          .list("l")
          .slice()
          .catch(() => "caught");
      });
      expect(elements).toEqual([]);
    }),
  );

  it(
    "gets its turn beside faster writers at all nodes",
    calmly(async (node, _other, sim) => {
      let [isOver, added] = [false, 0];
      const fast = sim.nodes.flatMap((one) =>
        [() => one.increment("n"), () => one.hash("h").increment("n")].map(async (add) => {
          for (; !isOver; added++) await add().then(() => sim.sleep(3));
        }),
      );
      let runs = 0;
      const slow = async (tx: NodeTransaction): Promise<void> => {
        runs++;
        await Promise.all([tx.increment("n"), tx.hash("h").increment("n"), sim.sleep(30)]);
      };
      await Promise.all(sim.nodes.flatMap((one) => Array.from({ length: 10 }, () => one.transaction(slow))));
      isOver = true;
      await Promise.all(fast);
      expect((await numberAt(node, "n")) + Number(await node.hash("h").increment("n", 0))).toBe(added + 60);
      expect(runs).toBeLessThan(30 * 5);
    }),
  );

  it(
    "that spoils each of its own runs ends with BUSY",
    calmly(async (node) => {
      const spoiled = node.transaction(
        (tx) =>
          tx
            .list("l")
            .push("in")
            .then(() => node.list("l").push("out")),
        { timeoutMs: 2000 },
      );
      await expect(spoiled).rejects.toMatchObject({ code: "BUSY", outcome: "not-applied", retryable: false, key: "l" });
    }),
  );

  it.each([SEED, SEED + 1, SEED + 2])("keeps the sum of a bank through faults (PLOGDB_SEED=%i)", async (seed) => {
    await simulate({ seed, faultEveryMs: 200 }, async (sim) => {
      const accounts = ["a", "b", "c", "d"];
      const sumOf = async (tx: NodeTransaction): Promise<number> => {
        let sum = 0;
        for (const account of accounts) sum += await numberAt(tx, account);
        return sum;
      };
      const outcomes = new Map<string, string | undefined>();
      const clients = [...sim.nodes, ...sim.nodes].map(async (node, client) => {
        for (let round = 0; round < 20; round++) {
          const [id, from = "", to = ""] = [`${client} ${round}`, accounts[sim.random(4)], accounts[sim.random(4)]];
          try {
            await node.transaction((tx) =>
              Promise.all([tx.increment(from, -7), tx.increment(to, 7), tx.list("ids").push(id)]),
            );
            outcomes.set(id, "ok");
            expect(await node.transaction(sumOf)).toBe(0);
          } catch (error) {
            if (!(error instanceof PlogError)) throw error;
            if (!outcomes.has(id)) outcomes.set(id, error.outcome);
          }
          await sim.sleep(sim.random(100));
        }
      });
      await Promise.all(clients);
      await sim.calm();
      await sim.sleep(3000);
      const [node] = sim.nodes as [PlogNode];
      const applied = (await node.list("ids").slice()).map(text).filter((id) => outcomes.get(id) !== "unknown");
      expect(applied.sort()).toEqual([...outcomes.keys()].filter((id) => outcomes.get(id) === "ok").sort());
      expect([applied.length > 0, await node.transaction(sumOf)]).toEqual([true, 0]);
    });
  });
});

describe("ttlMs", () => {
  it(
    "counts from the commit of a slow transaction, and stays through later changes",
    calmly(async (node, other, sim) => {
      await node.transaction(async (tx) => {
        await tx.set("count", "0", { ttlMs: 500 });
        await sim.sleep(1000);
        await tx.increment("count");
      });
      await node.set("plain", "1", { ttlMs: 500 });
      expect([await numberAt(other, "count"), await numberAt(other, "plain")]).toEqual([1, 1]);
      await sim.sleep(1000);
      expect([await other.has("count"), await other.has("plain")]).toEqual([false, false]);
      await expect(node.set("a", "1", { ttlMs: 0 })).rejects.toMatchObject({ code: "INVALID" });
    }),
  );
});
