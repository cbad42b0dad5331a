// BullMQ in a process of its own. It keeps a fixed number of jobs under way: each completed job causes the next `add`.
import { Queue, Worker } from "bullmq";
import { serveJob } from "./load-job.mjs";
import { closedLoop } from "./loops.mjs";

// Each of the first `servers` servers has a producer, and a worker with its share of the concurrency.
serveJob(async ({ ports, servers, clients, warmupMs, measureMs }) => {
  const connections = ports.slice(0, servers).map((port) => ({ host: "127.0.0.1", port }));
  const concurrency = Math.ceil(clients / connections.length);
  const defaultJobOptions = { removeOnComplete: true };
  const queues = connections.map((connection) => new Queue("bench", { connection, defaultJobOptions }));
  const workers = connections.map(
    (connection) => new Worker("bench", async () => undefined, { connection, concurrency }),
  );
  const waiting = new Map();
  let next = 0;
  for (const worker of workers) {
    worker.on("completed", ({ data }) => {
      waiting.get(data.number)();
      waiting.delete(data.number);
    });
  }
  const run = (ms) =>
    new Promise((resolve, reject) => {
      const start = (done) => {
        waiting.set(next, done);
        queues[next % queues.length].add("job", { number: next++ }).catch(reject);
      };
      for (const worker of workers) worker.on("error", reject);
      // Twice the concurrency, so that the worker always finds a job.
      void closedLoop(2 * clients, ms / 1000, start).then(resolve);
    });
  await run(warmupMs);
  process.send({ event: "measuring" });
  const { count, seconds, latencies } = await run(measureMs);
  process.send({ event: "measured" });
  await Promise.all([...workers, ...queues].map((one) => one.close()));
  return { writes: count, seconds, errors: 0, ...latencies.summary() }; // an error ends the load
});
