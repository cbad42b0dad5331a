// Goal: a backup is one moment also for writes of single keys, and ends beside steady ones (C28). Method: real servers, and
// simulated nodes for a vote that outlives a restart. The profile "backups" of the simulator has the faults.
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, it, onTestFinished, vi } from "vitest";
import { Corrections } from "../../../src/backup/cluster/corrections.ts";
import { SpooledMap } from "../../../src/backup/spooled-map.ts";
import { userKey } from "../../../src/base/key.ts";
import { Expiry } from "../../../src/replica/expiry/expiry.ts";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { A, inScene } from "../../verification/nodes/joint/scene.ts";
import { backup, restore } from "../commands.ts";
import { TestCluster } from "../nodes.ts";

const WORKERS = [0, 1, 2, 3, 4, 5];

it("has each record that is handed on, while other keys are read and expire", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3);
  const others = Array.from({ length: 3000 }, (_, at) => [`other:${at}`, "x".repeat(200)] as const);
  await cluster.fill(0, [...others, ...WORKERS.map((worker) => [`record:${worker}:0`, "v"] as const)]);
  let isOver = false;
  const working = WORKERS.map(async (worker) => {
    const client = cluster.connect(worker % 3);
    for (let step = 1; !isOver; step++) {
      await client.must("SET", `record:${worker}:${step}`, "v");
      await client.must("DEL", `record:${worker}:${step - 1}`);
      await client.must("SET", `session:${worker}:${step}`, "v", "PX", String(1 + (step % 300)));
      await client.must("GET", `other:${(step * 7) % 3000}`);
    }
  });
  const [full, later] = [join(temporaryDirectory(), "full"), join(temporaryDirectory(), "later")];
  await backup(cluster, full)
    .then(() => backup(cluster, later, full))
    .finally(() => (isOver = true));
  await Promise.all(working);
  for (const directory of [full, later]) {
    const target = await TestCluster.start(1);
    expect(await restore(target, directory, { prefixes: ["record:"] })).toMatchObject({ code: 0 });
    for (const worker of WORKERS) {
      const names = (await target.connect(0).must("KEYS", `record:${worker}:*`)) as string[];
      const steps = names.map((name) => Number(name.split(":")[2])).sort((a, b) => a - b);
      expect([[0], [0, 1]]).toContainEqual(steps.map((step) => step - (steps[0] ?? 0)));
    }
  }
});

it("has thousands of keys that were all written after the copy", { tags: "slow" }, async () => {
  const [cluster, target, to] = [
    await TestCluster.start(1),
    await TestCluster.start(1),
    join(temporaryDirectory(), "b"),
  ];
  const pairs = Array.from({ length: 3000 }, (_, at) => [`key:${at}`, String(at)] as const);
  const spy = vi.spyOn(Corrections.prototype, "settle").mockImplementation(async function (this: Corrections) {
    spy.mockRestore();
    await cluster.fill(0, pairs);
    return this.settle();
  });
  onTestFinished(() => spy.mockRestore());
  expect(await backup(cluster, to)).toMatchObject({ keys: 3000, keysRead: 0 });
  expect(await restore(target, to)).toMatchObject({ code: 0, written: 3000 });
  expect(await target.connect(0).must("MGET", ...pairs.map(([key]) => key))).toEqual(pairs.map(([, value]) => value));
});

it("reads keys again that have expired, and writes no tombstones for that", { tags: "slow" }, async () => {
  const [cluster, keys] = [await TestCluster.start(1), Array.from({ length: 100 }, (_, at) => `session:${at}`)];
  const client = cluster.connect(0);
  // Otherwise the node could remove the values first.
  const sweeps = vi.spyOn(Expiry.prototype, "beat").mockReturnValue();
  const spy = vi.spyOn(Corrections.prototype, "settle").mockImplementation(async function (this: Corrections) {
    spy.mockRestore();
    await client.must("SET", "lasting", "v", "EX", "1000");
    await Promise.all(keys.map((key) => client.must("SET", key, "v", "PX", "1")));
    const expiredMs = Date.now() + 50;
    await until("the values have expired", () => Date.now() > expiredMs);
    return this.settle();
  });
  onTestFinished(() => void [spy, sweeps].map((one) => one.mockRestore()));
  expect(await backup(cluster, join(temporaryDirectory(), "backup"))).toMatchObject({ keys: 1 });
  expect(await client.must("INFO", "stats")).toContain("expired_keys:0");
});

it("lists a key whose vote is from before a restart, until it is decided", () => {
  inScene((scene) => {
    const listed = (): boolean => {
      const { changing } = scene.node("n1").groupKeys(0) ?? expect.fail("n1 serves");
      while (!changing.prepare());
      return changing.list().has(A);
    };
    scene.write("n1", A);
    scene.until("n1 has voted", () => listed());
    // The votes of its peers are on their way, and n1 never gets them.
    scene.until("its vote is durable", () => scene.hasRecord("n1", A) && scene.node("n1").stats().undecided > 0);
    scene.kill(scene.host("n1"));
    scene.start(scene.host("n1"));
    scene.until("n1 serves", () => (scene.host("n1").process?.opened?.node.groupKeys(0) ?? null) !== null);
    expect(listed()).toBe(true);
    scene.answerOf(scene.read("n1", A));
    scene.until("n1 knows the outcome", () => !listed());
    return "";
  });
});

it("keeps its corrections like a Map, also beyond its memory", async () => {
  const directory = temporaryDirectory();
  const writes = fc.array(fc.tuple(fc.nat(600), fc.oneof(fc.nat(50), fc.nat(30_000))), {
    maxLength: 1500,
    size: "max",
  });
  const property = fc.property(writes, (all) => {
    const [spooled, model] = [new SpooledMap(directory), new Map<string, Buffer>()];
    for (const [at, [number, length]] of all.entries()) {
      const [key, value] = [userKey(`\xff${number}`), Buffer.alloc(length, at)];
      expect(spooled.has(key)).toBe(model.has(key));
      spooled.set(key, value);
      model.set(key, value);
    }
    const keys = [...spooled.keys()];
    expect([spooled.size, keys.toSorted()]).toEqual([model.size, [...model.keys()].sort()]);
    expect(keys.filter((key) => model.get(key)?.equals(spooled.get(key) ?? Buffer.of(0)) !== true)).toEqual([]);
    spooled.close();
  });
  await fc.assert(property, { numRuns: 8 });
});
