/** Timeouts: checks of undecided positions, wake-ups, pauses, and the way to idle (P12, P16, P27). */
import { describe, expect, it } from "vitest";
import { isIdle } from "../../src/paxos/key-instance.ts";
import { RETRY_TIMEOUT, set, RECOVER_TICKS, Scenario } from "../verification/model/scenario.ts";
import { ENOUGH, LOW, setSpace } from "../verification/model/space.ts";

function undecided(): Scenario {
  const scenario = new Scenario();
  scenario.invoke(0, set("a"));
  scenario.deliver((message, { to }) => message.type === "accept" && to === 1);
  scenario.flush(1);
  scenario.lose(() => true);
  return scenario;
}

describe("a key instance, as time passes,", () => {
  it("asks what became of its accepted entry, at growing intervals (P27, level 1)", () => {
    const scenario = undecided();
    scenario.crash(0);
    scenario.count();
    const asked: number[] = [];
    for (let i = 0; i < RECOVER_TICKS - 10; i++) {
      scenario.advance(1, [0, 2]);
      const { messages } = scenario.count();
      if ((messages["state-query"] ?? 0) > 0) asked.push(i);
    }
    expect(asked.length).toBeGreaterThanOrEqual(2);
    expect(asked.length).toBeLessThanOrEqual(8);
  });

  it("recovers an old undecided position, the leader first, and becomes idle (P27, level 2)", () => {
    const scenario = undecided();
    scenario.crash(0);
    scenario.advance(RECOVER_TICKS * 6);
    expect([0, 1, 2].map((id) => scenario.instance(id).plog.chosen.position)).toContain(1);
    for (const id of [0, 1, 2]) expect(isIdle(scenario.instance(id))).toBe(true);
  });

  it("recovers it in time although the network has become slow (P27)", () => {
    const scenario = undecided();
    scenario.crash(0);
    scenario.advance(RECOVER_TICKS / 2);
    for (const { context } of scenario.cluster.replicas) context.retryTimeoutTicks = RECOVER_TICKS;
    scenario.advance(RECOVER_TICKS * 4);
    expect([0, 1, 2].map((id) => scenario.instance(id).plog.chosen.position)).toContain(1);
  });

  it("asks for no wake-up when it is idle", () => {
    const scenario = new Scenario();
    scenario.invoke(1, set("a"));
    scenario.invoke(2, null);
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 4);
    expect(scenario.cluster.nextWake()).toBe(0);
    for (const id of [0, 1, 2]) expect(isIdle(scenario.instance(id))).toBe(true);
  });

  it("always asks for a wake-up while something is unfinished", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.invoke(1, set("b"));
    scenario.invoke(2, null);
    for (let i = 0; i < 300; i++) {
      scenario.advance(1, i < 150 ? [0] : []);
      for (const replica of scenario.cluster.replicas) {
        const instance = replica.instances.get(scenario.key);
        if (instance === undefined || isIdle(instance)) continue;
        expect(replica.wakes.get(scenario.key) ?? 0).toBeGreaterThan(scenario.cluster.tick);
      }
    }
  });

  it("pauses longer after each round while its replica is isolated (P12)", () => {
    const scenario = new Scenario();
    scenario.invokeFor(0, 2000, set("a"));
    scenario.runWithout([1, 2]);
    scenario.count();
    scenario.advance(1500, [1, 2]);
    expect(scenario.count().messages["prepare"] ?? 0).toBeLessThan(60);
  });

  it("soon ends the competition with another proposer (P12)", () => {
    const scenario = new Scenario();
    scenario.suspect(0);
    const first = scenario.invoke(1, set("a"));
    const second = scenario.invoke(2, set("b"));
    scenario.runWithout([0]);
    scenario.advance(RETRY_TIMEOUT * 10, [0]);
    expect([first, second].map((client) => scenario.answers.get(client)?.slice(0, 2))).toEqual(["OK", "OK"]);
    expect(scenario.count().messages["prepare"]).toBeLessThan(12);
  });

  it("does not starve a forwarded operation behind its own queue (P16)", () => {
    const scenario = new Scenario();
    for (let i = 0; i < 200; i++) scenario.invoke(0, { kind: "add", delta: "1" });
    const forwarded = scenario.invoke(1, { kind: "add", delta: "1" });
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 8);
    expect(scenario.answers.get(forwarded)).toMatch(/^OK/);
  });

  it("takes a forwarded operation back when the leader restarts (P16)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.deliver((message) => message.type === "accept");
    const forwarded = scenario.invoke(1, set("b"));
    scenario.deliver((message) => message.type === "forward");
    scenario.crash(0);
    scenario.advance(RETRY_TIMEOUT * 20);
    expect(scenario.answers.get(forwarded)).toMatch(/^OK/);
  });

  it("bypasses a suspected leader at once (P10)", () => {
    const scenario = new Scenario();
    scenario.suspect(0);
    const { tick } = scenario.cluster;
    const writer = scenario.invoke(2, set("a"));
    scenario.runWithout([0]);
    expect(scenario.answers.get(writer)).toBe("OK at 1 (null)");
    expect(scenario.cluster.tick).toBe(tick);
  });

  it("ends a Submit at once when its leader becomes suspected (P10)", () => {
    const scenario = new Scenario();
    const writer = scenario.invoke(2, set("a"));
    scenario.lose(() => true);
    scenario.suspect(0);
    scenario.runWithout([0]);
    expect(scenario.answers.get(writer)).toBe("OK at 1 (null)");
  });

  it("refuses the write above its limit as BUSY", () => {
    const scenario = new Scenario();
    for (let i = 0; i < 4096; i++) scenario.invoke(0, { kind: "add", delta: "1" });
    const refused = scenario.invoke(0, { kind: "add", delta: "1" });
    expect(scenario.answers.get(refused)).toBe("NOT APPLIED BUSY");
    scenario.run();
    expect(scenario.instance(0).plog.chosen.version).toBe(4096);
  });
});

