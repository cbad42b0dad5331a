// Goal: a job of fio that verifies finds all that fio finds, names the fault, and never accuses an intact file.
// Method: both tools run the same job, each on its own file, which then gets each kind of damage.
import { spawnSync } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import { fioVersion } from "../../../src/tools/disk/measure/fio.ts";
import { setUp } from "../../../src/tools/disk/measure/setup.ts";
import { type Call, Callers, type Ended } from "../../../src/tools/disk/verify/callers.ts";
import { parsePattern } from "../../../src/tools/disk/verify/pattern.ts";
import { examine } from "../../../src/tools/disk/verify/sectors.ts";
import { Sequence } from "../../../src/tools/disk/verify/sequence.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { runCommand } from "../command.ts";
import { planOf, runJobs } from "./run-jobs.ts";

const hasFio = fioVersion() !== null;
const AT = 65_536;
let [home, file] = ["", ""];

beforeEach(() => {
  home = temporaryDirectory();
  file = join(home, "data");
});

const wordsOf = (job: string): string[] =>
  `aux-path=${home} filename=${file} size=256k name=a ${job}`.split(" ").map((word) => `--${word}`);

/** Returns the last line of each verdict. `onOperation` follows each read, write and flush, and can stop the job. */
async function plogdb(job: string, onOperation: (count: number) => unknown = () => false): Promise<string> {
  const plan = planOf(
    wordsOf(job)
      .map((word) => word.slice(2))
      .join(" "),
  );
  let [count, isStopped] = [0, false];
  const control = {
    seed: 1,
    isStopped: () => isStopped,
    onProgress: () => void (isStopped ||= onOperation(++count) === true),
  };
  const verdicts = (await runJobs(plan, control)).flatMap(({ verifications = [] }) => verifications);
  return verdicts.map(({ lines }) => lines.at(-1)).join("\n");
}

/** With mixed sizes, fio 3.33 can report a bad block and still exit with 0. */
function fioPasses(job: string): boolean {
  const { status, stderr } = spawnSync("fio", wordsOf(`${job} thread`), { cwd: home, encoding: "utf8" });
  return status === 0 && !/verify failed|verify: bad/.test(stderr);
}

function change(path: string, how: (data: Buffer) => Buffer | string): void {
  writeFileSync(path, how(readFileSync(path)));
}

/** `old`: the file after an earlier run. */
const DAMAGES: readonly (readonly [kind: string, damage: (data: Buffer, old: Buffer) => Buffer])[] = [
  ["corrupt", (data) => data.fill(data.readUInt8(AT + 3000) ^ 1, AT + 3000, AT + 3001)],
  ["lost", (data) => data.fill(0, AT, 2 * AT)],
  ["lost", (data) => data.subarray(0, 3 * AT)],
  ["torn", (data) => data.fill(0, AT + 512, AT + 1024)],
  ["torn", (data, old) => data.fill(old.subarray(AT + 512), AT + 512, AT + 1024)],
  ["misplaced", (data) => data.copyWithin(AT, 0, AT)],
  ["stale", (data, old) => data.fill(old.subarray(AT), AT, 2 * AT)],
];

describe.each([
  ["rw=randwrite verify=crc32c ioengine=libaio iodepth=8 direct=1", "verify_only"],
  ["rw=write bs=16k verify=md5 verify_pattern=0xaa555aa5 verify_backlog=3", "rw=read verify_state_load=1"],
  ["rw=write bsrange=4k-16k verify=sha256 loops=2", "verify_only"],
])("the job %s", (job, check) => {
  /** The results for the intact file, and after each damage. */
  async function resultsOf<Result>(run: (job: string) => Result | Promise<Result>): Promise<Result[]> {
    await run(`${job} randseed=7`);
    const old = readFileSync(file);
    const results = [await run(job), await run(`${job} ${check} verify_state_save=0`)];
    const intact = readFileSync(file);
    for (const [, damage] of DAMAGES) {
      writeFileSync(file, damage(Buffer.from(intact), old));
      results.push(await run(`${job} ${check} verify_state_save=0`));
    }
    return results;
  }

  it("passes an intact file, and names each damage", async () => {
    const lines = ["^PASSED.*NOT TESTED", "^PASSED", ...DAMAGES.map(([kind]) => `^FAILED.* \\d+ ${kind}`)];
    expect(await resultsOf(plogdb)).toEqual(lines.map((line) => expect.stringMatching(line)));
  });

  it.skipIf(!hasFio)("finds all that fio finds", { tags: "slow" }, async () => {
    const ours = await resultsOf(plogdb);
    file = join(home, "fio");
    const theirs = await resultsOf(fioPasses);
    expect(theirs.slice(0, 4)).toEqual([true, true, false, false]);
    expect(ours.filter((line, at) => !theirs[at] && !line.startsWith("FAILED"))).toEqual([]);
  });
});

