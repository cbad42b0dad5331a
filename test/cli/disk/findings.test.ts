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

describe("the p99 over time", () => {
  it.for([
    ["one slow operation in each interval of 70", (n: number) => n % 70 === 0, 700],
    ["slow operations in a short rest", (n: number) => n > 700, 710],
  ] as const)("reaches that of the whole with %s", ([, isSlow, count]) => {
    const recorder = new Recorder("write", 1);
    for (let n = 1; n <= count; n++) recorder.record("write", (n - 0.5) / 700, isSlow(n) ? 28e6 : 1e6);
    const { latency, timeline } = recorder.finish(0);
    expect(latency.write?.percentiles[99]).toBeGreaterThan(27e6);
    expect(Math.max(...timeline.map(({ p99 }) => p99 ?? 0))).toBe(latency.write?.percentiles[99]);
  });
});

describe("the verdict on a load of plogdb", () => {
  const engine = (ms: number, job: Partial<Job>): Measurement => ({ ...measure(ms, job), tool: "engine" });
  const verdict = (...measurements: Measurement[]): string => {
    const disks = [{ path: "d", facts: { kind: "simulated", details: {} } as const, measurements }];
    const run = { version: "", startedAt: "", command: "", machine: "", fio: null, bytes: 0, interrupted: false };
    return findingsOf({ ...run, disks })
      .map(({ level, text }) => `${level}: ${text}`)
      .join("\n");
  };

  it("says what the disk carries with the values in the cache, and without", () => {
    const text = verdict(engine(20, {}), engine(2, { callers: 64 }), engine(10, { readShare: 1 }));
    expect(text).toMatch(/in the cache, this disk carries (49|50)\d(\.\d)? writes per second .*64 callers/);
    expect(text).toMatch(/Without them, it carries (99|10\d)(\.\d)? reads per second/);
  });

  it("says what it has not measured", () => {
    expect(verdict(engine(2, {}))).toMatch(/Without them.*not measured/);
    expect(verdict(engine(2, { readShare: 0.5 }))).toMatch(/in the cache.*not measured[^]*50 % reads/);
  });

  it("warns of writes that are slow throughout, and names no limit that they exceed", () => {
    expect(verdict(engine(630, { callers: 64 }))).toMatch(/^warning: .* is too much for this disk/);
    expect(verdict(measure(630, { callers: 64 }))).toMatch(/good: .*the longest operation took 6\d\d ms/);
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
