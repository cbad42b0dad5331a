// Goal: the fast path takes most uncontended steps, equals `step`, and is safe against bad frames and colliding keys.
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { ByteReader, ByteWriter } from "../../../src/base/cursor.ts";
import { type Key, userKey } from "../../../src/base/key.ts";
import { encodeMessage } from "../../../src/codec/message.ts";
import { fastBallot, ordinaryBallot } from "../../../src/paxos/ballot.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";
import { Counters } from "../../../src/replica/common/counters.ts";
import { FlightTable } from "../../../src/replica/fast/flight-table.ts";
import {
  Row,
  ACCEPT,
  ACCEPTED,
  CHOSEN,
  LEARN,
  PREPARE,
  PROMISE,
  STATE_QUERY,
  STATE_REPLY,
  SUBMIT,
} from "../../../src/replica/fast/row.ts";
import { PeerInput } from "../../../src/replica/peer-input.ts";
import { IGNORE_REPLIES, type ReplySink } from "../../../src/values/keys.ts";
import { keysOf, read, runUntil, set, started, statsOf, write } from "../../replica/harness.ts";
import { FAULT_KINDS } from "../../../src/sim/fault-kinds.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import { drawPlan } from "../swarm/plan.ts";
import { runPlan } from "../swarm/run.ts";
import { compareFastSteps } from "./compare.ts";
import { suite } from "./mutants.ts";

it("takes more than 90 % of the steps with many keys and no faults", { tags: "slow" }, () => {
  const runs = [1, 2, 3].map((seed) =>
    runPlan(drawPlan(seed, { profile: "sparse", engine: "memory", without: FAULT_KINDS })),
  );
  const sumOf = (name: string): number => runs.reduce((sum, { counts }) => sum + (counts[name] ?? 0), 0);
  expect(runs.flatMap(({ violations }) => violations)).toEqual([]);
  expect(sumOf("fastSteps")).toBeGreaterThan(9 * sumOf("generalSteps"));
});

it("takes over the keys of a dead leader, old and new ones, without a general step", () => {
  const cluster = started(1);
  const keys = keysOf(60);
  for (const key of keys.slice(30)) write(cluster, 2, key, set("old"));
  cluster.run(100);
  cluster.kill(2);
  cluster.run(100);
  const generalSteps = (): number => statsOf(cluster, 0).generalSteps + statsOf(cluster, 1).generalSteps;
  const before = generalSteps();
  for (const key of keys) expect(write(cluster, 0, key, set("new")).status).toBe("ok");
  expect(statsOf(cluster, 0).twoPhaseRounds).toBeGreaterThan(30);
  expect(generalSteps()).toBe(before);
  cluster.end();
});

it("begins no takeover for a write that must wait for a claim (T8)", () => {
  const cluster = started(1);
  const key = userKey("k");
  const claim = { kind: "claim", writer: { name: "other", sinceMs: 1 }, durationMs: 1000 } as const;
  cluster.opened(2)?.write(key, claim, IGNORE_REPLIES, 0);
  cluster.run(50);
  cluster.kill(2);
  cluster.run(50);
  const before = statsOf(cluster, 0).twoPhaseRounds;
  cluster.write(0, key, set("v"), () => undefined);
  cluster.run(50);
  expect(statsOf(cluster, 0).twoPhaseRounds).toBe(before);
  cluster.end();
});

it("keeps the writes that do not depend on a peer when that peer dies", () => {
  const cluster = started(1);
  const keys = keysOf(30);
  for (const key of keys) write(cluster, 0, key, set("old"));
  cluster.run(100);
  const before = statsOf(cluster, 1).generalSteps;
  let written = 0;
  const rewrite = (key: Key): void =>
    void cluster.write(0, key, set(String(written)), ({ status }) => {
      expect(status).toBe("ok");
      if (++written < 1500) rewrite(key);
    });
  for (const key of keys) rewrite(key);
  expect(runUntil(cluster, 5000, () => written > 100)).toBe(true);
  cluster.kill(2);
  expect(runUntil(cluster, 5000, () => written >= 1500)).toBe(true);
  expect(statsOf(cluster, 1).generalSteps).toBe(before);
  cluster.end();
});