it.skipIf(!hasFio)("the tools check each other's blocks only with verify=pattern", { tags: "slow" }, async () => {
  for (const [number, pattern] of ['0xff%o"abcd"-12', "0xabc", "258", "0x010x02"].entries()) {
    const job = `rw=write verify=pattern verify_pattern=${pattern}`;
    file = join(home, String(number));
    expect(fioPasses(job)).toBe(true);
    expect(await plogdb(`${job} verify_only`), pattern).toMatch(/^PASSED/);
    await plogdb(job);
    expect(fioPasses(`${job} verify_only`)).toBe(true);
    change(file, (data) => data.fill(77, AT, AT + 1));
    expect(await plogdb(`${job} verify_only`)).toMatch(/^FAILED: 1 corrupt/);
  }
  fioPasses("rw=write verify=crc32c");
  expect(await plogdb("rw=read verify=crc32c")).toMatch(/^NO VERDICT.*only fio/);
  await expect(plogdb("verify=crc32c verify_state_load=1")).rejects.toThrow("fio has written it");
});

it.each([
  "rw=randrw bssplit=4k/50:12k/ loops=2 verify_backlog=5 iodepth=4 ioengine=io_uring",
  "rw=randwrite numjobs=3 loops=2",
  "rw=write numjobs=2 offset_increment=1m offset=8k io_size=300k",
  "rw=write bs=64k name=b stonewall verify=md5 rw=randwrite io_size=40k name=c stonewall verify=md5 bs=32k",
])("%s accuses no intact file", async (job) => {
  for (const more of ["loops=1", "loops=1", "verify_only"])
    expect(await plogdb(`verify=md5 ${more} ${job.replace("name=b", `name=b ${more}`)}`)).toMatch(/^(PASSED.*\n?)+$/);
});

it.each(["rw=read", "rw=randread", "rw=rw rwmixread=100", "verify_only", "verify_state_load"])(
  "with do_verify=0, %s still checks",
  async (check) => {
    const job = "rw=write verify=crc32c do_verify=0";
    await plogdb(job);
    expect(await plogdb(`${job} ${check}`)).toMatch(/^PASSED: 64 blocks/);
    change(file, (data) => data.fill(0, AT, AT + 4096));
    expect(await plogdb(`${job} ${check}`)).toMatch(/^FAILED: 1 lost/);
  },
);

it("a job of reads ends with its runtime, and says what it has left out", async () => {
  await plogdb("rw=write verify=md5");
  const slowly = "verify=md5 rate_iops=200 runtime=100ms";
  expect(await plogdb(`rw=read ${slowly}`)).toMatch(/^PASSED.* more were NOT checked|^NO VERDICT/);
  expect(await plogdb(`rw=write verify_only ${slowly}`)).toMatch(/^PASSED: 64 blocks/);
});

it("with verify_fatal, a timed scan does not take a lost block for the end of the data", async () => {
  await plogdb("rw=write verify=md5");
  change(file, (data) => data.fill(0, AT, AT + 4096));
  expect(await plogdb("rw=read verify=md5 verify_fatal=1 runtime=1h")).toMatch(/^FAILED: 1 lost/);
});

it("a slow rate does not keep a deep job beyond its runtime", async () => {
  const job = "rw=write verify=md5 ioengine=io_uring iodepth=32 rate_iops=1 runtime=500ms";
  expect(await plogdb(job)).toMatch(/^PASSED: 1 block |^NO VERDICT/);
});

it("exitall lets a writer read its blocks back, and a check that never began has no verdict", async () => {
  const endless = "rw=write verify=md5 time_based runtime=1h";
  const late = `name=late filename=${home}/late rw=write verify=md5 startdelay=1h`;
  const words = wordsOf(`${endless} ${late} name=short filename=${home}/short rw=write startdelay=300ms exitall`);
  const { code, stdout } = await runCommand(["bench", "disk", ...words]);
  expect([code, stdout]).toEqual([
    1,
    expect.stringMatching(/\n(PASSED|NO VERDICT).*data\b[^]*NO VERDICT.*before job late/),
  ]);
});

