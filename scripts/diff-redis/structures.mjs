// The commands on data types, in the notation of generator.mjs, by family. An episode uses one family. It begins with the
// commands in `start`, which fill its keys to a size below or above the one at which pages begin, and it ends with those
// in `end`, which compare what is left. `words` defines arguments in addition to those of generator.mjs.

const text = (value) => Buffer.from(String(value), "latin1");

/** One of the keys with this name, or rarely the key `wrong`, which begins with another type. */
const keyOf = (name) => (e) => [{ key: e.random.chance(0.03) ? "wrong" : name + e.random.pick([0, 0, 0, 1, 1, 2]) }];

/** Defines `name` as a random key, and `name0` to `name2` as particular ones. */
function keysNamed(name) {
  const particular = [0, 1, 2].map((number) => [name + number, () => [{ key: name + number }]]);
  return { [name]: keyOf(name), ...Object.fromEntries(particular) };
}

const ODD_NAMES = ["", "\0", "a\r\nb", "\xff\xfe", "-9223372036854775808", "007", "x".repeat(70), "y".repeat(9000)];

function nameIn({ random, size, isNumeric }) {
  const number = random.below(size);
  if (isNumeric) return number - 3;
  return random.chance(0.03) ? random.pick(ODD_NAMES) : `m${number}`;
}

const ODD_SCORES = "inf -inf +inf 1e308 -1e308 5e-324 1e-7 1e21 9007199254740993 0x1.8p1 .5 1e400 nan abc".split(" ");
const plainScore = ({ random, size }) => (random.below(2 * size) - size) / random.pick([1, 1, 2, 10, 7]);
const scoreIn = (e) => (e.random.chance(0.1) ? e.random.pick(ODD_SCORES) : plainScore(e));
const orAnyInteger = (e, usual) => [e.random.chance(0.08) ? e.integer() : text(usual)];
const times = (count, make) => Array.from({ length: count }, make).flat();
const around = (e, middle, reach) => text(middle + (reach * (e.random.below(2_000_001) - 1_000_000)) / 1_000_000);

const WORDS = {
  ...Object.assign({}, ...["hash", "list", "set", "zset", "bytes"].map(keysNamed)),
  wrong: () => [{ key: "wrong" }],
  any: (e) => e.expand("hash|list|set|zset|bytes"),
  name: (e) => [text(nameIn(e))],
  field: (e) => e.expand("name value"),
  score: (e) => [text(scoreIn(e))],
  scored: (e) => e.expand("score name"),
  index: (e) => orAnyInteger(e, e.random.below(2 * e.size) - e.size),
  count: (e) => orAnyInteger(e, e.random.below(e.random.chance(0.9) ? 4 : e.size)),
  few: (e) => [text(e.random.below(9) - 4)],
  timeout: (e) => e.expand("0.001|0.001|0.0001|-1|abc|1e30"),
  side: (e) => e.expand(e.random.chance(0.95) ? "LEFT|RIGHT" : "UP"),
  counted: (e) => e.expand("COUNT count"),
  limit: (e) => e.expand("LIMIT count few|count"),
  // The count covers the whole structure, so that the reply does not depend on cursors.
  scan: (e) => e.expand(e.random.pick(["0 COUNT 9999", "0 MATCH *1|m[2-4]* COUNT 9999", "x", "0 COUNT|BLA 0|x"])),
  manyNames: (e) => times(e.size, () => text(nameIn(e))),
  manyFields: (e) => times(e.size, () => [text(nameIn(e)), text(plainScore(e))]),
  manyScored: (e) => times(e.size, () => [text(plainScore(e)), text(nameIn(e))]),
};

const HASHES = {
  start: ["SET wrong v", "HSET hash0 manyFields"],
  commands: [
    [8, "HSET|HSET|HMSET hash field field? field?"],
    [2, "HSETNX hash field"],
    [6, "HGET|HEXISTS|HSTRLEN hash name"],
    [6, "HDEL|HMGET hash name name? name?"],
    [1, "HDEL|HMGET hash manyNames"],
    [3, "HINCRBY hash name integer"],
    [3, "HINCRBYFLOAT hash name float"],
    [3, "HLEN|HGETALL|HKEYS|HVALS|HRANDFIELD hash"],
    [1, "HRANDFIELD hash few|abc WITHVALUES|WITHVALUES|BLA?"],
    [1, "HSCAN hash scan"],
  ],
  end: ["HGETALL hash0", "HGETALL hash1"],
};

