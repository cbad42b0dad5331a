/** The acceptor (P1 to P6, P29). One replica runs alone and receives made-up messages (unit.ts). */
import { describe, expect, it } from "vitest";
import { ordinaryBallot, fastBallot } from "../../src/paxos/ballot.ts";
import { entryAt, high, low, Unit } from "./unit.ts";
import { FULL, setSpace } from "../verification/model/space.ts";

const fast = fastBallot(0, 1);

describe("the acceptor", () => {
  it("promises a ballot at or above the promised one, and reports what it accepted (P1)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "a")));
    const [promise] = unit.receiveAndFlush(1, unit.prepare(1, high));
    expect(promise).toMatchObject({ type: "promise", granted: true, promised: high, accepted: low, chosenPosition: 0 });
    expect(promise).toHaveProperty("entry.hash", entryAt(1, "a").hash);
  });

  it("refuses a Prepare below the promised ballot, and reports promise and accepted entry (P1)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.accept(high, entryAt(1, "a")));
    const [refusal] = unit.receiveAndFlush(1, unit.prepare(1, low));
    expect(refusal).toMatchObject({ type: "promise", granted: false, promised: high, accepted: high });
  });

  it("refuses an Accept below the promised ballot (P1)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.prepare(1, high));
    expect(unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "a")))).toMatchObject([
      { type: "accepted", granted: false, promised: high },
    ]);
    expect(unit.instance.plog.acceptedEntry).toBeNull();
  });

  it("grants a repeated Accept without another record, at a fast ballot too (P1)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    const { records } = unit.self.disk;
    expect(unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")))).toMatchObject([{ granted: true }]);
    expect(unit.self.disk.records).toBe(records);
  });

  it("refuses a second entry at one ballot, and stops the key with an alarm (P1, P6)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "a")));
    expect(unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "b")))).toMatchObject([{ granted: false }]);
    expect(unit.alarm).toContain("two different entries");
    expect(unit.receiveAndFlush(1, unit.prepare(1, high))).toEqual([]);
    unit.ask({ kind: "delete" });
    unit.ask(null);
    expect(unit.writes).toMatchObject([{ status: "not-applied", code: "CORRUPT" }]);
    expect(unit.reads).toMatchObject([{ status: "refused", code: "CORRUPT" }]);
  });

  it("sends no vote before its record is durable (P2)", () => {
    const unit = new Unit(2);
    expect(unit.receive(1, unit.prepare(1, low))).toEqual([]);
    expect(unit.flush()).toMatchObject([{ type: "promise", granted: true }]);
    expect(unit.receive(1, unit.accept(low, entryAt(1, "a")))).toEqual([]);
    expect(unit.flush()).toMatchObject([{ type: "accepted", granted: true }]);
  });

  it("keeps a promise across a restart (P2)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.prepare(1, high));
    unit.cluster.crash(unit.self, 0, false);
    expect(unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "a")))).toMatchObject([{ granted: false }]);
  });

  it("refuses a fast ballot after a promise (P3)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.prepare(1, low));
    expect(unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")))).toMatchObject([{ granted: false }]);
  });

  it("votes at most once at fast ballots, whatever the incarnation (P3)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    expect(unit.receiveAndFlush(0, unit.accept(fastBallot(0, 2), entryAt(1, "b")))).toMatchObject([{ granted: false }]);
  });

  it("refuses the fast ballot of a replica that is not the leader (P3)", () => {
    const unit = new Unit(2);
    expect(unit.receiveAndFlush(1, unit.accept(fastBallot(1, 1), entryAt(1, "a")))).toMatchObject([{ granted: false }]);
  });

  it("answers Behind if it lacks the entry below, and writes that entry and its vote in one batch (P4)", () => {
    const unit = new Unit(2);
    expect(unit.receive(1, unit.accept(low, entryAt(2, "b")))).toMatchObject([
      { type: "behind", phase: "accept", position: 2, chosenPosition: 0 },
    ]);
    unit.receive(1, unit.accept(low, entryAt(2, "b"), { base: entryAt(1, "a") }));
    expect(unit.self.queue.map((batch) => batch.writes.length)).toEqual([2]);
    expect(unit.flush()).toMatchObject([{ type: "accepted", granted: true, chosenPosition: 1 }]);
  });

  it("takes the repeated commit notice in place of the entry, if it accepted at that ballot (P4)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    expect(unit.receiveAndFlush(1, unit.prepare(2, low, { baseBallot: fast }))).toMatchObject([
      { granted: true, position: 2 },
    ]);
  });

  it("ignores a repeated commit notice for another ballot (P4)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    expect(unit.receive(1, unit.prepare(2, low, { baseBallot: fastBallot(0, 2) }))).toMatchObject([{ type: "behind" }]);
  });

  it("answers a message for a decided position with the newest chosen entry (P4)", () => {
    const unit = new Unit(2);
    unit.learn(entryAt(3, "c"));
    for (const message of [unit.prepare(3, high), unit.prepare(1, high), unit.accept(high, entryAt(2, "b"))]) {
      expect(unit.receive(1, message)).toMatchObject([{ type: "learn", entry: { position: 3 } }]);
    }
  });

  it("takes nothing back after a late message (P5)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.accept(high, entryAt(1, "b")));
    unit.receiveAndFlush(1, unit.prepare(1, low));
    unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "a")));
    expect(unit.instance.plog).toMatchObject({ promised: high, accepted: high });
  });

  it("neither promises nor accepts without a vote (P29, P30)", () => {
    const unit = new Unit(2);
    unit.self.context.mayVote = false;
    expect(unit.receiveAndFlush(1, unit.prepare(1, low))).toEqual([]);
    expect(unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "a")))).toEqual([]);
    expect(unit.self.disk.records).toBe(0);
  });

  it("ignores a ballot whose round is too far above the promised one (section 8)", () => {
    const unit = new Unit(2);
    expect(unit.receiveAndFlush(1, unit.prepare(1, ordinaryBallot(2_000_000, 1, 1)))).toEqual([]);
    expect(unit.receiveAndFlush(1, unit.prepare(1, ordinaryBallot(900_000, 1, 1)))).toMatchObject([{ granted: true }]);
  });

  it("promises only after a repeated Prepare while it saves its reserve (D12)", () => {
    const unit = new Unit(2);
    setSpace(unit.self.context, { own: "full", reserve: "saved" });
    expect(unit.receiveAndFlush(1, unit.prepare(1, low))).toEqual([]);
    expect(unit.receiveAndFlush(1, unit.prepare(1, low))).toMatchObject([{ granted: true }]);
    expect(unit.receiveAndFlush(1, unit.prepare(1, ordinaryBallot(900, 1, 1)))).toEqual([]);
  });

  it("promises while it is out of space, but accepts no value (D12)", () => {
    const unit = new Unit(2);
    setSpace(unit.self.context, FULL);
    expect(unit.receiveAndFlush(1, unit.prepare(1, low))).toMatchObject([{ granted: true }]);
    expect(unit.receiveAndFlush(1, unit.accept(low, entryAt(1, "a")))).toEqual([]);
  });
});
