/**
 * Goal: every checker of the simulator can fail. Method: each checker gets the smallest violation of its rule, and
 * where it matters the valid case too.
 */
import { describe, expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { encodeHeader, RECORD_HEADER_BYTES, recordValue } from "../../../src/codec/record.ts";
import { type Ballot, NO_BALLOT, ordinaryBallot, fastBallot } from "../../../src/paxos/ballot.ts";
import type { RecordWrite } from "../../../src/paxos/effects.ts";
import { type Entry, makeEntry } from "../../../src/paxos/entry.ts";
import type { AppliedRequest } from "../../../src/paxos/request-list.ts";
import type { Operation } from "../../../src/values/operation.ts";
import { set } from "../../replica/harness.ts";
import { type ClientOperation, Ledger } from "./ledger.ts";
import { Oracle } from "./oracle.ts";
import { plainRead } from "../../support/read-outcome.ts";

const KEY = userKey("k");
const B1 = ordinaryBallot(1, 0, 1);
const encoder = new TextEncoder();

function request(counter: number, position: number, version: number, result: string | null = null): AppliedRequest {
  return { id: { replica: 0, incarnation: 1, counter }, position, refusal: null, result, version };
}

function entry(
  position: number,
  text: string,
  version: number,
  requests: AppliedRequest[],
  more: Partial<Entry> = {},
): Entry {
  const fields = {
    position,
    tombstone: false,
    version,
    expiryMs: 0,
    leader: 0,
    coveredFrom: 1,
    value: encoder.encode(text),
  };
  return makeEntry({ ...fields, ...more }, requests);
}

class Bench {
  readonly found: string[] = [];
  readonly oracle: Oracle;
  readonly ledger: Ledger;
  latest = 1000;
  #token = 0;
  #id = 0;

  constructor() {
    const report = (checker: string): void => void this.found.push(checker);
    this.oracle = new Oracle(3, report, (facts, position, hash) => this.ledger.onChosen(facts, position, hash));
    const clocks = {
      latestWallMs: () => this.latest,
      earliestWallMs: () => this.latest,
      expiredWallMs: () => this.latest,
    };
    this.ledger = new Ledger(report, this.oracle, clocks);
  }

  put(replica: number, write: Partial<RecordWrite>, status: "ok" | "failed" = "ok"): void {
    const position = write.entry?.position ?? write.position ?? 1;
    const whole: RecordWrite = {
      position,
      floor: position,
      promised: NO_BALLOT,
      accepted: NO_BALLOT,
      entry: null,
      proposer: 0,
      chosen: false,
      baseHash: 0,
      learner: false,
      votesFrom: 0,
      loss: 0,
      live: true,
      expiryMs: 0,
      ...write,
    };
    const header = new Uint8Array(RECORD_HEADER_BYTES);
    encodeHeader(whole, header, true);
    this.oracle.onPut(replica, KEY, whole.position, header, recordValue(whole));
    this.#token++;
    this.oracle.onSubmit(replica, this.#token);
    this.oracle.onDurable(replica, this.#token, status);
  }

  accept(replica: number, it: Entry, baseHash = 0, ballot: Ballot = B1): void {
    this.put(replica, { entry: it, promised: ballot, accepted: ballot, baseHash });
  }

  /** Makes the entry durable on a majority, and chosen on one replica. */
  choose(it: Entry, baseHash = 0): Entry {
    for (const replica of [0, 1]) this.accept(replica, it, baseHash);
    this.put(0, { entry: it, accepted: B1, chosen: true });
    return it;
  }

  operation(operation: Operation | null): ClientOperation {
    this.#id++;
    const low = this.ledger.low(KEY);
    return { id: this.#id, client: 1, key: KEY, replica: 0, operation, low, startUs: 0, outcome: "open" };
  }
}

describe("the oracle", () => {
  it("accepts a chosen entry that a majority holds", () => {
    const bench = new Bench();
    bench.choose(entry(1, "a", 1, [request(1, 1, 1)]));
    expect(bench.found).toEqual([]);
  });

  it("agreement: reports two entries chosen at one position", () => {
    const bench = new Bench();
    bench.choose(entry(1, "a", 1, [request(1, 1, 1)]));
    const other = entry(1, "b", 1, [request(2, 1, 1)]);
    bench.put(2, { entry: other, chosen: true });
    expect(bench.found).toContain("agreement");
  });

  it("agreement: reports two entries at one ballot", () => {
    const bench = new Bench();
    bench.accept(0, entry(1, "a", 1, []));
    bench.accept(1, entry(1, "b", 1, []));
    expect(bench.found).toContain("agreement");
  });

  // The replica had told no peer about its last incarnation when its disk was lost. So the next one got the same
  // number.
  it("agreement: lets a replica that lost its disk reuse its own ballot if no other replica had accepted it", () => {
    for (const others of [0, 1]) {
      const bench = new Bench();
      const ballot = ordinaryBallot(1, 2, 3);
      const before = entry(2, "a", 2, []);
      bench.accept(2, before, 0, ballot);
      if (others === 1) bench.accept(1, before, 0, ballot);
      bench.oracle.allowLoss(2);
      bench.put(2, { position: 1, chosen: false, loss: 1, votesFrom: 2 });
      bench.accept(2, entry(2, "b", 2, []), 0, ballot);
      expect(bench.found.includes("agreement")).toBe(others === 1);
    }
  });

  it("majority: reports a chosen entry that only one replica holds, because the flush of another one failed", () => {
    const bench = new Bench();
    const it = entry(1, "a", 1, [request(1, 1, 1)]);
    bench.accept(0, it);
    bench.put(1, { entry: it, promised: B1, accepted: B1 }, "failed");
    bench.put(0, { entry: it, accepted: B1, chosen: true });
    expect(bench.found).toContain("majority");
  });

  it("majority: does not count a fast ballot without its leader (P9)", () => {
    const bench = new Bench();
    const it = entry(1, "a", 1, [request(1, 1, 1)]);
    for (const replica of [0, 1]) bench.accept(replica, it, 0, fastBallot(2, 1));
    bench.put(0, { entry: it, accepted: fastBallot(2, 1), chosen: true });
    expect(bench.found).toContain("majority");
  });

  it("regression: reports a promise that was taken back", () => {
    const bench = new Bench();
    bench.put(0, { position: 1, promised: ordinaryBallot(2, 0, 1) });
    bench.put(0, { position: 1, promised: ordinaryBallot(1, 0, 1) });
    expect(bench.found).toContain("regression");
  });

  it("damage: reports a damaged key, unless a fault was injected into the disk", () => {
    const bench = new Bench();
    bench.oracle.allowLoss(1);
    bench.oracle.onDamaged(1, KEY);
    expect(bench.found).toEqual([]);
    bench.oracle.onDamaged(0, KEY);
    expect(bench.found).toEqual(["damage"]);
  });
});

describe("the ledger", () => {
  it("exactly-once: reports a request that was applied twice", () => {
    const bench = new Bench();
    const first = bench.choose(entry(1, "a", 1, [request(1, 1, 1)]));
    bench.choose(entry(2, "a", 2, [request(1, 2, 2), request(1, 1, 1)]), first.hash);
    expect(bench.found).toContain("exactly-once");
  });

  it("window: reports a list of requests that lacks one (P14)", () => {
    const bench = new Bench();
    const first = bench.choose(entry(1, "a", 1, [request(1, 1, 1)]));
    bench.choose(entry(2, "b", 2, [request(2, 2, 2)]), first.hash);
    expect(bench.found).toContain("window");
  });

  it("versions: reports a version that jumps, and a value that changed without a request", () => {
    const bench = new Bench();
    const first = bench.choose(entry(1, "a", 1, [request(1, 1, 1)]));
    bench.choose(entry(2, "b", 1, [request(1, 1, 1)]), first.hash);
    bench.choose(entry(3, "b", 9, [request(1, 1, 1)]), bench.oracle.chosenAt(KEY, 2)?.hash);
    expect(bench.found.filter((checker) => checker === "versions")).toHaveLength(2);
  });

  it("expiry: reports a tombstone before the value's deadline", () => {
    const bench = new Bench();
    const first = bench.choose(entry(1, "a", 1, [request(1, 1, 1)], { expiryMs: 5000 }));
    const tombstone = { tombstone: true, value: new Uint8Array(0) };
    bench.choose(entry(2, "", 2, [request(1, 1, 1)], tombstone), first.hash);
    expect(bench.found).toEqual(["expiry"]);
  });

  it("order: reports an answer that is older than a write acknowledged before the read began", () => {
    const bench = new Bench();
    const first = bench.choose(entry(1, "a", 1, [request(1, 1, 1)]));
    bench.ledger.onWriteAnswer(bench.operation(set("a")), { status: "ok", position: 1, version: 1, result: null });
    bench.choose(entry(2, "b", 2, [request(2, 2, 2), request(1, 1, 1)]), first.hash);
    bench.ledger.onWriteAnswer(bench.operation(set("b")), { status: "ok", position: 2, version: 2, result: null });
    expect(bench.found).toEqual([]);
    const value = encoder.encode("a");
    const stale = plainRead({ status: "ok", found: true, value, version: 1, expiryMs: 0, position: 1 });
    bench.ledger.onReadAnswer(bench.operation(null), stale);
    expect(bench.found).toEqual(["order"]);
  });

  it("call-order: reports writes through one node that took effect in the wrong order", () => {
    const bench = new Bench();
    const [earlier, later] = [bench.operation(set("a")), bench.operation(set("b"))];
    const first = bench.choose(entry(1, "b", 1, [request(2, 1, 1)]));
    bench.choose(entry(2, "a", 2, [request(1, 2, 2), request(2, 1, 1)]), first.hash);
    bench.ledger.onWriteAnswer(later, { status: "ok", position: 1, version: 1, result: null });
    expect(bench.found).toEqual([]);
    bench.ledger.onWriteAnswer(earlier, { status: "ok", position: 2, version: 2, result: null });
    expect(bench.found).toEqual(["call-order"]);
  });

  it("reads: reports an answer that differs from the entry", () => {
    const bench = new Bench();
    bench.choose(entry(1, "a", 1, [request(1, 1, 1)]));
    const absent = plainRead({
      status: "ok",
      found: false,
      value: new Uint8Array(0),
      version: 0,
      expiryMs: 0,
      position: 1,
    });
    bench.ledger.onReadAnswer(bench.operation(null), absent);
    expect(bench.found).toEqual(["reads"]);
  });

  it("majority: reports an acknowledged write that no replica holds", () => {
    const bench = new Bench();
    bench.ledger.onWriteAnswer(bench.operation(set("a")), { status: "ok", position: 1, version: 1, result: null });
    expect(bench.found).toEqual(["majority"]);
  });

  it("effects: reports an entry that its requests do not produce from the one below, and a wrong answer", () => {
    const bench = new Bench();
    const first = bench.choose(entry(1, "5", 1, [request(1, 1, 1)]));
    bench.ledger.onWriteAnswer(bench.operation(set("5")), { status: "ok", position: 1, version: 1, result: null });
    bench.choose(entry(2, "9", 2, [request(2, 2, 2, "7"), request(1, 1, 1)]), first.hash);
    const add = { kind: "add", delta: "2" } as const;
    bench.ledger.onWriteAnswer(bench.operation(add), { status: "ok", position: 2, version: 2, result: "8" });
    bench.ledger.checkEffects();
    expect(bench.found).toEqual(["effects", "effects"]);
  });

  it("not-applied: reports a write that was refused but took effect", () => {
    const bench = new Bench();
    bench.choose(entry(1, "v1", 1, [request(1, 1, 1)]));
    bench.ledger.onWriteAnswer(bench.operation(set("v1")), { status: "not-applied", code: "BUSY", message: "" });
    bench.ledger.checkEffects();
    expect(bench.found).toEqual(["not-applied", "not-applied"]);
  });

  it("not-applied: allows a write whose client got no answer to take effect", () => {
    const bench = new Bench();
    bench.choose(entry(1, "v1", 1, [request(1, 1, 1)]));
    bench.ledger.onLost(bench.operation(set("v1")));
    bench.ledger.checkEffects();
    expect(bench.found).toEqual([]);
  });
});
