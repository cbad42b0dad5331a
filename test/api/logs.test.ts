// Goal: `node.logs` does what docs/use/log.md says. Method: simulated clusters, on whose virtual time rates are exact,
// and six real nodes for logs in other groups. verification/nodes/logs.ts searches the faults.
import { describe, expect, it } from "vitest";
import { type Simulation, simulate } from "../../src/api/simulation.ts";
import type { LogEvent, StateMachineOptions } from "../../src/api/calls/logs/types.ts";
import type { PlogError, PlogNode } from "../../src/index.ts";
import { openCluster, PATIENT } from "./real-nodes.ts";

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
const numbers = (count: number) => Array.from({ length: count }, (_, at) => String(at + 1));
const fill = (node: PlogNode, entity: string, count: number) =>
  Promise.all(numbers(count).map((entry) => node.logs.append(entity, entry)));
const codeOf = (call: Promise<unknown>) => call.catch((error: unknown) => (error as PlogError).code);

function scenario(name: string, run: (one: PlogNode, other: PlogNode, sim: Simulation) => Promise<void>): void {
  it(name, () =>
    simulate({ faults: [], limitMs: 120_000 }, (sim) => run(sim.nodes[0] as PlogNode, sim.nodes[1] as PlogNode, sim)),
  );
}

/** Keeps all entries of each entity. */
function database() {
  const rows = new Map<string, string[]>();
  const of = (entity: string) => rows.get(entity) ?? [];
  const options: StateMachineOptions = {
    prefix: "log:",
    appliedIndex: (entity) => ({ index: of(entity).length, logId: 0 }),
    apply: (entity, _index, entry) => rows.set(entity, [...of(entity), text(entry)]),
    snapshot: (entity) => of(entity).join(),
    restore: (entity, _index, snapshot) => rows.set(entity, text(snapshot).split(",")),
  };
  return { rows, of, options };
}

describe("logs", () => {
  scenario("take a request once, and give an expected index to one of two writers", async (one, other) => {
    const both = (options: object) => Promise.all([one, other].map((node) => node.logs.append("log:ä", "x", options)));
    expect(await both({ requestId: "r" })).toEqual([1, 1]);
    expect((await both({ expectedIndex: 2 })).toSorted()).toEqual([2, null]);
    expect(await one.logs.append("log:none", "x", { expectedIndex: 2 })).toBeNull();
    expect([await one.logs.info("log:none"), await one.logs.read("log:none")]).toEqual([null, []]);
    expect((await one.keys().toArray()).map(text)).toEqual(["log:ä"]);
  });

  scenario("return ranges and snapshots that exceed one call", async (one, other) => {
    await fill(one, "log:a", 5000);
    const entries = await other.logs.read("log:a", { from: 3, limit: 4500 });
    expect(entries.map(({ value }) => text(value))).toEqual(numbers(4502).slice(2));
    const snapshot = Buffer.alloc(2_200_000, "seven b");
    expect(await one.logs.checkpoint("log:a", 4000, snapshot, { keep: 10 })).toBe(true);
    expect(snapshot.equals((await other.logs.snapshot("log:a"))?.value ?? Buffer.of())).toBe(true);
    expect(await other.logs.info("log:a")).toMatchObject({ first: 3991, last: 5000, checkpoint: 4000 });
    expect(await codeOf(other.logs.read("log:a", { from: 3990 }))).toBe("TRIMMED");
  });

  scenario("refuse bad arguments, other types and a closed node", async (node) => {
    const { logs } = node;
    await node.set("text", "x");
    expect(await codeOf(logs.append("text", "x"))).toBe("WRONG_TYPE");
    expect(await codeOf(logs.append("a", Buffer.alloc(2 << 20)))).toBe("TOO_LARGE");
    expect(await codeOf(logs.checkpoint("a", 1, ""))).toBe("FOREIGN");
    await expect(logs.append("\ud800", "x")).rejects.toThrow(TypeError);
    await expect(logs.append("a", "x", { requestId: "" })).rejects.toThrow(TypeError);
    await expect(logs.append("a", "x", { after: 0 })).rejects.toThrow("needs a `requestId`");
    await expect(logs.read("a", { from: 0 })).rejects.toThrow(RangeError);
    expect(() => logs.stateMachine({ ...database().options, restore: undefined })).toThrow("`restore` is a function");
    const machine = logs.stateMachine(database().options);
    await expect(machine.sync("a")).rejects.toThrow(RangeError);
    const [waiting, loop] = [codeOf(machine.sync("log:a")), logs.follow("a").next()];
    await node.close();
    expect([await waiting, await codeOf(logs.append("a", "x")), (await loop).done]).toEqual(["FAILED", "FAILED", true]);
  });

  scenario("are followed through a snapshot and a restart of the node", async (one, other, sim) => {
    await Promise.all([fill(one, "log:a", 3), fill(one, "log:ab", 2), one.set("log:text", "x")]);
    await one.logs.checkpoint("log:a", 2, "two");
    const stop = new AbortController();
    const { signal } = stop;
    const collect = async (events: AsyncIterable<LogEvent>) => {
      const all = [];
      for await (const { kind, entity, index, value } of events) all.push(`${entity} ${index} ${kind} ${text(value)}`);
      return all;
    };
    const single = collect(other.logs.follow("log:a", { signal }));
    const many = collect(other.logs.follow({ prefix: "log:" }, { signal, from: (name) => (name === "log:a" ? 4 : 2) }));
    await sim.sleep(200);
    sim.kill(1);
    await one.logs.append("log:a", "late");
    await sim.sleep(2000);
    sim.start(1);
    await sim.sleep(6000);
    stop.abort();
    expect(await single).toEqual(["log:a 2 snapshot two", "log:a 3 entry 3", "log:a 4 entry late"]);
    expect(await many).toEqual(["log:ab 2 entry 2", "log:a 4 entry late"]);
    expect(await codeOf(other.logs.follow("log:a", { from: 9 }).next())).toBe("FOREIGN");
    expect(await codeOf(other.logs.follow("log:text").next())).toBe("WRONG_TYPE");
  });
});

