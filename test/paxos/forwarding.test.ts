/**
 * The sender of forwarded operations: their order, and the handover of those that come too late (P15, P16). One replica
 * runs alone and receives made-up messages (unit.ts).
 */
import { describe, expect, it } from "vitest";
import { fastBallot } from "../../src/paxos/ballot.js";
import { makeEntry } from "../../src/paxos/entry.js";
import type { ForwardMessage, Message } from "../../src/paxos/message.js";
import type { WriteOutcome } from "../../src/values/operation.js";
import { ORIGIN_BEHIND, refusal } from "../../src/paxos/outcome.js";
import { cutRequests } from "../../src/paxos/pause.js";
import { RETRY_TIMEOUT, set } from "../verification/model/scenario.js";
import { entryAt, Unit } from "./unit.js";

/** Replica 1, which knows that position 1 is in use at its leader, replica 0. */
function behindBusyLeader(): Unit {
  const unit = new Unit(1);
  unit.receiveAndFlush(0, unit.accept(fastBallot(0, 1), entryAt(1, "a"), { proposer: 0 }));
  return unit;
}

function forwardsIn(messages: readonly Message[]): ForwardMessage[] {
  return messages.filter((message) => message.type === "forward");
}

function onlyForwardIn(messages: readonly Message[]): ForwardMessage {
  const [first, ...others] = forwardsIn(messages);
  if (first === undefined || others.length > 0) return expect.fail("not exactly one Forward");
  return first;
}

function reply(unit: Unit, { request, sequence }: ForwardMessage, outcome: WriteOutcome): Message[] {
  return unit.receive(0, { type: "forward-reply", key: unit.key, request, outcome, position: 0, sequence });
}

function learn(unit: Unit, position: number): Message[] {
  return unit.receiveAndFlush(0, { type: "learn", key: unit.key, entry: entryAt(position, "a") });
}

const okAt = (position: number): WriteOutcome => ({ status: "ok", position, version: position, result: null });
const summaryOf = (messages: readonly Message[]): number[][] =>
  forwardsIn(messages).map(({ request, since }) => [request.counter, since]);

describe("later writes", () => {
  it("follow a Forward at once while the chosen position is the same", () => {
    const unit = behindBusyLeader();
    expect(summaryOf([...unit.ask(set("b")), ...unit.ask(set("c"))])).toEqual([
      [1, 1],
      [2, 1],
    ]);
  });

  it("wait for the reply otherwise, and stay behind a write that comes back", () => {
    const unit = behindBusyLeader();
    const first = onlyForwardIn(unit.ask(set("b")));
    learn(unit, 1);
    expect(unit.ask(set("c"))).toEqual([]);
    expect(forwardsIn(reply(unit, first, ORIGIN_BEHIND)).map(({ request }) => request.counter)).toEqual([1, 2]);
  });

  it("end an earlier write that was refused while they were applied", () => {
    const unit = behindBusyLeader();
    const [first, second] = [onlyForwardIn(unit.ask(set("b"))), onlyForwardIn(unit.ask(set("c")))];
    expect(reply(unit, first, refusal("BUSY", "too many writes"))).toEqual([]);
    expect(reply(unit, second, okAt(2))).toEqual([]);
    expect(unit.writes).toMatchObject([{ status: "ok" }, { status: "not-applied", code: "BUSY" }]);
  });

  it("keep an earlier write that they have overtaken from beginning again in another group", () => {
    const unit = behindBusyLeader();
    const [first, second] = [onlyForwardIn(unit.ask(set("b"))), onlyForwardIn(unit.ask(set("c")))];
    unit.ask(set("d"));
    reply(unit, first, ORIGIN_BEHIND);
    expect(cutRequests(unit.instance).unproposed).toHaveLength(1);
    reply(unit, second, okAt(2));
    expect(cutRequests(unit.instance).unproposed).toEqual([]);
  });

  it("end an earlier write whose Forward was lost as UNKNOWN", () => {
    const unit = behindBusyLeader();
    unit.ask(set("b"));
    reply(unit, onlyForwardIn(unit.ask(set("c"))), okAt(2));
    learn(unit, 2);
    expect(unit.pass(20 * RETRY_TIMEOUT)).toEqual([]);
    expect(unit.writes).toMatchObject([{ status: "ok" }, { status: "unknown" }]);
  });

  it("at a learner go to another voter only after an unanswered write has ended", () => {
    const unit = new Unit(1);
    unit.self.context.mayVote = false;
    onlyForwardIn(unit.ask(set("b")));
    unit.cluster.setSuspected(unit.self, 0, true);
    expect(unit.ask(set("c"))).toEqual([]);
    expect(onlyForwardIn(unit.pass(10 * RETRY_TIMEOUT)).request.counter).toBe(2);
    expect(unit.writes).toMatchObject([{ status: "unknown" }]);
  });
});

