// Goal: scripts convert values as in Redis, cannot affect each other, and have limited memory. Method: scripts on one
// value, in this thread. Each also runs with the budget of the event loop, and must give the same result or none.
// The expected replies are those of redis-server 7.2.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { ProgramResult } from "../../../src/redis/calls/program.ts";
import type { ScriptCall } from "../../../src/redis/calls/script-call.ts";
import { treeLimits } from "../../../src/values/structures/tree.ts";
import { limitsFrom } from "../../../src/redis/limits.ts";
import { Sandbox } from "../../../src/redis/scripts/lua/sandbox.ts";
import type { Thrown } from "../../../src/redis/scripts/protocol.ts";
import { ScriptRuns } from "../../../src/redis/scripts/script-runs.ts";
import { SHORT_LIMITS, ShortRuns } from "../../../src/redis/scripts/short-runs.ts";
import { NOT_READ_ONLY, READ_ONLY } from "../../../src/redis/scripts/shebang.ts";
import { testConfig } from "../harness.ts";
import { Rights } from "../../../src/redis/access/rights.ts";
import { CommandTable } from "../../../src/redis/plans/command-table.ts";
import { COMMANDS } from "../../../src/server/commands/commands.ts";
import { configuredRules } from "../../../src/server/state/access/configured-rules.ts";

const MAX_MEMORY_BYTES = 32 * 2 ** 20;
const SHA = "a-sha";
const NOW_MS = 1_700_000_000_123;
const KEY = userKey("k");

const TABLE = new CommandTable(COMMANDS);
const WRITER = new Rights("app", [configuredRules({ name: "app", role: "write" }, TABLE).root]).portable;

const SETTINGS = {
  limits: limitsFrom(testConfig()),
  rules: TABLE.withSubcommands.map(({ rule }) => rule),
  noscript: ["multi", "config|set"],
  redisVersion: "7.2.0",
  maxMemoryBytes: MAX_MEMORY_BYTES,
  pageSeed: new Uint8Array(12),
  progress: new Int32Array(2),
};
/** Its time stands still, so that a slow script does not end its batch. */
const machine = new ScriptRuns(SETTINGS, { tick: () => 1 });

function callOf(text: string, change: Partial<ScriptCall> = {}): ScriptCall {
  const args = ["7", "\xff\0"];
  const call = { database: 0, text: Buffer.from(text), sha: SHA, keys: ["k"], args };
  return { ...call, writeRefusal: null, rights: WRITER, isMonitored: false, resp3: false, isLoad: false, ...change };
}

let seed = 0;

/** Only KEY is loaded, and it is absent. */
function batchOf(scripts: readonly ScriptCall[], stopsAtMiss = false) {
  const { maxValueBytes } = SETTINGS.limits;
  const states = new Map([[KEY, { content: null, stamp: 0, position: 0 }]]);
  const input = { states, nowMs: NOW_MS, maxValueBytes, seed: ++seed, stopsAtMiss, recordsEvents: false };
  const programs = scripts.map((script) => ({
    programs: [{ parts: [{ script }], watches: [], versioned: [], counted: [], access: "write" as const }],
    resp3: false,
    note: undefined,
  }));
  return { input, limits: treeLimits(maxValueBytes), pages: new Map(), programs, clockRefusal: null };
}

/** Without a passing time, only the other bounds of the budget can end a script. */
const onLoop = new ShortRuns(SETTINGS, { tick: () => 1, microseconds: () => 1 }, SHORT_LIMITS);

/** Under new names, because a script whose run was dropped is skipped for a while. */
function runOnLoop(batch: ReturnType<typeof batchOf>, on = onLoop): string | null {
  const sha = (++seed).toString(36).padStart(SHA.length, "~");
  const programs = batch.programs.map((call) => ({
    ...call,
    programs: call.programs.map((one) => ({
      ...one,
      parts: one.parts.map(({ script }) => ({ script: { ...script, sha } })),
    })),
  }));
  const result = on.run({ ...batch, programs }, 0, undefined);
  return result && JSON.stringify([result.calls, [...result.changes]]).replaceAll(sha, SHA);
}

