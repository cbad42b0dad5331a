// node-resque. Needs atomic changes of several keys, lists, sets, sorted sets.
import { Queue, Scheduler, Worker } from "node-resque";
import { assert, done, host, port, port2, prefix, step, strict, until } from "../helpers.mjs";

const connection = (at) => ({ pkg: "ioredis", host, port: at, namespace: prefix });
const jobs = {
  add: { perform: async (a, b) => a + b },
  broken: { perform: async () => Promise.reject(new Error("broken")) },
};

step("enqueue");
const queue = strict(new Queue({ connection: connection(port) }, jobs));
await queue.connect();
for (let n = 0; n < 5; n++) await queue.enqueue("math", "add", [n, 10]);
await queue.enqueue("math", "broken", []);
await queue.enqueueIn(1000, "math", "add", [50, 50]);
assert.equal(await queue.length("math"), 6);
assert.deepEqual(await queue.queues(), ["math"]);

step("worker");
const results = [];
const worker = strict(new Worker({ connection: connection(port2), queues: ["math"] }, jobs));
worker.on("success", (_queue, _job, result) => results.push(result));
await worker.connect();
await worker.start();
await until("five results and one failure", async () => results.length === 5 && (await queue.failedCount()) === 1);
assert.deepEqual(results, [10, 11, 12, 13, 14]);

step("scheduler");
const scheduler = strict(new Scheduler({ connection: connection(port) }));
await scheduler.connect();
await scheduler.start();
await until("the delayed job", () => results.includes(100));
assert.equal((await queue.stats()).processed, "6");

step("end");
await Promise.all([worker.end(), scheduler.end()]);
assert.deepEqual(await queue.workers(), {});
done();
