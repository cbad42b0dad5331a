// Goal: the index of some slots has all keys and what is recorded of each, as long as somebody uses it, and takes no memory
// afterwards. Method: a store in memory, and steps at chosen times.
import { expect, it, onTestFinished, vi } from "vitest";
import { SLOTS, slotOfName } from "../../../src/base/hash-slot.ts";
import { type Key, userKey } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import { encodeHeader, RECORD_HEADER_BYTES } from "../../../src/codec/record.ts";
import { FIRST_PAGE, type PagePlace } from "../../../src/replica/moves/exchange.ts";
import { SlotDigest } from "../../../src/replica/moves/slot-digest.ts";
import { HashRanges } from "../../../src/replica/gate/ranges.ts";
import { HeldKeys } from "../../../src/replica/moves/held-keys.ts";
import { SlotIndex } from "../../../src/replica/moves/slot-index.ts";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.ts";
import { NO_BALLOT } from "../../../src/paxos/ballot.ts";
import type { Context } from "../../../src/paxos/context.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../../src/sim/store/memory-store.ts";

const ALL = { first: 0, last: SLOTS - 1 };
const KEYS = 500;
const RIGHTS = { learner: false, votesFrom: 0, loss: 0, promised: NO_BALLOT, accepted: NO_BALLOT, proposer: 0 };
const old = (i: number): Key => userKey(`old:${i}`);

