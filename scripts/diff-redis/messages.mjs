// Episodes about what clients get besides replies: messages of Pub/Sub and invalidations, with bursts and large values. In
// plogdb, the writer and each listener use another node. Listeners must get the same messages in the same order, and must have
// got the same invalidations at each message that follows a write.
// @ts-check
import { RespClient } from "../../test/support/resp-client.mjs";
import { decodeReply, plainValue } from "../../test/support/resp.mjs";
import { Random } from "./random.mjs";

const STEPS = 12;
const KEYS = 1500;
const PATIENCE_MS = 20_000;
const ANNOUNCE = "for i = 1, ARGV[2] do redis.call('PUBLISH', ARGV[1], i .. string.rep('x', ARGV[3])) end";

/**
 * @typedef {readonly string[]} Words
 * @typedef {{ commands: readonly Words[], reads: readonly string[] }} Step
 * @typedef {{ resp: number, prefix: string, steps: readonly Step[], commands: number }} Episode
 */

/** @returns {Episode} */
export function messageEpisode(/** @type {number} */ seed, /** @type {number} */ number, /** @type {number} */ resp) {
  const random = Random.ofEpisode(seed, number);
  const prefix = `messages:${number}:`;
  const oneOf = /** @type {<T>(all: readonly T[]) => T} */ ((all) => all[random.below(all.length)]);
  const times = /** @type {<T>(count: number, make: (at: number) => T) => T[]} */ (
    (count, make) => Array.from({ length: count }, (_, at) => make(at))
  );
  const together = (/** @type {Words[]} */ commands) => oneOf([commands, [["MULTI"], ...commands, ["EXEC"]]]);
  const steps = times(STEPS, () => {
    // At most 4 MB, which is below the output limit of Redis.
    const [count = 1, bytes = 1] = oneOf([
      [1, 0],
      [3, 10],
      [3000, 10],
      [200, 20_000],
      [2, 2_000_000],
    ]);
    const channel = prefix + oneOf(["a", "b", "nobody"]);
    const keys = [...new Set(times(oneOf([1, 5, KEYS]), () => `${prefix}key:${random.below(KEYS)}`))];
    const value = "v".repeat(keys.length === 1 ? bytes : 1);
    const write = oneOf([
      (/** @type {string} */ key) => ["SET", key, value],
      (/** @type {string} */ key) => ["APPEND", key, "x"],
      (/** @type {string} */ key) => ["DEL", key],
    ]);
    return oneOf([
      { reads: [], commands: together(times(count, (at) => ["PUBLISH", channel, `${at}`.padEnd(bytes)])) },
      { reads: [], commands: [["EVAL", ANNOUNCE, "0", channel, `${count}`, `${bytes}`]] },
      { reads: keys.filter(() => random.chance(0.7)), commands: together(keys.map(write)) },
    ]);
  });
  return { resp, prefix, steps, commands: steps.reduce((sum, { commands }) => sum + commands.length, 0) };
}

/** What the listeners of one server get: a line for each listener and step. */
async function observe(/** @type {Episode} */ { resp, prefix, steps }, /** @type {readonly number[]} */ ports) {
  const clients = [0, 0, 1, 2, 1].map((at) => new RespClient(ports[at % ports.length] ?? 0));
  const [writer, near, far, cache, broadcast] =
    /** @type {[RespClient, RespClient, RespClient, RespClient, RespClient]} */ (clients);
  const end = `${prefix}end`;
  /** @type {string[]} */
  const lines = [];
  try {
    for (const client of [near, far]) await client.must("HELLO", `${resp}`);
    for (const client of [cache, broadcast]) await client.must("HELLO", "3");
    await cache.must("CLIENT", "TRACKING", "ON");
    await broadcast.must("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", prefix);
    await near.must("SUBSCRIBE", `${prefix}a`);
    await far.must("PSUBSCRIBE", `${prefix}[ab]`);
    const listeners = Object.entries({ near, far, cache, broadcast });
    for (const [, client] of listeners) await client.must("SUBSCRIBE", end);
    for (const [at, { commands, reads }] of steps.entries()) {
      if (reads.length > 0) await cache.must("EXISTS", ...reads);
      writer.send(...commands);
      const replies = JSON.stringify(await writer.receiveMany(commands.length));
      await writer.must("PUBLISH", end, "");
      lines.push(`step ${at}, ${commands.at(1)?.[0] ?? commands[0]?.[0]}, replies: ${replies}`);
      for (const [name, client] of listeners) lines.push(`step ${at}, ${name}: ${await heardBy(client, end)}`);
    }
  } finally {
    for (const client of clients) client.close();
  }
  return lines;
}

/** The bytes of the messages up to the next one of `end`, and the invalidated keys, whose order and grouping may differ. */
async function heardBy(/** @type {RespClient} */ client, /** @type {string} */ end) {
  const invalidated = new Set();
  let text = "";
  for (;;) {
    const bytes = await client.receiveBytes(PATIENCE_MS);
    if (typeof bytes === "string") return `${text} (${bytes})`;
    const [kind, second] = /** @type {unknown[]} */ (plainValue(decodeReply(bytes)));
    if (kind === "invalidate") for (const key of [second].flat()) invalidated.add(key);
    else if (second === end) return `${text} invalidated: ${[...invalidated].sort().join(" ")}`;
    else text += bytes.toString("latin1");
  }
}

/**
 * The first difference, or null.
 * @param {Episode} episode
 * @param {{ redis: number, ours: readonly number[] }} ports
 */
export async function compareMessages(episode, ports) {
  const [ours, theirs] = await Promise.all([observe(episode, ports.ours), observe(episode, [ports.redis])]);
  const at = theirs.findIndex((line, index) => line !== ours[index]);
  if (at < 0) return null;
  const [own = "", other = ""] = [ours[at], theirs[at]];
  let from = 0;
  while (own[from] === other[from]) from++;
  const part = (/** @type {string} */ line) => JSON.stringify(line.slice(Math.max(0, from - 40), from + 160));
  return { where: other.slice(0, other.indexOf(":")), ours: part(own), theirs: part(other) };
}
