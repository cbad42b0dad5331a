// Goal: a node inside a program lists, watches, reports, backs up and joins as a server does. Method: real nodes in this
// process, and simulated ones for faults.
import { deepStrictEqual } from "node:assert";
import { getEventListeners } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { simulate } from "../../src/api/simulation.ts";
import { clusterStatus } from "../../src/cli/admin/cluster-admin.ts";
import { replaceMachine } from "../../src/cli/admin/replace-machine.ts";
import { backupCluster } from "../../src/tools/transfer/backup/cluster-backup.ts";
import { restoreCluster } from "../../src/tools/transfer/backup/cluster-restore.ts";
import type { KeyState, PlogNode, Watch } from "../../src/index.ts";
import { Printed } from "../backup/nodes.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { text } from "./outcomes.ts";
import { addresses, fill, open, openCluster, openServers, openSpare, PATIENT, sorted, STORAGE } from "./real-nodes.ts";

const SLOW = { tags: "slow", timeout: 180_000 };
const END = { done: true, value: undefined };

async function next(watch: Watch): Promise<string> {
  const { key, value } = (await watch.next()).value as KeyState;
  return `${text(key)}=${value === null ? "absent" : text(value)}`;
}

describe("keys", () => {
  it("lists exactly the live keys of any prefix", async () => {
    const { first: node } = await openCluster(1);
    const model = new Set(await fill(node, "k", 1200));
    const name = fc.string({ unit: fc.constantFrom(...Array.from("a*?[]\\\0\xff")), maxLength: 3 });
    const step = fc.property(name, fc.nat(3), name, async (key, action, prefix) => {
      const bytes = Buffer.from(key, "latin1");
      await (action === 0
        ? node.delete(bytes)
        : node.set(bytes, "v", action === 1 ? { expiresAtMs: Date.UTC(2000) } : {}));
      if (action < 2) model.delete(key);
      else model.add(key);
      const wanted = prefix || key.slice(0, 1) || "k11";
      const listed = await sorted(node.keys({ prefix: Buffer.from(wanted, "latin1") }));
      expect(listed).toEqual([...model].filter((one) => one.startsWith(wanted)).sort());
    });
    await fc.assert(step, { numRuns: 150, endOnFailure: true });
    expect(await sorted(node.keys())).toEqual([...model].sort());
    for (const limit of [0, 1, 1100]) expect(await node.keys({ limit }).toArray()).toHaveLength(limit);
  });

  it("has every acknowledged write, through whichever node", async () => {
    const { first, all } = await openCluster(3);
    const keys = await fill(first, "old", 1100);
    for (const [at, node] of Array.from({ length: 20 }, () => all)
      .flat()
      .entries()) {
      await first.set(`new${at}:`, "v");
      expect(await sorted(node.keys({ prefix: `new${at}:` }))).toEqual([`new${at}:`]);
    }
    const [listed] = await Promise.all([sorted(first.keys({ prefix: "old" })), fill(first, "more", 400)]);
    expect(listed).toEqual(keys);
  });

  it("rejects at a node that has not found its cluster, instead of listing nothing", async () => {
    const node = await openSpare("n4", await addresses(1));
    await expect(node.keys().next()).rejects.toMatchObject({ code: "LOADING" });
    await expect(node.watch({}).next()).rejects.toMatchObject({ code: "LOADING" });
    await expect(node.backup(temporaryDirectory())).rejects.toMatchObject({ code: "LOADING" });
    await expect(node.addNodes(["n4"])).rejects.toMatchObject({ code: "REFUSED" });
    expect(await node.status()).toMatchObject({ ready: false, members: [], moves: null });
  });
});

