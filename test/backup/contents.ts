// What a server holds, read with ordinary commands, in a form that is the same for Redis and for plogdb.
import { createHash } from "node:crypto";

interface Client {
  must(...words: string[]): Promise<unknown>;
}

const pairsOf = (all: unknown): [string, unknown][] =>
  (all as string[]).flatMap((name, at, list) => (at % 2 === 0 ? [[name, list[at + 1]]] : []));
const pick = (info: unknown, ...names: string[]): unknown[] => names.map((name) => new Map(pairsOf(info)).get(name));

/** A HyperLogLog caches its count, which is no part of its content. */
export const withoutCache = (value: string): string => value.replace(/^(HYLL.{4}).{8}/s, "$1");

export async function valueOf(client: Client, key: string): Promise<unknown> {
  const ask = async (...words: string[]) => (await client.must(...words)) as unknown[];
  const type = await client.must("TYPE", key);
  if (type === "string") return withoutCache(String(await client.must("GET", key)));
  if (type === "hash") return { hash: pairsOf(await ask("HGETALL", key)).sort() };
  if (type === "set") return { set: (await ask("SMEMBERS", key)).sort() };
  if (type === "list") return { list: await ask("LRANGE", key, "0", "-1") };
  if (type === "zset") {
    const scored = pairsOf(await ask("ZRANGE", key, "0", "-1", "WITHSCORES"));
    return { zset: scored.map(([member, score]) => [member, Number(score) || score]) };
  }
  if (type !== "stream") return undefined;
  const info = await ask("XINFO", "STREAM", key, "FULL", "COUNT", "0");
  const groups = (pick(info, "groups")[0] as unknown[]).map((group) => [
    pick(group, "name", "last-delivered-id", "entries-read", "pending"),
    (pick(group, "consumers")[0] as unknown[]).map((consumer) => pick(consumer, "name", "pending")),
  ]);
  return { stream: pick(info, "last-generated-id", "entries-added", "max-deleted-entry-id", "entries"), groups };
}

/** Value and expiry time (-1 = none) by "database key", for the first databases. Long values become digests. */
export async function contentsOf(client: Client): Promise<Record<string, unknown>> {
  const contents: Record<string, unknown> = {};
  for (const database of ["3", "2", "1", "0"]) {
    await client.must("SELECT", database);
    for (const key of (await client.must("KEYS", "*")) as string[]) {
      const value = await valueOf(client, key);
      if (value === undefined) continue;
      const text = JSON.stringify(value);
      const shown = text.length < 5000 ? value : createHash("sha256").update(text).digest("hex");
      contents[`${database} ${key}`] = [shown, await client.must("PEXPIRETIME", key)];
    }
  }
  return contents;
}

const INTEGERS = [0n, 7n, 12n, 15n, 23n, 31n, 63n].flatMap((bits) => [2n ** bits - 1n, -(2n ** bits)].map(String));
const WORDS = [...INTEGERS, "", "007", "\x00\xff\r\n", "x".repeat(63)];

/** Gives a server each type in each encoding. The large structures have `count` elements. */
export async function fillWithAllTypes(client: Client, count: number): Promise<void> {
  const many = Array.from({ length: count }, (_, i) => `${i}`.padEnd(90, "-"));
  const long = [64, 125, 126, 4095, 4096, 16_378, 20_000].map((length) => "y".repeat(length));
  for (const [size, words] of Object.entries({ small: WORDS, large: [...many, ...long] })) {
    await client.must("HSET", `${size} hash`, ...words.flatMap((word, at) => [word, words.at(-at) ?? ""]));
    await client.must("RPUSH", `${size} list`, ...words, ...long);
    await client.must("SADD", `${size} set`, ...words);
    const scores = words.flatMap((word, at) => [String(at / 10), word]);
    await client.must("ZADD", `${size} zset`, "inf", "top", "-inf", "bottom", "1e300", "high", ...scores);
  }
  for (const at of [0, 150_000, 1_200_000]) await client.must("SETRANGE", "long string", String(at), long.join("\0"));
  for (const width of [8, 12, 14]) await client.must("SADD", `integers ${width}`, ...INTEGERS.slice(0, width));
  const entries = many.slice(0, 110).map((word, i) => ["XADD", "stream", `${i + 1}-${200 - i}`, `f${i % 2}`, word]);
  await Promise.all(entries.map((words) => client.must(...words)));
  const commands = `xadd stream 18446744073709551615-18446744073709551614 a 1 b 2; xgroup create stream g 0;
    xreadgroup group g ann count 4 streams stream >; xreadgroup group g bob count 2 streams stream >;
    xgroup createconsumer stream g idle; xack stream g 2-199; xtrim stream minid 2; xdel stream 4-197;
    xgroup create empty g $ mkstream; pfadd visitors a b c; select 2; sadd other a; pexpireat other 4102444800000; select 0`;
  for (const command of commands.split(/;\s+/)) await client.must(...command.split(" "));
}
