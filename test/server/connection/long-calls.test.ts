// Goal: a long call is applied once, although its client has a timeout. Method: a real server whose commits the test delays.
import { connect } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { AwaitedCalls } from "../../../src/server/connection/awaited-calls.ts";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.ts";
import { until } from "../../support/processes.mjs";
import { TestCluster } from "../../support/test-cluster.ts";

const COUNT = 200;
const QUEUE = `MULTI\r\n${Array.from({ length: COUNT }, (_, at) => `HINCRBY account:${at} points 1\r\n`).join("")}`;
const QUEUED = `+OK\r\n${"+QUEUED\r\n".repeat(COUNT)}`;

async function sendWithSlowCommit(request: string) {
  const cluster = await TestCluster.start(1);
  const { commits } = cluster.node(0).service;
  const slow = vi.spyOn(commits, "commit").mockImplementationOnce(() => undefined);
  const socket = connect(cluster.servers[0]?.client.port ?? 0, "127.0.0.1").setEncoding("latin1");
  onTestFinished(() => void socket.destroy());
  const pieces: string[] = [];
  socket.on("data", (text: string) => pieces.push(text)).write(request);
  const commit = async (): Promise<void> => {
    await until("the commit begins", () => slow.mock.calls.length > 0);
    for (const call of slow.mock.calls.slice(0, 1)) commits.commit(...call);
  };
  return { cluster, socket, pieces, commit };
}

it("keeps sending during a long EXEC, and changes no byte", async () => {
  const { pieces, commit } = await sendWithSlowCommit(`${QUEUE}EXEC\r\nPING\r\n`);
  await until("bytes keep coming", () => pieces.length > 3);
  await commit();
  await until("all is answered", () => pieces.join("").endsWith("+PONG\r\n"));
  expect(pieces.join("")).toBe(`${QUEUED}*${COUNT}\r\n${":1\r\n".repeat(COUNT)}+PONG\r\n`);
});

it("holds nothing back from a client that reads before its EXEC", async () => {
  const { pieces } = await sendWithSlowCommit(QUEUE);
  await until("all is answered", () => pieces.join("") === QUEUED);
  expect(pieces.length).toBeLessThan(10);
});

it.each([
  ["has waited", 7, 0],
  ["closes at once", 0, 2],
])("commits only what is wanted, if a client %s", async (_, awaitedPieces, stored) => {
  const { cluster, socket, pieces, commit } = await sendWithSlowCommit(`${QUEUE}EXEC\r\nSET done 1\r\n`);
  if (awaitedPieces > 0) await until("the client has waited", () => pieces.length > awaitedPieces);
  socket.end();
  await until("the node has seen the end", () => pieces.join("") === QUEUED);
  await commit();
  await until("the connection is closed", () => socket.closed);
  expect(await cluster.ask(0, "EXISTS", "account:0", "done")).toBe(stored);
});

it.each([
  ["a timeout of a second", 1000, null, 1],
  ["a short wait", 500, null, 0],
  ["further commands", 3000, 2900, 0],
])("judges a client that leaves after %s", (_, leftMs, inputMs, withdrawals) => {
  const time = new VirtualTime();
  const calls = new AwaitedCalls(new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 }), {
    get silentMs() {
      return Math.floor(time.nowUs / 1000);
    },
  });
  const withdraw = vi.fn<() => void>();
  calls.add({ isWaiting: false, losses: 0, cancel: () => undefined, withdraw });
  time.runUntil((inputMs ?? leftMs) * 1000);
  if (inputMs !== null) calls.onInput();
  time.runUntil(leftMs * 1000);
  calls.onClientLeft();
  expect(withdraw).toHaveBeenCalledTimes(withdrawals);
});

it.each([
  [100, 0],
  [5000, 1],
])("judges a bulk transaction that begins after its client has left, %d ms behind its input", (ms, withdrawals) => {
  const clock = new VirtualClock(new VirtualTime(), { enter: (run) => run() }, { wallOffsetMs: 0 });
  const [calls, withdraw] = [new AwaitedCalls(clock, { silentMs: 0 }), vi.fn<() => void>()];
  calls.onClientLeft(ms);
  calls.add({ isWaiting: false, losses: 0, cancel: () => undefined, withdraw });
  expect(withdraw).toHaveBeenCalledTimes(withdrawals);
});
