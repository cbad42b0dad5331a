// Goal: `plogdb server` warms up only beside a substantial load, says so in the console, and obeys `warmUp` (S6, S7).
// Method: processes of the unbundled command, which has the defaults of users. A slow machine reaches no given rate, so
// some of them overrate the load that they measure.
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it, vi } from "vitest";
import type { ClusterReport, EventsReport } from "../../src/services/monitoring/cluster-report.ts";
import { type ClusterNode, withCluster } from "../support/cluster.mjs";
import { PATIENT } from "../support/patience.mjs";
import { pause, until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const OPTIONS = { storage: "{ size: 64MiB, durability: none }", extra: PATIENT };
const OVERRATING = `
  const load = (path) => import(${JSON.stringify(new URL("../../src/", import.meta.url))} + path);
  const [{ PeerLoad }, { LoadSignal }, { Node }, { Histogram }] = await Promise.all(
    ["server/warm-up/peer-load.ts", "base/load-signal.ts", "node/node.ts", "services/monitoring/histogram.ts"].map(load),
  );
  const { measure } = PeerLoad.prototype;
  PeerLoad.prototype.measure = function (...all) {
    return measure.apply(this, all) > 0 ? 1000 : null;
  };
  const { record } = Histogram.prototype;
  Histogram.prototype.record = function (...all) {
    for (let times = 0; times < 50; times++) record.apply(this, all);
  };
  Object.defineProperty(LoadSignal.prototype, "havePeersClients", { value: true });
  Object.defineProperty(Node.prototype, "leastWriteUs", { value: 1 });
  await load("cli/main.ts");`;

// These servers start as those of users do.
beforeEach(() => {
  vi.stubEnv("PLOGDB_TEST_LAZY", undefined);
  return () => vi.unstubAllEnvs();
});

/** From its next start on, any load of its peers is substantial, and its own writes are many and quick. */
function overrate(node: ClusterNode): void {
  node.command = join(temporaryDirectory(), "plogdb.mjs");
  writeFileSync(node.command, OVERRATING);
}

const get = ({ plan }: ClusterNode, path: string): Promise<Response> =>
  fetch(`http://127.0.0.1:${plan.httpPort}${path}`, { headers: { connection: "close" } });

async function warmUps(node: ClusterNode): Promise<string> {
  const { events } = (await (await get(node, "/v1/events")).json()) as EventsReport;
  return events.flatMap(({ text }) => /^n\d warms up[^,:]*/.exec(text) ?? []).join();
}

async function restart(node: ClusterNode): Promise<void> {
  await node.kill();
  await node.start();
  await until(
    "it settles or warms up",
    async () => (await get(node, "/readyz?settled")).ok || (await warmUps(node)) !== "",
  );
}

/** Sends the commands up to six times a second while `body` runs. */
async function beside(node: ClusterNode, commands: string[][], body: () => Promise<void>): Promise<void> {
  const [client, end] = [await node.connect(), new AbortController()];
  const load = async (): Promise<void> => {
    while (!end.signal.aborted) await Promise.all([pause(150), ...commands.map((words) => client.call(words, 60_000))]);
  };
  await Promise.all([load(), body().finally(() => end.abort())]);
  client.close();
}

it("a restarted server warms up only beside a busy node, unless its setting forbids it", { tags: "slow" }, () =>
  withCluster(OPTIONS, async (cluster) => {
    const [n1, n2, n3] = [cluster.node(0), cluster.node(1), cluster.node(2)];
    await beside(n1, [["GET", "key"]], () => restart(n3));
    expect(await warmUps(n1)).toBe("");

    for (const node of [n2, n3]) overrate(node);
    appendFileSync(n2.plan.configFile, "warmUp: false\n");
    await n3.kill();
    await n2.kill();
    await beside(n1, [["GET", "key"]], async () => {
      await Promise.all([n2.start(), n3.start()]);
      await until("n3 warms up", async () => (await warmUps(n3)) !== "");
      await until("n2 settles", async () => (await get(n2, "/readyz?settled")).ok);
    });
    expect(await warmUps(n3)).toBe("n3 warms up");

    const written = async (): Promise<number> => Number((await n3.info()).get("records_written"));
    await until("its requests write", async () => (await written()) > 200);
    const { nodes } = (await (await get(n3, "/v1/cluster")).json()) as ClusterReport;
    expect(nodes[2]?.report?.writes.count, "the load that other nodes see").toBe(0);
  }),
);

it("a server with many writes takes keys over while all nodes are healthy", { tags: "slow" }, () =>
  withCluster({ storage: OPTIONS.storage, extra: PATIENT }, async (cluster) => {
    const n1 = cluster.node(0);
    appendFileSync(n1.plan.configFile, "warmUp: true\n");
    overrate(n1);
    await n1.kill();
    await n1.start();
    await beside(n1, [["SET", "key", "value"]], () =>
      until("it drills", () => n1.process?.stderr.includes("rehearses a failover") === true),
    );
    expect(await warmUps(n1), "operators need not know").toBe("");
  }),
);
