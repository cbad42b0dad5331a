// Goal: a warm-up begins, yields, pauses and ends as S6 says. Method: virtual time, and a node that consists of its figures.
import { expect, it } from "vitest";
import { NEWEST_LEVEL } from "../../../src/base/levels.js";
import type { ServerContext } from "../../../src/server/state/server-context.js";
import { WarmUp } from "../../../src/server/warm-up/warm-up.js";
import type { Services } from "../../../src/services/services.js";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.js";

const STEP_MS = 10;

function start(incarnation: number) {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const [own, others, none] = [{ count: 0 }, { count: 0 }, { count: 0 }];
  const vitals = { isWarming: false, readLatency: own, writeLatency: none, events: { note: () => undefined } };
  const signal = { havePeersClients: true, waitUs: 0 };
  const sick = new Map<string, object>();
  const service = {
    ...{ isJoined: true, clusterLevel: NEWEST_LEVEL, budget: { signal } },
    stats: () => ({ incarnation, peers: [1, 2, 3], hasCompared: true }),
    health: { of: (node: string) => sick.get(node) },
  };
  const reportOf = (reads: object): object => ({ reads, writes: none, uptimeMs: clock.tick() });
  const reports = async () => new Map(Object.entries({ n1: reportOf(others), n2: reportOf(own) }));
  const rehearsal = {
    ...{ sent: 0, hasFailed: false, isClean: false },
    send: (count: number) => void (rehearsal.sent += count),
    cleanUp: () => (rehearsal.isClean = true),
  };
  new WarmUp(
    { vitals, counters: { readHits: 0 }, restoreHold: { isHeld: false } } as unknown as ServerContext,
    { clock, service, config: { nodeId: "n2" }, queries: { reports } } as unknown as Services,
    () => rehearsal,
  );
  let nowMs = 0;
  /** Returns how many requests it has rehearsed meanwhile. The loads are commands per second. */
  const run = async (ms: number, load: { readonly others?: number; readonly own?: number } = {}): Promise<number> => {
    const before = rehearsal.sent;
    for (const endMs = nowMs + ms; nowMs < endMs; await Promise.resolve()) {
      own.count += ((load.own ?? 0) * STEP_MS) / 1000;
      others.count += ((load.others ?? 0) * STEP_MS) / 1000;
      time.runUntil(1000 * (nowMs += STEP_MS));
    }
    return rehearsal.sent - before;
  };
  return { run, vitals, signal, sick, rehearsal };
}

it("a restarted node settles at once beside a light load, and beside a substantial one when it is warm", async () => {
  const [light, busy] = [start(2), start(2)];
  expect([await light.run(2000, { others: 100 }), light.vitals.isWarming]).toEqual([0, false]);
  expect(await busy.run(2000, { others: 200 })).toBeGreaterThan(0);
  expect(busy.vitals.isWarming).toBe(true);
  await busy.run(3000);
  expect([busy.rehearsal, busy.vitals.isWarming]).toMatchObject([{ sent: 8000, isClean: true }, false]);
});

it("it yields to clients, pauses while it is sick, ends at a failure, and delays its node for at most 20 s", async () => {
  const { run, vitals, signal, sick, rehearsal } = start(2);
  signal.waitUs = 11_000;
  await run(2000, { others: 200 });
  expect(await run(1000)).toBe(100);
  sick.set("n2", {});
  expect([await run(17_000), vitals.isWarming]).toEqual([0, true]);
  expect([await run(500), vitals.isWarming]).toEqual([0, false]);
  sick.clear();
  expect(await run(1000)).toBe(100);
  rehearsal.hasFailed = true;
  expect([await run(1000), rehearsal.isClean]).toEqual([0, true]);
});

it("a follower warms up beside a lasting load, only while its own clients send little, and ends when they have warmed it", async () => {
  const { run, vitals, signal, rehearsal } = start(1);
  expect(await run(20_500, { others: 400 })).toBe(0);
  expect((await run(4000, { others: 5000 })) + (await run(11_000)), "it lets a burst pass").toBe(0);
  expect(await run(20_000, { others: 600, own: 30 })).toBe(0);
  expect(await run(11_000, { others: 600 })).toBeGreaterThan(0);
  signal.waitUs = 11_000;
  expect([await run(1000), vitals.isWarming]).toEqual([100, false]);
  expect(await run(2000, { own: 100 })).toBe(0);
  await run(1000);
  await run(STEP_MS, { own: 100 });
  expect(await run(1000), "it continues beside single requests").toBeGreaterThan(90);
  expect(rehearsal.isClean).toBe(false);
  await run(1000, { own: 8000 });
  expect(rehearsal.isClean).toBe(true);
});

it("a follower waits for the end of pressure, but not for much longer than a minute", async () => {
  const [relieved, pressed] = [start(1), start(1)];
  for (const { run, signal } of [relieved, pressed]) {
    signal.waitUs = 3000;
    expect(await run(40_000, { others: 5000 })).toBe(0);
  }
  relieved.signal.waitUs = 500;
  expect(await relieved.run(7000, { others: 600 })).toBeGreaterThan(0);
  for (let look = 0; look < 60; look++) {
    pressed.signal.waitUs = look % 3 === 0 ? 500 : 4000;
    expect(await pressed.run(250, { others: 5000 }), "a calm moment is no end of pressure").toBe(0);
  }
  expect(await pressed.run(12_000, { others: 5000 })).toBeGreaterThan(0);
});
