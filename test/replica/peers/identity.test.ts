// Goal: which disks a node trusts, its own and those of its peers (P29). Method: each row of the tables is tested.
import { describe, expect, it } from "vitest";
import type { BindingMessage } from "../../../src/codec/control.ts";
import type { Hello } from "../../../src/net/transport.ts";
import { OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION } from "../../../src/base/levels.ts";
import { type Binding, judgeBinding, judgeHello } from "../../../src/replica/peers/binding-rules.ts";
import {
  encodeIdentity,
  firstIdentity,
  type Identity,
  numberTotalLoss,
  nextIdentity,
  replacePeers,
  recordRecoveredWatermark,
  recordLostPlaces,
  storedMembers,
} from "../../../src/replica/peers/identity.ts";
import { IdentityRecord } from "../../../src/replica/peers/identity-record.ts";
import { NodeError } from "../../../src/replica/common/node-error.ts";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../../src/sim/store/memory-store.ts";

const FACTS = { clusterId: "c", nodeId: "n1", nodeIds: ["n1", "n2", "n3"], storageId: "a".repeat(32) };
const BOUND: Binding = {
  storageId: "b".repeat(32),
  incarnation: 5,
  nonce: 77,
  first: true,
  loss: 0,
  watermark: 40,
  watermarkBefore: 60,
};

function identity(change: Partial<Identity> = {}): Identity {
  const bindings = new Map([["n2", { ...BOUND }]]);
  return { ...firstIdentity(FACTS), incarnation: 7, bootstrapped: true, bindings, ...change };
}

function hello(change: Partial<Hello> = {}): Hello {
  const { storageId, incarnation, nonce } = BOUND;
  return {
    protocolVersion: 1,
    clusterId: "c",
    epoch: 1,
    group: 0,
    placement: 0,
    nodeId: "n2",
    replica: 1,
    incarnation,
    storageId,
    nonce,
    loss: 0,
    lossAll: 0,
    ...change,
  };
}

function codeOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof NodeError) return error.code;
    throw error;
  }
  return "none";
}

