// Episodes on structures so large that commands become tasks, and on strings that lie in pages.

const text = (value) => Buffer.from(String(value), "latin1");

/** A lower-case letter stands for a key or an argument, and "a|b" for a choice. */
const STRUCTURES = [
  ...[
    "RENAME|RENAMENX z z",
    "COPY l l REPLACE",
    "COPY s s REPLACE",
    "LTRIM l d -1",
    "LREM l n|0 d",
    "ZADD z n n",
    "SADD s n",
  ],
  ...["ZREMRANGEBYRANK|ZREMRANGEBYSCORE z d n", "ZRANGESTORE z z d n", "ZRANGESTORE z z inf d BYSCORE REV LIMIT d n"],
  ...[
    "SUNIONSTORE|SINTERSTORE|SDIFFSTORE s s s",
    "ZDIFFSTORE z 2 z|s z|s",
    "ZINTERCARD 3 z s z",
    "EXPIREAT z|s|l 4102444800",
  ],
  ...[
    "ZUNIONSTORE|ZINTERSTORE z 2 z s|z WEIGHTS 0.5 d AGGREGATE SUM|MIN|MAX",
    "SORT l|s|z ASC|DESC|ALPHA LIMIT d n STORE l",
  ],
];
const STRINGS = [
  ...["APPEND b t", "SETRANGE b o t", "SETBIT b o 0|1", "BITFIELD b SET i13 o n INCRBY u7 o n GET u63 o", "GETBIT b o"],
  ...[
    "GETRANGE b o|n n",
    "STRLEN|TYPE|INCR|GET|GETDEL b",
    "MGET b b",
    "SET b t GET|KEEPTTL",
    "GETEX b EXAT 4102444800",
  ],
  ...["BITCOUNT b d n BIT|BYTE", "BITPOS b 0|1 o", "BITOP AND|OR|XOR b b b", "BITOP NOT b b", "RENAME b b", "LLEN b"],
  "RESTORE b 0|-1|no bad REPLACE|FREQ|ABSTTL",
];
const CONTENTS = { z: "ZRANGE % 0 -1 WITHSCORES", s: "SORT %", l: "LRANGE % 0 -1", b: "GET %" };
const CALL = "return redis.pcall(unpack(ARGV))";
const ROUND_TRIP = "local v = redis.call('DUMP', KEYS[1]) return v and redis.call('RESTORE', KEYS[1], 0, v, 'REPLACE')";

export function longJobs(e, length) {
  const { random } = e;
  const draws = {
    n: () => random.below(30_000) - 10_000,
    d: () => random.below(8),
    o: () => random.below(random.pick([70_000, 1_500_000])),
    t: () => random.pick(["\0", "\xff", "a\0b"]).repeat(random.below(random.pick([100, 30_000]))),
  };
  const expand = (form, key) =>
    form.split(" ").map((choices) => {
      const word = random.pick(choices.split("|"));
      if (word === "%" || word in CONTENTS) return { key: key ?? `${word}${random.below(2)}` };
      return text(draws[word]?.() ?? word);
    });
  const forms = random.chance(0.3) ? STRUCTURES : STRINGS;
  const keys = forms === STRINGS ? ["b0", "b1"] : ["z0", "z1", "s0", "s1", "l0", "l1"];
  for (const key of keys) {
    const [command, element] = { z: ["ZADD", " n n"], s: ["SADD", " n"], l: ["RPUSH", " d|n"], b: ["DEL", ""] }[key[0]];
    e.items.push({ args: expand(`${command} %${element.repeat(10_000 + random.below(20_000))}`, key) });
  }
  while (e.items.length < length) {
    const [args, way] = [expand(random.pick(forms)), random.below(8)];
    if (way === 0) e.add(text("EVAL"), text(CALL), text(0), ...args);
    else
      for (const one of way === 1 ? [[text("MULTI")], args, expand(random.pick(forms)), [text("EXEC")]] : [args])
        e.add(...one);
    if (way > 4) e.items.push({ waitMs: 0 }); // a command that comes alone takes another path
  }
  for (const key of keys) {
    e.add(text("EXPIRETIME"), { key });
    if (random.chance(0.2)) e.add(text("EVAL"), text(ROUND_TRIP), text(1), { key });
    e.add(...expand(CONTENTS[key[0]], key));
    e.add(text("DEL"), { key });
  }
}
