/** Timeouts: checks of undecided positions, wake-ups, pauses, and the way to idle (P12, P16, P27). */
import { describe, expect, it } from "vitest";
import { isIdle } from "../../src/paxos/key-instance.js";
import { RETRY_TIMEOUT, set, RECOVER_TICKS, Scenario } from "../verification/model/scenario.js";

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