it("the addon takes a block for intact only if it is, and writes the format of earlier versions", async () => {
  const patterns = fc.constantFrom("", "0xab", '"seven b"', "0x01%o");
  const property = fc.property(patterns, fc.boolean(), fc.nat(8), fc.nat(), async (text, isBare, more, spot) => {
    const content = { pattern: parsePattern(text), hasHeaders: text === "" || !isBare };
    const place = { serial: 0, pass: 0, offset: 1536, bytes: 512 * (1 + more) - (content.hasHeaders ? 0 : 7) };
    const version = content.hasHeaders ? { run: 1_700_000_000_000, pass: 3 } : { run: 0, pass: 0 };
    const callers = new Callers(content, place.bytes, 1);
    const fd = openSync(file, "w+");
    const call = async (kind: Call["kind"]): Promise<Ended["reading"] | undefined> => {
      const ends: Ended[] = [];
      callers.add({ kind, fd, block: place, version, onEnd: (ended) => void ends.push(ended) });
      await callers.wait();
      return ends[0]?.reading;
    };
    try {
      await call("write");
      const data = readFileSync(file).subarray(place.offset);
      const versions = content.hasHeaders ? [version] : [];
      expect(examine(data, place, content)).toEqual({ isOurs: true, damage: null, versions, isMixed: false });
      expect(await call("read")).toEqual(version);
      data.writeUInt8(data.readUInt8(spot % data.length) ^ 4, spot % data.length);
      writeSync(fd, data, 0, data.length, place.offset);
      expect(await call("read")).toEqual(data);
    } finally {
      callers.close();
      closeSync(fd);
    }
  });
  await fc.assert(property, { numRuns: 60 });
});

it("each operation in flight has a thread, so no disk waits for another", async () => {
  const threads = (): number => readdirSync("/proc/self/task").length;
  let most = 0;
  await plogdb("rw=write verify=md5 size=8k numjobs=8 offset_increment=8k ioengine=io_uring iodepth=8", () => {
    most = Math.max(most, threads());
  });
  expect(most).toBeGreaterThan(64);
});

it("verify_backlog finds damage while the job writes, and verify_fatal ends it there", async () => {
  const spoil = (count: number): unknown => count === 4 && change(file, (data) => data.fill(0));
  expect(await plogdb("rw=write verify=md5 verify_backlog=4 verify_fatal=1", spoil)).toMatch(/^FAILED: 1 lost/);
  expect(readFileSync(file).some(Boolean)).toBe(false);
});

it("a file that only begins with the pattern is not overwritten", async () => {
  const job = "rw=write verify=pattern verify_pattern=0xff";
  await plogdb(job);
  expect(await plogdb(job)).toMatch(/^PASSED/);
  change(file, (data) => data.fill("mine", AT, AT + 4));
  await expect(plogdb(job)).rejects.toThrow("--destroy");
});

describe("verify_pattern without verify", () => {
  const job = "rw=write verify_pattern=0xdeadbeef";

  it("has headers, which show misplaced blocks", async () => {
    await plogdb(job);
    change(file, (data) => data.copyWithin(2 * AT, 0));
    expect(await plogdb(`${job} verify_only`)).toMatch(/^FAILED: 32 misplaced/);
  });

  it("checks and overwrites the bare pattern of version 0.6.0, but never takes it for a newer write", async () => {
    await plogdb(`${job} verify=pattern`);
    change(join(home, "local-a-0-verify.state"), (text) => String(text).replace('"hasHeaders":false,', ""));
    const old = readFileSync(file);
    for (const check of ["verify_only", "verify_state_load"]) {
      change(file, (data) => data.fill(7, 0, 9));
      expect(await plogdb(`${job} ${check}`)).toMatch(/^FAILED: 1 corrupt/);
      writeFileSync(file, old);
      expect(await plogdb(`${job} ${check}`)).toMatch(/^PASSED/);
    }
    await plogdb(job);
    writeFileSync(file, old);
    expect(await plogdb(`${job} verify_state_load`)).toMatch(/^FAILED/);
  });
});

it("a job with a runtime passes no block of an older run or pass", async () => {
  const job = "rw=write bs=64k verify=md5 do_verify=0 runtime=1h time_based";
  await plogdb(job, (count) => count === 4);
  const olds = [readFileSync(file)];
  await plogdb(job, (count) => {
    if (count === 4) olds.push(readFileSync(file));
    return count === 7;
  });
  expect(await plogdb(`${job} verify_only`)).toMatch(/^PASSED/);
  for (const old of olds) {
    change(file, (data) => data.fill(old.subarray(AT), AT, 2 * AT));
    expect(await plogdb(`${job} verify_only`)).toMatch(/^NO VERDICT.*older writes/);
  }
});

