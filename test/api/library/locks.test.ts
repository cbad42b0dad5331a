// Locks and elections as their callers see them. test/verification/locks checks them under random faults.
import { expect, it } from "vitest";
import { type Leader, type NodeLock, type PlogNode, type Simulation, simulate } from "../../../src/api/simulation.ts";
import { openCluster } from "../real-nodes.ts";

const TTL = { ttlMs: 1000 };
const PUT = { type: "put", key: "report", value: "" } as const;

function withNodes(scenario: (sim: Simulation, one: PlogNode, two: PlogNode) => Promise<void>): Promise<unknown> {
  return simulate({ faults: [] }, (sim) => scenario(sim, sim.nodes[0] as PlogNode, sim.nodes[1] as PlogNode));
}

it("renews itself, and keeps its token for the writes of any node", () =>
  withNodes(async (sim, one, two) => {
    const lock = await one.lock("lock", TTL);
    const next = two.lock("lock", TTL);
    for (let round = 0; round < 30; round++, await sim.sleep(97)) expect(await two.batch([lock.fence, PUT])).toBe(true);
    expect(await two.transaction((tx) => tx.token("lock"))).toBe(lock.token);
    expect([lock.signal.aborted, await two.tryLock("lock")]).toEqual([false, null]);
    expect([await lock.release(), lock.signal.aborted]).toEqual([true, true]);
    expect((await next).token).toBeGreaterThan(lock.token);
    expect([await one.batch([PUT, lock.fence]), await lock.release()]).toEqual([false, false]);
    expect(await one.batch([(await next).fence])).toBe(true);
  }));

it("aborts the signal of a partitioned holder before another one gets the lock", () =>
  withNodes(async (sim, one, two) => {
    const lock = await one.lock("lock", TTL);
    let isTold = false;
    lock.signal.addEventListener("abort", () => (isTold = true));
    for (const other of [1, 2]) sim.cut(0, other);
    await two.lock("lock", TTL);
    expect(isTold).toBe(true);
    expect(await two.batch([lock.fence, PUT])).toBe(false);
  }));

it("aborts the signal of a holder whose key was deleted, and does not create the key again", () =>
  withNodes(async (sim, one, two) => {
    const lock = await one.lock("lock", TTL);
    await two.delete("lock");
    await sim.sleep(500);
    expect([lock.signal.aborted, await two.has("lock")]).toEqual([true, false]);
  }));

it("ends a wait by its signal, and leaves no lock behind", () =>
  withNodes(async (sim, one, two) => {
    const giveUp = async (afterMs: number): Promise<void> => {
      const wait = new AbortController();
      const refused = expect(two.lock("lock", { signal: wait.signal })).rejects.toBe("enough");
      await sim.sleep(afterMs);
      wait.abort("enough");
      await refused;
    };
    await giveUp(0);
    expect(await one.tryLock("lock")).not.toBe(null);
    await giveUp(100);
  }));

it("gives up if the writes are too slow for its time to live, and leaves the lock free", () =>
  simulate({ faults: [], diskUs: [90_000, 90_000] }, async (sim) => {
    const node = sim.nodes[0] as PlogNode;
    await expect(node.lock("lock", { ttlMs: 100 })).rejects.toThrow("choose a longer one");
    expect(await node.tryLock("lock")).not.toBe(null);
  }));

it("refuses other values and wrong options", () =>
  withNodes(async (_sim, node) => {
    await Promise.all([node.set("text", "v"), node.hash("hash").set("f", "v")]);
    for (const key of ["text", "hash"]) {
      await expect(node.lock(key)).rejects.toMatchObject({ code: "WRONG_TYPE" });
      await expect(node.election(key).leader()).rejects.toMatchObject({ code: "WRONG_TYPE" });
      expect(await node.batch([{ type: "fence", key, token: 1 }])).toBe(false);
    }
    for (const ttlMs of [5, Infinity, Number.NaN]) await expect(node.lock("l", { ttlMs })).rejects.toThrow(/ttlMs/);
    await expect(node.lock("l", { timeoutMs: 5 } as object)).rejects.toThrow(TypeError);
    await expect(node.batch([{ type: "fence", key: "free", token: 0 }])).rejects.toMatchObject({ code: "INVALID" });
    await expect(node.election("e").campaign("x".repeat(1025))).rejects.toMatchObject({ code: "TOO_LARGE" });
  }));

it("shows each leader once to an observer, and elects another when the first has died", () =>
  withNodes(async (sim, one, two) => {
    const watch = (sim.nodes[2] as PlogNode).election("leader").observe();
    expect((await watch.next()).value).toBe(null);
    const first = await one.election("leader").campaign("é\n1", TTL);
    const second: Promise<NodeLock> = two.election("leader").campaign("2", TTL);
    const seen: Leader[] = [];
    void sim.sleep(1500).then(() => sim.kill(0));
    for await (const leader of watch) if (leader !== null && seen.push(leader) === 2) break;
    expect(seen).toEqual([
      { value: "é\n1", token: first.token },
      { value: "2", token: (await second).token },
    ]);
  }));

it("releases the locks of a node that closes, and ends its waits", async () => {
  const { first, last } = await openCluster(3);
  const lock = await first.lock("lock", { ttlMs: 600_000 });
  const refused = expect(first.lock("lock")).rejects.toMatchObject({ code: "FAILED" });
  await Promise.all([first.close(), refused]);
  expect(lock.signal.aborted).toBe(true);
  expect(await (await last.tryLock("lock"))?.release()).toBe(true);
});
