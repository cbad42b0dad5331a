// Goal: with an ordered index, SCAN and KEYS find a prefix at once, and return the same keys as without. Method: real servers.
import fc from "fast-check";
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.js";
import { globMatches } from "../../src/base/glob.js";
import { patternOfPrefix, prefixOfPattern } from "../../src/services/keys/key-prefix.js";
import { openServers, PATIENT, STORAGE } from "../api/real-nodes.js";
import type { RespClient } from "../support/resp-client.mjs";

interface Bulk {
  readonly bulk: string;
}

const ORDERED = { storage: { ...STORAGE, ordered: true }, timeouts: { requestMs: 20_000 } };

async function fill(client: RespClient, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}${at}`).sort();
  client.send(...keys.map((key) => ["SET", key, "v"]));
  await client.receiveMany(count);
  return keys;
}

async function scan(client: RespClient, pattern: string): Promise<{ keys: string[]; pages: number }> {
  const pages: string[][] = [];
  let cursor = "0";
  do {
    const [next, keys] = (await client.ask("SCAN", cursor, "MATCH", pattern, "COUNT", "50")) as [Bulk, Bulk[]];
    cursor = next.bulk;
    pages.push(keys.map(({ bulk }) => bulk));
  } while (cursor !== "0");
  return { keys: pages.flat().sort(), pages: pages.length };
}

it("derives a prefix that all matches of a pattern have, and a pattern for exactly one prefix", () => {
  const word = fc.string({ unit: fc.constantFrom(...Array.from("a*?[]\\")), maxLength: 4 });
  const property = fc.property(word, word, (pattern, key) => {
    if (globMatches(pattern, key) && !userKey(key).startsWith(prefixOfPattern(0, pattern))) return false;
    return globMatches(patternOfPrefix(pattern), key) === key.startsWith(pattern);
  });
  fc.assert(property, { numRuns: 10_000 });
});

it("answers a rare prefix in one page, and a frequent one in many", async () => {
  const { client } = await openServers(1, ORDERED);
  const [many, few] = [await fill(client, "many:", 11_000), await fill(client, "few:", 300)];
  await client.ask("DEL", few.pop() ?? "");
  expect(await scan(client, "few:*")).toEqual({ keys: few, pages: 1 });
  expect(await scan(client, "few:[12]")).toEqual({ keys: ["few:1", "few:2"], pages: 1 });
  expect((await scan(client, "many:*")).keys).toEqual(many);
  expect(await client.ask("KEYS", "few:*")).toHaveLength(few.length);
  expect(JSON.stringify(await client.ask("KEYS", "many:*"))).toContain("too many keys");
  await client.ask("SELECT", "3");
  await client.ask("SET", "few:other", "v");
  expect(await scan(client, "few:*")).toEqual({ keys: ["few:other"], pages: 1 });
});

it("lists each key at one node in a cluster of several groups", { tags: "slow" }, async () => {
  const { client, clients } = await openServers(6, ORDERED);
  const keys = await fill(client, "k", 600);
  const scanAll = async () => {
    const all = await Promise.all(clients.map((one) => scan(one, "k1*")));
    return { keys: all.flatMap((one) => one.keys).sort(), pages: Math.max(...all.map(({ pages }) => pages)) };
  };
  await expect.poll(scanAll, PATIENT).toEqual({ keys: keys.filter((key) => key.startsWith("k1")), pages: 1 });
});
