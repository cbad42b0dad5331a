// Generates small random scripts. They call commands on keys, or return values of Lua. Equal replies show that both
// servers convert values, errors and numbers alike.
import { isVarying } from "./rules.mjs";

const text = (value) => Buffer.from(String(value), "latin1");

/** Commands that scripts do not call: their reply depends on the time, or they concern no keys. */
const NOT_SCRIPTED = new Set([
  ..."TTL PTTL EXPIRETIME PEXPIRETIME TIME SELECT CLIENT AUTH HELLO".split(" "),
  ..."COMMAND CONFIG PUBLISH SLOWLOG LATENCY SHUTDOWN READONLY READWRITE ASKING CLUSTER RESET".split(" "),
]);

const VALUES = [
  ..."1 1.5 -1.5 2^53 2^62 2^63 -2^63 1e300 1/0 -1/0 0/0 true false nil {} {1,2,3} {1,nil,3} {{},{{}}}".split(" "),
  ..."{'a',1.9,true} KEYS ARGV KEYS[2] #ARGV ARGV[1] ARGV[99] {ok='fine'} {err='MINE'} {1,{err='MINE'}}".split(" "),
  ..."{ok=1} {double=0.5} _VERSION redis.sha1hex(ARGV[1]) redis.status_reply('x') redis.error_reply('x')".split(" "),
  ..."redis.error_reply('-X') redis.error_reply() type(redis.call) tostring(1e15) tostring(2^53) 10/3 7%3".split(" "),
  ..."-7%3 ('x'):rep(3) #'\\0\\1' tonumber('0x10') tonumber('z',36)".split(" "),
  ..."string.format('%5.2f|%d|%q|%s',1/3,3,'a\\n','b') table.concat({1,2,'x'},',') string.byte('a')".split(" "),
  ..."math.floor(-1.5) select('#',nil,nil) unpack({1,2}) {unpack({1,2})} tostring(nil) math.max(1,2)".split(" "),
  ..."('abc'):find('b',1,true) ('a1b2'):gsub('%d','')".split(" "),
];

/** Scripts that fail, or almost fail. */
const WRONG = [
  "return (",
  "",
  "return",
  "x = 1",
  "return x",
  "return KEYS.x.y",
  "error('mine')",
  "error('mine', 0)",
  "error({err = 'MINE own'})",
  "return 1 +",
  "tostring = 1",
  "return redis.call()",
  "return redis.call({})",
  "return redis.call('nope')",
  "return redis.call('get')",
  "return redis.call('multi')",
  "return redis.pcall('subscribe', 'x')",
  "return redis.setresp(4)",
  "return os.execute",
  "\n\nreturn redis.call('nope')",
  "local function f()\n  return (redis.call('nope'))\nend\nreturn f()",
  "local ok, reason = pcall(redis.call, 'nope') return {tostring(ok), reason}",
  "local ok, reason = pcall(error, 'x') return {tostring(ok), reason}",
  "return loadstring('return 1 + 1')()",
  "return loadstring('return (')",
  "return tostring(getmetatable('').__index == string)",
  "#!lua\nreturn 1",
  "#!lua flags=no-writes\nreturn redis.call('set', KEYS[1], 1)",
  "#!lua flags=nope\nreturn 1",
  "#!perl\nreturn 1",
];

/** An argument as Lua code: sometimes a literal number, otherwise an argument of the script, which is added to `words`. */
function word(random, arg, words) {
  const written = arg.toString("latin1");
  const isLiteral = /^-?[1-9]\d{0,18}(\.\d+)?$/.test(written) && random.chance(0.3);
  // Redis 7.0 writes other numbers differently from 7.2. lua-library.mjs compares those.
  if (isLiteral && /^-?\d{1,15}(\.5)?$/.test(written)) return written;
  words.push(arg);
  return `ARGV[${words.length}]`;
}

/** Lua allows about 250 arguments in the text of a call. */
const MAX_ARGUMENTS = 100;

export function isScripted(args) {
  const name = args[0].toString("latin1").toUpperCase();
  return !NOT_SCRIPTED.has(name) && !isVarying(name) && args.length <= MAX_ARGUMENTS;
}

/** An EVAL that calls the commands and returns their replies. Some of its keys are not declared. */
export function scriptOf(random, commands) {
  const [keys, words] = [[], []];
  const key = (arg) => (random.chance(0.8) ? `KEYS[${keys.push(arg)}]` : `ARGV[${words.push(arg)}]`);
  const lines = ["local r = {}"];
  for (const args of commands) {
    const shown = args.map((arg) => (Buffer.isBuffer(arg) ? word(random, arg, words) : key(arg)));
    const call = `redis.${random.chance(0.7) ? "pcall" : "call"}(${shown.join(", ")})`;
    lines.push(
      random.chance(0.1) ? `redis.setresp(${2 + random.below(2)}) r[#r + 1] = ${call}` : `r[#r + 1] = ${call}`,
    );
  }
  lines.push(random.chance(0.8) ? "return r" : "return r[#r]");
  const script = lines.join(random.chance(0.5) ? "\n" : " ");
  // For Redis, PFCOUNT is a write (rule "sketch-bytes").
  const isReadOnly = random.chance(0.1) && !commands.some(([name]) => /^pfcount$/i.test(name.toString()));
  return [text(isReadOnly ? "EVAL_RO" : "EVAL"), text(script), text(keys.length), ...keys, ...words];
}

/** Adds scripts to the episode. A GET after each one compares the resulting value. */
export function scripting(e, length, makeCommand) {
  const { random } = e;
  while (e.items.length < length) {
    const key = e.key();
    const kind = random.below(10);
    if (kind < 6) e.add(...scriptOf(random, Array.from({ length: 1 + kind }, makeCommand).filter(isScripted)));
    else {
      const script = kind < 9 ? `return ${random.pick(VALUES)}` : random.pick(WRONG);
      const name = random.chance(0.1) ? "EVAL_RO" : "EVAL";
      const count = random.chance(0.06) ? random.pick(["-1", "x", "99", ""]) : "1";
      if (random.chance(0.2)) e.add(text("SCRIPT"), text("LOAD"), text(script));
      e.add(e.word(name), text(script), text(count), key, e.value(), e.value());
    }
    e.add(text("GET"), key);
  }
  e.add(text("EVALSHA"), text("f".repeat(40)), text("0"));
  e.add(text("SCRIPT"), text("EXISTS"), text("f".repeat(40)), text("x"));
}
