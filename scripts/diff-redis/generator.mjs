// Generates episodes of random commands on a few keys, with arguments that servers often handle wrongly. An item is a
// command, a pause, or a complete SCAN. `other` sends it on a second connection.
//
// Items with `isCleanup` only bring both servers into the same state, and are not compared. Keys are objects, so that
// an episode can be repeated with new names.
import { Random } from "./random.mjs";
import { rawRequest } from "./raw-requests.mjs";
import { flushing, publishing } from "./shared-episodes.mjs";
import { isScripted, scriptOf, scripting } from "./scripts.mjs";
import { streamCommands } from "./streams.mjs";
import { FAMILIES } from "./structures.mjs";
import { longJobs } from "./long-jobs.mjs";

const INTEGERS = [
  ..."0 1 -1 2 7 10 -10 100 65536 2147483647 -2147483648 4294967296 9007199254740993".split(" "),
  ..."9223372036854775806 9223372036854775807 -9223372036854775807 -9223372036854775808".split(" "),
  ..."9223372036854775808 -9223372036854775809 18446744073709551616 99999999999999999999 1".split(" "),
];
const NO_INTEGERS = ["", "abc", "+1", " 1", "1 ", "01", "-0", "1.5", "1e3", "0x10", "-", "--1", "1\0", "\n"];
const FLOATS = [
  ..."0 1 0.1 1.5 -2.25 3.0e3 1e-5 -1e-17 1e-18 5e-18 1e17 1e18 123456789012345678901234567890".split(" "),
  ..."0.30000000000000004 9007199254740993 18446744073709551615 18446744073709551616.5 .5 1. +5 -0 1e0".split(" "),
  ..."1e400 1e4932 -1e4932 1e5000 1e-5000 1e-4950 0x10 0x1.8p1 0xfp-2 1e+2 3.14159265358979323846".split(" "),
];
const NO_FLOATS = ["", " 1", "1 ", ..."abc 1e . 1.2.3 inf -inf infinity nan 0x 1,5 --1 1_0".split(" ")];
const PAST = ["-1", "0", "-100", "-9223372036854775"];
const BAD_TIMES = [
  ..."9223372036854775807 -9223372036854775808 9223372036854775808 abc 1.5 -9223372036854776".split(" "),
  "",
];
const PATTERNS = ["", ..."* k? k[0-3] k[^1] *1 k* [a-z]* k\\1 nothing ** k[ k[a ?* k[3-0] *\\ k[\\1-3]".split(" ")];
/** Deadlines in the future are later than this, so that none passes during a run. */
const FAR_SECONDS = 4_102_444_800;

const text = (value) => Buffer.from(String(value), "latin1");

class Episode {
  constructor(random, resp) {
    this.random = random;
    this.resp = resp;
    this.items = [];
    this.isAlone = false;
    this.words = ARGUMENTS;
    this.commands = COMMANDS;
    /** About how many elements a structure has, and whether they are integers. */
    this.size = 0;
    this.isNumeric = false;
    this.keys = ["k0", "k1", "k2", "k3", "\0bin\r\n\xff", "k" + "x".repeat(200)].slice(0, 2 + random.below(5));
  }

  key() {
    return { key: this.random.chance(0.75) ? this.keys[0] : this.random.pick(this.keys) };
  }

  /** The name in random upper and lower case. */
  word(name) {
    if (this.random.chance(0.6)) return text(name);
    if (this.random.chance(0.5)) return text(name.toLowerCase());
    return text([...name].map((letter) => (this.random.chance(0.5) ? letter.toLowerCase() : letter)).join(""));
  }

  integer() {
    const { random } = this;
    if (random.chance(0.12)) return text(random.pick(NO_INTEGERS));
    return text(random.chance(0.5) ? random.pick(INTEGERS) : random.below(200) - 100);
  }

  float() {
    const { random } = this;
    if (random.chance(0.1)) return text(random.pick(NO_FLOATS));
    if (random.chance(0.5)) return text(random.pick(FLOATS));
    return text(((random.below(2_000_001) - 1_000_000) / random.pick([1, 10, 1000, 7])).toString());
  }

  value() {
    const { random } = this;
    const kind = random.below(10);
    if (kind < 3) return text(random.pick(INTEGERS));
    if (kind < 4) return text(random.pick(FLOATS));
    if (kind < 5) return text(random.pick([...NO_INTEGERS, ...NO_FLOATS]));
    if (kind < 6) return Buffer.from(Array.from({ length: random.below(40) }, () => random.below(256)));
    if (kind < 7) return Buffer.alloc(random.pick([0, 100, 5000, 16_000]), 97 + random.below(26));
    return text(`v${random.below(50)}`);
  }

