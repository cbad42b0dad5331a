// Goal: a run with backups repeats itself, and their checker can fail. Method: one short seed, and small histories.
import { expect, it } from "vitest";
import type { KeyValue } from "../../../../src/codec/key-value.ts";
import type { Append, Flush, History } from "../flushes/history.ts";
import { HEALTHY } from "../profile.ts";
import { runNodes } from "../run.ts";
import { judgeBackup } from "./history.ts";
import { BACKUPS } from "./profile.ts";

it("has the same trace for the same seed", { tags: "slow" }, () => {
  const run = () => runNodes(BACKUPS, 2, { ...HEALTHY, nodes: 3, thinkMs: 10, faultyMs: 300 });
  const first = run();
  expect(first.violations).toEqual([]);
  expect(first.counts["backup"]).toBeGreaterThan(0);
  expect(run().traceHash).toBe(first.traceHash);
});

const at = (startUs: number) => ({ startUs, endUs: startUs + 1, isRefused: false });
const OLD: Append = { ...at(1), number: 1, keys: ["k"] };
const BOTH: Append = { ...at(20), number: 2, keys: ["k"] };
const historyOf = (appends: readonly Append[], ...flushes: Flush[]): History => ({
  appends: new Map(appends.map((one) => [one.number, one])),
  flushes,
  reads: [],
});

// During the backup, a transaction writes both databases. Then the first one is flushed.
it.each([
  ["the state before the transaction", "1 ", "", null],
  ["the state before the flush", "1 2 ", "2 ", null],
  ["the state after the flush", "", "2 ", null],
  ["the flush without the transaction", "", "", /is no moment/],
  ["half of the transaction", "1 ", "2 ", /is no moment/],
  ["a write that nobody has sent", "1 3 ", "", /refused write 3/],
])("judges a backup with %s", (_, first, second, violation) => {
  const databases = [first, second].map(
    (text) => new Map([["k", { value: Buffer.from(text) } as Partial<KeyValue> as KeyValue]]),
  );
  const found = judgeBackup({ startUs: 10, endUs: 40, databases }, [historyOf([OLD, BOTH], at(30)), historyOf([BOTH])]);
  expect(found).toEqual(violation === null ? null : expect.stringMatching(violation));
});

it.each([
  ["neither write", "", "", null],
  ["the first write", "1 ", "", null],
  ["the second write without the first", "", "2 ", /lacks write 1/],
])("judges a backup beside two single writes, with %s", (_, a, b, violation) => {
  const writes = ["a", "b"].map((key, index): Append => ({ ...at(20 + 10 * index), number: index + 1, keys: [key] }));
  const item = (text: string) => ({ value: Buffer.from(text) }) as Partial<KeyValue> as KeyValue;
  const databases = [new Map(Object.entries({ a: item(a), b: item(b) }))];
  const found = judgeBackup({ startUs: 10, endUs: 40, databases }, [historyOf(writes)]);
  expect(found).toEqual(violation === null ? null : expect.stringMatching(violation));
});
