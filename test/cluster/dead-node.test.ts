// Goal: clients of two nodes see no interruption when the third one dies or freezes. For keys whose leader it was, the
// first write takes one more round, not a timeout. Method: writing keys through the third node makes it their leader.
// After it is killed, each key is written through the others, and all latencies go into a histogram. Only the long
// form limits these times. test/replica/dead-leader.test.ts does so on virtual time.
import { describe, expect, it } from "vitest";
import { type Cluster, type ClusterNode, TIMED, withCluster } from "../support/cluster.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { histogram, quantile } from "./loads/histogram.ts";
import { nowUs } from "./loads/workload.ts";

const KEYS = 150;
const GAP_BOUND_US = 1_000_000;

async function timedSet(client: RespClient, key: string, value: string): Promise<number> {
  const start = nowUs();
  await client.must("SET", key, value);
  return nowUs() - start;
}

/** Writes each key once. The two clients share the keys, and each writes one after the other. */
async function writeKeys(clients: readonly RespClient[], keys: readonly string[], value: string): Promise<number[]> {
  const writers = clients.map(async (client, place) => {
    const latencies: number[] = [];
    for (let i = place; i < keys.length; i += clients.length) {
      latencies.push(await timedSet(client, keys[i] ?? "", value));
    }
    return latencies;
  });
  return (await Promise.all(writers)).flat();
}

interface Steady {
  stop(): Promise<number[]>;
}

/** Writes keys of its own continuously, to find interruptions. */
function writeSteadily(client: RespClient, name: string): Steady {
  let running = true;
  const loop = (async () => {
    const latencies: number[] = [];
    for (let i = 0; running; i++) latencies.push(await timedSet(client, `${name}:${String(i % 20)}`, String(i)));
    return latencies;
  })();
  return {
    stop: () => {
      running = false;
      return loop;
    },
  };
}

async function twoPhaseRounds(nodes: readonly ClusterNode[]): Promise<number> {
  const infos = await Promise.all(nodes.map((node) => node.info()));
  return infos.reduce((sum, info) => sum + Number(info.get("two_phase_rounds") ?? Number.NaN), 0);
}

async function showFailure(cluster: Cluster, what: string, fail: (victim: ClusterNode) => Promise<void> | void) {
  const [survivorA, survivorB, victim] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  const keys = Array.from({ length: KEYS }, (_, i) => `led:${String(i)}`);
  const through = await victim.connect();
  for (const key of keys) await through.must("SET", key, "0");
  for (const key of keys) await through.must("SET", key, "1");
  const survivors = [survivorA, survivorB];
  const clients = await Promise.all(survivors.map((node) => node.connect()));
  const loops = await Promise.all(
    survivors.map(async (node, i) => writeSteadily(await node.connect(), `own:${String(i)}`)),
  );
  const before = await writeKeys(
    clients,
    Array.from({ length: KEYS }, (_, i) => `other:${String(i)}`),
    "0",
  );
  const roundsBefore = await twoPhaseRounds(survivors);

  await fail(victim);
  const first = await writeKeys(clients, keys, "2");
  const rounds = (await twoPhaseRounds(survivors)) - roundsBefore;
  const second = await writeKeys(clients, keys, "3");
  const steady = (await Promise.all(loops.map((loop) => loop.stop()))).flat();
  console.log(
    [
      histogram(`before (${what})`, before),
      histogram(`first write of a key whose leader is down (${String(rounds)} two-phase rounds)`, first),
      histogram("second write of the same keys", second),
      histogram("steady writes of other keys over the whole time", steady),
    ].join("\n"),
  );

  expect(rounds, "two phases, once per key whose leader is down").toBeGreaterThanOrEqual(KEYS * 0.9);
  if (!TIMED) return;
  // On a busy machine every write takes longer, with or without a dead node.
  const boundUs = GAP_BOUND_US + 10 * Math.max(...before);
  expect(Math.max(...steady), "no gap").toBeLessThan(boundUs);
  expect(Math.max(...first), "no time-out").toBeLessThan(boundUs);
  expect(quantile(first, 0.5), "one more round").toBeLessThan(4 * quantile(before, 0.5) + 10_000);
  expect(quantile(second, 0.5), "only for the first write").toBeLessThan(3 * quantile(before, 0.5) + 10_000);
}

describe("two nodes of three", { tags: "slow" }, () => {
  it(`take over the keys of the third when it is killed${TIMED ? ", without interruption" : ""}`, async () => {
    await withCluster({}, async (cluster) => {
      await showFailure(cluster, "then killed with -9", (victim) => victim.kill());
    });
  });

  it("continue without interruption when the third freezes", { tags: "long" }, async () => {
    await withCluster({}, async (cluster) => {
      await showFailure(cluster, "then frozen with SIGSTOP", (victim) => {
        victim.process?.child.kill("SIGSTOP");
      });
    });
  });
});
