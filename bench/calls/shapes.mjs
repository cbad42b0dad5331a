// The requests of applications. Each is a generator: it yields a pipeline, and gets back whether its last reply was null.

const USERS = 10_000;
export const HASHES = 5000;
const TOPICS = 200;
const SESSION = "s".repeat(120);
const LIMITER = `
  local count = redis.call('INCR', KEYS[1])
  if count == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end
  return {count, redis.call('PTTL', KEYS[1])}`;

const below = (count) => Math.floor(Math.random() * count);
/** By Zipf's law: the second user comes half as often as the first. */
const popular = () => Math.floor(USERS ** Math.random());
const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));

/** A lookup of a right or a membership, of which a forum makes hundreds for each page. */
const lookup = (at) =>
  at % 5 === 4
    ? ["SISMEMBER", `rights:${below(4)}`, `right${below(9)}`]
    : ["ZSCORE", `group:${at % 40}`, `user${below(10)}`];
const lookups = (count) => times(count, lookup);
const members = (count) => times(count, (at) => [at, `user${at}`]).flat();

/** What the shapes find in the store. */
export function* contents() {
  yield ["SET", "forum:session", SESSION];
  for (let at = 0; at < 4; at++) yield ["SADD", `rights:${at}`, ...times(6, (right) => `right${right}`)];
  for (let at = 0; at < 40; at += 2) yield ["ZADD", `group:${at}`, ...members(5)];
  for (const key of ["recent", "by-posts", "by-category"]) yield ["ZADD", `topics:${key}`, ...members(TOPICS)];
  for (const key of ["posts", "category:posts"]) yield ["ZADD", key, ...members(10 * TOPICS)];
  for (let from = 0; from < HASHES; from += 500)
    yield ["EVAL", "for at = ARGV[1], ARGV[1] + 499 do redis.call('HSET', 'hash:' .. at, 'n', 1) end", 0, from];
}

/** What `get` and `set` find. */
export function* strings() {
  for (let from = 0; from < USERS; from += 500)
    yield ["MSET", ...times(500, (at) => [`plain:${from + at}`, SESSION]).flat()];
}

let serial = Date.now();

export const SHAPES = {
  /** Counts in a rate limiter, then loads a session, then renews or creates it. */
  *web(user = below(USERS)) {
    const session = `session:${user}`;
    yield [["EVAL", LIMITER, 1, `rate:${session}`]];
    const isNew = yield [["GET", session]];
    yield [isNew ? ["SET", session, SESSION, "EX", 600] : ["EXPIRE", session, 600]];
  },

  "popular-web": () => SHAPES.web(popular()),

  *"popular-mixed"() {
    const key = `session:${popular()}`;
    yield [Math.random() < 0.75 ? ["GET", key] : ["SET", key, SESSION]];
  },

  *get() {
    yield [["GET", `plain:${below(USERS)}`]];
  },

  *set() {
    yield [["SET", `plain:${below(USERS)}`, String(++serial).padEnd(SESSION.length, "s")]];
  },

  *limiter() {
    yield [["EVAL", LIMITER, 1, `rate:${below(USERS)}`]];
  },

  *"large-session"() {
    const session = `large:${below(100)}`;
    const isNew = yield [["GET", session]];
    yield [isNew ? ["SET", session, "s".repeat(100_000), "EX", 600] : ["EXPIRE", session, 600]];
  },

  /** The page of a forum: about 450 small reads in 18 pipelines, and one write. */
  *page() {
    yield [["GET", "forum:session"]];
    yield [["ZRANGE", "topics:recent", 0, 19, "REV"]];
    for (const count of [1, 2, 8, 3, 1, 120, 5, 68, 3, 1, 22, 1, 10, 200, 9, 3]) yield lookups(count);
    yield [["EXPIRE", "forum:session", 86400]];
  },

  /** A reply in that forum: about 190 commands in 27 pipelines, of which one updates a search index in a transaction. */
  *reply() {
    const [post, topic, user] = [++serial, `topic:${below(20)}`, `user:${below(10)}`];
    const add = (key) => ["ZADD", key, post, post];
    const raise = (key) => ["ZADD", key, post, topic];
    const count = (key, field) => ["HINCRBY", key, field, 1];
    yield [["GET", "forum:session"]];
    for (const size of [1, 1, 3, 1, 4]) yield lookups(size);
    yield [count("locks", user)];
    yield [count("global", "next")];
    yield [["HSET", `post:${post}`, "topic", topic, "text", "x".repeat(300)]];
    const lists = ["posts", "category:posts", "replies", `${user}:posts`, `${user}:here`].map(add);
    yield [...lists, count("global", "posts"), count("category", "posts"), count(user, "posts"), ...lookups(3)];
    yield [
      ["HGETALL", topic],
      ["ZINCRBY", `${user}:categories`, 1, 1],
      ["ZRANGE", "category:posts", 0, 0, "REV"],
    ];
    yield [...lookups(1), raise("topics:by-category"), ["HGET", "category", "posts"]];
    yield [["ZCARD", `${user}:posts`], raise("topics:recent")];
    yield [raise("category:recent"), raise("category:topics"), ["ZADD", "users:posts", post, user]];
    yield [add(`${topic}:posts`), add(`${topic}:votes`)];
    yield [count(topic, "posts")];
    yield [raise("topics:by-posts")];
    yield [["ZINCRBY", `${topic}:posters`, 1, user]];
    yield [["ZCARD", `${topic}:posters`]];
    yield [["HSET", topic, "posters", post]];
    yield [["ZRANGE", `${topic}:posts`, 0, 0, "REV"]];
    yield [["HSET", topic, "teaser", post]];
    yield [["HGETALL", topic], ["HGETALL", user], ...lookups(3)];
    const index = times(40, () => [add(`word:${below(1 + below(600))}`), ["SADD", `post:${post}:words`, below(600)]]);
    yield [["MULTI"], ...index.flat(), ["EXEC"]];
    yield [raise(`${user}:read`), ["ZREM", `${user}:unread`, topic]];
    yield [["HSET", user, "online", post], ...lookups(3), ["HDEL", "locks", user], ["EXPIRE", "forum:session", 86400]];
    yield lookups(30);
  },

  /** 2,000 writes at once: SETs of new keys, and between them increments of 500 hashes. */
  *burst() {
    yield times(2000, (at) =>
      at % 2 === 0 ? ["SET", `new:${++serial}`, at] : ["HINCRBY", `hash:${below(500)}`, "n", 1],
    );
  },

  *hget() {
    yield times(200, () => ["HGET", `hash:${below(HASHES)}`, "n"]);
  },

  *hincrby() {
    yield times(200, () => ["HINCRBY", `hash:${below(HASHES)}`, "n", 1]);
  },

  *"read-multi"() {
    const first = below(HASHES - 2000);
    yield [["MULTI"], ...times(2000, (at) => ["HGET", `hash:${first + at}`, "n"]), ["EXEC"]];
  },
};