describe("a state machine", () => {
  scenario("catches up at its rate, but at once for a strong read", async (one, other, sim) => {
    await fill(one, "log:a", 1000);
    const { of, options } = database();
    const machine = other.logs.stateMachine({ ...options, entriesPerSecond: 100 });
    await sim.sleep(2000);
    expect(Math.abs(of("log:a").length - 200)).toBeLessThan(20);
    const beganMs = sim.now();
    expect(await machine.sync("log:a")).toBe(1000);
    expect(sim.now() - beganMs).toBeLessThan(100);
    expect(of("log:a")).toEqual(numbers(1000));
  });

  scenario("scans at its rate, and takes new entries without waiting for the scan", async (one, other, sim) => {
    await Promise.all(numbers(200).map((name) => fill(one, `log:${name}`, 1)));
    await sim.sleep(500);
    const { rows, of, options } = database();
    other.logs.stateMachine({ ...options, logsPerSecond: 50 });
    await sim.sleep(1000);
    await fill(one, "log:new", 1);
    await sim.sleep(950);
    expect([rows.size, of("log:new")]).toEqual([101, ["1"]]);
    await sim.sleep(2500);
    expect(rows.size).toBe(201);
  });

  scenario("stops one log at an entry that throws, and continues there", async (one, other, sim) => {
    await Promise.all([fill(one, "log:a", 5), fill(one, "log:b", 2), one.set("log:text", "x")]);
    const { of, options } = database();
    const failed = new Set<string>();
    let isBroken = true;
    const machine = other.logs.stateMachine({
      ...options,
      apply: (...args) => (isBroken && args[1] === 3 ? Promise.reject(new Error("full")) : options.apply(...args)),
      onError: (error, entity) => failed.add(`${entity} ${error}`),
    });
    await expect(machine.sync("log:a")).rejects.toThrow("full");
    await sim.sleep(500);
    expect([of("log:a"), of("log:b"), [...failed]]).toEqual([numbers(2), numbers(2), ["log:a Error: full"]]);
    isBroken = false;
    await sim.sleep(6000);
    expect(of("log:a")).toEqual(numbers(5));
  });

  scenario("notices a log that was created again, and a database that stores no index", async (node) => {
    let position = { index: 0, logId: 0 };
    const options = { prefix: "", onError: () => undefined, appliedIndex: () => position };
    await fill(node, "a", 1);
    const forgetful = node.logs.stateMachine({ ...options, apply: () => undefined });
    expect(await codeOf(forgetful.sync("a"))).toBe("INVALID");
    await forgetful.close();
    const machine = node.logs.stateMachine({
      ...options,
      apply: (_, index, _entry, logId) => (position = { index, logId }),
    });
    await machine.sync("a");
    await node.delete("a");
    await fill(node, "a", 2);
    expect([await codeOf(machine.sync("a")), position.index]).toEqual(["FOREIGN", 1]);
  });

  scenario("closes after the entry that is being applied", async (node, _other, sim) => {
    await fill(node, "log:a", 5);
    const { of, options } = database();
    const machine = node.logs.stateMachine({
      ...options,
      apply: (...args) => sim.sleep(1000).then(() => options.apply(...args)),
    });
    await sim.sleep(1500);
    await machine.close();
    expect(of("log:a")).toEqual(numbers(2));
    await sim.sleep(10_000);
    expect(of("log:a")).toEqual(numbers(2));
  });

  it("follows the logs of all groups, and leaves its snapshots to a later follower", async () => {
    const { first, last } = await openCluster(6);
    const entities = numbers(12).map((name) => `log:${name}`);
    const [early, late] = [database(), database()];
    const machine = first.logs.stateMachine({ ...early.options, checkpointEvery: 10 });
    await Promise.all(entities.map((entity) => fill(last, entity, 30)));
    for (const entity of entities)
      await expect.poll(async () => (await last.logs.info(entity))?.first, PATIENT).toBeGreaterThan(1);
    await machine.close();
    last.logs.stateMachine(late.options);
    await expect.poll(() => entities.map(late.of), PATIENT).toEqual(entities.map(() => numbers(30)));
  });
});
