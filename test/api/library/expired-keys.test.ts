// Lists pass expired values without tombstones, and no late renewal brings such a key back (L10). Method: simulated
// nodes without their removal of expired values. The frames of a renewal are held back until a list has ended.
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { type PlogNode, simulate, type Simulation } from "../../../src/api/simulation.ts";
import { Expiry } from "../../../src/replica/expiry/expiry.ts";
import { PeerInput } from "../../../src/replica/peer-input.ts";
import { fill } from "../real-nodes.ts";

const keysOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `job/1-${at}`);
const LEASE = "job/1-lease";
const RENEWED = "renewed";
/** A value counts as expired from the next full second on. */
const PAST_EXPIRY_MS = 1600;

beforeEach(() => {
  const removal = vi.spyOn(Expiry.prototype, "beat").mockReturnValue();
  return () => removal.mockRestore();
});

function nodeAt(sim: Simulation, index: number): PlogNode {
  return sim.nodes[index] as PlogNode;
}

async function writeExpiring(node: PlogNode, keys: readonly string[]): Promise<void> {
  await Promise.all(keys.map((key) => node.set(key, "old", { ttlMs: 500 })));
}

async function countTombstones(node: PlogNode, keys: readonly string[]): Promise<number> {
  const views = await Promise.all(keys.map((key) => node.inspect(key)));
  return views.filter((all) => all.some(({ chosenIndex }) => chosenIndex > 1)).length;
}

type List = (node: PlogNode) => Promise<readonly string[]>;
const range: List = async (node) => (await node.range({ prefix: "job/" }).toArray()).map(({ key }) => String(key));
const LISTS: Record<string, List> = {
  range,
  "a short page": async (node) =>
    (await node.range({ prefix: "job/", limit: 10 }).toArray()).map(({ key }) => String(key)),
  "a reverse range": async (node) =>
    (await node.range({ prefix: "job/", reverse: true }).toArray()).map(({ key }) => String(key)).reverse(),
  keys: async (node) => (await node.keys({ prefix: "job/" }).toArray()).map(String).sort(),
};

it.each(Object.keys(LISTS))("%s passes expired values without a write for each", async (name) => {
  await simulate({ faults: [] }, async (sim) => {
    const node = nodeAt(sim, 0);
    const keys = keysOf(100);
    const live = await fill(node, "job/2-", 10);
    await writeExpiring(node, keys);
    await sim.sleep(PAST_EXPIRY_MS);
    expect(await LISTS[name]?.(node)).toEqual(live);
    expect(await countTombstones(node, keys)).toBe(0);
  });
});

it("passes values that have expired during a crash of all nodes", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = nodeAt(sim, 0);
    const keys = keysOf(100);
    await writeExpiring(node, keys);
    await sim.sleep(50);
    for (const at of [0, 1, 2]) sim.kill(at);
    await sim.sleep(PAST_EXPIRY_MS);
    await sim.calm();
    expect(await range(node)).toEqual([]);
    expect(await countTombstones(node, keys)).toBe(0);
  });
});

it("writes the tombstones while a member is down", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = nodeAt(sim, 0);
    const keys = keysOf(20);
    await writeExpiring(node, keys);
    sim.kill(2);
    await sim.sleep(PAST_EXPIRY_MS);
    expect(await range(node)).toEqual([]);
    expect(await countTombstones(node, keys)).toBe(keys.length);
  });
});

it("takes many expired keys out of a watched copy without a write for each", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = nodeAt(sim, 0);
    const keys = keysOf(100);
    const expiresAtMs = (Math.floor(sim.now() / 1000) + 2) * 1000;
    await Promise.all(keys.map((key) => node.set(key, "old", { expiresAtMs })));
    const copy = new Set<string>();
    for await (const { key, value } of node.watch({ prefix: "job/", initial: true })) {
      if (value !== null) copy.add(String(key));
      else if (copy.delete(String(key)) && copy.size === 0) break;
    }
    expect(sim.now() - expiresAtMs).toBeLessThan(100);
    expect(await countTombstones(node, keys)).toBe(0);
  });
});

