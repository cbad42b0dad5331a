// The time in which BullMQ removes a large queue, beside Redis. --help has the method.
// Exit code 1: a job is left.
import { Queue } from "bullmq";
import { namesFrom, positiveNumber } from "../../scripts/options.mjs";
import { startPlogdb } from "../lib/clusters/plogdb-system.mjs";
import { startRedis } from "../lib/clusters/redis-system.mjs";
import { withHome } from "../lib/home.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { printResult } from "../lib/table.mjs";

const JOBS_PER_BULK = 500;
const WAYS = {
  drain: (queue) => queue.drain(),
  clean: (queue) => queue.clean(0, 0, "wait"),
  obliterate: (queue, count) => queue.obliterate({ count }),
};
const SYSTEMS = { plogdb: startPlogdb, redis: startRedis };

const options = readBenchOptions("bench:drain", "BullMQ removes all jobs of a queue with one script.", {
  systems: [Object.keys(SYSTEMS), namesFrom(Object.keys(SYSTEMS))],
  ways: [["drain"], namesFrom(Object.keys(WAYS))],
  jobs: [[5000, 50_000], (text) => text.split(",").map((word) => positiveNumber(word))],
  nodes: 3,
  size: "512MiB",
  dir: "/dev/shm",
});

async function measure({ name, ports, processes }, way, jobs) {
  const queue = new Queue(`${way}-${jobs}`, { connection: { host: "127.0.0.1", port: ports[0] } });
  for (let from = 0; from < jobs; from += JOBS_PER_BULK) {
    const length = Math.min(JOBS_PER_BULK, jobs - from);
    await queue.addBulk(Array.from({ length }, (_, at) => ({ name: "job", data: { number: from + at } })));
  }
  const cpuSeconds = () => processes.reduce((sum, one) => sum + one.cpuSeconds(), 0);
  const [beganMs, cpuBefore] = [performance.now(), cpuSeconds()];
  await WAYS[way](queue, jobs);
  const [ms, cpuMs] = [performance.now() - beganMs, 1000 * (cpuSeconds() - cpuBefore)].map(Math.round);
  const samples = await Promise.all([1, jobs >> 1, jobs].map((id) => queue.getJob(String(id))));
  const left = (await queue.count()) + samples.filter(Boolean).length;
  await queue.close();
  if (left > 0) process.exitCode = 1;
  return { system: name, way, jobs, ms, cpuMs, left };
}

let rows = 0;
for (const name of options.systems) {
  await withHome(options.dir, async (home) => {
    const system = await SYSTEMS[name](home, options);
    for (const way of options.ways)
      for (const jobs of options.jobs) printResult(await measure(system, way, jobs), rows++ === 0, options.json);
  });
}
