/** The life of pages on simulated nodes, with the usual sizes and times. */
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { slotOfName } from "../../src/base/hash-slot.ts";
import { type Key, userKey } from "../../src/base/key.ts";
import type { CallOutcome } from "../../src/executor/call.ts";
import { PageStore } from "../../src/executor/pages/page-store.ts";
import type { LoadedPage } from "../../src/executor/pages/pages.ts";
import type { Node } from "../../src/node/node.ts";
import type { Keyspace } from "../../src/values/keyspace.ts";
import type { Operation } from "../../src/values/operation.ts";
import { List } from "../../src/values/structures/list.ts";
import { type NodesOptions, SimulatedNodes } from "../../src/sim/nodes.ts";
import { storedPages } from "../verification/nodes/structures/audit.ts";
import { storedKeys } from "../support/stored-keys.ts";
import { INTENTS } from "../verification/nodes/transactions/tuning.ts";

const KEY = userKey("list");
const ELEMENT = "e".repeat(1000);
let cluster: SimulatedNodes;

afterEach(() => cluster.end());

const until = (holds: () => boolean, withinMs = 2000) => expect(cluster.runUntil(holds, withinMs)).toBe(true);
const nodeOf = (id = "n1") => cluster.host(id).process?.opened?.node as Node;
const pageCount = () => Math.max(...cluster.hosts.map((host) => storedPages(host).length));

function start(options: Partial<NodesOptions> = {}): void {
  cluster = new SimulatedNodes({ seed: 1, nodes: 3, ...options });
  until(() => cluster.hosts.every((host) => cluster.isWhole(host)), 10_000);
}

function resultOf<T>(begin: (done: (result: T) => void) => unknown): T {
  const results: T[] = [];
  begin((result) => results.push(result));
  until(() => results.length > 0, 10_000);
  return results[0] as T;
}

function call<T>(use: (list: List) => T, id = "n1"): CallOutcome<T> {
  const run = (keyspace: Keyspace) => use(new List(keyspace.tree(KEY, "list")));
  return resultOf((done) => nodeOf(id).executor.submit({ keys: [KEY], access: "write", run }, done));
}

const push = (count: number) =>
  call((list) => {
    for (let n = 0; n < count; n++) list.push("right", ELEMENT);
  });
const readAll = (id: string) => call((list) => list.range(0, list.size).length, id);
const write = (key: Key, operation: Operation) =>
  resultOf((done) => nodeOf("n2").write(key, operation, { onWrite: (_, { status }) => done(status), onRead: done }, 0));

