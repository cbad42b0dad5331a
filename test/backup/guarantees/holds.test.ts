// Goal: a restore holds its own keys at every node, also against scripts, and disturbs no user of other keys.
// Method: real nodes in this process, whose restore stops before its first write; and one node on virtual time.
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { expect, it, onTestFinished, vi } from "vitest";
import { connect, loadConfig, openServer } from "../../../src/index.ts";
import { type HoldHost, KeyHold } from "../../../src/services/backup/restore-hold.ts";
import { encodeMessage } from "../../../src/services/common/node-message.ts";
import type { Answers } from "../../../src/services/common/node-calls.ts";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.ts";
import { PortsTarget } from "../../../src/tools/transfer/backup/ports-target.ts";
import type { ReplySink } from "../../../src/values/keys.ts";
import type { ReadOutcome } from "../../../src/values/operation.ts";
import { PATIENT, STORAGE } from "../../api/real-nodes.ts";
import { openClient } from "../../server/harness.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { backup, restore } from "../commands.ts";
import { TestCluster } from "../nodes.ts";

/** Restores the prefix "a:" exactly, and runs `during` under its hold. */
async function withHold(cluster: TestCluster, from: string, during: () => Promise<void>): Promise<void> {
  const spy = vi.spyOn(PortsTarget.prototype, "isEmpty").mockImplementationOnce(() => during().then(() => false));
  onTestFinished(() => spy.mockRestore());
  expect(await restore(cluster, from, { prefixes: ["a:"], policy: "replace", exact: true })).toMatchObject({ code: 0 });
  expect(spy).toHaveBeenCalledOnce();
}

async function start() {
  const cluster = await TestCluster.plan(1, { store: "files", settings: { storage: STORAGE } });
  const server = await openServer(loadConfig(cluster.config, {}, {}));
  onTestFinished(() => server.close());
  await server.node.ready;
  const [from, { port }] = [join(temporaryDirectory(), "backup"), server.client];
  await server.node.set("a:key", "saved");
  await backup(cluster, from);
  await openClient(port).must("MSET", "a:key", "wrong", "a:later", "wrong");
  return { cluster, server, from, port };
}

it("lets BullMQ and a lock run through the restore of another prefix", { tags: "slow" }, async () => {
  const { cluster, from, port } = await start();
  const connection = { host: "127.0.0.1", port };
  const [errors, done]: [unknown[], string[]] = [[], []];
  const queue = new Queue("mail", { connection }).on("error", (error) => errors.push(error));
  const worker = new Worker("mail", async ({ name }) => void done.push(name), { connection });
  worker.on("error", (error) => errors.push(error)).on("failed", (_job, error) => errors.push(error));
  const db = await connect({ cluster: "test", nodes: [`127.0.0.1:${port}`], requestMs: 20_000 });
  onTestFinished(async () => {
    await Promise.all([worker.close(true), queue.close(), db.close()]);
  });
  const lock = await db.lock("b:lock", { ttlMs: 600_000 });
  const run = async (name: string): Promise<void> => {
    await queue.add(name, {});
    await queue.addBulk([{ name: `${name} in bulk`, data: {} }]);
    await expect.poll(() => done, PATIENT).toContain(`${name} in bulk`);
    await (await db.lock("b:other", { ttlMs: 600_000 }))?.release();
  };
  await run("before");
  await withHold(cluster, from, () => run("during"));
  await run("after");
  expect([errors, done.length, lock?.signal.aborted]).toEqual([[], 6, false]);
  expect(await openClient(port).must("MGET", "a:key", "a:later")).toEqual(["saved", null]);
});

