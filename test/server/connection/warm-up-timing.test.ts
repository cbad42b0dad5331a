// Goal: a warm-up begins, yields, pauses and ends as S6 says. Method: virtual time, and a node that consists of its figures.
import { expect, it } from "vitest";
import type { ServerContext } from "../../../src/server/state/server-context.ts";
import { WarmUp } from "../../../src/server/warm-up/warm-up.ts";
import type { Services } from "../../../src/services/services.ts";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.ts";

const STEP_MS = 10;

function start(incarnation: number) {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const [own, others, none] = [{ count: 0 }, { count: 0 }, { count: 0 }];
  const vitals = { isWarming: false, readLatency: own, writeLatency: none, events: { note: () => undefined } };
  const signal = { havePeersClients: true, waitUs: 0 };
  const sick = new Map<string, object>();
  const service = {
    ...{ isJoined: true, budget: { signal } },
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
    { vitals, restoreHold: { isHeld: false } } as unknown as ServerContext,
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

it("it yields to clients, pauses while it is sick, and ends at a failure", async () => {
  const { run, vitals, signal, sick, rehearsal } = start(2);
  signal.waitUs = 11_000;
  await run(2000, { others: 200 });
  expect(await run(1000)).toBe(100);
  sick.set("n2", {});
  expect([await run(10_000), vitals.isWarming]).toEqual([0, true]);
  sick.clear();
  expect(await run(1000)).toBe(100);
  rehearsal.hasFailed = true;
  expect([await run(1000), rehearsal.isClean]).toEqual([0, true]);
});

it("it ends after 20 s, or when the node's own clients have warmed it", async () => {
  const [slow, used] = [start(2), start(2)];
  for (const { run, signal } of [slow, used]) {
    signal.waitUs = 11_000;
    await run(2000, { others: 200 });
  }
  await used.run(1000, { own: 8000 });
  expect([used.rehearsal.isClean, used.vitals.isWarming]).toEqual([true, false]);
  expect([await slow.run(17_000), slow.rehearsal.isClean]).toEqual([1700, false]);
  await slow.run(1500);
  expect([await slow.run(1000), slow.rehearsal.isClean, slow.vitals.isWarming]).toEqual([0, true, false]);
});

it("a node that only follows sends itself no requests, whatever the load of the others", async () => {
  const [fresh, settled] = [start(1), start(2)];
  await settled.run(2000, { others: 100 });
  for (const { run, vitals } of [fresh, settled])
    expect([await run(70_000, { others: 5000 }), vitals.isWarming]).toEqual([0, false]);
});
