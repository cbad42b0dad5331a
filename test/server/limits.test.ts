// Goal: a request of ten times a limit of docs/reference/limits.md is refused with bounded memory, and the node goes on.
// Method: a real node whose heap is too small for such a request. The limits that are settings are low.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster } from "../support/cluster.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { errorLike } from "./sessions.ts";

const [KIB, MIB] = [2 ** 10, 2 ** 20];
const text = (bytes: number): string => "a".repeat(bytes);
const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `k${at}`);
const times = (count: number, ...words: string[]): string[] => Array.from({ length: count }, () => words).flat();
const script = (code: string): string[] => ["EVAL", `redis.call('SET', 'new', 1) ${code}`, "0"];

const REQUESTS: readonly (readonly [limit: string, words: () => string[], refusal: RegExp])[] = [
  ["key", () => ["SET", text(160 * KIB), "1"], /16384/],
  ["string in one argument", () => ["SET", "new", text(10 * MIB)], /storage.maxValue/],
  ["string in pages", () => ["SETRANGE", "new", String(5120 * MIB), "1"], /maximum allowed size/],
  ["member", () => ["SADD", "new", text(640 * KIB)], /64 KiB/],
  ["element", () => script("redis.call('DEL', 'new') redis.call('RPUSH', 'new', ('a'):rep(1e7))"), /storage.maxValue/],
  ["declared keys", () => ["SUNIONSTORE", "new", ...names(100_000)], /maxCallKeys/],
  ["keys of DEL", () => ["DEL", "set", ...names(100_000)], /maxCallKeys/],
  ["keys of a script", () => script("for i = 1, 1e5 do redis.call('SET', i, 1) end"), /maxCallKeys/],
  ["names of keys", () => script("for i = 1, 4000 do redis.call('SET', i .. ('a'):rep(1e4), 1) end"), /maxCallSize/],
  ["watched keys", () => ["WATCH", ...names(163_840)], /may watch at most/],
  ["bytes read", () => script("return #redis.call('GET', 'sparse')"), /at most|more than|limit/],
  [
    "bytes written",
    () => script("local v = ('a'):rep(1e6) for i = 1, 160 do redis.call('SET', i, v) end"),
    /maxCallSize/,
  ],
  ["time of a script", () => script("while true do end"), /stopped after/],
  [
    "memory of a script",
    () => ["EVAL", "local v = 'a' for i = 1, 30 do v = v .. v end", "0"],
    /memory|needs more than/,
  ],
  ["elements returned", () => ["SRANDMEMBER", "set", String(-10 * MIB)], /1048576 elements/],
  ["elements sorted", () => ["SORT", "set", "ALPHA", ...times(10_000, "GET", "#")], /1048576 elements/],
  ["elements combined", () => ["ZUNION", "10000", ...times(10_000, "set")], /1048576 elements/],
  ["bytes processed", () => ["SORT", "list", "ALPHA", ...times(1280, "GET", "#")], /64 MiB/],
  ["payload of DUMP", () => ["DUMP", "sparse"], /at most|more than|limit/],
  ["lengths in LCS", () => ["LCS", text(13_000), text(13_000)], /16777216/],
  ["pattern", () => ["KEYS", text(640 * KIB)], /pattern/],
  ["comparisons for one name", () => ["KEYS", `*${"?".repeat(6500)}b*`], /pattern/],
];

describe("ten times the limit", { tags: "slow" }, () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start({
      nodes: 1,
      storage: "{ size: 512MiB, maxValue: 1MiB }",
      extra:
        "limits: { maxCallKeys: 10000, maxCallSize: 16MiB, maxOutput: 16MiB, scriptMs: 3000 }\ntimeouts: { requestMs: 30000 }",
      nodeFlags: ["--max-old-space-size=256"],
    });
    await cluster.allServing();
    const node = cluster.node(0);
    await node.ask(["SADD", "set", ...names(1050)]);
    await node.ask(["RPUSH", "list", text(512 * KIB)]);
    await node.ask(["SET", text(13_000), text(13_000)]);
    await node.ask(["SETRANGE", "sparse", String(160 * MIB), "1"]);
  }, 120_000);
  afterAll(() => cluster.destroy());

  async function expectRefused(send: (client: RespClient) => unknown, refusal: RegExp): Promise<void> {
    const client = await cluster.node(0).connect();
    await send(client);
    expect(await client.receive()).toEqual(errorLike(refusal));
    client.close();
    expect(await cluster.node(0).ask(["DBSIZE"])).toBe(4);
  }

  it.each(REQUESTS)("%s", (_limit, words, refusal) => expectRefused((client) => client.send(words()), refusal));

  it("arguments, before they arrive", () => expectRefused((client) => client.raw(`*${10 * MIB}\r\n`), /1048576/));

  it("bytes of a command, before the rest arrives", () =>
    expectRefused((client) => {
      client.raw("*642\r\n$5\r\nRPUSH\r\n$3\r\nnew\r\n");
      for (let sent = 0; sent < 64; sent++) client.raw(`$${MIB}\r\n${text(MIB)}\r\n`);
    }, /commands 67108864/));

  it("commands of a transaction", { tags: "long" }, () =>
    expectRefused(async (client) => {
      await client.must("MULTI");
      for (let sent = 0; sent < 2560; sent++) {
        client.raw("INCR new\r\n".repeat(KIB));
        await client.receiveMany(KIB);
      }
      client.send(["EXEC"]);
    }, /^EXECABORT/),
  );
});
