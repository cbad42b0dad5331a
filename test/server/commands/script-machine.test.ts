// Goal: scripts convert values as in Redis, cannot affect each other, and have limited memory. Method: scripts on one
// value, in this thread. The expected replies are those of redis-server 7.
import { describe, expect, it } from "vitest";
import { userKey } from "../../../src/base/key.js";
import type { LiveValue } from "../../../src/paxos/operation.js";
import { limitsFrom } from "../../../src/server/limits.js";
import type { RunResult, ScriptCall } from "../../../src/server/scripts/protocol.js";
import { ScriptMachine } from "../../../src/server/scripts/script-machine.js";
import { NOT_READ_ONLY, READ_ONLY } from "../../../src/server/scripts/shebang.js";
import { testConfig } from "../harness.js";

const MAX_MEMORY_BYTES = 32 * 2 ** 20;
const SHA = "a-sha";
const NOW_MS = 1_700_000_000_123;
const ABSENT: LiveValue = { exists: false, value: new Uint8Array(0), version: 0, expiryMs: 0 };

const machine = new ScriptMachine({
  limits: limitsFrom(testConfig()),
  commands: ["get", "multi", "config"],
  redisVersion: "7.2.0",
  maxMemoryBytes: MAX_MEMORY_BYTES,
});

function callOf(text: string, change: Partial<ScriptCall> = {}): ScriptCall {
  const args = ["7", "\xff\0"].map((arg) => Buffer.from(arg, "latin1"));
  const call = { database: 0, text: Buffer.from(text), sha: SHA, keys: [Buffer.from("k")], args };
  return { ...call, writeRefusal: null, resp3: false, isLoad: false, ...change };
}

function run(calls: readonly ScriptCall[]): RunResult {
  return machine.run({ key: userKey("k"), live: ABSENT, now: { wallMs: NOW_MS, refusal: null }, calls });
}

/** The reply as it is sent, one character per byte; an error begins with a minus sign. */
function replyOf(text: string, change: Partial<ScriptCall> = {}): string {
  const [reply] = run([callOf(text, change)]).replies;
  if (reply?.kind === "reply") return Buffer.from(reply.bytes).toString("latin1").replaceAll("\r\n", " ").trimEnd();
  return reply?.kind === "error" ? `-${reply.text}` : "another key";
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
    ["return {double = 0.1}", "$19 0.10000000000000001"],
    ["return ARGV[2]", "$2 \xff\0"],
    ["return function() end", "$-1"],
    ["return redis.call('get', KEYS[1]) == false", ":1"],
    ["redis.setresp(3) return redis.call('get', KEYS[1]) == nil", ":1"],
    ["redis.call('set', KEYS[1], 1/3) return redis.call('get', KEYS[1])", "$19 0.33333333333333331"],
    ["redis.call('set', KEYS[1], 1e22) return redis.call('get', KEYS[1])", "$5 1e+22"],
    ["redis.call('set', KEYS[1], 1e-7) return redis.call('get', KEYS[1])", "$22 9.9999999999999995e-08"],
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
    ["error('mine')", `-ERR user_script:1: mine ${AT}`],
    ["error({err = 'MINE it is'})", `-MINE it is ${AT}`],
    ["return {err = 'MINE it is'}", "-MINE it is"],
    ["return redis.error_reply('-MINE it is')", "-MINE it is"],
    ["return redis.error_reply('oops')", "-ERR oops"],
    ["x = 1", `-ERR user_script:1: Attempt to modify a readonly table ${AT}`],
    ["tostring = nil", `-ERR user_script:1: Attempt to modify a readonly table ${AT}`],
    ["return x", `-ERR user_script:1: Script attempted to access nonexistent global variable 'x' ${AT}`],
    ["return (", "-ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'"],
    ["return cjson.decode('[1')", /^-ERR user_script:1: invalid JSON: .* on @user_script:1\.$/],
    [
      "return cjson.encode({[1] = 1, [99] = 1})",
      `-ERR user_script:1: Cannot serialise table: excessively sparse array ${AT}`,
    ],
    ["local t = {} t.t = t return cjson.encode(t)", /excessive depth/],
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
  ])("%s, as an error", (text, reply) => {
    if (typeof reply === "string") expect(replyOf(text)).toBe(reply);
    else expect(replyOf(text)).toMatch(reply);
  });

  it.each(["io", "os", "require", "package", "dofile", "loadfile", "debug", "print", "getfenv", "setfenv", "newproxy"])(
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
  });

  it("sees no variables of an earlier script", () => {
    expect(replyOf("string.left = 1 rawset(_G, 'left', 1) getmetatable('').left = 1 math.floor = nil return 1")).toBe(
      ":1",
    );
    expect(
      replyOf("return {tostring(string.left), tostring(rawget(_G, 'left')), tostring(getmetatable('').left)}"),
    ).toBe("*3 $3 nil $3 nil $3 nil");
    expect(replyOf("return math.floor(1.5)")).toBe(":1");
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

describe("what a script can reach is bounded:", () => {
  it("keys have the length that they have outside", () => {
    expect(replyOf("return redis.call('get', string.rep('k', 70000))")).toMatch(/^-ERR key is too long/);
  });

  it.each([
    "local s = string.rep('x', 1e6) local t = {} for i = 1, 1000 do t[i] = s end return t",
    "redis.call('set', KEYS[1], string.rep('x', 1e6)) local k = {} for i = 1, 1000 do k[i] = KEYS[1] end return #redis.call('mget', unpack(k))",
  ])("replies: %s", (text) => {
    expect(replyOf(text)).toMatch(/too large/);
    expect(replyOf("return 1")).toBe(":1");
  });

  it("JSON", () => {
    expect(replyOf("return cjson.decode('[' .. string.rep('{},', 1.4e6) .. '1]')")).toMatch(/more than 4194304 bytes/);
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

  it("is one change: each sees the effect of those before it, and the version rises by one", () => {
    const { replies, changes, next } = run([get, incr, incr, get].map((text) => callOf(text)));
    const shown = replies.map((reply) => (reply.kind === "reply" ? Buffer.from(reply.bytes).toString() : reply.kind));
    expect(shown).toEqual(["$-1\r\n", ":1\r\n", ":2\r\n", "$1\r\n2\r\n"]);
    expect(changes).toEqual([false, true, true, false]);
    expect(next).toMatchObject({ exists: true, value: new Uint8Array([0x32]), version: 1 });
  });

  it("changes nothing when no script does", () => {
    expect(run([callOf(get), callOf("return 1")])).toMatchObject({ changes: [false, false], next: null });
  });

  it("drops the changes of a script that uses a second key, and keeps those of the others", () => {
    const second = "redis.call('set', KEYS[1], 'lost') return redis.call('get', 'other')";
    const { replies, next } = run([callOf(incr), callOf(second), callOf(incr)]);
    expect(replies[1]).toMatchObject({ kind: "error", text: expect.stringMatching(/^CROSSKEY /) as string });
    expect(Buffer.from(next?.value ?? []).toString()).toBe("2");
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
