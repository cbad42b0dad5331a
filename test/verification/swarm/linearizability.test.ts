// Goal: the checker accepts the histories of an atomic register and refuses all others. Method: known wrong histories;
// a comparison with an exhaustive search on thousands of small histories, correct and mutated; large histories for
// speed. Replay one: PLOGDB_SEED=n npx vitest run test/verification/swarm/linearizability.test.ts
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  applyCall,
  NEVER_WRITTEN,
  sameReply,
  type Call,
  type HistoryOperation,
  type KeyState,
  type Reply,
} from "./history.ts";
import { checkHistory, checkKey, describeFailures, MAX_CONFIGURATIONS } from "./linearizability.ts";
import { mutateHistory, registerHistory } from "./register-history.ts";

const SEED = Number(process.env["PLOGDB_SEED"] ?? 20260101);
const ALL: readonly Call["kind"][] = ["read", "set", "set-absent", "delete", "add", "read-version", "set-version"];
const UNVERSIONED: readonly Call["kind"][] = ["read", "read", "set", "set-absent", "delete", "add"];

/** Client, call, start, end, and the reply ("?" = UNKNOWN, "!" = NOT APPLIED). */
type Line = readonly [client: number, call: Call, start: number, end: number, reply: Reply | "?" | "!"];

function history(...lines: readonly Line[]): HistoryOperation[] {
  return lines.map(([client, call, start, end, reply]) => ({
    client,
    key: "k",
    call,
    start,
    end,
    outcome:
      reply === "?" ? { status: "unknown" } : reply === "!" ? { status: "not-applied" } : { status: "replied", reply },
  }));
}

function verdict(...lines: readonly Line[]): string {
  return checkKey(history(...lines)).verdict;
}

const READ: Call = { kind: "read" };
const VGET: Call = { kind: "read-version" };
const DEL: Call = { kind: "delete" };
const INCR: Call = { kind: "add", delta: 1 };
const set = (value: string): Call => ({ kind: "set", value });
const setAbsent = (value: string): Call => ({ kind: "set-absent", value });
const vset = (value: string, version: number): Call => ({ kind: "set-version", value, version });

/** Tries every order, without any of the checker's rules. A write to an absent key may start from any higher of `bases`. */
function plainSearch(
  operations: readonly HistoryOperation[],
  state: KeyState = NEVER_WRITTEN,
  bases: readonly number[] = [],
): boolean {
  const left = operations.filter(({ outcome }) => outcome.status !== "not-applied");
  if (left.every(({ outcome }) => outcome.status === "unknown")) return true;
  return left.some((operation) => {
    const { start, call, outcome } = operation;
    if (left.some((other) => other.outcome.status !== "unknown" && other.end < start)) return false;
    const rest = left.filter((other) => other !== operation);
    const jumps = bases.filter((version) => state.value === null && version > state.version);
    return [state, ...jumps.map((version) => ({ value: null, version }))].some((before) => {
      const step = applyCall(before, call);
      if (step === null || (before !== state && step.state === before)) return false;
      const fits = outcome.status === "replied" ? sameReply(step.reply, outcome.reply) : step.state !== before;
      return fits && plainSearch(rest, step.state, bases);
    });
  });
}

describe("accepts", () => {
  it("a read during a write that returns either value", () => {
    expect(verdict([1, set("a"), 0, 10, 1], [2, READ, 5, 6, null])).toBe("linearizable");
    expect(verdict([1, set("a"), 0, 10, 1], [2, READ, 5, 6, "a"])).toBe("linearizable");
  });

  it("an UNKNOWN write that takes effect late, or never", () => {
    expect(verdict([1, set("a"), 0, 0, "?"], [2, READ, 5, 6, null], [2, READ, 7, 8, "a"])).toBe("linearizable");
    expect(verdict([1, set("a"), 0, 0, "?"], [2, READ, 5, 6, null], [2, READ, 7, 8, null])).toBe("linearizable");
  });

  it("an UNKNOWN write that was overwritten and is visible only in the version", () => {
    expect(verdict([1, set("a"), 0, 0, "?"], [2, set("b"), 1, 2, 1], [2, VGET, 3, 4, [2, "b"]])).toBe("linearizable");
    expect(verdict([1, set("a"), 0, 0, "?"], [2, set("b"), 1, 2, 1], [2, VGET, 3, 4, [1, "b"]])).toBe("linearizable");
  });

  it("an UNKNOWN delete between a write and a SET NX that succeed", () => {
    expect(verdict([1, set("a"), 0, 1, 1], [2, DEL, 2, 2, "?"], [1, setAbsent("b"), 3, 4, 1], [1, DEL, 5, 6, 1])).toBe(
      "linearizable",
    );
  });

  it("versions that continue after a delete", () => {
    expect(
      verdict([1, vset("a", 0), 0, 1, 1], [1, DEL, 2, 3, 1], [1, vset("b", 0), 4, 5, 3], [1, vset("c", 1), 6, 7, null]),
    ).toBe("linearizable");
  });
});

