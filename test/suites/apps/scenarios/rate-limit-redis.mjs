// rate-limit-redis, express-rate-limit. Needs a script on one key.
import express from "express";
import { rateLimit } from "express-rate-limit";
import { RedisStore } from "rate-limit-redis";
import { assert, done, host, listen, nodeRedis, port, port2, prefix, step } from "../helpers.mjs";

async function start(at) {
  const client = await nodeRedis(at);
  const store = new RedisStore({ prefix, sendCommand: (...words) => client.sendCommand(words) });
  const limiter = rateLimit({ windowMs: 120_000, limit: 5, store });
  return {
    limiter,
    url: await listen(
      express()
        .use(limiter)
        .get("/", (_, response) => response.send("hello")),
    ),
  };
}
const servers = [await start(port), await start(port2)];

step("two servers share one limit");
const responses = await Promise.all(Array.from({ length: 12 }, (_, index) => fetch(servers[index % 2].url)));
assert.deepEqual(responses.map(({ status }) => status).sort(), [...Array(5).fill(200), ...Array(7).fill(429)]);

step("getKey and resetKey");
assert.equal((await servers[0].limiter.getKey(host)).totalHits, 12);
await servers[0].limiter.resetKey(host);
assert.equal((await fetch(servers[1].url)).status, 200);
done();
