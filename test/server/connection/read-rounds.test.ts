// Goal: pipelines of plain reads take one exchange with a peer, and keep the rules that calls keep. Method: three real
// servers. The simulator's profile "connections" checks their order beside writers and faults.
import { expect, it, onTestFinished, vi } from "vitest";
import { until } from "../../support/processes.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { bulk } from "../sessions.ts";
import { Connection } from "../../../src/server/connection/connection.ts";
import { Pipeline } from "../../../src/server/connection/pipeline.ts";

const PAIRS = Array.from({ length: 200 }, (_, at) => [`key${at}`, String(at).padEnd(1000)] as const);

async function readAll(cluster: TestCluster): Promise<void> {
  const client = cluster.connect(0);
  client.send(...PAIRS.map(([key]) => ["GET", key]));
  expect(await client.receiveMany(PAIRS.length)).toEqual(PAIRS.map(([, value]) => bulk(value)));
}

it("needs no run, and no message about a single key (P39)", async () => {
  const cluster = await TestCluster.start(3);
  await cluster.fill(0, PAIRS);
  const { service } = cluster.node(0);
  const load = vi.spyOn(service.commits, "load");
  const steps = (): number => service.stats().fastSteps + service.stats().generalSteps;
  let before = 0;
  const isAtRest = async (): Promise<boolean> => {
    before = steps();
    load.mockClear();
    await readAll(cluster);
    return steps() - before < PAIRS.length / 10 && load.mock.calls.length === 0;
  };
  const loads = (): string[] => load.mock.calls.map(([keys, how]) => `${keys.length} ${how}`);
  await until("the keys are at rest", isAtRest, undefined, () => `${steps() - before} steps; ${loads().join(", ")}`);
});

it("answers as single reads do, whatever its keys hold", async () => {
  const cluster = await TestCluster.start(1);
  const client = cluster.connect(0);
  await client.must("SET", "text", "a");
  await client.must("SET", "brief", "b", "PX", "1");
  await client.must("RPUSH", "list", "c");
  await client.must("SETRANGE", "long", "300000", "d");
  await until("a value has expired", async () => (await client.must("EXISTS", "brief")) === 0);
  for (const keys of [
    ["text", "none", "text", "list", "brief"],
    ["text", "long"],
  ]) {
    const reads = keys.flatMap((key) => ["GET", "STRLEN"].map((name) => [name, key]));
    const singles: unknown[] = [];
    for (const read of reads) {
      client.send(read);
      singles.push(...(await client.receiveMany(1)));
    }
    client.send(...reads);
    expect(await client.receiveMany(reads.length)).toEqual(singles);
  }
});

it("stays within the limit of the output", async () => {
  const cluster = await TestCluster.start(3, { limits: { maxOutputBytes: 64 << 10 } });
  await cluster.fill(0, PAIRS);
  await readAll(cluster);
});

it("follows the clients that an earlier round has woken", async () => {
  const cluster = await TestCluster.start(3);
  const [waiter, client] = [cluster.connect(0), cluster.connect(0)];
  waiter.send(["BLPOP", "queue", "0"]);
  await until("it waits", async () => JSON.stringify(await client.must("INFO")).includes("blocked_clients:1"));
  client.send(["RPUSH", "queue", "x"], ["TTL", "other"], ["TTL", "queue"]);
  expect(await client.receiveMany(3)).toEqual([1, -2, -2]);
});

it("takes no element for a client that has left while its blocking command waited for a turn", async () => {
  const cluster = await TestCluster.start(1);
  const [worker, client] = [cluster.connect(0), cluster.connect(0)];
  const [turns, closes] = [vi.spyOn(Pipeline.prototype, "mayStart"), vi.spyOn(Connection.prototype, "end")];
  onTestFinished(() => [turns, closes].forEach((spy) => spy.mockRestore()));
  turns.mockReturnValue(false);
  worker.send(["BLPOP", "queue", "0"], ["PING"]);
  await until("it asks for a turn", () => turns.mock.contexts.length > 0);
  worker.close();
  await until("the node sees the end", () => closes.mock.calls.length > 0);
  turns.mockReturnValue(true);
  (turns.mock.contexts[0] as Pipeline).onAdmitted();
  await until("the connection is gone", async () =>
    JSON.stringify(await client.must("INFO")).includes("connected_clients:1"),
  );
  await client.must("RPUSH", "queue", "x");
  expect(await client.must("LLEN", "queue")).toBe(1);
});