  seconds() {
    return 1000 + this.random.below(1_000_000);
  }

  /** A time in the past, far in the future, or invalid. Relative times are never close to each other. */
  relative(unit) {
    const { random } = this;
    if (random.chance(0.12)) return text(random.pick(PAST));
    if (random.chance(0.08)) return text(random.pick(BAD_TIMES));
    return text(unit === 1000 ? this.seconds() * 1000 + random.below(1000) : this.seconds());
  }

  absolute(unit) {
    const { random } = this;
    if (random.chance(0.12)) return text(random.pick([...PAST, "1"]));
    // Redis accepts the largest number of milliseconds as a deadline. `different` covers this case.
    if (random.chance(0.08)) return text(random.pick(unit === 1 ? BAD_TIMES : BAD_TIMES.slice(1)));
    return text((FAR_SECONDS + random.below(4)) * unit + (unit === 1000 ? random.below(1000) : 0));
  }

  expand(words) {
    return expand(this, words);
  }

  add(...args) {
    this.items.push({ args });
  }

  clean() {
    for (const key of this.keys) this.items.push({ args: [text("DEL"), { key }], isCleanup: true });
  }
}

function timeOption(e) {
  const name = e.random.pick(["EX", "PX", "EXAT", "PXAT"]);
  const unit = name.startsWith("P") ? 1000 : 1;
  return [e.word(name), name.endsWith("AT") ? e.absolute(unit) : e.relative(unit)];
}

function setOptions(e) {
  const words = [];
  while (e.random.chance(0.45) && words.length < 6) {
    const kind = e.random.below(8);
    if (kind < 3) words.push(...timeOption(e));
    else
      words.push(e.word(["NX", "XX", "GET", "KEEPTTL", "BLA"][Math.min(4, kind - 3 + (e.random.chance(0.9) ? 0 : 1))]));
  }
  return words;
}

function expireOptions(e) {
  const words = [];
  while (e.random.chance(0.35) && words.length < 4)
    words.push(e.word(e.random.pick(["NX", "XX", "GT", "LT", "GT", "LT", "FOO"])));
  return words;
}

/** What the words of COMMANDS stand for. */
const ARGUMENTS = {
  key: (e) => [e.key()],
  keys: (e) => [e.key(), e.key()],
  pair: (e) => [e.key(), e.value()],
  value: (e) => [e.value()],
  integer: (e) => [e.integer()],
  float: (e) => [e.float()],
  seconds: (e) => [e.relative(1)],
  milliseconds: (e) => [e.relative(1000)],
  second: (e) => [e.absolute(1)],
  millisecond: (e) => [e.absolute(1000)],
  time: timeOption,
  setOptions,
  expireOptions,
  offset: (e) => [e.random.chance(0.6) ? text(e.random.below(300)) : text(e.random.pick(BAD_OFFSETS))],
  database: (e) => [text(e.random.pick(SELECTED))],
  described: (e) => [text(e.random.pick(DESCRIBED))],
  unknown: (e) => [text(e.random.pick(["NOPE", "", "nope\0", "G E T", "\xff\xfe"]))],
  resp: (e) => [text(e.resp)],
  greeting: (e) => expand(e, e.random.pick(GREETINGS)),
  setting: (e) => expand(e, e.random.pick(SETTINGS)),
  empty: () => [text("")],
  spaced: () => [text("a b")],
};
const BAD_OFFSETS = ["-1", "abc", "0", "9223372036854775807", "600000000", "-9223372036854775808"];
const GREETINGS = ["SETNAME x", "AUTH default x", "AUTH no x", "bla", "SETNAME", "SETNAME spaced"];
const SETTINGS = ["nope 1", "databases 2", "slowlog-max-len 128", "timeout abc", "timeout", "timeout 0 timeout 0"];

/**
 * [weight, words]. One of the words between bars is drawn, and half of those with a question mark are left out. Words in
 * upper case get any case, and the others that ARGUMENTS does not have are sent as they are.
 */
