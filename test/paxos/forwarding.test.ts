/**
 * The sender of forwarded operations: their order, and the handover of those that come too late (P15, P16). One replica
 * runs alone and receives made-up messages (unit.ts).
 */
import { describe, expect, it } from "vitest";
import { fastBallot, NO_BALLOT } from "../../src/paxos/ballot.ts";
import { makeEntry } from "../../src/paxos/entry.ts";
import type { ForwardMessage, Message, BehindMessage, ForwardReplyMessage } from "../../src/paxos/message.ts";
import type { Operation, WriteOutcome } from "../../src/values/operation.ts";
import { ORIGIN_BEHIND, refusal } from "../../src/paxos/outcome.ts";
import { fillOutline, Outline } from "../../src/paxos/outline.ts";
import { cutRequests } from "../../src/paxos/pause.ts";
import { RETRY_TIMEOUT, set, Scenario } from "../verification/model/scenario.ts";
import { entryAt, low, Unit } from "./unit.ts";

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

it("a write that was taken back gets its large result, which the target cannot know (P14)", () => {
  const [unit, old] = [behindBusyLeader(), "x".repeat(58)];
  const forward = onlyForwardIn(unit.ask({ ...set("b"), returnOld: true } as Operation));
  unit.receiveAndFlush(0, { type: "learn", key: unit.key, entry: entryAt(1, old) });
  const sent = [...unit.pass(9 * RETRY_TIMEOUT), ...unit.flush()];
  const { key, position, ballot } = sent.find((message) => message.type === "prepare") ?? expect.fail();
  const vote = { key, position, ballot, granted: true, promised: ballot, chosenPosition: 1 };
  const accepts = unit.receiveAndFlush(2, { type: "promise", ...vote, accepted: NO_BALLOT, entry: null });
  const { entry } = accepts.find((message) => message.type === "accept") ?? expect.fail();
  reply(unit, forward, { status: "unknown", message: "too large to keep" });
  unit.receiveAndFlush(0, { type: "learn", key: unit.key, entry });
  expect(unit.writes).toMatchObject([{ status: "ok", result: { length: old.length } }]);
});

