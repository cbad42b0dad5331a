// Goal: a buffer is reused only when nothing refers to it, and shows nothing of its earlier use.
import { expect, it } from "vitest";
import { endLoan, keep, lend, MOST_FREE_BYTES, pooledBytes, recycle } from "../../src/base/byte-pool.ts";
import { ReplyWriter } from "../../src/redis/resp/reply-writer.ts";

const filled = (length = 5000): Uint8Array => pooledBytes(length).fill(7);
const contentOf = (bytes: Uint8Array): number[] => [...new Set(bytes)];

it("reuses a buffer for a similar length, with zeros also beyond the view", () => {
  const first = filled();
  recycle(first);
  const second = pooledBytes(4900);
  expect(second.buffer === first.buffer).toBe(true);
  expect(contentOf(new Uint8Array(second.buffer))).toEqual([0]);
  expect(pooledBytes(4900).buffer === first.buffer).toBe(false);
});

it("refuses a second return, and leaves kept and foreign bytes alone", () => {
  const [kept, foreign] = [filled(), new Uint8Array(5000).fill(7)];
  keep(kept);
  for (const bytes of [kept, foreign]) recycle(bytes);
  expect([kept, foreign].map(contentOf)).toEqual([[7], [7]]);
  expect(() => recycle(kept)).toThrow("recycled once");
});

it("waits for the owner and for the very borrower", () => {
  const value = filled();
  const [first, second] = [{ value }, { value }];
  lend(value, first);
  endLoan(first);
  lend(value, second);
  recycle(value);
  endLoan(first);
  expect(contentOf(value)).toEqual([7]);
  endLoan(second);
  expect(contentOf(value)).toEqual([0]);
});

it("keeps a buffer that two have borrowed at once", () => {
  const value = filled();
  const second = { value };
  lend(value, { value });
  lend(value, second);
  recycle(value);
  endLoan(second);
  expect(contentOf(value)).toEqual([7]);
});

it("holds a bounded number of free bytes", () => {
  const all = Array.from({ length: 20 }, () => pooledBytes(1 << 20));
  for (const bytes of all) recycle(bytes);
  const buffers = new Set(all.map(({ buffer }) => buffer));
  expect(all.filter(() => buffers.has(pooledBytes(1 << 20).buffer)).length << 20).toBeLessThanOrEqual(MOST_FREE_BYTES);
});

it.each([
  [5000, 1, 0],
  [50_000, 0, 0],
  [50_000, 1, 7],
])(
  "ends the loan of a reply of %i bytes only if the socket has no view of it (%i wait)",
  (length, waitingBytes, left) => {
    const read = { value: filled(length) };
    lend(read.value, read);
    recycle(read.value);
    const sent: Buffer[] = [];
    const write = (bytes: Uint8Array, from?: number, to?: number) =>
      void sent.push(Buffer.from(bytes.subarray(from, to)));
    const writeAll = (parts: readonly Uint8Array[]) => write(Buffer.concat(parts));
    const out = new ReplyWriter();
    out.bulk(read.value);
    out.endLoanWhenSent(read);
    out.sendTo({ write, writeAll, waitingBytes });
    expect(Buffer.concat(sent).toString()).toBe(`$${length}\r\n${"\x07".repeat(length)}\r\n`);
    out.bulk(filled(9000));
    out.sendTo({ write, writeAll, waitingBytes: 0 });
    expect(contentOf(read.value)).toEqual([left]);
  },
);