/** An error begins with a minus sign. */
function run(scripts: readonly ScriptCall[], on = machine, stopsAtMiss = false) {
  const batch = batchOf(scripts, stopsAtMiss);
  const result = on.run(batch);
  const isComparable =
    on === machine && result.missedKeys.length === 0 && scripts.every((one) => one.sha === SHA && !one.isLoad);
  const short = isComparable ? runOnLoop(batch) : null;
  if (short !== null) expect(short).toBe(JSON.stringify([result.calls, [...result.changes]]));
  const values = result.calls.map(({ value }) => [value].flat()[0] as ProgramResult | Thrown);
  const replies = values.map((value) => {
    if (!("replies" in value)) return "reply" in value ? `-${value.reply}` : `-ERR ${value.limit}`;
    const [reply = ""] = value.replies ?? [];
    return typeof reply === "string" ? reply : `-${reply.error}`;
  });
  const lines = values.flatMap((value) => ("traces" in value ? value.traces.flatMap((trace) => trace.lines) : []));
  const changes = result.calls.map(({ isChange }) => isChange);
  return { ...result, replies, lines, changes, next: result.changes.get(KEY)?.next ?? null };
}

/** The reply as it is sent, one character per byte. */
function replyOf(text: string, change: Partial<ScriptCall> = {}): string {
  const [reply = ""] = run([callOf(text, change)]).replies;
  return reply.startsWith("-") ? reply : reply.replaceAll("\r\n", " ").trimEnd();
}

const AT = `script: ${SHA}, on @user_script:1.`;

