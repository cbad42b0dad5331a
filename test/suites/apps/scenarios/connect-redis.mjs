// connect-redis, express-session. Needs strings, SCAN.
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import { assert, done, listen, nodeRedis, port, port2, prefix, step, until } from "../helpers.mjs";

async function start(at) {
  const store = new RedisStore({ client: await nodeRedis(at), prefix: `${prefix}:` });
  const app = express().use(session({ store, secret: "example", resave: false, saveUninitialized: false }));
  app.get("/visit", (request, response) => response.json((request.session.visits = (request.session.visits ?? 0) + 1)));
  app.get("/logout", (request, response) => request.session.destroy((error) => response.json(error?.message ?? "bye")));
  return { store, url: await listen(app) };
}
const servers = [await start(port), await start(port2)];
let cookie = "";
async function get(server, route) {
  const response = await fetch(server.url + route, { headers: { cookie } });
  cookie = response.headers.get("set-cookie")?.split(";")[0] ?? cookie;
  return response.json();
}

step("one session at two servers");
for (let visit = 1; visit <= 10; visit++) assert.equal(await get(servers[visit % 2], "/visit"), visit);

step("logout");
assert.equal(await get(servers[0], "/logout"), "bye");
assert.equal(await get(servers[1], "/visit"), 1);

step("list and clear");
await until("one session in the list", async () => (await servers[0].store.length()) === 1);
assert.deepEqual(
  (await servers[0].store.all()).map((one) => one.visits),
  [1],
);
await servers[0].store.clear();
assert.equal(await get(servers[1], "/visit"), 1);
done();