const COMMANDS = [
  [8, "GET key"],
  [10, "SET key value setOptions"],
  [2, "SETNX key value"],
  [2, "SETEX key seconds value"],
  [2, "PSETEX key milliseconds value"],
  [2, "GETSET key value"],
  [3, "GETDEL key"],
  [1, "GETEX key"],
  [4, "GETEX key time|time|PERSIST|bla"],
  [1, "GETEX key PERSIST time"],
  [3, "MGET key keys?"],
  [2, "MSET key value pair?"],
  [1, "MSETNX key value pair?"],
  [4, "DEL|UNLINK key keys?"],
  [2, "EXISTS key keys?"],
  [2, "STRLEN key"],
  [3, "APPEND key value"],
  [3, "GETRANGE|SUBSTR key integer integer"],
  [3, "SETRANGE key offset value"],
  [4, "INCR|DECR key"],
  [5, "INCRBY|DECRBY key integer"],
  [5, "INCRBYFLOAT key float"],
  [3, "EXPIRE key seconds expireOptions"],
  [3, "PEXPIRE key milliseconds expireOptions"],
  [3, "EXPIREAT key second expireOptions"],
  [3, "PEXPIREAT key millisecond expireOptions"],
  [5, "TTL|PTTL|EXPIRETIME|PEXPIRETIME key"],
  [2, "PERSIST key"],
  [2, "TYPE key"],
  [1, "PING value?"],
  [1, "ECHO value"],
  [1, "SELECT database"],
  [1, "TIME"],
  [1, "CLIENT SETNAME me|value"],
  [1, "CLIENT GETNAME|ID|INFO|NOPE|KILL|NO-EVICT"],
  [1, "CLIENT NO-EVICT on|OFF|maybe"],
  [1, "CLIENT LIST TYPE|ID|X integer"],
  [1, "CLIENT KILL ID|ADDR|TYPE|USER|SKIPME|BLA 0|127.0.0.1:1|abc"],
  [1, "AUTH value value?"],
  [1, "AUTH default value"],
  [1, "HELLO 1|4|abc|empty|-3"],
  [1, "HELLO resp greeting?"],
  [1, "COMMAND GETKEYS GET|MSET|SET|PING|NOPE|DEL|CLIENT a b c?"],
  [1, "COMMAND GETKEYSANDFLAGS GET|MSET|APPEND|DEL|GETEX a b"],
  [1, "COMMAND INFO described described? described?"],
  [1, "CONFIG SET setting"],
  [1, "SLOWLOG LEN|NOPE|RESET"],
  [1, "SLOWLOG GET 0|-2|abc"],
  [1, "LATENCY LATEST|RESET"],
  [1, "LATENCY HISTORY command"],
  [1, "SHUTDOWN ABORT|BLA"],
  [1, "READONLY|READWRITE|ASKING"],
  [1, "CLUSTER INFO"],
  [1, "unknown value? value? value?"],
  [2, "EXEC|DISCARD|UNWATCH|RESET"],
];

/** Commands for which COMMAND INFO must return the same bytes. */
const DESCRIBED = [
  ..."get setnx setex psetex getset getdel mget mset del unlink exists strlen append getrange".split(" "),
  ..."setrange incr decr incrby decrby incrbyfloat expire pexpire expireat pexpireat expiretime ttl pttl".split(" "),
  ..."persist type publish dbsize time ping echo select multi exec discard watch unwatch reset quit".split(" "),
  ..."hset hgetall lmove lmpop sunionstore zadd zunionstore bitop georadius lcs pfmerge".split(" "),
  ..."hello auth nope GET".split(" "),
];

function expand(e, words) {
  return words.split(" ").flatMap((word) => {
    if (word.endsWith("?") && e.random.chance(0.5)) return [];
    const drawn = e.random.pick(word.replace("?", "").split("|"));
    if (drawn in e.words) return e.words[drawn](e);
    return [drawn === drawn.toUpperCase() ? e.word(drawn) : text(drawn)];
  });
}

/** Draws from pairs of a weight and a choice. */
function weighted(random, choices) {
  let place = random.below(choices.reduce((sum, [weight]) => sum + weight, 0));
  return choices.find(([weight]) => (place -= weight) < 0)[1];
}

const randomCommand = (e) => expand(e, weighted(e.random, e.commands));

/** Database 15 belongs to `flushing`. */
const SELECTED = ["0", "0", "0", "1", "2", "10", "16", "-1", "9223372036854775807", ...NO_INTEGERS];

const named = (args) => args[0].toString("latin1").toUpperCase();

/**
 * With another number of arguments, these commands could stop a server, close idle connections, or request something
 * that one server lacks. Others could block permanently, or make a random change.
 */