describe("a watch", () => {
  it("yields the latest states, also after a deletion and an expiry", async () => {
    const { first: node } = await openCluster(1);
    const [one, many] = [node.watch("a:1"), node.watch({ prefix: "a:" })];
    expect(await next(one)).toBe("a:1=absent");
    await node.set("b", "other");
    for (const value of ["x", "y"]) await node.set("a:1", value);
    expect([await next(one), await next(many)]).toEqual(["a:1=y", "a:1=y"]);
    await node.delete("a:1");
    expect([await next(one), await next(many)]).toEqual(["a:1=absent", "a:1=absent"]);
    await node.set("a:2", "z", { expiresAtMs: node.now() + 50 });
    await expect.poll(() => next(many), PATIENT).toBe("a:2=absent");
  });

  it.each(["close", "return", "signal", "node"] as const)("ends while it waits: by %s", async (way) => {
    const { first: node } = await openCluster(1);
    const abort = new AbortController();
    const { signal } = abort;
    const watches = [node.watch("k", { signal }), node.watch({ signal })];
    await watches[0]?.next();
    const waiting = watches.map((watch) => watch.next());
    if (way === "signal") abort.abort();
    else if (way === "node") await node.close();
    else for (const watch of watches) await watch[way]?.();
    expect(await Promise.all([...waiting, ...watches.map((watch) => watch.next())])).toEqual([END, END, END, END]);
    expect(getEventListeners(signal, "abort")).toEqual([]);
  });

  it("is released when it is forgotten, but not while its caller waits", async () => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const { first: node } = await openCluster(1);
    const { signal } = new AbortController();
    const waiting = node.watch({}).next();
    (() => void node.watch({ signal }))();
    const listeners = (): number => {
      collect();
      return getEventListeners(signal, "abort").length;
    };
    await expect.poll(listeners, PATIENT).toBe(0);
    await node.set("k", "v");
    expect(await waiting).toMatchObject({ done: false });
  });

  it("is released when it is closed", async () => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const { first: node } = await openCluster(1);
    const closed = async (): Promise<WeakRef<object>> => {
      const watch = node.watch({ prefix: "inbox/" });
      await watch.ready;
      watch.close();
      return new WeakRef(watch);
    };
    const watch = await closed();
    const isKept = (): boolean => {
      collect();
      return watch.deref() !== undefined;
    };
    await expect.poll(isKept, PATIENT).toBe(false);
  });

  it("catches up if it was not read for long", { tags: "slow" }, async () => {
    const { first: node } = await openCluster(1, { storage: { ...STORAGE, size: "512MiB" } });
    const watch = node.watch({});
    await watch.ready;
    for (let at = 0; at < 1100; at++) await node.set(String(at).padEnd(16_000), "");
    const seen = new Set<string>();
    for await (const { key } of watch) if (seen.add(Buffer.from(key).toString()).size === 1100) break;
    expect(seen.size).toBe(1100);
  });
});

it("ends listings and backups when the node closes, and refuses new ones", async () => {
  const { first: node } = await openCluster(1);
  await fill(node, "k", 100);
  const [list, to] = [node.keys(), join(temporaryDirectory(), "backup")];
  await list.next();
  const backup = node.backup(to, { rate: 1 }).catch((error: unknown) => error);
  await expect.poll(() => existsSync(to), PATIENT).toBe(true);
  await node.close();
  expect(await backup).toMatchObject({ code: "FAILED" });
  expect(existsSync(join(to, "manifest.json"))).toBe(false);
  const late = [list.next(), node.keys().next(), node.status(), node.backup(to), node.addNodes(["n2"])];
  await Promise.all(late.map((call) => expect(call).rejects.toMatchObject({ code: "FAILED" })));
  expect(() => node.watch("k")).toThrow("closed");
});

it("names a bad argument", async () => {
  const { first: node } = await openCluster(1);
  const to = temporaryDirectory();
  const cases: [keyof PlogNode, unknown[], string][] = [
    ["keys", ["user:"], "TypeError.*options"],
    ["keys", [{ prefix: 1 }], "TypeError.*prefix"],
    ["keys", [{ prefix: "\ud800" }], "TypeError.*prefix"],
    ["keys", [{ prefix: "ä".repeat(9000) }], "RangeError.*prefix"],
    ["keys", [{ limit: Number.NaN }], "RangeError.*limit"],
    ["watch", [], "TypeError.*key"],
    ["watch", ["k", () => 1], "TypeError.*options"],
    ["watch", [{ signal: {} }], "TypeError.*signal"],
    ["waitForChange", ["k", 0, { timeout: 1 }], "TypeError.*signal"],
    ["backup", [], "TypeError.*directory"],
    ["backup", [to, { since: 1 }], "TypeError.*since"],
    ["backup", [to, { rate: 0 }], "RangeError.*rate"],
    ["addNodes", ["n2"], "TypeError.*nodes"],
    ["addNodes", [["n2"], { wait: 1 }], "TypeError.*wait"],
    ["removeNodes", [[]], "RangeError.*nodes"],
    ["replaceNode", ["n1", "n 2"], "RangeError.*by"],
  ];
  for (const [call, values, expected] of cases) {
    const called = Promise.resolve().then((): unknown => Reflect.apply(node[call] as () => unknown, node, values));
    expect(await called.catch(String)).toMatch(new RegExp(expected));
  }
  const [n1 = "", n2 = "", n3 = ""] = await addresses(3);
  await expect(open({ node: "n1", nodes: { n1, n2, n3 }, zone: "a" })).rejects.toThrow(/^zone:/);
  await expect(open({ node: "n1", nodes: { n1, n2, n3 }, join: [n2] })).rejects.toThrow(/^nodes:/);
  await expect(open({ node: "n1", nodes: { n1 }, join: n2 as never })).rejects.toThrow(/^join:/);
});

