// Goal: an import finds in RDB files and append-only files the keys that the server had, or fails. Method: real servers
// write the files for random commands; damaged files are made from good ones. PLOGDB_SEED chooses other commands.
import { appendFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Random } from "../../src/base/random.ts";
import { importFromFile } from "../../src/tools/transfer/redis/file-import.ts";
import { KeySet } from "../../src/tools/transfer/backup/key-set.ts";
import { SourceFiles } from "../../src/tools/transfer/redis/source-files.ts";
import { encodeCommand } from "../support/resp.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { contentsOf } from "./contents.ts";
import { Printed, TestCluster } from "./nodes.ts";
import { RELEASES, run, startRedis, untilInfo, valueOfItem } from "./redis-servers.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
delete process.env.PLOGDB_SEED; // the commands refuse unknown variables with this prefix
const SNAPSHOT = readFileSync(new URL("redis-7.0.rdb", import.meta.url));

/**
 * K: a key. N: a number. I: a small one. D: a database. T: a time. a|b: one of the words; an empty one is left out. The
 * last part of BITFIELD cannot fail: if all parts fail, a server lengthens the value without logging that.
 */
const COMMANDS =
  `set K N nx|xx|get|; set K text ex|px T; set sK N keepttl; setex sK T N; psetex K T I; setnx K I; getset K I;
  set K N ifeq|ifne I; mset K N K I; msetnx K N K N; msetex 2 K N K I nx|xx| ex T; msetex 1 sK N keepttl; getdel K;
  delex K ifne I; delifeq K I; getex K ex T; getex K persist; append K I; setrange K I abc; incr|decr K; incrby|decrby K N;
  incrbyfloat K 0.1; increx K byint N; del|unlink K K; expire|pexpire K T nx|xx|gt|lt|; expire K -1; persist K;
  rename|renamenx K K; move K D; copy K K replace|; copy K K db D replace|; select D; swapdb D D; setbit K I 0|1;
  bitop and|or|xor|diff|diff1|andor|one K K K K; bitop not K K; rpush|sadd K I; lpop|spop K; rpoplpush K K;
  bitfield K overflow wrap|sat|fail set|incrby u4|i5|u63|i64 I|#1 N get u8 0 overflow sat incrby u7|i7 I N; sort K store K;
  sunionstore K K; hset K f v; hdel K f; zadd K 1 a; zunionstore K 1 K; xadd K * a b; arset K 0 a;
  lpush|rpush l I I I; linsert l before I N; lrem l -1 I; ltrim l 1 I; lset l I N; lmpop 1 l left count 2; blmove l K left left 0.001;
  sort l by k* get k* store K; hincrby|hincrbyfloat h I N; hgetdel h fields 1 I; hsetex h fnx|fxx| fields 1 I N; sadd s I I I;
  smove s K I; spop s 2; zadd z gt|incr| N I; zpopmin z; zrangestore K z 0 I; geoadd z I I I; pfadd p N; pfcount p;
  pfmerge q p; copy l|h|s|z|x K replace; xadd x maxlen ~|= I * a N; xadd x * a N; xgroup create x gD 0 mkstream; xtrim x maxlen I;
  hgetex h ex T fields 1 I; hgetex h persist fields 1 I; hexpire|hpexpire h 0|T nx|gt| fields 2 I I; hsetex h px T fields 1 I N`.split(
    /;\s+/,
  );

function randomCommand(random: Random): string[] {
  const pick = (all: readonly string[]): string => all[random.below(all.length)] ?? "";
  const command = random.chance(0.005) ? "flushdb|flushall" : pick(COMMANDS);
  const filled = command
    .replaceAll("K", () => `k${random.below(9)}`)
    .replaceAll("N", () => String(random.below(400) - 200))
    .replaceAll("I", () => String(random.below(10)))
    .replaceAll("D", () => String(random.below(4)))
    .replaceAll("T", () => String(1e7 + random.below(1e7)));
  return filled
    .split(" ")
    .map((word) => pick(word.split("|")))
    .filter((word) => word !== "");
}

async function read(
  path: string,
): Promise<{ keys: Record<string, unknown>; left: Record<string, string>; unread: string | undefined }> {
  const source = new SourceFiles(path, 1 << 20, Date.now());
  const [keys, left]: [Record<string, unknown>, Record<string, string>] = [{}, {}];
  try {
    await source.load(() => Promise.resolve());
    for (const item of source.items()) {
      const deadline = item.expiryMs === 0 ? -1 : item.expiryMs;
      if ("why" in item) left[item.key] = item.why;
      else keys[`${item.database} ${item.key}`] = [await valueOfItem(item), deadline];
    }
    return { keys, left, unread: source.unreadEnd ?? undefined };
  } finally {
    source.close();
  }
}

const logOf = (commands: string): Buffer =>
  Buffer.concat(commands.split("; ").map((one) => encodeCommand(one.split(" "))));

function fileOf(...parts: readonly Uint8Array[]): string {
  const path = join(temporaryDirectory(), "appendonly.aof");
  writeFileSync(path, Buffer.concat(parts));
  return path;
}