describe("a script", () => {
  it("with a shebang but without the flag no-writes is refused by the read-only commands", () => {
    const writeRefusal = READ_ONLY;
    expect(replyOf("#!lua\nreturn 1", { writeRefusal })).toBe(`-${NOT_READ_ONLY}`);
    expect(replyOf("#!lua flags=no-writes\nreturn 1", { writeRefusal })).toBe(":1");
    expect(replyOf("return 1", { writeRefusal })).toBe(":1");
  });

  it.each([
    ["return {1, 2.9, -2.9, true, false, 'x', {1, {2}}, nil, 3}", "*7 :1 :2 :-2 :1 $-1 $1 x *2 :1 *1 :2"],
    ["return 1e300", ":-9223372036854775808"],
    ["return 2^62", ":4611686018427387904"],
    ["return {ok = 'fine'}", "+fine"],
    ["return redis.status_reply('fine')", "+fine"],
    ["return {double = 0.1}", "$3 0.1"],
    ["return ARGV[2]", "$2 \xff\0"],
    ["return function() end", "$-1"],
    ["return redis.call('get', KEYS[1]) == false", ":1"],
    ["redis.setresp(3) return redis.call('get', KEYS[1]) == nil", ":1"],
    ["redis.call('set', KEYS[1], 1/3) return redis.call('get', KEYS[1])", "$18 0.3333333333333333"],
    ["redis.call('set', KEYS[1], 1e22) return redis.call('get', KEYS[1])", "$5 1e+22"],
    ["redis.call('set', KEYS[1], 1e-7) return redis.call('get', KEYS[1])", "$4 1e-7"],
    ["redis.call('set', KEYS[1], 12) return redis.call('incrby', KEYS[1], ARGV[1]) + 1", ":20"],
    ["return redis.call('set', KEYS[1], 'x').ok", "$2 OK"],
    ["return redis.call('time')", "*2 $10 1700000000 $6 123000"],
    ["redis.call('set', KEYS[1], 1, 'PX', 5000) return redis.call('pttl', KEYS[1]) <= 5000", ":1"],
    ["return redis.sha1hex('')", "$40 da39a3ee5e6b4b0d3255bfef95601890afd80709"],
    ["return redis.pcall('nope').err", "$44 ERR Unknown Redis command called from script"],
    ["local ok, reason = pcall(redis.call, 'nope') return {ok, type(reason)}", "*2 $-1 $6 string"],
    ["return coroutine.wrap(function() return redis.call('exists', KEYS[1]) end)()", ":0"],
    ["return loadstring('return 1 + 1')()", ":2"],
    ["return redis.REDIS_VERSION", "$5 7.2.0"],
    ["#!lua flags=no-writes\nreturn redis.pcall('get', KEYS[1])", "$-1"],
    [
      `return cjson.encode({1, 'a/"\\1\\255', {}, {x = 1/3, n = cjson.null}})`,
      `$53 [1,"a\\/\\"\\u0001\xff",{},{"n":null,"x":0.33333333333333}]`,
    ],
    [
      `local v = cjson.decode('{"a": [1, "\\\\u00e9", null]}').a return {v[1], v[2], v[3] == cjson.null}`,
      "*3 :1 $2 \xc3\xa9 :1",
    ],
    [
      "return {bit.band(12, 10), bit.bnot(0), bit.lshift(1, 31), bit.tobit(2^32 + 2.5), bit.tohex(255, -4)}",
      "*5 :8 :-1 :-2147483648 :2 $4 00FF",
    ],
    ["return {bit.bor('0', '5'), bit.bnot('0x0'), bit.lshift(1, ' 0.0 ')}", "*3 :5 :-1 :1"],
  ])("%s", (text, reply) => {
    expect(replyOf(text)).toBe(reply);
  });

  it.each([
    ["return redis.call('nope')", `-ERR Unknown Redis command called from script ${AT}`],
    ["return redis.call('get')", `-ERR Wrong number of args calling Redis command from script ${AT}`],
    ["return redis.call('multi')", `-ERR This Redis command is not allowed from script ${AT}`],
    ["return redis.call({})", `-ERR Lua redis lib command arguments must be strings or integers ${AT}`],
    ["return redis.call()", `-ERR Please specify at least one argument for this redis lib call ${AT}`],
    [
      "redis.call('set', KEYS[1], 'x') redis.call('incr', KEYS[1])",
      `-ERR value is not an integer or out of range ${AT}`,
    ],
    ["error(_G)", `-ERR unknown error ${AT}`],
    ["('a'):rep(3e5):match(('a?'):rep(3e5))", /nothing was changed: Maximum call stack size/],
    ["error('mine')", `-ERR user_script:1: mine ${AT}`],
    ["error({err = 'MINE it is'})", `-MINE it is ${AT}`],
    ["return {err = 'MINE it is'}", "-MINE it is"],
    ["return redis.error_reply('-MINE it is')", "-MINE it is"],
    ["return redis.error_reply('oops')", "-ERR oops"],
    ["x = 1", `-ERR user_script:1: Attempt to modify a readonly table ${AT}`],
    ["tostring = nil", `-ERR user_script:1: Attempt to modify a readonly table ${AT}`],
    ["return x", `-ERR user_script:1: Script attempted to access nonexistent global variable 'x' ${AT}`],
    ["return (", "-ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'"],
    [
      "return cjson.decode('[1')",
      `-ERR user_script:1: Expected comma or array end but found T_END at character 3 ${AT}`,
    ],
    [
      "return cjson.encode({[1] = 1, [99] = 1})",
      `-ERR user_script:1: Cannot serialise table: excessively sparse array ${AT}`,
    ],
    ["local t = {} t.t = t return cjson.encode(t)", /excessive nesting \(1001\)/],
    ["return bit.band('x')", `-ERR user_script:1: bad argument #1 to 'band' (number expected, got string) ${AT}`],
    [
      "#!lua\nreturn redis.call('nope')",
      `-ERR Unknown Redis command called from script script: ${SHA}, on @user_script:2.`,
    ],
    [
      "#!lua flags=no-writes\nreturn redis.pcall('incr', KEYS[1])",
      "-ERR Write commands are not allowed from read-only scripts.",
    ],
    ["#!lua flags=x\nreturn 1", "-ERR Unexpected flag in script shebang: x"],
    ["#!perl\nreturn 1", "-ERR Unexpected engine in script shebang: #!perl"],
    ["local t = {} t[1] = t return t", "-ERR reached lua stack limit"],
    ["local t = {} for i = 1, 100 do t = {t} end return t", /stack limit \(a reply has at most 100 nested tables\)/],
  ])("%s, as an error", (text, reply) => {
    if (typeof reply === "string") expect(replyOf(text)).toBe(reply);
    else expect(replyOf(text)).toMatch(reply);
  });

  it.each(["io", "require", "package", "dofile", "loadfile", "debug", "print", "getfenv", "setfenv", "newproxy"])(
    "has no %s",
    (name) => {
      expect(replyOf(`return ${name}`)).toContain("nonexistent global variable");
    },
  );

  it("runs no compiled code, which Lua does not check", () => {
    expect(replyOf("\x1bLuaQ")).toContain("compiled code is not accepted");
    expect(replyOf("return loadstring(string.dump(function() end))")).toBe("$-1");
    expect(
      replyOf(
        "local code = string.dump(function() end) return load(function() local c = code code = nil return c end)",
      ),
    ).toBe("$-1");
  });

  it("replies in RESP3 if the client uses it", () => {
    expect(replyOf("return {true, false, nil}", { resp3: true })).toBe("*2 :1 _");
    expect(replyOf("redis.setresp(3) return {true, false}", { resp3: true })).toBe("*2 #t #f");
    expect(replyOf("redis.setresp(3) return {true, false}")).toBe("*2 :1 :0");
    expect(replyOf("return {map = {a = 1}}", { resp3: true })).toBe("%1 $1 a :1");
    expect(replyOf("return {double = 1.5}", { resp3: true })).toBe(",1.5");
    expect(replyOf("return {big_number = '123'}", { resp3: true })).toBe("(123");
    expect(replyOf("return {verbatim_string = {format = 'md', string = 'x'}}", { resp3: true })).toBe("=5 md :x");
  });

  it.each(
    ["_G", "string", "table", "math", "coroutine", "redis", "cjson", "cmsgpack", "struct", "bit"].concat([
      "getmetatable('')",
      "getmetatable('').__index",
      "getmetatable(_G)",
      "select(2, pairs(math))",
      "rawget(_G, '_G')",
    ]),
  )("can read %s, but not change it", (table) => {
    for (const change of [
      "t.x = 1",
      "t[next(t)] = nil",
      "rawset(t, 'x', 1)",
      "setmetatable(t, {})",
      "table.insert(t, 1)",
    ]) {
      expect(replyOf(`local t = ${table} ${change}`), change).toContain("Attempt to modify a readonly table");
    }
    expect(replyOf(`for name, value in pairs(${table}) do return rawget(${table}, name) == value end`)).toBe(":1");
  });

  it("inherits neither arguments nor settings from an earlier script", () => {
    expect(
      replyOf("KEYS.x = 1 cjson.encode_number_precision(2) collectgarbage('setpause', 900) return cjson.encode(1.25)"),
    ).toBe("$3 1.2");
    expect(replyOf("return {cjson.encode(1.25), collectgarbage('setpause', 200), KEYS.x}")).toBe("*2 $4 1.25 :200");
  });

  it("runs in the sandbox of the last one, also if Lua begins with more than half of its memory", () => {
    expect(new Sandbox(MAX_MEMORY_BYTES, {}).isReusable).toBe(true);
  });

  it("has the whole memory, whatever earlier scripts have left", () => {
    for (let i = 0; i < 8; i++) {
      expect(replyOf(`local s = ('x'):rep(2^20) for i = 1, 20 do ARGV[i] = s .. i .. ${i} end return 1`)).toBe(":1");
    }
    for (let i = 0; i < 100; i++) {
      expect(replyOf(`return #'${String(i).padEnd(400_000)}'`, { sha: String(i) })).toBe(":400000");
    }
  });

  it("can make a long string after a script that has cut the memory into pieces", () => {
    const texts = ["local t = {} for i = 1, 30 do t[i] = ('x'):rep(1e6) .. i end", "return #('x'):rep(15e6)"];
    const large = new ScriptRuns({ ...SETTINGS, maxMemoryBytes: 2 * MAX_MEMORY_BYTES });
    const replies = texts.flatMap((text) => run([callOf(text)], large).replies);
    expect(replies).toEqual(["$-1\r\n", ":15000000\r\n"]);
  });

  it("gets new random numbers, unless it sets a seed", () => {
    const draw = "return math.random(1e9)";
    const drawn = Array.from({ length: 20 }, () => {
      expect(replyOf(`math.randomseed(7) ${draw}`)).toBe(":266444197");
      return replyOf(draw);
    });
    expect(new Set(drawn).size).toBeGreaterThan(18);
  });

  it("takes keys that are not loaded for absent, and reports all of them (C8)", () => {
    const result = run([callOf("return {redis.call('exists', 'a'), redis.call('exists', 'b')}")]);
    expect(result).toMatchObject({ replies: ["*2\r\n:0\r\n:0\r\n"], missedKeys: ["ua", "ub"], isVoid: false });
  });

  it("cannot catch its end at a key that is not loaded", () => {
    for (const text of [
      "pcall(redis.call, 'get', 'other') return 1",
      "repeat until pcall(redis.call, 'get', 'other')",
    ]) {
      expect(run([callOf(text)], machine, true)).toMatchObject({ missedKeys: ["uother"], isVoid: true });
    }
  });

  it.each([
    "return string.rep('x', 2^30)",
    "local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 2^20) .. i end",
    "local s = 'x' while true do s = s .. s end",
  ])("that needs too much memory ends with an error, and the next one runs: %s", (text) => {
    expect(replyOf(text)).toMatch(/not enough memory|needs more than 32 MiB/);
    expect(replyOf("return 1")).toBe(":1");
  });

  it.each([
    "local function f() return 1 + f() end return f()",
    "local function f() return (string.gsub('a', 'a', function() return f() end)) end return f()",
    "local t = setmetatable({}, {}) getmetatable(t).__index = function(_, k) return t[k .. 'x'] end return t.a",
  ])("that recurses without end ends with an error, and the next one runs: %s", (text) => {
    expect(replyOf(text)).toMatch(/^-ERR .*overflow/);
    expect(replyOf("return 1")).toBe(":1");
  });
});

