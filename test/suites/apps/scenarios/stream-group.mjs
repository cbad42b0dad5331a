// redis (node-redis). Needs streams, consumer groups, XREADGROUP with BLOCK.
import { assert, done, nodeRedis, port, port2, prefix, step, until } from "../helpers.mjs";

const [client, key, group] = [await nodeRedis(port), `${prefix}:orders`, "shipping"];

step("create the group");
await client.xGroupCreate(key, group, "0", { MKSTREAM: true });

step("a consumer reads an entry and never acknowledges it");
const lost = await client.xAdd(key, "*", { order: "lost" });
assert.equal((await client.xReadGroup(group, "crashed", { key, id: ">" }))[0].messages[0].id, lost);

step("two blocked consumers get each of 50 entries once");
const handled = [];
async function consume(name, at) {
  const connection = await nodeRedis(at);
  for (;;) {
    const [{ messages }] = await connection.xReadGroup(group, name, { key, id: ">" }, { COUNT: 5, BLOCK: 0 });
    assert.equal(
      await connection.xAck(
        key,
        group,
        messages.map(({ id }) => id),
      ),
      messages.length,
    );
    handled.push(...messages.map(({ message }) => Number(message.order)));
  }
}
void consume("first", port);
void consume("second", port2);
for (let order = 0; order < 50; order++) await client.xAdd(key, "*", { order: `${order}` });
await until("50 entries", () => handled.length >= 50);
assert.deepEqual(
  handled.sort((a, b) => a - b),
  [...Array(50).keys()],
);

step("claim the pending entry");
assert.equal((await client.xPending(key, group)).pending, 1);
assert.deepEqual(
  (await client.xAutoClaim(key, group, "first", 0, "0-0")).messages.map(({ id }) => id),
  [lost],
);
assert.equal(await client.xAck(key, group, lost), 1);
assert.equal((await client.xInfoGroups(key))[0].pending, 0);

step("trim");
assert.equal(await client.xTrim(key, "MAXLEN", 10), 41);
assert.equal((await client.xRange(key, "-", "+"))[0].message.order, "40");
done();
