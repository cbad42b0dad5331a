// Goal: the most used keys are found in bounded memory, their counts are right within the reported error, and old
// counts decay. Method: streams with known counts, and the command over a service in memory.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import { HotKeys } from "../../src/services/monitoring/hot-keys.ts";
import { startTestServer } from "../server/harness.ts";

describe("hot keys", () => {
  it("are found among a million others, with approximate counts", () => {
    const random = new Random(1);
    const hot = new HotKeys(new Random(2));
    const truth = new Map<string, number>();
    const operations = 400_000;
    for (let i = 0; i < operations; i++) {
      // A tenth of the operations uses ten keys, with falling frequency; the others hardly ever use a key twice.
      const name = random.chance(0.1)
        ? `hot:${Math.min(random.below(10), random.below(10))}`
        : `cold:${random.below(1e6)}`;
      truth.set(name, (truth.get(name) ?? 0) + 1);
      hot.note(userKey(name));
    }
    const top = hot.top(8);
    expect(top.filter(({ key }) => key.startsWith("uhot:")).length).toBe(8);
    expect(top[0]?.key).toBe("uhot:0");
    for (const { key, count, excess } of top) {
      const real = truth.get(key.slice(1)) ?? 0;
      const doubt = 4 * Math.sqrt(real * 16) + 16;
      expect(count, key).toBeGreaterThan(real - doubt);
      expect(count - excess, key).toBeLessThan(real + doubt);
    }
    expect(hot.top(10_000).length).toBeLessThanOrEqual(256);
  });

  it("decay without further use", () => {
    const hot = new HotKeys(new Random(3));
    for (let i = 0; i < 10_000; i++) hot.note(userKey("old"));
    hot.fade(1);
    const before = hot.top(1)[0]?.count ?? 0;
    for (let minute = 1; minute <= 3; minute++) hot.fade(1 + minute * 60_000);
    expect(hot.top(1)[0]?.count).toBeLessThan(before / 7);
    for (let minute = 4; minute <= 20; minute++) hot.fade(1 + minute * 60_000);
    expect(hot.top(1)).toEqual([]);
  });

  it("are returned by HOTKEYS, for every kind of command", async () => {
    const { client } = await startTestServer();
    for (let i = 0; i < 40; i++) {
      client.send(
        ...Array.from({ length: 20 }, () => ["GET", "a"]),
        ...Array.from({ length: 10 }, () => ["MGET", "b", "c"]),
        ...Array.from({ length: 10 }, () => ["SET", "d", "1"]),
      );
      await client.receiveMany(40);
    }
    const top = await client.ask("HOTKEYS", "COUNT", "1");
    expect(top).toEqual([[{ bulk: "a" }, expect.any(Number), 0]]);
    expect(await client.ask("HOTKEYS")).toHaveLength(4);
    for (const words of [["COUNT"], ["COUNT", "0"], ["COUNT", "x"], ["x", "1"]]) {
      expect(await client.ask("HOTKEYS", ...words)).toHaveProperty("error");
    }
  });
});