it("lists, watches and backs up several groups, also without one node", SLOW, async () => {
  const { first, last, all } = await openCluster(6);
  await expect.poll(() => sorted(first.keys()), PATIENT).toEqual([]);
  const watch = first.watch({ prefix: "a" });
  await watch.ready;
  const others = await fill(first, "b", 300);
  const keys = await fill(last, "a", 100);
  const seen = new Set<string>();
  const reading = (async () => {
    while (seen.size < keys.length) seen.add(await next(watch));
  })();
  await reading;
  expect(seen).toEqual(new Set(keys.map((key) => `${key}=${key}`)));
  await expect.poll(() => sorted(first.keys({ prefix: "a" })), PATIENT).toEqual(keys);
  const page = first.range({ prefix: "a", reverse: true, limit: 30 });
  const entries = [
    ...(await page.toArray()),
    ...(await last.range({ prefix: "a", reverse: true, cursor: page.cursor }).toArray()),
  ];
  expect(entries.map(({ value }) => text(value))).toEqual(keys.toReversed());
  expect((await first.status()).keys).toBeLessThan(400);
  // The cluster map is at three of the nodes. The others pass an order on.
  for (const node of all) await expect(node.removeNodes(["n9"])).rejects.toThrow("there is no node n9");

  const [full, later] = [temporaryDirectory(), temporaryDirectory()];
  expect(await first.backup(full)).toEqual({ keys: 400, keysRead: 400, unreadable: 0 });
  await expect(first.backup(full)).rejects.toMatchObject({ code: "INVALID" });
  const expiresAtMs = first.now() + 3_600_000;
  await first.set("a0", "new", { expiresAtMs });
  await first.delete(others.pop() ?? "");
  await last.close();
  expect((await first.backup(later, { since: full })).keysRead).toBeLessThan(399);
  await expect
    .poll(async () => (await first.status()).members, PATIENT)
    .toContainEqual({ node: "n6", zone: "z2", role: "silent" });
  expect((await first.status()).problems.map(({ kind }) => kind)).toContain("node-missing");

  const { config, servers, peers, directory } = await openServers(1);
  expect(await restoreCluster({ config, from: later, policy: "missing", rate: 0 }, new Printed())).toBe(0);
  await servers[0]?.close();
  const restored = await open({ node: "n1", nodes: { n1: peers[0] ?? "" }, data: join(directory, "n1") });
  expect(await sorted(restored.keys())).toEqual([...keys, ...others]);
  expect(await restored.getWithVersion("a0")).toMatchObject({ value: Buffer.from("new"), expiresAtMs });
});

