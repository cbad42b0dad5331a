// bottleneck. Needs atomic changes of several keys, hashes, sorted sets, PUBLISH in scripts.
import Bottleneck from "bottleneck";
import { assert, done, host, port, port2, prefix, sleep, step, strict } from "../helpers.mjs";

const open = (at) =>
  strict(
    new Bottleneck({
      id: prefix,
      maxConcurrent: 2,
      reservoir: 20,
      datastore: "ioredis",
      clientOptions: { host, port: at },
    }),
  );

step("connect two limiters");
const limiters = [open(port), open(port2)];
await Promise.all(limiters.map((limiter) => limiter.ready()));

step("at most two of twelve jobs run at once");
let running = 0;
async function job(n) {
  assert.ok(++running <= 2);
  await sleep(30);
  running -= 1;
  return n;
}
const numbers = [...Array(12).keys()];
assert.deepEqual(await Promise.all(numbers.map((n) => limiters[n % 2].schedule(job, n))), numbers);

step("shared reservoir");
assert.equal(await limiters[0].currentReservoir(), 8);
await limiters[0].incrementReservoir(5);
assert.equal(await limiters[1].currentReservoir(), 13);
assert.equal(await limiters[1].done(), 12);
done();
