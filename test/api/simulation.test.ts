/**
 * Goal: `plogdb/sim` gives an application a realistic cluster with faults, and repeats a run with the same seed.
 * Method: small scenarios with promises, like those in a user's tests.
 */
import { describe, expect, it } from "vitest";
import { PlogError, type PlogNode, type Simulation, simulate, WEATHER_KINDS } from "../../src/api/simulation.ts";
import { text } from "./outcomes.ts";

const CALM = { faults: [] } as const;

function nodeOf(simulation: Simulation, index: number): PlogNode {
  const node = simulation.nodes[index];
  if (node === undefined) throw new Error("there is no such node");
  return node;
}

/**
 * Increments through any node until `times` increments have succeeded. Returns the number of attempts with unknown
 * outcome.
 */
async function countTo(simulation: Simulation, times: number): Promise<number> {
  let unknown = 0;
  for (let done = 0; done < times;) {
    try {
      await nodeOf(simulation, simulation.random(simulation.nodes.length)).increment("count");
      done++;
    } catch (error) {
      if (!(error instanceof PlogError)) throw error;
      if (error.outcome === "unknown") unknown++;
      await simulation.sleep(10);
    }
  }
  return unknown;
}

describe("a simulation", () => {
  it("serves the operations of a node, from any of them", async () => {
    const { result } = await simulate(CALM, async (simulation) => {
      await nodeOf(simulation, 0).set("a", "1");
      await nodeOf(simulation, 1).append("a", "2");
      const versioned = await nodeOf(simulation, 2).getWithVersion("a");
      const views = await nodeOf(simulation, 1).inspect("a");
      await nodeOf(simulation, 0).delete("a");
      return [text(versioned?.value), versioned?.version, views.length, await nodeOf(simulation, 1).has("a")];
    });
    expect(result).toEqual(["12", 2, 3, false]);
  });

  // A reader can overwrite the bytes that it gets. They must not be those of the entry, on which the next append is
  // based, or of a frame that is being sent.
  it("gives every reader its own copy of a value", async () => {
    await simulate(CALM, async (simulation) => {
      const node = nodeOf(simulation, 0);
      await node.set("a", "value");
      const [first, second] = await Promise.all([node.get("a"), node.getWithVersion("a")]);
      const watched = await node.waitForChange("a", 0);
      const others = [1, 2].map((other) => nodeOf(simulation, other).get("a")); // the key stays in memory
      for (const value of [first, watched?.value]) value?.fill(0x78);
      await node.append("a", "+end");
      await Promise.all(others);
      expect(text(second?.value)).toBe("value");
      for (const index of [0, 1, 2]) expect(text(await nodeOf(simulation, index).get("a"))).toBe("value+end");
    });
  });

  it("takes virtual time, not real time", { tags: "slow" }, async () => {
    const { result, ms } = await simulate(CALM, async (simulation) => {
      const before = simulation.now();
      await nodeOf(simulation, 0).set("short", "x", { expiresAtMs: before + 1000 });
      await simulation.sleep(600_000);
      return [simulation.now() - before >= 600_000, await nodeOf(simulation, 1).get("short")];
    });
    expect(result).toEqual([true, null]);
    expect(ms).toBeGreaterThanOrEqual(600_000);
  });

  it("rejects calls to a node that is down, and continues with the others", async () => {
    await simulate(CALM, async (simulation) => {
      await nodeOf(simulation, 0).set("a", "1");
      simulation.kill(1);
      expect(simulation.isRunning(1)).toBe(false);
      await expect(nodeOf(simulation, 1).get("a")).rejects.toMatchObject({ code: "LOADING", retryable: true });
      await expect(nodeOf(simulation, 1).set("a", "2")).rejects.toMatchObject({ outcome: "not-applied" });
      expect(await nodeOf(simulation, 1).inspect("a")).toEqual([]);
      expect(nodeOf(simulation, 1).stats().nodeId).toBe("n2");
      await nodeOf(simulation, 2).set("a", "3");
      simulation.start(1);
      await simulation.calm();
      expect(text(await nodeOf(simulation, 1).get("a"))).toBe("3");
    });
  });

  it("reports an unknown outcome if the node dies during a write", async () => {
    await simulate(CALM, async (simulation) => {
      const write = nodeOf(simulation, 0).set("a", "1");
      const read = nodeOf(simulation, 0).get("a");
      simulation.kill(0);
      await expect(write).rejects.toMatchObject({ code: "UNKNOWN", outcome: "unknown" });
      await expect(read).rejects.toMatchObject({ code: "LOADING" });
    });
  });

  it("has no majority while connections are cut, and has one again afterwards", async () => {
    await simulate({ ...CALM, requestMs: 500 }, async (simulation) => {
      for (const other of [1, 2]) {
        simulation.cut(0, other);
        simulation.cut(other, 0);
      }
      await expect(nodeOf(simulation, 0).get("a")).rejects.toMatchObject({ code: "NOQUORUM" });
      await nodeOf(simulation, 1).set("a", "1");
      simulation.heal();
      await simulation.sleep(2000);
      expect(text(await nodeOf(simulation, 0).get("a"))).toBe("1");
    });
  });

  it("neither loses nor repeats writes during all faults, with three and with five nodes", {
    tags: "slow",
  }, async () => {
    const struck = new Set<string>();
    for (let seed = 1; seed <= 20; seed++) {
      const replicas = seed % 2 === 0 ? 3 : 5;
      const { faults } = await simulate({ seed, replicas, faultEveryMs: 30, clockSkewMs: 100 }, async (simulation) => {
        const unknown = await countTo(simulation, 60);
        await simulation.calm();
        const count = Number(text(await nodeOf(simulation, 0).get("count")));
        expect(count, `seed ${seed}`).toBeGreaterThanOrEqual(60);
        expect(count, `seed ${seed}`).toBeLessThanOrEqual(60 + unknown);
      });
      for (const kind of Object.keys(faults)) struck.add(kind);
    }
    expect([...struck].sort()).toEqual([...WEATHER_KINDS].sort());
  });

  it("repeats a run with the same seed, and differs for another one", async () => {
    const run = (seed: number) => simulate({ seed, faultEveryMs: 30 }, (simulation) => countTo(simulation, 40));
    const first = await run(7);
    expect(await run(7)).toEqual(first);
    expect((await run(8)).traceHash).not.toBe(first.traceHash);
  });

  it("rejects with the scenario's error, and reports a scenario that never ends", async () => {
    const failing = simulate(CALM, async (simulation) => {
      await simulation.sleep(1);
      throw new Error("the application is wrong");
    });
    await expect(failing).rejects.toThrow("the application is wrong");
    const stuck = simulate({ ...CALM, limitMs: 5000 }, () => new Promise<void>(() => undefined));
    await expect(stuck).rejects.toThrow(/did not end within 5000 ms/);
  });

  it.each([
    [{ seed: -1 }, /seed/],
    [{ seed: 1.5 }, /seed/],
    [{ replicas: 4 as 3 }, /replicas/],
    [{ faults: ["flood" as "kill"] }, /no fault "flood"/],
    [{ networkUs: [10, 5] as const }, /shortest, longest/],
    [{ faultEveryMs: 0 }, /faultEveryMs/],
    [{ limitMs: Number.NaN }, /limitMs/],
    [{ requestMs: 0 }, /requestMs/],
    [{ clockSkewMs: -1 }, /clockSkewMs/],
  ])("refuses %j", (options, why) => {
    expect(() => simulate(options, () => Promise.resolve())).toThrow(why);
  });
});