it("a repeated Forward is looked up if the bytes of the chosen entry arrive just before the last promise (P14)", () => {
  const unit = new Unit(0);
  const request = { replica: 1, incarnation: 1, counter: 1 };
  const below = entryAt(1, "forwarded", 0, [{ id: request, position: 1, refusal: null, result: null, version: 1 }]);
  unit.learn(below);
  unit.receiveAndFlush(1, unit.prepare(2, low));
  const sent = [...unit.ask(set("own")), ...unit.pass(4 * RETRY_TIMEOUT), ...unit.flush()];
  const { key, position, ballot } = sent.findLast((message) => message.type === "prepare") ?? expect.fail();

  const { plog } = unit.instance;
  plog.chosen = new Outline(below, below.bytes.length);
  const handoff = { targetIncarnation: unit.self.context.incarnation, sequence: 1, remainingTicks: 1000 };
  unit.receive(1, { type: "forward", key, ...handoff, request, operation: set("forwarded"), since: 1 });
  fillOutline(plog, below);

  const vote = { key, position, ballot, granted: true, promised: ballot, chosenPosition: 1 };
  const answers = unit.receiveAndFlush(2, { type: "promise", ...vote, accepted: NO_BALLOT, entry: null });
  const { entry } = answers.find((message) => message.type === "accept") ?? expect.fail();
  expect(Buffer.from(entry.value).toString()).toBe("own");
  expect(answers.filter(({ type }) => type === "forward-reply")).toMatchObject([{ outcome: { position: 1 } }]);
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

describe("a replica whose messages are late or repeated", () => {
  it("takes no late copy of a Forward from an earlier incarnation of its sender (P16)", () => {
    const scenario = new Scenario().askAll();
    scenario.invoke(0, set("a"));
    scenario.deliver((message) => message.type === "accept");
    scenario.invoke(1, { kind: "add", delta: "1" });
    const [forward] = scenario.take((message) => message.type === "forward");
    if (forward === undefined) throw new Error("no forward");
    scenario.cluster.deliver(forward);
    scenario.crash(1);
    scenario.cluster.deliver(forward);
    expect(scenario.instance(0).operations.length).toBe(2); // the first write and one forwarded operation
    scenario.run();
    expect(scenario.instance(0).plog.chosen.position).toBe(1); // adding to "a" fails, and is confirmed by a read
  });

  it("does not end a Forward by the reply to an earlier one (P16)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    scenario.invoke(0, set("b"));
    scenario.deliver((message) => message.type === "accept");
    scenario.invoke(1, set("c"));
    const request = { replica: 1, incarnation: 1, counter: 1 };
    const back: ForwardReplyMessage = {
      type: "forward-reply",
      key: scenario.key,
      request,
      outcome: { status: "not-applied", code: "LOADING", message: "" },
      position: 1,
      sequence: 0,
    };
    scenario.cluster.forge(0, 1, back);
    scenario.deliver((message) => message.type === "forward-reply");
    expect(scenario.instance(1).forwarded.map((pending) => pending.forwardedTo)).toEqual([0]);
    scenario.run();
    expect([...scenario.answers.values()]).toEqual(["OK at 1 (null)", "OK at 2 (null)", "OK at 3 (null)"]);
  });

  it("sends no second Submit for a duplicate Behind (P16)", () => {
    // With a second Submit, the first one was chosen although its client had been told NOT APPLIED.
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    const writer = scenario.invoke(1, set("b"));
    const [first] = scenario.take((message) => message.type === "submit");
    if (first?.message.type !== "submit") throw new Error("no submit");
    const { position, sequence } = first.message;
    const behind: BehindMessage = {
      type: "behind",
      key: scenario.key,
      position,
      ballot: NO_BALLOT,
      phase: "submit",
      chosenPosition: position - 2,
      sequence,
    };
    scenario.cluster.forge(0, 1, behind);
    scenario.deliver((message) => message.type === "behind");
    expect(scenario.count().messages["submit"]).toBe(2); // the first one, and the same with the missing entry
    scenario.deliver((message) => message.type === "submit");
    scenario.cluster.forge(0, 1, behind);
    scenario.deliver((message) => message.type === "behind");
    expect(scenario.count().messages["submit"] ?? 0).toBe(0);
    scenario.run();
    expect(scenario.answers.get(writer)).toBe("OK at 2 (null)");
  });

  it("does not apply a late Forward after its operation was taken back and applied (P14)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("5"));
    scenario.deliver((message) => message.type === "accept");
    scenario.invoke(1, { kind: "add", delta: "1" });
    const late = scenario.take((message) => message.type === "forward");
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 20);
    for (const flight of late) scenario.cluster.deliver(flight);
    scenario.run();
    const reader = scenario.invoke(2, null);
    scenario.run();
    expect(scenario.answers.get(reader)).toMatch(/^"6"/);
  });

  it("looks waiting operations up in an entry that a check has learned in the same step (P14)", () => {
    const scenario = new Scenario(1);
    const { cluster } = scenario;
    const replica = scenario.replica(0);
    scenario.invoke(0, { kind: "add", delta: "1" });
    const instance = scenario.instance(0);
    const giveUpRound = (): void => {
      replica.context.mayVote = false;
      while (instance.round !== null) cluster.advanceTick();
      replica.context.mayVote = true;
      instance.retryTick = 0; // skip the pause
    };
    giveUpRound();
    while (replica.queue.length < 2) cluster.advanceTick();
    cluster.flush(replica, 1); // only the first accept is durable
    giveUpRound();
    for (let i = 0; i < RETRY_TIMEOUT * 8; i++) cluster.advanceTick();
    scenario.run();
    expect([...scenario.answers.values()]).toEqual(["OK at 1 (1)"]);
    expect(instance.plog.chosen.position).toBe(1);
  });

  it("does not take a large forwarded value back before it can have arrived (P16)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    const busy = scenario.take((message) => message.type === "accept");
    const writer = scenario.invoke(1, set("x".repeat(1 << 20)));
    scenario.deliver((message) => message.type === "submit");
    scenario.deliver((message) => message.type === "submit-refused");
    const forwards = scenario.take((message) => message.type === "forward");
    for (const flight of busy) scenario.cluster.deliver(flight);
    scenario.advance(12 * RETRY_TIMEOUT);
    expect(scenario.instance(1).forwarded.length).toBe(1);
    for (const flight of forwards) scenario.cluster.deliver(flight);
    scenario.run();
    expect(scenario.answers.get(writer)).toMatch(/^OK at 2/);
  });
});
