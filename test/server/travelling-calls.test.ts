// Goal: a client cannot tell that its call has run at another node (H1). Method: real servers, of which n2 sends every call
// that can travel to n1.
import { expect, it, vi } from "vitest";
import { Routes } from "../../src/executor/hosts/routes.ts";
import { Trips } from "../../src/executor/hosts/trips.ts";
import type { PortableCall } from "../../src/redis/calls/program.ts";
import { ScriptCache } from "../../src/redis/scripts/script-cache.ts";
import { packCall, unpackCall } from "../../src/server/calls/packed-call.ts";
import { until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";
import { bulk, errorLike, OK } from "./sessions.ts";

const BYTES = Buffer.from([0, 34, 92, 13, 10, 128, 255]);
const CLEAN_UP =
  "for i = 1, 500 do redis.call('DEL', 'job:' .. i, i .. 'a', i .. 'b', i .. 'c', i .. 'd') end return 1";

it("replies, rights, blocking and large calls are as at the client's node", { tags: "slow" }, async ({
  onTestFinished,
}) => {
  vi.spyOn(Routes.prototype, "ofHot").mockReturnValue({ host: "n1", way: "hot" });
  const received = vi.spyOn(Trips.prototype, "receive");
  onTestFinished(() => void vi.restoreAllMocks());
  const cluster = await TestCluster.start(3);
  const [host, client] = [cluster.connect(0), cluster.connect(1)];
  await until("a call has run at the host", async () => {
    await client.ask("HINCRBY", "first", "field", "1");
    return received.mock.calls.some(([{ type }]) => type === "done");
  });

  const commands = [
    ["HSET", BYTES, BYTES, BYTES],
    ["EVAL", "return {redis.call('HGETALL', KEYS[1]), 'é€', redis.call('INCR', 'computed')}", "1", BYTES],
    ["LPUSH", BYTES, "x"],
    ["EVAL", "return redis.call('nothing')", "1", "a"],
    ["EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('SETRANGE', KEYS[1], 2^30, 'x')", "1", "a"],
    ["WATCH", "a"],
    ["MULTI"],
    ["INCR", "a"],
    ["SET", "b", "x", "EX", "1000"],
    ["TTL", "b"],
    ["EXEC"],
    ["MSET", "job:1", "x", "job:500", "y"],
    ["EVAL", CLEAN_UP, "1", "a"],
    ["MGET", "a", "b", "job:1", "job:500"],
    ["BLPOP", "empty", "0.01"],
  ];
  await host.ask("SELECT", "1");
  await client.ask("SELECT", "2");
  for (const words of commands) expect(await client.ask(...words), String(words)).toEqual(await host.ask(...words));

  await host.ask("SELECT", "2");
  const popped = client.ask("BLPOP", "list", "0");
  await until("the client waits", async () =>
    JSON.stringify(await cluster.ask(1, "INFO", "clients")).includes("blocked_clients:1"),
  );
  expect(await host.ask("RPUSH", "list", "one")).toBe(1);
  expect(await popped).toEqual([bulk("list"), bulk("one")]);

  expect(await client.ask("ACL", "SETUSER", "narrow", "on", ">secret", "~a", "+@all")).toEqual(OK);
  expect(await client.ask("AUTH", "narrow", "secret")).toEqual(OK);
  expect(await client.ask("EVAL", "return redis.call('DEL', 'b')", "1", "a")).toEqual(errorLike(/permission|ACL/));
  expect(await host.ask("EXISTS", "b")).toBe(1);
});

it("a script travels without its text only to a node that has it", () => {
  const [here, there] = [new ScriptCache(), new ScriptCache()];
  const text = here.add({ sha: "sha", text: BYTES, isLoaded: true, isShared: true });
  const call = { programs: [{ parts: [{ script: { sha: "sha", text } }] }] } as unknown as PortableCall;
  expect(unpackCall(packCall(call, here), here)).toEqual(call);
  expect(unpackCall(packCall(call, here), there)).toBe(null);
  expect(unpackCall(packCall(call, null), there)).toMatchObject({
    programs: [{ parts: [{ script: { text: BYTES } }] }],
  });
});
