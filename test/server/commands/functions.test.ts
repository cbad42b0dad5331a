// Goal: functions answer as in Redis, are the same at every node, and outlive restarts. Method: servers in this process, and a
// real redis-server. `npm run test:suites -- redis functions` runs the tests of Redis.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { dumpOfLibraries, librariesOfDump, libraryNameOf } from "../../../src/redis/rdb/libraries.ts";
import { payloadOf } from "../../../src/redis/rdb/payload.ts";
import { startRedis } from "../../backup/redis-servers.ts";
import { hasRedis } from "../../support/redis-server.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { startTestServer } from "../harness.ts";
import { bulk, error, errorLike } from "../sessions.ts";

const library = (body: string, before = "", name = "lib"): string =>
  `#!lua name=${name}\n${before}\nredis.register_function('${name}_f', function(keys, args) ${body} end)`;
const load = (...all: Parameters<typeof library>): string[] => ["FUNCTION", "LOAD", "REPLACE", library(...all)];
const CALL = ["FCALL", "lib_f", "0"];

it.runIf(hasRedis).each(["2", "3"])("answers as Redis does, in RESP%s", async (protocol) => {
  const [{ client }, redis] = [await startTestServer(), await startRedis()];
  const reading = `#!LUA name="ro"\nredis.register_function{function_name='Get', description='d', flags={'allow-stale', 'no-writes'},
    callback=function(keys, args) return redis.call(args[1], keys[1]) end}`;
  const lines = [
    "FCALL_RO get 1 k GET",
    "FCALL GET 1 k DEL",
    "FCALL_RO lib_f 0",
    "FCALL nope 0",
    "FCALL get x",
    "FCALL get 2 k",
  ].concat(
    ["LIST LIBRARYNAME R* WITHCODE", "LIST x", "STATS", "DELETE no", "DELETE ro", "FLUSH x", "RESTORE x", "KILL"].map(
      (rest) => `FUNCTION ${rest}`,
    ),
  );
  const commands = [
    load("return {redis.call('INCRBY', keys[1], args[1]), cjson.encode(args)}"),
    ["FCALL", "LIB_F", "1", "k", "5"],
    ...[reading, reading, "return 1", "#!lua name=a", "#!js name=a\n", "#!lua name=a\n"].map((code) => [
      "FUNCTION",
      "LOAD",
      code,
    ]),
    ...lines.map((line) => line.split(" ")),
    ...["return KEYS", "x = 1", "error('mine')", "return redis.call('LPOP', 'k')", "return ("].flatMap((body) => [
      load(body),
      CALL,
    ]),
    ...["x = 1", "redis.call('PING')", "local t = type(1)", "redis.register_function('a')"].map((before) =>
      load("", before),
    ),
    ["EVAL", "return {#KEYS, redis.call('GET', 'k')}", "0"],
  ];
  for (const one of [client, redis.client]) await one.must("HELLO", protocol);
  for (const words of commands)
    expect.soft(await client.ask(...words), words.join(" ")).toEqual(await redis.client.ask(...words));
});

it("calls the library of its place in a pipeline or transaction", async () => {
  const { client } = await startTestServer();
  const counting = load("return n + 1", "local n = 0");
  const commands = [CALL, counting, CALL, CALL, load("return 7"), CALL, ["FUNCTION", "FLUSH"], CALL];
  const [absent, name] = [error("ERR Function not found"), bulk("lib")];
  const replies = [absent, name, 1, 1, name, 7, { simple: "OK" }, absent];
  client.send(...commands, ["MULTI"], ...commands, ["EXEC"]);
  expect(await client.receiveMany(commands.length)).toEqual(replies);
  expect((await client.receiveMany(commands.length + 2)).at(-1)).toEqual(replies);
});

