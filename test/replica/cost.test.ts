// Goal: a steady write has the cost that docs/internals/protocol.md states under P17. Method: a quiet simulated cluster
// with constant network and disk times, so that a write's latency shows what it waited for.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { QUIET, type SimulatedCluster } from "../verification/group/cluster.ts";
import { runUntil, set, started, statsOf, write } from "./harness.ts";

const KEY = userKey("steady");
const WRITES = 100;
const HOP_US = 100;
const FLUSH_US = 2000;
/** A turn ends slightly after its last input. */
const TURNS_US = 60;
/** Each node writes one record a second for the watermarks of its peers. */
const NOTES_PER_WRITE = 0.1;

interface Cost {
  readonly messages: number;
  readonly records: number;
  readonly flushes: number;
  readonly slowestUs: number;
  readonly fast: number;
  readonly submitted: number;
  readonly twoPhase: number;
}

function totals(cluster: SimulatedCluster): Omit<Cost, "slowestUs"> {
  const sum = { messages: 0, records: 0, flushes: 0, fast: 0, submitted: 0, twoPhase: 0 };
  for (let replica = 0; replica < 3; replica++) {
    const stats = cluster.node(replica)?.stats();
    if (stats === undefined) throw new Error("a node is down");
    sum.messages += stats.messagesSent;
    sum.records += stats.recordsWritten;
    sum.flushes += stats.flushes;
    sum.fast += stats.fastRounds;
    sum.submitted += stats.submittedRounds;
    sum.twoPhase += stats.twoPhaseRounds;
  }
  return sum;
}

/** Cost per write of one key, alternating between `writers`. */
function measure(writers: readonly number[]): Cost {
  const network = { ...QUIET.network, leastDelayUs: HOP_US, mostDelayUs: HOP_US };
  const cluster = started(1, { network, leastFlushUs: FLUSH_US, mostFlushUs: FLUSH_US });
  const one = (i: number): number => {
    const before = cluster.time.nowUs;
    expect(write(cluster, writers[i % writers.length] ?? 0, KEY, set(`v${i}`)).status).toBe("ok");
    const tookUs = cluster.time.nowUs - before;
    cluster.run(5); // the rest of the write ends before the next one
    return tookUs;
  };
  for (let i = 0; i < 10; i++) one(i);
  const before = totals(cluster);
  let slowestUs = 0;
  for (let i = 0; i < WRITES; i++) slowestUs = Math.max(slowestUs, one(i));
  const after = totals(cluster);
  return {
    slowestUs,
    messages: (after.messages - before.messages) / WRITES,
    records: (after.records - before.records) / WRITES,
    flushes: (after.flushes - before.flushes) / WRITES,
    fast: (after.fast - before.fast) / WRITES,
    submitted: (after.submitted - before.submitted) / WRITES,
    twoPhase: (after.twoPhase - before.twoPhase) / WRITES,
  };
}

describe("a steady write", () => {
  it("at the leader costs one round trip, one flush in sequence, three records and four messages", () => {
    const cost = measure([0]);
    expect(cost).toMatchObject({ messages: 4, fast: 1, submitted: 0, twoPhase: 0 });
    expect(cost.records).toBeGreaterThanOrEqual(3);
    expect(cost.records).toBeLessThan(3 + NOTES_PER_WRITE);
    expect(cost.flushes).toBeLessThan(3 + NOTES_PER_WRITE);
    expect(cost.slowestUs).toBeLessThan(FLUSH_US + 2 * HOP_US + TURNS_US);
  });

  it("by Submit costs one more hop and message, and no more flushes", () => {
    const cost = measure([0, 1]);
    expect(cost).toMatchObject({ messages: 5, fast: 1, submitted: 1, twoPhase: 0 });
    expect(cost.records).toBeGreaterThanOrEqual(3);
    expect(cost.records).toBeLessThan(3 + NOTES_PER_WRITE);
    expect(cost.slowestUs).toBeLessThan(FLUSH_US + 3 * HOP_US + TURNS_US);
  });
});

describe("heartbeats", () => {
  it("do not follow each vote and commit notice of occasional writes (P10)", () => {
    const cluster = started(1);
    cluster.run(500);
    const frames = (): number => [0, 1, 2].reduce((sum, replica) => sum + statsOf(cluster, replica).framesSent, 0);
    const before = frames();
    for (let i = 0; i < WRITES; i++) {
      expect(write(cluster, 0, KEY, set(`v${i}`)).status).toBe("ok");
      cluster.run(20);
    }
    // Four frames for the write. In its 20 ms, each of six directions has a fifth of a heartbeat and of its answer.
    expect((frames() - before) / WRITES).toBeLessThan(7);
  });

  it("find a peer that has stopped, although no write waits for it (P10)", () => {
    const cluster = started(1);
    expect(write(cluster, 0, KEY, set("v")).status).toBe("ok");
    cluster.run(10);
    cluster.pause(2);
    expect(runUntil(cluster, 150, () => cluster.node(0)?.reaches(2) === false)).toBe(true);
  });
});
