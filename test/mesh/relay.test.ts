// Goal: a relayed message reaches each of its targets once, also through other nodes, and is never relayed in a loop.
// Method: the relays of whole clusters, connected by calls instead of sockets.
import { describe, expect, it } from "vitest";
import type { RelayMessage } from "../../src/codec/control.ts";
import { Relay } from "../../src/mesh/relay.ts";
import { placementOf } from "../../src/map/index.ts";

interface Network {
  readonly relays: ReadonlyMap<string, Relay>;
  /** Node and text of each message that arrived. */
  readonly received: string[];
  /** Peers that accept no message. */
  readonly silent: Set<string>;
  hops: number;
}

function connect(count: number): Network {
  const nodes = Array.from({ length: count }, (_, i) => ({ id: `n${i + 10}`, zone: "abc".charAt(i % 3) }));
  const placement = placementOf(nodes);
  if (typeof placement === "string") throw new Error(placement);
  const ids = nodes.map(({ id }) => id);
  const groups = placement.groups.map(({ members }) => members);
  const relays = new Map(ids.map((id) => [id, new Relay(ids, id, groups)]));
  const network: Network = { relays, received: [], silent: new Set(), hops: 0 };
  for (const [id, relay] of relays) {
    relay.listen("servers", (from, bytes) => {
      network.received.push(`${id} from ${from}: ${Buffer.from(bytes).toString()}`);
    });
    for (const members of groups.filter((group) => group.includes(id))) {
      relay.add({
        nodeIds: members,
        sendRelay: (peer: number, message: RelayMessage) => {
          const target = members[peer] ?? "";
          if (network.silent.has(target)) return false;
          network.hops++;
          relays.get(target)?.receive(message);
          return true;
        },
      });
    }
  }
  return network;
}

describe("a relayed message", () => {
  it.each([3, 6, 12, 24])("reaches each other node once, in a cluster of %d", (count) => {
    const network = connect(count);
    for (const [id, relay] of network.relays) {
      network.received.length = 0;
      network.hops = 0;
      const others = relay.nodeIds.filter((node) => node !== id);
      expect(relay.send("servers", others, Buffer.from("x"))).toEqual([]);
      expect(network.received.toSorted()).toEqual(others.map((node) => `${node} from ${id}: x`));
      expect(network.hops).toBeLessThanOrEqual(others.length);
    }
  });

  it("takes another path if a peer does not accept it, and reports targets without a path", () => {
    const network = connect(6);
    const [first = "", second = "", , far = ""] = [...network.relays.keys()]; // the first and the fourth are in one zone
    network.silent.add(second);
    expect(network.relays.get(first)?.send("servers", [second, far], Buffer.from("x"))).toEqual([second]);
    expect(network.received).toEqual([`${far} from ${first}: x`]);
  });

  it("with numbers of unknown nodes has no effect", () => {
    const network = connect(3);
    const [relay] = network.relays.values();
    relay?.receive({
      type: "relay",
      channel: "servers",
      origin: 99,
      targets: [0, 77, 2 ** 40],
      bytes: Buffer.from("x"),
    });
    expect(network.received).toEqual([]);
  });
});
