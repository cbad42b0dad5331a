// Goal: a cluster stays linearizable while it collects deleted keys that clients write again, and its nodes are killed,
// stopped or cut off. The version of a key may jump only while the key is absent, and only upwards (F1, F17). Method: a
// pass over all hash ranges takes a second. Each round waits until clients have seen new jumps, and then causes a fault.
// The fault follows a report of a frozen hash range at once, but the freeze can end before it. PLOGDB_LONG=1 runs more
// rounds. PLOGDB_SEED=n repeats the random choices. The second test needs root, ip and nft.
import { describe, expect, it, onTestFinished } from "vitest";
import { type HistoryOperation, VERSIONS_PER_POSITION } from "../verification/swarm/history.ts";
import { checkHistory, describeFailures, MAX_CONFIGURATIONS } from "../verification/swarm/linearizability.ts";
import { type Cluster, type ClusterNode, LONG, SEED, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { Network, whyNoNetwork } from "../support/network.mjs";
import { nowUs, Workload } from "./loads/workload.ts";

const ROUNDS = LONG ? 20 : 2;
const JUMPS_PER_ROUND = LONG ? 5 : 3;
/** A node stays away until each other node has acknowledged this many writes. */
const WRITES_WITHOUT = 100;
const COLLECTING = "collection: { passSeconds: 1 }";
/** Nodes begin no collection while their flushes are slow (F16), so a busy machine can delay a round for long. */
const HANGS_MS = 240_000;

/** The version in the reply, or 0 if the reply has none. */
function versionSeen({ call, outcome }: HistoryOperation): number {
  if (outcome.status !== "replied") return 0;
  const { reply } = outcome;
  if (call.kind === "set-version" && typeof reply === "number") return reply;
  return typeof reply === "object" && reply !== null ? reply[0] : 0;
}

/** How often clients have seen a version that is far above all earlier ones of its key. */
function countJumps(history: readonly HistoryOperation[]): number {
  const highest = new Map<string, number>();
  let jumps = 0;
  for (const operation of history) {
    const before = highest.get(operation.key) ?? 0;
    const version = versionSeen(operation);
    if (version >= before + VERSIONS_PER_POSITION) jumps++;
    if (version > before) highest.set(operation.key, version);
  }
  return jumps;
}

/** Returns when the node reports a frozen hash range. A freeze lasts some milliseconds, so there is no pause. */
async function untilFrozen(node: ClusterNode): Promise<void> {
  const deadline = performance.now() + HANGS_MS;
  for (;;) {
    const info = await node.info();
    if (Number(info.get("frozen_ranges")) > 0) return;
    if (performance.now() > deadline) throw new Error(`no freeze: ${info.get("dead_keys_problem")}`);
  }
}

/** Calls `fault` in each round, and checks the history at the end. `pinned`: clients stay with their nodes. */
async function runRounds(
  cluster: Cluster,
  pinned: boolean,
  fault: (round: number, workload: Workload) => Promise<void>,
): Promise<void> {
  console.log(`seed ${String(SEED)}`);
  const workload = new Workload(cluster, { clients: 6, counters: 4, registers: 40, seed: SEED, pinned });
  const newJumps = async (): Promise<void> => {
    const wanted = countJumps(workload.history) + JUMPS_PER_ROUND;
    let problem = "";
    const haveJumped = async (): Promise<boolean> => {
      problem = (await cluster.node(0).info()).get("dead_keys_problem") ?? "";
      return countJumps(workload.history) >= wanted;
    };
    await until("versions jump", haveJumped, HANGS_MS, () => problem);
  };
  const startUs = nowUs();
  workload.start();
  try {
    for (let round = 0; round < ROUNDS; round++) {
      await newJumps();
      await fault(round, workload);
    }
    await newJumps();
  } finally {
    await workload.stop();
  }
  await workload.readAll();
  console.log(`${String(countJumps(workload.history))} jumps; ${workload.summary()}`);
  expect(describeFailures(checkHistory(workload.history, MAX_CONFIGURATIONS, startUs))).toBe("");
}

/** Returns when the nodes have no frozen hash range, and each has acknowledged further writes. */
async function untilServing(cluster: Cluster, workload: Workload, nodes: readonly number[]): Promise<void> {
  for (const index of nodes) {
    const node = cluster.node(index);
    await until("the freeze ends", async () => (await node.info()).get("frozen_ranges") === "0", HANGS_MS);
  }
  await workload.further(WRITES_WITHOUT, nodes);
}

describe("three real nodes that collect deleted keys", { tags: "slow", timeout: (ROUNDS + 2) * HANGS_MS }, () => {
  it(`stay linearizable through ${String(ROUNDS)} kills`, async () => {
    await withCluster({ extra: COLLECTING }, (cluster) =>
      runRounds(cluster, false, async (round, workload) => {
        // Every fourth round has no single victim, and kills all nodes.
        const victim = cluster.nodes[(round + 2) % (cluster.nodes.length + 1)];
        await workload.further(20);
        await untilFrozen(victim ?? cluster.node(0));
        await (victim === undefined ? cluster.killAll() : victim.kill());
        await cluster.startAll();
      }),
    );
  });

  it("stay linearizable while single nodes are stopped with SIGSTOP, or cut off", { tags: "long" }, async ({
    skip,
  }) => {
    const why = whyNoNetwork();
    skip(why !== "", why);
    const network = Network.create(3);
    onTestFinished(() => network.destroy());
    await withCluster({ hosts: network.hosts, extra: `protectedMode: false\n${COLLECTING}` }, (cluster) =>
      runRounds(cluster, true, async (round, workload) => {
        const victim = round % cluster.nodes.length;
        const others = [...cluster.nodes.keys()].filter((index) => index !== victim);
        const child = cluster.node(victim).process?.child;
        await untilFrozen(cluster.node(victim));
        // The node is stopped first, so that its freeze cannot end while the rules of the network change.
        child?.kill("SIGSTOP");
        try {
          if (round % 2 === 1) {
            for (const other of others) network.cut(victim, other);
            child?.kill("SIGCONT");
          }
          await untilServing(cluster, workload, others);
        } finally {
          network.heal();
          child?.kill("SIGCONT");
        }
        await untilServing(cluster, workload, [victim]);
      }),
    );
  });
});
