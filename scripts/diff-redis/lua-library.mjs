// Generates scripts that call every function of Lua's libraries, with usual, extreme and wrong arguments. It avoids
// what the rule "lua-build" describes, and the few inputs that end a redis-server or break its protocol.
import { Random } from "./random.mjs";

const words = (text) => text.trim().split(/\s+/);

/** `show` turns results into a reply that loses nothing: types, all digits, and tables in the order of `pairs`. */
const PRELUDE = `local function one(v, depth)
  if type(v) == 'number' then return v ~= v and 'nan' or string.format('%.17g', v) end
  if type(v) == 'string' then return '=' .. v end
  if type(v) == 'function' or type(v) == 'thread' or depth > 20 then return type(v) end
  if type(v) ~= 'table' then return tostring(v) end
  local all = {} for k, x in pairs(v) do all[#all + 1] = {one(k, depth + 1), one(x, depth + 1)} end return all
end
local function show(...) local all = {} for i = 1, select('#', ...) do all[i] = one(select(i, ...), 0) end return all end
`.replaceAll(/\s+/g, " ");

const EDGES = words(`0 1 -1 0.5 -0.5 1.5 2.5 19.99 0.1 1/3 1e14 1e15 1e17 1e21 1e23 1e-5 1e-7 1e300 5e-324 1/0 -1/0
  1798400000123 -1798400000123 100000000000005 100000000000015 1700000000.123 tonumber('-0') tonumber('nan')`);
const POWERS = [4, 5, 7, 8, 15, 16, 31, 32, 33, 40, 51, 52, 53, 62, 63, 64];
const PIECES = [
  ...words(`a b ab Z 0 12 - . % / \\ " \xc3\xa9 \xe2\x82\xac \xf0\x9f\x98\x80 \xff \x7f \0 \x01`),
  " ",
  "\n",
  "\r",
  "\t",
];
const PATTERNS = words("a . %a+ %d* (%w) () [^a] [%z-9] ^ $ .- %s? (.)%1 %bab %f[%w] %u %p %c %x ( [ %");
const NUMERALS = [...words("0 1 7 10 ff Z 0x 0X - + . e e- p inf nan 1a2b3c4d5e ffffffffffffffff 99999999999 \0"), " "];
const JSON_SCALARS = words(`true false null 0 -0 12 -1.5e3 1E+400 0.1 1798400000123 9007199254740993 1. -.5 01 +1 0x1F
  0x.8p1 NaN -inf Infinity "" "a" "\xc3\xa9\xff" "\\u00e9\\u0000" "\\ud83d\\ude00" "\\n\\/\\"\\\\\\b" "\x01"`);
const JSON_FAULTS = [
  ...words(`{ } [ ] , : " \\ \\u \\ud800 \\udc00 \\U - + e . x tru n i 1 null "k" \0`),
  " ",
  "\t",
  "\n",
  "",
];
const STRUCT_FIELDS = [...words("b B h H i I l L T f d s c c0 c2 x i1 i3 I3 I5 i7 i8 I8 I16 < > > ! !2 !4"), " "];
const LIBRARIES = words(
  "_G string table math coroutine redis cjson cmsgpack struct bit getmetatable('') getmetatable(_G)",
);

const quoted = (text) =>
  `'${text.replaceAll(/[^ -~]|['\\]/g, (one) => `\\${String(one.charCodeAt(0)).padStart(3, "0")}`)}'`;

/** Each method returns Lua code. A template names them in angle brackets. */
class Parts {
  constructor(random) {
    this.random = random;
  }

  fill(template) {
    return template.replaceAll(/<(\w+)(\??)>/g, (_, name, mayBeWrong) =>
      mayBeWrong !== "" && this.random.chance(0.06) ? this.of("nil true {} 'x' '3' 2 ''") : this[name](),
    );
  }

  of(choices) {
    return this.random.pick(words(choices));
  }

  some(most, make) {
    return Array.from({ length: this.random.below(most + 1) }, make);
  }

  joined(most, pieces) {
    return this.some(most, () => this.random.pick(pieces)).join("");
  }

  small() {
    return String(this.random.below(14) - 4);
  }

