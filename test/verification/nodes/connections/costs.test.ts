// Goal: the entries and flushes that a request of an application costs do not creep. Method: processes with popular
// keys, on three simulated nodes with slow disks. Computing takes no time there, so a request waits only for flushes.
import { expect, it } from "vitest";
import { Random } from "../../../../src/base/random.ts";
import type { RespValue } from "../../../support/reply.ts";
import { startServers } from "./healthy-servers.ts";
import { isError } from "./history.ts";
import type { Words } from "./server.ts";

const [CALLERS, KEYS] = [96, 10_000];
const [WARM_REQUESTS, REQUESTS] = [500, 1000];
const STEP_US = 6000;
const LIMITER = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], 600) end return n";

type Shape = (random: Random) => Generator<Words, void, RespValue>;

const popular = (random: Random): number => Math.floor(KEYS ** (random.next32() / 2 ** 32));

const SHAPES = {
  *web(random) {
    const session = `session:${popular(random)}`;
    yield ["EVAL", LIMITER, "1", `rate:${popular(random)}`];
    yield (yield ["GET", session]) === null ? ["SET", session, "v", "EX", "600"] : ["EXPIRE", session, "600"];
  },
  *mixed(random) {
    yield random.chance(0.75) ? ["GET", `k${popular(random)}`] : ["SET", `k${popular(random)}`, "v"];
  },
} satisfies Record<string, Shape>;

/** Per request: the writes that replicas got, and the flushes that one disk made while the request waited. */
function costsOf(shape: Shape, order: string, processes: number) {
  const random = new Random(1);
  const { cluster, servers } = startServers(random, STEP_US);
  let ended = 0;
  for (let process = 0; process < processes; process++) {
    const waiting: ((reply: RespValue) => void)[] = [() => undefined];
    const line = servers[process % servers.length]?.connect((reply) => {
      if (isError(reply)) throw new Error(reply.message);
      waiting.shift()?.(reply);
    });
    const unsent: Words[] = [["CLIENT", "ORDER", order]];
    const flush = (): void => (unsent.length > 0 ? line?.sendAtOnce(unsent.splice(0)) : undefined);
    const advance = (steps: ReturnType<Shape>, reply: RespValue): void => {
      const step = steps.next(reply);
      if (step.done === true) {
        ended++;
        return begin();
      }
      waiting.push((next) => advance(steps, next));
      unsent.push(step.value);
      cluster.time.after(100, flush);
    };
    const begin = (): void => void cluster.time.after(random.below(STEP_US), () => advance(shape(random), null));
    for (let caller = 0; caller < CALLERS / processes; caller++) cluster.time.after(random.below(20 * STEP_US), begin);
  }
  const countsAfter = (requests: number) => {
    expect(cluster.runUntil(() => ended >= requests, 60_000)).toBe(true);
    const sum = (name: "writes" | "flushes") => servers.reduce((all, { node }) => all + node.stats()[name], 0);
    return { ended, writes: sum("writes"), flushes: sum("flushes") / servers.length };
  };
  const [before, after] = [countsAfter(WARM_REQUESTS), countsAfter(WARM_REQUESTS + REQUESTS)];
  const each = (name: "writes" | "flushes") => (after[name] - before[name]) / (after.ended - before.ended);
  return { entries: each("writes"), flushes: each("flushes") * CALLERS };
}

it.each([
  ["web", 6, "connection", 5.2, 11.5],
  ["web", 6, "declared", 2.2, 6.7],
  ["mixed", 6, "connection", 1.5, 4.5],
  ["mixed", 24, "connection", 0.7, 3.3],
] as const)(
  "%s requests of %d processes in the order %s cost at most %d entries and %d flushes",
  { tags: "slow" },
  (shape, processes, order, entries, flushes) => {
    const costs = costsOf(SHAPES[shape], order, processes);
    expect(costs.entries).toBeLessThanOrEqual(entries);
    expect(costs.flushes).toBeLessThanOrEqual(flushes);
  },
);