it.each([
  ["t[1] = t[1] + 1 return t[1]", "local t = {0}"],
  ["t.a.n = t.a.n + 1 return t.a.n", "local t = {a = {n = 0}}"],
  ["t[500] = t[500] + 1 return t[500]", "local t = {} for i = 1, 900 do t[i] = 0 end"],
  ["t.k77 = t.k77 + 1 return t.k77", "local t = {} for i = 1, 900 do t['k' .. i] = 0 end"],
  ["table.insert(t, 1) return #t", "local t = {}"],
  ["local n = getmetatable(t) and 2 or 1 setmetatable(t, {}) return n", "local t = {}"],
  ["return count()", "local n = 0 local function count() n = n + 1 return n end"],
  ["return t.count()", "local n = 0 local t = {count = function() n = n + 1 return n end}"],
  ["return tonumber(digits())", "local digits = ('123'):gmatch('.')"],
  ["local n = was and 2 or 1 was = true return n", "local was"],
])("refuses a call that changes its library: %s", async (body, state) => {
  const { client } = await startTestServer();
  await client.must(...load(`redis.call('SET', 'k', 1) ${body}`, state));
  client.send(CALL, CALL, ["EXISTS", "k"]);
  const refusal = errorLike(/^ERR the function changes a variable or table of its library/);
  expect(await client.receiveMany(3)).toEqual([refusal, refusal, 0]);
});

it("runs a function that leaves its library as it found it", async () => {
  const { client } = await startTestServer();
  const state = "local stack, log, nan = {}, redis.log, 0 / 0 local t = {[stack] = 1} t.self = t";
  await client.must(
    ...load("stack.top = t.self[stack] local top = stack.top stack.top = nil return log and nan and top", state),
  );
  client.send(CALL, CALL, CALL);
  expect(await client.receiveMany(3)).toEqual([1, 1, 1]);
});

it("runs a library once while its functions only read it", async () => {
  const { client } = await startTestServer();
  await client.must(
    ...load("return tostring(rates) .. rates.k7", "local rates = {} for i = 1, 900 do rates['k' .. i] = i end"),
  );
  client.send(CALL, CALL, CALL);
  expect(new Set((await client.receiveMany(3)).map((reply) => JSON.stringify(reply))).size).toBe(1);
});

it("refuses a library that does not end, and libraries beyond their size", async () => {
  const { client } = await startTestServer();
  expect(await client.ask(...load("", "while true do end"))).toEqual(errorLike(/FUNCTION LOAD timeout/));
  const large = (name: string): string[] => load("", `--${"x".repeat(1_000_000)}`, name);
  for (const name of "abcdefgh") await client.must(...large(name));
  expect(await client.ask(...large("i"))).toEqual(errorLike(/^ERR all libraries together may have 8 MiB/));
  await client.must("FUNCTION", "DELETE", "a");
  await client.must(...large("i"));
});

it("runs the newest library at every node, also at one that has missed it, and after all have stopped", {
  tags: "slow",
}, async () => {
  const cluster = await TestCluster.start(3);
  await cluster.ask(0, ...load("return 1"));
  expect(await cluster.ask(2, ...CALL)).toBe(1);
  await cluster.ask(1, ...load("return 2"));
  expect(await cluster.ask(2, ...CALL)).toBe(2);
  await cluster.stop(2);
  await cluster.ask(0, ...load("return redis.call('DBSIZE') + 3"));
  await cluster.ask(0, "FLUSHALL");
  for (const node of [0, 1]) await cluster.stop(node);
  await Promise.all([1, 2].map((node) => cluster.open(node)));
  await cluster.serving(2);
  expect(await cluster.ask(2, ...CALL)).toBe(3);
});

it("reads its own dumps, and answers any other payload or first line without an exception", async () => {
  const text = fc.string({ unit: fc.constantFrom("\xf5", "\x01", "\xc3", "\x80", '"', "\\", " ", "name=", "a", "\n") });
  const property = fc.property(fc.array(text), (codes) => {
    expect(librariesOfDump(dumpOfLibraries(codes))).toEqual(codes);
    for (const result of [
      librariesOfDump(payloadOf(`\xf5${codes.join("")}`)),
      libraryNameOf(`#!lua ${codes.join("")}`),
    ]) {
      expect(JSON.stringify(result)).toMatch(/^(\[|"\w+"$|\{"error":"ERR )/);
    }
  });
  await fc.assert(property, { numRuns: 1000 });
});

it("runs scripts and libraries that are written for Valkey", async () => {
  const { client } = await startTestServer();
  const code =
    "#!lua name=v\nserver.register_function('visit', function(keys) return server.call('INCR', keys[1]) end)";
  await client.must("FUNCTION", "LOAD", code);
  expect(await client.ask("FCALL", "visit", "1", "k")).toBe(1);
  const script = "local at = os.clock() while os.clock() - at < 0.002 do end return server.call('INCR', KEYS[1])";
  expect(await client.ask("EVAL", script, "1", "k")).toBe(2);
  expect(await client.ask("EVAL", "server.call = nil", "0")).toEqual(errorLike(/readonly table/));
});
