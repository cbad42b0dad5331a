/**
 * Goal: catching up costs what was missed (P38), a lost disk is restored without key instances (P37), and a replica that
 * has missed a write never reports that it is up to date. Method: scripted scenarios on the simulated cluster.
 */
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { Key } from "../../../src/base/key.ts";
import type { AntiEntropyMessage } from "../../../src/codec/anti-entropy.ts";
import { CopiedKeys } from "../../../src/replica/loop/copied-keys.ts";
import { Outbox } from "../../../src/replica/peers/outbox.ts";
import { AntiEntropy } from "../../../src/replica/repair/anti-entropy.ts";
import { loadKey, newestRecord } from "../../../src/storage/loaded-key.ts";
import type { ClusterOptions, SimulatedCluster } from "../../verification/group/cluster.ts";
import { MEDIA } from "../../verification/swarm/engine-medium.ts";
import { replaced } from "../../verification/swarm/mutants/replaced.ts";
import { rewritten } from "../../verification/swarm/mutants/tampered-frames.ts";
import { keysOf, read, restart, runUntil, set, started, statsOf, textOf, write } from "../harness.ts";

const KEYS = keysOf(300);
const MISSED = KEYS.filter((_, at) => at % 60 === 0);
const NATIVE: Partial<ClusterOptions> = { medium: MEDIA.native, repair: { manyKeys: 100, verifySeconds: 600 } };

function filled(seed: number, options = NATIVE, start = started): SimulatedCluster {
  const cluster = start(seed, options);
  for (const key of KEYS) cluster.write(0, key, set("old"), () => undefined);
  cluster.run(500);
  return cluster;
}

function missing(seed: number, options = NATIVE, start = started): SimulatedCluster {
  const cluster = filled(seed, options, start);
  cluster.kill(2);
  for (const key of MISSED) write(cluster, 0, key, set("new"));
  cluster.run(50);
  return cluster;
}

function positionAt(cluster: SimulatedCluster, replica: number, key: Key): number {
  const store = cluster.nodeStore(replica);
  const records = store === null ? null : loadKey(store, key);
  return records === null || records.slots === 0 ? 0 : newestRecord(records).position;
}

const hasAll = (cluster: SimulatedCluster): boolean => MISSED.every((key) => positionAt(cluster, 2, key) >= 2);
const isUpToDate = (cluster: SimulatedCluster): boolean => cluster.node(2) !== null && statsOf(cluster, 2).hasCompared;

/** Statistics are slow to read, so this looks only once per beat of a replica. */
function poll(cluster: SimulatedCluster, ms: number, isDone: (cluster: SimulatedCluster) => boolean): boolean {
  for (let left = ms; left > 0 && !isDone(cluster); left -= 4) cluster.run(4);
  return isDone(cluster);
}

/** Calls `each` before any replica sends a message of anti-entropy. */
function watch(each: (message: AntiEntropyMessage) => void): void {
  const send = Object.getOwnPropertyDescriptor(Outbox.prototype, "antiEntropy")?.value as Outbox["antiEntropy"];
  const spy = vi.spyOn(Outbox.prototype, "antiEntropy").mockImplementation(function (this: Outbox, message, watermark) {
    each(message);
    return send.call(this, message, watermark);
  });
  onTestFinished(() => spy.mockRestore());
}