it("backs up a log with its snapshot and request ids, while transactions run", async () => {
  const [{ first, last }, from] = [await openCluster(3), join(temporaryDirectory(), "backup")];
  for (const id of "abcde") await first.logs.append("log", id.repeat(100_000), { requestId: id });
  await first.logs.checkpoint("log", 1, "state");
  const transfer = () => last.transaction((tx) => Promise.all([tx.increment("x", -1), tx.increment("y")]));
  await transfer();
  let isOver = false;
  const backup = first.backup(from).finally(() => (isOver = true));
  while (!isOver) await transfer();
  expect(await backup).toMatchObject({ keys: 3, unreadable: 0 });

  const { config, servers, peers, directory } = await openServers(1);
  expect(await restoreCluster({ config, from, policy: "missing", rate: 0 }, new Printed())).toBe(0);
  await servers[0]?.close();
  const restored = await open({ node: "n1", nodes: { n1: peers[0] ?? "" }, data: join(directory, "n1") });
  const stateAt = ({ logs }: PlogNode) =>
    Promise.all([logs.info("log"), logs.snapshot("log"), logs.read("log", { from: 2 })]);
  const [[info, ...rest], [savedInfo, ...saved]] = [await stateAt(restored), await stateAt(first)];
  deepStrictEqual([{ ...info, logId: savedInfo?.logId }, rest], [savedInfo, saved]);
  expect(info?.logId).not.toBe(savedInfo?.logId);
  expect(await restored.logs.append("log", "b".repeat(100_000), { requestId: "b" })).toBe(2);
  expect((await restored.increment("x", 0)) + (await restored.increment("y", 0))).toBe(0n);
});

it("gives keys to a node that joins a cluster without servers", SLOW, async () => {
  const { first, peers } = await openCluster(3, { requestMs: 3000 });
  const keys = await fill(first, "k", 200);
  const added = await openSpare("n4", peers.slice(2), { zone: "z3" });
  await first.addNodes(["n4"], { wait: true });
  const status = await added.status();
  expect(status).toMatchObject({ ready: true, zone: "z3", moves: null });
  expect(status.keys).toBeGreaterThan(100);
  expect((await first.status()).members).toContainEqual({ node: "n4", zone: "z3", role: "voter" });
  await first.close();
  await expect.poll(() => sorted(added.keys()), PATIENT).toEqual(keys);
  expect(await added.backup(temporaryDirectory())).toMatchObject({ keys: 200 });
});

it("takes the place of a server by the commands of operators", SLOW, async () => {
  const { config, peers, client, servers } = await openServers(3);
  await client.ask("SET", "k", "v");
  const node = await openSpare("n4", peers);
  await expect.poll(() => replaceMachine({ config }, "n3", "n4", new Printed()), PATIENT).toBe(0);
  expect(await replaceMachine({ config, wait: true }, "n3", "n4", new Printed())).toBe(0);
  await servers[2]?.close();
  const printed = new Printed();
  expect(await clusterStatus({ config }, printed)).toBe(0);
  expect(printed.events).toContainEqual(expect.objectContaining({ node: "n4", reached: true, keys: 1 }));
  expect(await backupCluster({ config, to: temporaryDirectory(), rate: 0 }, printed)).toBe(0);
  await servers[1]?.close();
  expect(text(await node.get("k"))).toBe("v");
  expect(await node.backup(temporaryDirectory())).toMatchObject({ keys: 1 });
  const watch = node.watch({ prefix: "w" });
  await servers[0]?.close();
  await expect(watch.next()).rejects.toMatchObject({ code: "NOQUORUM" });
  await expect(node.backup(temporaryDirectory())).rejects.toMatchObject({ code: "NOQUORUM" });
});

it("lists, watches and reports in a simulation, on virtual time and across restarts", { tags: "slow" }, async () => {
  const run = () =>
    simulate({ seed: 5, faults: [] }, async (sim) => {
      const [a, b] = sim.nodes as [PlogNode, PlogNode];
      const keys = await fill(a, "k", 20);
      expect(await sorted(b.keys({ prefix: "k" }))).toEqual(keys);
      const version = await a.set("lease", "v", { expiresAtMs: sim.now() + 60_000 });
      expect(await b.waitForChange("lease", version ?? 0)).toBeNull();
      const killed = b.watch({ prefix: "w" });
      sim.kill(1);
      await expect(killed.next()).rejects.toMatchObject({ code: "LOADING" });
      await sim.calm();
      await sim.sleep(2000);
      const watch = b.watch({ prefix: "w" });
      await a.set("w", "1");
      expect(await next(watch)).toBe("w=1");
      expect(await b.status()).toMatchObject({ node: "n2", ready: true, problems: [] });
      for (const other of [0, 2]) sim.kill(other);
      await expect(b.get("w")).rejects.toMatchObject({ code: "NOQUORUM" });
      await expect(b.keys({ prefix: "none" }).next()).rejects.toMatchObject({ code: "NOQUORUM" });
      expect(await b.status()).toMatchObject({ ready: false });
    });
  expect(await run()).toEqual(await run());
});
