/** A load for each kind of Redis command: single, pipelined, MULTI, scripts and structures. */
import type { Words } from "../verification/nodes/connections/server.ts";
import type { Load, Target } from "./load.ts";

const COUNT = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], 600) end return n";
const REWRITE = "for _, key in ipairs(KEYS) do redis.call('GET', key) redis.call('SET', key, ARGV[1]) end";
const REWRITE_UNDECLARED = "for at = 2, #ARGV do redis.call('GET', ARGV[at]) redis.call('SET', ARGV[at], ARGV[1]) end";

const setsOf = ({ keys, value }: Target): Words[] => keys.map((key) => ["SET", key, value]);

const one = (command: (target: Target) => Words): Load => ({
  data: "strings",
  uses: "one",
  commands: (target) => [command(target)],
});
const many = (commands: (target: Target) => Words[]): Load => ({ data: "strings", uses: "many", commands });
const on = (data: Load["data"], uses: Load["uses"], command: (target: Target) => Words): Load => ({
  ...one(command),
  data,
  uses,
});

export const REDIS_LOADS: Readonly<Record<string, Load>> = {
  GET: one(({ key }) => ["GET", key]),
  SET: { ...one(({ key, value }) => ["SET", key, value]), isBlind: true },
  EVAL: on("nothing", "one", ({ key }) => ["EVAL", COUNT, "1", key]),
  MGET: many(({ keys }) => [["MGET", ...keys]]),
  MSET: { ...many(({ keys, value }) => [["MSET", ...keys.flatMap((key) => [key, value])]]), isBlind: true },
  DEL: { ...on("strings", "all", ({ keys }) => ["DEL", ...keys]), isBlind: true, consumes: true },
  "GET+pipeline": { ...many(({ keys }) => keys.map((key) => ["GET", key])), uses: "all" },
  "SET+pipeline": { ...many(setsOf), isBlind: true },
  "GET+SET+pipeline": many(({ keys, value }) =>
    keys.map((key, at) => (at % 4 === 0 ? ["SET", key, value] : ["GET", key])),
  ),
  MULTI: many((target) => [["MULTI"], ["INCR", "total"], ...setsOf(target), ["EXEC"]]),
  "EVAL+keys": many(({ keys, value }) => [["EVAL", REWRITE, String(keys.length), ...keys, value]]),
  "EVAL+undeclared": { ...many(({ keys, value }) => [["EVAL", REWRITE_UNDECLARED, "0", value, ...keys]]), uses: "all" },
  "HINCRBY+pipeline": {
    ...many(({ keys }) => keys.map((key) => ["HINCRBY", key, "count", "1"])),
    data: "hashes",
    uses: "all",
  },
  HSET: on("hash", "element", ({ key, element }) => ["HSET", key, element, "new"]),
  HGETALL: on("hash", "all", ({ key }) => ["HGETALL", key]),
  LMOVE: on("list", "element", ({ key }) => ["LMOVE", key, key, "LEFT", "RIGHT"]),
  SPOP: on("set", "element", ({ key }) => ["SPOP", key]),
  ZINCRBY: on("sortedSet", "element", ({ key, element }) => ["ZINCRBY", key, "9", element]),
  ZUNIONSTORE: on("sortedSet", "all", ({ key }) => ["ZUNIONSTORE", `${key} copy`, "1", key]),
  XADD: on("stream", "element", ({ key, keys, value }) => [
    "XADD",
    key,
    "MAXLEN",
    String(keys.length),
    "*",
    "f",
    value,
  ]),
};
