// Goal: calls wait where a program needs it: for the first contact, for an element, and for an entry of a stream. Durations
// work as expiries. Method: real nodes for the start, and otherwise simulated clusters.
import { describe, expect, it } from "vitest";
import { type PlogNode, type Simulation, simulate } from "../../src/api/simulation.ts";
import { addresses, open } from "./real-nodes.ts";

const text = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();
const idsOf = (entries: readonly { id: string }[]): string[] => entries.map(({ id }) => id);

function calmly(run: (node: PlogNode, other: PlogNode, sim: Simulation) => Promise<unknown>) {
  return async () => {
    await simulate({ faults: [] }, (sim) => run(sim.nodes[0] as PlogNode, sim.nodes[1] as PlogNode, sim));
  };
}

describe("at the first start", () => {
  const threeNodes = async () => Object.fromEntries((await addresses(3)).map((peer, at) => [`n${at + 1}`, peer]));

  it("calls of every kind wait for the other nodes, and keep their order", async () => {
    const nodes = await threeNodes();
    const node = await open({ node: "n1", nodes, requestMs: 60_000 });
    const calls = Promise.all([
      node.ready,
      node
        .watch({ prefix: "k" })
        .next()
        .then(({ done }) => done),
      node.waitForChange("k", 0).then((found) => found !== null),
      node.set("k", "a", { ttlMs: 600_000 }),
      node.append("k", "b"),
      node.list("l").shift({ timeoutMs: Infinity }).then(text),
      node.list("l").push("x"),
      node.transaction((tx) => Promise.all([tx.increment("a"), tx.increment("b")])),
      node.logs.append("log", "entry"),
      node.keys({ prefix: "none" }).toArray(),
    ]);
    expect(await node.status()).toMatchObject({ ready: false });
    await Promise.all(
      ["n2", "n3"].map(async (name) => (await open({ node: name, nodes, requestMs: 60_000 })).hash(name).set("f", "v")),
    );
    expect(await calls).toEqual([undefined, false, true, 1, 2, "x", 1, [1n, 1n], 1, []]);
  });

  it("gives the whole value to each of several calls that wait for one key", async () => {
    const [n1 = "", n2 = "", n3 = ""] = await addresses(3);
    const start = (name: string) => open({ node: name, nodes: { n1, n2, n3 }, requestMs: 60_000 });
    const [node] = await Promise.all([start("n1"), start("n2"), start("n3")]);
    for (let version = 0; version < 20; version++) {
      const waits = [1, 2, 3].map(() => node.waitForChange("k", version));
      await node.get("k");
      await node.set("k", "v".repeat(2000));
      for (const found of await Promise.all(waits)) expect(text(found?.value ?? null)).toBe("v".repeat(2000));
    }
  });

  it("a call names the missing nodes after its time limit, and closing ends the wait for readiness", async () => {
    const node = await open({ node: "n1", nodes: await threeNodes(), requestMs: 200 });
    const ready = node.ready.catch(String);
    await expect(node.set("k", "v")).rejects.toThrow("missing: n2, n3");
    await node.close();
    expect(await ready).toContain("closed");
  });
});

it(
  "a duration works wherever an expiry time does, and one in place of a time is refused",
  calmly(async (node, _, sim) => {
    const ttl = { ttlMs: 5000 };
    await Promise.all([
      node.set("a", "1", ttl),
      node.compareAndSet("b", "1", 0, ttl),
      node.set("c", "1"),
      node.expire("c", ttl),
    ]);
    await node.transaction((tx) => Promise.all([tx.set("d", "1", ttl), tx.list("e").push("1"), tx.expire("e", ttl)]));
    for (const wrong of [60_000, Math.floor(sim.now() / 1000)]) {
      await expect(node.expire("a", wrong)).rejects.toThrow("lies in 1970");
      await expect(node.transaction((tx) => tx.set("a", "2", { expiresAtMs: wrong }))).rejects.toThrow("lies in 1970");
    }
    for (const wrong of [{}, undefined, { ttlMs: 0 }, { ...ttl, expiresAtMs: sim.now() }])
      await expect(node.expire("a", wrong as never)).rejects.toMatchObject({ code: "INVALID" });
    const present = async () =>
      (await Promise.all("a b c d e".split(" ").map((key) => node.has(key)))).filter(Boolean).length;
    await sim.sleep(4000);
    expect(await present()).toBe(5);
    await sim.sleep(2000);
    expect(await present()).toBe(0);
  }),
);

it(
  "calls take several elements as arguments, and fields as an object",
  calmly(async (node) => {
    const [list, set, hash] = [node.list("l"), node.memberSet("s"), node.hash("h")];
    const push: (one: string) => Promise<number> = list.push.bind(list);
    expect(await list.pop(null as never)).toBeNull();
    await Promise.all([list.push("c", "d"), list.unshift("a", "b"), ...["e"].map(push)]);
    expect((await list.slice()).map(text).join("")).toBe("abcde");
    expect([await set.add("a", "b", "c"), await set.delete("a", "b"), await hash.setMany({ a: "1", b: "2" })]).toEqual([
      3, 2, 2,
    ]);
    expect((await set.scan().toArray()).map(text)).toEqual(["c"]);
  }),
);

