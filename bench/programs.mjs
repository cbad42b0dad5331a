// What real programs send, on one to nine nodes, beside Redis and another build. --help explains the points.
import { slotOfKey } from "../src/base/hash-slot.ts";
import { comparisonOptions, KEYS, runComparison, VALUE } from "./lib/clusters/comparison.mjs";
import { measureLoad } from "./lib/load-job.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { anyOf } from "./lib/requests.mjs";

const LIMITER = `
  local count = redis.call('INCR', KEYS[1])
  redis.call('PEXPIRE', KEYS[1], ARGV[1], 'NX')
  return {count, redis.call('PTTL', KEYS[1])}`;
const DEPTH = 32;
const PIPELINES_PER_NODE = 8;
const PIPELINE_KEYS = 100_000;
const GROWN = ["other", "redis", "six", "other-six"];

const jobsThrough = (servers) => (system, job) => measureLoad(system, { ...job, servers }, "queue-load.mjs");

/** With `isDirect`, each connection has only keys of its node, which no other node gets, as those of a cluster client. */
const pipelines = (isDirect, setUp) => async (system, job) => {
  const holders = await system.portsBySlot();
  const tags = Array.from({ length: 100 * DEPTH }, (_, at) => `{${at}}`);
  const keysAt = (port) =>
    isDirect
      ? tags
          .filter((tag, at) => holders[slotOfKey(Buffer.from(tag))].toSorted()[at % 3] === port)
          .slice(0, DEPTH)
          .map((tag) => `${tag}${anyOf(Math.round(PIPELINE_KEYS / DEPTH / system.ports.length))}`)
      : new Array(DEPTH).fill(`piped:${anyOf(PIPELINE_KEYS)}`);
  const requestsByNode = system.ports.map((port) => [keysAt(port).map((key) => ["SET", key, VALUE])]);
  const clients = PIPELINES_PER_NODE * system.ports.length;
  const load = await measureLoad(system, { ...job, clients, requestsByNode, setUp });
  return { ...load, writes: load.writes * DEPTH };
};

const POINTS = [
  { name: "get", peers: ["other"], isRead: true, requests: [[["GET", `string:${anyOf(KEYS)}`]]] },
  {
    name: "limiter",
    peers: [...GROWN, "one", "other-one"],
    requests: [[["EVAL", LIMITER, "1", `limit:${anyOf(KEYS)}`, "3600000"]]],
  },
  { name: "bullmq", peers: ["other", "redis"], clients: 50, load: jobsThrough(1) },
  { name: "bullmq-spread", peers: ["other", "six", "other-six"], clients: 50, load: jobsThrough(3) },
  { name: "transfers", peers: GROWN, clients: 12, load: (system, job) => measureLoad(system, job, "bank-load.mjs") },
  { name: "pipes", peers: ["six", "nine"], load: pipelines(false) },
  { name: "pipes-direct", peers: ["six"], load: pipelines(true) },
  { name: "pipes-by-key", peers: ["six", "nine"], load: pipelines(false, [["CLIENT", "ORDER", "KEY"]]) },
].map((point) => ({ ...point, warmsUp: true }));

/** Each divides a column of one row, "point system", by that of another. */
const RATIOS = {
  setOfOther: ["opsPerSec", "set plogdb", "set other"],
  getOfOther: ["opsPerSec", "get plogdb", "get other"],
  limiterCpuOfSetAtOne: ["cpuUsPerOp", "limiter one", "set one"],
  limiterCpuOfSetAtSix: ["cpuUsPerOp", "limiter six", "set six"],
  bullmqCpuOfOther: ["cpuUsPerOp", "bullmq plogdb", "bullmq other"],
  spreadOfOneNode: ["opsPerSec", "bullmq-spread plogdb", "bullmq plogdb"],
  spreadOfOtherAtSix: ["opsPerSec", "bullmq-spread six", "bullmq-spread other-six"],
  transfersOfOther: ["opsPerSec", "transfers plogdb", "transfers other"],
  transfersOfOtherAtSix: ["opsPerSec", "transfers six", "transfers other-six"],
  pipesCpuSixOfThree: ["cpuUsPerOp", "pipes six", "pipes plogdb"],
  pipesCpuNineOfThree: ["cpuUsPerOp", "pipes nine", "pipes plogdb"],
  directCpuSixOfThree: ["cpuUsPerOp", "pipes-direct six", "pipes-direct plogdb"],
  byKeyCpuSixOfThree: ["cpuUsPerOp", "pipes-by-key six", "pipes-by-key plogdb"],
  byKeyCpuNineOfThree: ["cpuUsPerOp", "pipes-by-key nine", "pipes-by-key plogdb"],
};

function ratiosOf(rows) {
  const cell = (column, name) => rows.find(({ point, peer }) => `${point} ${peer}` === name)?.[column];
  const ratios = Object.entries(RATIOS).map(([name, [column, one, unit]]) => [
    name,
    Number((cell(column, one) / cell(column, unit)).toFixed(2)),
  ]);
  return Object.fromEntries(ratios.filter(([, ratio]) => !Number.isNaN(ratio)));
}

const options = readBenchOptions("bench:programs", "Scripts, queues, transfers and pipelines on one to nine nodes.", {
  ...comparisonOptions(POINTS, ["redis", "one", "six", "nine", "other-one", "other-six"]),
  dir: "/dev/shm",
  size: "512MiB",
});
await runComparison("bench:programs", POINTS, options, ratiosOf);