it.each([
  ["a second accept at a fast ballot", "flight_second_grant"],
  ["a takeover with too few promises", "flight_one_promise"],
])("%s is caught", (_, mutant) => {
  expect(suite.kill(mutant, 1)?.violation).toContain("FAST PATH");
});

it("reads a changed message as the codec does, or leaves it to the codec", async () => {
  compareFastSteps();
  const fields = { position: 2, tombstone: false, version: 2, expiryMs: 0, leader: 1, coveredFrom: 1 };
  const parts = {
    position: 2,
    ballot: fastBallot(1, 300),
    entry: makeEntry({ ...fields, value: new Uint8Array(3) }, []),
  };
  for (const type of [ACCEPT, ACCEPTED, CHOSEN, LEARN, STATE_QUERY, STATE_REPLY, SUBMIT, PREPARE, PROMISE]) {
    const input = Object.assign(
      new Row(type, userKey("k"), 1),
      parts,
      type <= PROMISE && { ballot: ordinaryBallot(1, 1, 300) },
    ).toInput();
    const out = new ByteWriter();
    if (input.type === "message") encodeMessage(out, input.message);
    expect(Row.read(new ByteReader(out.view()), 1, 3)?.toInput()).toEqual(input);
    const changes = fc.array(fc.tuple(fc.nat(out.length - 1), fc.nat(255)), { maxLength: 3 });
    const isReadAlike = fc.property(changes, fc.nat(1), (list, cut) => {
      const bytes = out.copy();
      for (const [at, byte] of list) bytes[at] = byte;
      expect(() => Row.read(new ByteReader(bytes.subarray(0, out.length - cut)), 1, 3)).not.toThrow();
    });
    await fc.assert(isReadAlike, { numRuns: 500 });
  }
});

it("keeps the order of writes for more colliding keys than a chain holds", () => {
  const keys = keysOf(40_000).filter((key) => FlightTable.hashOf(key) % 1024 === 0);
  expect(keys.length).toBeGreaterThan(20);
  const cluster = started(1);
  const statuses: string[] = [];
  for (const value of ["first", "second"]) {
    for (const key of keys) cluster.write(0, key, set(value), ({ status }) => statuses.push(status));
  }
  expect(runUntil(cluster, 5000, () => statuses.length === 2 * keys.length)).toBe(true);
  expect(new Set(statuses)).toEqual(new Set(["ok"]));
  expect(statsOf(cluster, 0).fastSteps).toBeGreaterThan(0);
  for (const key of keys) expect(read(cluster, 1, key)).toMatchObject({ value: new TextEncoder().encode("second") });
});

it("never answers with an older version than the listener has seen", () => {
  const cluster = started(1);
  const key = userKey("k");
  let reported = 0;
  const lags = new Set<number>();
  cluster.opened(2)?.listen((_key, version) => {
    reported = version;
  });
  const sink: ReplySink = {
    ...IGNORE_REPLIES,
    onRead: (_tag, outcome) => {
      if (outcome.status === "ok") lags.add(reported - outcome.version);
    },
  };
  // A read comes directly before each frame, in the same turn.
  onTestFinished(
    replaced(
      PeerInput.prototype,
      "onFrame",
      (onFrame) =>
        function (this: PeerInput, peer, payload) {
          cluster.opened(2)?.read(key, sink, 0, "past");
          onFrame.call(this, peer, payload);
        },
    ),
  );
  for (let i = 0; i < 8; i++) {
    write(cluster, i >> 2, key, set("v"));
    runUntil(cluster, 50, () => false);
  }
  expect(reported).toBe(8);
  expect([...lags]).toEqual([0]);
});

it("takes reads although a Fetch was never answered", () => {
  const cluster = started(1);
  onTestFinished(
    replaced(
      Counters.prototype,
      "rounds",
      (rounds) =>
        function (this: Counters, others) {
          this.fetches = 1;
          return rounds.call(this, others);
        },
    ),
  );
  const { generalSteps } = statsOf(cluster, 0);
  expect(read(cluster, 0, userKey("k")).status).toBe("ok");
  expect(statsOf(cluster, 0).generalSteps).toBe(generalSteps);
});
