/** Strong reads (P18 to P22, P25). One replica runs alone and receives made-up states (unit.ts). */
import { describe, expect, it } from "vitest";
import { isIdle } from "../../src/paxos/key-instance.ts";
import { NO_BALLOT, ordinaryBallot, fastBallot } from "../../src/paxos/ballot.ts";
import { RETRY_TIMEOUT, set, Scenario, WALL_MS } from "../verification/model/scenario.ts";
import { entryAt, Unit } from "./unit.ts";

const fast = fastBallot(0, 1);

/** Replica 1 with a read in progress. */
function reading(): Unit {
  const unit = new Unit(1);
  unit.ask(null);
  return unit;
}

describe("a strong read", () => {
  it("asks only as many voters as it needs, and the rest after a pause (P18)", () => {
    const unit = new Unit(1);
    expect(unit.ask(null).map((message) => message.type)).toEqual(["state-query"]);
    expect(unit.pass(RETRY_TIMEOUT).length).toBeGreaterThanOrEqual(2);
  });

  it("counts an answer that comes after the query was repeated (P18)", () => {
    const unit = reading();
    const late = unit.state();
    expect(unit.pass(3 * RETRY_TIMEOUT).length).toBeGreaterThan(4);
    unit.receive(0, late);
    expect(unit.reads).toMatchObject([{ status: "ok", position: 0 }]);
  });

  it("does not count that answer for a read that began later (P18)", () => {
    const unit = reading();
    const late = unit.state();
    unit.pass(RETRY_TIMEOUT);
    unit.ask(null);
    unit.pass(RETRY_TIMEOUT);
    unit.receive(0, late);
    unit.receive(2, late);
    expect(unit.reads).toHaveLength(1);
  });

  it("asks the quick peer again while it waits for a lagging one, whose answer still counts (P18)", () => {
    const unit = reading();
    unit.self.context.lagging[2] = true;
    unit.self.context.retryTimeoutTicks = 250;
    const late = unit.state();
    unit.receive(0, unit.state({ accepted: fast }));
    expect(unit.pass(unit.self.context.lateTicks).map(({ type }) => type)).toEqual(["state-query"]);
    unit.receive(2, late);
    expect(unit.reads).toMatchObject([{ status: "ok", position: 0 }]);
  });

  it("returns the highest chosen entry when a majority has nothing accepted above it (P19)", () => {
    const unit = reading();
    unit.receive(0, unit.state({ chosenPosition: 4, entry: entryAt(4, "four") }));
    expect(unit.reads).toMatchObject([{ status: "ok", position: 4 }]);
  });

  it("ignores a promise without an accepted entry (P19)", () => {
    const unit = new Unit(1);
    unit.receiveAndFlush(2, unit.prepare(1, ordinaryBallot(1, 2, 1)));
    unit.ask(null);
    unit.receive(0, unit.state());
    expect(unit.reads).toMatchObject([{ status: "ok", found: false, position: 0 }]);
  });

  it("does not answer while an accepted entry may be chosen (P20)", () => {
    const unit = reading();
    unit.receive(0, unit.state({ accepted: fast }));
    expect(unit.reads).toEqual([]);
    unit.receive(2, unit.state());
    expect(unit.reads).toMatchObject([{ status: "ok", position: 0 }]);
  });

  it("counts a majority of accepts with the leader as chosen, and fetches the entry (P20, P21)", () => {
    const unit = reading();
    unit.receive(0, unit.state({ accepted: fast }));
    const sent = unit.receive(2, unit.state({ accepted: fast }));
    expect(unit.reads).toEqual([]);
    expect(sent.map((message) => message.type)).toEqual(["chosen", "fetch"]);
    unit.receive(0, { type: "learn", key: unit.key, entry: entryAt(1, "one") });
    expect(unit.reads).toMatchObject([{ status: "ok", position: 1 }]);
  });

  it("does not count a majority at a fast ballot without the leader (P20)", () => {
    const unit = new Unit(1);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    unit.ask(null);
    unit.receive(2, unit.state({ accepted: fast }));
    expect(unit.reads).toEqual([]);
    expect(unit.instance.plog.chosen.position).toBe(0);
  });

  it("counts its own accept only when it is durable (P20)", () => {
    const unit = new Unit(1);
    unit.receive(0, unit.accept(fast, entryAt(1, "a")));
    unit.ask(null);
    unit.receive(0, unit.state({ accepted: fast }));
    expect(unit.instance.plog.chosen.position).toBe(0);
  });

  it("recovers the position if the proposer is suspected, and only then (P20)", () => {
    for (const suspected of [false, true]) {
      const unit = reading();
      unit.receive(0, unit.state({ accepted: fast }));
      unit.self.context.suspected[0] = suspected;
      const sent = unit.pass(RETRY_TIMEOUT * 2);
      sent.push(...unit.receive(0, unit.state({ accepted: fast })));
      expect(sent.some((message) => message.type === "prepare")).toBe(suspected);
    }
  });

  it("recovers at once what a proposer left undecided before it restarted (P20)", () => {
    // The proposer was running, but its new incarnation did not know of the entry. Reads with deadlines shorter than
    // level 2 of P27 never succeeded.
    for (const ended of [false, true]) {
      const unit = reading();
      unit.receive(0, unit.state({ accepted: fast }));
      if (ended) unit.self.context.peerIncarnations[0] = 2;
      const sent = unit.pass(RETRY_TIMEOUT * 2);
      sent.push(...unit.receive(0, unit.state({ accepted: fast })));
      expect(sent.some((message) => message.type === "prepare")).toBe(ended);
    }
  });

  it("does not count learners (P30)", () => {
    const unit = reading();
    unit.receive(0, unit.state({ votes: false }));
    expect(unit.reads).toEqual([]);
  });

  it("asks another replica in the place of a learner at once (P18)", () => {
    const unit = reading(); // replica 0 was asked
    expect(unit.receive(0, unit.state({ votes: false })).map((message) => message.type)).toEqual(["state-query"]);
    unit.receive(2, unit.state({ chosenPosition: 4, entry: entryAt(4, "four") }));
    expect(unit.reads).toMatchObject([{ status: "ok", position: 4 }]);
  });

  it("waits for a later query if it started after the current one (P18)", () => {
    const unit = reading();
    unit.ask(null);
    unit.receive(0, unit.state());
    expect(unit.reads.length).toBe(1);
    unit.receive(0, unit.state());
    expect(unit.reads.length).toBe(2);
  });

  it("gets only durable accepts from a voter (P18)", () => {
    const unit = new Unit(2);
    unit.receive(0, unit.accept(fast, entryAt(1, "a")));
    const query = { type: "state-query", key: unit.key, query: 5, knownPosition: 0 } as const;
    expect(unit.receive(1, query)).toMatchObject([{ accepted: NO_BALLOT }]);
    unit.flush();
    expect(unit.receive(1, query)).toMatchObject([{ accepted: fast, chosenPosition: 0, leader: 0 }]);
  });

  it("confirms a failed condition before the client is answered (P21)", () => {
    const unit = new Unit(0);
    const sent = unit.ask(set("x", { condition: { kind: "present" } }));
    expect(sent.map((message) => message.type)).toEqual(["state-query"]);
    expect(unit.writes).toEqual([]);
    unit.receive(1, unit.state());
    expect(unit.writes).toMatchObject([{ status: "failed", reason: "absent" }]);
  });

  it("finds a condition that holds on an entry newer than this replica's (P21)", () => {
    const scenario = new Scenario().askAll();
    scenario.invoke(0, set("a"));
    scenario.runWithout([1]);
    const writer = scenario.invoke(1, set("b", { condition: { kind: "present" } }));
    scenario.run();
    expect(scenario.answers.get(writer)).toMatch(/^OK at 2/);
  });

  it("never contradicts an earlier one, although the replicas' clocks differ (P25)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a", { expiryMs: WALL_MS + 100 }));
    scenario.run();
    scenario.replica(1).skewMs = 200;
    const slow = scenario.invoke(2, null);
    scenario.run();
    const fast = scenario.invoke(1, null);
    scenario.run();
    const slowAgain = scenario.invoke(2, null);
    scenario.run();
    expect([slow, fast, slowAgain].map((client) => scenario.answers.get(client))).toEqual([
      '"a" at 1',
      "absent at 2",
      "absent at 2",
    ]);
  });

  it("asks no other replica in a group of one", () => {
    const scenario = new Scenario(1);
    scenario.invoke(0, set("a"));
    scenario.run();
    const reader = scenario.invoke(0, null);
    expect(scenario.answers.get(reader)).toBe('"a" at 1');
    expect(scenario.count().messages).toEqual({});
  });
});

