// Goal: records that nobody waits for share the flush of the next vote, and reach the disk soon without one (P13).
// Method: a quiet simulated cluster with constant network and disk times, and the delay alone for its length.
import { afterEach, describe, expect, it, vi } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { HashRanges } from "../../../src/replica/gate/ranges.ts";
import { BatchDelay } from "../../../src/replica/loop/batch-delay.ts";
import { HeldMessages } from "../../../src/replica/loop/held-messages.ts";
import { InstanceTable } from "../../../src/replica/loop/instance-table.ts";
import { newKeyInstance } from "../../../src/paxos/key-instance.ts";
import { emptyPLog } from "../../../src/paxos/plog.ts";
import { type ClusterOptions, QUIET, type SimulatedCluster } from "../../verification/group/cluster.ts";
import { answered, keysOf, memoryDisk, read, restart, runUntil, set, started, statsOf, write } from "../harness.ts";
import { SEEK_US } from "../../../src/sim/memory-medium.ts";
import { Space } from "../../../src/paxos/space/space.ts";
import { FULL, setSpace } from "../../verification/model/space.ts";

const KEY = userKey("key");
const REPLICAS = [0, 1, 2];
const HOP_US = 100;
const FLUSH_US = 500;

function quietCluster(options: Partial<ClusterOptions> = {}): SimulatedCluster {
  const network = { ...QUIET.network, leastDelayUs: HOP_US, mostDelayUs: HOP_US };
  const cluster = started(1, { network, leastFlushUs: FLUSH_US, mostFlushUs: FLUSH_US, ...options });
  cluster.run(300);
  return cluster;
}

/** Writes KEY, and runs until the replica that Accept left out has received the entry. Returns that replica. */
function writeAndLearn(cluster: SimulatedCluster): number {
  expect(write(cluster, 0, KEY, set("v")).status).toBe("ok");
  cluster.time.runUntil(cluster.time.nowUs + 2 * HOP_US + FLUSH_US);
  const lacking = REPLICAS.filter((replica) => cluster.nodeStore(replica)?.newest(KEY) === null);
  expect(lacking).toHaveLength(1);
  return lacking[0] ?? 0;
}

describe("a chosen entry at the replica that did not vote", () => {
  it("shares the flush of a later vote, which it does not delay", () => {
    const cluster = quietCluster();
    const keys = keysOf(300);
    const flushes = (): number => REPLICAS.reduce((sum, replica) => sum + statsOf(cluster, replica).flushes, 0);
    const before = flushes();
    for (const [i, key] of keys.entries()) {
      const beganUs = cluster.time.nowUs;
      expect(write(cluster, i % 3, key, set("v")).status).toBe("ok");
      expect(cluster.time.nowUs - beganUs).toBeLessThan(FLUSH_US + 4 * HOP_US);
    }
    expect((flushes() - before) / keys.length).toBeLessThan(2.2);
  });

  it("reaches the disk within milliseconds if no vote follows", () => {
    const cluster = quietCluster();
    const store = cluster.nodeStore(writeAndLearn(cluster));
    expect(runUntil(cluster, 3, () => store?.newest(KEY) instanceof Uint8Array)).toBe(true);
  });

  it("does not delay a record of the node itself", () => {
    const cluster = quietCluster();
    const replica = writeAndLearn(cluster);
    const beganUs = cluster.time.nowUs;
    answered(cluster, (done) => cluster.opened(replica)?.setLearner(true, () => done(true)));
    expect(cluster.time.nowUs - beganUs).toBeLessThan(FLUSH_US + HOP_US);
  });

  it("does not delay the read of a value from the disk", () => {
    const cluster = quietCluster({ cacheBytes: 0 });
    const cold = userKey("cold");
    expect(write(cluster, 0, cold, set("v")).status).toBe("ok");
    cluster.run(10);
    const replica = writeAndLearn(cluster);
    expect(cluster.nodeStore(replica)?.newest(cold)).toBe("on-disk");
    const beganUs = cluster.time.nowUs;
    expect(read(cluster, replica, cold)).toMatchObject({ found: true });
    expect(cluster.time.nowUs - beganUs).toBeLessThan(SEEK_US + FLUSH_US + 3 * HOP_US);
  });

  it("reaches the disk when the node is closed", () => {
    const cluster = quietCluster();
    const replica = writeAndLearn(cluster);
    answered(cluster, (done) => cluster.opened(replica)?.close(() => done(true)));
    expect(memoryDisk(cluster, replica).find(KEY, 1)).not.toBeNull();
  });
});