describe("a replica that has missed some writes", () => {
  it.each([false, true])("gets lists of little more than these keys (in a namespace: %s)", (inNamespace) => {
    const cluster = missing(1, { ...NATIVE, inNamespace });
    let listed = 0;
    watch((message) => (listed += message.type === "list" ? message.keys.length : 0));
    restart(cluster, 2);
    expect(poll(cluster, 3000, isUpToDate)).toBe(true);
    expect(hasAll(cluster)).toBe(true);
    expect(listed).toBeLessThanOrEqual(3 * MISSED.length);
  });

  it("gets a third of its keys, and their deletions, in pages that have little else", () => {
    const cluster = filled(1, { ...NATIVE, collection: { collects: false } });
    const third = KEYS.filter((_, at) => at % 3 === 0);
    cluster.kill(2);
    for (const [at, key] of third.entries()) write(cluster, 0, key, at % 2 === 0 ? set("new") : { kind: "delete" });
    cluster.run(50);
    let streamed = 0;
    watch((message) => (streamed += message.type === "page" ? message.entries.length : 0));
    restart(cluster, 2);
    expect(poll(cluster, 3000, isUpToDate)).toBe(true);
    expect(third.filter((key) => positionAt(cluster, 2, key) < 2)).toEqual([]);
    expect(streamed).toBeGreaterThan(0.9 * third.length);
    expect(streamed).toBeLessThan(1.5 * third.length);
  });

  it.each([
    ["sums", "kept"],
    ["list", "kept"],
    ["digests", "lost"],
    ["list", "lost"],
  ])("catches up although each answer with %s takes five seconds (disk %s)", (slow, disk) => {
    const cluster = missing(1);
    if (disk === "lost") cluster.wipe(2);
    const isDone = (): boolean => isUpToDate(cluster) && !statsOf(cluster, 2).restoring;
    const slowPeers = disk === "lost" ? [0] : [0, 1];
    const late: { readonly dueMs: number; readonly deliver: () => void }[] = [];
    let nowMs = 0;
    const delayed = (onMessage: AntiEntropy["onMessage"]): AntiEntropy["onMessage"] =>
      function (this: AntiEntropy, peer, message, loss) {
        const deliver = (): void => onMessage.call(this, peer, message, loss);
        if (message.type === slow && slowPeers.includes(peer)) late.push({ dueMs: nowMs + 5000, deliver });
        else deliver();
      };
    onTestFinished(replaced(AntiEntropy.prototype, "onMessage", delayed));
    restart(cluster, 2);
    for (; nowMs < 60_000 && !isDone(); nowMs += 100) {
      cluster.run(100);
      while ((late[0]?.dueMs ?? Infinity) <= nowMs) late.shift()?.deliver();
    }
    expect([isDone(), hasAll(cluster)]).toEqual([true, true]);
  });

  it.each([0, 1])("ends no verification with the digests of an earlier pass, %i passes between", (between) => {
    const cluster = filled(1);
    const held: (() => void)[] = [];
    const holding = (onMessage: AntiEntropy["onMessage"]): AntiEntropy["onMessage"] =>
      function (this: AntiEntropy, peer, message, loss) {
        const deliver = (): void => onMessage.call(this, peer, message, loss);
        if (message.type === "digests") held.push(deliver);
        else deliver();
      };
    onTestFinished(replaced(AntiEntropy.prototype, "onMessage", holding));
    cluster.node(2)?.verifyNow(() => undefined);
    cluster.run(100);
    const earlier = held.splice(0);
    expect(earlier).toHaveLength(2);
    if (between > 0) {
      const congested = vi.spyOn(Outbox.prototype, "antiEntropy").mockReturnValue(false);
      cluster.node(2)?.verifyNow(() => undefined);
      cluster.run(100);
      congested.mockRestore();
    }
    const results: boolean[] = [];
    cluster.node(2)?.verifyNow((_, isWhole) => results.push(isWhole));
    cluster.run(100);
    for (const deliver of earlier) deliver();
    cluster.run(100);
    expect(results).toEqual([]);
    for (; held.length > 0; cluster.run(100)) held.shift()?.();
    expect(results).toEqual([true]);
  });

  describe.each(["sums-query", "parts-query", "list"])("is not up to date without them after %s", (type) => {
    it.each(["restarts", "loses its disk"])("if a peer then %s", (fault) => {
      const cluster = missing(2);
      let isDue = false;
      watch((message) => (isDue ||= message.type === type));
      cluster.start(2);
      expect(runUntil(cluster, 3000, () => isDue)).toBe(true);
      cluster.kill(0);
      if (fault === "loses its disk") cluster.wipe(0);
      cluster.start(0);
      expect(poll(cluster, 20_000, isUpToDate)).toBe(true);
      expect(hasAll(cluster)).toBe(true);
    });
  });

  it("is not up to date while the only peer that it reaches has lost its disk", () => {
    const cluster = missing(3);
    cluster.kill(1);
    cluster.wipe(1);
    for (const [from, to] of [
      [0, 2],
      [2, 0],
    ] as const)
      cluster.network.cut(from, to);
    watch(({ type }) => {
      if (type === "digests-query" && statsOf(cluster, 1).lossOpen) cluster.kill(0);
    });
    cluster.start(2);
    restart(cluster, 1);
    expect(poll(cluster, 8000, isUpToDate)).toBe(false);
    expect([hasAll(cluster), statsOf(cluster, 2).sweepPasses > 0]).toEqual([false, true]);
  });

  it("is not up to date while the entries do not arrive", () => {
    let isLost = false;
    const onFrame = (_network: unknown, _from: number, _to: number, payload: Uint8Array) => [
      rewritten(payload, (message) => (isLost && message.type === "learn" ? null : message)),
    ];
    const cluster = missing(4, { ...NATIVE, repair: { verifySeconds: 600 }, tamper: { frames: { onFrame } } });
    isLost = true;
    restart(cluster, 2);
    expect(poll(cluster, 10_000, isUpToDate)).toBe(false);
    isLost = false;
    expect(poll(cluster, 20_000, isUpToDate)).toBe(true);
    expect(hasAll(cluster)).toBe(true);
  });
});

