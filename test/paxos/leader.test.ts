/**
 * The leader of a position, and forwarding (P7 to P9, P16). One replica runs alone and receives made-up messages
 * (unit.ts).
 */
import { describe, expect, it } from "vitest";
import { NO_BALLOT, fastBallot } from "../../src/paxos/ballot.ts";
import type { ForwardMessage, SubmitMessage } from "../../src/paxos/message.ts";
import { addVote } from "../../src/paxos/quorum.ts";
import { RETRY_TIMEOUT, Scenario, set } from "../verification/model/scenario.ts";
import { entryAt, low, Unit } from "./unit.ts";

const fast = fastBallot(0, 1);

let sequence = 0;

function submit(unit: Unit, value: string, position = 1, targetIncarnation = 1): SubmitMessage {
  sequence++;
  return {
    type: "submit",
    key: unit.key,
    position,
    entry: entryAt(position, value, 1),
    baseBallot: NO_BALLOT,
    base: null,
    incarnation: 1,
    targetIncarnation,
    sequence,
  };
}

function forward(unit: Unit, sequence: number, extra: Partial<ForwardMessage> = {}): ForwardMessage {
  return {
    type: "forward",
    key: unit.key,
    request: { replica: 1, incarnation: 1, counter: sequence },
    operation: set("f"),
    since: 1,
    remainingTicks: 100,
    targetIncarnation: 1,
    sequence,
    ...extra,
  };
}

describe("the leader of a position", () => {
  it("grants its fast ballot to the first submitted entry, and the votes go to the submitter (P7, P8)", () => {
    const unit = new Unit(0);
    expect(unit.receive(1, submit(unit, "a"))).toMatchObject([{ type: "accept", ballot: fast, proposer: 1 }]);
    expect(unit.flush()).toMatchObject([{ type: "accepted", granted: true, ballot: fast }]);
  });

  it("grants its fast ballot once per position, and refuses the second entry (P7)", () => {
    const unit = new Unit(0);
    unit.receiveAndFlush(1, submit(unit, "a"));
    expect(unit.receiveAndFlush(2, submit(unit, "b"))).toMatchObject([{ type: "submit-refused", promised: fast }]);
  });

  it("refuses a Submit after a stall that was longer than the retry timeout (P12)", () => {
    const unit = new Unit(0);
    unit.self.context.stallTicks = 1000;
    expect(unit.receiveAndFlush(1, submit(unit, "a"))).toMatchObject([{ type: "submit-refused", promised: fast }]);
    unit.self.context.stallTicks = 0;
    expect(unit.receive(1, submit(unit, "b"))).toMatchObject([{ type: "accept" }]);
  });

  it("takes a Submit once, so that a refusal is final (P16)", () => {
    const unit = new Unit(0);
    const again = submit(unit, "a");
    unit.receiveAndFlush(1, again);
    expect(unit.receiveAndFlush(1, again)).toEqual([]);
    expect(unit.receiveAndFlush(1, submit(unit, "b", 1, 2)), "meant for another incarnation").toEqual([]);
  });

  it("attaches the chosen entry when it refuses a Submit for a decided position (P16)", () => {
    const unit = new Unit(0);
    unit.receiveAndFlush(1, { type: "learn", key: unit.key, entry: entryAt(3, "c", 1) });
    const refused = { type: "submit-refused", position: 1, chosenPosition: 3, entry: { position: 3 } };
    expect(unit.receiveAndFlush(1, submit(unit, "a"))).toMatchObject([refused]);
  });

  it("grants no fast ballot where something is promised (P7)", () => {
    const unit = new Unit(0);
    unit.receiveAndFlush(1, unit.prepare(1, low));
    expect(unit.receiveAndFlush(1, submit(unit, "a"))).toMatchObject([{ type: "submit-refused", promised: low }]);
    expect(unit.ask(set("own")).map((message) => message.type)).not.toContain("accept");
  });

  it("grants no fast ballot where its durable state shows one from before a restart (P7)", () => {
    const unit = new Unit(0);
    unit.ask(set("a"));
    unit.flush();
    unit.cluster.crash(unit.self, 0, false);
    const types = unit.receiveAndFlush(1, submit(unit, "b", 1, 2)).map((message) => message.type);
    expect(types).toContain("submit-refused");
    expect(types).not.toContain("accept");
  });

  it("sends Accept before its own record is durable, but not its vote (P8)", () => {
    const unit = new Unit(0);
    expect(unit.ask(set("a")).map((message) => message.type)).toEqual(["accept"]);
    expect(unit.instance.round?.votes).toBe(0);
    unit.flush();
    expect(unit.instance.round?.votes).toBe(1);
  });

  it("is needed for a majority at its fast ballot (P9)", () => {
    const unit = new Unit(1);
    unit.ask(set("a"));
    const { entry } = unit.instance.round ?? {};
    if (entry === undefined || entry === null) throw new Error("no round");
    const vote = {
      type: "accepted",
      key: unit.key,
      position: 1,
      ballot: fast,
      entryHash: entry.hash,
      granted: true,
    } as const;
    const rest = { promised: fast, accepted: fast, chosenPosition: 0 };
    unit.receiveAndFlush(0, unit.accept(fast, entry));
    unit.receive(2, { ...vote, ...rest });
    expect(unit.writes).toEqual([]);
    unit.receive(0, { ...vote, ...rest });
    expect(unit.writes).toMatchObject([{ status: "ok", position: 1 }]);
  });

  it("never adds up the votes of two fast ballots (P5)", () => {
    const unit = new Unit(1);
    unit.ask(set("a"));
    const entryHash = unit.instance.round?.entry?.hash ?? 0;
    const vote = { type: "accepted", key: unit.key, position: 1, entryHash, granted: true, chosenPosition: 0 } as const;
    const later = fastBallot(0, 2);
    unit.receive(2, { ...vote, ballot: fast, promised: fast, accepted: fast });
    unit.receive(0, { ...vote, ballot: later, promised: later, accepted: later });
    expect(unit.writes).toEqual([]);
  });

  it("counts a duplicate vote once (P5)", () => {
    const unit = new Unit(0);
    unit.ask(set("a"));
    const entryHash = unit.instance.round?.entry?.hash ?? 0;
    const vote = { type: "accepted", key: unit.key, position: 1, ballot: fast, entryHash, granted: true } as const;
    unit.receive(1, { ...vote, promised: fast, accepted: fast, chosenPosition: 0 });
    unit.receive(1, { ...vote, promised: fast, accepted: fast, chosenPosition: 0 });
    expect(unit.writes).toEqual([]);
  });
});