describe("refuses", () => {
  it("a stale read", () => {
    expect(verdict([1, set("a"), 0, 1, 1], [1, set("b"), 2, 3, 1], [2, READ, 4, 5, "a"])).toBe("not-linearizable");
  });

  it("an acknowledged write that was lost", () => {
    expect(verdict([1, set("a"), 0, 1, 1], [2, READ, 2, 3, null])).toBe("not-linearizable");
  });

  it("a lost update: two increments with the same result", () => {
    expect(verdict([1, INCR, 0, 5, 1], [2, INCR, 1, 6, 1])).toBe("not-linearizable");
  });

  it("two successful SET NX, and two successful VSET with one version", () => {
    expect(verdict([1, setAbsent("a"), 0, 5, 1], [2, setAbsent("b"), 1, 6, 1])).toBe("not-linearizable");
    expect(verdict([1, vset("a", 0), 0, 5, 1], [2, vset("b", 0), 1, 6, 1])).toBe("not-linearizable");
  });

  it("a deleted value that returns", () => {
    expect(verdict([1, set("a"), 0, 1, 1], [1, DEL, 2, 3, 1], [2, READ, 4, 5, null], [2, READ, 6, 7, "a"])).toBe(
      "not-linearizable",
    );
  });

  it("an increment that was applied twice, acknowledged or UNKNOWN", () => {
    expect(verdict([1, INCR, 0, 1, 1], [2, READ, 2, 3, "2"])).toBe("not-linearizable");
    expect(verdict([1, INCR, 0, 1, "?"], [2, READ, 2, 3, "2"])).toBe("not-linearizable");
  });

  it("an UNKNOWN write that was applied before and after another write", () => {
    expect(verdict([1, set("a"), 0, 0, "?"], [2, READ, 1, 2, "a"], [2, set("b"), 3, 4, 1], [2, READ, 5, 6, "a"])).toBe(
      "not-linearizable",
    );
  });

  it("a write that was applied twice, as only the version shows", () => {
    expect(verdict([1, set("a"), 0, 1, 1], [2, VGET, 2, 3, [2, "a"]])).toBe("not-linearizable");
  });

  it("a NOT APPLIED write that took effect", () => {
    expect(verdict([1, set("a"), 0, 1, "!"], [2, READ, 2, 3, "a"])).toBe("not-linearizable");
    expect(verdict([1, set("b"), 0, 1, "!"], [2, setAbsent("a"), 2, 3, 0])).toBe("not-linearizable");
  });

  it("a value that was never written, and one that was read before it was written", () => {
    expect(verdict([2, READ, 2, 3, "x"])).toBe("not-linearizable");
    expect(verdict([2, READ, 0, 1, "a"], [1, set("a"), 2, 2, "?"])).toBe("not-linearizable");
  });

  it("two clients that see two writes in opposite orders", () => {
    expect(
      verdict(
        [1, set("a"), 0, 20, 1],
        [2, set("b"), 0, 20, 1],
        [3, READ, 1, 2, "a"],
        [3, READ, 3, 4, "b"],
        [4, READ, 5, 6, "a"],
      ),
    ).toBe("not-linearizable");
  });

  it("with a text that names the key, the longest order and the operations that do not fit", () => {
    const text = describeFailures(checkHistory(history([1, set("a"), 0, 1, 1], [2, READ, 2, 3, null])));
    expect(text).toContain("key k: not-linearizable");
    expect(text).toContain("client 1 [0, 1] set a -> 1");
    expect(text).toContain("client 2 [2, 3] read -> null");
  });
});

