/**
 * Several callers share one store. Each namespace fulfils the whole store contract, alone and beside others, and no
 * caller's `submit` affects the guarantees of another.
 */
import { describe, expect, it } from "vitest";
import { Random } from "../../src/base/random.ts";
import { type Key, rawKey, userKey } from "../../src/base/key.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { type MemoryFaults, openMemoryStore } from "../../src/sim/store/memory-store.ts";
import { SharedStore } from "../../src/storage/shared-store.ts";
import { keyInNamespace, namespaceOf, namespacePrefix, NO_NAMESPACE } from "../../src/storage/namespace.ts";
import { DIGEST_BUCKETS, type Store } from "../../src/storage/store.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { storeContract } from "./contract.ts";
import { bytes, closed, expectBytes, header, load, type Place, shape } from "./contract-tools.ts";
import { nativePlace, openStore } from "./native-place.ts";
import { Recorder } from "./recorder.ts";

const later = (run: () => void): void => void setImmediate(run);

/** A namespace of a native store, as a place of its own. */
function namespacePlace(namespace: number, size: number): Place {
  const inner = nativePlace(size);
  return {
    open: async (options, sink) => {
      const shared = new SharedStore(later);
      // The contract's recorder receives the results of the namespace, and the shared store those of the engine.
      shared.attach(await inner.open(options, shared as unknown as Recorder));
      return shared.open(namespace, sink);
    },
    corrupt: (key, position, value) => inner.corrupt(key, position, value),
  };
}

storeContract({ name: "a namespace of a native store", makePlace: (size) => namespacePlace(5, size) });
storeContract({
  name: "the keys of a native store outside of namespaces",
  makePlace: (size) => namespacePlace(NO_NAMESPACE, size),
});

interface Caller {
  readonly store: Store;
  readonly sink: Recorder;
}

async function nativeCallers(namespaces: readonly number[], directory = temporaryDirectory()): Promise<Caller[]> {
  const shared = new SharedStore(later);
  shared.attach(await openStore({ volumes: [directory], sizeBytes: 64 << 20, nodeId: "n1" }, shared));
  return namespaces.map((namespace) => callerOf(shared, namespace));
}

function callerOf(shared: SharedStore, namespace: number): Caller {
  const sink = new Recorder();
  return { store: shared.open(namespace, sink), sink };
}

/** Two callers of a memory store. The test decides when batches complete. */
function steppedCallers(faults: MemoryFaults = {}) {
  const waiting: (() => void)[] = [];
  const step = (): void => waiting.shift()?.();
  const shared = new SharedStore((run) => waiting.push(run));
  const disk = new MemoryDisk("0123456789abcdef0123456789abcdef");
  shared.attach(openMemoryStore({ disk, nodeId: "n1", schedule: (run) => waiting.push(run), faults }, shared));
  const [a, b] = [callerOf(shared, 1), callerOf(shared, 2)];
  return { a, b, step, waiting };
}

function keysOf(store: Store): Key[] {
  const keys: Key[] = [];
  store.forEachKey((key) => keys.push(key));
  return keys.toSorted();
}

describe("keys of a namespace", () => {
  it("name their namespace, unlike all other keys", () => {
    const key = rawKey(namespacePrefix(15) + "uname");
    expect(namespaceOf(key)).toBe(15);
    expect(keyInNamespace(key)).toBe("uname");
    for (const text of ["uname", "\xff", "\xff\x10", "\xfe\x01x"]) expect(namespaceOf(rawKey(text))).toBe(-1);
  });
});