  number() {
    const { random } = this;
    const sign = random.chance(0.3) ? "-" : "";
    const forms = [
      () => this.small(),
      () => random.pick(EDGES),
      () => `${sign}2^${random.pick(POWERS)} + ${random.below(3) - 1}`,
      () => `${sign}${random.below(10 ** random.below(10))}e${random.below(36) - 14}`,
      () =>
        `${sign}${random.next()}.${random.next()}e${random.chance(0.7) ? random.below(30) - 16 : random.below(630) - 332}`,
    ];
    return `(${random.pick(forms)()})`;
  }

  /** Small, if only its low 32 bits count. */
  count() {
    return `${this.small()} + ${this.of("0 0 0 0 0.5 2^32 -2^32 2^40 2^70")}`;
  }

  position() {
    return this.random.chance(0.6) ? this.small() : this.number();
  }

  text() {
    return quoted(this.joined(7, PIECES));
  }

  pattern() {
    return quoted(this.joined(3, PATTERNS));
  }

  numeral() {
    return quoted(this.joined(3, NUMERALS));
  }

  list() {
    return `{${this.some(6, () => this.small())}}`;
  }

  value(depth = 0) {
    const inner = () => this.value(depth + 1);
    const key = () => (this.random.chance(0.6) ? this.text() : this.of("1 2 3 9 11 40 0 -1 1.5 true"));
    const forms = [
      () => this.number(),
      () => this.text(),
      () => this.of("true false nil cjson.null {} ('x'):rep(31) ('x'):rep(32) ('x'):rep(256) {[2^40]=1} type"),
      () => `{${this.some(depth === 0 ? 18 : 3, inner)}}`,
      () => `{${this.some(4, () => `[${key()}]=${inner()}`)}}`,
    ];
    return forms[this.random.below(depth < 3 ? 5 : 3)]();
  }

  formatted() {
    const letters = this.some(3, () => this.of("d d d i u o x x X c e E f g G q s % y"));
    const shape = () =>
      this.joined(2, [..."-+ #0"]) + this.joined(1, words("1 8 25 99 100")) + this.joined(1, words(". .0 .3 .20"));
    const format = letters.map((letter) => (letter === "%" ? "%%" : `%${shape()}${letter}`)).join("|");
    const values = letters
      .filter((letter) => letter !== "%")
      .map((letter) => ("qs".includes(letter) ? this.text() : this.fill("<number?>").replace("{}", "nil")));
    return [quoted(format), ...values].join();
  }

  jsonText(depth) {
    const kind = this.random.below(depth < 3 ? 4 : 2);
    if (kind < 2) return this.random.pick(JSON_SCALARS);
    if (kind === 2) return `[${this.some(4, () => this.jsonText(depth + 1))}]`;
    return `{${this.some(4, () => `"${this.of("a b 2 1 \xc3\xa9 \\u20ac __proto__")}": ${this.jsonText(depth + 1)}`)}}`;
  }

  json() {
    const { random } = this;
    const text = this.jsonText(0);
    if (random.chance(0.5)) return quoted(text);
    const at = random.below(text.length + 1);
    return quoted(text.slice(0, at) + random.pick(JSON_FAULTS) + text.slice(at + random.below(2)));
  }

  /** Of a copy of cjson, because Redis keeps the settings of the global one. */
  setting() {
    const name =
      this.of(`encode_sparse_array encode_max_depth decode_max_depth encode_number_precision encode_keep_buffer
      encode_invalid_numbers decode_invalid_numbers`);
    const values = this.some(name === "encode_sparse_array" ? 4 : 2, () =>
      this.of("true false 'on' 'off' 'null' nil 0 1 2 3 15"),
    );
    return `${name}(${values})`;
  }

  bytes() {
    const { random } = this;
    const byte = () => random.pick([0, random.below(4), random.below(256), 0xc0 + random.below(32)]);
    return quoted(String.fromCharCode(...this.some(24, byte)));
  }

  layout() {
    return quoted(
      this.joined(4, STRUCT_FIELDS) + (this.random.chance(0.05) ? this.of("y = !3 i33 ? c99999999999") : ""),
    );
  }

  library() {
    return this.random.pick(LIBRARIES);
  }
}

const calls = (library, names, ...lists) =>
  words(names).flatMap((name) => lists.map((list) => `return show(${library}${name}(${list}))`));