describe("a write whose Submits come too late", () => {
  /** Other replicas take some positions. Returns the messages after each of them. */
  const outrun = (unit: Unit, length: number): Message[][] => Array.from({ length }, (_, at) => learn(unit, at + 1));

  function handedOver(): { unit: Unit; forward: ForwardMessage } {
    const unit = behindBusyLeader();
    const first = onlyForwardIn(unit.ask(set("b")));
    learn(unit, 20);
    return { unit, forward: onlyForwardIn(reply(unit, first, ORIGIN_BEHIND)) };
  }

  it("is forwarded after three positions", () => {
    const unit = new Unit(1);
    unit.ask(set("b"));
    expect(outrun(unit, 3)).toMatchObject([
      [{ type: "submit" }],
      [{ type: "submit" }],
      [{ type: "forward", since: 4 }],
    ]);
  });

  it("is forwarded to a leader that is avoided, after three positions of two phases (P17)", () => {
    const unit = new Unit(1);
    unit.self.context.avoided[0] = true;
    unit.ask(set("b"));
    const types = outrun(unit, 3).map((messages) => messages.map(({ type }) => type));
    expect(types).toEqual([["prepare", "prepare"], ["prepare", "prepare"], ["forward"]]);
  });

  it("returns to its sender if it came by Forward", () => {
    const unit = new Unit(1);
    const request = { replica: 2, incarnation: 1, counter: 1 };
    const fields = { key: unit.key, request, since: 1, remainingTicks: 100, targetIncarnation: 1, sequence: 1 };
    unit.receive(2, { type: "forward", operation: set("b"), ...fields });
    expect(outrun(unit, 8).at(-1)).toMatchObject([{ type: "forward-reply", outcome: ORIGIN_BEHIND }]);
  });

  it.each([
    [RETRY_TIMEOUT - 1, 8],
    [RETRY_TIMEOUT, 3],
  ])("that came by Forward %i ticks ago returns after %i positions", (ticks, positions) => {
    const unit = new Unit(1);
    const request = { replica: 2, incarnation: 1, counter: 1 };
    const fields = { key: unit.key, request, since: 1, remainingTicks: 100, targetIncarnation: 1, sequence: 1 };
    unit.receive(2, { type: "forward", operation: set("b"), ...fields });
    unit.pass(ticks);
    const returns = outrun(unit, 8).map((messages) => messages.some(({ type }) => type === "forward-reply"));
    expect(returns.indexOf(true) + 1).toBe(positions);
  });

  it("returns to its sender too if every position is in use, so that it is never submitted", () => {
    const unit = behindBusyLeader();
    const request = { replica: 2, incarnation: 1, counter: 1 };
    const fields = { key: unit.key, request, since: 0, remainingTicks: 100, targetIncarnation: 1, sequence: 1 };
    const sent = unit.receive(2, { type: "forward", operation: set("b"), ...fields });
    const ballot = fastBallot(0, 1);
    for (let position = 2; position <= 9; position++) {
      const accept = unit.accept(ballot, entryAt(position, "a"), { baseBallot: ballot, proposer: 0 });
      sent.push(...unit.receiveAndFlush(0, accept));
    }
    const others = sent.filter(({ type }) => type !== "accepted");
    expect(others).toMatchObject([{ type: "forward-reply", outcome: ORIGIN_BEHIND }]);
  });

  // After the leader had died, a write that was taken back waited behind the new leader's writes until its deadline.
  it("interrupts a busy leader if it was taken back and cannot be forwarded again (P12)", () => {
    const unit = behindBusyLeader();
    unit.ask(set("b"));
    unit.cluster.setSuspected(unit.self, 0, true);
    unit.learn(entryAt(1, "a", 2));
    const ballot = fastBallot(2, 1);
    unit.learn(entryAt(2, "a", 2));
    const base = entryAt(3, "a", 2);
    unit.receiveAndFlush(2, unit.accept(ballot, entryAt(4, "a", 2), { base, proposer: 2 }));
    const prepared: number[] = [];
    for (let position = 5; position <= 12; position++) {
      const accept = unit.accept(ballot, entryAt(position, "a", 2), { baseBallot: ballot, proposer: 2 });
      if (unit.receiveAndFlush(2, accept).some(({ type }) => type === "prepare")) prepared.push(position);
    }
    expect(prepared).toEqual([11]);
  });

  it("is handed over when its Forward came too late, too", () => {
    const { unit, forward } = handedOver();
    expect(forward.since).toBe(0);
    reply(unit, forward, okAt(40));
    expect(unit.writes).toEqual([okAt(40)]);
  });

  it("is never proposed by its sender after the handover", () => {
    const { unit } = handedOver();
    unit.cluster.setSuspected(unit.self, 0, true);
    expect(unit.pass(20 * RETRY_TIMEOUT)).toEqual([]);
    expect(unit.writes).toMatchObject([{ status: "unknown" }]);
  });

  it("waits for a slow target for half of its time, and holds back later writes", () => {
    const { unit } = handedOver();
    expect([...unit.ask(set("c")), ...unit.pass(490)]).toEqual([]);
    expect(unit.writes).toEqual([]);
    expect(onlyForwardIn(unit.pass(20))).toMatchObject({ request: { counter: 2 }, since: 21 });
    expect(unit.writes).toMatchObject([{ status: "unknown" }]);
  });

  it("ends as UNKNOWN if it came back, but its Submit may have been chosen", () => {
    const unit = new Unit(1);
    unit.ask(set("b"), 7 * RETRY_TIMEOUT);
    unit.ask(set("c"));
    unit.receiveAndFlush(0, unit.accept(fastBallot(0, 1), entryAt(1, "b")));
    const [first, ...others] = forwardsIn(unit.pass(5 * RETRY_TIMEOUT));
    expect(others).toHaveLength(1);
    const entry = entryAt(20, "a");
    unit.learn(makeEntry({ ...entry, coveredFrom: 13 }, []));
    reply(unit, first ?? expect.fail("no Forward"), ORIGIN_BEHIND);
    unit.pass(3 * RETRY_TIMEOUT);
    expect(unit.writes).toMatchObject([{ status: "unknown" }]);
  });

  it("is proposed by its sender if the target refuses the handover", () => {
    const { unit, forward } = handedOver();
    const types = reply(unit, forward, refusal("BUSY", "no vote")).map(({ type }) => type);
    expect(types).toEqual(["prepare", "prepare"]);
  });
});