describe.each(RELEASES)("the files of $name", ({ program }) => {
  it.runIf(program)(`give the server's keys after random commands (PLOGDB_SEED=${SEED})`, async () => {
    const [dir, random] = [temporaryDirectory(), new Random(SEED)];
    const redis = await startRedis(
      ["--appendonly", "yes", "--appendfsync", "no", "--appendfilename", "a log.aof"],
      program,
      dir,
    );
    const { client } = redis;
    for (let round = 1; round <= 40; round++) {
      client.send(["MULTI"], randomCommand(random), randomCommand(random), ["EXEC"]);
      client.send(...Array.from({ length: 50 }, () => randomCommand(random)));
      await client.receiveMany(54);
      const dump = await client.must("DUMP", "k0");
      if (typeof dump === "string")
        await client.must("RESTORE", "k1", round % 2 === 0 ? "0" : "9000000", dump, "REPLACE");
      expect((await read(join(dir, "appendonlydir"))).keys, `round ${round}`).toEqual(await contentsOf(client));
      if (round % 8 !== 0) continue;
      await run(
        client,
        `config set aof-use-rdb-preamble ${round === 16 ? "no" : "yes"} aof-timestamp-enabled yes; bgrewriteaof`,
      );
      await untilInfo(redis, /aof_rewrite_in_progress:0/);
    }
  });

  it.runIf(program)("can have every type of that release", async () => {
    const dir = temporaryDirectory();
    const { client } = await startRedis(["--appendonly", "yes", "--appendfsync", "no"], program, dir);
    await run(
      client,
      `set first 1; hset hash a 1 b 2; hexpire hash 1000 fields 1 a; hset hash2 a ${"x".repeat(99)} b 2;
      hexpire hash2 1000 fields 1 a; xadd stream 1-1 a 1; xadd stream 2-1 a 1; xgroup create stream g 0;
      xreadgroup group g c streams stream >; xautoclaim stream g d 0 2; xgroup setid stream g $ entriesread 2;
      xadd stream idmp producer id * a 1;
      arset array 70000 a 1 3.5 a-long-string; arinsert array2 a b; vadd module values 2 1 2 e; geoadd zset 1 1 a; set last 2; save`,
    );
    const others = ((await client.must("KEYS", "*")) as string[]).filter((key) => /^(array|module)/.test(key));
    const left = Object.fromEntries(others.map((key) => [key, key.replace(/\d/, "")]));
    const keys = await contentsOf(client);
    for (const name of ["dump.rdb", "appendonlydir"]) expect(await read(join(dir, name))).toEqual({ keys, left });
    if (typeof (await client.ask("XNACK", "stream", "g", "FAIL", "IDS", "1", "1-1")) !== "number") return;
    await client.must("SAVE");
    expect((await read(join(dir, "appendonlydir"))).left["stream"]).toContain("import the file of a SAVE");
    expect(JSON.stringify((await read(join(dir, "dump.rdb"))).keys["0 stream"])).toContain('["1-1","",0,1]');
  });
});

