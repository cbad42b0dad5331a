// Goal: pipelined writes of one key keep their order when the node changes their route (P15), because it is being replaced
// or the key moves. Method: three grouped nodes over real replicas on virtual time.
import { describe, expect, it, onTestFinished } from "vitest";
import { Health } from "../../src/base/health.ts";
import { Budget } from "../../src/base/budget.ts";
import { slotOfName } from "../../src/base/hash-slot.ts";
import { userKey } from "../../src/base/key.ts";
import { rangeOfSlot, type ClusterMap, type Stage } from "../../src/map/cluster-map.ts";
import { beginCopy } from "../../src/map/map-changes.ts";
import { Node, type GroupedParts } from "../../src/node/node.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { Reachability } from "../../src/mesh/reachability.ts";
import { Relay } from "../../src/mesh/relay.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { ProcessSwitch } from "../../src/sim/process-switch.ts";
import { VirtualClock } from "../../src/sim/virtual-time.ts";
import { MovingGroups } from "../verification/moves/groups.ts";
import { read, runUntil, set, textOf, write } from "../replica/harness.ts";
import { KEY, Pipelined } from "./pipelined.ts";
import { SEEK_US } from "../../src/sim/memory-medium.ts";

const IDS = ["n1", "n2", "n3"];
const ADDRESS = { host: "", port: 0 };
const NODES = IDS.map((id) => ({ id, zone: id, peer: ADDRESS, client: ADDRESS }));
const RELAY_US = 100;
const REQUEST_MS = 3000;

function withNodes(map: ClusterMap): ClusterMap {
  return { ...map, nodes: NODES };
}

function must<T>(value: T | null | undefined): T {
  if (value === null || value === undefined) throw new Error("a part of the cluster is missing");
  return value;
}

/** The node of a machine, with the parts that reads and writes use. */
function newNode(groups: MovingGroups, machine: number, layout: KnownMap, relays: readonly Relay[]): Node {
  const { time } = groups;
  const [nodeId, relay] = [must(IDS[machine]), must(relays[machine])];
  relay.add({
    nodeIds: IDS,
    sendRelay: (peer, message) => {
      time.after(RELAY_US, () => relays[peer]?.receive(message));
      return true;
    },
  });
  const replicas = new Map(groups.groups.map((group, number) => [number, must(group.node(machine))]));
  const reachability = new Reachability(IDS, nodeId, relay.hops);
  for (const replica of replicas.values()) reachability.add(replica);
  const clock = new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 });
  const parts = {
    ...{ nodeId, layout, relay, reachability, requestTicks: REQUEST_MS, firstCall: 0, pageSeed: new Uint8Array(12) },
    store: { beginIteration: () => ({ done: true }), iterateDue: () => undefined, stats: () => ({ state: "closed" }) },
    clock,
    health: new Health("n1", clock),
    budget: new Budget(clock),
    set: { get: (group: number) => replicas.get(group), all: [...replicas], close: (done: () => void) => done() },
    atTurnEnd: (run: () => void) => time.after(1, run),
    onClosed: (done: () => void) => done(),
  };
  return new Node(parts as unknown as GroupedParts); // the test writes each version of the map itself
}

/**
 * Each node has a replica of each group, and group 0 holds all slots. The key has the value 0, and n2 is its leader. The
 * client uses n1.
 */
function world(sizes: readonly number[], cacheBytes = 1 << 20) {
  const onMap = (machine: number, map: ClusterMap): void => {
    layouts[machine]?.adopt(withNodes(map));
  };
  const cluster = { cacheBytes, requestMs: REQUEST_MS, leastFlushUs: 100, mostFlushUs: 100 };
  const groups = new MovingGroups({ seed: 1, sizes, ranges: 1, log: () => undefined, cluster, onMap });
  onTestFinished(() => groups.end());
  const layouts = IDS.map(() => new KnownMap());
  for (const layout of layouts) layout.adopt(withNodes(groups.map));
  for (const group of groups.groups) group.startAll();
  for (const group of groups.groups) expect(group.runUntilServing(3000)).toBe(true);
  const old = must(groups.groups[0]);
  expect(write(old, 1, KEY, set("0"))).toMatchObject({ status: "ok" });
  old.run(100);
  const relays = IDS.map((id) => new Relay(IDS, id, [IDS]));
  const node = must(layouts.map((layout, machine) => newNode(groups, machine, layout, relays))[0]);
  const client = new Pipelined(node);
  return {
    ...{ groups, old, node, client },
    /** The first change of the map for a replacement of n1, or its cancellation (P33). */
    setLeaving: (isLeaving: boolean): void => {
      const version = must(layouts[0]).version + 1;
      const map = { ...groups.map, version, ...(isLeaving ? { replacement: { node: "n1", by: "n4" } } : {}) };
      for (const layout of layouts) layout.adopt(withNodes(map));
    },
    /** Waits for the outcomes of all writes, and returns them with the value that the group holds. */
    result: (group: SimulatedCluster): readonly (string | null)[] => {
      runUntil(group, 3 * REQUEST_MS, () => client.isAnswered);
      return [...client.outcomes, textOf(read(group, 1, KEY))];
    },
  };
}

