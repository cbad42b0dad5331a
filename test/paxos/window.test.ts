/** The list of requests in an entry (P14). */
import { describe, expect, it } from "vitest";
import { decodeEntry, type Entry, GENESIS, makeEntry, requestsOf } from "../../src/paxos/entry.ts";
import type { AppliedRequest } from "../../src/paxos/request-list.ts";
import { buildNoop } from "../../src/paxos/fold.ts";
import { carryWindow, testRequest, WINDOW_BYTES, WINDOW_POSITIONS } from "../../src/paxos/window.ts";
import { set, Scenario } from "../verification/model/scenario.ts";
import { entryAt, Unit } from "./unit.ts";

function request(counter: number, position: number, extra: Partial<AppliedRequest> = {}): AppliedRequest {
  return {
    id: { replica: 1, incarnation: 1, counter },
    position,
    refusal: null,
    result: null,
    version: position,
    ...extra,
  };
}

/** The last of several entries. Each has the given number of requests of its own. */
function chain(perIndex: readonly number[]): Entry {
  let base = GENESIS;
  let counter = 0;
  for (const count of perIndex) {
    const { requests, coveredFrom } = carryWindow(base);
    const position = base.position + 1;
    const own = Array.from({ length: count }, () => request(++counter, position));
    const fields = {
      position,
      tombstone: false,
      version: position,
      expiryMs: 0,
      leader: 0,
      coveredFrom,
      value: new Uint8Array(1),
    };
    base = makeEntry(fields, [...own, ...requests]);
  }
  return base;
}

describe("the list of requests", () => {
  it("covers the last positions, the newest first, and says where it starts to be complete (P14)", () => {
    const entry = chain(Array.from({ length: 20 }, () => 1));
    expect(requestsOf(entry).map(({ position }) => position)).toEqual([20, 19, 18, 17, 16, 15, 14, 13]);
    expect(entry.coveredFrom).toBe(20 - WINDOW_POSITIONS + 1);
  });

  it("never keeps a part of a position (P14)", () => {
    for (const shape of [
      [50, 50, 50],
      [64, 1, 1],
      [1, 64, 1],
      [30, 30, 1, 1],
    ]) {
      const entry = chain(shape);
      const kept = new Map<number, number>();
      for (const { position } of requestsOf(entry)) kept.set(position, (kept.get(position) ?? 0) + 1);
      for (let position = entry.coveredFrom; position <= entry.position; position++)
        expect(kept.get(position)).toBe(shape[position - 1]);
      for (const position of kept.keys()) expect(position).toBeGreaterThanOrEqual(entry.coveredFrom);
    }
  });

  it("holds a full fold of one replica in the next entry (P14)", () => {
    expect(chain([64, 1]).coveredFrom).toBe(1);
  });

  it("is limited in bytes (P14)", () => {
    const entry = chain(Array.from({ length: 12 }, () => 40));
    const { requests } = carryWindow(entry);
    expect(requests.length * 4).toBeLessThan(WINDOW_BYTES);
    expect(entry.bytes.length).toBeLessThan(2 * WINDOW_BYTES);
  });

  it("returns the recorded result or the recorded refusal (P14)", () => {
    const list = [request(7, 3, { result: "12" }), request(6, 3, { refusal: "exists", version: 2 })];
    const entry = entryAt(3, "x", 0, list);
    const outcomeOf = (counter: number): unknown =>
      testRequest(entry, requestsOf(entry), { replica: 1, incarnation: 1, counter }, 1);
    expect(outcomeOf(7)).toEqual({ kind: "decided", outcome: { status: "ok", position: 3, version: 3, result: "12" } });
    expect(outcomeOf(6)).toMatchObject({
      kind: "decided",
      outcome: { status: "failed", reason: "exists", version: 2 },
    });
  });

  it("makes a request UNKNOWN only at positions that it does not cover (P14)", () => {
    const entry = chain(Array.from({ length: 20 }, () => 1));
    const list = requestsOf(entry);
    const id = { replica: 2, incarnation: 1, counter: 1 };
    expect(testRequest(entry, list, id, 12).kind).toBe("unknown");
    expect(testRequest(entry, list, id, 13).kind).toBe("open");
    expect(testRequest(entry, list, id, 21).kind).toBe("open");
    expect(testRequest(entry, list, id, 0).kind).toBe("open");
  });

  it("tells ids of other replicas and incarnations apart (P14)", () => {
    const entry = entryAt(3, "x", 0, [request(7, 3)]);
    const list = requestsOf(entry);
    expect(testRequest(entry, list, { replica: 2, incarnation: 1, counter: 7 }, 1).kind).toBe("open");
    expect(testRequest(entry, list, { replica: 1, incarnation: 2, counter: 7 }, 1).kind).toBe("open");
  });

  it("is carried on by a no-op, which keeps value and version (P14, P20)", () => {
    const unit = new Unit(0);
    unit.learn(entryAt(3, "x", 0, [request(7, 3), request(5, 2)]));
    const noop = buildNoop(unit.self.context, unit.instance);
    expect(noop).toMatchObject({ position: 4, version: 3, tombstone: false });
    expect(noop.value).toEqual(unit.instance.plog.chosen.value);
    expect(requestsOf(noop).map(({ id }) => id.counter)).toEqual([7, 5]);
  });

  it("is carried on by a tombstone, with the version (P24)", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.run();
    scenario.invoke(0, { kind: "delete" });
    scenario.run();
    const { chosen } = scenario.instance(0).plog;
    expect(chosen).toMatchObject({ position: 2, tombstone: true, version: 2 });
    expect(chosen.value.length).toBe(0);
    expect(requestsOf(chosen).length).toBe(2);
  });

  it("is decoded as it was encoded", () => {
    const list = [
      request(9, 5, { result: 17 }),
      request(2, 5, { result: "-123" }),
      { ...request(1_000_000, 4, { refusal: "version", version: 0 }), id: { replica: 0, incarnation: 44, counter: 3 } },
      request(8, 4, { result: "large" }),
    ] satisfies AppliedRequest[];
    const entry = entryAt(5, "value", 2, list);
    const again = decodeEntry(entry.bytes);
    expect(again).toMatchObject({ position: 5, leader: 2, version: 5, hash: entry.hash });
    expect(again === null ? [] : requestsOf(again)).toEqual(list);
  });

  it("never makes the decoder throw when its bytes are cut or changed", () => {
    const { bytes } = entryAt(5, "", 2, [request(9, 5, { result: "text" }), request(8, 4)]);
    for (let length = 0; length < bytes.length; length++) expect(decodeEntry(bytes.subarray(0, length))).toBeNull();
    for (let at = 0; at < bytes.length; at++) {
      const broken = bytes.slice();
      broken[at] = 255;
      const decoded = decodeEntry(broken);
      if (decoded !== null) expect(() => requestsOf(decoded)).not.toThrow();
    }
  });
});