describe("the libraries", () => {
  /** The text that an expression gives for the argument `arg`. */
  function textOf(expression: string, arg: Uint8Array | string = ""): Buffer {
    const [reply] = run([
      callOf(`return tostring((${expression}))`, { args: [Buffer.from(arg).toString("latin1")] }),
    ]).replies;
    if (reply?.startsWith("$") !== true) throw new Error(JSON.stringify(reply));
    return Buffer.from(reply.slice(reply.indexOf("\n") + 1, -2), "latin1");
  }

  it.each([
    [
      "string.format('%d %016i %#x %u', 1798400000123, -2^40, 2^40, -1)",
      "1798400000123 -001099511627776 0x10000000000 18446744073709551615",
    ],
    ["tonumber('ffffffffff', 16)", "1099511627775"],
    ["tonumber('0x')", "nil"],
    ["string.format('%c%c%c%c', 2^31 - 1, 2^31, 2^40 + 65, 1/0)", "\xff"],
    ["100000000000005", "1e+14"],
    ["('hello'):sub(1, 2^31)", "hello"],
    ["('hello'):find('l', 2^40)", "nil"],
    ["select(2, math.frexp(1/0))", "0"],
    ["select(2, pcall(unpack, {}, -2^31, 2^31 - 1))", "too many results to unpack"],
    ["bit.tobit(2^53 + 2)", "1"],
    ["redis.call('echo', 19.99)", "19.99"],
    ["redis.call('echo', 84.246575)", "84.24657500000001"],
    ["redis.call('echo', 1e17)", "100000000000000000"],
    ["redis.call('echo', 1e23)", "99999999999999990000000"],
    ["redis.call('echo', 12345.1234567)", "1.23451234567e+4"],
    ["cjson.encode({[2^40] = 1})", '{"1099511627776":1}'],
    [`next(cjson.decode('{"€": 1}'))`, "\xe2\x82\xac"],
    [`table.concat(cjson.decode('[0x10, Infinity, "\t"]'), ' ')`, "16 inf \t"],
    ["cmsgpack.pack({a = {1, -200, 0.5, 2^32}})", "\x81\xa1a\x94\x01\xd1\xff\x38\xca\x3f\0\0\0\xcf\0\0\0\x01\0\0\0\0"],
    ["struct.pack('>!4bi<hs', 1, -2, 3, 'x')", "\x01\0\0\0\xff\xff\xff\xfe\x03\0x\0"],
    ["redis.REDIS_VERSION_NUM", "459264"],
    ["redis.acl_check_cmd('SET', 'k', 1) and not redis.acl_check_cmd('config', 'set')", "true"],
  ])("%s", (expression, text) => {
    expect(textOf(expression).toString("latin1")).toBe(text);
  });

  it("keep any bytes", async () => {
    const ways = [
      "next(cjson.decode(cjson.encode({[ARGV[1]] = 1})))",
      "cmsgpack.unpack(cmsgpack.pack({ARGV[1]}))[1]",
      "struct.unpack('Hc0', struct.pack('Hc0', #ARGV[1], ARGV[1]))",
    ];
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300, size: "max" }), (bytes) =>
        ways.every((way) => textOf(way, bytes).equals(bytes)),
      ),
    );
  });

  it("keep any number", async () => {
    const way =
      "redis.call('echo', cmsgpack.unpack(cmsgpack.pack((struct.unpack('d', struct.pack('d', cjson.decode(ARGV[1])))))))";
    const numbers = fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), fc.maxSafeInteger());
    await fc.assert(
      fc.property(numbers, (value) => Number(textOf(way, String(value)).toString()) === value),
      { numRuns: 1000 },
    );
  });

  it("read and write the JSON of JavaScript", async () => {
    // Lua has no empty array, and writes 14 digits.
    const exact = (_: string, value: unknown): unknown =>
      typeof value === "number" ? value | 0 : Array.isArray(value) && value.length === 0 ? {} : value;
    await fc.assert(
      fc.property(fc.jsonValue({ stringUnit: "binary" }), (value) => {
        const text = JSON.stringify(value, exact, 1);
        expect(JSON.parse(textOf("cjson.encode(cjson.decode(ARGV[1]))", text).toString())).toEqual(JSON.parse(text));
      }),
    );
  });

  it("answer any input with a value, or with an error that the script can catch", async () => {
    const ways = ["cjson.decode", "cmsgpack.unpack", "struct.size", "struct.unpack, 'bc0sd'", "struct.unpack, ARGV[1]"];
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array(),
          fc.string(),
          fc.json().map((text) => text.slice(0, -2)),
        ),
        (input) => {
          for (const way of ways) expect(textOf(`pcall(${way}, ARGV[1])`, input).toString()).toMatch(/^(true|false)$/);
        },
      ),
    );
  });
});