describe("agrees with an exhaustive search", () => {
  const small = fc.record({
    seed: fc.nat(),
    clients: fc.integer({ min: 1, max: 4 }),
    operations: fc.integer({ min: 2, max: 7 }),
    unknown: fc.constantFrom(0, 0.3, 0.6),
    kinds: fc.constantFrom(ALL, UNVERSIONED, ["read", "set", "delete"] as const, ["read", "add"] as const),
  });

  it("that accepts all small histories of an atomic register", async () => {
    await fc.assert(
      fc.property(small, (options) => {
        const operations = registerHistory(options);
        expect(plainSearch(operations)).toBe(true);
        expect(checkKey(operations).verdict).toBe("linearizable");
      }),
      { seed: SEED, numRuns: 1500 },
    );
  });

  it("on mutated histories, of which many are not linearizable", async () => {
    let bad = 0;
    await fc.assert(
      fc.property(small, fc.nat(), (options, seed) => {
        const operations = mutateHistory(registerHistory(options), seed);
        fc.pre(operations !== null);
        const expected = plainSearch(operations);
        if (!expected) bad++;
        expect(checkKey(operations).verdict).toBe(expected ? "linearizable" : "not-linearizable");
      }),
      { seed: SEED, numRuns: 3000 },
    );
    expect(bad).toBeGreaterThan(1000);
  });
});

describe("with forgetting", () => {
  const check = (operations: readonly HistoryOperation[], from = 0): string | undefined =>
    checkHistory(operations, MAX_CONFIGURATIONS, from)[0]?.verdict;
  /** The history of one client. Operation i runs from time 2i to 2i + 1. */
  const sequence = (...calls: readonly Exchange[]): HistoryOperation[] =>
    history(...calls.map(([call, reply], i): Line => [1, call, 2 * i, 2 * i + 1, reply]));
  type Exchange = readonly [call: Call, reply: Reply | "?"];
  const sets = (value: string): Exchange => [set(value), 1];
  const creates = (value: string, version: number): Exchange => [vset(value, 0), version];
  const sees = (value: string, version: number): Exchange => [VGET, [version, value]];
  const fails = (version: number): Exchange => [vset("x", version), null];
  const writes = (count: number): Exchange[] => Array.from({ length: count }, (_, i) => sets(`w${i}`));
  const DELETES: Exchange = [DEL, 1];
  /** The key is absent, at version 2. */
  const DEAD = [sets("a"), DELETES];

  it.each<[string, Exchange[]]>([
    ["in the reply of VSET", [...DEAD, creates("b", 17_921), [vset("c", 17_921), 17_922]]],
    ["before SET NX", [...DEAD, [setAbsent("b"), 1], sees("b", 257)]],
    ["before INCR", [...DEAD, [INCR, 1], sees("1", 257)]],
    ["before an UNKNOWN write", [...DEAD, [set("b"), "?"], sets("c"), sees("c", 258)]],
    ["of a key that was never written", [creates("a", 129)]],
    ["after an absent key has reported no version", [...DEAD, [VGET, null], fails(256), creates("b", 257)]],
    ["that a reply shows only 200 writes later", [...DEAD, ...writes(200), sees("w199", 456)]],
    ["that a reply shows only after the next delete", [...DEAD, sets("b"), DELETES, creates("c", 259)]],
    ["that only failed VSETs show", [...DEAD, sets("b"), fails(3), fails(129), fails(257)]],
    ["that only an UNKNOWN VSET shows", [...DEAD, sets("b"), [vset("c", 641), "?"], [READ, "c"]]],
    ["after another jump", [...DEAD, creates("b", 257), DELETES, creates("c", 2 ** 40 + 1)]],
  ])("accepts a jump %s, and refuses it without forgetting", (_, calls) => {
    expect(check(sequence(...calls))).toBe("linearizable");
    expect(checkHistory(sequence(...calls))[0]?.verdict).toBe("not-linearizable");
  });

  it("accepts a deleted key that was not forgotten", () => {
    expect(check(sequence(...DEAD, creates("b", 3)))).toBe("linearizable");
  });

  it.each<[string, Exchange[]]>([
    ["a jump of a live key at a write", [creates("a", 1), sets("b"), sees("b", 257)]],
    ["a jump of a live key at a VSET", [creates("a", 1), [vset("b", 1), 257]]],
    ["a jump of a live key between two reads", [sets("a"), sees("a", 257), sees("a", 513)]],
    ["a jump downwards", [creates("a", 513), DELETES, creates("b", 257)]],
    ["a jump downwards to version 1", [creates("a", 513), DELETES, sets("b"), sees("b", 1)]],
    ["a jump below versions that no reply showed", [...writes(300), DELETES, creates("b", 257)]],
    ["a jump to 128 x H", [...DEAD, creates("b", 256)]],
    ["a jump to 128 x H + 2", [...DEAD, sets("b"), sees("b", 258)]],
    ["a jump to 128 x H + 65", [...DEAD, creates("b", 321)]],
    ["a jump that does not count a later write", [...DEAD, sets("b"), sets("c"), sees("c", 257)]],
    ["a reused version", [creates("a", 257), DELETES, creates("b", 257)]],
    ["a reused version without a jump", [creates("a", 1), DELETES, creates("b", 1)]],
    ["a VSET with a version from before the delete", [creates("a", 257), DELETES, sets("b"), [vset("c", 257), 258]]],
    ["a VSET with the version of a forgotten key", [...DEAD, [vset("b", 256), 257]]],
    ["a failed VSET with version 0 on an absent key", [...DEAD, fails(0)]],
    ["a failed VSET with the version that a later read shows", [...DEAD, sets("b"), fails(257), sees("b", 257)]],
  ])("refuses %s", (_, calls) => {
    expect(check(sequence(...calls))).toBe("not-linearizable");
  });

  it("refuses a jump at a write that ends before forgetting begins", () => {
    const operations = sequence(...DEAD, sets("b"), sees("b", 257));
    expect(check(operations, 5)).toBe("linearizable");
    expect(check(operations, 6)).toBe("not-linearizable");
  });

  it("agrees with an exhaustive search on small histories, correct and mutated", () => {
    const bases = Array.from({ length: 16 }, (_, i) => 128 * (i + 1));
    const kinds = [...ALL, "delete", "read-version", "set-version"] as const;
    let jumped = 0;
    let bad = 0;
    for (let seed = SEED; seed < SEED + 1000; seed++) {
      const correct = registerHistory({
        seed,
        clients: 1 + (seed % 3),
        operations: 6,
        unknown: 0.2,
        kinds,
        forgets: 0.5,
      });
      expect(check(correct), `seed ${seed}`).toBe("linearizable");
      if (!plainSearch(correct)) jumped++;
      const mutated = mutateHistory(correct, seed) ?? correct;
      const expected = plainSearch(mutated, NEVER_WRITTEN, bases);
      if (!expected) bad++;
      expect(check(mutated), `seed ${seed}`).toBe(expected ? "linearizable" : "not-linearizable");
    }
    expect(jumped).toBeGreaterThan(200);
    expect(bad).toBeGreaterThan(500);
  });

  it("accepts 2,000 operations of 4 clients, some of them UNKNOWN", () => {
    for (let seed = SEED; seed < SEED + 5; seed++) {
      const operations = registerHistory({
        seed,
        clients: 4,
        operations: 2000,
        unknown: 0.005,
        kinds: ALL,
        forgets: 0.2,
      });
      expect(check(operations), `seed ${seed}`).toBe("linearizable");
    }
  });
});

