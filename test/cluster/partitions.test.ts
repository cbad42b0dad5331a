// Goal: during any network fault, nodes with a majority continue, a minority answers nothing, and all answers are
// linearizable. The faults are a partial partition, isolation, one-way loss and random loss. Method: three real nodes
// in network namespaces, packets dropped by nftables, and 18 clients that stay with their nodes and record a history.
// The short form has the first two faults, and no limits of time. Skipped without root, ip or nft.
import { describe, expect, it } from "vitest";
import { checkHistory, describeFailures } from "../verification/swarm/linearizability.ts";
import { LONG, TIMED, SEED, withCluster } from "../support/cluster.mjs";
import { pause } from "../support/processes.mjs";
import { Network, whyNoNetwork } from "../support/network.mjs";
import { NO_COLLECTIONS, Workload } from "./loads/workload.ts";

const SECONDS = LONG ? 10 : 2;
const WRITES = LONG ? 300 : 50;
const WITHIN_MS = 1000;
const UNDER_LOSS_MS = 10_000;
/** Requests that were in progress at the cut can still be answered during this time. */
const LATE_ANSWERS_MS = TIMED ? 50 : Infinity;
const CLIENTS = 18;

interface Scenario {
  readonly name: string;
  /** Groups of nodes with a majority. Each may be without a write for at most `gapMs`. */
  readonly available: readonly (readonly number[])[];
  readonly gapMs: number;
  /** Nodes without a majority. */
  readonly silent: readonly number[];
  begin(network: Network): void;
}

const all = [0, 1, 2];
const each = all.map((node) => [node]);

const SCENARIOS: Scenario[] = [
  {
    name: "a partial partition: n1 and n3 cannot reach each other",
    available: each,
    gapMs: WITHIN_MS,
    silent: [],
    begin: (network) => {
      network.cut(0, 2);
    },
  },
  ...all.map((alone) => ({
    name: `n${String(alone + 1)} is isolated`,
    available: each.filter(([node]) => node !== alone),
    gapMs: WITHIN_MS,
    silent: [alone],
    begin: (network: Network): void => {
      for (const other of all) if (other !== alone) network.cut(alone, other);
    },
  })),
  {
    name: "n2 receives nothing from n1",
    available: each,
    gapMs: WITHIN_MS,
    silent: [],
    begin: (network) => {
      network.drop(0, 1);
    },
  },
  {
    name: "no node receives anything from n3",
    available: [[0], [1]],
    gapMs: WITHIN_MS,
    silent: [2],
    begin: (network) => {
      network.drop(2, 0);
      network.drop(2, 1);
    },
  },
  {
    name: "n1 receives nothing",
    available: [[1], [2]],
    gapMs: WITHIN_MS,
    silent: [0],
    begin: (network) => {
      network.drop(1, 0);
      network.drop(2, 0);
    },
  },
  {
    name: "30 % of all packets between nodes are lost",
    available: [all],
    gapMs: UNDER_LOSS_MS,
    silent: [],
    begin: (network) => {
      for (const [a, b] of [
        [0, 1],
        [0, 2],
        [1, 2],
      ] as const) {
        network.cut(a, b, 30);
      }
    },
  },
];

const why = whyNoNetwork();

describe.skipIf(why !== "")(`three real nodes on hosts of their own${why === "" ? "" : ` (${why})`}`, () => {
  it("are linearizable, available with a majority, and silent without one, whatever packets are lost", {
    tags: "slow",
    timeout: (SCENARIOS.length * (SECONDS + 40) + 60) * 1000,
  }, async () => {
    console.log(`seed ${String(SEED)}`);
    const network = Network.create(3);
    try {
      await withCluster({ hosts: network.hosts, extra: `protectedMode: false\n${NO_COLLECTIONS}` }, async (cluster) => {
        const workload = new Workload(cluster, {
          clients: CLIENTS,
          counters: 10,
          registers: 40,
          seed: SEED,
          pinned: true,
        });
        const writesOf = (nodes: readonly number[]): number[] =>
          workload.successes.filter(({ node, isWrite }) => isWrite && nodes.includes(node)).map(({ atMs }) => atMs);
        workload.start();
        await workload.further(WRITES, all);
        const problems: string[] = [];
        for (const { name, available, gapMs, silent, begin } of LONG ? SCENARIOS : SCENARIOS.slice(0, 2)) {
          begin(network);
          const fromMs = performance.now();
          await pause(Math.max(SECONDS * 1000, gapMs * 1.5));
          if (!TIMED) await workload.further(WRITES, available.flat());
          const toMs = performance.now();
          const gaps = available.map((nodes) => ({
            group: nodes.map((node) => `n${String(node + 1)}`).join("+"),
            ms: workload.longestGapMs(nodes, fromMs, toMs),
          }));
          const answers = workload.successes.filter(
            ({ node, sentMs, atMs }) =>
              silent.includes(node) && (sentMs > fromMs || atMs > fromMs + LATE_ANSWERS_MS) && atMs < toMs,
          ).length;
          const counts = all.map((node) => writesOf([node]).filter((at) => at > fromMs && at < toMs).length);
          network.heal();
          const healedMs = performance.now();
          await workload.further(1, all);
          const longest = gaps.map(({ group, ms }) => `${group} ${ms.toFixed(0)} ms`).join(", ");
          console.log(
            `${name}: longest time without a write: ${longest}; writes ${counts.join("/")}; ` +
              `${String(answers)} answers of a minority; all nodes write ${(performance.now() - healedMs).toFixed(0)} ms after`,
          );
          for (const { group, ms } of gaps) {
            if (TIMED && ms > gapMs) problems.push(`${name}: ${group} wrote nothing for ${ms.toFixed(0)} ms`);
          }
          if (answers > 0) problems.push(`${name}: ${String(answers)} answers of a node without a majority`);
          await workload.further(WRITES, all);
        }
        await workload.stop();
        await workload.readAll();
        const verdicts = checkHistory(workload.history);
        console.log(workload.summary());
        expect(describeFailures(verdicts)).toBe("");
        expect(problems).toEqual([]);
      });
    } finally {
      network.destroy();
    }
  });
});
