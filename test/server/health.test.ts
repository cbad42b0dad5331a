// Goal: probes, metrics, reports and the log agree on the state of a node, and a node that is cut off sends its clients away.
// Method: real nodes over stores in memory.
import { pino } from "pino";
import { describe, expect, it, onTestFinished } from "vitest";
import type { ClusterReport } from "../../src/services/monitoring/cluster-report.ts";
import { ProblemLog } from "../../src/services/monitoring/problem-log.ts";
import type { RunningServer } from "../../src/server/server.ts";
import { freePort, until } from "../support/processes.mjs";
import { ask, startHttpNode } from "./http/http-harness.ts";
import { startNodes } from "./three-nodes.ts";
import { Vitals } from "../../src/services/monitoring/vitals.ts";
import { realPlatform } from "../../src/services/common/platform.ts";
import { secondsToFullOf, spaceLevelOf } from "../../src/replica/stats/space-outlook.ts";
import { MemoryStore } from "../../src/sim/store/memory-store.ts";
import { all, around } from "../verification/swarm/mutants/replaced.ts";

function get(server: RunningServer | undefined, path: string) {
  return ask(`http://127.0.0.1:${server?.http?.port}${path}`);
}

it("reports one voter with two learners as not ready everywhere, until a learner votes", async () => {
  const { servers, connect } = await startNodes();
  for (const node of [1, 2]) await connect(node).ask("REPLICA", "LEARNER", "ON");
  for (const [node, server] of servers.entries()) {
    await until("the node is not ready", async () => (await get(server, "/readyz")).status === 503);
    expect(JSON.stringify(await connect(node).ask("CLUSTER", "INFO"))).toContain("cluster_state:fail");
    expect((await get(server, "/metrics")).text).toMatch(/^plogdb_problem\{kind="no-majority".* 1$/m);
  }
  const { slots, problems } = JSON.parse((await get(servers[0], "/v1/cluster")).text) as ClusterReport;
  expect(slots.served).toBe(0);
  expect(problems[0]?.text).toContain("n2 and n3 do not vote");
  await connect(1).ask("REPLICA", "LEARNER", "OFF");
  for (const server of servers) await until("it is ready", async () => (await get(server, "/readyz")).status === 200);
});

it("reports a node as full while it refuses writes, although its engine still hopes for merge", async () => {
  const { server, client } = await startHttpNode({ timeouts: { requestMs: 600, cutOffMs: 60_000 } });
  let isShort = true;
  const hoping = { level: "hard", secondsToFull: 10_000 } as const;
  const patch = all(
    around(MemoryStore, "isLowOnSpace", () => isShort),
    around(MemoryStore, "stats", (stats) => ({ ...stats(), space: { ...stats().space, ...(isShort ? hoping : {}) } })),
  );
  onTestFinished(patch());
  await until("writes are refused at once", async () =>
    JSON.stringify(await client.ask("SET", "key", "value")).includes("DISKFULL the volumes of this node are full"),
  );
  await until("INFO says so", async () => JSON.stringify(await client.ask("INFO")).includes("space_level:full"));
  const metrics = (await get(server, "/metrics")).text;
  expect(metrics).toMatch(/^plogdb_problem\{kind="full".* 1$/m);
  expect(metrics).toMatch(/^plogdb_node_seconds_to_full 0$/m);
  const problems = async () => (JSON.parse((await get(server, "/v1/cluster")).text) as ClusterReport).problems;
  expect(await problems()).toMatchObject([{ severity: "critical", text: "n1 is full and refuses writes." }]);
  isShort = false;
  await until("the problem ends", async () => (await problems()).length === 0);
});

it.each([
  ["hard", 2000, 60, "full"],
  ["hard", 60_000, 60, "hard"],
  ["hard", 60_000, 112, "full"],
  ["soft", 2000, 60, "soft"],
  ["soft", 2000, 112, "full"],
  ["soft", 60_000, 112, "soft"],
])("reports the level %s, %i ms after a refusal and with %i of 128 MiB live, as %s", (level, tick, mib, reported) => {
  const space = { level, usableBytes: 120 << 20, liveBytes: mib << 20, totalExtents: 64 };
  const figures = {
    context: { tick, space: { shortage: null, fullTick: 0 } },
    store: { bytesTotal: 128 << 20, space },
  };
  expect(spaceLevelOf(figures as Parameters<typeof spaceLevelOf>[0])).toBe(reported);
});

it.each([
  [0, 111],
  [100, 11],
  [115, 0],
])("expects a store of 128 MiB with %i MiB of data to refuse writes after %i MiB more", (liveMiB, seconds) => {
  const growingByOneMiB = { usableBytes: 120 << 20, liveBytes: liveMiB << 20, secondsToFull: 120 - liveMiB };
  const store = { bytesTotal: 128 << 20, space: { ...growingByOneMiB, level: "soft", totalExtents: 64 } };
  const figures = { context: { space: { shortage: null } }, store };
  expect(secondsToFullOf(figures as Parameters<typeof secondsToFullOf>[0])).toBe(seconds);
});

describe("a node without a majority", () => {
  async function leftAlone(cutOffMs: number) {
    const { servers, connect } = await startNodes(undefined, { timeouts: { requestMs: 1500, cutOffMs } });
    const [client, subscriber, waiter] = [connect(0), connect(0), connect(0)];
    await subscriber.ask("SUBSCRIBE", "news");
    const waited = waiter.ask("VWAIT", "key", "0", "60000");
    const has = async (field: string) => JSON.stringify(await client.ask("INFO", "clients")).includes(field);
    await until("the client waits", () => has("blocked_clients:1"));
    await client.ask("GET", "key");
    for (const server of servers.slice(1)) await server.close();
    return { client, waited, has };
  }

  it("ends subscriptions and waits, refuses requests, and can be inspected", async () => {
    const { client, waited, has } = await leftAlone(200);
    await until("the subscriber is gone", () => has("pubsub_clients:0"));
    expect(await has("blocked_clients:0")).toBe(true);
    expect(JSON.stringify(await waited)).toContain("cut off");
    for (const words of [
      ["GET", "a"],
      ["FLUSHALL"],
      ["EVAL", "return redis.call('get', KEYS[1])", "1", "a"],
      ["SET", "a", "1"],
      ["PUBLISH", "news", "lost"],
    ]) {
      expect(JSON.stringify(await client.ask(...words))).toContain("NOQUORUM this node is cut off");
    }
    expect(JSON.stringify(await client.ask("REPLICA", "STATUS"))).toContain("Reads and writes fail at once");
  });

  it("keeps its clients with cutOffMs: 0", async () => {
    const { client, has } = await leftAlone(0);
    expect(JSON.stringify(await client.ask("GET", "a"))).toMatch(/NOQUORUM.*in time/);
    expect(await has("pubsub_clients:1")).toBe(true);
  });
});

it("answers nothing but the probes on their own port", async () => {
  const port = await freePort();
  await startHttpNode({ probes: { host: "127.0.0.1", port } });
  const answers = await Promise.all(
    ["livez?ts=1", "readyz?verbose", "metrics"].map((path) => ask(`http://127.0.0.1:${port}/${path}`)),
  );
  expect(answers).toMatchObject([{ status: 200 }, { status: 200, text: "ready\n" }, { status: 404 }]);
});

it("logs a lasting problem with its remedy once per hour, and its end", () => {
  const lines: unknown[] = [];
  const log = new ProblemLog(pino({}, { write: (line) => lines.push(JSON.parse(line)) }));
  const full = { kind: "full", severity: "critical", text: "Full.", remedy: "Delete." } as const;
  for (let second = 0; second < 5000; second++)
    log.update(second === 1 || (second > 9 && second < 4000) ? [full] : [], second * 1000);
  const line = { level: 50, problem: "full", msg: "Full. Delete." };
  expect(lines).toMatchObject([line, line, { ended: "full" }]);
});

it("announces no end of a warning that has come true", () => {
  const changes: string[] = [];
  const log = new ProblemLog(pino({ enabled: false }), ({ kind }, isOver) => changes.push(`${kind} ${isOver}`));
  for (const [step, kind] of ["low-on-space", "low-on-space", "full", "full"].entries())
    log.update([{ kind, severity: "warning", text: "", remedy: "" }], 2000 * step);
  expect(changes).toEqual(["low-on-space false", "full false"]);
});

it("gives each worker its part of the machine's memory", () => {
  const vitals = new Vitals({ ...realPlatform(), memoryLimitBytes: 4000 });
  expect(["n1", "n1.2/4"].map((id) => vitals.memoryLimitOf(id))).toEqual([4000, 1000]);
});