const NOT_CHANGED = /^(SHUTDOWN|CLUSTER|CONFIG|B[LRZ].*|SPOP|.RAND.*|GEO(RADIUS|SEARCH).*)$/;

/** A random command, sometimes with too few or too many arguments. */
function command(e) {
  const args = randomCommand(e);
  if (NOT_CHANGED.test(named(args))) return args;
  if (e.random.chance(0.03) && args.length > 1) args.pop();
  // Redis 7.0 applies the options of HELLO before a wrong one, and 7.2 does not.
  else if (e.random.chance(0.02) && named(args) !== "HELLO") args.push(e.value());
  return args;
}

function ordinary(e, length) {
  while (e.items.length < length) e.add(...command(e));
}

/**
 * Commands that plogdb rejects between MULTI and EXEC, that end the transaction, or that change the connection. Redis 7.2
 * omits the reply of a failed AUTH there.
 */
const NOT_QUEUED = new Set([
  "SELECT",
  "MULTI",
  "EXEC",
  "DISCARD",
  "WATCH",
  "UNWATCH",
  "RESET",
  "SHUTDOWN",
  "HELLO",
  "AUTH",
]);

function queued(e) {
  for (;;) {
    const args = command(e);
    if (!NOT_QUEUED.has(named(args))) return args;
  }
}

/** WATCH, MULTI and EXEC, sometimes with a change from another connection. */
function transactions(e, length) {
  const { random } = e;
  while (e.items.length < length) {
    const key = e.key();
    const watched = random.chance(0.6);
    if (watched) e.add(e.word("WATCH"), key, ...(random.chance(0.2) ? [e.key()] : []));
    if (random.chance(0.3)) e.add(e.word("GET"), key);
    if (watched && random.chance(0.4))
      e.items.push({ other: true, args: [text(random.pick(["INCR", "DEL", "GET"])), key] });
    if (random.chance(0.1)) e.add(e.word("UNWATCH"));
    e.add(e.word("MULTI"));
    const count = random.below(6);
    for (let i = 0; i < count; i++) e.add(...queued(e));
    if (watched && random.chance(0.2)) e.items.push({ other: true, args: [text("SET"), key, e.value()] });
    if (random.chance(0.1)) e.add(e.word(random.pick(["MULTI", "WATCH"])), ...(random.chance(0.5) ? [key] : []));
    e.add(e.word(random.chance(0.85) ? "EXEC" : "DISCARD"));
    if (random.chance(0.5)) e.add(e.word("GET"), key);
  }
}

/** Deadlines that pass during the episode. */
function passing(e, length) {
  const { random } = e;
  while (e.items.length < length) {
    const key = e.key();
    e.add(text("SET"), key, e.value(), text("PX"), text(20 + random.below(30)));
    e.items.push({ waitMs: 120 });
    for (let i = random.below(4); i >= 0; i--) e.add(...command(e).map((arg) => (Buffer.isBuffer(arg) ? arg : key)));
    if (random.chance(0.3)) e.items.push({ scan: [] });
    e.add(text("DEL"), key);
  }
}

function scanning(e, length) {
  const { random } = e;
  while (e.items.length < length) {
    for (let i = 0; i < 10; i++) {
      const key = { key: `k${random.below(30)}` };
      if (random.chance(0.7)) e.add(text(random.pick(["SET", "SET", "SADD"])), key, text("v"));
      else e.add(text("DEL"), key);
    }
    const words = [];
    if (random.chance(0.5)) words.push(e.word("COUNT"), text(random.pick(["1", "3", "1000"])));
    if (random.chance(0.2)) words.push(e.word("TYPE"), text(random.pick(["string", "set", "hash", "STRING"])));
    e.items.push({ scan: words, pattern: random.pick(PATTERNS) });
    e.items.push({ keys: random.pick(PATTERNS) });
    e.add(e.word("SCAN"), text(random.pick(["abc", "18446744073709551616", "1.5"])));
    e.add(
      e.word("SCAN"),
      text("0"),
      ...random.pick([
        [text("COUNT")],
        [text("COUNT"), text("0")],
        [text("COUNT"), text("x")],
        [text("BLA"), text("1")],
      ]),
    );
  }
}

