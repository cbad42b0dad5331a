// Goal: the claims about time that `npm run diff:redis` leaves out, because it must pass on a busy machine. A long MULTI costs
// in proportion to its length, and only a node that lags causes gaps (C35). Method: simulated nodes whose work takes time.
import { expect, it } from "vitest";
import { Random } from "../../../../src/base/random.ts";
import type { RespValue } from "../../../support/reply.ts";
import { Processor } from "../overload/processor.ts";
import { startServers } from "./healthy-servers.ts";
import { isError } from "./history.ts";
import { multi } from "./requests.ts";
import type { Words } from "./server.ts";

const appends = (count: number): Words[] => Array.from({ length: count }, (_, at) => ["APPEND", `${count}:${at}`, "x"]);

/** A writer at the first node, and a tracking client at the second. */
function start() {
  const { cluster, servers } = startServers(new Random(1), 200);
  const processors = cluster.hosts.flatMap(({ process }) =>
    process === null ? [] : new Processor(cluster.time, process),
  );
  const wait = (ms: number): void => void cluster.runUntil(() => false, ms);
  const records = (): number => processors.reduce((sum, processor) => sum + processor.records, 0);
  const write = (commands: readonly Words[]): { us: number; records: number } => {
    const replies: RespValue[] = [];
    const [startUs, before] = [cluster.time.nowUs, records()];
    servers[0]?.connect((reply) => replies.push(reply)).sendAtOnce(commands);
    expect(cluster.runUntil(() => replies.length === commands.length, 10_000)).toBe(true);
    expect(replies.flat().filter(isError)).toEqual([]);
    const us = cluster.time.nowUs - startUs;
    wait(1000);
    return { us, records: records() - before };
  };
  wait(1000);
  servers[1]
    ?.connect(() => undefined)
    .sendAtOnce([
      ["HELLO", "3"],
      ["CLIENT", "TRACKING", "ON", "BCAST"],
    ]);
  wait(100);
  return { cluster, wait, write, gaps: (): number => servers[1]?.counters.trackingGaps ?? NaN };
}

it("takes at most five times the records and the time for a MULTI of four times the length", () => {
  const { write } = start();
  const [short, long] = [write(multi(...appends(250))), write(multi(...appends(1000)))];
  expect(long.records).toBeLessThanOrEqual(5 * short.records);
  expect(long.us).toBeLessThanOrEqual(5 * short.us);
});

it("has no gap in bursts of writes", () => {
  const { write, gaps } = start();
  write(multi(...appends(1000)));
  write(appends(1000));
  expect(gaps()).toBe(0);
});

it("has a few gaps when a node dies, and none after two seconds", () => {
  const { cluster, wait, write, gaps } = start();
  cluster.kill(cluster.host("n3"));
  wait(2000);
  const soon = gaps();
  expect(soon).toBeGreaterThan(0);
  expect(soon).toBeLessThanOrEqual(8);
  write(appends(100));
  wait(3000);
  expect(gaps()).toBe(soon);
});
