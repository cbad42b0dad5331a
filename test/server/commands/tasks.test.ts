// Goal: tasks and strings in pages give the same results as plain runs, and neither lose nor leave pages. Method: seeded
// random transactions on two keyspaces. One has tiny limits, and the other has none.
import { expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { LocalCommands } from "../../support/local-commands.ts";
import { oneOf } from "../../verification/draw.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const ROUNDS = process.env.PLOGDB_LONG === "1" ? 5000 : 200;
const READS: Readonly<Record<string, string>> = {
  none: "EXISTS %",
  string: "GET %",
  list: "LRANGE % 0 -1",
  set: "SORT % ALPHA",
  zset: "ZRANGE % 0 -1 WITHSCORES",
};

/** A lower-case letter stands for a key or an argument, "a|b" for a choice, and "*" repeats the words behind it. */
const STRUCTURES = [
  ...[
    "SADD s * m",
    "ZADD z * n m",
    "ZADD z * n m",
    "RPUSH l * d",
    "RPUSH l m",
    "GEOADD g * n d m",
    "DEL s|z|l",
    "PEXPIRE s|z|l 99999",
  ],
  ...[
    "RENAME z z",
    "COPY l l REPLACE",
    "COPY s s REPLACE",
    "LTRIM l d -1",
    "LREM l n|0 d",
    "ZMSCORE z * m",
    "SMISMEMBER s * m",
  ],
  ...[
    "ZREMRANGEBYRANK|ZREMRANGEBYSCORE z n n",
    "ZREMRANGEBYRANK z d 20",
    "ZRANGESTORE z z n n",
    "ZRANGESTORE z z inf n BYSCORE REV LIMIT d n",
  ],
  ...[
    "SUNIONSTORE|SINTERSTORE|SDIFFSTORE s s s",
    "SUNIONSTORE|SDIFFSTORE s s s s|z",
    "ZDIFFSTORE z 3 z|s z s",
    "ZINTERCARD 2 z s LIMIT 0|9",
  ],
  "ZUNIONSTORE|ZINTERSTORE z 3 z s z WEIGHTS 0.1 n|inf d AGGREGATE SUM|MIN|MAX",
  ...[
    "SORT l|s ASC|DESC LIMIT d n STORE l",
    "SORT l|s|z ALPHA ASC|DESC STORE l",
    "SORT l|z BY none ASC|DESC LIMIT d n STORE l",
  ],
  ...[
    "GEOSEARCHSTORE z g FROMLONLAT n d BYRADIUS 3000 km ASC|STOREDIST",
    "GEORADIUS g n d 5000 km COUNT 9 ASC|DESC|ANY STORE z",
  ],
];
const STRINGS = [
  ...[
    "APPEND b t",
    "SETRANGE b o t",
    "SETBIT b o|9999 0|1",
    "BITFIELD b SET i13 o n INCRBY u7 o n GET u63 o",
    "GETBIT b o",
  ],
  ...[
    "GETRANGE b o|n o|n",
    "STRLEN|TYPE|INCR|GETDEL|DIGEST b",
    "MGET b b",
    "SET b t GET|KEEPTTL",
    "GETEX b PX 99999",
    "RENAME b b",
  ],
  ...[
    "BITCOUNT b o|d n BIT|BYTE",
    "BITPOS b 0|1 o",
    "BITPOS b 0|1 o n BIT",
    "BITOP AND|OR|XOR b b b",
    "BITOP NOT b b",
    "SADD b m",
    "DEL b",
  ],
];

function drawCommand(random: Random, forms: readonly string[]): string[] {
  const draws: Readonly<Record<string, () => string | number>> = {
    m: () => `${random.below(60)}${oneOf(random, ["", "", "\0", "\0\0", "x"])}`,
    n: () => random.below(100) - 40,
    d: () => random.below(8),
    o: () => random.below(1500),
    t: () => oneOf(random, ["\0", "\xff", "a\0b"]).repeat(random.below(200)),
  };
  const [head = "", tail] = oneOf(random, forms).split(" *");
  return (head + (tail?.repeat(1 + random.below(120)) ?? "")).split(" ").map((choices) => {
    const word = oneOf(random, choices.split("|"));
    return String(draws[word]?.() ?? (/^[a-z]$/.test(word) ? `${word}${random.below(3)}` : word));
  });
}

function contentOf(local: LocalCommands, key: string): string {
  const read = READS[local.run("TYPE", key) as string] ?? "";
  return local.raw(read.replace("%", key).split(" "), ["PTTL", key]);
}

it.each([
  ["structures", STRUCTURES, 8],
  ["strings", STRINGS, 4],
])(`%s behave the same with tiny limits (PLOGDB_SEED=${SEED})`, (_, forms, kindsOfTasks) => {
  const random = new Random(SEED);
  const tiny = new LocalCommands({ rootBytes: 96, pageBytes: 160, maxChildren: 4, longElements: 6, plainBytes: 40 });
  const plain = new LocalCommands({ longElements: Infinity, plainBytes: Infinity });
  for (let round = 0; round < ROUNDS; round++) {
    const commands = Array.from({ length: 1 + random.below(4) }, () => drawCommand(random, forms));
    const shown = JSON.stringify(commands.map((words) => words.join(" ").slice(0, 80)));
    expect(tiny.raw(...commands), shown).toBe(plain.raw(...commands));
    expect(tiny.events, shown).toEqual(plain.events);
    for (const key of new Set(commands.flat().filter((word) => /^[a-z]\d$/.test(word))))
      expect(contentOf(tiny, key), shown).toBe(contentOf(plain, key));
    expect(tiny.countOrphans(), shown).toBe(0);
  }
  expect(new Set(tiny.tasks).size).toBe(kindsOfTasks);
  expect(plain.tasks).toEqual([]);
});

it("a call has a bounded number of tasks, and does further jobs in place", () => {
  const local = new LocalCommands({ longElements: 1 });
  local.run("RPUSH", "k0", "a", "b");
  local.raw(...Array.from({ length: 260 }, (_, at) => ["RENAME", `k${at % 2}`, `k${1 - (at % 2)}`]));
  expect([local.tasks.length, local.run("LRANGE", "k0", 0, -1)]).toEqual([256, ["a", "b"]]);
});
