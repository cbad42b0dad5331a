// Goal: changes that cannot be copied yet wait at the Redis server, and not in the memory of the import. Method: a real
// redis-server with two followers, one of which accepts no changes for a while.
import { describe, expect, it, onTestFinished } from "vitest";
import { connectRedis, parseRedisAddress } from "../../src/tools/transfer/redis/address.ts";
import { ChangeFeed } from "../../src/tools/transfer/redis/change-feed.ts";
import { KeyFinder } from "../../src/tools/transfer/redis/key-finder.ts";
import { freePort, until } from "../support/processes.mjs";
import { hasRedis, RedisServer } from "../support/redis-server.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const CHANGES = 20_000;

describe.runIf(hasRedis)("the changes of a Redis server", () => {
  it("wait at the server while the receiver accepts none", async () => {
    const redis = await RedisServer.start(await freePort(), temporaryDirectory());
    onTestFinished(() => redis.close());
    const address = parseRedisAddress(redis.address);
    const connection = await connectRedis(address);
    const finder = await KeyFinder.of(connection);
    connection.close();
    const follow = async (receiver: { acceptsMore: boolean; readonly accepted: Promise<void> }): Promise<string[]> => {
      const keys: string[] = [];
      const feed = new ChangeFeed(address, finder, {
        onKey: (_database, key) => keys.push(key),
        onDatabases: () => undefined,
        onEnd: (why) => keys.push(why),
        get acceptsMore() {
          return receiver.acceptsMore;
        },
        untilAccepted: () => receiver.accepted,
      });
      onTestFinished(() => feed.close());
      await feed.begin();
      return keys;
    };
    let open = (): void => undefined;
    const opened = new Promise<void>((resolve) => {
      open = resolve;
    });
    const full = { acceptsMore: false, accepted: opened };
    const [waiting, other] = [await follow(full), await follow({ acceptsMore: true, accepted: opened })];
    const names = Array.from({ length: CHANGES }, (_, i) => `key:${i}`);
    redis.client.send(...names.map((name) => ["SET", name, "x".repeat(100)]));
    await until("the other follower has all changes", () => other.length === CHANGES);
    expect(waiting.length).toBeLessThan(CHANGES / 2);
    full.acceptsMore = true;
    open();
    await until("all changes arrive", () => waiting.length === CHANGES);
    expect(waiting).toEqual(names);
  });
});
