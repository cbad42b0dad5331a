// Goal: a steady write has the cost that docs/internals/protocol.md states: one flush per replica, one value per forced
// write, four messages at the leader, and five if another node submits. If a vote is late, as on a busy machine, all
// peers are asked, which takes two more (P8).
//
// Method: sequential writes of one key on an idle cluster. The counters of INFO are compared over several series of
// writes, and the medians count: on a busy machine, a node can wait so long that it is suspected. Watermarks cause a
// few more flushes, which the limits allow.
//
// Commit notices (Chosen) count as messages, but are piggybacked on the frame of the next write. The frames of the
// quickest series show this. A notice waits 1 to 2 ms for such a frame, and a busy machine can be too slow for that.
import { describe, expect, it } from "vitest";
import { type Cluster, withCluster } from "../support/cluster.mjs";
import { quantile } from "./loads/histogram.ts";
import { nowUs } from "./loads/workload.ts";

const STRETCHES = 11;
const STRETCH_WRITES = 40;
/** Messages by which a write costs more if all peers are asked. */
const ASK_ALL = 2;
/** Least time that a commit notice waits for another frame. */
const NOTICE_WAIT_US = 1_000;
const COUNTERS = [
  "flushes",
  "records_written",
  "messages_sent",
  "frames_sent",
  "fast_rounds",
  "submitted_rounds",
  "two_phase_rounds",
] as const;
type Counters = Record<(typeof COUNTERS)[number], number>;

async function countersOf(cluster: Cluster): Promise<Counters[]> {
  return Promise.all(
    cluster.nodes.map(async (node) => {
      const info = await node.info();
      const counters = zeroes();
      for (const name of COUNTERS) {
        const text = info.get(name);
        expect(text, `INFO contains ${name}`).toBeDefined();
        counters[name] = Number(text);
      }
      return counters;
    }),
  );
}

interface Cost {
  /** Per write: of each node, and of all nodes together. */
  readonly perNode: readonly Counters[];
  readonly total: Counters;
  /**
   * For the quickest series: duration of a write, and the number of frames per write that the leader sends more than
   * another node.
   */
  readonly quickest: { readonly writeUs: number; readonly moreFrames: number };
  readonly medianUs: number;
}

/** Writes one key, in turns through all `writers`. */
async function measure(cluster: Cluster, key: string, writers: readonly number[]): Promise<Cost> {
  const clients = await Promise.all(writers.map((writer) => cluster.node(writer).connect()));
  const latencies: number[] = [];
  const write = async (i: number): Promise<void> => {
    const start = nowUs();
    await clients[i % clients.length]?.must("SET", key, `${String(i)}${"x".repeat(100)}`);
    latencies.push(nowUs() - start);
  };
  for (let i = 0; i < 10; i++) await write(i);
  latencies.length = 0;
  const stretches: Counters[][] = [];
  let quickest = { writeUs: Number.POSITIVE_INFINITY, moreFrames: 0 };
  let before = await countersOf(cluster);
  for (let stretch = 0; stretch < STRETCHES; stretch++) {
    const sinceUs = nowUs();
    for (let i = 0; i < STRETCH_WRITES; i++) await write(i);
    const writeUs = (nowUs() - sinceUs) / STRETCH_WRITES;
    const after = await countersOf(cluster);
    const nodes = after.map((counters, i) => difference(counters, before[i]));
    stretches.push(nodes);
    const moreFrames = (nodes[0]?.frames_sent ?? 0) - (nodes[1]?.frames_sent ?? 0);
    if (writeUs < quickest.writeUs) quickest = { writeUs, moreFrames };
    before = after;
  }
  for (const client of clients) client.close();
  const perNode = cluster.nodes.map((_, i) => medians(stretches.flatMap((nodes) => nodes[i] ?? [])));
  const total = zeroes();
  for (const counters of perNode) for (const name of COUNTERS) total[name] += counters[name];
  return { perNode, total, quickest, medianUs: quantile(latencies, 0.5) };
}

function zeroes(): Counters {
  return {
    flushes: 0,
    records_written: 0,
    messages_sent: 0,
    frames_sent: 0,
    fast_rounds: 0,
    submitted_rounds: 0,
    two_phase_rounds: 0,
  };
}

/** The difference per write. */
function difference(after: Counters, before: Counters | undefined): Counters {
  const result = zeroes();
  for (const name of COUNTERS) result[name] = (after[name] - (before?.[name] ?? 0)) / STRETCH_WRITES;
  return result;
}

function medians(stretches: readonly Counters[]): Counters {
  const result = zeroes();
  for (const name of COUNTERS)
    result[name] = quantile(
      stretches.map((counters) => counters[name]),
      0.5,
    );
  return result;
}

/** Nodes write records of their own, such as the watermarks of their peers. */
const OWN_RECORDS_PER_SECOND = 10;

/** How many records of its own a node may write during a write of a client, which is slow on a busy machine. */
function ownRecords({ medianUs }: Cost): number {
  return (medianUs / 1_000_000) * OWN_RECORDS_PER_SECOND;
}

/** Allows 5 % less than `exact`, because a counter can be read during a write, and 10 % and `more` above it. */
function expectAbout(value: number, exact: number, what: string, more = 0): void {
  expect(value, what).toBeGreaterThanOrEqual(exact * 0.95);
  expect(value, what).toBeLessThanOrEqual(exact * 1.1 + more);
}

function expectOneFlushAndRecord(cost: Cost): void {
  const more = ownRecords(cost);
  // It can be less: a majority does not wait for a slow replica, which can then make two writes durable with one flush.
  for (const { flushes } of cost.perNode) expect(flushes, "flushes of a node").toBeLessThan(1.1 + more);
  expectAbout(cost.total.records_written, 3, "one value per forced write", 3 * more);
}

function print(what: string, cost: Cost): void {
  const show = (counters: Counters): string =>
    COUNTERS.map((name) => `${name} ${counters[name].toFixed(2)}`).join(", ");
  const lines = cost.perNode.map((counters, i) => `  n${String(i + 1)}: ${show(counters)}`);
  console.log([`${what}, per write (median ${String(cost.medianUs)} us): ${show(cost.total)}`, ...lines].join("\n"));
}

describe("a steady write on three real nodes", { tags: "slow" }, () => {
  it("costs one flush and one value per replica and four messages at the leader, five by Submit", async () => {
    await withCluster({}, async (cluster) => {
      const own = await measure(cluster, "cost:own", [0]);
      print("through the leader", own);
      expectAbout(own.total.fast_rounds, 1, "fast rounds");
      expectOneFlushAndRecord(own);
      expectAbout(own.total.messages_sent, 4, "messages", ASK_ALL * 1.1);
      // All nodes send the same heartbeats. So the leader sends one frame more than the others, not three.
      const { writeUs, moreFrames } = own.quickest;
      if (writeUs < NOTICE_WAIT_US) expect(moreFrames, "commit notices are piggybacked").toBeLessThan(1.8);
      else
        console.log(
          `frames not checked: a write took at least ${writeUs.toFixed(0)} us, and a notice waits ${String(NOTICE_WAIT_US)}`,
        );

      const submitted = await measure(cluster, "cost:submitted", [0, 1]);
      print("through another node", submitted);
      expectAbout(submitted.total.submitted_rounds, 1, "rounds by Submit");
      expectOneFlushAndRecord(submitted);
      expectAbout(submitted.total.messages_sent, 5, "messages", ASK_ALL * 1.1);
      expect(own.total.two_phase_rounds + submitted.total.two_phase_rounds).toBe(0);
    });
  });
});
