// redis (node-redis). Needs atomic changes of several keys, WATCH on several keys.
import { WatchError } from "redis";
import { assert, done, nodeRedis, port, port2, prefix, step } from "../helpers.mjs";

const accounts = [0, 1, 2, 3].map((number) => `${prefix}:account:${number}`);
const [client, other] = [await nodeRedis(port), await nodeRedis(port2)];
const balances = async () => (await accounts.reduce((multi, key) => multi.get(key), client.multi()).exec()).map(Number);

step("multi() on several keys");
await accounts.reduce((multi, key) => multi.set(key, "100"), client.multi()).exec();
assert.deepEqual(await balances(), [100, 100, 100, 100]);

step("a change of a watched key aborts the transaction");
await client.watch([accounts[0], accounts[1]]);
await other.set(accounts[1], "100");
await assert.rejects(client.multi().decrBy(accounts[0], 1).incrBy(accounts[2], 1).exec(), WatchError);
assert.deepEqual(await balances(), [100, 100, 100, 100]);

step("100 concurrent transfers; every snapshot adds up");
const expected = [100, 100, 100, 100];
async function teller(number) {
  const connection = await nodeRedis(number % 2 ? port2 : port);
  for (let count = 0; count < 25;) {
    const [from, to, amount] = [(number + count) % 4, (number + count + 1 + (count % 3)) % 4, 1 + ((count * 7) % 30)];
    await connection.watch([accounts[from], accounts[to]]);
    const [source, target] = (await connection.mGet([accounts[from], accounts[to]])).map(Number);
    const moved = Math.min(amount, source);
    try {
      await connection
        .multi()
        .set(accounts[from], `${source - moved}`)
        .set(accounts[to], `${target + moved}`)
        .exec();
    } catch (error) {
      if (error instanceof WatchError) continue;
      throw error;
    }
    expected[from] -= moved;
    expected[to] += moved;
    count += 1;
  }
}
let working = true;
void Promise.all([0, 1, 2, 3].map(teller)).then(() => (working = false));
while (working)
  assert.equal(
    (await balances()).reduce((a, b) => a + b),
    400,
  );
assert.deepEqual(await balances(), expected);
done();
