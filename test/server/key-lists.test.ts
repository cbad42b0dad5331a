// Goal: lists of keys are complete at every node, take few calls, and work in scripts and transactions. Method: real servers
// on the engine. The simulator's profile "lists" adds faults.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { globMatches } from "../../src/base/glob.ts";
import { type Key, userKey } from "../../src/base/key.ts";
import { joinPages } from "../../src/services/keys/agreement.ts";
import { NameFilter, partOfPage, patternOfPrefix, rankOfCursor, RANKS } from "../../src/values/key-lists.ts";
import { openServers } from "../api/real-nodes.ts";
import type { RespClient } from "../support/resp-client.mjs";
import { startTestServer } from "./harness.ts";
import { errorLike } from "./sessions.ts";
import { TestCluster } from "../support/test-cluster.ts";

const PATIENT = { timeouts: { requestMs: 20_000 } };

/** KeyHash of native/format/format.cc. */
function rankInEngine(key: Key): number {
  const mix = (value: bigint): bigint => BigInt.asUintN(64, value * 0x9e3779b97f4a7c15n);
  const words = Buffer.alloc(Math.ceil(key.length / 8) * 8);
  words.write(key, "latin1");
  let hash = mix(BigInt(key.length));
  for (let at = 0; at < words.length; at += 8) {
    hash = mix(hash ^ words.readBigUInt64LE(at));
    hash ^= hash >> 32n;
  }
  return Number(mix(hash) >> 36n);
}