/** CLIENT REPLY. The generator knows which commands get no reply. */
function silent(e, length) {
  const { random } = e;
  while (e.items.length < length) {
    if (random.chance(0.5)) {
      e.items.push({ args: [text("CLIENT"), text("REPLY"), text("SKIP")], silent: true });
      e.items.push({ args: [text("SET"), e.key(), e.value()], silent: true });
    } else {
      e.items.push({ args: [text("CLIENT"), text("REPLY"), text("OFF")], silent: true });
      for (let i = random.below(4); i >= 0; i--) e.items.push({ args: [text("INCR"), e.key()], silent: true });
      e.add(text("CLIENT"), text("REPLY"), text("ON"));
    }
    e.add(text("GET"), e.key());
  }
}

/** Known differences, followed by commands that bring both servers into the same state. */
function different(e) {
  const { random } = e;
  e.add(text("SET"), e.key(), text("v"), text(random.pick(["PXAT", "PX"])), text("9007199254740993"));
  e.items.push({ waitMs: 0 }); // this refusal would refuse the rest of its pipeline
  e.clean();
  e.add(text(random.pick(["COMMAND", "CLIENT", "CONFIG", "SLOWLOG", "LATENCY"])), text("HELP"));
  e.add(text("INFO"), ...random.pick([[], [text("server")], [text("all")]]));
  e.add(text("CONFIG"), text("GET"), text(random.pick(["maxmemory", "save", "databases", "*", "nope"])));
  e.add(text("DEBUG"), text("SLEEP"), text("0"));
  e.add(text("COMMAND"), text("COUNT"));
}

/** Invalid or almost valid requests, each on its own connection. */
function malformed(e, length) {
  while (e.items.length < length) e.items.push({ raw: rawRequest(e.random) });
}

/** A root holds about 100 members of a sorted set, or 300 elements of another type. */
const SIZES = [3, 3, 8, 8, 8, 30, 30, 170, 450, 1500];

/** Commands of one family of data types: alone, in transactions and in scripts. */
function structures(e, length) {
  const { random } = e;
  const { words, commands, start, end } = random.pick(FAMILIES);
  Object.assign(e, {
    words: { ...ARGUMENTS, ...words },
    commands,
    size: random.pick(SIZES),
    isNumeric: random.chance(0.3),
  });
  for (const line of start) e.add(...e.expand(line));
  while (e.items.length < length) {
    const some = Array.from({ length: 1 + random.below(5) }, () => command(e));
    const form = random.below(8);
    if (form === 0) e.add(...scriptOf(random, some.filter(isScripted)));
    else for (const args of form === 1 ? [[text("MULTI")], ...some, [text("EXEC")]] : some) e.add(...args);
  }
  for (const line of end) e.add(...e.expand(line));
}

/** Commands whose replies contain times run alone, because a rule must recognize them. */
function streams(e, length) {
  const { random } = e;
  const next = streamCommands(random, () => (random.chance(0.8) ? { key: e.keys[0] } : e.key()));
  if (random.chance(0.3)) e.add(text("SET"), { key: e.keys[1] }, text("string"));
  while (e.items.length < length) {
    const words = next();
    const args = words.map((word) => (typeof word === "object" ? word : text(word)));
    const form = ["XINFO", "XPENDING"].includes(words[0]) ? -1 : random.below(12);
    if (form === 0) e.add(...scriptOf(random, [args].filter(isScripted)));
    else for (const one of form === 1 ? [[text("MULTI")], args, [text("EXEC")]] : [args]) e.add(...one);
  }
}

const KINDS = [
  [60, (e) => ordinary(e, 60 + e.random.below(80))],
  [20, (e) => transactions(e, 80)],
  [3, (e) => passing(e, 20)],
  [6, (e) => scanning(e, 60)],
  [4, (e) => silent(e, 40)],
  [2, (e) => different(e)],
  [3, (e) => malformed(e, 20)],
  [3, (e) => publishing(e, 40)],
  [2, (e) => flushing(e, 50)],
  [15, (e) => scripting(e, 60, () => randomCommand(e))],
];

const STRUCTURES = [150, (e) => structures(e, 100)];
const STREAMS = [20, (e) => streams(e, 150)];
/** Too slow to be among all. */
const LONG = [1, (e) => longJobs(e, 60)];
const TOPICS = {
  long: [LONG],
  strings: KINDS,
  structures: [STRUCTURES],
  streams: [STREAMS],
  all: [...KINDS, STRUCTURES, STREAMS],
};

/** Returns episode `number` of a seed. */
export function episode(seed, number, resp, topic = "strings") {
  const e = new Episode(Random.ofEpisode(seed, number), resp);
  weighted(e.random, TOPICS[topic])(e);
  return { number, resp, items: e.items, isAlone: e.isAlone };
}
