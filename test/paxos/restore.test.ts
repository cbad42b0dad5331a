/**
 * How a replica that lost state gets its vote for a key back (P30, P31). One replica runs alone and receives made-up
 * messages (unit.ts).
 */
import { describe, expect, it } from "vitest";
import { NO_BALLOT, fastBallot } from "../../src/paxos/ballot.ts";
import { isIdle } from "../../src/paxos/key-instance.ts";
import type { Message } from "../../src/paxos/message.ts";
import type { RestoreInput } from "../../src/paxos/restore.ts";
import { entryAt, high, low, Unit } from "./unit.ts";

/** A replica that has lost all state once. The loss is still open. */
function lost(self = 2): Unit {
  const unit = new Unit(self);
  Object.assign(unit.self.context, { loss: 1, lossAll: 1, lossOpen: true });
  return unit;
}

function restore(unit: Unit, fields: Partial<RestoreInput> = {}): Message[] {
  unit.cluster.input(unit.self, unit.key, { type: "restore", loss: 1, votesFrom: 1, position: 0, from: 0, ...fields });
  return unit.sent();
}

const restart = (unit: Unit): void => {
  unit.cluster.crash(unit.self, 0, false);
};

describe("a replica that lost all state", () => {
  it("does not vote for a key without a record while the loss is open (P30)", () => {
    const unit = lost();
    expect(unit.receiveAndFlush(1, unit.prepare(1, low))).toEqual([]);
    expect(unit.self.disk.records).toBe(0);
  });

  it("votes for such a key once the loss is closed (P31)", () => {
    const unit = lost();
    unit.self.context.lossOpen = false;
    expect(unit.receiveAndFlush(1, unit.prepare(1, low))).toMatchObject([{ type: "promise", granted: true }]);
  });

  it("does not vote on records from before the loss, after restarts too (P31)", () => {
    const unit = new Unit(2);
    unit.learn(entryAt(3, "old"));
    Object.assign(unit.self.context, { loss: 1, lossAll: 1, lossOpen: false });
    restart(unit);
    expect(unit.instance.plog).toMatchObject({ learner: true, chosen: { position: 3 } });
    unit.learn(entryAt(4, "new"));
    restart(unit);
    expect(unit.instance.plog).toMatchObject({ learner: true, chosen: { position: 4 } });
    expect(unit.receiveAndFlush(1, unit.prepare(5, low))).toEqual([]);
  });

  it("votes above what the peers hold, once the record that says so is durable (P31)", () => {
    const unit = lost();
    unit.learn(entryAt(3, "c"));
    restore(unit, { votesFrom: 4, position: 3 });
    expect(unit.receive(1, unit.prepare(4, low))).toEqual([]);
    unit.flush();
    expect(unit.receiveAndFlush(1, unit.prepare(4, low))).toMatchObject([{ type: "promise", granted: true }]);
    restart(unit);
    expect(unit.instance.plog).toMatchObject({ learner: false, loss: 1, votesFrom: 4, promised: low });
  });

  it("is a learner again if that record was lost before it was durable (P31)", () => {
    const unit = lost();
    unit.learn(entryAt(3, "c"));
    restore(unit, { votesFrom: 4, position: 3 });
    restart(unit);
    expect(unit.instance.plog.learner).toBe(true);
  });

  it("fetches the newest chosen entry first, and writes it once (P31)", () => {
    const unit = lost();
    expect(restore(unit, { votesFrom: 8, position: 7, from: 1 })).toMatchObject([{ type: "fetch", position: 7 }]);
    unit.learn(entryAt(7, "g"));
    expect(unit.self.disk.records).toBe(1);
    restart(unit);
    expect(unit.instance.plog).toMatchObject({ learner: false, chosen: { position: 7 } });
    expect(unit.receiveAndFlush(1, unit.prepare(8, low))).toMatchObject([{ type: "promise" }]);
  });

  it("gives up if the entry does not come, and can be restored later (P31)", () => {
    const unit = lost();
    restore(unit, { votesFrom: 8, position: 7, from: 1 });
    unit.pass(1000);
    expect(isIdle(unit.instance)).toBe(true);
    expect(restore(unit, { votesFrom: 8, position: 7, from: 1 })).toMatchObject([{ type: "fetch", position: 7 }]);
  });

  it("does not vote up to the highest position that a peer holds undecided (P31)", () => {
    const unit = lost();
    unit.learn(entryAt(3, "c"));
    restore(unit, { votesFrom: 5, position: 3 });
    unit.flush();
    expect(unit.receiveAndFlush(1, unit.prepare(4, low))).toEqual([]);
    unit.ask(null);
    expect(unit.receiveAndFlush(1, { type: "state-query", key: unit.key, query: 1, knownPosition: 3 })).toMatchObject([
      { type: "state-reply", votes: false },
    ]);
    unit.learn(entryAt(4, "d"));
    expect(unit.receiveAndFlush(1, unit.prepare(5, low))).toMatchObject([{ type: "promise", granted: true }]);
    restart(unit);
    expect(unit.receiveAndFlush(1, unit.prepare(5, high))).toMatchObject([{ type: "promise", granted: true }]);
  });

  it("ignores a poll from before its latest loss (P31)", () => {
    const unit = lost();
    Object.assign(unit.self.context, { loss: 2, lossAll: 2 });
    unit.learn(entryAt(3, "c"));
    restore(unit, { loss: 1, votesFrom: 4, position: 3 });
    unit.flush();
    expect(unit.instance.plog.learner).toBe(true);
  });

  it("keeps the promises of an old copy of its disk, and votes above them (P31)", () => {
    const unit = new Unit(2);
    unit.learn(entryAt(3, "c"));
    unit.receiveAndFlush(1, unit.accept(high, entryAt(4, "d")));
    Object.assign(unit.self.context, { loss: 1, lossAll: 1, lossOpen: true });
    restart(unit);
    expect(unit.instance.plog).toMatchObject({ learner: true, accepted: high });
    restore(unit, { votesFrom: 4, position: 3 });
    unit.flush();
    restart(unit);
    expect(unit.instance.plog).toMatchObject({ learner: false, chosen: { position: 3 }, accepted: high, loss: 1 });
  });
});

