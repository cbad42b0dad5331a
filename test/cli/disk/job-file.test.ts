// Goal: a job file means what it means to fio, or is refused by name. Method: examples, and generated files.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseJobFiles } from "../../../src/tools/disk/measure/job-file.ts";
import { CommandError } from "../../../src/tools/common/exit.ts";

const parse = (words: string) => parseJobFiles([{ file: "a.fio", text: words.replaceAll(" ", "\r\n") }], 1 << 20);

describe("a job file", () => {
  it("has global options, comments, and groups of jobs", () => {
    const text =
      "[global] bs=8k;note direct=1 [a] rw=randrw rwmixwrite=30 #note [a] numjobs=2 iodepth=4 ioengine=libaio [global] bs=1m [c] stonewall iodepth=9 runtime=2m time_based";
    expect(parse(text)).toMatchObject([
      [
        { name: "a", bytes: 8192, readShare: 0.7, order: 0, operations: 128 },
        { name: "a #2", callers: 8, readShare: 1, order: "sequential" },
      ],
      [{ bytes: 1 << 20, callers: 1, seconds: 120, direct: true }],
    ]);
  });

  it("has mixed sizes and offsets, also with CR as its line end", () => {
    const text = "[a]\rbssplit=4k/50:8k/:16k/\roffset=1m\rfilesize=3m\r[b]\rbsrange=4k-13k\rstartdelay=2";
    expect(parse(text).flat()).toMatchObject([
      { bytes: 8192, shares: [{ regions: [{ offset: 1 << 20 }] }], regionBytes: 2 << 20, operations: 256 },
      { sizes: [4096, 8192, 12_288], delaySeconds: 2 },
    ]);
  });

  it("gives a job without a size the file that an earlier one writes", () => {
    expect(parse("[global] filename=f verify=md5 [a] rw=write size=64k [b] stonewall")[1]).toMatchObject([
      { operations: 16 },
    ]);
  });

  it("takes global options and sections from the command line", () => {
    const command = Object.entries({ bs: "8k", section: "b" });
    expect(parseJobFiles([{ file: "a.fio", text: "[a]\nverify=md4\n[b]" }], 1 << 20, command)).toMatchObject([
      [{ name: "b", bytes: 8192 }],
    ]);
    expect(() => parseJobFiles([{ file: "a.fio", text: "[a]" }], 1 << 20, command)).toThrow("there is no job b");
  });

  it.each([
    ["[a] bssplit=4k/60:8k/60", /bssplit=/],
    ["[a] rw=write [b] readonly", /would write/],
    ["[a] verify=md4 constructor", /a.fio:2: the value of verify=md4 .*\na.fio:3: the option constructor/],
    ["[a] rw=trim", /rw=trim/],
    ["[a] filename=a:b verify=md5", /with verify, nrfiles and a list/],
    ["[a] size=50%", /size=50%/],
    ["[a] bs=4KiB direct=1", /has 4000/],
    ["[a] numjobs=2000", /at most 1024/],
    ["bs=4k [a]", /before the first/],
    ["", /no job/],
  ])("%j is refused", (text, message) => {
    expect(() => parse(text)).toThrow(message);
  });

  it("is either refused or can be run, whatever it contains", async () => {
    const name = fc.constantFrom(
      ..."bs size io_size loops runtime time_based numjobs rate direct fsync rwmixwrite bsrange bssplit offset filesize offset_increment number_ios nrfiles blockalign rate_iops".split(
        " ",
      ),
    );
    const value = fc.oneof(
      fc.constantFrom("0", "1", "7", "4k", "2m", "1-2m", "4k/9:7", "50%", "4k,8k", ",7", "999999999999999t"),
      fc.nat(99),
      fc.string(),
    );
    const line = fc.oneof({ weight: 9, arbitrary: fc.tuple(name, value).map((pair) => pair.join("=")) }, fc.string());
    const property = fc.property(fc.array(line, { maxLength: 4 }), (lines) => {
      try {
        for (const job of parse(`[a] ${lines.join(" ")}`).flat()) {
          expect(
            Math.min(job.bytes, job.callers, job.regionBytes / job.bytes, job.operations ?? 1),
          ).toBeGreaterThanOrEqual(1);
          expect(Math.min(job.seconds, job.operations ?? Infinity)).toBeLessThan(2 ** 53);
        }
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 2000 });
  });
});
