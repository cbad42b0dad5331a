// Goal: unmodified python3-redis works with both protocols, if it supports them. Method: a script with a real node. If
// the library is not installed, the test is skipped, and its name says so.
import { appendFileSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import { Cluster } from "../support/cluster.mjs";
import { freePort } from "../support/processes.mjs";
import { startHttpNode } from "../server/http/http-harness.ts";
import { NO_PYTHON, PYTHON, run } from "./installed.ts";

const SCRIPT = `
import redis, sys
r = redis.Redis(host="127.0.0.1", port=int(sys.argv[1]), decode_responses=True, client_name="py")
assert r.ping() is True
assert r.set("a", "1") is True
assert r.set("a", "2", nx=True) is None
assert r.set("a", "2", get=True, ex=100) == "1"
assert r.ttl("a") == 100
assert r.incr("a", 5) == 7
assert r.incrbyfloat("f", 0.5) == 0.5
assert r.mset({"b": "x", "c": "y"}) is True
assert r.mget("a", "b", "none") == ["7", "x", None]
assert r.getrange("b", 0, -1) == "x" and r.getdel("b") == "x" and r.getex("c", persist=True) == "y"
assert r.expire("c", 100, gt=True) is False and r.expire("c", 100, lt=True) is True
assert sorted(r.scan_iter(match="?", count=2)) == ["a", "c", "f"]
assert r.delete("a", "c", "f") == 3
with r.pipeline() as p:
    p.watch("n")
    p.multi()
    p.set("n", 1)
    p.incr("n")
    assert p.execute() == [True, 2]
with r.pipeline() as p:
    p.watch("n")
    r.incr("n")
    p.multi()
    p.incr("n")
    try:
        p.execute()
        raise SystemExit("a watched key had changed")
    except redis.WatchError:
        pass
assert r.pipeline().set("x", 1).set("y", 2).execute() == [True, True]
assert r.delete("x", "y") == 2
assert r.info("server")["redis_mode"] == "cluster"
assert r.client_list()[0]["name"] == "py" and r.client_getname() == "py"
assert r.config_get("maxmemory") == {"maxmemory": "0"}
assert r.slowlog_len() >= 0 and r.dbsize() == 1
print("done")
`;

describe.skipIf(NO_PYTHON !== "")(`python3-redis${NO_PYTHON}`, () => {
  it("reads, writes, scans, watches and inspects", async () => {
    const { client } = (await startHttpNode()).server;
    expect((await run(PYTHON ?? "", ["-c", SCRIPT, String(client.port)])).stdout).toBe("done\n");
  });

  it("applies large pipelines once, despite its timeout and its retries", {
    tags: "long",
    timeout: 1_200_000,
  }, async () => {
    const [cluster, port] = [
      await Cluster.plan({ storage: "{ size: 1GiB }", extra: "mode: standalone" }),
      await freePort(),
    ];
    onTestFinished(() => cluster.destroy());
    const { configFile, clientPort } = cluster.node(0).plan;
    appendFileSync(configFile, `sentinelPort: ${port}\n`);
    await cluster.startAll();
    const counts = [10_000, 40_000, 100_000];
    const { stdout } = await run(PYTHON ?? "", ["test/clients/bulk.py", clientPort, port, ...counts].map(String));
    expect(stdout).toBe(counts.map((count) => `defaults ${count} {1}\nrecipe ${count} {1}\n`).join(""));
  });
});
