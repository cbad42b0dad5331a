/**
 * Faults that random walks, the simulator or a review have found in the consensus core. Each test is the shortest
 * scenario that shows the fault, and names the broken rule.
 */
import { describe, expect, it } from "vitest";
import { NO_BALLOT } from "../../src/paxos/ballot.js";
import type { BehindMessage, ForwardReplyMessage } from "../../src/paxos/message.js";
import { isIdle } from "../../src/paxos/key-instance.js";
import { RETRY_TIMEOUT, set, RECOVER_TICKS, Scenario, WALL_MS } from "../verification/model/scenario.js";

describe("regressions", () => {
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

  it("changes to two phases when the leader is up but does not answer (P12)", () => {
    const scenario = new Scenario();
    const writer = scenario.invokeFor(1, 300, set("a"));
    for (let i = 0; i < 150; i++) {
      scenario.lose((message, { to }) => to === 0 && message.type === "submit");
      scenario.advance(1, [0]);
    }
    expect(scenario.answers.get(writer)).toBe("OK at 1 (null)");
  });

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

  it("refuses values and accepts deletions when it is out of space, without endless messages (D12)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.runWithout([2]);
    scenario.replica(2).context.diskFull = true;
    scenario.invoke(0, set("b"));
    scenario.run(); // replica 2 is behind and has no space for the missing entry
    expect(scenario.count().messages["behind"] ?? 0).toBeLessThanOrEqual(1);
    scenario.replica(0).context.diskFull = true;
    const refused = scenario.invoke(0, set("c"));
    const deleted = scenario.invoke(0, { kind: "delete" });
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 3);
    expect(scenario.answers.get(refused)).toBe("NOT APPLIED DISKFULL");
    expect(scenario.answers.get(deleted)).toBe("OK at 3 (1)");
  });

  it("lets values wait while merge frees space, and refuses them only at their deadline (D12)", () => {
    // A value was proposed while the store hoped for free space, and its batch failed in the end. A later batch that
    // built on it was durable without it, so the node had to stop.
    const scenario = new Scenario();
    const { context } = scenario.replica(0);
    context.diskFull = true;
    context.mergeFreesSpace = true;
    const waits = scenario.invoke(0, set("a"));
    scenario.run();
    scenario.advance(RETRY_TIMEOUT);
    expect(scenario.answers.has(waits)).toBe(false);
    context.diskFull = false;
    context.mergeFreesSpace = false;
    scenario.advance(RETRY_TIMEOUT * 2);
    scenario.run();
    expect(scenario.answers.get(waits)).toBe("OK at 1 (null)");
    context.diskFull = true;
    context.mergeFreesSpace = true;
    const late = scenario.invokeFor(0, RETRY_TIMEOUT * 4, set("b"));
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 5);
    expect(scenario.answers.get(late)).toBe("NOT APPLIED DISKFULL");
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
      for (const id of [1, 2]) Object.assign(scenario.replica(id).context, { diskFull: true, mergeFreesSpace: true });
      const writer = scenario.invokeFor(0, 40_000, set("a"));
      scenario.advance(30_000);
      expect(scenario.answers.get(writer)).toBeUndefined();
      for (const id of [1, 2]) Object.assign(scenario.replica(id).context, { diskFull: false, mergeFreesSpace: false });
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