it.each(["md5", "pattern"])("verify=%s accepts the pattern of a later job, and no damage beside it", async (kind) => {
  const run = (more: string, stop?: () => boolean): Promise<string> => {
    const job = `rw=write bs=64k verify=${kind} ${more}`;
    return plogdb(`${job} verify_pattern=0xaa name=b stonewall ${job} verify_pattern=0x55 io_size=128k`, stop);
  };
  await run("loops=1");
  for (const check of ["verify_only", "verify_state_load"]) expect(await run(check)).toMatch(/^PASSED.*\nPASSED/);
  change(file, (data) => data.fill(7, 3 * AT, 3 * AT + 9));
  expect(await run("verify_only")).toMatch(/^FAILED: 1 corrupt/);
  rmSync(file);
  await run("loops=1", () => true);
  expect(await run("verify_state_load")).toMatch(/^PASSED.*\nNO VERDICT.*before job b/);
});

it("files that stay must fit into the free space together", () => {
  const { bavail, bsize } = statfsSync(home);
  const size = `${Math.ceil((bavail * bsize) / 4 / 2 ** 20)}m`;
  const plan = (numjobs: string) => () =>
    setUp({
      size: AT,
      fioOptions: Object.entries({ name: "a", directory: home, rw: "write", verify: "md5", size, numjobs }),
    });
  expect(plan("1")).not.toThrow();
  expect(plan("8")).toThrow("free space");
});

it("the trigger's command does not run if the state could not be saved", async () => {
  const [cut, ran, state] = [join(home, "cut"), join(home, "ran"), join(home, "local-a-0-verify.state")];
  const words = wordsOf("rw=write verify=md5 do_verify=0 time_based runtime=1h rate_iops=1");
  const writer = runCommand(["bench", "disk", `--trigger-file=${cut}`, `--trigger=touch ${ran}`, ...words]);
  await expect.poll(() => existsSync(state)).toBe(true);
  await expect.poll(() => mkdirSync(`${state}.new`, { recursive: true })).toBeDefined();
  writeFileSync(cut, "");
  expect([(await writer).code, existsSync(ran)]).toEqual([4, false]);
});

it("the trigger's command does not run after a fault", async () => {
  const [cut, ran, other] = [join(home, "cut"), join(home, "ran"), join(home, "other")];
  const job = "rw=write verify=md5 size=4k";
  await plogdb(job);
  change(file, (data) => data.fill(0, 512));
  const words = wordsOf(
    `${job} verify_only name=b filename=${other} rw=write verify=md5 fsync=1 time_based runtime=1h`,
  );
  const bench = runCommand(["bench", "disk", `--trigger-file=${cut}`, `--trigger=touch ${ran}`, ...words]);
  await expect
    .poll(() =>
      readFileSync(other)
        .subarray(4 * AT - 512)
        .some(Boolean),
    )
    .toBe(true);
  writeFileSync(cut, "");
  expect([(await bench).code, existsSync(ran)]).toEqual([3, false]);
});