describe("the next identity", () => {
  it("has the first incarnation and no bootstrap on a new disk", () => {
    expect(firstIdentity(FACTS)).toMatchObject({
      ...FACTS,
      incarnation: 1,
      bootstrapped: false,
      pendingLoss: "",
      loss: 0,
    });
  });

  it("needs no bootstrap in a group of one", () => {
    expect(firstIdentity({ ...FACTS, nodeIds: ["n1"] }).bootstrapped).toBe(true);
  });

  it("has the next incarnation and keeps everything else", () => {
    expect(nextIdentity(FACTS, encodeIdentity(identity()))).toEqual(identity({ incarnation: 8 }));
    expect(nextIdentity(FACTS, encodeIdentity(identity({ bootstrapped: false }))).bootstrapped).toBe(false);
  });

  it("keeps a pending loss and the numbered ones", () => {
    const old = identity({ pendingLoss: "n2 remembers more", loss: 3, lossAll: 2, lossOpen: true, learnerOrder: true });
    expect(nextIdentity(FACTS, encodeIdentity(old))).toEqual({ ...old, incarnation: 8 });
  });

  it("keeps for each peer the lowest watermark that the disk was found with", () => {
    const own = identity();
    recordRecoveredWatermark(own, 500);
    own.unconfirmed.delete("n2");
    const next = nextIdentity(FACTS, encodeIdentity(own));
    recordRecoveredWatermark(next, 900);
    expect([...next.unconfirmed].sort()).toEqual([
      ["n2", 900],
      ["n3", 500],
    ]);
  });

  it("of five nodes fits into the space that a full disk reserves", () => {
    const nodeIds = [0, 1, 2, 3, 4].map((number) => `node-${number}`);
    const bound = { ...BOUND, incarnation: 999, nonce: 2 ** 32 - 1, watermark: 2 ** 40, watermarkBefore: 2 ** 40 };
    const bindings = new Map(nodeIds.slice(1).map((nodeId) => [nodeId, { ...bound }]));
    const own = {
      ...firstIdentity({ ...FACTS, nodeId: "node-0", nodeIds }),
      level: PROTOCOL_VERSION,
      incarnation: 999,
      bootstrapped: true,
      bindings,
    };
    recordRecoveredWatermark(own, 2 ** 40);
    expect(encodeIdentity(own).length).toBeLessThanOrEqual(1024);
  });

  it("is read from format 1, which has no losses", () => {
    const { bindings, clusterId, nodeId, nodeIds, storageId } = identity();
    const { loss: _none, ...bound } = BOUND;
    expect(bindings.size).toBe(1);
    const record = { clusterId, nodeId, nodeIds, storageId, incarnation: 7, born: true, forgot: "" };
    const text = JSON.stringify({ ...record, format: 1, bindings: { n2: bound } });
    expect(nextIdentity(FACTS, new TextEncoder().encode(text))).toEqual(
      identity({ incarnation: 8, level: PROTOCOL_VERSION }),
    );
  });

  // Stored by released versions: these names may not change.
  const STORED = {
    clusterId: "c",
    nodeId: "n1",
    nodeIds: ["n1", "n2", "n3"],
    storageId: "a".repeat(32),
    incarnation: 7,
    born: true,
    loss: 3,
    lossAll: 2,
    lossOpen: true,
    lostPlaces: [{ volume: 1, life: 40, from: 10, to: 20 }],
    learnerOrder: true,
    forgot: "n2 remembers more",
    lossReason: "an empty disk",
    unconfirmed: { "500": [1, 2] },
    bindings: { n2: BOUND },
    format: 3,
  };

  const UPGRADED_ID = "c (upgraded: start a newer plogdb)";

  it("is read from format 3 and written with the same fields", () => {
    const next = nextIdentity(FACTS, new TextEncoder().encode(JSON.stringify(STORED)));
    const written = JSON.parse(new TextDecoder().decode(encodeIdentity(next))) as unknown;
    expect(written).toEqual({ ...STORED, incarnation: 8, clusterId: UPGRADED_ID, level: PROTOCOL_VERSION });
  });

  it("keeps its level, and makes programs that read no level refuse the disk (P35)", () => {
    const raised = identity({ level: OLDEST_PROTOCOL_VERSION });
    expect(nextIdentity(FACTS, encodeIdentity(raised))).toEqual({ ...raised, incarnation: 8 });
    const stored = JSON.parse(new TextDecoder().decode(encodeIdentity(raised))) as Record<string, unknown>;
    // Those programs accept format 3 only, compare the cluster id and print it.
    expect(stored).toMatchObject({ format: 3, clusterId: UPGRADED_ID });
  });

  it.each([7, 9, 13, 16])("of level %d skips the previous release's level, unless its disk is empty (P35)", (level) => {
    const levelAtStart = (bootstrapped: boolean): number => {
      const record = { ...STORED, clusterId: level === 7 ? "c" : UPGRADED_ID, level, born: bootstrapped };
      return nextIdentity(FACTS, new TextEncoder().encode(JSON.stringify(record))).level;
    };
    expect([levelAtStart(true), levelAtStart(false)]).toEqual([PROTOCOL_VERSION, OLDEST_PROTOCOL_VERSION]);
  });

  it.each([{ format: 5 }, { level: PROTOCOL_VERSION + 1 }])("of a newer release is refused as such: %j", (change) => {
    const record = JSON.parse(new TextDecoder().decode(encodeIdentity(identity()))) as Record<string, unknown>;
    const bytes = new TextEncoder().encode(JSON.stringify({ ...record, ...change }));
    expect(() => nextIdentity(FACTS, bytes)).toThrow(/upgraded by a newer release of plogdb: start that release/);
  });

  it("gets numbers above all remembered ones after a loss of all state (P31)", () => {
    const lost = identity({ loss: 2, pendingLoss: "n2 remembers more" });
    numberTotalLoss(lost, "n2 remembers more", { incarnation: 20, loss: 5 });
    expect(lost).toMatchObject({
      incarnation: 21,
      loss: 6,
      lossAll: 6,
      lossOpen: true,
      bootstrapped: true,
      pendingLoss: "",
    });
    numberTotalLoss(lost, "again", { incarnation: 0, loss: 0 });
    expect(lost).toMatchObject({ incarnation: 22, loss: 7, lossAll: 7, lossReason: "again" });
  });

  it.each<[string, Partial<Identity>]>([
    ["of another cluster", { clusterId: "d" }],
    ["of another node", { nodeId: "n2" }],
    ["of a group with another node", { nodeIds: ["n1", "n2", "n4"] }],
    ["of a smaller group", { nodeIds: ["n1"] }],
    ["with the nodes in another order", { nodeIds: ["n2", "n1", "n3"] }],
    ["written on another disk", { storageId: "c".repeat(32) }],
  ])("refuses a disk %s", (_, change) => {
    expect(codeOf(() => nextIdentity(FACTS, encodeIdentity(identity(change))))).toBe("foreign");
  });

  it.each<[string, (record: Record<string, unknown>) => unknown]>([
    ["no JSON", () => undefined],
    ["a list", () => []],
    ["no format", (record) => ({ ...record, format: undefined })],
    ["half a level", (record) => ({ ...record, level: 7.5 })],
    ["no incarnation", (record) => ({ ...record, incarnation: null })],
    ["a negative incarnation", (record) => ({ ...record, incarnation: -1 })],
    ["an incarnation beyond 2^53", (record) => ({ ...record, incarnation: 2 ** 53 })],
    ["half an incarnation", (record) => ({ ...record, incarnation: 1.5 })],
    ["a loss of all state above the last loss", (record) => ({ ...record, loss: 1, lossAll: 2 })],
    ["a loss beyond 24 bits", (record) => ({ ...record, loss: 2 ** 24 })],
    ["a text for an open loss", (record) => ({ ...record, lossOpen: "yes" })],
    ["a lost place without an end", (record) => ({ ...record, lostPlaces: [{ volume: 0, life: 1, from: 2 }] })],
    ["a text for the bootstrap", (record) => ({ ...record, born: "yes" })],
    ["bindings in a list", (record) => ({ ...record, bindings: [] })],
    ["a binding without a storage id", (record) => ({ ...record, bindings: { n2: { ...BOUND, storageId: 3 } } })],
    ["a binding with half a watermark", (record) => ({ ...record, bindings: { n2: { ...BOUND, watermark: 0.5 } } })],
  ])("reports a record with %s as damaged, not as missing", (_, change) => {
    const record = JSON.parse(new TextDecoder().decode(encodeIdentity(identity()))) as Record<string, unknown>;
    const text = JSON.stringify(change(record)) ?? "{";
    expect(codeOf(() => nextIdentity(FACTS, new TextEncoder().encode(text)))).toBe("damaged");
  });
});