describe("no batch is delayed", () => {
  afterEach(() => {
    vi.restoreAllMocks();
  });

  /** For each later end of a turn at which records are open and `applies` is true: whether the batch was delayed. */
  function watchDelays(applies: () => boolean): boolean[] {
    const delays: boolean[] = [];
    const { submitTick } = BatchDelay.prototype;
    vi.spyOn(BatchDelay.prototype, "submitTick").mockImplementation(function (this: BatchDelay, batchBytes) {
      const tick = submitTick.call(this, batchBytes);
      if (batchBytes > 0 && applies()) delays.push(tick > 0);
      return tick;
    });
    return delays;
  }

  it("if it gives a vote back (P31)", () => {
    const cluster = quietCluster();
    for (const key of keysOf(20)) expect(write(cluster, 0, key, set("v")).status).toBe("ok");
    cluster.run(10);
    cluster.kill(2);
    cluster.wipe(2);
    const delays = watchDelays(() => true);
    restart(cluster, 2);
    expect(runUntil(cluster, 10_000, () => statsOf(cluster, 2).keysRestored >= 20)).toBe(true);
    expect(new Set(delays)).toEqual(new Set([false]));
  });

  it("while a collection holds or freezes keys (F3)", () => {
    const pause = vi.spyOn(HashRanges.prototype, "pause");
    const cluster = quietCluster({ collection: { collects: true, passSeconds: 0.05 } });
    const delays = watchDelays(() => {
      const holding = [...new Set(pause.mock.contexts as HashRanges[])].filter(({ paused }) => paused.size > 0);
      return holding.length === REPLICAS.length;
    });
    for (const [i, key] of keysOf(100).entries()) {
      expect(write(cluster, i % 3, key, set("v")).status).toBe("ok");
      expect(write(cluster, i % 3, key, { kind: "delete" }).status).toBe("ok");
    }
    expect(new Set(delays)).toEqual(new Set([false]));
  });
});

describe("the delay of a batch", () => {
  function withRecord(flushUs: number) {
    const [context, held] = [{ tick: 100, space: new Space(), self: 0, aside: [false] }, new HeldMessages()];
    held.addInstance(new InstanceTable().add(newKeyInstance(KEY, emptyPLog(), false)), 1);
    return { context, held, delay: new BatchDelay({ context, flushUs: () => flushUs }, held) };
  }

  it.each([
    [0, 102],
    [2000, 106],
    [1_000_000, 120],
  ])("with a flush of %i us ends at tick %i, however many turns pass", (flushUs, tick) => {
    const { context, delay } = withRecord(flushUs);
    for (; context.tick < tick; context.tick++) expect(delay.submitTick(100)).toBe(tick);
    expect(delay.submitTick(100)).toBe(0);
  });

  it("ends when a message waits for the batch", () => {
    const { held, delay } = withRecord(0);
    held.hold({ to: 1, message: { type: "fetch", key: KEY, position: 1, recover: false } }, held.nextToken);
    expect(delay.submitTick(100)).toBe(0);
  });

  it("ends when it is cancelled, which affects one turn only", () => {
    const { delay } = withRecord(0);
    delay.cancel();
    expect([delay.submitTick(100), delay.submitTick(100)]).toEqual([0, 102]);
  });

  it("does not apply to a large batch", () => {
    expect(withRecord(0).delay.submitTick(40_000)).toBe(0);
  });

  it("does not apply while the store is low on space", () => {
    const { context, delay } = withRecord(0);
    setSpace(context, FULL);
    expect(delay.submitTick(100)).toBe(0);
  });
});
