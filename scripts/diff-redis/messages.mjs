// Episodes about what clients get besides replies: messages of Pub/Sub and invalidations, with bursts and large values. In
// plogdb, the writer and each listener use another node. Listeners must get the same messages in the same order, and must have
// got the same invalidations at each message that follows a write. listener.mjs has the exception.
// @ts-check
import { RespClient } from "../../test/support/resp-client.mjs";
import { differenceOf, Listener } from "./listener.mjs";
import { Random } from "./random.mjs";

const STEPS = 12;
const KEYS = 1500;
const ANNOUNCE = "for i = 1, ARGV[2] do redis.call('PUBLISH', ARGV[1], i .. string.rep('x', ARGV[3])) end";

/**
 * @typedef {readonly string[]} Words
 * @typedef {{ commands: readonly Words[], reads: readonly string[] }} Step
 * @typedef {{ resp: number, prefix: string, steps: readonly Step[], commands: number }} Episode
 * @typedef {{ redis: number, ours: readonly number[], gapsAt: (node: number) => number | Promise<number> }} Servers
 * @typedef {import("./listener.mjs").Heard} Heard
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

/**
 * What the writer and the listeners of one server get in each step.
 * @param {Episode} episode
 * @param {readonly number[]} ports
 * @param {Servers["gapsAt"]} gapsAt
 */
async function observe({ resp, prefix, steps }, ports, gapsAt) {
  const writer = new RespClient(ports[0] ?? 0);
  const listenAt = (/** @type {number} */ at) =>
    new Listener(ports[at % ports.length] ?? 0, () => gapsAt(at % ports.length));
  const [near, far, cache, broadcast] = [listenAt(0), listenAt(1), listenAt(2), listenAt(1)];
  const listeners = Object.entries({ near, far, cache, broadcast });
  const end = `${prefix}end`;
  /** @type {(Heard & { where: string })[]} */
  const all = [];
  try {
    for (const listener of [near, far]) await listener.ask("HELLO", `${resp}`);
    await cache.track();
    await broadcast.track(prefix);
    await near.ask("SUBSCRIBE", `${prefix}a`);
    await far.ask("PSUBSCRIBE", `${prefix}[ab]`);
    for (const [, listener] of listeners) await listener.ask("SUBSCRIBE", end);
    for (const [at, { commands, reads }] of steps.entries()) {
      if (reads.length > 0) await cache.read(reads);
      writer.send(...commands);
      const text = JSON.stringify(await writer.receiveMany(commands.length));
      for (const listener of [cache, broadcast]) await listener.noteGaps();
      await writer.must("PUBLISH", end, "");
      const where = `step ${at}, ${commands.at(1)?.[0] ?? commands[0]?.[0]}, replies`;
      all.push({ where, text, invalidated: new Set(), cached: null, hasGap: false });
      for (const [name, listener] of listeners)
        all.push({ where: `step ${at}, ${name}`, ...(await listener.hearUntil(end)) });
    }
  } finally {
    for (const client of [writer, near, far, cache, broadcast]) client.close();
  }
  return all;
}

/**
 * The first difference, or null. Counts the steps with a gap in `intended`.
 * @param {Episode} episode
 * @param {Servers} servers
 * @param {Map<string, number>} intended
 */
export async function compareMessages(episode, servers, intended = new Map()) {
  const [ours, theirs] = await Promise.all([
    observe(episode, servers.ours, servers.gapsAt),
    observe(episode, [servers.redis], () => 0),
  ]);
  for (const [at, own] of ours.entries()) {
    const difference = differenceOf(own, /** @type {Heard} */ (theirs[at]));
    if (difference !== null) return { where: own.where, ...difference };
    if (own.hasGap) intended.set("gap", (intended.get("gap") ?? 0) + 1);
  }
  return null;
}