/** Holds the frames that carry the renewal, and all of `mutedPeer` about its key. Returns the function that delivers them. */
function holdRenewal(mutedPeer: number | null): () => number {
  const held: (() => void)[] = [];
  const { onFrame } = PeerInput.prototype;
  const spy = vi.spyOn(PeerInput.prototype, "onFrame").mockImplementation(function (this: PeerInput, peer, payload) {
    const copy = Buffer.from(payload);
    if (copy.includes(RENEWED) || (peer === mutedPeer && copy.includes(LEASE)))
      held.push(() => onFrame.call(this, peer, copy));
    else onFrame.call(this, peer, payload);
  });
  onTestFinished(() => spy.mockRestore());
  return () => {
    spy.mockRestore();
    for (const deliver of held) deliver();
    return held.length;
  };
}

// Node 1 leads the next position of the key, and node 2 lists.
it.each([
  ["the Submit of a caller that has given up", { writer: 0, requestMs: 10, mutedPeer: null }],
  ["the Accept of the leader", { writer: 1, requestMs: 3000, mutedPeer: 1 }],
  ["an Accept after two phases", { writer: 0, requestMs: 3000, mutedPeer: null }],
])("lets no key that a range has left out return by %s", async (_, { writer, requestMs, mutedPeer }) => {
  await simulate({ faults: [], requestMs }, async (sim) => {
    await writeExpiring(nodeAt(sim, 1), [...keysOf(20), LEASE]);
    await sim.sleep(50);
    const deliver = holdRenewal(mutedPeer);
    const renewal = nodeAt(sim, writer)
      .compareAndSet(LEASE, RENEWED, 1)
      .catch(() => null);
    await sim.sleep(PAST_EXPIRY_MS);
    const listing = range(nodeAt(sim, 2));
    await Promise.race([listing, sim.sleep(100)]);
    expect(deliver()).toBeGreaterThan(0);
    const listed = await listing;
    await renewal;
    await sim.sleep(PAST_EXPIRY_MS);
    for (const node of sim.nodes) expect(await node.has(LEASE)).toBe(listed.includes(LEASE));
    expect(await countTombstones(nodeAt(sim, 0), keysOf(20))).toBe(0);
  });
});

const SEEDS = Array.from({ length: process.env.PLOGDB_LONG === "1" ? 40 : 1 }, (_, at) => at + 1);

it.each(SEEDS)("keeps keys expired beside renewals and random faults, with seed %i", async (seed) => {
  const faults = ["kill", "kill-all", "pause", "isolate", "one-way", "slow-disk"] as const;
  await simulate({ seed, faults, faultEveryMs: 900, clockSkewMs: 300, networkUs: [100, 20_000] }, async (sim) => {
    const anyNode = (): PlogNode => nodeAt(sim, sim.random(3));
    const gone = new Set<string>();
    for (let round = 0; round < 4; round++) {
      const keys = keysOf(24).map((key) => `${key}-${round}`);
      const expiresAtMs = (Math.floor(sim.now() / 1000) + 2) * 1000;
      const writes = await Promise.allSettled(keys.map((key) => anyNode().set(key, "old", { expiresAtMs })));
      const written = keys.filter((_, at) => writes[at]?.status === "fulfilled");
      const renew = async (key: string): Promise<void> => {
        await sim.sleep(Math.max(1, expiresAtMs - sim.now() - 300 + sim.random(700)));
        await anyNode().expire(key, { ttlMs: 600_000 });
      };
      const renewals = Promise.allSettled(written.slice(12).map(renew));
      await sim.sleep(Math.max(1, expiresAtMs - sim.now() + sim.random(400)));
      const listed = await range(anyNode()).catch(() => written);
      for (const key of written) if (!listed.includes(key)) gone.add(key);
      await renewals;
    }
    await sim.calm();
    for (const key of gone) expect(await anyNode().has(key), key).toBe(false);
  });
});