describe("an append-only file", () => {
  it("is applied after its snapshot, counted, and compared in both directions", async () => {
    const [cluster, printed] = [await TestCluster.start(1), new Printed()];
    const log = "set text new; del number; incr negative; rpush queue a; pfadd visitors a; setrange large 900000 a";
    const from = fileOf(SNAPSHOT, logOf(`${log}; pexpireat text 9223372036854775807`));
    await cluster.ask(0, "SET", "own", "1");
    expect(
      await importFromFile({ config: cluster.config, from, isOnce: false, isVerified: true, replace: true }, printed),
    ).toBe(1);
    expect(printed.events.filter(({ event }) => event !== "progress")).toMatchObject([
      { event: "replayed", commands: 7, applied: 7 },
      { event: "copied", keys: 19 },
      { event: "shortened", count: 1 },
      { event: "verified", different: 0, missing: 0, additional: 1 },
    ]);
    expect(await cluster.connect(0).must("MGET", "text", "number", "negative")).toEqual(["new", null, "-69999"]);
  });

  it("that grows meanwhile makes the import fail", async () => {
    const [{ config }, printed, from] = [await TestCluster.start(1), new Printed(), fileOf(logOf("set a 1"))];
    printed.line = () => appendFileSync(from, logOf("set a 2"));
    await expect(importFromFile({ config, from, isOnce: false, isVerified: false }, printed)).rejects.toThrow(
      "still being written",
    );
  });

  it.each([1, 10, 10_000])("with %i commands, whose line ends were changed, is damaged at its start", async (count) => {
    const text = Buffer.from("*3\n$3\nSET\n$1\nk\n$1\nv\n".repeat(count));
    await expect(read(fileOf(text))).rejects.toThrow(/LF alone.* at byte 0$/);
  });

  it.each([
    ["eval script 0", "EVAL has an unknown effect"],
    ["mset a 1 b", "MSET lacks an argument"],
  ])("with %s is refused", async (log, message) => {
    await expect(read(fileOf(SNAPSHOT, logOf(log)))).rejects.toThrow(message);
  });

  it.each([
    ["set a 1 later", { a: "SET has an unknown option" }],
    ["set a 1; rpush a 1; rename a b", { b: "RPUSH fails (WRONGTYPE" }],
    ["arset a 0 1; expire a 99; set a 1 keepttl; set a 2 keepttl", { a: "deadline of a key of another type" }],
    ["restore a 0 unknown; rpush b 1; lmove a b left left; sort a store c", { a: "RESTORE", b: "LMOVE", c: "SORT" }],
    ["restore last 0 unknown; lpop last", {}],
  ])("with %s loses only the keys concerned", async (log, reasons) => {
    const { keys, left } = await read(fileOf(logOf(`set first 1; ${log}; setnx last 2`)));
    expect(keys).toEqual({ "0 first": ["1", -1], "0 last": ["2", -1] });
    expect(Object.keys(left).sort()).toEqual(Object.keys(reasons));
    for (const [key, why] of Object.entries(reasons)) expect(left[key]).toContain(why);
  });

  it.each(["set a 2", "multi; set a 2; set b 2; exec"])("that ends within %s is read up to there", async (log) => {
    const last = logOf(log);
    for (let end = 1; end < last.length; end++) {
      const found = await read(fileOf(logOf("set a 1"), last.subarray(0, end)));
      expect(found.keys).toEqual({ "0 a": ["1", -1] });
      expect(found.unread).toContain(`its last ${end} bytes`);
    }
  });

  it("needs all its parts", async () => {
    const dir = temporaryDirectory();
    writeFileSync(join(dir, "a.manifest"), "file a.1.base.rdb seq 1 type b\nfile a.1.incr.aof seq 1 type i\n");
    writeFileSync(join(dir, "a.1.base.rdb"), SNAPSHOT);
    writeFileSync(join(dir, "a.1.incr.aof"), logOf("flushall; set a 1"));
    expect((await read(join(dir, "a.manifest"))).keys).toEqual({ "0 a": ["1", -1] });
    for (const part of ["a.1.base.rdb", "a.1.incr.aof"])
      await expect(read(join(dir, part))).rejects.toThrow("only one part");
    rmSync(join(dir, "a.1.incr.aof"));
    await expect(read(dir)).rejects.toThrow("a.1.incr.aof is missing");
  });

  it("with any changed byte is read or refused as damaged, also in its manifest", async () => {
    const dir = temporaryDirectory();
    const files = {
      "a.manifest": Buffer.from('file "b\\x61se" seq 1 type b\nfile log seq 1 type i\n'),
      base: SNAPSHOT,
      log: logOf(
        "msetex 1 a 1 ex 10; bitfield a set u8 #10 1; setrange a 10 b; copy a b db 10; setbit a 10 1; incrby c 10",
      ),
    };
    const byte = fc.oneof(fc.nat(255), fc.constantFrom(...Buffer.from("-09$*")));
    const property = fc.property(fc.constantFrom(...Object.keys(files)), fc.nat(), byte, async (changed, at, value) => {
      for (const [name, good] of Object.entries(files)) {
        writeFileSync(join(dir, name), name === changed ? good.with(at % good.length, value) : good);
      }
      await read(dir).catch((error: unknown) => expect(error).toMatchObject({ exitCode: 3 }));
    });
    await fc.assert(property, { seed: SEED, numRuns: 400 });
  });
});

it.each([
  ["a mark", "", "0a".repeat(20), 0, "2 keys copied"],
  ["padding", "", "\0".repeat(500), 0, "2 keys copied"],
  ["other bytes", "", "junk", 1, "4 bytes after its snapshot"],
  ["a command that is cut off", "", "*3\r\n$3", 1, "is cut off"],
  [
    "a double member",
    "\x02\x01x\x02\x01m\x01m\x02\x01y\x02\x01m\x01m",
    "",
    1,
    '2 keys (a member or field occurs twice), such as "x", "y"',
  ],
  ["a damaged listpack", "\x10\x01x\x03abc", "", 1, 'are damaged), such as "x"'],
  ["a stream with a wrong length", "\x0f\x01x\0\x05\x01\x01\0", "", 1, 'than it states), such as "x"'],
])("an RDB file with %s gives all other keys", async (_, middle, end, code, text) => {
  const [cluster, printed, from] = [await TestCluster.start(1), new Printed(), join(temporaryDirectory(), "dump.rdb")];
  writeFileSync(from, `REDIS0010\0\x01a\x011${middle}\0\x01z\x012\xff${"\0".repeat(8)}${end}`, "latin1");
  expect(await importFromFile({ config: cluster.config, from, isOnce: true, isVerified: true }, printed)).toBe(code);
  expect(printed.lines.join("\n")).toContain(text);
  expect(await contentsOf(cluster.connect(0))).toEqual({ "0 a": ["1", -1], "0 z": ["2", -1] });
});

it("a set of keys distinguishes many similar ones", () => {
  const set = new KeySet();
  const keys = Array.from({ length: 300_000 }, (_, i) => `key:${i}`);
  for (const [i, key] of keys.entries()) set.add(i % 2, key);
  expect(keys.filter((key, i) => !set.has(i % 2, key) || set.has(1 - (i % 2), key))).toEqual([]);
});