describe("lost records of unknown keys (P30)", () => {
  const place = { volume: 1, life: 40, from: 10, to: 20 };
  const cases: readonly (readonly [string, readonly (typeof place)[], boolean, number?])[] = [
    ["the same place", [place], false],
    ["a part of it", [{ ...place, from: 12, to: 14 }], false],
    ["nothing", [], false],
    ["a place that begins earlier", [{ ...place, from: 9 }], true],
    ["a place that ends later", [{ ...place, to: 21 }], true],
    ["the same blocks of another generation", [{ ...place, life: 41 }], true],
    ["the same blocks of another volume", [{ ...place, volume: 0 }], true],
    ["one more place", [place, { ...place, from: 30, to: 31 }], true],
    ["a loss without a place", [place], true, 2],
  ];
  for (const [what, lostPlaces, isNew, unknownLosses = lostPlaces.length] of cases) {
    it(`are ${isNew ? "a new loss" : "known"}: ${what}`, () => {
      const own = identity({ lostPlaces: [place] });
      expect(recordLostPlaces(own, { unknownLosses, lostPlaces })).toBe(isNew);
      const next = nextIdentity(FACTS, encodeIdentity(own));
      expect(next.lostPlaces).toEqual(lostPlaces);
      expect(recordLostPlaces(next, { unknownLosses: lostPlaces.length, lostPlaces })).toBe(false);
    });
  }

  it("are known up to a thousand places; with more they are a new loss each time", () => {
    const many = Array.from({ length: 1001 }, (_, i) => ({ ...place, from: 10 * i, to: 10 * i + 1 }));
    const own = identity();
    const found = { unknownLosses: many.length, lostPlaces: many };
    expect([recordLostPlaces(own, found), recordLostPlaces(own, found)]).toEqual([true, true]);
    expect(own.lostPlaces).toHaveLength(1000);
  });
});

