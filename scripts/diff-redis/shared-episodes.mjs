// Episodes that involve several clients: published messages, and FLUSHDB.

const FLUSHED = "15";
const text = (value) => Buffer.from(String(value), "latin1");

/** Publishes messages to a second connection. */
export function publishing(e, length) {
  const { random } = e;
  const subscribe = (word, key) => e.items.push({ other: true, args: [text(word), key] });
  subscribe("SUBSCRIBE", e.key());
  while (e.items.length < length) {
    e.add(e.word("PUBLISH"), e.key(), e.value());
    e.add(e.word("PUBSUB"), e.word("NUMSUB"), e.key());
    if (random.chance(0.2)) e.add(text("MULTI"), ...(random.chance(0.1) ? [e.value()] : []));
    if (random.chance(0.3)) e.add(text("EXEC"));
  }
}

const PATTERNS = ["*", "a:*", "b:1*", "?:[1-4]", "*2", "a:\\1", "a:3", ""];
const SORTED_KEYS = "local all = redis.call('KEYS', ARGV[1]) table.sort(all) return all";
const SORTED_SCAN = `local cursor, seen, all = '0', {}, {} repeat
  local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', 2, unpack(ARGV, 2))
  cursor = page[1] for _, key in ipairs(page[2]) do seen[key] = true end
until cursor == '0' for key in pairs(seen) do all[#all + 1] = key end table.sort(all) return all`;
const CLEARING =
  "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end return redis.call('DBSIZE')";
const DRAWING = "local key = redis.call('RANDOMKEY') return key and redis.call('EXISTS', key)";

/** A change or a list whose reply has only one right order. */
function changeOrList(random) {
  const [key, other] = [0, 1].map(() => `${random.pick(["a", "b"])}:${random.below(13)}`);
  const pattern = random.pick(PATTERNS);
  return random.pick([
    ["MSET", key, "v", other, "v"],
    ["SADD", key, "v"],
    ["SREM", key, "v"],
    ["RENAME", key, other],
    ["DEL", key],
    ["DBSIZE"],
    ["KEYS", key],
    ["EVAL", random.pick([SORTED_KEYS, SORTED_KEYS, CLEARING, DRAWING]), 0, pattern],
    ["EVAL_RO", SORTED_SCAN, 0, pattern, ...random.pick([[], ["TYPE", "set"], ["TYPE", "string"]])],
  ]);
}

/** Lists of keys, alone and behind the changes of their own transaction. The database is empty before and after. */
function listing(e) {
  const { random } = e;
  for (let rounds = 0; rounds < 8; rounds++) {
    const commands = Array.from({ length: 8 }, () => (random.chance(0.03) ? ["FLUSHDB"] : changeOrList(random)));
    for (const words of random.chance(0.6) ? [["MULTI"], ...commands, ["EXEC"]] : commands) e.add(...words.map(text));
  }
  e.add(text("FLUSHDB"));
}

/** FLUSHDB and lists in a database of its own. Such episodes run one after the other. */
export function flushing(e, length) {
  const { random } = e;
  e.isAlone = true;
  e.add(text("SELECT"), text(FLUSHED));
  while (e.items.length < length) {
    for (let i = 0; i < 10; i++) e.add(text("SET"), { key: `k${random.below(30)}` }, e.value());
    e.add(
      e.word("FLUSHDB"),
      ...random.pick([[], [], [e.word("ASYNC")], [e.word("SYNC")], [text("BLA")], [text("SYNC"), text("x")]]),
    );
    for (let i = 0; i < 3; i++) e.add(text("SETNX"), { key: `k${random.below(30)}` }, text("v"));
    e.items.push({ scan: [] });
  }
  e.add(text("FLUSHDB"));
  listing(e);
}
