// Goal: a namespace is emptied between two groups, and no crash in between leaves a part of the data that a group takes for
// all of them. Method: a store in memory whose process dies after each number of steps.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import type { Clock } from "../../src/base/clock.ts";
import type { GroupInUse } from "../../src/map/known-map.ts";
import { NodeNotes } from "../../src/node/node-notes.ts";
import { Spaces } from "../../src/node/spaces.ts";
import { SinkRelay } from "../../src/replica/open-replica.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { type MemoryFaults, type MemoryStore, openMemoryStore } from "../../src/sim/store/memory-store.ts";
import { NO_NAMESPACE } from "../../src/storage/namespace.ts";
import { SharedStore } from "../../src/storage/shared-store.ts";
import { HEADER_BYTES } from "../../src/storage/store.ts";

const KEYS = 2500;
const SPACE = 3;

function group(number: number, isAdded: boolean, space = SPACE): GroupInUse {
  return { number, space, isAdded, members: ["n1"], replicas: ["n1"] };
}

/** One process on the disk. The test runs its steps. */
class Process {
  readonly #steps: (() => void)[] = [];
  readonly #store: MemoryStore;
  readonly shared: SharedStore;
  readonly notes: NodeNotes;
  readonly spaces: Spaces;

  constructor(disk: MemoryDisk, faults: MemoryFaults = {}) {
    const later = (run: () => void): void => void this.#steps.push(run);
    this.shared = new SharedStore(later);
    this.#store = openMemoryStore({ disk, nodeId: "n1", schedule: later, faults }, this.shared);
    this.shared.attach(this.#store);
    const after: Clock["after"] = (_ticks, run) => {
      later(run);
      return { cancel: () => undefined };
    };
    const clock = { after } as Clock; // Spaces uses nothing else
    this.notes = new NodeNotes(this.shared);
    this.spaces = new Spaces(this.shared, this.notes, clock);
  }

  /** Returns false if there is nothing left to do. */
  step(): boolean {
    const run = this.#steps.shift();
    run?.();
    return run !== undefined;
  }

  runAll(): void {
    while (this.step());
  }

  crash(): void {
    this.#store.crash();
  }

  /** Writes the keys of a group. */
  fill(space: number): void {
    const store = this.shared.open(space, new SinkRelay());
    for (let i = 0; i < KEYS; i++) {
      store.put(userKey(String(i)), 1, 1, new Uint8Array(HEADER_BYTES), new Uint8Array(1));
    }
    store.submit();
    this.runAll();
    store.close(() => undefined);
    this.runAll();
  }

  count(space: number): number {
    let keys = 0;
    const store = this.shared.open(space, new SinkRelay());
    store.forEachKey(() => keys++);
    store.close(() => undefined);
    this.runAll();
    return keys;
  }

  /** The problem, or null when the group may open its replica. */
  prepare(wanted: GroupInUse): string | null {
    let result: string | null | undefined;
    this.spaces.prepare(wanted, (problem) => {
      result = problem?.message ?? null;
    });
    this.runAll();
    if (result === undefined) throw new Error("no answer");
    return result;
  }
}

function filledDisk(...spaces: number[]): MemoryDisk {
  const disk = new MemoryDisk("0123456789abcdef0123456789abcdef");
  const process = new Process(disk);
  for (const space of spaces) process.fill(space);
  process.crash();
  return disk;
}

describe("a namespace", () => {
  it("keeps the data of its group if one record of the note about its owner is damaged at each start", () => {
    const disk = filledDisk();
    const first = new Process(disk);
    first.prepare(group(12, true));
    first.fill(SPACE);
    first.crash();
    for (const note of ["space-3", "space-3-copy", "space-3"]) {
      const records = [...disk.keys].flatMap(([key, stored]) => (key.endsWith(note) ? stored : []));
      expect(records).toHaveLength(1);
      for (const record of records) record.corrupt = true;
      const process = new Process(disk);
      expect([process.prepare(group(12, true)), process.count(SPACE)]).toEqual([null, KEYS]);
      process.crash();
    }
  });

  it("keeps the data of its group, and is emptied for another one", () => {
    const process = new Process(filledDisk(SPACE, 4, NO_NAMESPACE));
    expect(process.prepare(group(1, false))).toBeNull();
    expect(process.count(SPACE)).toBe(KEYS);
    expect(process.prepare(group(12, true))).toBeNull();
    expect(process.count(SPACE)).toBe(0);
    process.fill(SPACE);
    expect(process.prepare(group(12, true))).toBeNull();
    expect([SPACE, 4, NO_NAMESPACE].map((space) => process.count(space))).toEqual([KEYS, KEYS, KEYS]);
  });

  it.each([SPACE, NO_NAMESPACE])(
    "whose group has ended is empty in the end, whenever the process dies (%i)",
    (space) => {
      for (let steps = 0, isOver = false; !isOver; steps++) {
        const disk = filledDisk(space, 4);
        const first = new Process(disk);
        first.spaces.release(group(1, false, space), () => {
          isOver = true;
        });
        for (let i = 0; i < steps; i++) first.step();
        first.crash();
        const second = new Process(disk);
        const problem = second.prepare(group(1, false, space));
        // The old group continues with all of its data, or not at all.
        if (problem === null) expect(second.count(space)).toBe(KEYS);
        else expect(problem).toContain("the group had ended");
        const released: number[] = [];
        second.spaces.findReleased((found) => released.push(found));
        second.runAll();
        expect(released).toEqual(problem === null ? [] : [space]);
        expect(second.prepare(group(12, true, space))).toBeNull();
        expect([second.count(space), second.count(4)]).toEqual([0, KEYS]);
      }
    },
  );

  it("is emptied when the store takes records again", () => {
    const refused = new Set([3, 4]); // the first two batches write the note
    const process = new Process(filledDisk(SPACE), { batch: (token) => (refused.has(token) ? "disk-full" : "ok") });
    let problem: Error | null | undefined;
    process.spaces.release(group(1, false), (found) => {
      problem = found;
    });
    process.runAll();
    expect(problem).toBeNull();
    expect(process.count(SPACE)).toBe(0);
  });
});

it("stores a note that is saved before it was read", () => {
  const disk = filledDisk();
  for (const value of [1, 2, 3]) {
    const process = new Process(disk);
    for (let saves = value; saves < 4; saves++) process.notes.save("note", Uint8Array.of(value), () => undefined);
    process.runAll();
    process.crash();
  }
  const process = new Process(disk);
  const read: unknown[] = [];
  process.notes.read("note", (note) => read.push(note));
  process.runAll();
  expect(read).toEqual([Uint8Array.of(3)]);
});
