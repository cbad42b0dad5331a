// Goal: an operation on another group's key is answered once, is never applied twice, and keeps its order among the
// operations on the key. Method: the relays of one node outside the group and of two members, on virtual time. Members
// can be silent, refuse an operation, or lose its outcome.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import type { RelayMessage } from "../../src/codec/control.ts";
import { hopsBetween } from "../../src/mesh/hops.ts";
import { Reachability } from "../../src/mesh/reachability.ts";
import { Relay } from "../../src/mesh/relay.ts";
import { RemoteKeys } from "../../src/router/remote-keys.ts";
import type { ReplySink } from "../../src/values/keys.ts";
import type { Operation, WriteOutcome } from "../../src/values/operation.ts";
import { ProcessSwitch } from "../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";
import { plainRead } from "../support/read-outcome.ts";

const NODES = ["asking", "first", "second"];
const MEMBERS = ["first", "second"];
const KEY = userKey("k");
const REQUEST_TICKS = 2000;
const BUSY: WriteOutcome = { status: "not-applied", code: "BUSY", message: "" };
const LOADING: WriteOutcome = { status: "not-applied", code: "LOADING", message: "" };
const ELSEWHERE: WriteOutcome = { status: "not-applied", code: "ELSEWHERE", message: "" };

/** The behaviour of each member for its next operations. Afterwards it applies them. */
type Behaviour = WriteOutcome | "applies it" | "loses the outcome" | "loses the request" | "answers after a second";

function world() {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 });
  const up = new Set(NODES);
  /** Connected, but without any answer. */
  const hung = new Set<string>();
  const behaviours = new Map<string, Behaviour[]>(NODES.map((member) => [member, []]));
  const zones = new Map<string, string>();
  const holders = { members: MEMBERS };
  const messages: RelayMessage[] = [];
  const applied: string[] = [];
  const outcomes: string[] = [];
  const relays = NODES.map((id) => new Relay(NODES, id, [NODES]));
  const reachability = new Reachability(NODES, "asking", hopsBetween(NODES, [NODES]));
  reachability.add({ nodeIds: NODES, reaches: (peer) => up.has(NODES[peer] ?? "") && !hung.has(NODES[peer] ?? "") });
  const nodes = relays.map((relay, at) => {
    const id = NODES[at] ?? "";
    relay.add({
      nodeIds: NODES,
      sendRelay: (peer: number, message: RelayMessage) => {
        if (!up.has(NODES[peer] ?? "") || !up.has(id)) return false;
        if (hung.has(NODES[peer] ?? "")) return true;
        if (at === 0 && behaviours.get(NODES[peer] ?? "")?.[0] === "loses the request") {
          behaviours.get(NODES[peer] ?? "")?.shift();
          return true;
        }
        messages.push(message);
        clock.after(1, () => relays[peer]?.receive(message));
        return true;
      },
    });
    const run = (what: string, sink: ReplySink, tag: number, isRead: boolean): void => {
      const behaviour = behaviours.get(id)?.shift();
      if (typeof behaviour === "object" && !isRead) {
        clock.defer(() => sink.onWrite(tag, behaviour));
        return;
      }
      applied.push(`${what} at ${id}`);
      if (behaviour === "loses the outcome") return;
      clock.after(behaviour === "answers after a second" ? 1000 : 5, () => {
        if (isRead) {
          const value = Buffer.from(String(applied.length));
          sink.onRead(tag, plainRead({ status: "ok", found: true, value, version: 1, expiryMs: 0, position: 1 }));
        } else sink.onWrite(tag, { status: "ok", position: 1, version: 1, result: applied.length });
      });
    };
    const keys = {
      read: (_key: unknown, sink: ReplySink, tag: number) => run("read", sink, tag, true),
      write: (_key: unknown, operation: Operation, sink: ReplySink, tag: number) => {
        run(operation.kind === "add" ? `add ${operation.delta}` : operation.kind, sink, tag, false);
      },
    };
    const common = { relay, clock, reachability, keys, requestTicks: REQUEST_TICKS, nodeId: id };
    return new RemoteKeys({
      health: { isAside: () => false },
      ...common,
      atTurnEnd: (run) => clock.defer(run),
      zoneOf: (node) => zones.get(node) ?? node,
      firstCall: at * 1000,
      membersOf: () => holders.members,
    });
  });
  const sink: ReplySink = {
    onRead: (tag, outcome) => outcomes.push(`${tag} ${outcome.status}`),
    onWrite: (tag, outcome) =>
      outcomes.push(`${tag} ${outcome.status === "not-applied" ? outcome.code : outcome.status}`),
  };
  const [asking] = nodes;
  return {
    zones,
    messages,
    up,
    hung,
    behaviours,
    applied,
    outcomes,
    /** Another group has taken the key over. */
    move: (members: string[]) => {
      holders.members = members;
      asking?.onLayout();
    },
    add: (tag: number, key = KEY) => asking?.begin(key, { kind: "add", delta: String(tag) }, sink, tag),
    read: (tag: number) => asking?.begin(KEY, null, sink, tag),
    pass: (ms: number) => time.runUntil(time.nowUs + ms * 1000),
  };
}