describe("what a script can reach is bounded:", () => {
  it("keys have the length that they have outside", () => {
    expect(replyOf("return redis.call('get', string.rep('k', 70000))")).toMatch(/^-ERR key is too long/);
  });

  it.each([
    "local s = string.rep('x', 1e6) local t = {} for i = 1, 1000 do t[i] = s end return t",
    "redis.call('set', KEYS[1], string.rep('x', 1e6)) local k = {} for i = 1, 1000 do k[i] = KEYS[1] end return #redis.call('mget', unpack(k))",
  ])("replies: %s", (text) => {
    expect(replyOf(text)).toMatch(/too large \(limits.maxOutput is 67108864 bytes\)/);
    expect(replyOf("return 1")).toBe(":1");
  });

  it.each([
    "cjson.decode('[' .. string.rep('{},', 1.4e6) .. '1]')",
    "local t = {('x'):rep(1e6)} for i = 1, 15 do t = {t, t} end cjson.encode(t)",
    "local t = {('x'):rep(1e6)} for i = 1, 15 do t = {t, t} end cmsgpack.pack(t)",
  ])("the libraries: %s", (text) => {
    const { replies, next } = run([callOf(`redis.call('set', KEYS[1], 1) ${text}`)]);
    expect(replies).toMatchObject([expect.stringMatching(/needs more than 32 MiB/)]);
    expect(next).toBeNull();
  });

  it("the log, which is for users who may write", () => {
    const text = "redis.log(redis.LOG_WARNING, 'hello')";
    expect(run([callOf(text)]).lines).toEqual([{ level: 3, text: "hello" }]);
    expect(run([callOf(text, { writeRefusal: "ERR no" })]).lines).toEqual([]);
  });
});

