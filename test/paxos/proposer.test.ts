/** Two phases, deadlines, and the cost of a write (P10 to P13, P17). */
import { describe, expect, it } from "vitest";
import { type Ballot, NO_BALLOT, ordinaryBallot } from "../../src/paxos/ballot.ts";
import type { Entry } from "../../src/paxos/entry.ts";
import type { Message, PromiseMessage } from "../../src/paxos/message.ts";
import { abandonRound } from "../../src/paxos/round.ts";
import { RETRY_TIMEOUT, set, Scenario } from "../verification/model/scenario.ts";
import { entryAt, Unit } from "./unit.ts";

/** Replica 1 suspects its leader, so it writes in two phases. */
function alone(): { unit: Unit; ballot: Ballot; messages: Message[] } {
  const unit = new Unit(1);
  unit.self.context.suspected[0] = true;
  const messages = unit.ask(set("own"));
  return { unit, ballot: unit.instance.round?.ballot ?? NO_BALLOT, messages };
}

function promise(unit: Unit, ballot: Ballot, accepted: Ballot = NO_BALLOT, entry: Entry | null = null): PromiseMessage {
  const shown = { promised: ballot, accepted, entry, chosenPosition: 0 };
  return { type: "promise", key: unit.key, position: 1, ballot, granted: true, ...shown };
}

function acceptedValue(messages: readonly Message[]): Entry | undefined {
  const message = messages.find((one) => one.type === "accept");
  return message?.type === "accept" ? message.entry : undefined;
}

describe("two phases", () => {
  it("start at once when the leader is suspected, without waiting for the own disk (P10, P11)", () => {
    expect(alone().messages).toMatchObject([{ type: "prepare" }, { type: "prepare" }]);
  });

  it("count the own promise only when it is durable (P11)", () => {
    const { unit, ballot } = alone();
    expect(unit.receive(2, promise(unit, ballot))).toEqual([]);
    expect(unit.flush()).toMatchObject([{ type: "accept" }, { type: "accept" }]);
  });

  it("propose an own entry when no answer reports an accepted one (P11)", () => {
    const { unit, ballot } = alone();
    unit.flush();
    const entry = acceptedValue(unit.receive(2, promise(unit, ballot)));
    expect(entry).toMatchObject({ position: 1, leader: 1, version: 1 });
  });

  it("propose nothing for a client whose deadline passed during phase one; a no-op decides the position (P12)", () => {
    const { unit, ballot } = alone();
    unit.flush();
    unit.cluster.tick += 2000; // an event-loop stall: no step ran in between
    const messages = unit.receive(2, promise(unit, ballot));
    expect(acceptedValue(messages)?.value).toHaveLength(0);
    expect(unit.writes).toMatchObject([{ status: "not-applied", code: "NOQUORUM" }]);
  });

  it("propose the accepted entry of the highest ballot (P11)", () => {
    const { unit, ballot } = alone();
    const found = entryAt(1, "found", 2);
    const messages = unit.receive(2, promise(unit, ballot, ordinaryBallot(1, 0, 1), found));
    expect(acceptedValue([...messages, ...unit.flush()])?.hash).toBe(found.hash);
  });

  it("take that entry from refusals too (P11)", () => {
    const { unit, ballot } = alone();
    const older = entryAt(1, "older", 2);
    const newer = entryAt(1, "newer", 2);
    const above = ordinaryBallot(9, 0, 1);
    unit.receive(0, { ...promise(unit, ballot, above, newer), granted: false, promised: above });
    const messages = unit.receive(2, promise(unit, ballot, ordinaryBallot(1, 0, 1), older));
    expect(acceptedValue([...messages, ...unit.flush()])?.hash).toBe(newer.hash);
  });

  it("use a ballot above the refusing one after a random pause (P12)", () => {
    const { unit, ballot } = alone();
    unit.flush();
    const above = ordinaryBallot(41, 2, 1);
    unit.receive(2, { ...promise(unit, ballot), granted: false, promised: above });
    unit.receive(0, { ...promise(unit, ballot), granted: false, promised: above });
    expect(unit.instance.round).toBeNull();
    unit.pass(RETRY_TIMEOUT);
    expect(unit.instance.round?.ballot.round).toBe(42);
  });

  it("leave another proposer time for a large value, although its refusals come at once (P12)", () => {
    const { unit } = alone();
    const { instance, self } = unit;
    const refused = instance.round && { ...instance.round, refusals: 1 };
    const longestPause = (value: string): number => {
      instance.plog.acceptedEntry = entryAt(1, value, 2);
      const pauses = Array.from({ length: 30 }, () => {
        instance.round = refused;
        abandonRound(self.context, instance);
        return instance.retryTick - self.context.tick;
      });
      return Math.max(...pauses);
    };
    expect(longestPause("small")).toBeLessThanOrEqual(150);
    expect(longestPause("x".repeat(8 << 20))).toBeGreaterThan(4000);
  });

  it("shorten that pause when the other proposer is suspected (P12)", () => {
    const { unit } = alone();
    const { instance, self } = unit;
    instance.round = null;
    instance.plog.promised = ordinaryBallot(41, 2, 1);
    instance.retryTick = self.context.tick + 15_000;
    unit.ask(set("second"));
    expect(instance.retryTick - self.context.tick).toBe(15_000);
    self.context.suspected[2] = true;
    unit.ask(set("third"));
    expect(instance.retryTick - self.context.tick).toBe(4000);
  });

  it("use no ballot twice, across rounds and restarts", () => {
    const used = new Set<string>();
    const { unit } = alone();
    for (let i = 0; i < 6; i++) {
      for (let j = 0; j < RETRY_TIMEOUT * 3; j++) {
        unit.cluster.advanceTick();
        const { round } = unit.instance;
        if (round !== null) used.add(`${String(i)} ${JSON.stringify(round.ballot)}`);
      }
      unit.cluster.crash(unit.self, i % 2, false);
      unit.self.context.suspected[0] = true;
      unit.ask(set("again"));
    }
    const ballots = [...used].map((line) => line.slice(2));
    expect(new Set(ballots).size).toBe(ballots.length);
  });

  it("propose nothing after the deadline, and report a proposed request as UNKNOWN (P12)", () => {
    const { unit, ballot } = alone();
    unit.flush();
    unit.receive(2, promise(unit, ballot));
    unit.pass(1001);
    expect(unit.writes).toMatchObject([{ status: "unknown" }]);
    unit.sent();
    expect(unit.pass(500).filter((message) => message.type === "accept" || message.type === "submit")).toEqual([]);
  });

  it("report a request that was never proposed as NOT APPLIED at its deadline (P12)", () => {
    const { unit } = alone();
    unit.pass(1001);
    expect(unit.writes).toMatchObject([{ status: "not-applied", code: "NOQUORUM" }]);
  });

  it("name the proposer as the next leader (P17)", () => {
    const scenario = new Scenario();
    scenario.invoke(2, set("a"));
    scenario.run();
    expect(scenario.instance(0).plog.chosen.leader).toBe(2);
  });

  it("name the leader that the policy prefers, which then grants its fast ballot to the proposer (P17)", () => {
    const scenario = new Scenario();
    scenario.cluster.replica(2).context.nextLeader = 1;
    scenario.invoke(2, set("a"));
    scenario.run();
    expect(scenario.instance(0).plog.chosen.leader).toBe(1);
    scenario.count();
    scenario.invoke(2, set("b"));
    scenario.run();
    const { messages } = scenario.count();
    expect([messages["submit"], messages["prepare"] ?? 0]).toEqual([1, 0]);
    expect(scenario.instance(0).plog.chosen.position).toBe(2);
  });
});