describe("a replica on an empty disk", () => {
  function emptied(seed: number, keysPerSecond = 320_000): SimulatedCluster {
    const cluster = filled(seed, { ...NATIVE, capacityBytes: 16 << 20, repair: { manyKeys: 0, keysPerSecond } });
    cluster.kill(2);
    cluster.wipe(2);
    cluster.start(2);
    return cluster;
  }

  /** Runs until the replica has records of a stream in a batch that is not durable. */
  function untilWriting(cluster: SimulatedCluster): readonly Key[] {
    const put = vi.spyOn(CopiedKeys.prototype, "put");
    onTestFinished(() => put.mockRestore());
    expect(runUntil(cluster, 5000, () => put.mock.calls.length > 0)).toBe(true);
    return put.mock.calls[0]?.[0].map(({ key }) => key) ?? [];
  }

  const isRestored = (cluster: SimulatedCluster): boolean => cluster.node(2) !== null && !statsOf(cluster, 2).restoring;

  it("gets its keys without key instances, and closes its loss without listing them again", () => {
    const cluster = emptied(5);
    untilWriting(cluster);
    let listed = 0;
    watch((message) => (listed += message.type === "parts-query" ? message.numbers.length : 0));
    expect(poll(cluster, 5000, isRestored)).toBe(true);
    expect(statsOf(cluster, 2).keysRestored).toBe(KEYS.length);
    expect(statsOf(cluster, 2).generalSteps).toBeLessThan(KEYS.length / 4);
    expect(listed).toBe(0);
  });

  it("reports how far the copy is, and about how long the rest takes", () => {
    const cluster = emptied(5, 100);
    const progress = () => (cluster.node(2) === null ? null : statsOf(cluster, 2).repairProgress);
    expect(poll(cluster, 5000, () => progress()?.step === "copying" && (progress()?.share ?? 0) > 0.6)).toBe(true);
    const seconds = progress()?.secondsLeft ?? 0;
    expect(seconds).toBeGreaterThan(0);
    expect(poll(cluster, 1000 * seconds, () => progress()?.step !== "copying")).toBe(true);
    expect(poll(cluster, 5000, isRestored)).toBe(true);
    expect(progress()).toBeNull();
  });

  it("keeps the order of writes to a key whose first record is on its way to the disk", () => {
    const cluster = emptied(6);
    const keys = untilWriting(cluster).slice(0, 20);
    for (const value of ["first", "second"]) for (const key of keys) cluster.write(2, key, set(value), () => undefined);
    expect(poll(cluster, 8000, isRestored)).toBe(true);
    cluster.run(200);
    cluster.kill(0);
    for (const key of keys) expect(textOf(read(cluster, 2, key))).toBe("second");
    expect(cluster.alarms.filter((text) => !text.includes("lost state"))).toEqual([]);
  });

  it.each([0, 1, 4])("loses no key if its power fails %i ms after a stream's first records", (ms) => {
    const cluster = emptied(7 + ms);
    untilWriting(cluster);
    cluster.run(ms);
    cluster.kill(2, "silent");
    cluster.start(2);
    expect(poll(cluster, 20_000, isRestored)).toBe(true);
    expect(KEYS.filter((key) => positionAt(cluster, 2, key) !== 1)).toEqual([]);
    cluster.kill(0);
    for (const key of MISSED) expect(write(cluster, 2, key, set("new")).status).toBe("ok");
  });
});