const LISTS = {
  words: { position: (e) => e.expand("RANK|COUNT|MAXLEN few|count") },
  start: ["SET wrong v", "RPUSH list0 manyNames"],
  commands: [
    [8, "LPUSH|RPUSH|LPUSHX|RPUSHX list name name? name?"],
    [1, "LPUSH|RPUSH list manyNames"],
    [5, "LPOP|RPOP list count?"],
    [1, "LLEN list"],
    [2, "LINDEX list index"],
    // Redis 7.2 cuts this index to 32 bits.
    [2, "LSET list few|100|-200|abc name"],
    [4, "LRANGE|LRANGE|LRANGE|LTRIM list index index"],
    [4, "LINSERT list BEFORE|AFTER|BEFORE|AFTER|BLA name name"],
    [3, "LREM list few|abc|few name"],
    [4, "LPOS list name position? position? position?"],
    [2, "LMOVE list list side side"],
    [1, "RPOPLPUSH list list"],
    [2, "LMPOP 2|2|2|count list list side counted?"],
    [1, "BLPOP|BRPOP list list? timeout"],
    [1, "BLMOVE list list side side timeout"],
    [1, "BRPOPLPUSH list list timeout"],
    [1, "BLMPOP timeout 2|2|2|count list list side counted?"],
  ],
  end: ["LRANGE list0 0 -1", "LRANGE list1 0 -1"],
};

const SETS = {
  words: { most: (e) => e.expand("LIMIT count") },
  start: ["SET wrong v", "SADD set0 manyNames", "SADD set1 manyNames"],
  commands: [
    [12, "SADD|SADD|SREM|SMISMEMBER set name name? name?"],
    [2, "SADD|SADD|SREM set manyNames"],
    [2, "SISMEMBER set name"],
    [3, "SCARD|SMEMBERS set"],
    [3, "SMOVE set set name"],
    // Any other count would leave different members.
    [1, "SPOP set 0|99999|-1|abc"],
    [1, "SRANDMEMBER set few|abc?"],
    [4, "SINTER|SUNION|SDIFF set set? set?"],
    [3, "SINTERSTORE|SUNIONSTORE|SDIFFSTORE set set set? set?"],
    [2, "SINTERCARD 2|2|2|count set set most?"],
    [1, "SSCAN set scan"],
  ],
  end: ["SMEMBERS set0", "SMEMBERS set1"],
};

const SORTED_SETS = {
  words: {
    ...SETS.words,
    bound: (e) => [text(e.random.pick(["", "", "("]) + (e.random.chance(0.02) ? "" : scoreIn(e)))],
    condition: (e) => e.expand("NX|XX|GT|LT|CH|INCR"),
    operands: (e) => e.expand(e.random.pick(["2 zset zset|set", "2 zset|set zset", "3 zset zset set", "count zset"])),
    weights: (e) => e.expand("WEIGHTS score score"),
    aggregate: (e) => e.expand("AGGREGATE SUM|MIN|MAX|BLA"),
  },
  start: ["SET wrong v", "ZADD zset0 manyScored", "ZADD zset1 manyScored", "SADD set0 manyNames"],
  commands: [
    [10, "ZADD zset condition? condition? scored scored?"],
    [2, "ZADD zset manyScored"],
    [3, "ZINCRBY zset scored"],
    [4, "ZREM|ZMSCORE zset name name?"],
    [2, "ZSCORE zset name"],
    [3, "ZRANK|ZREVRANK zset name WITHSCORE?"],
    [1, "ZCARD|ZRANDMEMBER zset"],
    [1, "ZRANDMEMBER zset few WITHSCORES?"],
    [3, "ZRANGE|ZREVRANGE zset index index REV|WITHSCORES|limit? WITHSCORES?"],
    [3, "ZRANGE zset bound bound BYSCORE REV? limit? WITHSCORES?"],
    [3, "ZRANGEBYSCORE|ZREVRANGEBYSCORE zset bound bound WITHSCORES? limit?"],
    [1, "ZRANGESTORE zset zset index index BYSCORE? REV|WITHSCORES|limit?"],
    [3, "ZCOUNT|ZCOUNT|ZREMRANGEBYSCORE zset bound bound"],
    [1, "ZREMRANGEBYRANK zset index index"],
    [3, "ZPOPMIN|ZPOPMAX zset count?"],
    [1, "ZMPOP 2|2|2|count zset zset MIN|MAX counted?"],
    [1, "BZPOPMIN|BZPOPMAX zset zset? timeout"],
    [1, "BZMPOP timeout 2 zset zset MIN|MAX|LEFT counted?"],
    [3, "ZUNION|ZINTER|ZDIFF operands weights? aggregate? WITHSCORES?"],
    [3, "ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE zset operands weights? aggregate?"],
    [1, "ZINTERCARD operands most?"],
    [1, "ZSCAN zset scan"],
  ],
  end: ["ZRANGE zset0 0 -1 WITHSCORES", "ZRANGE zset1 0 -1 WITHSCORES"],
};