describe("a Forward", () => {
  it("is taken once, by the incarnation that it names, even if another one overtakes it (P16)", () => {
    const unit = new Unit(0);
    unit.ask(set("own")); // forwarded operations have to wait behind this write
    const waiting = (): number => unit.instance.operations.length;
    unit.receive(1, forward(unit, 2));
    expect(waiting()).toBe(2);
    unit.receive(1, forward(unit, 2));
    unit.receive(1, forward(unit, 3, { targetIncarnation: 7 }));
    unit.receive(1, forward(unit, 3, { request: { replica: 2, incarnation: 1, counter: 9 } }));
    expect(waiting()).toBe(2);
    unit.receive(1, forward(unit, 1));
    expect(waiting()).toBe(3);
    unit.receive(1, forward(unit, 1));
    unit.receive(1, forward(unit, 3));
    expect(waiting()).toBe(4);
  });

  it("is not proposed if its deadline may have passed during a stall (P12)", () => {
    const unit = new Unit(0);
    unit.self.context.stallTicks = 100;
    const refused = { type: "forward-reply", outcome: { status: "not-applied" } };
    expect(unit.receiveAndFlush(1, forward(unit, 1, { remainingTicks: 100 }))).toMatchObject([refused]);
    const types = unit.receive(1, forward(unit, 2, { remainingTicks: 101 })).map(({ type }) => type);
    expect(types).toEqual(["accept"]);
  });

  it("is answered at once by a replica without a vote (P16, P30)", () => {
    const unit = new Unit(0);
    unit.self.context.mayVote = false;
    expect(unit.receive(1, forward(unit, 1))).toMatchObject([
      { type: "forward-reply", sequence: 1, outcome: { status: "not-applied", code: "BUSY" } },
    ]);
  });

  it("is looked up in the list of requests before it is proposed (P14)", () => {
    const unit = new Unit(0);
    const id = { replica: 1, incarnation: 1, counter: 4 };
    unit.learn(entryAt(1, "x", 0, [{ id, position: 1, refusal: null, result: 3, version: 1 }]));
    expect(unit.receive(1, forward(unit, 4))).toMatchObject([
      { type: "forward-reply", outcome: { status: "ok", position: 1, result: 3 } },
    ]);
  });

  it("ends as UNKNOWN at its deadline, never as NOT APPLIED (P16)", () => {
    const unit = new Unit(1);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    expect(unit.ask(set("b"), 5)).toMatchObject([{ type: "forward" }]);
    unit.pass(6);
    expect(unit.writes).toMatchObject([{ status: "unknown" }]);
  });

  it("comes back at once when its target is suspected (P10)", () => {
    const unit = new Unit(1);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    unit.ask(set("b"));
    unit.cluster.setSuspected(unit.self, 0, true);
    expect(unit.sent().map((message) => message.type)).toContain("prepare");
  });
});

