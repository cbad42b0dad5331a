// Goal: a cluster stays linearizable while it collects deleted keys that clients write again, and its nodes are killed.
// The version of a key may jump only while the key is absent, and only upwards (F1, F17). Method: a pass over all hash
// ranges takes a second. Each round waits until clients have seen new jumps, and then kills one node or all of them.
// The kill follows a report of a frozen hash range at once, but the freeze can end before it. PLOGDB_LONG=1 runs more
// rounds. PLOGDB_SEED=n repeats the random choices.
import { describe, expect, it } from "vitest";
import { type HistoryOperation, VERSIONS_PER_POSITION } from "../verification/swarm/history.js";
import { checkHistory, describeFailures, MAX_CONFIGURATIONS } from "../verification/swarm/linearizability.js";
import { type ClusterNode, LONG, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { nowUs, Workload } from "./workload.js";

const SEED = Number(process.env["PLOGDB_SEED"] ?? Math.floor(Math.random() * 1e6));
const ROUNDS = LONG ? 20 : 4;
const JUMPS_PER_ROUND = 5;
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

describe("three real nodes that collect deleted keys", { tags: "slow" }, () => {
  it(`stay linearizable through ${String(ROUNDS)} kills`, { timeout: (ROUNDS + 2) * HANGS_MS }, async () => {
    console.log(`seed ${String(SEED)}`);
    await withCluster({ extra: "collection: { passSeconds: 1 }" }, async (cluster) => {
      const workload = new Workload(cluster, { clients: 6, counters: 4, registers: 40, seed: SEED });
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
          // Every fourth round has no single victim, and kills all nodes.
          const victim = cluster.nodes[round % (cluster.nodes.length + 1)];
          await untilFrozen(victim ?? cluster.node(0));
          await (victim === undefined ? cluster.killAll() : victim.kill());
          await cluster.startAll();
        }
        await newJumps();
      } finally {
        await workload.stop();
      }
      await workload.readAll();
      console.log(`${String(countJumps(workload.history))} jumps; ${workload.summary()}`);
      expect(describeFailures(checkHistory(workload.history, MAX_CONFIGURATIONS, startUs))).toBe("");
    });
  });
});
