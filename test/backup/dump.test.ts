// Goal: Redis restores what plogdb dumps, and the reverse. A damaged payload gets an error and changes nothing. Method:
// Redis 7.2 with its strict check of payloads, and seeded random damage behind a valid checksum.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { payloadOf, rdbLength, rdbString } from "../../src/redis/rdb/payload.ts";
import { LocalCommands } from "../support/local-commands.ts";
import { contentsOf, fillWithAllTypes, valueOf } from "./contents.ts";
import { TestCluster } from "./nodes.ts";
import { startRedis } from "./redis-servers.ts";
import { littleEndian } from "../../src/redis/rdb/writer.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const REDIS_72 = process.env.PLOGDB_REDIS_72;

const signed = (body: string, version?: number): string => payloadOf(body, version).toString("latin1");

it.runIf(REDIS_72)("all types travel from Redis 7.2 and back, small and large", { tags: "slow" }, async () => {
  const { client: redis } = await startRedis(["--sanitize-dump-payload", "yes", "--rdbcompression", "no"], REDIS_72);
  const ours = (await TestCluster.start(1)).connect(0);
  await fillWithAllTypes(redis, 2000);
  for (const length of [63, 64, 122, 123, 16_377, 16_378, 16_379])
    await redis.must("XADD", "wide", "*", "f", "x".repeat(length));
  const keys = (await redis.must("KEYS", "*")) as string[];
  const consumers = async () =>
    JSON.stringify(await redis.must("XINFO", "STREAM", "stream", "FULL")).split('"groups"')[1];
  const before = [await contentsOf(redis), await consumers()];
  for (const key of keys) {
    await ours.must("RESTORE", key, "0", (await redis.must("DUMP", key)) as string);
    expect(await valueOf(ours, key), key).toEqual(await valueOf(redis, key));
    await redis.must("RESTORE", key, "0", (await ours.must("DUMP", key)) as string, "REPLACE");
  }
  expect([await contentsOf(redis), await consumers()]).toEqual(before);
  for (const key of ["stream", "wide"])
    expect(await redis.must("XREVRANGE", key, "+", "-")).toEqual(await ours.must("XREVRANGE", key, "+", "-"));
});

it.each(["RPUSH", "SADD", "HSET", "ZADD"])("a task dumps the same bytes as a run, after %s", (command) => {
  const both = [100, Infinity].map((longElements) => new LocalCommands({ longElements }));
  for (const local of both) local.run(command, "k", ...Array.from({ length: 1200 }, (_, at) => at));
  expect(new Set(both.map((local) => local.run("DUMP", "k"))).size).toBe(1);
  expect(both.map(({ tasks }) => tasks.length)).toEqual([1, 0]);
});

it("RESTORE follows its options, and refuses what it would not keep", () => {
  const [local, payload] = [new LocalCommands(), signed(`\0${rdbString("v")}`)];
  const restore = (...words: (string | number)[]): string => local.raw(["RESTORE", "k", ...words], ["PTTL", "k"]);
  expect(restore(500, payload, "IDLETIME", 3)).toBe("+OK\r\n:500\r\n");
  expect(restore(0, payload)).toMatch(/^-BUSYKEY/);
  expect(restore(0, payload, "REPLACE")).toBe("+OK\r\n:-1\r\n");
  expect(restore(local.nowMs + 7, payload, "REPLACE", "ABSTTL")).toBe("+OK\r\n:7\r\n");
  expect(restore(1, payload, "REPLACE", "ABSTTL")).toBe("+OK\r\n:-2\r\n");
  expect(restore(0, payload.replace("v", "w"))).toMatch(/checksum are wrong\r\n:-2/);
  expect(restore(0, signed("\x02\0"))).toMatch(/^-ERR Bad data format\r\n:-2/);
  expect(restore(0, signed("\x16\x01\x09\x01f\x01v", 12))).toMatch(/fields do not expire\r\n:-2/);
});

it(`a changed payload is refused, or gives a key that works (PLOGDB_SEED=${SEED})`, async () => {
  const local = new LocalCommands();
  const client = { must: async (...words: string[]) => local.run(...words) };
  const commands = `set a text; rpush b x y; sadd c 1 2; zadd d 1 x inf y; hset e f v g w; xadd f 1-1 a b; xadd f 2-0 c d;
    xgroup create f g 0; xgroup create f h 0; xreadgroup group g x count 1 streams f >; xreadgroup group g y streams f >`;
  for (const command of commands.split(/;\s+/)) local.run(...command.split(" "));
  const bodies = "a b c d e f f f f".split(" ").map((key) => (local.run("DUMP", key) as string).slice(0, -10));
  const bytes = fc.array(fc.oneof(fc.nat(3), fc.nat(255)), { maxLength: 2 });
  const replies = new Set<string>();
  const property = fc.property(
    fc.constantFrom(...bodies),
    fc.nat(),
    fc.nat(2),
    bytes,
    async (body, place, cut, put) => {
      const at = place % body.length;
      const payload = signed(body.slice(0, at) + String.fromCharCode(...put) + body.slice(at + cut));
      local.run("SET", "k", "old");
      const reply = local.raw(["RESTORE", "k", 0, payload, "REPLACE"]);
      replies.add(reply.replace(/[:\r].*/s, ""));
      expect(local.run("RESTORE", "again", 0, local.run("DUMP", "k") as string, "REPLACE")).toBe("OK");
      expect(await valueOf(client, "again")).toEqual(reply.startsWith("-") ? "old" : await valueOf(client, "k"));
    },
  );
  await fc.assert(property, {
    seed: SEED,
    numRuns: process.env.PLOGDB_LONG === "1" ? 50_000 : 1500,
    plugins: [fc.unbiased()],
  });
  expect(replies).toEqual(new Set(["+OK", "-ERR Bad data format"]));
});

it("a small payload does not unpack into any number of elements", () => {
  // A compressed listpack: its header, one element, references that repeat it 132 times each, and its end.
  const listOf = (references: number): string => {
    const size = 9 + 264 * references;
    const packed = `\x07${littleEndian(size, 4)}\xff\xff\x01\x01${"\xe0\xff\x01".repeat(references)}\0\xff`;
    return signed(`\x12\x01\x02\xc3${rdbLength(packed.length)}${rdbLength(size)}${packed}`);
  };
  const local = new LocalCommands();
  expect(local.raw(["RESTORE", "few", 0, listOf(1)], ["LLEN", "few"])).toBe("+OK\r\n:133\r\n");
  expect(local.raw(["RESTORE", "k", 0, listOf(32_000)])).toMatch(/^-ERR Bad data format/);
  expect(local.raw(["RESTORE", "k", 0, listOf(2_100_000)])).toContain("more than 512 MiB");
});