describe("a replica whose peers are slow or silent", () => {
  it("refuses each read at its own deadline, in any order (P12)", () => {
    const scenario = new Scenario();
    scenario.invokeFor(1, 500, null);
    const late = scenario.invokeFor(1, 50, null);
    const soon = scenario.invokeFor(1, 20, null);
    scenario.runWithout([0, 2]);
    scenario.advance(20, [0, 2]);
    expect(scenario.answers.has(late)).toBe(false);
    expect(scenario.answers.get(soon)).toBe("REFUSED NOQUORUM");
    scenario.advance(30, [0, 2]);
    expect(scenario.answers.get(late)).toBe("REFUSED NOQUORUM");
  });

  it("changes to two phases when the leader is up but does not answer (P12)", () => {
    const scenario = new Scenario();
    const writer = scenario.invokeFor(1, 300, set("a"));
    for (let i = 0; i < 150; i++) {
      scenario.lose((message, { to }) => to === 0 && message.type === "submit");
      scenario.advance(1, [0]);
    }
    expect(scenario.answers.get(writer)).toBe("OK at 1 (null)");
  });

  it("counts answers however late they come (P12)", () => {
    // Four clients wrote 8 MiB each to a small cluster. Each round was given up before its answers had arrived, and the
    // next one sent everything again. Nothing was ever decided.
    const scenario = new Scenario();
    const writers = [0, 1, 2].map((id) => scenario.invokeFor(id, 100 * RETRY_TIMEOUT, set(`from ${String(id)}`)));
    scenario.advanceSlowly(100 * RETRY_TIMEOUT, 8 * RETRY_TIMEOUT);
    expect(writers.map((client) => scenario.answers.get(client)?.slice(0, 2))).toContain("OK");
    scenario.count();
    scenario.advanceSlowly(400 * RETRY_TIMEOUT, 8 * RETRY_TIMEOUT);
    scenario.run();
    for (const id of [0, 1, 2]) expect(isIdle(scenario.instance(id))).toBe(true);
    expect(scenario.count().messages["prepare"] ?? 0).toBeLessThan(20);
  });

  it("ends the competition of slow rounds (P12)", () => {
    for (let seed = 0; seed < 10; seed++) {
      const scenario = new Scenario();
      for (const { context } of scenario.cluster.replicas) for (let i = 0; i < seed; i++) context.random.next32();
      const writers = [0, 1, 2].map((id) => scenario.invokeFor(id, 2000 * RETRY_TIMEOUT, set(`from ${String(id)}`)));
      scenario.advanceSlowly(1500 * RETRY_TIMEOUT, 15 * RETRY_TIMEOUT);
      for (const writer of writers) expect(scenario.answers.get(writer)).toMatch(/^OK/);
    }
  });

  it("repeats its question soon after a long silence (P12)", () => {
    for (const retryTimeout of [10, 60, 250]) {
      const scenario = new Scenario();
      for (const { context } of scenario.cluster.replicas) context.retryTimeoutTicks = retryTimeout;
      for (const id of [1, 2]) setSpace(scenario.replica(id).context, LOW);
      const writer = scenario.invokeFor(0, 40_000, set("a"));
      scenario.advance(30_000);
      expect(scenario.answers.get(writer)).toBeUndefined();
      for (const id of [1, 2]) setSpace(scenario.replica(id).context, ENOUGH);
      scenario.advance(Math.max(500, 3 * retryTimeout) + 1);
      expect(scenario.answers.get(writer)).toMatch(/^OK/);
    }
  });

  it("does not repeat a large value before it can have arrived (P12)", { tags: "slow" }, () => {
    const scenario = new Scenario();
    const writer = scenario.invoke(0, set("x".repeat(1 << 20)));
    scenario.advanceSlowly(6 * RETRY_TIMEOUT, 2 * RETRY_TIMEOUT);
    expect(scenario.answers.get(writer)).toMatch(/^OK/);
    expect(scenario.count().messages["accept"]).toBe(2);
  });

  it("completes a write soon after a majority returns, whatever was promised before (P12)", { tags: "slow" }, () => {
    // Old promises made the round look like one of a long competition, so it paused for as long as the outage had
    // lasted.
    for (let seed = 0; seed < 12; seed++) {
      const scenario = new Scenario();
      for (const { context } of scenario.cluster.replicas) for (let i = 0; i < seed; i++) context.random.next32();
      scenario.suspectAll(true);
      for (const id of [1, 2]) scenario.invokeFor(id, 30 * RETRY_TIMEOUT, set("gone"));
      scenario.advance(40 * RETRY_TIMEOUT, [0, 1, 2]);
      const writer = scenario.invokeFor(0, 1000 * RETRY_TIMEOUT, set(seed < 11 ? "a" : "x".repeat(1 << 20)));
      scenario.advance(180 * RETRY_TIMEOUT, [0, 1, 2]);
      scenario.suspectAll(false);
      scenario.advance(40 * RETRY_TIMEOUT);
      expect(scenario.answers.get(writer)).toMatch(/^OK/);
    }
  });

  it("writes with the votes of the others when the leader's disk hangs (P12)", () => {
    const scenario = new Scenario();
    scenario.replica(0).context.recoverTicks = 1000 * RETRY_TIMEOUT; // no other replica recovers the position
    const writer = scenario.invokeFor(0, 300 * RETRY_TIMEOUT, set("a"));
    for (let i = 0; i < 10 * RETRY_TIMEOUT; i++) {
      scenario.cluster.advanceTick();
      while (scenario.deliver(() => true) > 0 || scenario.flush(1) || scenario.flush(2));
    }
    expect(scenario.answers.get(writer)).toMatch(/^OK/);
  });

  it("repeats a lost Prepare, to the replicas that have not promised (P12)", () => {
    const scenario = new Scenario(5);
    scenario.replica(1).context.avoided[0] = true; // two phases from the start
    const writer = scenario.invoke(1, set("a"));
    scenario.lose((message, { to }) => message.type === "prepare" && to !== 2);
    scenario.run();
    expect(scenario.count().messages["prepare"]).toBe(4);
    scenario.advance(3 * RETRY_TIMEOUT);
    expect(scenario.answers.get(writer)).toMatch(/^OK/);
    expect(scenario.count().messages["prepare"]).toBe(3);
  });

  it("does not wait for a peer that is aside when the other one refuses the fast ballot (P12, S3)", () => {
    const scenario = new Scenario();
    scenario.replica(1).context.avoided[0] = true;
    scenario.invoke(1, set("a"));
    scenario.flush(1);
    scenario.lose(() => true);
    scenario.crash(1).runWithout([0, 2]);
    scenario.replica(0).context.aside[2] = true;
    const writer = scenario.invoke(0, set("b"));
    scenario.advance(2 * RETRY_TIMEOUT, [2]);
    expect(scenario.answers.get(writer)).toMatch(/^OK/);
  });

  it("gives a round up at once when the only other running replica refuses it (P12)", () => {
    const scenario = new Scenario();
    scenario.cluster.setSuspected(scenario.replica(2), 0, true);
    scenario.invoke(2, set("a"));
    scenario.deliver((message, { to }) => message.type === "prepare" && to === 1);
    scenario.flush(1);
    scenario.lose(() => true);
    scenario.suspect(2);
    const writer = scenario.invoke(0, set("b"));
    scenario.advance(2 * RETRY_TIMEOUT, [2]);
    expect(scenario.answers.get(writer)).toMatch(/^OK/);
  });
});
