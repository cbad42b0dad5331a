// Goal: tasks, long runs and strings in pages work on every path of a real server. Method: clusters in this process, with
// sizes just above the usual thresholds.
import { describe, expect, it, vi } from "vitest";
import { ScriptThread } from "../../src/redis/scripts/script-thread.ts";
import { until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";

const SIZE = 9000;
const numbers = (length: number): string[] => Array.from({ length }, (_, at) => String(at));

describe("a task", { tags: "slow" }, () => {
  it("renames a list to which other nodes keep pushing, and no element is lost", async () => {
    const cluster = await TestCluster.start(3);
    const client = cluster.connect(0);
    let [pushed, isRenamed] = [Number(await client.must("RPUSH", "buffer", ...numbers(SIZE))), false];
    const producers = [1, 2].map(cluster.connect).map(async (producer) => {
      for (; !isRenamed; pushed++) await producer.must("RPUSH", "buffer", "late");
    });
    await until("the producers are at work", () => pushed > SIZE + 10);
    await client.must("RENAME", "buffer", "taken").finally(() => (isRenamed = true));
    await Promise.all(producers);
    expect(await client.must("LRANGE", "taken", "0", String(SIZE - 1))).toEqual(numbers(SIZE));
    expect(Number(await client.must("LLEN", "taken")) + Number(await client.must("LLEN", "buffer"))).toBe(pushed);
  });

  it("lets a plain write of its key wait beyond the time limit", async () => {
    const cluster = await TestCluster.start(1, { settings: { timeouts: { requestMs: 3000 } } });
    const [client, { pages, executor }] = [cluster.connect(0), cluster.node(0).service];
    await client.must("RPUSH", "list", ...numbers(SIZE));
    const write = vi.spyOn(pages, "write").mockImplementationOnce(() => undefined);
    const copied = client.must("COPY", "list", "copy");
    await until("the task is held up", () => write.mock.calls.length > 0);
    const submit = vi.spyOn(executor, "submit");
    let hasEnded = false;
    const expired = cluster.ask(0, "EXPIRE", "list", "1000").finally(() => (hasEnded = true));
    await until("the write is repeated as a call", () => hasEnded || submit.mock.calls.length > 0);
    for (const held of write.mock.calls.slice(0, 1)) pages.write(...held);
    expect([await copied, await expired]).toEqual([1, 1]);
  });

  it("works in a script whose changes depend on the time", async () => {
    const client = (await TestCluster.start(1)).connect(0);
    await client.must("SADD", "a", ...numbers(SIZE));
    const script = `local now = table.concat(redis.call('TIME')) redis.call('SADD', 'a', now)
      redis.call('ZUNIONSTORE', 'b', 1, 'a') redis.call('RENAME', 'b', 'c')
      return {redis.call('ZSCORE', 'c', now), redis.call('ZREMRANGEBYRANK', 'c', 1, -1)}`;
    expect(await client.must("EVAL", script, "0")).toEqual(["1", SIZE]);
    expect([await client.must("EXISTS", "b"), await client.must("ZCARD", "c")]).toEqual([0, 1]);
  });

  it("takes over a job whose few elements have too many bytes for a run", async () => {
    const client = (await TestCluster.start(1)).connect(0);
    await client.must("SADD", "a", ...numbers(10).map((at) => at.repeat(30_000)));
    const sources = numbers(230).fill("a");
    expect(JSON.stringify(await client.ask("SUNION", ...sources))).toContain("64 MiB");
    expect(await client.must("SUNIONSTORE", "b", ...sources)).toBe(10);
  });
});

it("a command leaves the event loop only if it computes for long", { tags: "slow" }, async () => {
  const client = (await TestCluster.start(1)).connect(0);
  const runs = vi.spyOn(ScriptThread.prototype, "run");
  for (let part = 0; part < 8; part++) await client.must("RPUSH", "list", ...numbers(SIZE));
  expect(await client.must("SORT", "list", "BY", "none", "LIMIT", "7", "2")).toEqual(["7", "8"]);
  expect(runs).not.toHaveBeenCalled();
  expect(await client.must("SORT", "list", "LIMIT", "7", "2")).toEqual(["0", "1"]);
  expect(runs).toHaveBeenCalled();
  runs.mockRestore();
});

describe("a string in pages", () => {
  const PART = "0123456789".repeat(6000);

  async function withText(nodes: number) {
    const cluster = await TestCluster.start(nodes);
    const client = cluster.connect(0);
    await until("strings may lie in pages", () => cluster.node(0).service.pages.limits.plainBytes < Infinity);
    for (const count of [1, 2]) expect(await client.must("APPEND", "text", PART)).toBe(count * PART.length);
    return { cluster, client, text: PART + PART };
  }

  it("is a string for the commands that usually bypass the executor", async () => {
    const { client, text } = await withText(1);
    expect(await client.must("TYPE", "text")).toBe("string");
    expect(await client.must("SCAN", "0", "COUNT", "1000", "TYPE", "string")).toHaveProperty("1", ["text"]);
    expect(await client.must("STRLEN", "text")).toBe(text.length);
    expect(await client.must("GETRANGE", "text", "-3", "-2")).toBe("78");
    expect(await client.must("MGET", "text")).toEqual([text]);
    expect(await client.must("VGET", "text")).toEqual([2, text]);
    expect(await client.must("VWAIT", "text", "1", "5000")).toEqual([2, text]);
    expect(await client.must("GETEX", "text", "EX", "1000")).toBe(text);
    expect(JSON.stringify(await client.ask("INCR", "text"))).toContain("not an integer");
    for (const words of [["MULTI"], ["APPEND", "text", "!"], ["GETRANGE", "text", "-2", "-1"]])
      await client.must(...words);
    expect(await client.must("EXEC")).toEqual([text.length + 1, "9!"]);
    expect(await client.must("TTL", "text")).toBeGreaterThan(0);
    expect(await client.must("GETSET", "text", "short")).toBe(`${text}!`);
    expect(await client.must("GET", "text")).toBe("short");
  });

  it("is not read by MGET more often than fits into a reply", async () => {
    const { client } = await withText(1);
    await client.must("SETBIT", "text", "300000000", "1");
    expect(JSON.stringify(await client.ask("MGET", ...numbers(8).fill("text")))).toContain("limits.maxOutput");
    expect(await client.must("PING")).toBe("PONG");
  });

  it("is read over HTTP, whole and in ranges", async () => {
    const { cluster, client, text } = await withText(1);
    const url = `http://127.0.0.1:${cluster.servers[0]?.http?.port}/v1/keys/text`;
    expect(await (await fetch(url)).text()).toBe(text);
    await client.must("SETRANGE", "text", String(2 ** 29 - 3), "end");
    const part = await fetch(url, { headers: { range: "bytes=-4" } });
    expect([part.headers.get("content-range"), await part.text()]).toEqual([
      "bytes 536870908-536870911/536870912",
      "\0end",
    ]);
    expect((await fetch(url, { headers: { accept: "application/json" } })).status).toBe(406);
  });

  it("is repaired at a node that has missed a change", { tags: "slow" }, async () => {
    const { cluster, client, text } = await withText(3);
    const pagesAt = (node: number): number => cluster.node(node).service.stats().pages;
    await cluster.stop(2);
    await client.must("APPEND", "text", PART);
    await cluster.open(2);
    await until("the pages are repaired", () => pagesAt(2) === pagesAt(0));
    await cluster.serving(2);
    expect(await cluster.connect(2).must("GET", "text")).toBe(text + PART);
  });
});