/** Replica 1 has submitted a write to the leader 0. Both have accepted it, and neither has flushed yet. */
function grantedSubmit(): { scenario: Scenario; writer: number } {
  const scenario = new Scenario();
  const writer = scenario.invoke(1, set("a"));
  scenario.deliver((message) => message.type === "submit");
  scenario.deliver((message) => message.type === "accept");
  return { scenario, writer };
}

describe("the peers that were left out", () => {
  it("get Accept too when the first voters do not answer in time, at the leader (P8)", () => {
    const unit = new Unit(0);
    expect(unit.ask(set("a"))).toMatchObject([{ type: "accept" }]);
    expect(unit.pass(RETRY_TIMEOUT)).toMatchObject([{ type: "accept" }]);
    // The next write asks the other peer.
    unit.receive(1, { type: "learn", key: unit.key, entry: entryAt(1, "b") });
    expect(unit.instance.round?.asked).toBe(addVote(0, 2));
  });

  it("get Accept too as soon as a first voter is suspected (P8, P10)", () => {
    const unit = new Unit(0);
    unit.ask(set("a"));
    unit.cluster.setSuspected(unit.self, 2, true);
    expect(unit.sent()).toEqual([]);
    unit.cluster.setSuspected(unit.self, 2, false);
    unit.cluster.setSuspected(unit.self, 1, true);
    expect(unit.sent()).toMatchObject([{ type: "accept" }]);
  });

  it("get it from the proposer after a Submit, if its own disk is late (P8)", () => {
    const { scenario, writer } = grantedSubmit();
    scenario.flush(0);
    scenario.deliver((message) => message.type === "accepted");
    expect(scenario.answers.get(writer)).toBeUndefined();
    for (let i = 0; i < RETRY_TIMEOUT; i++) scenario.cluster.advanceTick();
    scenario.deliver((message, { to }) => message.type === "accept" && to === 2);
    scenario.flush(2);
    scenario.deliver((message) => message.type === "accepted");
    expect(scenario.answers.get(writer)).toBe("OK at 1 (null)");
  });

  it("get the entry even if the round has ended before the votes came (P13)", () => {
    const { scenario, writer } = grantedSubmit();
    scenario.flush(1);
    // The leader's vote is late, and the proposer gives up its round.
    const hasRound = (): boolean => scenario.instance(1).round !== null;
    for (let i = 0; i < 10 * RETRY_TIMEOUT && hasRound(); i++) scenario.cluster.advanceTick();
    expect(hasRound()).toBe(false);
    scenario.flush(0);
    scenario.run();
    expect(scenario.answers.get(writer)).toBe("OK at 1 (null)");
    expect(scenario.takeLog(), "no round recovered the position").not.toMatch(/prepare/i);
    expect(scenario.instance(2).plog.chosen.position).toBe(1);
  });

  it("are none where disks are slow (P8)", () => {
    const unit = new Unit(0);
    unit.self.context.leavesOut = false;
    expect(unit.ask(set("a"))).toMatchObject([{ type: "accept" }, { type: "accept" }]);
  });

  it("get the entry when it is chosen, unless it is large (P8, P13)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    expect(scenario.instance(2).plog.chosen.position).toBe(1);
    scenario.count();
    scenario.invoke(0, set("a".repeat(20_000)));
    scenario.run();
    expect(scenario.count().messages).toEqual({ accept: 2, accepted: 2, chosen: 2 });
  });
});
