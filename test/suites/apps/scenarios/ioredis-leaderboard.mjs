// ioredis. Needs sorted sets.
import { assert, done, ioredis, port, port2, prefix, step } from "../helpers.mjs";

const [redis, other] = [await ioredis(port), await ioredis(port2)];
const board = `${prefix}:board`;

step("1,000 players");
assert.equal(await redis.zadd(board, ...Array.from({ length: 1000 }, (_, n) => [n, `player${n}`]).flat()), 1000);
assert.deepEqual(await other.zrevrange(board, 0, 1, "WITHSCORES"), ["player999", "999", "player998", "998"]);

step("concurrent increments");
await Promise.all(Array.from({ length: 100 }, (_, index) => [redis, other][index % 2].zincrby(board, 10.5, "player7")));
assert.equal(await redis.zscore(board, "player7"), "1057");
assert.equal(await other.zrevrank(board, "player7"), 0);

step("best score only, ties, pages");
assert.equal(await redis.zadd(board, "GT", "CH", 1, "player500", 998, "player1"), 1);
assert.deepEqual(await other.zrange(board, 998, 999, "BYSCORE"), ["player1", "player998", "player999"]);
assert.deepEqual(await other.zrevrangebyscore(board, "(500", "-inf", "LIMIT", 1, 2), ["player498", "player497"]);
assert.equal(await other.zcount(board, 900, "+inf"), 102);

step("keep the top ten");
const replies = await redis.multi().zremrangebyrank(board, 0, -11).expire(board, 600).zcard(board).exec();
assert.deepEqual(replies, [
  [null, 990],
  [null, 1],
  [null, 10],
]);
done();
