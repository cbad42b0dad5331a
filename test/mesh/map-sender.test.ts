// Goal: every node gets the newest cluster map, also one that was busy, and those between which slots move get each version at
// once. Method: the sender on virtual time, with nodes that are functions.
import { describe, expect, it } from "vitest";
import { joinPieces } from "../../src/base/cursor.ts";
import { decodeContact } from "../../src/codec/contact.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { MapSender } from "../../src/mesh/map-sender.ts";
import { ProcessSwitch } from "../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";
import { type ClusterMap, decodeMap, encodeMap, firstMap, placementOf } from "../../src/map/index.ts";

const IDS = Array.from({ length: 300 }, (_, i) => `n${i + 100}`);

function largeMap(): ClusterMap {
  const placement = placementOf(IDS.map((id, i) => ({ id, zone: "abc".charAt(i % 3) })));
  if (typeof placement === "string") throw new Error(placement);
  return firstMap(placement);
}

function world() {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 });
  const map = new KnownMap();
  const busy = new Set<string>();
  /** The versions that each node has received. */
  const received = new Map<string, number[]>(IDS.map((id) => [id, []]));
  const sender = new MapSender({
    map,
    clock,
    send: (id, payload) => {
      if (busy.has(id)) return false;
      const message = decodeContact(joinPieces(payload));
      if (message?.type === "map") received.get(id)?.push(decodeMap(message.bytes)?.version ?? -1);
      return true;
    },
  });
  return { time, map, busy, received, sender };
}

describe("the cluster map", () => {
  it("reaches all nodes, and those between which slots move with every version", { tags: "slow" }, () => {
    const { time, map, received, sender } = world();
    const first = largeMap();
    const moving = new Set(IDS.slice(0, 6));
    for (let version = 1; version <= 20; version++) {
      map.offer(encodeMap({ ...first, version }));
      sender.sendTo(IDS, moving);
      time.runUntil(time.nowUs + 10_000);
    }
    time.runUntil(time.nowUs + 1_000_000);
    for (const [id, versions] of received) {
      expect(versions.at(-1)).toBe(20);
      if (moving.has(id)) expect(versions).toHaveLength(20);
      else expect(versions.length, "sent within 0.2 s").toBeLessThan(5);
    }
  });

  it("reaches a node that was busy when it is ready, and no node after the end", () => {
    const { time, map, busy, received, sender } = world();
    map.offer(encodeMap(largeMap()));
    busy.add("n100");
    sender.sendTo(["n100", "n101"], new Set(["n100"]));
    expect([received.get("n100"), received.get("n101")]).toEqual([[], [1]]);
    time.runUntil(time.nowUs + 100_000);
    busy.clear();
    time.runUntil(time.nowUs + 100_000);
    expect(received.get("n100")).toEqual([1]);
    busy.add("n102");
    sender.sendTo(["n102"], new Set());
    sender.close();
    busy.clear();
    time.runUntil(time.nowUs + 1_000_000);
    expect(received.get("n102")).toEqual([]);
  });
});
