// redis-semaphore. Needs sorted sets in scripts.
import { Mutex, Semaphore } from "redis-semaphore";
import { assert, done, ioredis, port, port2, prefix, sleep, step } from "../helpers.mjs";

const clients = [await ioredis(port), await ioredis(port2)];

step("Mutex");
const mutex = new Mutex(clients[0], prefix);
await mutex.acquire();
assert.equal(await new Mutex(clients[1], prefix, { acquireAttemptsLimit: 1 }).tryAcquire(), false);
await mutex.release();
assert.equal(await new Mutex(clients[1], prefix).tryAcquire(), true);

step("Semaphore admits three");
const held = [0, 1, 2].map((index) => new Semaphore(clients[index % 2], prefix, 3));
for (const semaphore of held) await semaphore.acquire();
assert.equal(await new Semaphore(clients[1], prefix, 3, { acquireAttemptsLimit: 1 }).tryAcquire(), false);
for (const semaphore of held) await semaphore.release();

step("twelve callers share three places");
let inside = 0;
await Promise.all(
  Array.from({ length: 12 }, async (_, index) => {
    const semaphore = new Semaphore(clients[index % 2], prefix, 3);
    await semaphore.acquire();
    assert.ok(++inside <= 3);
    await sleep(30);
    inside -= 1;
    await semaphore.release();
  }),
);
done();
