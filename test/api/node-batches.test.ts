// Batches are atomic and do not conflict. Method: simulated clusters. PLOGDB_SEED chooses other faults.
import { expect, it } from "vitest";
import {
  type NodeBatchOperation,
  type PlogError,
  type PlogNode,
  type Simulation,
  simulate,
} from "../../src/api/simulation.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const text = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();
const nodeOf = ({ nodes }: Simulation, caller: number): PlogNode => nodes[caller % 3] as PlogNode;
const times = <T>(count: number, run: (at: number) => Promise<T>) =>
  Promise.all(Array.from({ length: count }, (_, at) => run(at)));
const documentOf = (id: string): NodeBatchOperation[] => [
  { type: "check", key: `doc/${id}`, version: 0 },
  { type: "put", key: `doc/${id}`, value: "é" },
  { type: "sortedSet.set", key: "index", member: id, score: Infinity },
  { type: "increment", key: "count" },
];

it("applies all operations in their order, or none", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = nodeOf(sim, 0);
    const version = (await node.set("a", "x")) ?? 0;
    const writes: NodeBatchOperation[] = [
      { type: "put", key: "n", value: "1", ttlMs: 500 },
      { type: "increment", key: "n", by: 2n },
      { type: "list.push", key: "l", value: "é" },
      { type: "stream.add", key: "x", fields: { f: "v" } },
      ...["f", "g"].flatMap((name): NodeBatchOperation[] => [
        { type: "hash.set", key: "h", field: name, value: "v" },
        { type: "memberSet.add", key: "s", member: name },
        { type: "sortedSet.set", key: "z", member: name, score: 1.5 },
      ]),
      { type: "hash.delete", key: "h", field: "g" },
      { type: "memberSet.delete", key: "s", member: "g" },
      { type: "sortedSet.delete", key: "z", member: "g" },
    ];
    const withLast = (last: object) => node.batch([...writes, last as NodeBatchOperation]);
    for (const other of [0, version + 1])
      expect(await withLast({ type: "check", key: "a", version: other })).toBe(false);
    await expect(withLast({ type: "increment", key: "a" })).rejects.toMatchObject({
      code: "NOT_INTEGER",
      outcome: "not-applied",
    });
    await expect(withLast({ type: "list.push", key: "a", value: "" })).rejects.toMatchObject({ code: "WRONG_TYPE" });
    for (const wrong of [{ type: "put", value: "", when: "absent" }, { type: "toString" }, { type: "put" }])
      await expect(withLast({ key: "a", ...wrong })).rejects.toThrow(TypeError);
    expect((await node.keys().toArray()).map(text)).toEqual(["a"]);
    expect(await node.batch([])).toBe(true);
    expect(await node.batch([...writes, { type: "delete", key: "a" }, { type: "check", key: "a", version }])).toBe(
      true,
    );
    const found = [await node.getMany(["a", "n"]), await node.list("l").slice(), await node.memberSet("s").members()];
    expect([...found, ...(await node.hash("h").entries())].flat().map(text)).toEqual(["", "3", "é", "f", "f", "v"]);
    expect([await node.sortedSet("z").slice(), await node.stream("x").size()]).toMatchObject([[{ score: 1.5 }], 1]);
    await sim.sleep(501);
    expect(await node.has("n")).toBe(false);
  });
});

it("shares commits on a common index, and leaves transactions at each node their turn", async () => {
  await simulate({ seed: SEED, faults: [], diskUs: [900, 1100] }, async (sim) => {
    let [written, isOver] = [0, false];
    const writers = times(12, async (caller) => {
      while (!isOver) await nodeOf(sim, caller).batch(documentOf(`${written++}`));
    });
    await sim.sleep(100);
    expect(written).toBeGreaterThan(120); // one commit for each would allow 100 at most
    for (const node of sim.nodes)
      await node.transaction((tx) => tx.increment("count").then(() => sim.sleep(10)), { timeoutMs: 500 });
    isOver = true;
    await writers;
    expect(await nodeOf(sim, 0).increment("count", -3)).toBe(BigInt(written));
  });
});

it(`applies each of competing batches at most once, through faults (PLOGDB_SEED=${SEED})`, async () => {
  await simulate({ seed: SEED, faultEveryMs: 60 }, async (sim) => {
    const won: number[] = [];
    await times(6, async (caller) => {
      for (let id = caller % 2; id < 80; await sim.sleep(15)) {
        const result = await nodeOf(sim, caller)
          .batch(documentOf(`${id}`))
          .catch((error: unknown) => (error as PlogError).outcome);
        expect(result).toBeDefined();
        if (result === true) won.push(id);
        if (typeof result === "boolean") id += 2;
      }
    });
    await sim.calm();
    const node = nodeOf(sim, 0);
    expect(new Set(won).size).toBe(won.length);
    expect([
      await node.increment("count", 0),
      (await node.sortedSet("index").between(Infinity, Infinity)).length,
    ]).toEqual([80n, 80]);
    expect((await node.range({ prefix: "doc/" }).toArray()).map(({ value }) => text(value)).join("")).toBe(
      "é".repeat(80),
    );
  });
});
