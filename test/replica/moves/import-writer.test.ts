// Goal: a store never gets an entry that it cannot take: its node would end. Method: a writer whose store refuses by itself.
import { expect, it, vi } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { KeyEntry } from "../../../src/codec/entry-page.ts";
import { ImportWriter, type ImportWriterParts } from "../../../src/replica/moves/import-writer.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";

const fields = { position: 1, tombstone: false, version: 1, expiryMs: 0, leader: 0, coveredFrom: 1 };
const entryOf = (bytes: number): KeyEntry => ({
  key: userKey("k"),
  entry: makeEntry({ ...fields, value: new Uint8Array(bytes) }, []),
});

it("refuses an entry that is larger than the store takes, and all while there is no space or memory", () => {
  let isFull = false;
  const memory = { level: "plenty" };
  const putApart = vi.fn(() => 1);
  const writer = new ImportWriter({
    context: { maxEntryBytes: 1000 },
    store: { isOutOfSpace: () => isFull, isLowOnSpace: () => false, memory },
    turns: { putApart, maxBatchBytes: 1 << 20, afterTurn: () => undefined },
    ranges: { saves: { add: () => undefined }, databases: { isFlushed: () => false } },
  } as unknown as ImportWriterParts);
  const write = (bytes: number): boolean => writer.write([entryOf(bytes)], [], () => undefined).length === 0;
  expect(write(2000)).toBe(false);
  isFull = true;
  expect(write(100)).toBe(false);
  isFull = false;
  memory.level = "short";
  expect(write(100)).toBe(false);
  expect(putApart).not.toHaveBeenCalled();
  memory.level = "low";
  expect(write(100)).toBe(true);
  expect(putApart).toHaveBeenCalledOnce();
});

it("returns only the entries behind the last batch that has found space", () => {
  const putApart = vi.fn(() => 1);
  const writer = new ImportWriter({
    context: { maxEntryBytes: 1000 },
    store: { isOutOfSpace: () => false, isLowOnSpace: () => putApart.mock.calls.length === 2, memory: {} },
    turns: { putApart, maxBatchBytes: 1000 },
    ranges: { saves: { add: () => undefined }, databases: { isFlushed: () => false } },
  } as unknown as ImportWriterParts);
  const entries = [600, 601, 602, 603].map(entryOf);
  expect(writer.write(entries, [], () => undefined)).toEqual(entries.slice(2));
});
