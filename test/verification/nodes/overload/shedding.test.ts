// Goal: in an overload that does not end, a node answers in time what it can, and refuses the rest without an effect (C52).
// It refuses nothing before `timeouts.overloadMs`, and nothing of a client that waits for its replies. Method: counters on
// a simulated cluster in which work takes time.
import { expect, it } from "vitest";
import { runTask, type Task, waitFor } from "../../../../src/base/task.ts";
import { VirtualClock } from "../../../../src/sim/virtual-time.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { SimulatedServer } from "../connections/server.ts";
import type { World } from "../profile.ts";
import { runNodes } from "../run.ts";
import { TimedLine } from "./fixed-rate.ts";
import { Processor } from "./processor.ts";
import { overloadProfile } from "./profile.ts";

const OVERLOAD_MS = 1000;
const FLOOD_MS = 4000;
/** They arrive as one packet, because the simulated processor would be busy with the events of single ones. */
const PER_MS = 10;
const KEYS_OF_LINE = 50;

interface Reply {
  readonly sentMs: number;
  readonly atMs: number;
  readonly isRefused: boolean;
}

/** Returns a function that sends the INCRs of a millisecond. Each reply must count exactly those before it that were not refused. */
function counting(world: World, server: SimulatedServer, name: string, order: string, replies: Reply[]): () => void {
  const open: { readonly key: string; readonly sentMs: number }[] = [];
  const counts = new Map<string, number>();
  const line = server.connect((reply) => {
    const request = reply === "OK" ? undefined : open.shift();
    if (request === undefined) return;
    const { key, sentMs } = request;
    const isRefused = reply instanceof RespFailure && reply.message.startsWith("BUSY");
    replies.push({ sentMs, atMs: world.nowUs() / 1000, isRefused });
    if (isRefused) return;
    counts.set(key, (counts.get(key) ?? 0) + 1);
    if (reply !== counts.get(key)) world.report("counter", `${key}: ${JSON.stringify(reply)}`);
  });
  line.sendAtOnce([["CLIENT", "ORDER", order]]);
  return () => {
    const keys = Array.from({ length: PER_MS }, () => `${name}:${world.random.below(KEYS_OF_LINE)}`);
    open.push(...keys.map((key) => ({ key, sentMs: world.nowUs() / 1000 })));
    line.sendAtOnce(keys.map((key) => ["INCR", key]));
  };
}

function* flood(
  world: World,
  connections: number,
  order: string,
  replies: Reply[],
  servers: SimulatedServer[],
): Task<void> {
  const { cluster } = world;
  const tick = (resume: () => void): void => void cluster.time.after(1000, resume);
  while (!cluster.isServing) yield tick;
  for (const host of cluster.hosts) {
    const { process } = host;
    const opened = process?.opened;
    if (!process || !opened) throw new Error("a node is not open");
    yield* waitFor<null>((done) =>
      servers.push(new SimulatedServer(world, host, process, opened, () => done(null), "usual", OVERLOAD_MS)),
    );
    new Processor(cluster.time, process);
  }
  const server = servers[0] as SimulatedServer;
  const lines = Array.from({ length: connections }, (_, at) => counting(world, server, `line${at}`, order, replies));
  const patient = new TimedLine(world, server);
  const batch = Array.from({ length: 40 }, (_, at) => ["SET", `patient:${at}`, "value"]);
  for (let ms = 0; ms < FLOOD_MS; ms++) {
    lines[ms % connections]?.();
    if (patient.open === 0) patient.send(batch, () => undefined);
    yield tick;
  }
}

/** Counts the commands that were served in the first second, and those served in time in the last one. */
function served(connections: number, order: string, seed: number): { first: number; last: number } {
  const replies: Reply[] = [];
  const servers: SimulatedServer[] = [];
  const { violations } = runNodes(
    {
      ...overloadProfile(),
      workload: (world) => {
        const clock = new VirtualClock(world.cluster.time, { enter: (run) => run() }, { wallOffsetMs: 0 });
        runTask(clock, flood(world, connections, order, replies, servers));
        return {
          next: (client) => client.done(true),
          waitsFor: () => (replies.length < FLOOD_MS * PER_MS ? "replies are missing" : null),
          check: () => undefined,
        };
      },
    },
    seed,
  );
  expect(violations).toEqual([]);
  expect(servers[0]?.counters.busy).toBe(replies.filter(({ isRefused }) => isRefused).length);
  const startMs = replies[0]?.sentMs ?? 0;
  const firstRefusal = replies.find(({ isRefused }) => isRefused);
  expect((firstRefusal?.atMs ?? 0) - startMs).toBeGreaterThan(OVERLOAD_MS);
  const servedIn = (second: number): Reply[] =>
    replies.filter(({ atMs, isRefused }) => !isRefused && Math.floor((atMs - startMs) / 1000) === second);
  const inTime = servedIn(3).filter(({ sentMs, atMs }) => atMs - sentMs < 1000);
  return { first: servedIn(0).length, last: inTime.length };
}

// With 100 connections, each has an operation at the node. With 400, they also wait for their turns.
it.each([
  [100, "CONNECTION"],
  [400, "CONNECTION"],
  [100, "KEY"],
])("sheds a lasting flood on %i connections with the order %s", { tags: "slow" }, (connections, order) => {
  // Shedding comes in waves, so the last second of a single seed can be a low one.
  const runs = [1, 2, 3].map((seed) => served(connections, order, seed));
  const sumOf = (second: "first" | "last"): number => runs.reduce((sum, run) => sum + run[second], 0);
  expect(sumOf("last")).toBeGreaterThan(0.7 * sumOf("first"));
});