async function fill(client: RespClient, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}${at}`).sort();
  await client.must("CLIENT", "ORDER", "KEY");
  client.send(...keys.map((key) => ["SET", key, "1"]));
  await client.receiveMany(count);
  return keys;
}

const sorted = async (reply: Promise<unknown>): Promise<string[]> => ((await reply) as string[]).sort();

/** Sends each cursor to the next client. */
async function scan(clients: readonly RespClient[], ...options: string[]): Promise<{ keys: string[]; calls: number }> {
  const pages: string[][] = [];
  let cursor = "0";
  do {
    const [next, keys] = (await clients[pages.length % clients.length]?.must("SCAN", cursor, ...options)) as [
      string,
      string[],
    ];
    const [from, end] = [rankOfCursor(BigInt(cursor)), rankOfCursor(BigInt(next)) || RANKS];
    expect(keys.map((key) => rankInEngine(userKey(key))).filter((rank) => rank < from || rank >= end)).toEqual([]);
    expect(Number.isSafeInteger(Number(next))).toBe(true);
    cursor = next;
    pages.push(keys);
  } while (cursor !== "0");
  return { keys: pages.flat().sort(), calls: pages.length };
}

it("derives a prefix that all matches of a pattern have, and a pattern for exactly one prefix", async () => {
  const word = fc.string({ unit: fc.constantFrom(...Array.from("a*?[]\\")), maxLength: 4 });
  const property = fc.property(word, word, word, (pattern, visible, key) => {
    const isMatch = globMatches(pattern, key) && globMatches(visible, key);
    if (new NameFilter({ database: 0, pattern, visible: [visible] }).matches(userKey(key)) !== isMatch) return false;
    return globMatches(patternOfPrefix(pattern), key) === key.startsWith(pattern);
  });
  await fc.assert(property, { numRuns: 10_000 });
});

it("joins the pages of members that differ, with each key once, and doubts the keys that one lacks", async () => {
  const member = fc.record({ held: fc.uniqueArray(fc.nat(30)), size: fc.integer({ min: 1, max: 12 }) });
  const keyOf = (number: number) => userKey(String(number));
  const property = fc.property(fc.array(member, { minLength: 1, maxLength: 3 }), (members) => {
    const listed: string[] = [];
    for (let from = 0; from < RANKS;) {
      const pages = members.map(({ held, size }) => {
        const left = held.filter((number) => number >> 1 >= from).sort((a, b) => a - b);
        const all = { keys: left.map(keyOf), ranks: left.map((number) => number >> 1), next: RANKS };
        return { ...partOfPage(all, 0, size), doubtful: [], examined: size };
      });
      const { keys, doubtful, next } = joinPages([pages], from);
      listed.push(...keys.map((key) => `${key} ${doubtful.has(key)}`));
      from = next;
    }
    const all = [...new Set(members.flatMap(({ held }) => held))];
    expect(listed.sort()).toEqual(
      all.map((one) => `${keyOf(one)} ${members.some(({ held }) => !held.includes(one))}`).sort(),
    );
  });
  await fc.assert(property, { numRuns: 500 });
});

it("pays neither for other prefixes nor for other databases nor for deleted keys", { tags: "slow" }, async () => {
  const { client } = await openServers(1, PATIENT);
  const [many, few] = [await fill(client, "many:", 11_000), await fill(client, "few:", 10)];
  expect(await scan([client], "MATCH", "few:*")).toEqual({ keys: few, calls: 1 });
  expect((await scan([client], "MATCH", "many:*", "COUNT", "500")).keys).toEqual(many);
  expect(await sorted(client.must("KEYS", "*y:*"))).toEqual(many);
  const script =
    "local c, n = '0', 0 repeat local p = redis.call('SCAN', c) c, n = p[1], n + #p[2] until c == '0' return n";
  expect(await client.must("EVAL", script, "0")).toBe(11_010);
  await client.must("SELECT", "3");
  await client.must("SET", "other", "v");
  expect([await client.must("SCAN", "0"), await client.must("RANDOMKEY")]).toEqual([["0", ["other"]], "other"]);
  await client.must("FLUSHALL");
  await client.must("SELECT", "0");
  await expect.poll(() => client.must("SCAN", "0")).toEqual(["0", []]);
});

it.each([3, 6])("shows each acknowledged change at each of %i nodes", { tags: "slow" }, async (nodes) => {
  const { client, clients } = await openServers(nodes, PATIENT);
  const keys = await fill(client, "k", 1200);
  for (const other of clients) {
    await client.must("MSET", "new:a", "1", "new:b", "1");
    expect([await other.must("DBSIZE"), await sorted(other.must("KEYS", "new:*"))]).toEqual([1202, ["new:a", "new:b"]]);
    await client.must("DEL", "new:a", "new:b");
    expect([await other.must("KEYS", "new:*"), await other.must("DBSIZE")]).toEqual([[], 1200]);
  }
  expect((await scan(clients, "COUNT", "100")).keys).toEqual(keys);
});

it("limits the size of a reply, the length of a pattern and the work of a match", async () => {
  const { client } = await startTestServer({}, { maxOutputBytes: 64 << 10 });
  const name = "a".repeat(16_000);
  await fill(client, name, 40);
  await client.must("SADD", "set", name);
  const slow = `*${"a".repeat(8000)}b`;
  expect(await client.ask("KEYS", "*")).toEqual(errorLike(/^ERR the reply is too large .* use SCAN/));
  expect(await client.ask("KEYS", "?".repeat(640 << 10))).toEqual(errorLike(/^ERR pattern is too long/));
  for (const words of [
    ["KEYS"],
    ["SCAN", "0", "MATCH"],
    ["SSCAN", "set", "0", "MATCH"],
    ["EVAL", "return redis.call('KEYS', ARGV[1])", "0"],
  ]) {
    expect(await client.ask(...words, slow)).toEqual(errorLike(/^ERR the pattern needs too many comparisons/));
  }
  expect(await client.must("KEYS", `*${"a".repeat(20)}39`)).toEqual([`${name}39`]);
});

describe("a call", () => {
  it("lists, counts and flushes with its own changes", async () => {
    const { client } = await startTestServer();
    await client.must("MSET", "old", "1", "typed", "1");
    const steps = [
      ["DEL old typed", 2],
      ["RANDOMKEY", null],
      ["HSET typed f v", 1],
      ["RANDOMKEY", "typed"],
      ["MSET new 1 more 1", "OK"],
      ["KEYS ???", ["new"]],
      ["SCAN 0 TYPE hash", ["0", ["typed"]]],
      ["SCAN 0 TYPE string MATCH t*", ["0", []]],
      ["DBSIZE", 3],
      ["FLUSHALL", "OK"],
      ["SET last 1", "OK"],
      ["DBSIZE", 1],
    ] as const;
    for (const [line] of [["MULTI"] as const, ...steps]) await client.must(...line.split(" "));
    expect(await client.must("EXEC")).toEqual(steps.map(([, reply]) => reply));
    expect(await client.must("KEYS", "*")).toEqual(["last"]);
  });

  it("reads and deletes the keys that it has listed", async () => {
    const { client } = await startTestServer();
    await fill(client, "n:", 500);
    const script = `local sum = 0
      for _, key in ipairs(redis.call('KEYS', 'n:*')) do sum = sum + redis.call('GETDEL', key) end
      return {sum, redis.call('DBSIZE')}`;
    expect(await client.must("EVAL", script, "0")).toEqual([500, 0]);
  });
});

it("waits for slow members as long as for any other request", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3, { settings: PATIENT });
  await cluster.fill(0, [["key", "1"]]);
  const { relay } = cluster.node(0);
  const receive = relay.receive.bind(relay);
  relay.receive = (message) => void setTimeout(receive, 1100, message);
  expect(await cluster.connect(0).must("KEYS", "*")).toEqual(["key"]);
});

it("serializes many scripts that list and create the same keys, beside writers and KEYS (L11)", {
  tags: "slow",
}, async () => {
  const cluster = await TestCluster.start(3, { settings: { timeouts: { requestMs: 30_000 } } });
  const next = "local n = #redis.call('KEYS', 'seat:*') redis.call('SET', 'seat:' .. ARGV[1], n) return n";
  let isOver = false;
  const writer = (async () => {
    const client = cluster.connect(1);
    await client.must("SET", "job:a", "v");
    for (let pair = ["job:a", "job:b"]; !isOver; pair = pair.toReversed()) await client.must("RENAME", ...pair);
  })();
  const numbers = await Promise.all(
    Array.from({ length: 24 }, (_, at) => cluster.connect(at % 3).must("EVAL", next, "0", String(at))),
  );
  expect(numbers.map(Number).sort((a, b) => a - b)).toEqual([...numbers.keys()]);
  const reader = cluster.connect(2);
  for (let look = 0; look < 20; look++) expect(await reader.must("KEYS", "job:*")).toHaveLength(1);
  isOver = true;
  await writer;
});
