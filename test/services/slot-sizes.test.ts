// Goal: a node finds the sizes of all slots, also of those that other nodes hold, or reports none. Method: the real list of
// keys of one node, and two nodes with lists that are functions.
import { expect, it, onTestFinished } from "vitest";
import { slotOfName } from "../../src/base/hash-slot.ts";
import { type Key, userKey } from "../../src/base/key.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { Relay } from "../../src/mesh/relay.ts";
import { writeKey } from "../../src/node/promises.ts";
import { SystemClock } from "../../src/node/system-clock.ts";
import type { KeyService } from "../../src/replica/service.ts";
import { NO_EXPIRY } from "../../src/values/operation.ts";
import { NodeCalls } from "../../src/services/common/node-calls.ts";
import { SlotSizes } from "../../src/services/orders/slot-sizes.ts";
import { placementOf } from "../../src/map/index.ts";
import { until } from "../support/processes.mjs";
import { testConfig } from "../server/harness.ts";
import { freshDisk, memoryOpener } from "../server/memory-replica.ts";

const clock = new SystemClock();

it("counts live keys with their values", async () => {
  const { service, relay, layout, close } = await memoryOpener(freshDisk(1))(testConfig());
  onTestFinished(close);
  const values = new Map([
    ["small", 10],
    ["large", 50_000],
    ["{large}2", 100],
  ]);
  for (const [name, size] of values) {
    const value = new Uint8Array(size);
    const operation = {
      kind: "set",
      value,
      expiryMs: NO_EXPIRY,
      condition: { kind: "none" },
      returnOld: false,
    } as const;
    await until("the node writes", async () => (await writeKey(service, userKey(name), operation)).status === "ok");
  }
  const sizes = await new SlotSizes({
    calls: new NodeCalls(relay, clock, Math.random),
    clock,
    service,
    layout,
    nodeId: "n1",
  }).ofAll();
  if (typeof sizes === "string") throw new Error(sizes);
  const at = (name: string): number => sizes[slotOfName(userKey(name))] ?? 0;
  // Each record has some bytes of its own.
  expect(Math.abs(at("small") - 10)).toBeLessThan(200);
  expect(Math.abs(at("large") - 50_100)).toBeLessThan(400);
  expect(sizes.filter((bytes) => bytes > 0)).toHaveLength(2);
});

/** One key in each half of the slots. */
const KEYS = [userKey("b"), userKey("a")] as const;

/** Two nodes without a group in common. `isComplete`: of n2. */
function pair(isComplete: boolean): SlotSizes {
  const address = { host: "h", port: 1 };
  const nodes = ["n1", "n2"].map((id) => ({ id, zone: id, peer: address, client: address }));
  const groups = nodes.map(({ id }, number) => {
    return { number, space: 0, members: [id], first: number * 8192, last: number * 8192 + 8191 };
  });
  const placement = placementOf(nodes.slice(0, 1));
  if (typeof placement === "string") throw new Error(placement);
  const layout = new KnownMap(nodes, { ...placement, groups });
  const ids = nodes.map(({ id }) => id);
  const relays = ids.map((id) => new Relay(ids, id, [ids]));
  const made = relays.map((relay, at) => {
    relay.add({
      nodeIds: ids,
      sendRelay: (peer, message) => {
        setImmediate(() => relays[peer]?.receive(message));
        return true;
      },
    });
    const keys = {
      isComplete: at === 0 || isComplete,
      measure: (place: bigint, _limit: number, visit: (key: Key, bytes: number) => void) => {
        visit(KEYS[at === 0 ? 0 : 1], 5);
        return { examined: 1, next: place < 3n ? place + 1n : null };
      },
    };
    const service = { isReachable: () => true, groupKeys: () => keys } as unknown as KeyService;
    return new SlotSizes({
      calls: new NodeCalls(relay, clock, Math.random),
      clock,
      service,
      layout,
      nodeId: ids[at] ?? "",
    });
  });
  const [first] = made;
  if (first === undefined) throw new Error("there are two nodes");
  return first;
}

it("asks a node of each group, and reports none of the sizes if one node does not answer", async () => {
  const sizes = await pair(true).ofAll();
  expect(KEYS.map((key) => sizes[slotOfName(key)])).toEqual([28, 28]);
  expect(await pair(false).ofAll()).toMatch(/^n2 did not report/);
});
