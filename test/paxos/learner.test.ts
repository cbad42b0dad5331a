/** Learning chosen entries (P4, P6, P13, P24, P26). One replica runs alone and receives made-up messages (unit.ts). */
import { describe, expect, it } from "vitest";
import { RETRY_TIMEOUT, set, RECOVER_TICKS, Scenario } from "../verification/model/scenario.ts";
import { isIdle } from "../../src/paxos/key-instance.ts";
import { ordinaryBallot, fastBallot } from "../../src/paxos/ballot.ts";
import { makeEntry } from "../../src/paxos/entry.ts";
import { entryAt, high, low, Unit } from "./unit.ts";
import { ENOUGH, FULL, setSpace } from "../verification/model/space.ts";

const fast = fastBallot(0, 1);

describe("a learner", () => {
  it("takes its accepted entry as chosen after a commit notice, and writes nothing (P13)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    const { records } = unit.self.disk;
    unit.receiveAndFlush(0, { type: "chosen", key: unit.key, position: 1, ballot: fast });
    expect(unit.instance.plog.chosen.position).toBe(1);
    expect(unit.self.disk.records).toBe(records);
  });

  it("records a tombstone as chosen when free space is low, so that the deleted value can go (D12, D13)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    unit.receiveAndFlush(0, { type: "chosen", key: unit.key, position: 1, ballot: fast });
    setSpace(unit.self.context, FULL);
    const deletion = makeEntry({ ...entryAt(2, ""), tombstone: true }, []);
    unit.receiveAndFlush(0, unit.accept(fast, deletion, { baseBallot: fast }));
    unit.receiveAndFlush(0, { type: "chosen", key: unit.key, position: 2, ballot: fast });
    unit.cluster.crash(unit.self, 0, false);
    expect(unit.instance.plog, "without the commit notice too").toMatchObject({
      chosen: { position: 2, tombstone: true },
    });
  });

  it("fetches the entry after a commit notice for another ballot (P13)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    for (const ballot of [fastBallot(0, 2), ordinaryBallot(1, 0, 1)]) {
      unit.cluster.tick += 100;
      const sent = unit.receive(0, { type: "chosen", key: unit.key, position: 1, ballot });
      expect(sent.map((message) => message.type)).toContain("fetch");
    }
    expect(unit.instance.plog.chosen.position).toBe(0);
  });

  // An old copy of a disk starts with a used incarnation, and can accept another entry at a used ballot before its
  // peers recognise the copy. A commit notice for that ballot, or a read that counts it, must not make that entry the
  // chosen one.
  it("trusts no ballot of its own at a position where it has no vote (P13, P29)", () => {
    for (const lost of [{ learner: true }, { votesFrom: 2 }]) {
      const unit = new Unit(2);
      unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
      Object.assign(unit.instance.plog, lost);
      const sent = unit.receive(0, { type: "chosen", key: unit.key, position: 1, ballot: fast });
      expect(sent.map((message) => message.type)).toContain("fetch");
      expect(unit.instance.plog.chosen.position).toBe(0);
      unit.learn(entryAt(1, "b"));
      expect(unit.instance.plog.chosen).toMatchObject({ position: 1, hash: entryAt(1, "b").hash });
    }
  });

  it("finds the position undecided again after a crash that lost the commit notice (P13)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    unit.receiveAndFlush(0, { type: "chosen", key: unit.key, position: 1, ballot: fast });
    unit.cluster.crash(unit.self, 0, false);
    expect(unit.instance.plog).toMatchObject({ chosen: { position: 0 }, accepted: fast });
  });

  it("proves the entry below by a durable promise above it, across a crash (P4, P13)", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(0, unit.accept(fast, entryAt(1, "a")));
    unit.receiveAndFlush(1, unit.prepare(2, low, { baseBallot: fast }));
    unit.cluster.crash(unit.self, 0, false);
    expect(unit.instance.plog).toMatchObject({ chosen: { position: 1 }, promised: low });
  });

  it("sends one Fetch within a retry timeout, for all signs of being behind (P26)", () => {
    const unit = new Unit(2);
    const chosen = { type: "chosen", key: unit.key, position: 3, ballot: fast } as const;
    expect(unit.receive(0, chosen).length).toBe(1);
    expect(unit.receive(0, chosen).length).toBe(0);
  });

  it("answers a Fetch with the newest chosen entry, or not at all (P26)", () => {
    const unit = new Unit(2);
    expect(unit.receive(0, { type: "fetch", key: unit.key, position: 1, recover: false })).toEqual([]);
    unit.learn(entryAt(5, "e"));
    expect(unit.receive(0, { type: "fetch", key: unit.key, position: 2, recover: false })).toMatchObject([
      { type: "learn", entry: { position: 5 } },
    ]);
  });

  it("ignores an older entry (P24)", () => {
    const unit = new Unit(2);
    unit.learn(entryAt(5, "e"));
    unit.learn(entryAt(2, "b"));
    expect(unit.instance.plog.chosen.position).toBe(5);
    expect(unit.alarm).toBeNull();
  });

  it("stops the key at a second entry for the chosen position (P6)", () => {
    const unit = new Unit(2);
    unit.learn(entryAt(5, "e"));
    unit.learn(entryAt(5, "other"));
    expect(unit.alarm).toContain("two different entries");
    expect(unit.instance.quarantined).toBe(true);
  });

  it("drops promises and accepts below a newer entry", () => {
    const unit = new Unit(2);
    unit.receiveAndFlush(1, unit.accept(high, entryAt(1, "a")));
    unit.learn(entryAt(7, "g"));
    expect(unit.receiveAndFlush(1, unit.prepare(8, low))).toMatchObject([{ granted: true, position: 8 }]);
  });

  it("learns an entry in memory when it is out of space, and does not vote above it until space is free (D12)", () => {
    const unit = new Unit(2);
    setSpace(unit.self.context, FULL);
    unit.learn(entryAt(1, "a"));
    expect(unit.instance.plog.chosen.position).toBe(1);
    expect(unit.receiveAndFlush(1, unit.prepare(2, low))).toEqual([]);
    setSpace(unit.self.context, ENOUGH);
    expect(unit.receiveAndFlush(1, unit.prepare(2, low))).toMatchObject([{ granted: true }]);
    expect(unit.self.disk.records).toBe(2);
  });
});

