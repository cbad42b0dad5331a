// bull. Needs atomic changes of several keys, hashes, lists, sets, sorted sets, BRPOPLPUSH; `cmsgpack` and PUBLISH in
// scripts.
import Queue from "bull";
import { assert, done, host, port, port2, prefix, step, strict, until } from "../helpers.mjs";

const producer = strict(new Queue(prefix, `redis://${host}:${port}`));
const consumer = strict(new Queue(prefix, `redis://${host}:${port2}`));

step("add");
const jobs = [];
for (let n = 0; n < 10; n++) jobs.push(await producer.add({ n }));
assert.equal(await producer.getWaitingCount(), 10);

step("process in order");
const runs = [];
const completed = [];
producer.on("global:completed", (id) => completed.push(id));
consumer.process(async (job) => {
  if (job.data.flaky && job.attemptsMade === 0) throw new Error("try again");
  runs.push(job.data.n);
  return job.data.n * 2;
});
assert.equal(await jobs[9].finished(), 18);
assert.deepEqual(runs, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);

step("delayed");
const delayed = await producer.add({ n: 10 }, { delay: 1000 });
assert.equal(await delayed.finished(), 20);
assert.ok(Date.now() >= delayed.timestamp + 1000);

step("retry and global events");
const flaky = await producer.add({ n: 11, flaky: true }, { attempts: 2 });
await until("the event global:completed", () => completed.includes(flaky.id));
assert.equal((await producer.getJob(flaky.id)).attemptsMade, 1);
assert.deepEqual(await producer.getJobCounts(), {
  waiting: 0,
  active: 0,
  completed: 12,
  failed: 0,
  delayed: 0,
  paused: 0,
});
done();
