// Goal: percentiles, noise and verdict follow from the latencies. Method: the recorder gets latencies on virtual time.
import { describe, expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { Recorder } from "../../../src/tools/disk/measure/recorder.ts";
import type { Facts, Job, Measurement } from "../../../src/tools/disk/measure/results.ts";
import { ETCD } from "../../../src/tools/disk/measure/workloads.ts";
import { findingsOf } from "../../../src/tools/disk/report/findings.ts";
import { differenceOf } from "../../../src/tools/disk/report/statistics.ts";

const JOB: Job = {
  name: "job",
  bytes: 4096,
  regionBytes: 1 << 20,
  callers: 1,
  readShare: 0,
  order: 0,
  rate: 0,
  flushEvery: 1,
  direct: true,
};
const random = new Random(1);

/** Ten seconds of writes, each of which takes about `ms`. */
function measure(ms: number | ((at: number) => number), job: Partial<Job> = {}): Measurement {
  const recorder = new Recorder("write", 10);
  for (let at = 0; at < 10;) {
    const seconds = ((typeof ms === "number" ? ms : ms(at)) * (90 + random.below(21))) / 1e5;
    at += seconds;
    recorder.record("write", at, seconds * 1e9);
  }
  return { tool: "plain", job: { ...JOB, ...job }, ...recorder.finish(0) };
}

/** Each measurement is that of one disk. */
function complaints(all: readonly Measurement[], kind: Facts["kind"] = "solid state"): string[] {
  const disks = all.map((one, i) => ({ path: `d${i}`, facts: { kind, details: {} }, measurements: [one] }));
  const findings = findingsOf({
    version: "",
    startedAt: "",
    command: "",
    machine: "",
    fio: null,
    bytes: 0,
    interrupted: false,
    disks,
  });
  return findings.filter(({ level }) => level === "problem" || level === "warning").map(({ text }) => text);
}

describe("the recorder", () => {
  it("has each percentile to three digits", () => {
    const recorder = new Recorder("read", 1);
    for (let i = 1; i <= 100_000; i++) recorder.record("read", i / 1e5, i * 1000);
    const { latency, perSecond } = recorder.finish(0);
    expect(perSecond).toBe(100_000);
    for (const percent of [1, 50, 99, 99.99]) {
      expect(Math.abs((latency.read?.percentiles[percent] ?? 0) / percent / 1e6 - 1)).toBeLessThan(0.001);
    }
  });
});

describe("the verdict on speed", () => {
  it("has no complaint about ordinary disks", () => {
    expect(complaints([measure(1), measure(1.1), measure(0.9)])).toEqual([]);
    expect(complaints([measure(8.3)], "rotating")).toEqual([]);
    expect(complaints([measure((at) => (at > 4 && at < 7 ? 5 : 1))])).toEqual([]);
    expect(complaints([measure(8, { name: ETCD })])).toEqual([]);
  });

  it.each([
    [/faster than this platter can turn/, () => complaints([measure(1)], "rotating")],
    [/is memory/, () => complaints([measure(1)], "memory")],
    [/fell from 3.9\d* MiB\/s to \d+ KiB\/s after 6 s/, () => complaints([measure((at) => (at < 6 ? 1 : 5))])],
    [/stalled/, () => complaints([measure((at) => (at > 4 && at < 4.1 ? 900 : 1))])],
    [/of the 2,000 operations/, () => complaints([measure(1, { rate: 2000 })])],
    [/Too slow for etcd/, () => complaints([measure(12, { name: ETCD })])],
    [/^d1: This is the odd disk/, () => complaints([measure(1), measure(3)])],
    [/^d2: This is the odd disk/, () => complaints([measure(1), measure(1), measure(3), measure(1)])],
    [/^d1: This is the odd disk/, () => complaints([{ ...measure(1), timeline: [] }, measure(8)])],
    [/^d0: This is the odd disk/, () => complaints([measure(1), measure(8), measure(8)])],
  ])("says %s", (text, run) => {
    expect(run()).toEqual([expect.stringMatching(text)]);
  });

  it("compares sections that do the same work, whatever their names", () => {
    const section = (name: string, ms: number, bytes = 4096) =>
      measure(ms, { name, bytes, options: { filename: name } });
    const all = [section("a", 1), section("b", 3), section("c", 1), section("large", 9, 1 << 20)];
    expect(complaints(all)).toEqual([expect.stringMatching(/^d1: This is the odd disk/)]);
  });

  it("takes a difference for real only if both runs are even enough", () => {
    const uneven = (ms: number) => measure((at) => ms * (at % 4 < 2 ? 1 : 3));
    for (const metric of ["rate", "p99"] as const) {
      expect(differenceOf(measure(1), measure(1), metric).result).toBe("within noise");
      expect(differenceOf(measure(1), measure(1.4), metric).result).toBe("worse");
      expect(differenceOf(measure(1.4), measure(1), metric).result).toBe("better");
      expect(differenceOf(uneven(1), uneven(1.4), metric).result).toBe("within noise");
    }
  });
});

it("a disk without a cache is judged by its slow writes, and not by its empty flushes", () => {
  const [writes, flushes] = [measure(200), measure(1)];
  const latency = { ...writes.latency, ...(flushes.latency.write && { flush: flushes.latency.write }) };
  expect(complaints([{ ...writes, latency, main: "flush" }])).toEqual([expect.stringContaining("too slow")]);
});