describe("simulated connections", () => {
  it("open although a message takes a second", async () => {
    const options = { ...CALM, networkUs: [1_000_000, 1_000_000], requestMs: 60_000 } as const;
    const { result } = await simulate(options, (simulation) => nodeOf(simulation, 0).increment("count"));
    expect(result).toBe(1n);
  });

  it("serve the first call after a long partition", async () => {
    const { result } = await simulate(CALM, async (simulation) => {
      for (const other of [1, 2]) simulation.cut(other, 0);
      await simulation.sleep(20_000);
      simulation.heal();
      return nodeOf(simulation, 0).increment("count");
    });
    expect(result).toBe(1n);
  });
});

describe("the services of simulated nodes", () => {
  const listAndReport = (seed: number) =>
    simulate({ seed, faultEveryMs: 100 }, async (sim) => {
      const seen: unknown[] = [];
      const written: string[] = [];
      const codeOf = (error: unknown): string => (error instanceof PlogError ? error.code : expect.fail(String(error)));
      const work = sim.nodes.map(async (node, at) => {
        for (let round = 0; round < 15; round++) {
          await node.set(`${at}:${round}`, "v").then(() => written.push(`${at}:${round}`), codeOf);
          const before = [...written];
          const keys = await node.keys().toArray().catch(codeOf);
          if (typeof keys !== "string") expect(keys.map(String)).toEqual(expect.arrayContaining(before));
          seen.push(keys, await node.status().catch(codeOf));
          await sim.sleep(sim.random(100));
        }
      });
      await Promise.all(work);
      expect(seen.filter(Array.isArray).length).toBeGreaterThan(5);
      return seen;
    });

  it.each([1, 2, 3])("list every acknowledged key under faults, and repeat seed %i", async (seed) => {
    expect(await listAndReport(seed)).toEqual(await listAndReport(seed));
  });
});
