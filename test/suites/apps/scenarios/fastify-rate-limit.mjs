// @fastify/rate-limit. Needs a script on one key.
import rateLimit from "@fastify/rate-limit";
import fastify from "fastify";
import { assert, done, ioredis, port, port2, prefix, step } from "../helpers.mjs";

async function start(at) {
  const app = fastify();
  await app.register(rateLimit, { max: 5, timeWindow: "2 minutes", nameSpace: prefix, redis: await ioredis(at) });
  return app.get("/", async () => "hello");
}
const apps = [await start(port), await start(port2)];

step("two servers share one limit");
const responses = await Promise.all(Array.from({ length: 12 }, (_, index) => apps[index % 2].inject("/")));
assert.deepEqual(responses.map(({ statusCode }) => statusCode).sort(), [...Array(5).fill(200), ...Array(7).fill(429)]);
const wait = Number((await apps[0].inject("/")).headers["retry-after"]);
assert.ok(wait > 0 && wait <= 120);

step("another address has its own limit");
assert.equal((await apps[1].inject({ url: "/", remoteAddress: "192.0.2.1" })).statusCode, 200);
done();