describe("a key with a damaged record", () => {
  it("is restored by a loss number from after the damage, and its damaged record is erased (P30, P31)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fastBallot(0, 1), entryAt(1, "a")));
    unit.receiveAndFlush(1, unit.prepare(2, low, { base: entryAt(1, "a") }));
    const { disk } = unit.self;
    disk.torn = true;
    disk.apply({
      key: unit.key,
      sequence: 0,
      erase: true,
      updateHeaderAt: 0,
      writes: [{ ...NOTHING, position: 2, floor: 1, promised: low, baseHash: 5 }],
    });
    restart(unit);
    expect(unit.instance).toMatchObject({ damaged: true, plog: { learner: true, loss: 1 } });
    restore(unit, { loss: 0, votesFrom: 2, position: 1 });
    unit.learn(entryAt(1, "a"));
    expect(unit.instance.plog).toMatchObject({ learner: true, chosen: { position: 1 } });
    expect(disk.slotsOf(unit.key).map((slot) => slot.position)).toEqual([1]);
    unit.self.context.loss = 1;
    restore(unit, { votesFrom: 2, position: 1 });
    unit.flush();
    restart(unit);
    expect(unit.instance).toMatchObject({ damaged: false, plog: { learner: false, loss: 1 } });
    expect(unit.receiveAndFlush(1, unit.prepare(2, low))).toMatchObject([{ type: "promise" }]);
  });
});

const NOTHING = {
  accepted: NO_BALLOT,
  entry: null,
  proposer: 0,
  chosen: false,
  learner: false,
  votesFrom: 0,
  loss: 0,
  live: false,
  expiryMs: 0,
} as const;

describe("a position that a learner finds undecided", () => {
  it("is recovered by a voter at the learner's request (P20, P30)", () => {
    const voter = new Unit(1);
    const asked = { type: "fetch", key: voter.key, position: 1, recover: true } as const;
    expect(voter.receive(2, { ...asked, recover: false })).toEqual([]);
    expect(voter.receive(2, asked).filter((message) => message.type === "prepare")).toHaveLength(2);
  });
});