/** One list per topic, so that each topic gets the same share of the scripts. */
const TOPICS = [
  calls("string.", "format", "<formatted>"),
  [
    ...calls("string.", "sub byte", "<text?>, <position?>", "<text>, <position>, <position?>"),
    ...calls(
      "string.",
      "find match",
      "<text?>, <pattern?>",
      "<text>, <pattern>, <position?>",
      "<text>, 'a', <position>, 1",
    ),
    ...calls(
      "string.",
      "gsub",
      "<text>, <pattern>, <text?>",
      "<text>, <pattern>, '%0%1', <count?>",
      "<text>, '.', string.byte",
    ),
    ...calls("string.", "len lower upper reverse", "<text?>", "<number>"),
    ...calls("string.", "rep", "<text?>, <count?>"),
    ...calls("string.", "char", "<count?>, <position>"),
    "local all = {} for a, b in string.gmatch(<text>, <pattern>) do all[#all + 1] = show(a, b) end return all",
  ],
  [
    ...calls("", "tonumber", "<numeral?>", "<numeral>, 16", "<numeral?>, 36", "<numeral>, <count?>", "<number>, 16"),
    ...calls("", "tostring", "<number>", "<number>", "cjson.null", ""),
    "local a, b = <number>, <number> return show(a + b, a - b, a * b, a / b, a % b, a < b, a .. '')",
    "return show((<numeral> .. '1'):gsub('%z', '') + 1, <text> < <text>)",
  ],
  [
    ...calls("", "select", "<count?>, 1, 2, 3"),
    ...calls(
      "",
      "unpack",
      "<list?>, <count?>",
      "<list>, <count>, <count?>",
      "{}, 1, 8000",
      "{}, 0, 2^31 - 1",
      "{}, -2^31, 2^31 - 1",
    ),
    ...calls("", "type next assert getmetatable pairs ipairs", "<value>", ""),
    ...calls("", "rawget rawequal setmetatable", "<list?>, <value>"),
    ...calls("", "pcall", "error, <value>", "error, 'x', <count>", "error, {err = <value>}", "redis.call, 'nope'"),
    ...calls("", "xpcall", "function() redis.call('nope') end, show"),
    ...calls("", "loadstring", "<text?>", "'(', <text?>"),
    ...calls("", "load", "<text?>", "string.gmatch('return 1', '.')", "string.gmatch(<text>, '.')"),
    ...calls("table.", "concat", "<list?>, <text?>", "{<number>, 1, 2, 3}, ',', <count?>, <count?>"),
    ...calls("table.", "getn maxn setn", "<value>"),
    ...calls("table.", "foreach foreachi", "<list?>, show"),
    "local t = <list> table.insert(t, <number>) table.insert(t, <count?>, 7) return show(t)",
    "local t = <list> return show(table.remove(t, <count?>), t)",
    "local t = <list> table.sort(t) return show(t)",
    "local f = coroutine.wrap(function(a) coroutine.yield(cjson.encode(a)) return bit.bnot(1) end) return show(f(<value>), f())",
    "local c = coroutine.create(error) return show(coroutine.status(c), coroutine.running(), coroutine.resume(c, <value>))",
    "error(<numeral>, <count>)",
    "loadstring('error(1)', <pattern>)()",
  ],
  [
    ...calls("math.", "abs ceil floor sqrt modf frexp deg rad", "<number?>"),
    ...calls("math.", "fmod mod min max ldexp", "<number>, <number?>"),
    ...words("sin cos tan asin acos atan atan2 sinh cosh tanh exp log log10 pow").map(
      (name) => `return show(tonumber(string.format('%.9g', math.${name}(<number?>, <small>))))`,
    ),
    ...["", "<number?>", "<number?>, <number?>", "1000", "-5, 2^30", "1, 2, 3"].map(
      (list) => `math.randomseed(<number?>) return show(math.random(), math.random(${list}))`,
    ),
  ],
  [
    ...calls("bit.", "tobit bnot bswap tohex band", "<number?>", ""),
    ...calls("bit.", "lshift rshift arshift rol ror tohex", "<number?>, <position?>"),
    ...calls("bit.", "band bor bxor", "<number?>, <number?>, <number?>"),
  ],
  [
    ...calls("cjson.", "encode", "<value>", "<number>", "<value>, 1"),
    "return show(cjson.decode(cjson.encode(<value>)))",
    "local c = cjson.new() return {show(c.<setting>), c.encode(<value>)}",
    "local c = cjson.new() c.encode_number_precision(<small>) return c.encode({<number>, <small> / 8})",
    "local t = {} for i = 1, 996 + <small> do t = {t} end return #cjson.encode(t)",
  ],
  [
    ...calls("cjson.", "decode", "<json>", "<json>", "<json?>"),
    "local c = cjson.new() c.<setting> return show(c.decode(<json>))",
    "local c = cjson.new() c.decode_invalid_numbers(false) return show(c.decode(<json>))",
    "local n = 997 + <small> return #cjson.decode(('['):rep(n) .. (']'):rep(n))",
  ],
  [
    ...calls("cmsgpack.", "pack", "<value>", "<number>, <value>", ""),
    ...calls(
      "cmsgpack.",
      "unpack",
      "<bytes?>",
      "cmsgpack.pack(<value>, <number>)",
      "cmsgpack.pack(<value>):sub(1, -2)",
    ),
    ...calls("cmsgpack.", "unpack_one", "<bytes?>", "<bytes>, <count?>"),
    ...calls("cmsgpack.", "unpack_limit", "cmsgpack.pack(1, <value>, 3), <count?>, <count?>"),
    "local t = {<value>} t.t = t return cmsgpack.pack(t)",
    "return redis.sha1hex(cmsgpack.pack(('x'):rep(65533 + <small>)))",
  ],
  [
    ...calls("struct.", "pack", "<layout?>, <number?>, <number?>, <number>", "<layout>, <text>, <number>"),
    ...calls("struct.", "unpack", "<layout?>, <bytes?>", "'b' .. <layout>, <bytes>, <position?>"),
    ...calls("struct.", "size", "<layout?>"),
    "local f = <layout> return show(struct.unpack(f, struct.pack(f, <number>, <number>, <number>, <number>)))",
  ],
  [
    `return {${"redis.call('echo', <number>), ".repeat(8)}{double = <number>}}`,
    "redis.call('set', KEYS[1], <number?>) return redis.call('get', KEYS[1])",
    "redis.call('set', KEYS[1], 1) return show(redis.pcall('incrby', KEYS[1], <number>))",
  ],
  [
    "return <value>",
    "redis.setresp(<small?>) return <value>",
    ...words("err ok big_number").flatMap((name) => [`return {${name} = <text?>}`, `return {1, {${name} = <text>}}`]),
    ...words("map set double").map((name) => `return {${name} = <value>}`),
    "return {verbatim_string = {format = <text?>, string = <text?>}}",
    ...calls("redis.", "sha1hex error_reply status_reply", "<text?>", "<value>", ""),
    ...calls("redis.", "set_repl log replicate_commands breakpoint debug", "<small?>", "<small?>, <value>"),
    ...calls("redis.", "acl_check_cmd", "<text?>", "'get', 'k'", "'config', 'get'", "'config', <text>"),
  ],
  [
    "<library>[<text>] = 1",
    "<library>.pack = nil",
    "return show(_G[<numeral?>])",
    ...calls("", "rawset table.insert", "<library>, 1, 1"),
    ...calls("", "setmetatable", "<library>, {}"),
    ...calls("", "getmetatable table.remove table.sort table.maxn unpack", "<library>"),
    "local t = <library> return show(rawget(t, 'pack'), #t, type(next(t)))",
    // Only later versions have `os` and `server`.
    "local all = {} for k, v in pairs(<library>) do all[#all + 1] = k ~= 'os' and k ~= 'server' and k:match('^%a.*') or nil end table.sort(all) return all",
  ],
];

const SCRIPTS_PER_EPISODE = 50;

/** Returns episode `number` of a seed. */
export function libraryEpisode(seed, number, resp) {
  const random = Random.ofEpisode(seed, number);
  const parts = new Parts(random);
  const items = Array.from({ length: SCRIPTS_PER_EPISODE }, () => {
    const script = `${PRELUDE}\n${parts.fill(random.pick(random.pick(TOPICS)))}`;
    return {
      args: [Buffer.from("EVAL"), Buffer.from(script), Buffer.from("1"), { key: "k" }],
      shown: script.split("\n")[1],
    };
  });
  return { number, resp, items };
}