/** Ranges of names have a meaning only among equal scores. */
const EQUAL_SCORES = {
  words: {
    bound: (e) => [text(e.random.chance(0.3) ? e.random.pick([..."-+-+x"]) : e.random.pick([..."[("]) + nameIn(e))],
    manyEqual: (e) => times(e.size, () => e.expand("0 name")),
  },
  start: ["SET wrong v", "ZADD zset0 manyEqual"],
  commands: [
    [2, "ZADD zset manyEqual"],
    [4, "ZRANGEBYLEX|ZREVRANGEBYLEX zset bound bound limit?"],
    [3, "ZRANGE zset bound bound BYLEX REV? limit|limit|WITHSCORES?"],
    [1, "ZRANGESTORE zset zset bound bound BYLEX REV? limit?"],
    [4, "ZLEXCOUNT|ZLEXCOUNT|ZREMRANGEBYLEX zset bound bound"],
  ],
  end: SORTED_SETS.end,
};

const SORTING = {
  words: {
    score: (e) => [text(e.random.chance(0.03) ? "abc" : plainScore(e))],
    number: (e) => [text(e.random.below(Math.min(e.size, 40)))],
    manyNumbers: (e) => times(e.size, () => e.expand("number")),
    named: (e) => [{ key: `w${e.random.below(8)}` }],
    pattern: (e) => [{ key: e.random.pick(["w*", "w*", "w*->f", "w*->"]) }],
    get: (e) => e.expand("GET pattern|pattern|#|none"),
    store: (e) => e.expand("STORE list2"),
  },
  start: ["SET wrong v", "RPUSH list0 manyNumbers", "SADD set0 manyNumbers"],
  commands: [
    [3, "SET named score"],
    [2, "HSET named f score"],
    [2, "ZADD zset score number"],
    [1, "RPUSH list1 score"],
    [6, "SORT|SORT|SORT_RO list|set|zset ALPHA? ASC|DESC? limit? get? store?"],
    [6, "SORT list|set|zset BY pattern DESC? limit? get? get? store?"],
    [2, "SORT list|zset BY none DESC? limit? get? store?"],
    [1, "SORT set BY none DESC? limit? store"],
    [2, "LRANGE list2 0 -1"],
  ],
  end: [],
};

const BITMAPS = {
  words: {
    bit: (e) => (e.random.chance(0.05) ? e.expand("-1|abc|4294967296") : [text(e.random.below(8 * e.size))]),
    type: (e) => [text(e.random.pick([..."iu"]) + e.random.pick([e.random.below(66), 8, 63, 64]))],
    // Redis's own check of the range overflows if it sets a number near -2^63.
    access: (e) =>
      e.expand(
        e.random.pick([
          "GET type bit|#1",
          "SET type bit|#2 few|300|-300|9223372036854775807",
          "INCRBY type bit|0 integer",
        ]),
      ),
    overflow: (e) => e.expand("OVERFLOW WRAP|SAT|FAIL|SAT|FAIL|BLA"),
    letters: (e) => [text(times(e.random.below(30), () => e.random.pick([..."ab\0\xff\xff"])).join(""))],
    least: (e) => e.expand("MINMATCHLEN count"),
  },
  start: ["RPUSH wrong v"],
  commands: [
    [3, "SET bytes letters"],
    [4, "SETBIT bytes bit 0|1|1|few"],
    [2, "GETBIT bytes bit"],
    [2, "GET|BITCOUNT bytes"],
    [3, "BITCOUNT bytes index index BIT|BIT|BYTE|BLA?"],
    [3, "BITPOS bytes 0|1|few index?"],
    [3, "BITPOS bytes 0|1 index index BIT|BIT|BYTE|BLA?"],
    [3, "BITOP AND|OR|XOR|NOT|BLA bytes bytes bytes? bytes?"],
    [8, "BITFIELD|BITFIELD|BITFIELD|BITFIELD_RO bytes overflow? access access?"],
    [3, "LCS bytes bytes LEN|IDX? IDX|WITHMATCHLEN? least?"],
  ],
  end: ["GET bytes0", "GET bytes1"],
};

