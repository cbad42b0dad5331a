// How many flushes or round trips a single client waits for, one after the other. Each of them is made so slow that nothing
// else matters. bench/README.md has the results.
import { writeFileSync } from "node:fs";
import { once } from "node:events";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { Cluster, configText } from "../../test/support/cluster.mjs";
import { startDelayProxy } from "../lib/clusters/delay-proxy.mjs";
import { withHome } from "../lib/home.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { useSlowClock } from "../lib/slow-clock.mjs";
import { medianOf, printResult } from "../lib/table.mjs";

const options = readBenchOptions("bench:sequence", "Flushes in sequence for one client, or with --trips round trips.", {
  trips: false,
  "step-ms": 50,
  requests: 9,
  dir: "/dev/shm",
  against: "",
});
if (!options.trips) useSlowClock(1, 1000 * options.stepMs);

async function startCluster(home, command) {
  const cluster = await Cluster.plan({ parent: home, command });
  const plans = cluster.nodes.map(({ plan }) => plan);
  const delayed = options.trips ? plans : [];
  const proxies = await Promise.all(delayed.map(({ peerPort }) => startDelayProxy(peerPort, options.stepMs)));
  for (const own of plans) {
    const seen = plans.map((other, at) =>
      other !== own && proxies[at] ? { ...other, peerPort: proxies[at].port } : other,
    );
    writeFileSync(own.configFile, configText(own, seen, { storage: "{ size: 64MiB, durability: flush }" }));
  }
  await cluster.startAll();
  return { connection: { host: "127.0.0.1", port: plans[0].clientPort }, proxies };
}

async function stepsOf(request) {
  const times = [];
  await sleep(4 * options.stepMs);
  for (let at = 0; at < options.requests; at++) {
    const beganMs = performance.now();
    await request(at);
    times.push((performance.now() - beganMs) / options.stepMs);
  }
  return Number(medianOf(times).toFixed(1));
}

async function measure(home, command) {
  const { connection, proxies } = await startCluster(home, command);
  const redis = new Redis(connection);
  const defaultJobOptions = { removeOnComplete: true };
  const [idle, queue] = ["idle", "jobs"].map((name) => new Queue(name, { connection, defaultJobOptions }));
  const row = {
    system: command === undefined ? "plogdb" : "other",
    set: await stepsOf((at) => redis.set("string", at)),
    hset: await stepsOf((at) => redis.hset("hash", "field", at)),
    multi: await stepsOf(() => redis.multi().incr("a").incr("b").exec()),
    add: await stepsOf(() => idle.add("job", {})),
  };
  const worker = new Worker("jobs", async () => undefined, { connection });
  row.job = await stepsOf(() => Promise.all([once(worker, "completed"), queue.add("job", {})]));
  await Promise.all([worker.close(), queue.close(), idle.close(), redis.quit()]);
  for (const proxy of proxies) proxy.close();
  return row;
}

const commands = [undefined, ...(options.against === "" ? [] : [resolve(options.against, "dist/cli/main.js")])];
for (const command of commands)
  printResult(await withHome(options.dir, (home) => measure(home, command)), command === undefined, options.json);
