// BullMQ in a process of its own. It keeps a fixed number of jobs under way: each completed job causes the next `add`.
import { Queue, Worker } from "bullmq";
import { serveJob } from "./load-job.mjs";
import { closedLoop } from "./loops.mjs";

serveJob(async ({ ports, clients, warmupMs, measureMs }) => {
  const connection = { host: "127.0.0.1", port: ports[0] };
  const queue = new Queue("bench", { connection, defaultJobOptions: { removeOnComplete: true } });
  const worker = new Worker("bench", async () => undefined, { connection, concurrency: clients });
  const waiting = new Map();
  let next = 0;
  worker.on("completed", ({ data }) => {
    waiting.get(data.number)();
    waiting.delete(data.number);
  });
  const run = (ms) =>
    new Promise((resolve, reject) => {
      const start = (done) => {
        waiting.set(next, done);
        queue.add("job", { number: next++ }).catch(reject);
      };
      worker.on("error", reject);
      // Twice the concurrency, so that the worker always finds a job.
      closedLoop(2 * clients, ms / 1000, start).then(resolve);
    });
  await run(warmupMs);
  process.send({ event: "measuring" });
  const { count, seconds, latencies } = await run(measureMs);
  process.send({ event: "measured" });
  await Promise.all([worker.close(), queue.close()]);
  return { writes: count, seconds, errors: 0, ...latencies.summary() }; // an error ends the load
});
