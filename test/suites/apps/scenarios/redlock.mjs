// redlock. Needs atomic changes of several keys.
import Redlock from "redlock";
import { assert, done, fail, ioredis, port, port2, prefix, sleep, step } from "../helpers.mjs";

const open = async (at, options) => new Redlock([await ioredis(at)], options).on("clientError", fail);
const [first, second] = [await open(port), await open(port2, { retryCount: 0 })];
const [x, y, z] = ["x", "y", "z"].map((name) => `${prefix}:${name}`);

step("one resource");
let lock = await first.lock(x, 30_000);
await assert.rejects(second.lock(x, 30_000), { name: "LockError" });
await (await lock.extend(30_000)).unlock();
await (await second.lock(x, 30_000)).unlock();

step("several resources");
lock = await first.lock([x, y], 30_000);
await assert.rejects(second.lock([y, z], 30_000), { name: "LockError" });
await (await lock.extend(30_000)).unlock();
await (await second.lock([x, y, z], 30_000)).unlock();

step("overlapping sets exclude each other");
const patient = [await open(port, { retryCount: -1 }), await open(port2, { retryCount: -1 })];
let holders = 0;
await Promise.all(
  [
    [x, y],
    [y, z],
    [z, x],
  ].map(async (resources, index) => {
    for (let round = 0; round < 5; round++) {
      const held = await patient[index % 2].lock(resources, 30_000);
      assert.equal(++holders, 1);
      await sleep(10);
      holders -= 1;
      await held.unlock();
    }
  }),
);
done();