describe("a run of several scripts", () => {
  const incr = "return redis.call('incr', KEYS[1])";
  const get = "return redis.call('get', KEYS[1])";

  it("is one change: each sees the effect of those before it", () => {
    const { replies, changes, next } = run([get, incr, incr, get].map((text) => callOf(text)));
    expect(replies).toEqual(["$-1\r\n", ":1\r\n", ":2\r\n", "$1\r\n2\r\n"]);
    expect(changes).toEqual([false, true, true, false]);
    expect(next).toMatchObject({ kind: "string", value: new Uint8Array([0x32]) });
  });

  it("changes nothing when no script does", () => {
    expect(run([callOf(get), callOf("return 1")])).toMatchObject({ changes: [false, false], next: null });
  });

  it("changes nothing if a script is stopped after a change, and names that script", () => {
    const stopped = "redis.call('set', KEYS[1], 7) local t = {} t[1] = t return t";
    expect(run([callOf(incr), callOf(stopped), callOf(incr)])).toMatchObject({ spoilers: [1], next: null });
  });

  it("keeps what a script changed before an error, as Redis does", () => {
    const { next } = run([callOf("redis.call('set', KEYS[1], 'kept') error('x')")]);
    expect(Buffer.from(next?.value ?? []).toString()).toBe("kept");
  });

  it("refuses commands that write where they are not allowed", () => {
    expect(replyOf(incr, { writeRefusal: "ERR no writes" })).toBe(`-ERR no writes ${AT}`);
    expect(replyOf(get, { writeRefusal: "ERR no writes" })).toBe("$-1");
  });
});