describe("a saved state", () => {
  const job = "rw=write verify=crc32c do_verify=0";
  const check = (): Promise<string> => plogdb(`${job} verify_only verify_state_load=1`);

  it("limits the check to the writes that have ended, and after a restart blames only flushed ones", async () => {
    await plogdb(`${job} fsync=8`, (count) => count === 11);
    expect(await check()).toMatch(/^PASSED: 10 blocks.*NOT TESTED/);
    change(join(home, "local-a-0-verify.state"), (text) => String(text).replace('"boot":"', '"boot":"earlier'));
    expect(await check()).toMatch(/^PASSED.*has restarted/);
    change(file, (data) => data.fill(0, 8 * 4096));
    expect(await check()).toMatch(/^PASSED.*2 missing among 2 unflushed/);
    change(file, (data) => data.fill(0));
    expect(await check()).toMatch(/^FAILED: 8 lost.*2 missing/);
  });

  it("counts unflushed writes apart also without a restart, unless the policy says otherwise", async () => {
    await plogdb(`${job} fsync=10`);
    change(file, (data) => data.subarray(0, 61 * 4096));
    const load = (more: string): Promise<string> => plogdb(`${job} verify_state_load ${more}`);
    for (const more of ["fsync=10", "verify_policy=fsynced"])
      expect(await load(more)).toMatch(/^PASSED.*3 missing among 4 unflushed/);
    expect(await load("fsync=10 verify_policy=completed")).toMatch(/^FAILED: 3 lost/);
    change(file, (data) => data.subarray(0, 59 * 4096));
    expect(await load("fsync=10")).toMatch(/^FAILED: 1 lost.*4 missing/);
  });

  it("demands the flushed write below an unflushed one", async () => {
    // Three passes of four blocks. The only flush follows the second pass.
    const [passes, olds]: [string, Buffer[]] = [`${job} bs=64k loops=3 fsync=8`, []];
    await plogdb(passes, (count) => (count === 4 || count === 8) && olds.push(readFileSync(file)));
    const verdicts: string[] = [];
    for (const old of [...olds, Buffer.alloc(4 * AT)]) {
      change(file, (data) => data.fill(old.subarray(AT), AT, 2 * AT));
      verdicts.push(await plogdb(`${passes} verify_state_load`));
    }
    expect(verdicts.join("\n")).toMatch(/^FAILED: 1 stale.*\nPASSED.*1 missing among 4.*\nFAILED: 1 lost/);
  });

  it("gives no verdict on lost writes if none was flushed", async () => {
    await plogdb(job);
    change(file, (data) => data.fill(0, AT));
    expect(await plogdb(`${job} verify_state_load verify_policy=fsynced`)).toMatch(/^NO VERDICT.*had not flushed/);
  });

  it("gives no verdict on a later run or another file, and that file is not overwritten", async () => {
    await plogdb(job);
    await plogdb(`${job} verify_state_save=0`);
    expect(await check()).toMatch(/^NO VERDICT.*later run/);
    writeFileSync((file = join(home, "other")), "mine");
    expect(await check()).toMatch(/^NO VERDICT.*were written to/);
    await expect(plogdb(job)).rejects.toThrow("--destroy");
  });

  it.each(["verify=md5", "verify=pattern verify_pattern=0xaa"])(
    "with %s gives no verdict on another tested file",
    async (kind) => {
      await plogdb(`${job} ${kind}`);
      await plogdb(`${job} ${kind} filename=${home}/other`);
      expect(await plogdb(`${job} ${kind} verify_state_load`)).toMatch(/^NO VERDICT.*were written to/);
    },
  );

  it("may be missing for a later job, and keeps its name with --section", async () => {
    const both = (more: string): Promise<string> =>
      plogdb(`${job} numjobs=2 ${more} name=b stonewall filename=${home}/b ${job} ${more}`);
    await expect(both("verify_state_load")).rejects.toThrow("there is no");
    await both("section=a");
    expect(await both("verify_state_load")).toMatch(/^(PASSED.*\n){2}NO VERDICT.*before job b/);
    await both("section=b");
    expect(await both("verify_state_load")).toMatch(/^(PASSED.*\n?){3}$/);
  });

  it("is there when the trigger's command runs, and the exit code shows the verdict", async () => {
    const [jobs, cut] = [join(home, "a.fio"), join(home, "cut")];
    writeFileSync(
      jobs,
      `[a] directory=${home} size=64k ${job} time_based runtime=1h rate_iops=50`.replaceAll(" ", "\n"),
    );
    const bench = (...words: string[]) => runCommand(["bench", "disk", jobs, `--aux-path=${home}`, ...words]);
    const writer = bench(`--trigger-file=${cut}`, `--trigger=grep -q isFinal.:true ${home}/*.state`);
    await expect.poll(() => readFileSync(join(home, "a.0.0")).some(Boolean)).toBe(true);
    writeFileSync(cut, "");
    expect([(await writer).code, existsSync(cut)]).toEqual([0, false]);
    expect(await bench("--verify_only", "--verify_state_load=1")).toMatchObject({ code: 0 });
    change(join(home, "a.0.0"), (data) => data.fill(0, 512, 1024));
    expect(await bench("--verify_state_load=1")).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(/FAILED: 1 torn.*\n$/),
    });
  });
});

it("each pass covers its region exactly once", async () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1 });
  const geometries = fc.record({
    offset: fc.nat(),
    bytes: fc.integer({ min: 1, max: 300 }),
    sizes,
    isRandom: fc.boolean(),
  });
  const property = fc.property(geometries, (geometry) => {
    const sequence = new Sequence(geometry);
    const blocks = Array.from({ length: sequence.blocks }, (_, i) => sequence.at(sequence.blocks + i));
    const end = blocks
      .sort((a, b) => a.offset - b.offset)
      .reduce((at, one) => (one.offset === at ? at + one.bytes : NaN), geometry.offset);
    return end === geometry.offset + geometry.bytes;
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

it("a pattern is refused, or has bytes and room for its offsets", async () => {
  const parts = fc.array(fc.constantFrom("0x", "f", "0", "99999", "-", '"', "%o", "%"), { maxLength: 6 });
  const property = fc.property(parts, (all) => {
    const found = parsePattern(all.join(""));
    return found === null || found.bytes.length >= Math.max(1, ...found.offsets.map((at) => at + 8));
  });
  await fc.assert(property, { seed: 1, numRuns: 2000 });
});
