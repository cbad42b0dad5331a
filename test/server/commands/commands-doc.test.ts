// Goal: docs/reference/commands.md lists exactly the commands of the server. Method: this test generates two tables
// of the page from the server's list.
// `npx vitest run test/server/commands/commands-doc.test.ts -u` writes the tables.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import type { CommandSpec } from "../../../src/redis/plans/command-table.ts";
import { COMMANDS } from "../../../src/server/commands/commands.ts";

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
  ["Users", "ACL|SETUSER ACL|GETUSER ACL|DELUSER ACL|LIST ACL|USERS ACL|WHOAMI ACL|CAT ACL|DRYRUN ACL|GENPASS ACL|LOG"],
  ["Caches in clients", "CLIENT|TRACKING CLIENT|CACHING CLIENT|GETREDIR CLIENT|TRACKINGINFO"],
  ["Finding a node", "SENTINEL"],
  ["Copies", "WAIT WAITAOF ROLE LASTSAVE"],
  ["Commands", "COMMAND COMMAND|COUNT COMMAND|DOCS COMMAND|INFO COMMAND|GETKEYS COMMAND|LIST"],
  ["Server", "INFO CONFIG|GET CONFIG|SET DBSIZE FLUSHDB FLUSHALL TIME SHUTDOWN SLOWLOG LATENCY HOTKEYS MONITOR"],
  [
    "Strings",
    "GET SET SETNX SETEX PSETEX GETSET GETDEL GETEX MGET MSET MSETNX STRLEN APPEND GETRANGE SUBSTR SETRANGE LCS",
  ],
  ["Counters", "INCR INCRBY DECR DECRBY INCRBYFLOAT"],
  ["Keys", "DEL UNLINK EXISTS TYPE SCAN KEYS RANDOMKEY RENAME RENAMENX COPY MOVE TOUCH DUMP RESTORE"],
  ["Hashes", namesOf("hash")],
  ["Lists", namesOf("list")],
  ["Sets", namesOf("set")],
  ["Sorted sets", namesOf("sorted-set")],
  ["Sorting and sizes", "SORT SORT_RO OBJECT|ENCODING MEMORY|USAGE"],
  ["Bitmaps", namesOf("bitmap")],
  ["HyperLogLog", namesOf("hyperloglog")],
  ["Geospatial", namesOf("geo")],
  ["Expiry", "EXPIRE PEXPIRE EXPIREAT PEXPIREAT TTL PTTL EXPIRETIME PEXPIRETIME PERSIST"],
  ["Conditions", "DELIFEQ DELEX DIGEST"],
  ["Transactions", "MULTI EXEC DISCARD WATCH UNWATCH"],
  ["Scripting", "EVAL EVALSHA EVAL_RO EVALSHA_RO SCRIPT|LOAD SCRIPT|EXISTS SCRIPT|FLUSH"],
  [
    "Functions",
    "FCALL FCALL_RO FUNCTION|LOAD FUNCTION|DELETE FUNCTION|FLUSH FUNCTION|LIST FUNCTION|DUMP FUNCTION|RESTORE FUNCTION|STATS",
  ],
  [
    "Streams",
    "XADD XLEN XRANGE XREVRANGE XREAD XDEL XTRIM XSETID XGROUP XREADGROUP XACK XPENDING XCLAIM XAUTOCLAIM XINFO",
  ],
  ["Sharded Pub/Sub", "SPUBLISH SSUBSCRIBE SUNSUBSCRIBE PUBSUB|SHARDCHANNELS PUBSUB|SHARDNUMSUB"],
  ["Only in plogdb", "VGET VSET VWAIT PLOG REPLICA"],
  ["Pub/Sub", "PUBLISH SUBSCRIBE UNSUBSCRIBE PSUBSCRIBE PUNSUBSCRIBE PUBSUB|CHANNELS PUBSUB|NUMSUB PUBSUB|NUMPAT"],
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
  const outside = everything.filter(({ flags }) => flags.includes("no_multi")).map(({ name }) => name);
  const unlisted = everything.filter(isUnlisted).map(({ name }) => name);
  return [
    ...PROMISED,
    ["Other subcommands", unlisted.sort().join(" ")] as const,
    ["Not allowed in MULTI", outside.sort().join(" ")] as const,
  ].map(([topic, names]) => `| ${topic} | ${names.split(" ").map(shown).join(", ")} |`);
}

/** True if the manual of Redis 7.2 lacks the command, or describes something else. */
function needsRow({ name, since, summary, subcommands }: CommandSpec): boolean {
  if (subcommands.length > 0 || name.endsWith("|help")) return false;
  return !/^[1-7]\./.test(since) || /^(Refused|Accepted|Never|Returns \d)|this node/.test(summary);
}

/** True if neither a topic nor a row shows the subcommand. */
function isUnlisted(spec: CommandSpec): boolean {
  const { name, subcommands } = spec;
  if (subcommands.length > 0 || name.endsWith("|help") || needsRow(spec)) return false;
  return !PROMISED.some(([, names]) => names.toLowerCase().split(" ").includes(name));
}

function row({ name, summary }: CommandSpec): string {
  return `| ${shown(name)} | ${summary} |`;
}

/** The rows of each generated table, by the heading above it. */
function tables(): ReadonlyMap<string, readonly string[]> {
  const listed = everything.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return new Map([
    ["By topic", topics()],
    ["Further commands", listed.filter(needsRow).map(row)],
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
  it("has tables that follow the list of commands", async () => {
    const path = place("docs/reference/commands.md");
    await expect(withTables(readFileSync(path, "utf8"))).toMatchFileSnapshot(path);
  });

  it("has a topic for every command", () => {
    const named = new Set(
      PROMISED.flatMap(([, all]) =>
        all
          .toLowerCase()
          .split(" ")
          .map((name) => name.split("|")[0]),
      ),
    );
    const lacking = COMMANDS.filter(({ name, summary }) => !named.has(name) && !summary.startsWith("Refused"));
    expect(lacking.map(({ name }) => name)).toEqual([]);
  });

  it("contains every promised command", () => {
    const names = PROMISED.flatMap(([, all]) => all.split(" "));
    expect(names.filter((name) => specOf(name)?.summary.startsWith("Refused") !== false)).toEqual([]);
  });
});
