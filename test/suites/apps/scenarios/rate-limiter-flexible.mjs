// rate-limiter-flexible. Needs a script and MULTI on one key.
import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import { assert, done, ioredis, port, port2, prefix, step } from "../helpers.mjs";

const open = async (at) =>
  new RateLimiterRedis({ storeClient: await ioredis(at), keyPrefix: prefix, points: 10, duration: 120 });
const limiters = [await open(port), await open(port2)];

step("10 of 30 concurrent calls pass");
const results = await Promise.allSettled(Array.from({ length: 30 }, (_, index) => limiters[index % 2].consume("user")));
for (const { reason } of results) if (reason && !(reason instanceof RateLimiterRes)) throw reason;
assert.equal(results.filter(({ status }) => status === "fulfilled").length, 10);

step("get, reward, delete");
const state = await limiters[0].get("user");
assert.equal(state.consumedPoints, 30);
assert.ok(state.msBeforeNext > 0 && state.msBeforeNext <= 120_000);
assert.equal((await limiters[1].reward("user", 25)).remainingPoints, 5);
assert.equal(await limiters[0].delete("user"), true);
assert.equal(await limiters[1].get("user"), null);

step("block");
await limiters[0].block("user", 60);
await assert.rejects(limiters[1].consume("user"), RateLimiterRes);
done();
