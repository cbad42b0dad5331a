// cache-manager, @keyv/redis. Needs atomic changes of several keys.
import KeyvRedis from "@keyv/redis";
import { createCache } from "cache-manager";
import { Keyv } from "keyv";
import { assert, done, host, port, port2, prefix, step, strict, until } from "../helpers.mjs";

const open = (at) =>
  createCache({ stores: [strict(new Keyv({ store: new KeyvRedis(`redis://${host}:${at}`), namespace: prefix }))] });
const [cache, other] = [open(port), open(port2)];

step("set, get, del");
await cache.set("user", { name: "Ada" });
assert.deepEqual(await other.get("user"), { name: "Ada" });
await cache.del("user");
assert.equal(await other.get("user"), undefined);

step("wrap and expiry");
assert.equal(await cache.wrap("answer", () => 42, 60_000), 42);
assert.equal(await other.wrap("answer", () => 43, 60_000), 42);
await cache.set("brief", 1, 200);
await until("the expiry", async () => (await other.get("brief")) === undefined);

step("mset, mget, mdel");
await cache.mset([
  { key: "a", value: 1 },
  { key: "b", value: 2, ttl: 60_000 },
  { key: "c", value: 3 },
]);
assert.deepEqual(await other.mget(["a", "b", "c"]), [1, 2, 3]);
await cache.mdel(["a", "b"]);
assert.deepEqual(await other.mget(["a", "b", "c"]), [undefined, undefined, 3]);

step("clear");
await other.clear();
assert.deepEqual(await cache.mget(["c", "answer"]), [undefined, undefined]);
done();
