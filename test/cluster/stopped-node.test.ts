// Goal: a node that is frozen during its work (SIGSTOP) and continues a minute later does no harm. Histories stay
// linearizable, and the other nodes continue. Requests that clients or peers have given up never take effect. Method:
// three real processes and clients that stay with their nodes and record a history. Writes of clients that have
// disconnected wait in the sockets of the frozen node. PLOGDB_LONG=1 runs the full minute.
import { describe, expect, it } from "vitest";
import { checkHistory, describeFailures } from "../verification/swarm/linearizability.ts";
import { type ClusterNode, LONG, TIMED, SEED, withCluster } from "../support/cluster.mjs";
import { pause, until } from "../support/processes.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { NO_COLLECTIONS, Workload } from "./loads/workload.ts";

const STOP_MS = LONG ? 60_000 : 5_000;
/** Longer than the time limit of a node (3 s) and of the clients. */
const GIVEN_UP_MS = 6_000;
/** Longer than the time for which a node takes new input for old. */
const SLOW_READ_MS = 700;
const KEYS = 40;
const WRITES = LONG ? 1000 : 100;
const OTHERS = [0, 2];
/** Only the long form limits times, because it has the machine to itself. */
const GAP_MS = 1000;

function names(prefix: string): string[] {
  return Array.from({ length: KEYS }, (_, i) => `${prefix}:${String(i)}`);
}

async function readAll(client: RespClient, keys: readonly string[]): Promise<unknown[]> {
  return Promise.all(keys.map((key) => client.readInTime("GET", key)));
}

/** Waits until the nodes serve and work on no key. Then they have done whatever they will do with old requests. */
async function untilIdle(...nodes: readonly ClusterNode[]): Promise<void> {
  for (const node of nodes) await node.serving();
  for (const node of nodes) await until("the node is idle", async () => (await node.info()).get("lanes") === "0");
}

describe("a node that is stopped and continues", { tags: "slow" }, () => {
  it(`keeps histories linearizable after a stall of ${String(STOP_MS / 1000)} s during its proposals`, {
    timeout: STOP_MS + 300_000,
  }, async () => {
    console.log(`seed ${String(SEED)}`);
    await withCluster({ extra: NO_COLLECTIONS }, async (cluster) => {
      const workload = new Workload(cluster, { clients: 18, counters: 10, registers: 40, seed: SEED, pinned: true });
      workload.start();
      await workload.further(WRITES, [0, 1, 2]);
      const victim = cluster.node(1);
      const stoppedMs = performance.now();
      victim.process?.child.kill("SIGSTOP");
      await pause(STOP_MS);
      await workload.further(WRITES, OTHERS);
      const wokenMs = performance.now();
      victim.process?.child.kill("SIGCONT");
      await workload.further(1, [1]);
      const wakingMs = performance.now() - wokenMs;
      await workload.further(WRITES, [0, 1, 2]);
      const endMs = performance.now();
      await workload.stop();
      await workload.readAll();

      const gaps = OTHERS.map((node) => workload.longestGapMs([node], stoppedMs, endMs));
      console.log(
        `longest interruptions of the others ${gaps.map((ms) => ms.toFixed(0)).join(", ")} ms; it writes ${wakingMs.toFixed(0)} ms after; ${workload.summary()}`,
      );
      expect(describeFailures(checkHistory(workload.history))).toBe("");
      if (TIMED) for (const gap of gaps) expect(gap).toBeLessThan(GAP_MS);
    });
  });

  it("does not start requests afterwards that its clients and peers have given up", async () => {
    await withCluster({}, async (cluster) => {
      const [first, victim, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
      const [pending, forwarded, fresh] = [names("pending"), names("forwarded"), names("fresh")];
      const through = await victim.connect();
      // Writing the keys through this node makes it the leader of their next positions.
      for (const key of [...pending, ...forwarded]) await through.must("SET", key, "before");
      const reader = await first.connect();

      victim.process?.child.kill("SIGSTOP");
      const late = await victim.connect(); // the kernel accepts the connection, but the process does not
      for (const key of pending) void through.call(["SET", key, "zombie"], GIVEN_UP_MS);
      for (const key of fresh) void late.call(["SET", key, "zombie"], GIVEN_UP_MS);
      third.process?.child.kill("SIGSTOP"); // no majority: requests that the first node forwards to this one stay undecided
      const outcomes = await Promise.all(forwarded.map((key) => reader.call(["SET", key, "zombie"], 2 * GIVEN_UP_MS)));
      expect(outcomes.filter(({ status }) => status !== "reply")).toEqual([]);
      through.close();
      late.close();
      third.process?.child.kill("SIGCONT");
      await untilIdle(first, third);
      const keys = [...pending, ...forwarded, ...fresh];
      const before = await readAll(reader, keys);
      expect(before.slice(0, KEYS)).toEqual(pending.map(() => "before"));

      victim.process?.child.kill("SIGCONT");
      await untilIdle(victim, first, third);
      expect(await readAll(reader, keys)).toEqual(before);
      const again = await victim.connect();
      expect(await readAll(again, keys)).toEqual(before);
      await again.must("SET", pending[0] ?? "", "after");
      expect(await reader.must("GET", pending[0] ?? "")).toBe("after");
      for (const client of [again, reader]) client.close();
    });
  });

  it("refuses old commands that would write only after a slow read", async () => {
    await withCluster({}, async (cluster) => {
      const [victim, others] = [cluster.node(1), OTHERS.map((at) => cluster.node(at))];
      const pipelines = [
        ["SET a zombie", "SET b zombie"],
        ["HSET c field zombie"],
        ["EVAL redis.call('set',KEYS[1],'zombie') 1 d"],
        ["WATCH e", "MULTI", "SET e zombie", "EXEC"],
        ["FLUSHALL"],
      ];
      const clients = await Promise.all(pipelines.map(() => victim.connect()));
      for (const client of clients) await client.must("SET", "kept", "before");
      await untilIdle(victim, ...others);

      for (const node of cluster.nodes) node.process?.child.kill("SIGSTOP");
      const replies = clients.map(async (client, at) => {
        const sent = (pipelines[at] ?? []).map((line) => client.call(line.split(" "), 60_000));
        return JSON.stringify((await Promise.all(sent)).at(-1));
      });
      await pause(GIVEN_UP_MS);
      victim.process?.child.kill("SIGCONT");
      await pause(SLOW_READ_MS);
      for (const node of others) node.process?.child.kill("SIGCONT");

      expect(await Promise.all(replies)).toEqual(pipelines.map(() => expect.stringMatching(/BUSY|NOQUORUM/)));
      await untilIdle(victim, ...others);
      for (const client of clients) {
        expect(await client.readInTime("EXISTS", "a", "b", "c", "d", "e")).toBe(0);
        expect(await client.readInTime("GET", "kept")).toBe("before");
        await client.must("SET", "new", "after");
        client.close();
      }
    });
  });
});