it("keeps scripts, lists, waits and transactions from the held keys only", { tags: "slow" }, async () => {
  const { cluster, from, port } = await start();
  const open = () => openClient(port);
  const [client, waiting, queuing, heldWaiting, heldQueuing] = [open(), open(), open(), open(), open()];
  const [popped, closed] = [
    waiting.must("BLPOP", "b:jobs", "0"),
    heldWaiting.must("BLPOP", "a:jobs", "0").catch(() => "closed"),
  ];
  await expect.poll(() => client.must("INFO", "clients"), PATIENT).toContain("blocked_clients:2");
  for (const one of [queuing, heldQueuing]) await one.must("MULTI");
  await Promise.all([queuing.must("SET", "b:key", "queued"), heldQueuing.must("SET", "a:key", "queued")]);
  const problems = async (): Promise<string> => JSON.stringify(await client.must("REPLICA", "STATUS"));
  await withHold(cluster, from, async () => {
    const write = "redis.call('SET', 'b:first', 1) return redis.call('SET', ARGV[1], 1)";
    for (const words of [
      ["EVAL", write, "0", "a:key"],
      ["EVAL", "redis.call('FLUSHDB')", "0"],
      ["SCAN", "0", "MATCH", "b*", "MATCH", "?:*"],
      ["KEYS", "a*"],
    ])
      await expect(client.must(...words)).rejects.toThrow("LOADING");
    expect(await client.must("KEYS", "b:*")).toEqual([]);
    expect(await client.must("EVAL", write, "0", "b:key")).toBe("OK");
    await client.must("RPUSH", "b:jobs", "job");
    expect([await popped, await closed, await queuing.must("EXEC")]).toEqual([["b:jobs", "job"], "closed", ["OK"]]);
    await expect(heldQueuing.must("EXEC")).rejects.toThrow();
    expect(await problems()).toContain("keys-held");
  });
  expect(await problems()).not.toContain("keys-held");
  expect(await client.must("GET", "a:key")).toBe("saved");
});

const GROUPS = [
  ["n1", "n2", "n3"],
  ["n4", "n5", "n6"],
];

/** The node n4, to which its peers pass nothing on. The test answers its strong reads, and `peers` its questions. */
async function lonelyNode() {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const reads: ReplySink[] = [];
  const peers = new Map<string, Uint8Array>();
  const service = {
    isCutOff: false,
    isJoined: true,
    stats: () => ({ state: "serving", mode: "voter" }),
    isReachable: () => true,
    read: (_key: string, sink: ReplySink) => reads.push(sink),
    write: (_key: string, _set: unknown, sink: ReplySink) => sink.onWrite(0, { status: "ok" } as never),
  };
  const calls = {
    serveTask: () => undefined,
    ask: (...all: unknown[]) => clock.defer(() => (all.at(-1) as (got: Answers) => void)(peers)),
  };
  const layout = {
    groups: GROUPS,
    ranges: [{ group: 0 }, { group: 1 }],
    membersOf: (group: number) => GROUPS[group],
    holdsAllKeys: () => false,
  };
  const hold = new KeyHold();
  const pass = (ms: number): void => time.runUntil(time.nowUs + 1000 * ms);
  const others = (): string[] => GROUPS.flat().filter((node) => node !== "n4");
  const host = { clock, service, calls, layout, others, config: { nodeId: "n4" } };
  const opening = hold.open(host as unknown as HoldHost);
  pass(1);
  await opening;
  const answer = (value: Uint8Array): void => {
    for (const sink of reads.splice(0)) sink.onRead(0, { status: "ok", value } as ReadOutcome);
  };
  pass(1);
  answer(new Uint8Array(0));
  const fail = (): void => reads.shift()?.onRead(0, { status: "not-applied" } as never);
  return { hold, service, reads, peers, pass, answer, fail };
}

const NONE = encodeMessage({ generation: 0 });
const HELD = encodeMessage({ generation: 1, value: { isHeld: true } });

it("asks for the hold after a time without answers, and takes no old answer for a new one", async () => {
  const { hold, pass, answer } = await lonelyNode();
  expect(hold.isAsking).toBe(false);
  pass(3000);
  answer(new Uint8Array(0));
  expect(hold.isAsking).toBe(true);
  pass(100);
  answer(HELD);
  expect([hold.isAsking, hold.isHeld]).toEqual([false, true]);
});