describe("a replica without a vote", () => {
  it("does not wait forever, as a learner, for the recovery of a position (P30)", () => {
    const scenario = new Scenario();
    scenario.replica(2).context.mayVote = false;
    const reader = scenario.invokeFor(2, RECOVER_TICKS * 3, null);
    scenario.runWithout([0, 1]);
    scenario.advance(RECOVER_TICKS * 4, [0, 1]);
    expect(scenario.answers.get(reader)).toBe("REFUSED NOQUORUM");
    scenario.advance(RETRY_TIMEOUT * 4);
    expect(isIdle(scenario.instance(2))).toBe(true);
  });

  it("finds a voter, as a learner, although the leader has no vote either (P30)", () => {
    // The leader refused, and the write stayed here until its deadline.
    const scenario = new Scenario(5);
    scenario.invoke(0, set("a"));
    scenario.run();
    for (const id of [0, 1]) scenario.replica(id).context.mayVote = false;
    const writer = scenario.invokeFor(1, 300, set("b"));
    scenario.advance(RETRY_TIMEOUT * 4);
    expect(scenario.answers.get(writer)).toBe("OK at 2 (null)");
  });

  it("pauses between its Forwards when no replica has a vote (P30)", () => {
    const scenario = new Scenario(5);
    for (const id of [0, 1, 2, 3, 4]) scenario.replica(id).context.mayVote = false;
    const writer = scenario.invokeFor(1, 300, set("a"));
    scenario.advance(300);
    expect(scenario.answers.get(writer)).toBe("NOT APPLIED NOQUORUM");
    const forwards = scenario.count().messages["forward"] ?? 0;
    expect(forwards).toBeGreaterThanOrEqual(8);
    expect(forwards).toBeLessThanOrEqual((300 / RETRY_TIMEOUT) * 4);
  });
});