describe("callers that share a store", () => {
  it("see only their own keys, values, iterations and digests, also after a restart", async () => {
    const directory = temporaryDirectory();
    const random = new Random(7);
    let callers = await nativeCallers([0, 3, 15], directory);
    expect(callers.map(({ store }) => store.facts.recoveredKeys)).toEqual([0, 0, 0]);
    const held = callers.map(() => new Map<Key, Uint8Array>());
    for (let i = 0; i < 600; i++) {
      const index = random.below(2); // the last namespace stays empty
      const key = userKey(String(random.below(200)));
      const value = bytes(random.below(300), i);
      callers[index]?.store.put(key, i + 1, i + 1, header(1), value);
      held[index]?.set(key, value);
      if (random.below(4) === 0) callers[random.below(3)]?.store.submit();
    }
    for (const { store, sink } of callers) {
      const token = store.submit();
      if (token > 0) expect(await sink.ended(token)).toBe("ok");
    }
    for (let round = 0; round < 2; round++) {
      for (const [index, { store }] of callers.entries()) {
        expect(keysOf(store)).toEqual([...(held[index]?.keys() ?? [])].toSorted());
        for (const [key, value] of held[index] ?? []) {
          const found = store.newest(key);
          if (found === "on-disk") expect(round, "in memory before the restart").toBe(1);
          else expectBytes(found as Uint8Array, value);
          expect(load(store, key).slots).toBe(1);
        }
      }
      expect(callers[2]?.store.newest(userKey("1"))).toBeNull();
      await Promise.all(callers.map(({ store }) => closed(store)));
      callers = await nativeCallers([0, 3, 15], directory);
      expect(callers.map(({ store }) => store.facts.recoveredKeys > 0)).toEqual([true, true, false]);
    }
    await Promise.all(callers.map(({ store }) => closed(store)));
  });

  it("see only their own keys if one of them uses no namespace", async () => {
    const [root, other] = await nativeCallers([NO_NAMESPACE, 3]);
    if (root === undefined || other === undefined) throw new Error("two callers");
    for (const [{ store, sink }, name] of [
      [root, "a"],
      [other, "b"],
    ] as const) {
      for (let i = 0; i < 100; i++) store.put(userKey(name + String(i)), 1, 1, header(1), bytes(20, i));
      expect(await sink.ended(store.submit())).toBe("ok");
    }
    const names = (name: string): Key[] => Array.from({ length: 100 }, (_, i) => userKey(name + String(i))).toSorted();
    expect([keysOf(root.store), keysOf(other.store)]).toEqual([names("a"), names("b")]);
    expect(load(root.store, userKey("b1")).slots).toBe(0);
    await Promise.all([closed(root.store), closed(other.store)]);
  });

  it("can open a namespace again that was closed", async () => {
    const shared = new SharedStore(later);
    shared.attach(await openStore({ volumes: [temporaryDirectory()], sizeBytes: 64 << 20, nodeId: "n1" }, shared));
    const [kept, first] = [callerOf(shared, 15), callerOf(shared, 3)];
    expect(first.store.facts.recoveredKeys).toBe(0);
    first.store.put(userKey("x"), 1, 1, header(1), bytes(20, 1));
    await first.sink.ended(first.store.submit());
    await closed(first.store);
    const second = callerOf(shared, 3);
    expect(second.store.facts.recoveredKeys).toBeGreaterThan(0);
    expect(keysOf(second.store)).toEqual([userKey("x")]);
    await Promise.all([closed(second.store), closed(kept.store)]);
  });

  it("have equal digests for equal keys, whatever else the store contains, and find a difference", async () => {
    const left = await nativeCallers([4, 5]);
    const right = await nativeCallers([4]);
    const [one, noise, other] = [left[0], left[1], right[0]];
    if (one === undefined || noise === undefined || other === undefined) throw new Error("three callers");
    for (let i = 0; i < 500; i++) {
      for (const { store } of [one, noise, other]) store.put(userKey(`k${i}`), 1, 0, header(1), bytes(20, i));
    }
    other.store.put(userKey("k77"), 2, 1, header(1), bytes(20, 1000));
    for (const { store, sink } of [one, noise, other]) expect(await sink.ended(store.submit())).toBe("ok");
    const [mine, theirs] = [one.store.digests(0, DIGEST_BUCKETS), other.store.digests(0, DIGEST_BUCKETS)];
    const different = [...mine.keys()].filter((bucket) => mine[bucket] !== theirs[bucket]);
    expect(different).toHaveLength(1);
    const bucket = different[0] ?? 0;
    // The digests of a range are the same in every larger range.
    for (const [first, count] of [
      [bucket, 1],
      [bucket - (bucket > 5 ? 5 : 0), 40],
      [1, 100],
      [15, 3],
    ] as const) {
      expect([...one.store.digests(first, count)]).toEqual([...mine.subarray(first, first + count)]);
    }
    const found: Key[] = [];
    const cursor = one.store.beginIteration(one.store.placeOfBucket(bucket), one.store.placeOfBucket(bucket + 1));
    while (!cursor.done) one.store.iterate(cursor, 10, (key) => found.push(key));
    expect(found).toContain(userKey("k77"));
    expect(found.length).toBeLessThan(20);
    await Promise.all([...left, ...right].map(({ store }) => closed(store)));
  });

  it("receive their own tokens in order, also if another caller submitted their puts", () => {
    const { a, b, step } = steppedCallers();
    a.store.put(userKey("x"), 1, 0, header(1), bytes(10, 1));
    b.store.put(userKey("y"), 1, 0, header(1), bytes(10, 2));
    expect(b.store.submit()).toBe(1);
    expect(a.store.submit()).toBe(1); // b's batch contains it
    expect([a.sink.durable, b.sink.durable]).toEqual([[], []]);
    step();
    expect([a.sink.durable, b.sink.durable]).toEqual([[{ token: 1, status: "ok" }], [{ token: 1, status: "ok" }]]);
    a.store.put(userKey("x"), 2, 1, header(1), bytes(10, 3));
    b.store.put(userKey("y"), 2, 1, header(1), bytes(10, 4));
    expect(b.store.submit()).toBe(2);
    step();
    expect(a.sink.durable).toHaveLength(1); // no result before the caller has submitted
    expect(a.store.submit()).toBe(2);
    expect(a.sink.durable).toHaveLength(1); // no result during the call
    step();
    expect(a.sink.durable.at(-1)).toEqual({ token: 2, status: "ok" });
    expect(shape(load(a.store, userKey("x")))).toEqual(["1/0:1", "2/1:1"]);
    expect(a.store.submit()).toBe(0);
  });

  it("learn that a batch was rejected only if it contained their records", () => {
    const refused = new Set([1]);
    const { a, b, step } = steppedCallers({ batch: (token) => (refused.has(token) ? "disk-full" : "ok") });
    a.store.put(userKey("x"), 1, 0, header(1), bytes(10, 1));
    b.store.put(userKey("y"), 1, 0, header(1), bytes(10, 2));
    b.store.submit();
    a.store.put(userKey("x2"), 1, 0, header(1), bytes(10, 1));
    expect(a.store.submit()).toBe(1); // the rejected batch contained one part, this one contains the other
    b.store.put(userKey("z"), 1, 0, header(1), bytes(10, 2));
    b.store.submit();
    for (let i = 0; i < 3; i++) step();
    expect(a.sink.durable).toEqual([{ token: 1, status: "disk-full" }]);
    expect(b.sink.durable).toEqual([
      { token: 1, status: "disk-full" },
      { token: 2, status: "ok" },
    ]);
  });

  it("get the results of their own reads, whatever tags the others use", async () => {
    const [a, b] = await nativeCallers([1, 2]);
    if (a === undefined || b === undefined) throw new Error("two callers");
    for (const [{ store, sink }, seed] of [
      [a, 1],
      [b, 2],
    ] as const) {
      store.put(userKey("k"), 1, 0, header(1), bytes(100, seed));
      await sink.ended(store.submit());
    }
    a.store.read(7, userKey("k"), 1);
    b.store.read(7, userKey("k"), 1);
    a.store.submit();
    b.store.submit();
    expectBytes((await a.sink.answered(7)).value, bytes(100, 1));
    expectBytes((await b.sink.answered(7)).value, bytes(100, 2));
    await closed(a.store);
    // The other caller continues.
    b.store.put(userKey("k"), 2, 1, header(1), bytes(100, 3));
    expect(await b.sink.ended(b.store.submit())).toBe("ok");
    await closed(b.store);
  });
});