it("lets no command wait at a single node, neither at its start nor after a stall", async () => {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const service = { stats: () => ({ state: "serving", mode: "voter" }) };
  const hold = new KeyHold();
  const opening = hold.open({ clock, service, calls: { serveTask: vi.fn() }, others: () => [] } as unknown as HoldHost);
  time.runUntil(time.nowUs + 1000);
  await opening;
  expect(hold.isAsking).toBe(false);
  vi.spyOn(clock, "wallMs").mockReturnValue(clock.wallMs() + 60_000);
  expect([hold.isAsking, hold.isUnconfirmed]).toEqual([false, false]);
});

it("stops asking while it is cut off, and asks again when it has found its peers", async () => {
  const { hold, service, pass, fail } = await lonelyNode();
  pass(3000);
  service.isCutOff = true;
  expect(hold.isAsking).toBe(true);
  fail();
  pass(100);
  expect(hold.isAsking).toBe(false);
  service.isCutOff = false;
  expect(hold.isAsking).toBe(true);
});

it("serves no key while it reaches no majority of any group, however long that takes", async () => {
  const { hold, peers, pass } = await lonelyNode();
  peers.set("n1", NONE).set("n5", encodeMessage({ generation: 0, isBlank: true }));
  pass(3000);
  expect(hold.isAsking).toBe(true);
  pass(10_000);
  expect([hold.isAsking, hold.isUnconfirmed]).toEqual([false, true]);
  peers.set("n6", HELD);
  pass(500);
  expect([hold.isAsking, hold.isUnconfirmed, hold.isHeld]).toEqual([false, false, true]);
});

it("keeps its lease without reads, so that idle disks rest", async () => {
  const { hold, reads, peers, pass } = await lonelyNode();
  peers.set("n5", NONE);
  pass(10_000);
  expect([hold.isAsking, hold.isUnconfirmed, reads.length]).toEqual([false, false, 0]);
});

it("serves without a pause when its own group is lost, as long as another one answers", async () => {
  const { hold, peers, pass } = await lonelyNode();
  peers.set("n1", NONE).set("n2", NONE);
  for (let ms = 0; ms < 10_000; ms += 100) {
    pass(100);
    expect([hold.isAsking, hold.isUnconfirmed]).toEqual([false, false]);
  }
});

it.each([
  [["n1", "n2", "n3"], "NOQUORUM a restore needs a majority of each group"],
  [["n1", "n5", "n6"], "NOQUORUM a restore needs a majority of each group"],
  [["n1", "n2", "n5"], null],
])("begins a restore only when a majority of each group has its hold: %j", async (nodes, problem) => {
  const { hold, peers, pass, answer } = await lonelyNode();
  let result: string | null | undefined;
  void hold.begin({}).then((one) => (result = one));
  for (const node of nodes) peers.set(node, encodeMessage({ generation: 1 }));
  for (let steps = 0; steps < 100 && result === undefined; steps++) {
    answer(new Uint8Array(0));
    pass(100);
    await setImmediate();
  }
  expect(result).toBe(problem);
});

it("refuses keys at each entrance of a node that cannot know of a hold", { tags: "slow" }, async () => {
  const { server, port } = await start();
  const client = openClient(port);
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(KeyHold.prototype, "isConfirmed", "get").mockReturnValue(false);
  vi.spyOn(KeyHold.prototype, "isUnconfirmed", "get").mockReturnValue(true);
  for (const line of ["GET a:key", "KEYS *", "SCAN 0", "DBSIZE", "FLUSHALL", "EVAL return 0", "FCALL any 0"])
    await expect(client.must(...line.split(" ")), line).rejects.toThrow("NOQUORUM");
  for (const line of ["PING", "TIME", "SCRIPT LOAD return", "INFO server"]) await client.must(...line.split(" "));
  await expect(server.node.set("a:key", "new")).rejects.toMatchObject({ code: "NOQUORUM", outcome: "not-applied" });
  await expect(server.node.get("a:key")).rejects.toMatchObject({ code: "NOQUORUM" });
});