describe("pipelined writes through a node that is being replaced", () => {
  it.each([20, 200])("do not overtake writes that began %i us ago at its own replica", (us) => {
    const { old, client, setLeaving, result } = world([3]);
    client.append();
    old.run(us / 1000);
    client.append();
    setLeaving(true);
    client.append();
    expect(result(old)).toEqual(["ok", "ok", "ok", "0123"]);
  });

  it("do not overtake writes that wait for a value from its disk", () => {
    const { old, client, setLeaving, result } = world([3], 0);
    old.slowDisk(0, 100);
    client.append();
    setLeaving(true);
    client.append();
    expect(result(old)).toEqual(["ok", "ok", "012"]);
  });

  it("are not applied if they wait for a disk that hangs, and later ones then go to another member", () => {
    const { old, client, setLeaving, result } = world([3], 0);
    old.slowDisk(0, 100_000);
    client.append();
    setLeaving(true);
    old.run(REQUEST_MS / 2);
    client.append();
    expect(result(old)).toEqual(["BUSY", "ok", "02"]);
  });

  it("do not delay writes of other keys", () => {
    const { old, node, client, setLeaving } = world([3], 0);
    old.slowDisk(0, 10_000);
    client.append();
    setLeaving(true);
    const other = new Pipelined(node, userKey("other"));
    other.append();
    old.run(100);
    expect([client.outcomes, other.outcomes]).toEqual([["waits"], ["ok"]]);
  });

  it("do not overtake writes that went to another member, when the replacement is cancelled", () => {
    const { old, client, setLeaving, result } = world([3]);
    setLeaving(true);
    client.append();
    client.append();
    setLeaving(false);
    client.append();
    expect(result(old)).toEqual(["ok", "ok", "ok", "0123"]);
  });

  it("do not overtake writes that went to another member, when the node closes", () => {
    const { old, node, client, setLeaving, result } = world([3]);
    setLeaving(true);
    client.append();
    client.append();
    let isClosed = false;
    node.close(() => (isClosed = true));
    client.append();
    expect(result(old)).toEqual(["ok", "ok", "ok", "0123"]);
    expect(isClosed).toBe(true);
  });
});

describe("pipelined writes of a key that moves while the old replica reads its value", () => {
  /** The first writes wait for the disk of n1, and then the copy of the key's slot begins. */
  function delayed(writes = 1) {
    const all = world([3, 3], 0);
    const { groups, old, node, client } = all;
    // The node reuses the records of ended writes, in another order than that of the calls.
    const earlier = new Pipelined(node, userKey("other"));
    for (let count = 0; count < writes; count++) earlier.append();
    old.run(100);
    old.slowDisk(0, 20_000);
    for (let count = 0; count < writes; count++) client.append();
    old.run(1 + SEEK_US / 1000);
    old.slowDisk(0, 1); // only the access that has begun is slow
    const slot = slotOfName(KEY);
    expect(groups.write(groups.map, beginCopy(groups.map, { first: slot, last: slot }, 1))).toBe(true);
    /** The other nodes move the key while n1 is stopped, until the map has this stage. Then n1 continues. */
    const moveUntil = (stage: Stage): void => {
      const isThere = (): boolean => groups.groupOf(KEY) === 1 && rangeOfSlot(groups.map, slot).stage === stage;
      for (const group of groups.groups) group.pause(0);
      groups.coordinate(isThere);
      expect(runUntil(old, REQUEST_MS, isThere)).toBe(true);
      for (const group of groups.groups) group.resume(0);
      expect(client.outcomes[0]).toBe("waits");
    };
    return { ...all, fresh: must(groups.groups[1]), moveUntil };
  }

  it("keep their order if a later one arrives during the copy", () => {
    const { groups, old, fresh, client, moveUntil, result } = delayed();
    groups.inform(0, 0);
    client.append();
    old.run(1);
    moveUntil("take");
    expect(result(fresh)).toEqual(["ok", "ok", "012"]);
  });

  it("keep their order if a later one arrives after the takeover", () => {
    const { groups, fresh, client, moveUntil, result } = delayed();
    moveUntil("take");
    groups.inform(0, 0);
    client.append();
    expect(result(fresh)).toEqual(["ok", "ok", "012"]);
  });

  it("keep their order if all of them began before the move", () => {
    const { groups, fresh, moveUntil, result } = delayed(2);
    moveUntil("take");
    groups.inform(0, 0);
    expect(result(fresh)).toEqual(["ok", "ok", "012"]);
  });

  it("keep their order if the node misses the whole move, and its replica refuses the later one first", () => {
    const { groups, fresh, client, moveUntil, result } = delayed();
    for (const group of [0, 1]) groups.uninformed.add(`${group}/0`);
    moveUntil("held");
    client.append();
    groups.uninformed.clear();
    groups.inform(0, 0);
    expect(result(fresh)).toEqual(["ok", "ok", "012"]);
  });
});
