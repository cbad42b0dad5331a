// Goal: a replica whose place another machine has taken reports that, also while it starts. Method: a replica over a store in
// memory, which gets the newer cluster map before its first record is durable.
import { expect, it } from "vitest";
import { Random } from "../../src/base/random.ts";
import { PeerPort } from "../../src/net/peer-port.ts";
import { TcpSockets } from "../../src/net/tcp-sockets.ts";
import { TcpTransport } from "../../src/net/tcp-transport.ts";
import { SystemClock } from "../../src/node/system-clock.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { SinkRelay, startReplica } from "../../src/replica/open-replica.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../src/sim/store/memory-store.ts";
import { fixedMap } from "../../src/map/cluster-map.ts";
import { encodeMap } from "../../src/map/index.ts";

const ignore = (): void => undefined;
const address = { host: "127.0.0.1", port: 1 };

it("is reported by a replica that is still starting", async () => {
  const relay = new SinkRelay();
  const disk = new MemoryDisk("0123456789abcdef0123456789abcdef");
  const store = openMemoryStore({ disk, nodeId: "n1", schedule: setImmediate }, relay);
  const nodes = ["n1", "n2", "n3"].map((nodeId, replica) => ({ replica, nodeId, ...address }));
  const map = new KnownMap();
  const facts = {
    ...{ clusterId: "c", nodeId: "n1", nodes, epoch: 1, group: 0, placement: 0, requestMs: 100, map },
    events: { onBootstrapped: ignore, onFatal: ignore, onAlarm: ignore, onWarning: ignore, onPeer: ignore },
  };
  const random = new Random(1);
  const connect = () =>
    new TcpTransport(
      { self: 0, nodes, random },
      new PeerPort(new TcpSockets({ ...address, port: 0 }, new SystemClock()), new SystemClock()),
    );
  const problem = await new Promise((resolve) => {
    startReplica(facts, store, relay, connect, random, new SystemClock(), resolve);
    const groups = [{ number: 0, space: 0, members: ["n4", "n2", "n3"], first: 0, last: 16_383 }];
    const known = ["n1", "n2", "n3", "n4"].map((id) => ({ id, zone: id, peer: address, client: address }));
    map.offer(encodeMap({ ...fixedMap(groups, 5), nodes: known }));
  });
  expect(problem).toMatchObject({
    code: "foreign",
    message: expect.stringContaining("has replaced this node") as string,
  });
});
