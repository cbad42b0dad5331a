// Logs, streams and BullMQ on three real nodes, beside Redis and etcd. --help explains the points.
import { comparisonOptions, KEYS, runComparison, VALUE } from "./lib/clusters/comparison.mjs";
import { withLibraryNodes } from "./lib/clusters/library-system.mjs";
import { measureLoad } from "./lib/load-job.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { anyOf } from "./lib/requests.mjs";

const ENTRIES = 1_000_000;
const FILL_ENTRIES = 2000;
const FILL_SCRIPT = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'f', ARGV[2]) end";
const CATCH_UP_LOGS = 100;
const CONCURRENCY = 50;

function appendInLibrary({ home, size, clients, seconds, warmUp }) {
  return withLibraryNodes(home, size, async (nodes) => {
    const callersAt = (at) => Math.max(1, Math.floor((clients + at) / nodes.length));
    const run = (time) =>
      Promise.all(
        nodes.map((ask, at) => ask("append", { callers: callersAt(at), seconds: time, logs: KEYS, value: VALUE })),
      );
    await run(warmUp);
    const loads = await run(seconds);
    const sum = (name) => loads.reduce((total, load) => total + load[name], 0);
    const most = (name) => Math.max(...loads.map((load) => load[name]));
    return {
      writes: sum("writes"),
      errors: sum("errors"),
      cpuSeconds: sum("cpuSeconds"),
      seconds: most("seconds"),
      p50Us: most("p50Us"),
      p99Us: most("p99Us"),
    };
  });
}

/** Another node has appended the entries, so the follower's node has none of their pages in its cache. */
function catchUp({ home, size, entries: all }) {
  return withLibraryNodes(home, size, async ([writer, follower]) => {
    const entities = Array.from({ length: CATCH_UP_LOGS }, (_, at) => `long:${at}`);
    const entries = Math.ceil(all / 2 / CATCH_UP_LOGS);
    await writer("fill", { entities, entries, value: VALUE });
    return follower("catchUp", { prefix: "long:", total: entries * CATCH_UP_LOGS });
  });
}

function pointsOf(entries) {
  function* prepare() {
    for (let left = Math.ceil(entries); left > 0; left -= FILL_ENTRIES) {
      yield ["EVAL", FILL_SCRIPT, "1", "long", String(Math.min(left, FILL_ENTRIES)), VALUE];
    }
  }
  const append = (system, job, options) => {
    if (system.name === "plogdb") return appendInLibrary(options);
    const log = `log:${anyOf(KEYS)}`;
    const words = system.name === "etcd" ? ["MSET", `${log}:${anyOf(ENTRIES)}`, VALUE] : ["XADD", log, "*", "f", VALUE];
    return measureLoad(system, { ...job, requests: [[words]] });
  };
  // V8 compiles the code for scripts slowly, because the rate of jobs is low.
  const jobsThrough =
    (servers) =>
    (system, job, { warmUp }) =>
      measureLoad(
        system,
        { ...job, servers, warmupMs: warmUp * (system.name === "plogdb" ? 3000 : 500) },
        "queue-load.mjs",
      );
  return [
    { name: "append", peers: ["redis", "etcd"], load: append },
    { name: "catch-up", peers: [], load: (_system, _job, options) => catchUp(options) },
    { name: "bullmq", peers: ["redis"], clients: CONCURRENCY, load: jobsThrough(1) },
    { name: "bullmq-spread", peers: [], clients: CONCURRENCY, load: jobsThrough(3) },
    { name: "xadd", peers: ["redis"], prepare, requests: [[["XADD", "long", "*", "f", VALUE]]] },
  ];
}

function ratiosOf(rows) {
  const rowOf = (name, system = "plogdb") => rows.find(({ point, peer }) => point === name && peer === system);
  const ratio = (one, unit) => one && unit && Number((one.opsPerSec / unit.opsPerSec).toFixed(3));
  const ratios = {
    appendOfSet: rowOf("append")?.ofSet,
    xaddOfSet: rowOf("xadd")?.ofSet,
    catchUpOfAppend: ratio(rowOf("catch-up"), rowOf("append")),
    bullmqOfRedis: ratio(rowOf("bullmq"), rowOf("bullmq", "redis")),
  };
  return Object.fromEntries(Object.entries(ratios).filter(([, value]) => value !== undefined));
}

const given = readBenchOptions("bench:log", "Logs, streams and BullMQ, beside Redis and etcd.", {
  ...comparisonOptions(pointsOf(ENTRIES), ["redis", "etcd"]),
  entries: ENTRIES,
});
await runComparison("bench:log", pointsOf(given.entries), given, ratiosOf);
