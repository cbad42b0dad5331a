// Goal: the cost of a command follows its job and not the size of the structure, and huge jobs are refused. Method: count
// the pages that a command reads with a cold cache, and how often it runs. Random choices, sketches and searches of places
// are checked against what they must approximate or find.
import { beforeAll, describe, expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { contains, coverOf, MAX_LATITUDE, pointOf, scoreOf } from "../../../src/redis/commands/geo/geometry.ts";
import { parseDouble } from "../../../src/redis/plans/doubles.ts";
import { doubleText } from "../../../src/redis/resp/double-text.ts";
import { LocalCommands } from "../../support/local-commands.ts";

const SIZE = 20_000;
const numbers = (length: number): number[] => Array.from({ length }, (_, at) => at);

describe("on structures of several hundred pages", () => {
  const local = new LocalCommands({ rootBytes: 512, pageBytes: 1024 });
  const ask = (line: string): string => local.raw(line.split(" "));

  beforeAll(() => {
    const fill = (start: string, words: (at: number) => string): string =>
      ask(`${start} ${numbers(SIZE).map(words).join(" ")}`);
    fill("RPUSH list", (at) => `m${at}`);
    fill("SADD set", (at) => `m${at}`);
    fill("HSET hash", (at) => `m${at} v`);
    fill("ZADD zset", (at) => `${at} m${at}`);
    fill("ZADD names", (at) => `0 m${at}`);
    fill("GEOADD places", (at) => `${at % 150} ${at / 300} m${at}`);
    ask("SADD few m1 m2 other");
    ask("SETRANGE text 100000 x");
  });

  it.each([
    ...[
      "LPOS list m20",
      "LPOS list none MAXLEN 50",
      "LREM list -1 m19990",
      "LINSERT list AFTER m9 x",
      "LINDEX list 9000",
    ],
    ...["LTRIM list 0 -3000", "SORT list BY none LIMIT 9000 5", "HSCAN hash 500000000000", "HRANDFIELD hash -3"],
    ...["SINTER set few", "SDIFF few set", "SINTERCARD 2 set set LIMIT 5", "SRANDMEMBER set 3", "SPOP set"],
    ...["ZRANGE zset 0 inf BYSCORE LIMIT 15000 5", "ZCOUNT zset 5 19000", "ZLEXCOUNT names [m1 [m8", "ZPOPMIN zset"],
    ...["ZINTER 2 zset few", "GEORADIUS places 50 30 100 km", "GEORADIUS places 50 30 20000 km COUNT 1 ANY"],
    ...["OBJECT ENCODING hash", "MEMORY USAGE hash SAMPLES 3"],
  ])("%s reads few pages", (line) => {
    expect(ask(line)).not.toMatch(/^-/);
    expect(local.pagesRead).toBeLessThan(20);
  });

  const some = numbers(500).map((at) => `m${37 * at}`);

  it.each([
    ["LPOS list none", []],
    ["SRANDMEMBER set 500", []],
    ["ZINTERCARD 2 set zset", []],
    ["ZREMRANGEBYRANK names 100 2100", []],
    ["HMGET hash", some],
    ["SREM set", some],
    ["ZADD zset", some.flatMap((member) => ["1", member])],
  ])("%s reads many pages in few runs", (line, more) => {
    expect(ask([line, ...more].join(" "))).not.toMatch(/^-/);
    expect(local.pagesRead).toBeGreaterThan(100);
    expect(local.runs).toBeLessThan(20);
  });

  it.each([
    ["a smaller count", "SRANDMEMBER set -9223372036854775807"],
    ["a smaller count", "HRANDFIELD hash -2000000 WITHVALUES"],
    ["SSCAN", `SUNION${" set".repeat(60)}`],
    ["SSCAN or ZSCAN", `ZINTER 60${" zset".repeat(60)}`],
    ["GET", "LCS text text"],
  ])("a huge job is refused before it reads a page, with the advice: %s", (advice, line) => {
    expect(ask(line)).toMatch(new RegExp(`^-ERR .*; use ${advice}`));
    expect(local.pagesRead).toBe(0);
    expect(local.run("SCARD", "few")).toBe(3);
  });

  it("a removal reads and writes in proportion to the fewer of the members that go and those that stay", () => {
    expect(local.run("COPY", "zset", "trimmed")).toBe(1);
    expect(local.pagesRead).toBeGreaterThan(500);
    expect(local.run("ZREMRANGEBYRANK", "trimmed", 50, -51)).toBeGreaterThan(19_000);
    expect(local.pagesRead + local.pagesWritten).toBeLessThan(30);
  });

  it("a change of a long string costs what it touches", () => {
    for (const at of numbers(10)) local.run("APPEND", "long", String(at).repeat(60_000));
    for (const line of [
      "SETBIT long 4294967295 1",
      "SETBIT long 999 0",
      "BITFIELD long INCRBY u8 #300000 1",
      "SETRANGE long 70000 abc",
      "GETRANGE long 69990 70200",
      "STRLEN long",
    ]) {
      expect(ask(line)).not.toMatch(/^-/);
      expect(local.pagesRead + local.pagesWritten, line).toBeLessThan(12);
    }
    expect(local.run("STRLEN", "long")).toBe(2 ** 29);
    expect(ask("APPEND long x")).toContain("string exceeds maximum allowed size (512 MiB)");
    expect([ask("PFCOUNT long"), local.pagesRead]).toEqual([expect.stringContaining("64 MiB"), 0]);
    expect(ask("GETDEL long")).toContain("GETRANGE");
    expect(local.run("GETRANGE", "long", 69_999, 70_003)).toBe("1abc1");
  });

  it("the zeros of a string count as bytes that were read", () => {
    ask("SETBIT sparse 7999999 1");
    expect(local.raw(...numbers(300).map(() => ["PFCOUNT", "sparse"]))).toMatch(/^-ERR .* MiB/);
  });

  it("MEMORY USAGE estimates the bytes of all elements", () => {
    expect(Number(local.run("MEMORY", "USAGE", "hash")) / SIZE).toBeCloseTo(15.6, 0);
  });
});

describe("with long elements", () => {
  const local = new LocalCommands();
  const long = (at: number): string => String(at).padEnd(30_000, "x");

  beforeAll(() => {
    local.run("SADD", "long", ...numbers(10).map(long));
    local.run("SADD", "short", ...numbers(11));
  });

  it.each([
    "SINTER long short*",
    "SINTERCARD 301 long short* LIMIT 1",
    "SUNION long*",
    "SDIFF long short*",
    "SDIFF short long*",
  ])("%s is refused if it would use the same members 300 times", (line) => {
    const ask = (times: number): string =>
      local.raw(
        line
          .replace("301", String(times + 1))
          .replace(/( \w+)\*/, "$1".repeat(times))
          .split(" "),
      );
    expect(ask(2)).not.toMatch(/^-/);
    expect(ask(300)).toMatch(/^-ERR .*more than 64 MiB; use SSCAN/);
  });

  it("HSCAN with COUNT 1 reads no more values than fit a call at their largest size", () => {
    local.run("HSET", "hash", ...numbers(10).flatMap((at) => [at, long(at)]));
    expect(local.run("HSCAN", "hash", 0, "COUNT", 1)).toHaveProperty("1.length", 2);
    expect(local.pagesRead).toBeLessThan(4);
  });
});

describe("random members", () => {
  it.each([3, 20, -20])("are equally likely with the count %i, and differ if it is positive", (count) => {
    const local = new LocalCommands();
    local.run("SADD", "set", ...numbers(30));
    const draws = numbers(6000 / Math.abs(count)).map(() => local.run("SRANDMEMBER", "set", count) as string[]);
    expect(draws.every((draw) => new Set(draw).size === Math.abs(count))).toBe(count > 0);
    const all = draws.flat().map(Number);
    for (const member of numbers(30))
      expect(Math.abs(all.filter((one) => one === member).length - 200)).toBeLessThan(60);
  });

  it("are popped once each", () => {
    const local = new LocalCommands({ rootBytes: 128, pageBytes: 256 });
    local.run("SADD", "set", ...numbers(300));
    const popped = numbers(30).flatMap((count) => local.run("SPOP", "set", count) as string[]);
    expect(popped.map(Number).sort((a, b) => a - b)).toEqual(numbers(300));
  });
});

describe("a HyperLogLog", () => {
  it("stays within 3 % while it turns from sparse to dense", () => {
    const local = new LocalCommands();
    for (const count of [100, 1000, 3000, 40_000]) {
      local.raw(["PFADD", "sketch", ...numbers(count)]);
      expect(Math.abs(Number(local.run("PFCOUNT", "sketch")) / count - 1)).toBeLessThan(0.03);
      expect(local.run("STRLEN", "sketch") === 12_304).toBe(count > 1000);
    }
  });

  it("with random damage gives a count or an error (seed 1)", () => {
    const [local, random] = [new LocalCommands(), new Random(1)];
    const replies = numbers(200).map(() => {
      local.run("DEL", "sketch");
      local.run("PFADD", "sketch", ...numbers(20));
      local.run("SETRANGE", "sketch", random.below(80), String.fromCharCode(random.below(256)));
      return local.raw(["PFCOUNT", "sketch"]).replace(/[\d ].*/s, "");
    });
    expect(new Set(replies)).toEqual(new Set([":", "-WRONGTYPE", "-INVALIDOBJ"]));
  });
});

describe("with random numbers (seed 1)", () => {
  it("the ranges of a search cover each point of its area once, also at the edges of the map", () => {
    const random = new Random(1);
    const within = (reach: number): number => reach * (random.next32() / 2 ** 31 - 1);
    const place = (longitude: number, latitude: number) => ({
      longitude: Math.abs(longitude) > 180 ? ((longitude + 900) % 360) - 180 : longitude,
      latitude: Math.max(-MAX_LATITUDE, Math.min(MAX_LATITUDE, latitude)),
    });
    const covers = numbers(2000).flatMap(() => {
      const centre = place(random.chance(0.2) ? 180 : within(180), within(95));
      const metres = 2 ** (13 + within(12));
      const shape = random.chance(0.5) ? { radius: metres } : { width: 3 * metres, height: metres };
      const ranges = coverOf(centre, shape);
      return numbers(30)
        .map((at) =>
          scoreOf(
            place(
              centre.longitude + within(Math.min(180, (at * metres) / 2e5)),
              centre.latitude + within(metres / 1e5),
            ),
          ),
        )
        .filter((score) => contains(centre, shape, pointOf(score)))
        .map((score) => ranges.filter(([low, high]) => low <= score && score < high).length);
    });
    expect(covers.length).toBeGreaterThan(10_000);
    expect(new Set(covers)).toEqual(new Set([1]));
  });

  it("every score is read back from its text, and not with a character behind it", () => {
    const random = new Random(1);
    const scores = new Float64Array(Uint32Array.from(numbers(2000), () => random.next32()).buffer);
    for (const score of scores) {
      expect(parseDouble(doubleText(score))).toBe(Number.isNaN(score) ? null : score);
      expect(parseDouble(doubleText(score) + " \n\0ex-".charAt(random.below(6)))).toBeNull();
    }
  });
});
