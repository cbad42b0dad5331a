// Goal: a number with a unit means what it means to fio, or is refused, or has a remark. Method: fio's own parser, which
// prints each value with --debug=parse.
import { spawnSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import {
  bytesOf,
  inDigits,
  misreadTimesOf,
  refusalOf,
  secondsOf,
} from "../../../src/tools/disk/measure/fio-options.ts";
import { fioVersion } from "../../../src/tools/disk/measure/fio.ts";
import { planOf } from "./run-jobs.ts";

const inAllCases = (units: readonly string[]): string[] => [
  ...new Set(units.flatMap((unit) => [unit, unit.toLowerCase(), unit.toUpperCase()])),
];
const SIZE_UNITS = inAllCases([
  "",
  "B",
  ...["K", "M", "G", "T"].flatMap((one) => [one, `${one}B`, `${one}i`, `${one}iB`]),
]);
const TIME_UNITS = inAllCases(["", "us", "usec", "ms", "msec", "s", "sec", "m", "min", "h", "d"]);

function readByFio(option: string, values: readonly string[]): number[] {
  const words = ["--parse-only", "--debug=parse", "--name=a", ...values.map((value) => `--${option}=${value}`)];
  const { stdout } = spawnSync("fio", words, { encoding: "utf8" });
  return [...stdout.matchAll(/ret=0, out=(\d+)/g)].map(([, number]) => Number(number));
}

describe.runIf(fioVersion() !== null)("beside fio", () => {
  it("sizes have the same bytes", () => {
    const values = SIZE_UNITS.map((unit) => `3${unit}`);
    expect(values.filter((value) => refusalOf("io_size", value) !== null)).toEqual([]);
    expect(values.map(bytesOf)).toEqual(readByFio("io_size", values));
  });

  it.each(["number_ios", "rate_iops", "fsync", "loops"])("%s has the same count", (option) => {
    const values = ["3", "3k", "3Ki", "3KiB", "3m"];
    expect(values.map((value) => Number(inDigits(option, value)))).toEqual(readByFio(option, values));
  });

  it.each([
    ["runtime", "s"],
    ["thinktime", "us"],
  ])("%s has the same time, unless the job gets a remark", (option, defaultUnit) => {
    const values = TIME_UNITS.map((unit) => `3${unit}`).filter((one) => misreadTimesOf({ [option]: one }).length === 0);
    expect(values.map((value) => Math.round(secondsOf(value, defaultUnit) * 1e6))).toEqual(readByFio(option, values));
  });
});

it("a job has blocks of 4,096 bytes with 4Ki, and counts with units", () => {
  const [[job] = []] = planOf("name=a rw=write bs=4Ki size=8Mi number_ios=1k").workload.plain;
  expect(job).toMatchObject({ bytes: 4096, regionBytes: 8 << 20, operations: 1024 });
});

it("a time that fio would take for microseconds gets a remark", () => {
  const { remarks = [] } = planOf("name=a size=1m runtime=2min");
  expect(remarks.map(({ text }) => text)).toContainEqual(expect.stringContaining("has sec or min in runtime"));
});

it.each(["1.5k", "4 k", "4i", "4ib", "4kk"])("the size %s, of which fio reads only a part, is refused", (value) => {
  expect(refusalOf("size", value)).toContain("write one whole size");
});
