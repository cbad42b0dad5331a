// Goal: the sweep can fail. Method: invented counts, and a real line with a mechanism switched off.
import { expect, it, onTestFinished, vi } from "vitest";
import { Transactions } from "../../src/executor/transactions/transactions.ts";
import { cliffsOf } from "./cliffs.ts";
import { type Count, countsBy } from "./counts.ts";
import { AXES, type Axis, LINES, USUAL_SHAPE } from "./lines.ts";
import { productIn } from "./product.ts";
import { dearerCounts, readRecord } from "./record.ts";
import { sweepLine } from "./sweep.ts";

const countsWith = (count: Count, cost: number) => countsBy((name) => (name === count ? cost : 0));

/** The sizes at which the cost makes a cliff. */
function cliffsIn(axis: Axis, count: Count, costAt: (size: number) => number): number[] {
  const shapes = axis.sizes.map((size) => ({ ...USUAL_SHAPE, ...axis.shapeAt(size) }));
  const points = axis.sizes.map((size) => ({ counts: countsWith(count, costAt(size)), failure: null }));
  return cliffsOf({ name: "line", axis, shapes, load: { uses: "many" } }, points).map(({ size }) => size);
}

it("a cost that grows like the work is no cliff, but a step and a square are", () => {
  expect(cliffsIn(AXES.keys, "messages", (keys) => 100 + 10 * keys)).toEqual([]);
  expect(cliffsIn(AXES.keys, "messages", (keys) => (keys < 100 ? 10 : 100) * keys)).toEqual([256]);
  expect(cliffsIn(AXES.keys, "messages", (keys) => 100 * keys + keys ** 2)).toEqual([1024]);
});

it("more callers may serve as much as fewer, but not much less", () => {
  expect(cliffsIn(AXES.callers, "ms", () => 10)).toEqual([]);
  expect(cliffsIn(AXES.callers, "ms", (callers) => (callers < 100 ? 10 / callers : 5))).toEqual([216]);
});

it("a line is dearer if all its points rise clearly, or one rises much", () => {
  const lineOf = (...costs: number[]) => new Map(costs.map((cost, at) => [at, countsWith("fsyncs", cost)]));
  const before = lineOf(100, 100, 100, 100);
  expect(dearerCounts(before, lineOf(120, 50, 200, 120))).toEqual([]);
  expect(dearerCounts(before, lineOf(150, 150, 150, 150))).toEqual(["fsyncs ×1.50"]);
  expect(dearerCounts(before, lineOf(100, 300, 100, 100))).toEqual(["fsyncs ×2.99 at 1"]);
  expect(dearerCounts(before, lineOf(100))).toEqual(["the line is not recorded"]);
});

it("finds a deletion that reads its values", { tags: "slow" }, async () => {
  const spy = vi.spyOn(Transactions.prototype, "allowsBlindDeletions").mockReturnValue(false);
  onTestFinished(() => spy.mockRestore());
  const [line] = LINES.filter(({ name }) => name === "deletePrefix+fence 6-hdd cold");
  const { newCliffs = [], dearer = [] } = line === undefined ? {} : await sweepLine(productIn(), line, readRecord());
  expect(newCliffs.map(({ text }) => text).join()).toMatch(/reads for 256 keys/);
  expect(dearer.join()).toContain("reads");
});
