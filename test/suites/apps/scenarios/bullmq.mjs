// bullmq. Needs atomic changes of several keys, hashes, lists, sets, sorted sets, streams, BZPOPMIN, XREAD with BLOCK;
// `cmsgpack`.
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { assert, done, host, port, port2, prefix, step, strict, until } from "../helpers.mjs";

const producer = { connection: { host, port } };
const consumer = { connection: { host, port: port2 } };
const queue = strict(new Queue(prefix, producer));

step("add");
const jobs = [await queue.add("double", { n: 0 })];
jobs.push(...(await queue.addBulk(Array.from({ length: 19 }, (_, i) => ({ name: "double", data: { n: i + 1 } })))));
assert.equal(await queue.getWaitingCount(), 20);

step("two workers run each job once");
const events = strict(new QueueEvents(prefix, consumer));
await events.waitUntilReady();
const runs = [];
async function work(job) {
  runs.push(job.id);
  if (job.name === "flaky" && job.attemptsMade < 2) throw new Error("try again");
  if (job.name === "broken") throw new Error("broken");
  if (job.name === "clock") return Date.now();
  if (job.name === "sum") return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  await job.updateProgress(50);
  return job.data.n * 2;
}
const workers = [strict(new Worker(prefix, work, producer)), strict(new Worker(prefix, work, consumer))];
await until("20 completed jobs", async () => (await queue.getCompletedCount()) === 20);
assert.deepEqual(runs.toSorted(), jobs.map((job) => job.id).sort());
assert.equal((await queue.getJob(jobs[7].id)).returnvalue, 14);

step("QueueEvents");
const seen = [];
for (const name of ["active", "progress", "completed"])
  events.on(name, ({ jobId }) => jobId === "watched" && seen.push(name));
const started = Date.now();
assert.equal(await (await queue.add("double", { n: 21 }, { jobId: "watched" })).waitUntilFinished(events), 42);
assert.ok(Date.now() - started < 4000, "a new job wakes a blocked worker; it does not wait for the 5 s timeout");
await until("the events", () => seen.length === 3);
assert.deepEqual(seen, ["active", "progress", "completed"]);

step("delayed");
const delayed = await queue.add("clock", {}, { delay: 1000 });
assert.ok((await delayed.waitUntilFinished(events)) >= delayed.timestamp + 1000);

step("retry");
const flaky = await queue.add("flaky", { n: 4 }, { attempts: 3, backoff: { type: "exponential", delay: 100 } });
assert.equal(await flaky.waitUntilFinished(events), 8);
assert.equal((await queue.getJob(flaky.id)).attemptsMade, 3);
await assert.rejects((await queue.add("broken", {}, { attempts: 2 })).waitUntilFinished(events), /broken/);

step("flow");
const children = [1, 2, 3].map((n) => ({ name: "double", queueName: prefix, data: { n } }));
const flow = await strict(new FlowProducer(producer)).add({ name: "sum", queueName: prefix, children });
assert.equal(await flow.job.waitUntilFinished(events), 12);

step("counts, close and obliterate");
assert.deepEqual(await queue.getJobCounts("completed", "failed", "active", "delayed"), {
  completed: 27,
  failed: 1,
  active: 0,
  delayed: 0,
});
await Promise.all(workers.map((worker) => worker.close()));
await queue.obliterate();
assert.equal(await queue.getCompletedCount(), 0);
done();