it(
  "a duration in a transaction counts from the commit",
  calmly(async (node, _, sim) => {
    const expiresAtMs = sim.now() + 60_000;
    await node.transaction(async (tx) => {
      await Promise.all(["a", "b", "c"].map((key) => tx.set(key, "1", { ttlMs: 1000 })));
      await Promise.all([tx.increment("a"), tx.expire("b", expiresAtMs), tx.expire("c", null), sim.sleep(2000)]);
    });
    const found = await Promise.all(["a", "b", "c"].map((key) => node.getWithVersion(key)));
    expect(found).toMatchObject([
      { expiresAtMs: expect.closeTo(sim.now() + 1000, -3) as number },
      { expiresAtMs },
      { expiresAtMs: undefined },
    ]);
  }),
);

describe("a wait for an element", () => {
  it(
    "ends with its time limit, its signal or its node, and is refused in a transaction",
    calmly(async (node, other, sim) => {
      const [list, beganMs, stop] = [node.list("l"), sim.now(), new AbortController()];
      const waits = [list.pop({ signal: stop.signal }), other.list("l").shift({ timeoutMs: Infinity })].map((one) =>
        one.catch(String),
      );
      expect(await list.shift({ timeoutMs: 20_000 })).toBeNull();
      expect(sim.now() - beganMs).toBeGreaterThan(19_900);
      stop.abort("enough");
      await other.close();
      expect(await Promise.all(waits)).toEqual(["enough", "PlogError: the node was closed"]);
      await expect(node.transaction((tx) => tx.list("l").shift({ timeoutMs: 1 }))).rejects.toThrow("cannot wait");
    }),
  );

  it(
    "gives each element to one worker, whenever the waits are aborted",
    calmly(async (node, _, sim) => {
      const taken: string[] = [];
      const jobs = Array.from({ length: 60 }, (_, i) => String(i));
      for (const job of jobs) {
        const stop = new AbortController();
        const waits = Promise.allSettled(sim.nodes.map((one) => one.list("l").shift({ signal: stop.signal })));
        await Promise.all([node.list("l").push(job), sim.sleep(sim.random(12)).then(() => stop.abort())]);
        for (const wait of await waits) if (wait.status === "fulfilled") taken.push(text(wait.value));
      }
      expect(taken.length).toBeGreaterThan(10);
      expect([...taken, ...(await node.list("l").slice()).map(text)].sort()).toEqual(jobs.sort());
    }),
  );
});

describe("a stream", () => {
  it(
    "has the ids that its calls return, also in a transaction",
    calmly(async (node, other, sim) => {
      const stream = node.stream("s");
      const next = other.stream("s").read(await stream.lastId(), { timeoutMs: Infinity, limit: 1 });
      const a = await stream.add({ f: "ä" });
      expect((await next).map(({ id, fields }) => [id, ...fields.flat().map(text)])).toEqual([[a, "f", "ä"]]);
      const [b, c] = await other.transaction((tx) =>
        Promise.all([tx.stream("s").add({ f: "b" }), tx.stream("s").add({ f: "c" }), sim.sleep(50)]),
      );
      expect(idsOf(await stream.range({ from: b, reverse: true }))).toEqual([c, b]);
      expect(await stream.range({ from: c, to: a })).toEqual([]);
      const d = await stream.add([["f", "d"]], { maxLength: 3 });
      expect([await stream.delete(a, c), idsOf(await stream.range()), await stream.trim(0)]).toEqual([1, [b, d], 2]);
      expect([await node.type("s"), await node.stream("none").trim(0), await node.has("none")]).toEqual([
        "stream",
        0,
        false,
      ]);
    }),
  );

  it(
    "shares its entries within a group, and hands over those of a dead consumer",
    calmly(async (node, other, sim) => {
      const stream = node.stream("s");
      await expect(stream.readGroup("g", "ann")).rejects.toThrow("no such group");
      expect([await stream.createGroup("g"), await stream.createGroup("g")]).toEqual([true, false]);
      const first = other.stream("s").readGroup("g", "ann", { timeoutMs: Infinity });
      const a = await stream.add({ n: "1" });
      expect(idsOf(await first)).toEqual([a]);
      const [b, c] = [await stream.add({ n: "2" }), await stream.add({ n: "3" })];
      expect(idsOf(await stream.readGroup("g", "bob"))).toEqual([b, c]);
      expect([
        await stream.acknowledge("g", b),
        await stream.delete(c),
        await stream.claim("g", "bob", { idleMs: 9000 }),
      ]).toEqual([1, 1, []]);
      await sim.sleep(10_000);
      expect(idsOf(await stream.claim("g", "bob", { idleMs: 9000 }))).toEqual([a]);
      expect(
        (await stream.pending("g")).map(({ id, consumer, deliveries }) => [id, text(consumer), deliveries]),
      ).toEqual([[a, "bob", 2]]);
    }),
  );
});
