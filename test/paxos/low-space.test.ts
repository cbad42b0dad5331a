// Goal: a replica without free space refuses values, and still deletes. Method: scripted scenarios on the model network.
import { describe, expect, it } from "vitest";
import { RETRY_TIMEOUT, RECOVER_TICKS, set, Scenario, WALL_MS } from "../verification/model/scenario.ts";
import { PURPOSE } from "../../src/values/purpose.ts";
import type { Context } from "../../src/paxos/context.ts";
import { MAX_SMALL_BYTES } from "../../src/paxos/learner.ts";
import type { SpaceLevel } from "../../src/paxos/space/state.ts";
import { ENOUGH, FULL, LOW, setSpace } from "../verification/model/space.ts";

/** The reserve of a needed replica would take a smaller value. */
const LARGE = "a".repeat(MAX_SMALL_BYTES);

function needLackingPeer(context: Context, group: SpaceLevel): void {
  setSpace(context, { group, need: "needs-lacking-peer" });
  context.doubtsMajority = true;
}

describe("a replica", () => {
  it("refuses values and accepts deletions when it is out of space, without endless messages (D12)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.runWithout([2]);
    setSpace(scenario.replica(2).context, FULL);
    scenario.invoke(0, set("b"));
    scenario.run(); // replica 2 is behind and has no space for the missing entry
    expect(scenario.count().messages["behind"] ?? 0).toBeLessThanOrEqual(1);
    setSpace(scenario.replica(0).context, FULL);
    const refused = scenario.invoke(0, set("c"));
    const deleted = scenario.invoke(0, { kind: "delete" });
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 3);
    expect(scenario.answers.get(refused)).toBe("NOT APPLIED DISKFULL");
    expect(scenario.answers.get(deleted)).toBe("OK at 3 (1)");
  });

  it("deletes a value for which it had no space, also while it avoids the leader (D12)", () => {
    const scenario = new Scenario();
    const { context } = scenario.replica(2);
    setSpace(context, FULL);
    context.avoided[0] = true;
    scenario.invoke(0, set("a"));
    scenario.run();
    const deleted = scenario.invoke(2, { kind: "delete" });
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 3);
    expect(scenario.answers.get(deleted)).toBe("OK at 2 (1)");
  });

  it("does not begin a deletion that its only peer cannot store, and refuses it early (D12)", () => {
    const scenario = new Scenario();
    setSpace(scenario.replica(2).context, FULL);
    scenario.invoke(0, set("a"));
    scenario.run();
    needLackingPeer(scenario.replica(0).context, "full");
    scenario.replica(1).context.mayVote = false;
    const refused = scenario.invokeFor(0, RETRY_TIMEOUT * 300, { kind: "delete" });
    scenario.advance(RETRY_TIMEOUT * 280);
    expect(scenario.answers.get(refused)).toBe("NOT APPLIED DISKFULL");
    scenario.replica(1).context.mayVote = true;
    const deleted = scenario.invoke(0, { kind: "delete" });
    scenario.advance(RETRY_TIMEOUT * 50);
    expect(scenario.answers.get(deleted)).toBe("OK at 2 (1)");
  });

  it("refuses a deletion early for which it cannot store a promise itself, if no peer can decide without it (D12)", () => {
    const scenario = new Scenario();
    const { context } = scenario.replica(2);
    setSpace(context, FULL);
    scenario.invoke(0, set(LARGE));
    scenario.run();
    const roomy = scenario.replica(0).context;
    needLackingPeer(roomy, "full");
    setSpace(context, { ...FULL, need: "needs-this" });
    roomy.suspected[1] = context.suspected[1] = true;
    const refused = scenario.invokeFor(2, RETRY_TIMEOUT * 300, { kind: "delete" });
    scenario.advance(RETRY_TIMEOUT * 299, [1]);
    expect(scenario.answers.get(refused)).toBe("NOT APPLIED DISKFULL");
  });

  it("confirms a failed condition by a read, also if writes need two phases (P21)", () => {
    const scenario = new Scenario();
    needLackingPeer(scenario.replica(0).context, "enough");
    const deleted = scenario.invoke(0, { kind: "delete" });
    scenario.advanceSlowly(RETRY_TIMEOUT, 1);
    expect(scenario.answers.get(deleted)).toMatch(/^FAILED/);
    expect(scenario.count().messages["prepare"]).toBeUndefined();
  });

  it.each([
    ["avoided", 3, []],
    ["aside", 5, [0]],
  ])(
    "lets its peers delete an expired value that it cannot store, while the leader is %s (D12, P25)",
    (_, replicas, aside) => {
      const scenario = new Scenario(replicas);
      const { context } = scenario.replica(2);
      setSpace(context, FULL);
      context.avoided[0] = true;
      scenario.invoke(0, set("a", { expiryMs: WALL_MS + 5 }));
      scenario.advance(10);
      for (let id = 0; id < replicas; id++) {
        const other = scenario.replica(id).context;
        for (const sick of aside) other.aside[sick] = other.avoided[sick] = true;
      }
      const reader = scenario.invoke(2, null);
      scenario.advance(RETRY_TIMEOUT * 3, aside);
      expect(scenario.answers.get(reader)).toMatch(/^absent/);
    },
  );

  it.each([0, 2])(
    "refuses the read of an expired value while no majority can store its tombstone (P25, at replica %i)",
    (reader) => {
      const scenario = new Scenario();
      const [roomy, full] = [scenario.replica(0).context, scenario.replica(2).context];
      setSpace(full, FULL);
      scenario.invoke(0, set(LARGE, { expiryMs: WALL_MS + 5 }));
      scenario.run();
      needLackingPeer(roomy, "full");
      setSpace(full, { ...FULL, need: "needs-this" });
      roomy.suspected[1] = full.suspected[1] = true;
      const read = (): string | undefined => {
        const client = scenario.invokeFor(reader, RECOVER_TICKS * 2, null);
        scenario.advance(RECOVER_TICKS, [1]);
        return scenario.answers.get(client);
      };
      scenario.advance(10, [1]);
      expect([read(), read()]).toEqual([expect.stringContaining("NOQUORUM"), expect.stringContaining("NOQUORUM")]);
      setSpace(full, { need: "needs-this" }); // the peer still counts as one that may lack keys
      scenario.advance(RECOVER_TICKS * 3, [1]);
      expect(read()).toMatch(/^absent/);
    },
  );

  it.each([
    ["disk", "DISKFULL"],
    ["memory", "OOM"],
  ])("gives its reserve of %s by purpose, and lets consumers wait for it (D12)", (part, code) => {
    const answersAt = (used: number): (string | undefined)[] =>
      Object.values(PURPOSE).map((purpose) => {
        const scenario = new Scenario();
        const { context } = scenario.replica(0);
        const usedReserve = { disk: 0, memory: 0, [part]: used };
        const group = part === "memory" ? "no-memory" : "full";
        const peer = { standing: { space: group, isBehind: false }, usedReserve, windowBytes: Infinity } as const;
        setSpace(context, { group, votingPeers: [peer, peer] });
        const operation = { ...set("a"), purpose };
        const write = scenario.invokeFor(0, RETRY_TIMEOUT * 30, operation);
        scenario.advance(RETRY_TIMEOUT * 3);
        const early = scenario.answers.get(write);
        usedReserve[part] = 0;
        scenario.advance(RETRY_TIMEOUT * 3);
        return early ?? `later ${scenario.answers.get(write)}`;
      });
    const [no, ok] = [`NOT APPLIED ${code}`, "OK at 1 (null)"];
    expect([0, 1, 2, 3].map(answersAt)).toEqual([
      [no, ok, ok, ok],
      [no, no, ok, ok],
      [no, no, `later ${ok}`, ok],
      [no, no, `later ${ok}`, `later ${ok}`],
    ]);
  });

  it("proposes no value while its window is used, but deletes (D12)", () => {
    const scenario = new Scenario();
    const { context } = scenario.replica(0);
    scenario.invoke(0, set("a"));
    scenario.run();
    setSpace(context, { peersWindowBytes: 4096 });
    context.space.onProposed(4096);
    const [deleted, waits] = [scenario.invoke(0, { kind: "delete" }), scenario.invoke(0, set("b"))];
    scenario.advance(RETRY_TIMEOUT * 2);
    expect([scenario.answers.get(deleted), scenario.answers.has(waits)]).toEqual(["OK at 2 (1)", false]);
    context.space.onRecounted(0);
    scenario.advance(RETRY_TIMEOUT * 2);
    expect(scenario.answers.get(waits)).toBe("OK at 3 (null)");
  });

  it.each([
    ["DISKFULL", true],
    ["BUSY", false],
  ])("refuses with %s behind a used window, if a lack of space came first: %s (D12)", (code, isLow) => {
    const scenario = new Scenario();
    const { context } = scenario.replica(0);
    setSpace(context, isLow ? LOW : ENOUGH);
    context.space.onProposed(Infinity);
    const late = scenario.invokeFor(0, RETRY_TIMEOUT * 30, set("a"));
    scenario.advance(RETRY_TIMEOUT * 15);
    expect(context.space.awaitedTick > 0).toBe(isLow);
    setSpace(context, ENOUGH);
    context.space.onProposed(Infinity);
    scenario.advance(RETRY_TIMEOUT * 10);
    expect(scenario.answers.get(late)).toBe(`NOT APPLIED ${code}`);
  });

  it("lets values wait while merge frees space, and refuses them if that takes too long (D12)", () => {
    // A value was proposed while the store hoped for free space, and its batch failed in the end. A later batch that
    // built on it was durable without it, so the node had to stop.
    const scenario = new Scenario();
    const { context } = scenario.replica(0);
    setSpace(context, LOW);
    const waits = scenario.invoke(0, set("a"));
    scenario.run();
    scenario.advance(RETRY_TIMEOUT);
    expect(scenario.answers.has(waits)).toBe(false);
    setSpace(context, ENOUGH);
    scenario.advance(RETRY_TIMEOUT * 2);
    scenario.run();
    expect(scenario.answers.get(waits)).toBe("OK at 1 (null)");
    setSpace(context, LOW);
    const late = scenario.invokeFor(0, RETRY_TIMEOUT * 4, set("b"));
    scenario.run();
    scenario.advance(RETRY_TIMEOUT * 5);
    expect(scenario.answers.get(late)).toBe("NOT APPLIED DISKFULL");
  });

  it("refuses a value that gets its space too late to be decided, and does not leave it unknown (D12)", () => {
    const scenario = new Scenario();
    const { context } = scenario.replica(0);
    setSpace(context, LOW);
    const late = scenario.invokeFor(0, RETRY_TIMEOUT * 30, set("a"));
    scenario.advance(RETRY_TIMEOUT * 19);
    expect(scenario.answers.has(late)).toBe(false);
    scenario.advance(RETRY_TIMEOUT * 9);
    setSpace(context, ENOUGH);
    scenario.advanceSlowly(RETRY_TIMEOUT * 4, RETRY_TIMEOUT * 5);
    expect(scenario.answers.get(late)).toBe("NOT APPLIED DISKFULL");
  });
});
