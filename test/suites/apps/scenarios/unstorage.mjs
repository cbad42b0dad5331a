// unstorage. Needs strings, SCAN.
import { createStorage } from "unstorage";
import redisDriver from "unstorage/drivers/redis";
import { assert, done, host, port, port2, prefix, step, until } from "../helpers.mjs";

const [storage, other] = [port, port2].map((at) =>
  createStorage({ driver: redisDriver({ base: prefix, host, port: at }) }),
);

step("set, get, remove");
await storage.setItem("user:1", { name: "Ada" });
assert.deepEqual(await other.getItem("user:1"), { name: "Ada" });
await storage.removeItem("user:1");
assert.equal(await other.hasItem("user:1"), false);

step("expiry");
await storage.setItem("brief", 1, { ttl: 1 });
await until("the expiry", async () => !(await other.hasItem("brief")));

step("several items");
await storage.setItems([
  { key: "a", value: 1 },
  { key: "b", value: [2] },
]);
assert.deepEqual(
  (await other.getItems(["a", "b"])).map(({ value }) => value),
  [1, [2]],
);

step("list and clear");
assert.deepEqual((await other.getKeys()).sort(), ["a", "b"]);
await other.clear();
assert.deepEqual(await storage.getKeys(), []);
done();