describe("an operation on another group's key", () => {
  it("takes effect in the order of the calls, also when a member is busy", () => {
    const { behaviours, applied, outcomes, add, read, pass } = world();
    behaviours.get("first")?.push(BUSY, BUSY);
    add(1);
    add(2);
    read(3);
    read(4);
    add(5);
    expect(outcomes).toEqual([]);
    pass(1000);
    expect(applied).toEqual(["add 1", "add 2", "read", "read", "add 5"].map((what) => `${what} at first`));
    expect(outcomes).toEqual(["1 ok", "2 ok", "3 ok", "4 ok", "5 ok"]);
  });

  it("shares one message with the other calls of its turn, also at the next member", () => {
    const { up, messages, applied, outcomes, add, pass } = world();
    for (let tag = 1; tag <= 100; tag++) add(tag, userKey(String(tag)));
    up.delete("first");
    pass(100);
    expect(applied).toEqual(Array.from({ length: 100 }, (_, at) => `add ${at + 1} at second`));
    expect(outcomes).toHaveLength(100);
    expect(messages.map(({ origin }) => NODES[origin])).toEqual(["asking", "second"]);
  });

  it("goes to the member in its own zone, unless that one hangs", () => {
    const { zones, hung, applied, add, pass } = world();
    zones.set("second", "asking");
    add(1);
    pass(100);
    hung.add("second");
    add(2);
    pass(100);
    expect(applied).toEqual(["add 1 at second", "add 2 at first"]);
  });

  it("does not wait for the outcomes of earlier writes of the key", () => {
    const { applied, outcomes, add, read, pass } = world();
    const count = REQUEST_TICKS; // one after the other, they would take several times as long as a request may
    for (let tag = 1; tag <= count; tag++) add(tag);
    read(count + 1);
    pass(REQUEST_TICKS);
    const tags = Array.from({ length: count }, (_, at) => at + 1);
    expect(applied).toEqual([...tags.map((tag) => `add ${tag} at first`), "read at first"]);
    expect(outcomes).toEqual([...tags, count + 1].map((tag) => `${tag} ok`));
  });

  it("is not repeated after a later write of the key took effect", () => {
    const { behaviours, applied, outcomes, add, pass } = world();
    behaviours.get("first")?.push("applies it", "applies it", BUSY, "applies it", BUSY, LOADING);
    for (const tag of [1, 2, 3, 4, 5, 6]) add(tag);
    pass(REQUEST_TICKS);
    expect(applied).toEqual([1, 2, 4, 5, 6].map((tag) => `add ${tag} at first`));
    expect(outcomes.toSorted()).toEqual(["1 ok", "2 ok", "3 BUSY", "4 ok", "5 ok", "6 ok"]);
  });

  it("goes to another member if one refuses or cannot be reached", () => {
    const { up, behaviours, applied, outcomes, add, pass } = world();
    behaviours.get("first")?.push(LOADING);
    add(1);
    pass(100);
    up.delete("first");
    add(2);
    pass(100);
    expect(applied).toEqual(["add 1 at second", "add 2 at second"]);
    expect(outcomes).toEqual(["1 ok", "2 ok"]);
  });

  it.each(["loses the outcome", "loses the request"] as const)(
    "is UNKNOWN if the member %s, and a read is repeated",
    (how) => {
      const { up, behaviours, applied, outcomes, add, read, pass } = world();
      behaviours.get("first")?.push(how);
      add(1);
      pass(10);
      up.delete("first");
      pass(REQUEST_TICKS);
      expect(outcomes).toEqual(["1 unknown"]);
      expect(applied).toEqual(how === "loses the outcome" ? ["add 1 at first"] : []);
      up.add("first");
      behaviours.get("first")?.push(how);
      read(2);
      pass(10);
      up.delete("first");
      pass(REQUEST_TICKS);
      expect(outcomes).toEqual(["1 unknown", "2 ok"]);
    },
  );

  it("has its outcome if its member is overloaded for a second", () => {
    const { hung, behaviours, applied, outcomes, add, pass } = world();
    behaviours.get("first")?.push("answers after a second");
    add(1);
    pass(1);
    hung.add("first");
    pass(1500);
    expect([outcomes, applied]).toEqual([["1 ok"], ["add 1 at first"]]);
  });

  it("is read again as soon as a lost connection is back", () => {
    const { up, behaviours, outcomes, read, pass } = world();
    behaviours.get("first")?.push("loses the request");
    read(1);
    pass(1);
    up.delete("first");
    pass(50);
    up.add("first");
    pass(50);
    expect(outcomes).toEqual(["1 ok"]);
  });

  it("ends with BUSY if the member stays busy", () => {
    const { behaviours, applied, outcomes, add, pass } = world();
    behaviours.get("first")?.push(...new Array<WriteOutcome>(REQUEST_TICKS).fill(BUSY));
    add(1);
    add(2);
    pass(REQUEST_TICKS * 2);
    expect(outcomes.toSorted()).toEqual(["1 BUSY", "2 BUSY"]);
    expect(applied).toEqual([]);
  });

  it("ends if all members are connected and none answers", () => {
    const { hung, outcomes, read, pass } = world();
    for (const member of MEMBERS) hung.add(member);
    read(1);
    pass(REQUEST_TICKS * 2);
    expect(outcomes).toEqual(["1 refused"]);
  });

  it("is not applied if no member can be reached in time", () => {
    const { up, applied, outcomes, add, read, pass } = world();
    for (const member of MEMBERS) up.delete(member);
    add(1);
    read(2);
    pass(REQUEST_TICKS * 2);
    for (const member of MEMBERS) up.add(member);
    pass(REQUEST_TICKS);
    expect(outcomes).toEqual(["1 NOQUORUM", "2 refused"]);
    expect(applied).toEqual([]);
  });

  it("waits until the group that has taken the key over carries it out, in its order", () => {
    const { behaviours, applied, outcomes, add, read, move, pass } = world();
    // The members have a newer map than the node that asks.
    for (const member of MEMBERS) behaviours.get(member)?.push(...new Array<WriteOutcome>(200).fill(ELSEWHERE));
    add(1);
    add(2);
    read(3);
    pass(100);
    expect(outcomes).toEqual([]);
    move(["asking"]);
    add(4);
    pass(50);
    expect(applied).toEqual(["add 1", "add 2", "read", "add 4"].map((what) => `${what} at asking`));
    expect(outcomes).toEqual(["1 ok", "2 ok", "3 ok", "4 ok"]);
  });

  it("is refused if no group takes the key over in time", () => {
    const { behaviours, applied, outcomes, add, pass } = world();
    for (const member of MEMBERS)
      behaviours.get(member)?.push(...new Array<WriteOutcome>(REQUEST_TICKS).fill(ELSEWHERE));
    add(1);
    pass(REQUEST_TICKS * 2);
    expect(outcomes).toEqual(["1 NOQUORUM"]);
    expect(applied).toEqual([]);
  });
});