describe("the cost of a write", () => {
  it("is 4 messages and 3 records at the leader", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    expect(scenario.count()).toEqual({ messages: { accept: 1, accepted: 1, chosen: 1, learn: 1 }, records: 3 });
  });

  it("is 5 messages and 3 records by Submit", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    scenario.count();
    scenario.invoke(1, set("b"));
    scenario.run();
    expect(scenario.count()).toEqual({
      messages: { submit: 1, accept: 1, accepted: 1, chosen: 1, learn: 1 },
      records: 3,
    });
  });

  it("is one flush in sequence: the leader's and one other, at the same time", () => {
    const scenario = new Scenario();
    const writer = scenario.invoke(0, set("a"));
    scenario.deliver((message, { to }) => message.type === "accept" && to === 1);
    scenario.flush(0);
    scenario.flush(1);
    scenario.deliver((message) => message.type === "accepted");
    expect(scenario.answers.get(writer)).toBe("OK at 1 (null)");
    expect(scenario.count().records).toBe(2);
  });

  it("is two round trips, and two records at each of two replicas, in two phases", () => {
    const scenario = new Scenario();
    scenario.suspect(0);
    scenario.invoke(1, set("a"));
    scenario.runWithout([0]);
    const { messages, records } = scenario.count();
    expect(messages).toEqual({ prepare: 2, promise: 1, accept: 2, accepted: 1, chosen: 2 });
    expect(records).toBe(4);
  });

  it("is, for a read without a write in progress, one query, one reply and no record", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    scenario.count();
    scenario.invoke(1, null);
    scenario.run();
    expect(scenario.count()).toEqual({ messages: { "state-query": 1, "state-reply": 1 }, records: 0 });
  });

  it("is one more round for up to 64 waiting writes (P15)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("0"));
    for (let i = 0; i < 65; i++) scenario.invoke(0, { kind: "add", delta: "1" });
    scenario.run();
    expect(scenario.instance(0).plog.chosen.position).toBe(3);
    expect(scenario.count().records).toBe(9);
  });
});
