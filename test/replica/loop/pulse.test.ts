// Goal: a node beats every few milliseconds while it has work, and seldom at rest; the first input ends the rest; a late beat
// says how late it is. Method: virtual time.
import { expect, it, vi } from "vitest";
import { ClusterTime } from "../../../src/replica/common/cluster-time.ts";
import { EventLoopStall } from "../../../src/replica/loop/event-loop-stall.ts";
import { Pulse } from "../../../src/replica/loop/pulse.ts";
import { AntiEntropy } from "../../../src/replica/repair/anti-entropy.ts";
import { ProcessSwitch } from "../../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.ts";
import { userKey } from "../../../src/base/key.ts";
import { runUntil, set, started, write } from "../harness.ts";

function start() {
  const time = new VirtualTime();
  const gate = new ProcessSwitch();
  const clock = new VirtualClock(time, gate, { wallOffsetMs: 0 });
  const stall = new EventLoopStall(clock.tick());
  const beats: number[] = [];
  const work = { isLeft: false, isActive: true, isAwaiting: false, onBeat: (): void => undefined };
  const beat = (lateTicks: number): void => {
    beats.push(lateTicks);
    work.onBeat();
  };
  const pulse = new Pulse({
    clock,
    stall,
    beat,
    hasWork: () => work.isLeft,
    isActive: () => work.isActive,
    isAwaiting: () => work.isAwaiting,
    heartbeatTick: () => Number.POSITIVE_INFINITY,
  });
  pulse.start();
  /** The beats of the next `ms`, as how late they were. */
  const beatsIn = (ms: number): number[] => {
    beats.length = 0;
    time.runUntil(time.nowUs + ms * 1000);
    return [...beats];
  };
  return { pulse, gate, clock, stall, work, beats, beatsIn };
}

it("a node at rest beats seldom, until input comes", () => {
  const { pulse, clock, stall, beatsIn } = start();
  expect(beatsIn(2000)).toHaveLength(500);
  beatsIn(100);
  expect(beatsIn(1000)).toHaveLength(2);
  expect(stall.at(clock.tick())).toBe(0); // an idle event loop is no stall
  pulse.onInput(clock.tick());
  expect(beatsIn(1000)).toHaveLength(250);
});

it("a node with nothing in flight rests soon after an input, and beats as often as it sends heartbeats", () => {
  const { pulse, clock, stall, work, beatsIn } = start();
  work.isActive = false;
  beatsIn(3000);
  pulse.onInput(clock.tick());
  expect(beatsIn(52)).toHaveLength(13);
  expect(beatsIn(1000)).toHaveLength(10);
  expect(stall.at(clock.tick())).toBe(0);
  beatsIn(1500);
  expect(beatsIn(1000)).toHaveLength(2);
});

it("a stall that follows the end of a rest counts in full", () => {
  const { pulse, gate, clock, stall, beatsIn } = start();
  beatsIn(2100);
  stall.at(clock.tick());
  pulse.onInput(clock.tick());
  gate.close();
  beatsIn(300);
  gate.open();
  expect(stall.at(clock.tick())).toBe(300);
});

it("nodes at rest suspect no healthy peer when they compare their data", () => {
  const cluster = started(7, { repair: { verifySeconds: 10 } });
  cluster.run(5000);
  const passes = cluster.node(0)?.stats().sweepPasses ?? 0;
  const states = new Set<string>();
  for (let ms = 0; ms < 12_000; ms += 10) {
    cluster.run(10);
    for (const replica of [0, 1, 2]) {
      for (const { state } of cluster.node(replica)?.stats().peers ?? []) states.add(state);
    }
  }
  expect(cluster.node(0)?.stats().sweepPasses).toBeGreaterThan(passes);
  expect(states).toEqual(new Set(["self", "connected"]));
});

it("a node with work in the background does not rest", () => {
  const { work, beatsIn } = start();
  work.isLeft = true;
  beatsIn(5000);
  expect(beatsIn(1000)).toHaveLength(250);
});

it("a beat after a stall says how late it comes, at work and at rest", () => {
  const { gate, clock, stall, beats, beatsIn } = start();
  for (const restMs of [0, 3000]) {
    beatsIn(restMs);
    gate.close();
    beatsIn(1200);
    gate.open(); // the beat that was due comes now
    expect(beats.at(-1)).toBeGreaterThan(600);
    expect(stall.at(clock.tick())).toBeGreaterThan(600);
  }
});

it("a node that has ended beats no more, also if it ends during a beat", () => {
  for (const isDuringBeat of [false, true]) {
    const { pulse, work, beatsIn } = start();
    work.onBeat = () => pulse.stop();
    if (!isDuringBeat) pulse.stop();
    expect(beatsIn(1000)).toHaveLength(isDuringBeat ? 1 : 0);
  }
});

it("a node at rest judges a silent peer soon after its heartbeat, and rests on when it has answered", () => {
  const { pulse, work, beatsIn } = start();
  beatsIn(3000);
  work.onBeat = () => {
    work.isAwaiting = true;
  };
  beatsIn(600);
  expect(beatsIn(1000).length).toBeGreaterThan(40);
  work.isAwaiting = false;
  work.onBeat = () => undefined;
  pulse.onAnswer();
  beatsIn(100);
  expect(beatsIn(1000)).toHaveLength(2);
});

it("an answer that is read after a stall does not hide the stall (P12)", () => {
  const { pulse, gate, clock, stall, work, beats, beatsIn } = start();
  beatsIn(3000);
  work.isAwaiting = true;
  beatsIn(600);
  gate.close();
  beatsIn(5000);
  work.isAwaiting = false;
  pulse.onAnswer();
  expect(stall.at(clock.tick())).toBeGreaterThan(4900);
  pulse.onInput(clock.tick());
  gate.open();
  expect(beats.at(-1)).toBeGreaterThan(4900);
});

it("a resting node stops to suspect a peer as soon as that answers (P10)", () => {
  const cluster = started(1);
  cluster.run(3000);
  cluster.pause(2);
  expect(runUntil(cluster, 600, () => cluster.node(0)?.reaches(2) === false)).toBe(true);
  cluster.resume(2);
  expect(runUntil(cluster, 10, () => cluster.node(0)?.reaches(2) === true)).toBe(true);
  cluster.end();
});

it("with one write per second, every replica rests, also one that only receives", () => {
  const cluster = started(1, { repair: { verifySeconds: 3600 } });
  const beats = vi.spyOn(AntiEntropy.prototype, "beat");
  for (let second = 0; second < 15; second++) {
    if (second === 5) beats.mockClear();
    expect(write(cluster, 0, userKey("key"), set("v")).status).toBe("ok");
    cluster.run(1000);
  }
  const byReplica = [...new Set(beats.mock.contexts)].map((one) => beats.mock.contexts.filter((it) => it === one));
  beats.mockRestore();
  expect(byReplica).toHaveLength(3);
  for (const { length } of byReplica) expect(length).toBeLessThan(500); // 2,500 without a rest
  cluster.end();
});

it("a resting node judges the clocks at least once a second (P25)", () => {
  const cluster = started(1);
  cluster.run(3000);
  const judge = vi.spyOn(ClusterTime.prototype, "judge");
  cluster.run(1000);
  const judges = new Set(judge.mock.contexts).size;
  judge.mockRestore();
  expect(judges).toBe(3);
  cluster.end();
});
