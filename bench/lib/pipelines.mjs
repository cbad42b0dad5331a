// The pipelines of bench:cluster. One client sends a whole pipeline and waits for all its replies, as ioredis does with
// automatic pipelining. Each pipeline uses 100 keys, usually with a SET each and other commands among them.
import { liveKey } from "./live-key.mjs";
import { anyOf } from "./requests.mjs";

export const SETS_PER_PIPELINE = 100;
const LARGE_BYTES = 256 << 10;

const get = ([, key]) => ["GET", key];
const incr = ["INCR", "hot"];

/** For each point: the commands in place of the SET with this number. */
const AROUND_SET = {
  pipe: (set) => [set],
  "pipe-by-key": (set) => [set],
  "pipe-read": (set) => [get(set)],
  "pipe-get": (set) => [set, get(set)],
  "pipe-expiring": (set) => [[...set, "EX", "86400"], get(set)],
  "pipe-one-key": ([name, , value]) => [
    [name, liveKey(0), value],
    ["GET", liveKey(0)],
  ],
  "pipe-hot": (set, at) => (at % 10 === 0 ? [set, incr, get(incr)] : [set]),
  "pipe-counter": (set) => [set, incr, get(incr)],
  "pipe-multi": (set, at) => (at % 10 === 0 ? [["MULTI"], set, get(set), ["EXEC"]] : [set]),
  "pipe-large": (set, at) => (at === 0 ? [["SET", "large", "v".repeat(LARGE_BYTES)]] : [set]),
  "pipe-mixed": (set, at) =>
    at % 10 === 0 ? [set, ["HSET", `h${at}`, "f", anyOf(1000)], ["PING"], ["MGET", set[1], "hot"]] : [set],
};

export const PIPELINE_POINTS = Object.keys(AROUND_SET);

export function pipelineOf(point, valueBytes) {
  const sets = Array.from({ length: SETS_PER_PIPELINE }, (_, at) => ["SET", liveKey(at), "v".repeat(valueBytes)]);
  return sets.flatMap(AROUND_SET[point]);
}