describe("a script on the event loop (C44)", () => {
  const LIMITER =
    "local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], 99) return math.max(n, ARGV[1])";
  const isShort = (text: string, on = onLoop) => runOnLoop(batchOf([callOf(text)]), on) !== null;
  const LONG = "local s = 'aaaaaaaa' for i = 1, 10 do s = s .. s end";
  const SHARED = "local t = {} for i = 1, 60 do t = {t, t} end";

  it.each([
    "while true do end",
    "while true do pcall(function() while true do end end) end",
    "return pcall(string.rep, 'x', 1e9)",
    "xpcall(function() while true do end end, function() while true do end end)",
    "coroutine.wrap(function() while true do end end)()",
    "local function f() return f() end f()",
    "local s = 'x' for i = 1, 18 do s = s .. s end",
    `${LONG} return pcall(function() return #(${"s .. ".repeat(150)} s) end)`,
    `${LONG} return s:find('.-.-.-.-b')`,
    `${LONG} return s:gsub('.-.-.-.-b', '')`,
    `${LONG} for word in string.gfind(s, '.-.-.-.-b') do end`,
    `${LONG} return loadstring(s)`,
    "table.sort({3, 2, 1})",
    "table.insert({}, -1e9, 1)",
    `${SHARED} return cjson.encode(t)`,
    `${SHARED} return cjson.new().encode(t)`,
    `${SHARED} return cmsgpack.pack(t)`,
    `${SHARED} return t`,
    "return #{unpack({}, 1, 7000)}",
    "return collectgarbage('count')",
    "redis.call('SADD', 'k', 1) return pcall(redis.call, 'SRANDMEMBER', 'k', -1e6)",
    "return redis.pcall('SETRANGE', 'k', 5e8, 'x')",
  ])("leaves to the thread, and harms no later script: %s", (text) => {
    expect([isShort(text), isShort(LIMITER)]).toEqual([false, true]);
  });

  it("takes a whole round, although its replies together exceed the limit for one", () => {
    const batch = batchOf(new Array<ScriptCall>(40).fill(callOf(`return '${"x".repeat(500)}'`)));
    const round = { programs: batch.programs.flatMap(({ programs }) => programs), resp3: false, note: undefined };
    expect(onLoop.run({ ...batch, programs: [round] }, 0, undefined)?.calls[0]?.value).toHaveLength(40);
  });

  it("does not run out of memory with many scripts", () => {
    for (let count = 0; count < 1000; count++) expect(isShort(`return #'${String(count).repeat(500)}'`)).toBe(true);
  });

  it("ends when its time is over, and then leaves the loop alone for a while", () => {
    let [nowUs, stepUs] = [0, 1000];
    const slow = new ShortRuns(SETTINGS, { tick: () => 1, microseconds: () => (nowUs += stepUs) }, SHORT_LIMITS);
    expect(isShort(LIMITER, slow)).toBe(false);
    stepUs = 0;
    expect(isShort(LIMITER, slow)).toBe(false);
    nowUs += 1e6;
    expect(isShort(LIMITER, slow)).toBe(true);
  });

  it("stays on the loop after a stall, as long as earlier runs have saved that time", () => {
    let [nowUs, stepUs] = [0, 100];
    const busy = new ShortRuns(SETTINGS, { tick: () => 1, microseconds: () => (nowUs += stepUs) }, SHORT_LIMITS);
    for (let count = 0; count < 200; count++) expect(isShort(LIMITER, busy)).toBe(true);
    const afterStalls = Array.from({ length: 12 }, () => {
      stepUs = 1000;
      expect(isShort(LIMITER, busy)).toBe(false);
      stepUs = 0;
      return isShort(LIMITER, busy);
    });
    expect([afterStalls[0], afterStalls.at(-1)]).toEqual([true, false]);
  });

  it("is tried again after it was long with other arguments", () => {
    const counts = (to: string) =>
      onLoop.run(batchOf([callOf("for i = 1, ARGV[1] do end", { args: [to] })]), 0, undefined) !== null;
    expect(["1", "1e9", "1", "1", "1"].map(counts)).toEqual([true, false, false, false, true]);
  });
});