describe("a replica that queries the others", () => {
  it("ignores the reply to a query of an earlier incarnation (P18)", () => {
    const scenario = new Scenario();
    scenario.invoke(2, null);
    scenario.deliver((message) => message.type === "state-query");
    const old = scenario.take((message) => message.type === "state-reply");
    expect(old.length).toBeGreaterThan(0);
    scenario.invoke(0, set("a"));
    scenario.runWithout([2]);
    scenario.crash(2);
    const reader = scenario.invoke(2, null);
    for (const flight of old) scenario.cluster.deliver(flight);
    expect(scenario.answers.has(reader)).toBe(false);
    scenario.run();
    expect(scenario.answers.get(reader)).toBe('"a" at 1');
  });

  it("answers a lone read of an expired key without waiting (P25)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a", { expiryMs: WALL_MS + 5 }));
    scenario.run();
    scenario.advance(10);
    const tick = scenario.cluster.tick;
    const reader = scenario.invoke(0, null);
    scenario.run();
    expect(scenario.answers.get(reader)).toBe("absent at 2");
    expect(scenario.cluster.tick).toBe(tick);
  });

  it("asks another replica when the one that holds the entry does not answer (P21)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("x".repeat(2000)));
    scenario.runWithout([2]);
    const reader = scenario.invoke(2, null);
    scenario.deliver((message) => message.type === "state-query");
    scenario.deliver((message) => message.type === "state-reply");
    scenario.lose((message) => message.type === "fetch");
    scenario.advance(RETRY_TIMEOUT * 5, [0]);
    expect(scenario.answers.get(reader)).toMatch(/ at 1$/);
  });

  it("sends no query for a failed condition whose client was already answered (P21)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    const writer = scenario.invokeFor(0, 30, set("b", { condition: { kind: "absent" } }));
    scenario.runWithout([1, 2]);
    scenario.advance(40, [1, 2]);
    expect(scenario.answers.get(writer)).toBe("NOT APPLIED NOQUORUM");
    scenario.count();
    scenario.advance(100, [1, 2]);
    expect(scenario.count().messages["state-query"] ?? 0).toBe(0);
    expect(isIdle(scenario.instance(0))).toBe(true);
  });

  it("answers a read that joined an unanswered check of the position (P20)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.deliver((message, { to }) => message.type === "accept" && to === 1);
    scenario.flush();
    const votes = scenario.take((message) => message.type === "accepted");
    scenario.cluster.tick += RETRY_TIMEOUT * 2;
    scenario.cluster.tickAll(scenario.replica(1)); // it starts to check its accepted entry, and gets no answer
    scenario.lose(() => true);
    expect(scenario.instance(1).read).not.toBeNull();
    const reader = scenario.invoke(1, null);
    for (const vote of votes) scenario.cluster.deliver(vote);
    scenario.deliver((message) => message.type === "chosen");
    scenario.lose(() => true);
    scenario.advance(RETRY_TIMEOUT);
    expect(scenario.answers.get(reader)).toBe('"a" at 1');
  });
});
