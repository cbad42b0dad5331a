// Goal: a range answers its calls as an async generator would. Method: a source with fixed pages.
// node-ranges.test.ts has real nodes.
import { expect, it } from "vitest";
import { type NodeRange, rangeOf, type RangeSource } from "../../../src/api/calls/range.ts";
import { userKey } from "../../../src/base/key.ts";

const FOUND = { value: Buffer.of(), version: 1, expiresAtMs: undefined };

/** Its pages have two keys. "c" is long, "d" holds no string, and the page that begins with `failing` rejects. */
function letters(cursor: string | null = null, failing = ""): NodeRange<string> {
  const source: RangeSource = {
    closed: new AbortController().signal,
    page: ({ span }) => {
      const [first, second, next] = ["a", "b", "c", "d", "e"].map(userKey).filter((key) => key >= span.low);
      if (first === userKey(failing)) return Promise.reject(new Error("no majority"));
      const entries = [first ?? [], second ?? []].flat().map((key) => ({ key, version: 1, content: null }));
      return Promise.resolve({ entries, rest: next === undefined ? null : { ...span, low: next } });
    },
    complete: ({ key }) => (key === userKey("c") ? Promise.resolve(FOUND) : key === userKey("d") ? null : FOUND),
  };
  return rangeOf(source, { cursor }, (key) => Buffer.from(key).toString());
}

it("answers calls that overlap in their order", async () => {
  const range = letters();
  const [first, second, third, rest, end] = [range.next(), range.next(), range.next(), range.toArray(), range.next()];
  expect([(await first).value, (await second).value, (await third).value]).toEqual(["a", "b", "c"]);
  expect([await rest, (await end).done, range.cursor]).toEqual([["e"], true, null]);
});

it("ends at `return`, and keeps its cursor", async () => {
  const range = letters();
  const [first] = await Promise.all([range.next(), range.return?.()]);
  expect([first.value, (await range.next()).done]).toEqual(["a", true]);
  expect(await letters(range.cursor).toArray()).toEqual(["b", "c", "e"]);
});

it("keeps rejecting after a failure, with the cursor from before `toArray`", async () => {
  const range = letters(null, "e");
  await range.next();
  await expect(range.toArray()).rejects.toThrow("no majority");
  await expect(range.next()).rejects.toThrow("no majority");
  expect(await letters(range.cursor).toArray()).toEqual(["b", "c", "e"]);
});