describe("a peer's hello", () => {
  it("binds an unknown peer as the first one", () => {
    expect(judgeHello(undefined, hello())).toEqual({
      kind: "new",
      binding: { ...BOUND, first: true, watermark: 0, watermarkBefore: 0 },
    });
  });

  it("is accepted from the known process", () => {
    expect(judgeHello(BOUND, hello())).toEqual({ kind: "known", binding: BOUND });
  });

  it("binds a later incarnation and keeps the highest earlier watermark", () => {
    for (const known of [BOUND, { ...BOUND, watermark: 60, watermarkBefore: 40 }]) {
      const binding = { ...BOUND, incarnation: 6, nonce: 1, watermark: 0, watermarkBefore: 60 };
      expect(judgeHello(known, hello({ incarnation: 6, nonce: 1 }))).toEqual({ kind: "new", binding });
    }
  });

  it("keeps the fact that a storage id was not the first one", () => {
    const verdict = judgeHello({ ...BOUND, first: false }, hello({ incarnation: 6 }));
    expect(verdict.kind === "new" && verdict.binding.first).toBe(false);
  });

  it.each<[string, Partial<Hello>, Partial<Binding>]>([
    [
      "another disk with a loss of all state",
      { storageId: "c".repeat(32), incarnation: 9, loss: 1, lossAll: 1 },
      { first: false, watermark: 0, watermarkBefore: 0 },
    ],
    [
      "a restored copy with a loss of all state",
      { incarnation: 9, loss: 1, lossAll: 1 },
      { watermark: 0, watermarkBefore: 0 },
    ],
    ["a loss of single records of the known process", { loss: 1 }, {}],
    [
      "a loss of single records, reported at the next start",
      { loss: 1, incarnation: 6 },
      { watermark: 0, watermarkBefore: 60 },
    ],
  ])("binds %s, and its loss number (P31)", (_, change, then) => {
    const { storageId, incarnation, loss } = hello(change);
    const binding = { ...BOUND, storageId, incarnation, loss, ...then };
    expect(judgeHello(BOUND, hello(change))).toEqual({ kind: "new", binding });
  });

  it.each<[string, Partial<Hello>]>([
    ["another storage id", { storageId: "c".repeat(32) }],
    ["another storage id in a later incarnation", { storageId: "c".repeat(32), incarnation: 9 }],
    ["another storage id with a loss of single records", { storageId: "c".repeat(32), incarnation: 9, loss: 1 }],
    [
      "another storage id with a loss of all state, in a known incarnation",
      { storageId: "c".repeat(32), loss: 1, lossAll: 1 },
    ],
    ["an earlier incarnation", { incarnation: 4 }],
    ["the same incarnation in another process", { nonce: 78 }],
  ])("is refused with %s", (_, change) => {
    expect(judgeHello(BOUND, hello(change)).kind).toBe("refused");
  });
});