/** A store with some keys, whose batches become durable when the test says so. */
class Indexed {
  readonly index: SlotIndex;
  readonly #later: (() => void)[] = [];
  readonly store = openMemoryStore(
    { disk: new MemoryDisk("0".repeat(32)), nodeId: "n1", schedule: (run) => void this.#later.push(run) },
    { onDurable: (token) => (this.#ended = token), onRead: ignore, onFailed: ignore, onDamaged: ignore },
  );
  readonly #tops = new Map<Key, number>();
  #ended = 0;

  constructor() {
    const context = { replicas: 3, loss: 0, lossAll: 0, lossOpen: false } as Context;
    const held = new HeldKeys(this.store, context, new HashRanges(this.store, new SlotNotes(this.store, 0)));
    const host = { store: this.store, held, submit: () => 1, endedThrough: () => this.#ended };
    this.index = new SlotIndex({ ...host, hasEnded: (token) => token <= this.#ended }, 2);
    for (let i = 0; i < KEYS; i++) this.put(old(i));
    this.flush();
  }

  put(key: Key): void {
    const position = (this.#tops.get(key) ?? 0) + 1;
    this.#tops.set(key, position);
    const value = Buffer.from(String(position));
    const entry = makeEntry(
      { position, tombstone: false, version: position, expiryMs: 0, leader: 0, coveredFrom: 1, value },
      [],
    );
    const header = new Uint8Array(RECORD_HEADER_BYTES);
    encodeHeader(
      { ...RIGHTS, position, floor: position, entry, chosen: true, baseHash: 0, live: true, expiryMs: 0 },
      header,
      false,
    );
    this.store.put(key, position, position, header, entry.bytes);
    this.index.note(key, this.store.submit());
  }

  drop(key: Key): void {
    this.store.drop(key);
    this.index.note(key, this.store.submit());
  }

  flush(): void {
    for (const run of this.#later.splice(0)) run();
  }

  runUntilComplete(): void {
    for (let steps = 0; !this.index.has(ALL) && steps < 100; steps++) this.index.step(100, 1);
    expect(this.index.isComplete(ALL)).toBe(true);
  }

  keysFrom(from: PagePlace): (readonly [Key, number])[] {
    const found: (readonly [Key, number])[] = [];
    for (let next: PagePlace | null = from; next !== null;) {
      const page = this.index.page(ALL, next, 7);
      if (page === null) throw new Error("the place is unknown");
      for (const { key, position, hash } of page.keys) found.push([key, hash === 0 ? 0 : position]);
      next = page.next;
    }
    return found;
  }
}

const ignore = (): void => undefined;

it("has all keys, also those that were written after the walk", () => {
  const indexed = new Indexed();
  const { index } = indexed;
  indexed.runUntilComplete();
  indexed.put(userKey("new"));
  indexed.put(old(1));
  expect(index.count(ALL)).toBe(KEYS + 1);
  expect(index.settle(ALL)).toBe(false);
  indexed.flush();
  expect(index.settle(ALL)).toBe(true);
  const keys = new Map(indexed.keysFrom(FIRST_PAGE));
  expect(keys.size).toBe(KEYS + 1);
  expect([keys.get(userKey("new")), keys.get(old(1)), keys.get(old(2))]).toEqual([1, 2, 1]);
});

it("walks the store eight times for all ranges, and finds the keys that were written in between", () => {
  const indexed = new Indexed();
  const { index } = indexed;
  const walks = vi.spyOn(indexed.store, "beginIteration");
  const stored = new Set(Array.from({ length: KEYS }, (_, i) => old(i)));
  for (let first = 0; first < SLOTS; first += 128) {
    const range = { first, last: first + 127 };
    for (let steps = 0; !index.has(range) && steps < 100; steps++) index.step(100, 1);
    const wanted = [...stored].filter((key) => slotOfName(key) >= first && slotOfName(key) <= range.last);
    expect(index.all(range).sort()).toEqual(wanted.sort());
    index.forget(range);
    for (let i = 0; i < 12; i++) {
      const key = userKey(`new:${first}:${i % 2}`);
      stored.add(key);
      indexed.put(key);
    }
    indexed.flush();
  }
  expect(walks).toHaveBeenCalledTimes(8);
});

it("is complete soon, also while clients change more keys than a step examines", () => {
  const indexed = new Indexed();
  const { index } = indexed;
  for (let steps = 0; !index.has(ALL); steps++) {
    expect(steps).toBeLessThan(50);
    for (let i = 0; i < 100; i++) indexed.put(old((steps * 100 + i) % KEYS));
    index.step(50, 1);
    indexed.flush();
  }
});

it("lists what has changed since a page was asked for", () => {
  const indexed = new Indexed();
  const { index } = indexed;
  indexed.runUntilComplete();
  const place = index.placeOfChanges;
  expect(index.hasChanges(ALL, place)).toBe(false);
  for (let i = 0; i < 20; i++) indexed.put(old(i));
  indexed.drop(old(3));
  indexed.flush();
  expect(index.hasChanges(ALL, place)).toBe(true);
  const changed = new Map(indexed.keysFrom(place));
  expect(changed.size).toBe(20);
  expect([changed.get(old(0)), changed.get(old(3))]).toEqual([2, 0]);
});

it("knows the digest of what is recorded, whatever has changed while it was summed up", () => {
  const indexed = new Indexed();
  const { index } = indexed;
  indexed.runUntilComplete();
  const random = new Random(7);
  index.prepareDigest(ALL, 11);
  for (let steps = 0; steps < 300; steps++) {
    const key = random.chance(0.2) ? userKey(`new:${steps}`) : old(random.below(KEYS));
    if (random.chance(0.1)) indexed.drop(key);
    else indexed.put(key);
    if (random.chance(0.5)) indexed.flush();
    index.step(50, 1);
  }
  indexed.flush();
  const kept = index.digestOf(ALL, 11);
  index.prepareDigest(ALL, 12); // forgets the other one
  expect(kept).toMatch(/^[0-9a-f]+(-[0-9a-f]+){4}$/);
  expect(index.digestOf(ALL, 11)).toBe(kept);
  indexed.put(old(0));
  expect(index.digestOf(ALL, 11)).toBeNull();
  indexed.flush();
  expect(index.digestOf(ALL, 11)).not.toBe(kept);
});

it("adds up only what has changed when the slots close", () => {
  const indexed = new Indexed();
  const { index } = indexed;
  indexed.runUntilComplete();
  index.prepareDigest(ALL, 11);
  for (let steps = 0; steps < 2 * SLOTS; steps += 1000) index.step(1000, 1);
  indexed.put(old(1));
  indexed.flush();
  const add = vi.spyOn(SlotDigest.prototype, "add");
  onTestFinished(() => {
    add.mockRestore();
  });
  expect(index.digestOf(ALL, 11)).not.toBeNull();
  expect(add).toHaveBeenCalledOnce();
});

it("forgets everything when nobody has asked for a minute, and begins anew later", () => {
  const indexed = new Indexed();
  const { index } = indexed;
  indexed.runUntilComplete();
  const place = index.page(ALL, FIRST_PAGE, 10)?.next;
  index.step(100, 1000);
  index.step(100, 50_000);
  expect(index.isComplete(ALL)).toBe(true);
  expect(index.isWorking, "complete lists let the replica rest").toBe(false);
  index.step(100, 70_000);
  expect(index.isComplete(ALL)).toBe(false);
  indexed.put(userKey("new"));
  expect(index.count(ALL)).toBe(0);
  indexed.runUntilComplete();
  // The order of the keys can be another one now.
  expect(index.page(ALL, place ?? FIRST_PAGE, 10)).toBeNull();
});
