// The topic "full": both servers have no memory left, and get commands on large structures, alone, in scripts and in
// transactions. Replies must be equal. Of an error, only the code counts.
import { Random } from "../../src/base/random.ts";
import { RespClient } from "../../test/support/resp-client.mjs";

const ELEMENTS = 400;
/** In these commands, N stands for a number, E for the element with that number, and NEW for a new name. */
const ADDING = [
  "SET NEW v",
  "LPUSH list NEW",
  "HSET hash NEW E",
  "SADD set NEW",
  "ZADD zset N NEW",
  "INCR NEW",
  "MSET NEW v stringN v",
];
const OTHERS = [
  ...[
    "RPOP list",
    "LPOP list 3",
    "BRPOP absent list 0.01",
    "LMPOP 2 absent list LEFT",
    "LREM list 1 E",
    "LTRIM list 1 -2",
  ],
  ...["HDEL hash E", "SREM set E", "SMOVE set other E", "ZREM zset E", "ZPOPMIN zset 2", "ZREMRANGEBYRANK zset 0 2"],
  ...["XREADGROUP GROUP g c COUNT 2 STREAMS stream >", "XACK stream g N-1", "XDEL stream N-1", "XTRIM stream MINID N"],
  ...[
    "XAUTOCLAIM stream g d 0 0 COUNT 1 JUSTID",
    "XGROUP DELCONSUMER stream g d",
    "DEL stringN otherN",
    "GETDEL stringN",
  ],
  ...[
    "RENAME stringN NEW",
    "MOVE stringN 1",
    "EXPIRE stringN 9999",
    "PERSIST stringN",
    "GETEX stringN EX 9999",
    "LLEN list",
  ],
];
const CALL = "return redis.call(unpack(ARGV))";
const script = (text) => (words) => [["EVAL", text, "0", ...words]];
/** `intended`: Redis refuses this form whatever its commands are, and plogdb only if they add data. */
const FORMS = [
  { of: (words) => [words] },
  { of: script(CALL) },
  { of: script(`redis.call('GET', 'absent') ${CALL}`) },
  { of: script(`redis.call('DEL', 'absent') ${CALL}`) },
  { of: script(`#!lua flags=allow-oom\n${CALL}`) },
  {
    of: script(`#!lua\nredis.call('DEL', 'absent') ${CALL}`),
    intended: "a full node runs a script with a shebang that adds nothing",
  },
  {
    of: (words) => [["MULTI"], ["DEL", "absent"], words, ["EXEC"]],
    intended: "a full node runs a transaction that adds nothing",
  },
];

const elementOf = (number) => `${number}:`.padEnd(100, "e");

/** The last reply, or OOM if any reply has that code. */
async function replyOf(client, commands) {
  const replies = [];
  for (const words of commands) replies.push(JSON.stringify(await client.ask(...words)));
  return replies.some((reply) => reply.includes('"OOM '))
    ? "OOM"
    : replies.at(-1).replaceAll(/("error":"\w+)[^"]*/g, "$1");
}

async function addStructures(client) {
  const fill = `for n, e in ipairs(ARGV) do
    redis.call('RPUSH', 'list', e) redis.call('HSET', 'hash', e, e) redis.call('SADD', 'set', e) redis.call('ZADD', 'zset', n, e)
    redis.call('XADD', 'stream', n .. '-1', 'f', e) redis.call('SET', 'string' .. n, e)
  end`;
  await client.must("EVAL", fill, "0", ...Array.from({ length: ELEMENTS }, (_, at) => elementOf(at + 1)));
  await client.must("XGROUP", "CREATE", "stream", "g", "0");
}

/** Returns the first difference, or null. */
export async function compareFull({ seed, commands }, servers, intended) {
  const [theirs, ...nodes] = await Promise.all(
    [servers.redis, ...servers.ours].map((port) => RespClient.connect(port)),
  );
  const random = new Random(seed);
  const oneOf = (list) => list[random.below(list.length)];
  let names = 0;
  const ballast = () => ["MSET", ...Array.from({ length: 8 }, () => [`${names++}:`.padEnd(4100, "k"), "v"]).flat()];
  await Promise.all([theirs, nodes[0]].map(addStructures));
  for (let count = 0; count < commands; count++) {
    const [ours, form, adds, number] = [oneOf(nodes), oneOf(FORMS), random.chance(0.3), 1 + random.below(ELEMENTS)];
    const parts = { E: elementOf(number), NEW: `new${count}` };
    const words = oneOf(adds ? ADDING : OTHERS)
      .split(" ")
      .map((word) => parts[word] ?? word.replace(/(?<![A-Z])N(?![A-Z])/, number));
    while ((await replyOf(ours, [ballast()])) !== "OOM");
    await theirs.must("CONFIG", "SET", "maxmemory", "1");
    const got = await replyOf(ours, form.of(words));
    let wanted = await replyOf(theirs, form.of(words));
    const isIntended = !adds && form.intended !== undefined && wanted === "OOM";
    // Earlier removals may have freed memory in the meantime.
    if (isIntended || (adds && wanted === "OOM" && got !== "OOM" && (await replyOf(ours, [ballast()])) !== "OOM")) {
      const why = isIntended ? form.intended : "the node was no longer full";
      intended.set(why, (intended.get(why) ?? 0) + 1);
      await theirs.must("CONFIG", "SET", "maxmemory", "0");
      wanted = await replyOf(theirs, form.of(words));
    }
    if (got !== wanted) return { where: JSON.stringify(form.of(words)), ours: got, theirs: wanted };
  }
  return null;
}
