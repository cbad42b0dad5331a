// Goal: scripts that list and create the same keys take turns, and keep no other writer out (L11). Method: servers on virtual time.
import { expect, it } from "vitest";
import { Random } from "../../../../src/base/random.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { startServers } from "../connections/healthy-servers.ts";
import type { Words } from "../connections/server.ts";

const SEAT = "local n = #redis.call('KEYS', 'seat:*') redis.call('SET', 'seat:' .. ARGV[1], n) return n";

it("gives each of 24 clients its turns, beside a client that lists nothing", () => {
  const { cluster, servers } = startServers(new Random(1), 1000);
  const [seats, failures] = [[] as number[], [] as string[]];
  let [sent, writes, longestUs] = [0, 0, 0];
  const repeat = (at: number, next: () => Words | null, take: (reply: unknown, tookUs: number) => void): void => {
    const [words, sinceUs] = [next(), cluster.time.nowUs];
    if (words === null) return;
    servers[at % 3]?.talk([[words]], ([reply]) => {
      if (reply instanceof RespFailure) failures.push(reply.message);
      else take(reply, cluster.time.nowUs - sinceUs);
      repeat(at, next, take);
    });
  };
  const seat = (): Words | null => (sent < 48 ? ["EVAL", SEAT, "0", String(sent++)] : null);
  for (let at = 0; at < 24; at++) repeat(at, seat, (reply) => seats.push(Number(reply)));
  repeat(
    0,
    () => ["SET", "other", String(++writes)],
    (_, tookUs) => (longestUs = Math.max(longestUs, tookUs)),
  );
  cluster.runUntil(() => seats.length + failures.length >= 48, 30_000);
  expect([failures, seats.toSorted((a, b) => a - b)]).toEqual([[], [...Array(48).keys()]]);
  expect(longestUs).toBeLessThan(200_000);
});
