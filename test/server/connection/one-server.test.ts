// Goal: a cluster looks like one server: its scripts, its subscribers, its lists of keys, and on request its mode (C5, C33).
// Method: real servers in this process.
import { describe, expect, it } from "vitest";
import { ScriptCache, shaOf } from "../../../src/redis/scripts/script-cache.ts";
import { until } from "../../support/processes.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { startTestServer } from "../harness.ts";
import { errorLike, OK } from "../sessions.ts";

describe("a loaded script", () => {
  it("runs at every node, outlives their restarts in turn, and is flushed everywhere", { tags: "slow" }, async () => {
    const cluster = await TestCluster.start(3);
    const sha = shaOf(Buffer.from("return 7"));
    const has = (node: number, count: number) => async () =>
      JSON.stringify(await cluster.ask(node, "INFO", "memory")).includes(`cached_scripts:${count}`);
    await cluster.ask(0, "SCRIPT", "LOAD", "return 7");
    expect(await cluster.ask(1, "EVALSHA", sha, "0")).toBe(7);
    for (const node of [0, 1, 2]) {
      await cluster.stop(node);
      await cluster.open(node);
      await until("the node has copied the script", has(node, 1));
    }
    await cluster.serving(2);
    expect(await cluster.ask(2, "EVALSHA", sha, "0")).toBe(7);
    expect(await cluster.ask(0, "SCRIPT", "FLUSH")).toEqual(OK);
    await until("the script is flushed", has(1, 0));
  });

  it("is not evicted by those of EVAL", () => {
    const cache = new ScriptCache();
    const text = new Uint8Array(1 << 20);
    for (let at = 0; at < 40; at++) cache.add({ sha: String(at), text, isLoaded: at === 0, isShared: true });
    expect(["0", "1", "39"].map((sha) => cache.get(sha) !== null)).toEqual([true, false, true]);
  });
});

describe("PUBLISH in a script or transaction", () => {
  it("counts the subscribers of all nodes", { tags: "slow" }, async () => {
    const cluster = await TestCluster.start(3);
    const [client, byName, byPattern] = [cluster.connect(0), cluster.connect(1), cluster.connect(2)];
    const counts = (count: number) => async () =>
      (await client.ask("EVAL", "return redis.call('PUBLISH', 'news', 'x')", "0")) === count;
    await byName.ask("SUBSCRIBE", "news");
    await byPattern.ask("PSUBSCRIBE", "n*");
    await until("both are counted", counts(2));
    client.send(["MULTI"], ["PUBLISH", "news", "x"], ["PUBLISH", "notes", "x"], ["EXEC"]);
    expect((await client.receiveMany(4)).at(-1)).toEqual([2, 1]);
    byName.close();
    byPattern.close();
    await until("none is counted", counts(0));
  });
});

describe("the mode standalone", () => {
  it("shows no sign of a cluster", async () => {
    const { client } = await startTestServer({ mode: "standalone" });
    expect(JSON.stringify(await client.ask("INFO"))).toMatch(/redis_mode:standalone.*cluster_enabled:0/);
    expect(await client.must("HELLO", "2")).toContain("standalone");
    expect(await client.ask("CLUSTER", "NODES")).toEqual(errorLike(/cluster support disabled/));
  });

  it("lists and counts the writes of a connection in all groups", { tags: "slow" }, async () => {
    const cluster = await TestCluster.start(6, { settings: { mode: "standalone" } });
    const client = cluster.connect(0);
    await until("all groups list their keys", async () => (await client.ask("DBSIZE")) === 0);
    for (let at = 0; at < 4; at++) {
      client.send(
        ["SET", `k${at}`, "v"],
        ["DBSIZE"],
        ["RENAME", `k${at}`, `r${at}`],
        ["KEYS", "*"],
        ["DEL", `r${at}`],
        ["DBSIZE"],
      );
      expect(await client.receiveMany(6)).toEqual([OK, 1, OK, [{ bulk: `r${at}` }], 1, 0]);
    }
  });
});