describe("pages", () => {
  it("are in no list, count or notification", () => {
    start();
    const node = nodeOf();
    const seen = new Set<Key>();
    const see = (key: Key) => void seen.add(key);
    node.listen(see);
    // The lists also cover undecided keys, so they are read while the pages are written.
    for (let us = 0; us < 5000; us += 100) {
      cluster.time.after(us, () => {
        storedKeys(node).forEach(see);
      });
    }
    push(200);
    expect(node.stats().pages).toBeGreaterThan(20);
    expect([...seen]).toEqual([KEY]);
    expect([node.countKeys(), node.countBySlot(0).reduce((a, b) => a + b)]).toEqual([1, 1]);
  });

  it("count for the size of their owner's slot", () => {
    start();
    push(200);
    let total = 0;
    const add = (key: Key, bytes: number) => void (total += slotOfName(key) === slotOfName(KEY) ? bytes : 0);
    expect(nodeOf().groupKeys(0)?.measure(0n, 100_000, add).next).toBe(null);
    expect(total).toBeGreaterThan(200 * ELEMENT.length);
  });

  it("are loaded from the local replica without a majority, up to a number of bytes", () => {
    start();
    push(400);
    const names = storedPages(cluster.host("n1"));
    for (const id of ["n2", "n3"]) cluster.kill(cluster.host(id), "silent");
    const load = (maxBytes: number) =>
      resultOf<readonly LoadedPage[]>((done) => nodeOf().pages.load(names, done, maxBytes));
    expect(load(Infinity).filter((page) => page instanceof Uint8Array).length).toBe(names.length);
    expect(load(10_000).length).toBeLessThan(names.length / 2);
  });

  it.each<[string, () => Operation]>([
    ["DEL", () => ({ kind: "delete" })],
    [
      "SET",
      () => ({ kind: "set", value: Uint8Array.of(1), expiryMs: 0, condition: { kind: "none" }, returnOld: false }),
    ],
    ["expiry", () => ({ kind: "expire", expiryMs: nodeOf().now().wallMs + 100 })],
  ])("are freed after %s without the sweep, and then forgotten", (_, operation) => {
    start({ tuning: { collection: { passSeconds: 4 } } });
    push(200);
    const written = pageCount();
    expect(write(KEY, operation())).toBe("ok");
    until(() => pageCount() === 0, 3000);
    until(() => nodeOf().stats().forgottenKeys >= written, 20_000);
    expect(nodeOf().stats().pageSweeps).toBe(0);
  });

  it("of a large structure are deleted in small portions, with pauses that follow the disks", () => {
    start({ leastFlushUs: 20_000, mostFlushUs: 20_000 });
    push(2500);
    const written = pageCount();
    write(KEY, { kind: "delete" });
    cluster.runUntil(() => false, 400);
    expect(pageCount()).toBeGreaterThan(written / 2);
    until(() => pageCount() === 0, 10_000);
  });

  it.each([
    { flushMs: 10, writers: 0, least: 200, most: 1024 },
    { flushMs: 300, writers: 0, least: 1, most: 128 },
    { flushMs: 300, writers: 12, least: 200, most: 1024 },
  ])(
    "are deleted at the pace of flushes of $flushMs ms, and of writers ($writers)",
    { tags: "slow" },
    ({ flushMs, writers, least, most }) => {
      start({ leastFlushUs: 1000, mostFlushUs: 1000 });
      for (let n = 0; n < 4; n++) push(2500);
      cluster.runUntil(() => false, 6000);
      let [open, mostOpen] = [0, 0];
      const remove = PageStore.prototype.delete;
      const spy = vi.spyOn(PageStore.prototype, "delete").mockImplementation(function (this: PageStore, name, done) {
        mostOpen = Math.max(mostOpen, ++open);
        remove.call(this, name, (isGone) => {
          open--;
          done(isGone);
        });
      });
      onTestFinished(() => spy.mockRestore());
      for (const host of cluster.hosts) host.slowness = flushMs;
      write(KEY, { kind: "delete" });
      // By then, the inner pages have been read, and the leaves are due.
      cluster.runUntil(() => false, 4500);
      for (let writer = 0; writer < writers; writer++) {
        const key = userKey(`other:${writer}`);
        const run = (keyspace: Keyspace) => {
          const list = new List(keyspace.tree(key, "list"));
          for (let n = 0; n < 400; n++) list.push("right", ELEMENT);
        };
        nodeOf().executor.submit({ keys: [key], access: "write", run }, () => undefined);
      }
      cluster.runUntil(() => false, 2000);
      expect(mostOpen).toBeGreaterThanOrEqual(least);
      expect(mostOpen).toBeLessThanOrEqual(most);
      if (writers > 0) return; // their pages stay
      cluster.runUntil(() => false, 8500);
      expect(pageCount()).toBe(0);
    },
  );

  it("leave the cache of every node when another one deletes them", () => {
    start();
    push(200);
    readAll("n3");
    expect(nodeOf("n3").pages.cache.bytes).toBeGreaterThan(200 * ELEMENT.length);
    write(KEY, { kind: "delete" });
    until(() => pageCount() === 0, 30_000);
    until(() => cluster.hosts.every(({ id }) => nodeOf(id).pages.cache.bytes === 0));
  });

  it("stay for the readers of a replaced root", () => {
    start();
    push(200);
    const written = pageCount();
    call((list) => list.trim(0, 1));
    expect(cluster.runUntil(() => pageCount() < written, 4000)).toBe(false);
    until(() => pageCount() === 0);
  });

  it("that are freed during a long walk are not taken for lost", () => {
    start({ tuning: { pages: { freeDelayMs: 0 } } });
    push(200);
    const written = pageCount();
    const { pages, executor } = nodeOf("n2");
    const load = pages.load.bind(pages);
    const held: (() => void)[] = [];
    let loads = 0;
    // The walk gets a new root just before it begins to read ahead.
    pages.load = (...request) => (++loads === 6 ? void held.push(() => load(...request)) : load(...request));
    const run = (keyspace: Keyspace) => {
      const list = new List(keyspace.tree(KEY, "list"));
      for (let at = 16; at < list.size; at++) list.range(at, at + 1);
      return list.size;
    };
    const outcome = resultOf((done) => {
      executor.submit({ keys: [KEY], access: "read", run }, done);
      until(() => held.length > 0);
      call((list) => list.trim(70, 200));
      until(() => pageCount() <= written - 8);
      for (const resume of held) resume();
    });
    expect(outcome).toEqual({ status: "ok", result: 130 });
  });

  it.each([0, 100])("of a node that died before its commit are freed by a fence, which keeps %i elements", (count) => {
    start({ tuning: { commits: INTENTS, pages: { sweepPauseMs: 600, fenceAfterMs: 3000, freeDelayMs: 0 } } });
    push(count);
    const before = pageCount();
    nodeOf().commits.commit = (_branches, _age, _deadline, done) => done({ status: "unknown", message: "" });
    push(100);
    cluster.kill(cluster.host("n1"));
    expect(cluster.runUntil(() => pageCount() <= before, 3000)).toBe(false);
    until(() => pageCount() === before, 10_000);
    expect(readAll("n2")).toEqual({ status: "ok", result: count });
  });

  it("that are lost give an error, and the rest can be deleted", () => {
    start();
    push(50);
    write(storedPages(cluster.host("n1"))[0] as Key, { kind: "delete" });
    cluster.runUntil(() => false, 200);
    expect(readAll("n2")).toMatchObject({ status: "not-applied", code: "CORRUPT" });
    write(KEY, { kind: "delete" });
    until(() => pageCount() === 0);
  });
});