describe("a peer with a known loss", () => {
  it("is refused with an earlier loss number", () => {
    expect(judgeHello({ ...BOUND, loss: 2 }, hello({ incarnation: 9, loss: 1, lossAll: 1 })).kind).toBe("refused");
  });

  it("is refused with another storage id under a known loss", () => {
    const change = { storageId: "c".repeat(32), incarnation: 9, loss: 2, lossAll: 2 };
    expect(judgeHello({ ...BOUND, loss: 2 }, hello(change)).kind).toBe("refused");
  });
});

describe("a peer's memory of this node", () => {
  const message: BindingMessage = {
    type: "binding",
    bound: true,
    first: true,
    remembersIncarnation: 7,
    remembersLoss: 0,
    remembersWatermark: 100,
    reason: "",
  };

  it("is consistent with a disk that holds at least as much", () => {
    expect(judgeBinding(message, "n2", 100)).toBe(null);
    expect(judgeBinding(message, "n2", 101)).toBe(null);
  });

  it("shows lost state if the disk holds less, or if the peer refuses it", () => {
    expect(judgeBinding(message, "n2", 99)).toMatch(/n2 remembers/);
    expect(judgeBinding({ ...message, bound: false, reason: "why" }, "n2", 1000)).toMatch(/n2 refuses this node: why/);
  });
});

describe("the identity record", () => {
  it("is never reported as durable after a failed batch, whatever completes later (P29)", () => {
    const scheduled: (() => void)[] = [];
    const sink = { onDurable() {}, onRead() {}, onFailed() {}, onDamaged() {} };
    const options = {
      disk: new MemoryDisk("a".repeat(32)),
      nodeId: "n1",
      schedule: (run: () => void) => scheduled.push(run),
    };
    const record = new IdentityRecord(openMemoryStore(options, sink), identity(), 0, false);
    const done: string[] = [];
    record.put(1, () => done.push("first"));
    record.put(3, () => done.push("second"));
    record.onDurable(1, "ok");
    expect(done).toEqual(["first"]);
    record.onDurable(1, "failed"); // of batch 3, while batch 2 is pending
    record.onDurable(3, "ok");
    expect(done).toEqual(["first"]);
  });
});

describe("a replaced peer (P33)", () => {
  const members = ["n1", "n3", "n9"];

  it("leaves what is remembered of its replica to the new machine, whose disk is never the first one", () => {
    const own = identity({ unconfirmed: new Map([["n2", 7]]) });
    replacePeers(own, members);
    expect(own.nodeIds).toEqual(members);
    expect(own.bindings.get("n3")).toEqual({ ...BOUND, first: false });
    expect([own.bindings.has("n2"), own.unconfirmed.size]).toEqual([false, 0]);
    const unknown = own.bindings.get("n9");
    expect(judgeHello(unknown, hello({ nodeId: "n9" })).kind).toBe("refused");
    expect(judgeHello(unknown, hello({ nodeId: "n9", loss: 1, lossAll: 1 })).kind).toBe("new");
  });

  it("is met anew by a node that has lost its own state", () => {
    const own = identity({ pendingLoss: "an empty disk" });
    replacePeers(own, members);
    expect(own.bindings.size).toBe(0);
  });

  it("is known after a restart, also if the identity on the disk is older than the map", () => {
    const nodes = members.map((nodeId, replica) => ({ replica, nodeId, host: "h", port: replica }));
    const facts = { ...FACTS, nodeIds: members, members: { version: 5, nodes } };
    const restarted = nextIdentity(facts, encodeIdentity(identity()));
    expect(restarted.bindings.get("n3")).toEqual({ ...BOUND, first: false });
    expect(storedMembers(encodeIdentity(restarted))).toEqual({ version: 5, nodes });
    expect(codeOf(() => nextIdentity({ ...FACTS, nodeIds: members }, encodeIdentity(identity())))).toBe("foreign");
  });
});