const HYPERLOGLOGS = {
  words: {
    manyNew: (e) => times(e.size, () => text(e.random.next())),
    thousands: (e) => times(2500, () => text(e.random.next())),
  },
  start: ["RPUSH|SET wrong v"],
  commands: [
    [4, "PFADD bytes name? value?"],
    [2, "PFADD bytes manyNew"],
    [4, "PFCOUNT bytes bytes?"],
    [1, "PFMERGE bytes bytes? bytes?"],
  ],
  // So many elements make the sketch dense, and only that form has unique bytes.
  end: ["PFCOUNT bytes0", "PFADD bytes0 thousands", "GETRANGE bytes0 16 -1"],
};

const PLACES = {
  words: {
    point(e) {
      const [longitude, latitude] = e.random.pick([
        [13, 52],
        [179, -40],
        [-179, -40],
      ]);
      return [around(e, longitude, 0.99), around(e, latitude, 1)];
    },
    nowhere: (e) => e.expand("181|abc|-inf 0|86"),
    manyPlaces: (e) => times(e.size, () => e.expand("point name")),
    length: (e) => e.expand(e.random.chance(0.95) ? "0|20|50.5|150|40000" : "-1|abc"),
    unit: (e) => e.expand(e.random.chance(0.95) ? "KM|KM|MI|M|FT" : "YD"),
    centre: (e) => e.expand(e.random.pick(["FROMLONLAT point", "FROMMEMBER name"])),
    shape: (e) => e.expand(e.random.pick(["BYRADIUS length unit", "BYBOX length length unit"])),
    details: (e) => e.expand("ASC|DESC counted? WITHDIST? WITHCOORD? WITHHASH?"),
  },
  start: ["SET wrong v", "GEOADD zset0 manyPlaces"],
  commands: [
    [5, "GEOADD zset NX|XX|CH? NX|CH? point|point|point|nowhere name"],
    [4, "GEOPOS|GEOHASH zset name? name?"],
    [3, "GEODIST zset name name unit?"],
    [5, "GEOSEARCH zset centre shape details"],
    [1, "GEOSEARCH zset centre|shape centre|shape ASC ANY?"],
    [2, "GEORADIUS|GEORADIUS_RO zset point length unit details"],
    [2, "GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO zset name length unit details"],
    [1, "GEOSEARCHSTORE zset1 zset centre shape counted|WITHDIST?"],
    [1, "GEORADIUS zset point length unit STORE zset1 counted|WITHDIST?"],
  ],
  end: SORTED_SETS.end,
};

const FOUR = [HASHES, LISTS, SETS, SORTED_SETS];

/** The four types together, with the commands that work on keys of any type or refuse them. */
const MIXED = {
  words: Object.assign({}, ...FOUR.map(({ words }) => words)),
  start: FOUR.flatMap(({ start }) => start),
  commands: [
    ...FOUR.flatMap(({ commands }) => commands),
    [20, "TYPE|EXPIRETIME|EXPIRETIME|PERSIST|GET|STRLEN|INCR|GETDEL|GETEX any"],
    [8, "EXPIREAT any second"],
    [8, "DEL|EXISTS|TOUCH|MGET any any?"],
    [4, "SET any name NX|XX|GET|KEEPTTL?"],
    [3, "APPEND|SETNX|GETSET any name"],
    [2, "MSET|MSETNX any name bytes name"],
    [5, "RENAME|RENAMENX any any"],
    [4, "COPY any any REPLACE?"],
  ],
  end: FOUR.flatMap(({ end }) => end),
};

export const FAMILIES = [...FOUR, SORTED_SETS, MIXED, MIXED, EQUAL_SCORES, SORTING, BITMAPS, HYPERLOGLOGS, PLACES].map(
  (family) => ({ ...family, words: { ...WORDS, ...family.words } }),
);