describe("large histories", () => {
  const shapes: readonly { name: string; clients: number; kinds: readonly Call["kind"][] }[] = [
    { name: "all kinds mixed on one key", clients: 8, kinds: ALL },
    { name: "without versions", clients: 8, kinds: UNVERSIONED },
    { name: "without increments", clients: 20, kinds: ALL.filter((kind) => kind !== "add") },
    { name: "writes and few reads", clients: 20, kinds: ["set", "set", "set", "set", "read"] },
    { name: "increments", clients: 20, kinds: ["add", "add", "read"] },
  ];
  for (const { name, clients, kinds } of shapes) {
    it(`accepts 600 operations of ${clients} clients, dozens of them UNKNOWN: ${name}`, () => {
      for (let seed = SEED; seed < SEED + 5; seed++) {
        const operations = registerHistory({ seed, clients, operations: 600, unknown: 0.05, kinds });
        const result = checkKey(operations);
        expect(result.verdict, `seed ${seed}: ${describeFailures([result])}`).toBe("linearizable");
      }
    });

    it(`refuses most histories with one wrong reply: ${name}`, () => {
      let refused = 0;
      let undecided = 0;
      for (let seed = SEED; seed < SEED + 10; seed++) {
        const operations = mutateHistory(
          registerHistory({ seed, clients: 6, operations: 400, unknown: 0.03, kinds }),
          seed,
        );
        const result = operations === null ? "none" : checkKey(operations, NEVER_WRITTEN, 200_000).verdict;
        if (result === "not-linearizable") refused++;
        if (result === "undecided") undecided++;
      }
      expect(refused + undecided).toBeGreaterThanOrEqual(7);
      expect(undecided).toBeLessThanOrEqual(2);
    });
  }
});
