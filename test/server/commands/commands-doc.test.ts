// Goal: docs/reference/commands.md lists exactly the commands of the server. Method: this test generates three tables
// of the page from the server's list and from the rules of the differential test. The text around them is written by
// hand. `npx vitest run test/server/commands/commands-doc.test.ts -u` writes the tables.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { RULES } from "../../../scripts/diff-redis/rules.mjs";
import type { CommandSpec } from "../../../src/redis/plans/command-table.js";
import { COMMANDS } from "../../../src/server/commands/commands.js";

const place = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));

function namesOf(group: CommandSpec["group"]): string {
  return COMMANDS.flatMap((spec) => (spec.group === group ? spec.name : []))
    .sort()
    .join(" ");
}

/** The commands that the server promises to have. */
const PROMISED: readonly (readonly [topic: string, names: string])[] = [
  ["Connection", "HELLO AUTH PING ECHO SELECT QUIT RESET"],
  [
    "Clients",
    "CLIENT|SETINFO CLIENT|SETNAME CLIENT|GETNAME CLIENT|ID CLIENT|INFO CLIENT|LIST CLIENT|KILL CLIENT|NO-EVICT CLIENT|REPLY",
  ],
  ["Commands", "COMMAND COMMAND|COUNT COMMAND|DOCS COMMAND|INFO COMMAND|GETKEYS COMMAND|LIST"],
  ["Server", "INFO CONFIG|GET CONFIG|SET DBSIZE FLUSHDB FLUSHALL TIME SHUTDOWN SLOWLOG LATENCY HOTKEYS MONITOR"],
  ["Values", "GET SET SETNX SETEX PSETEX GETSET GETDEL GETEX MGET MSET STRLEN APPEND GETRANGE SETRANGE LCS"],
  ["Numbers", "INCR INCRBY DECR DECRBY INCRBYFLOAT"],
  ["Keys", "DEL UNLINK EXISTS TYPE SCAN KEYS RANDOMKEY"],
  ["Hashes", namesOf("hash")],
  ["Lists", namesOf("list")],
  ["Sets", namesOf("set")],
  ["Sorted sets", namesOf("sorted-set")],
  ["Sorting and sizes", "SORT SORT_RO OBJECT|ENCODING MEMORY|USAGE"],
  ["Bitmaps", namesOf("bitmap")],
  ["HyperLogLog", namesOf("hyperloglog")],
  ["Places", namesOf("geo")],
  ["Expiry", "EXPIRE PEXPIRE EXPIREAT PEXPIREAT TTL PTTL EXPIRETIME PEXPIRETIME PERSIST"],
  ["Conditions", "DELIFEQ DELEX DIGEST"],
  ["Transactions", "MULTI EXEC DISCARD WATCH UNWATCH"],
  ["Scripts", "EVAL EVALSHA EVAL_RO EVALSHA_RO SCRIPT|LOAD SCRIPT|EXISTS SCRIPT|FLUSH"],
  [
    "Streams",
    "XADD XLEN XRANGE XREVRANGE XREAD XDEL XTRIM XSETID XGROUP XREADGROUP XACK XPENDING XCLAIM XAUTOCLAIM XINFO",
  ],
  ["Sharded channels", "SPUBLISH SSUBSCRIBE SUNSUBSCRIBE PUBSUB|SHARDCHANNELS PUBSUB|SHARDNUMSUB"],
  ["Own to plogdb", "VGET VSET PLOG"],
  [
    "Changes",
    "PUBLISH SUBSCRIBE UNSUBSCRIBE PSUBSCRIBE PUNSUBSCRIBE PUBSUB|CHANNELS PUBSUB|NUMSUB PUBSUB|NUMPAT VWAIT",
  ],
  [
    "Cluster",
    "CLUSTER|INFO CLUSTER|SLOTS CLUSTER|SHARDS CLUSTER|NODES CLUSTER|MYID CLUSTER|KEYSLOT CLUSTER|COUNTKEYSINSLOT READONLY READWRITE ASKING",
  ],
];

const everything = COMMANDS.flatMap((spec) => [spec, ...spec.subcommands]);

function specOf(name: string): CommandSpec | undefined {
  return everything.find((spec) => spec.name === name.toLowerCase());
}

function shown(name: string): string {
  return name.toUpperCase().replace("|", " ");
}

function topics(): string[] {
  return PROMISED.map(([topic, names]) => `| ${topic} | ${names.split(" ").map(shown).join(", ")} |`);
}

function row(spec: CommandSpec): string {
  const arity = spec.arity < 0 ? `${-spec.arity} or more` : String(spec.arity);
  const kind = spec.flags.includes("write") ? "writes" : spec.flags.includes("readonly") ? "reads" : "";
  const multi = spec.flags.includes("no_multi") ? "no" : "";
  return `| ${shown(spec.name)} | ${arity} | ${kind} | ${multi} | ${spec.since} | ${spec.summary} |`;
}

/** The rows of each generated table, by the heading above it. */
function tables(): ReadonlyMap<string, readonly string[]> {
  const listed = everything.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return new Map([
    ["By topic", topics()],
    ["All commands", listed.map(row)],
    ["Differences from Redis", RULES.map(({ name, commands, reason }) => `| ${name} | ${commands} | ${reason} |`)],
  ]);
}

/** The page with the first table below each of these headings as it should be. */
function withTables(page: string): string {
  let text = page;
  for (const [heading, rows] of tables()) {
    const table = new RegExp(`(?<=^## ${heading}\\n(?:(?!## ).*\\n)*?\\|[-|]+\\|\\n)(?:\\|.*\\n)*`, "m");
    expect(text, `the heading "${heading}" with a table`).toMatch(table);
    text = text.replace(table, () => rows.map((one) => `${one}\n`).join(""));
  }
  return text;
}

describe("docs/reference/commands.md", () => {
  it("has tables that follow the list of commands and the rules of the differential test", async () => {
    const path = place("docs/reference/commands.md");
    await expect(withTables(readFileSync(path, "utf8"))).toMatchFileSnapshot(path);
  });

  it("contains every promised command", () => {
    const names = PROMISED.flatMap(([, all]) => all.split(" "));
    expect(names.filter((name) => specOf(name)?.summary.startsWith("Refused") !== false)).toEqual([]);
  });
});
