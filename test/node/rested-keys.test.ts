// Goal: a key that has rested forgets its old requests, unless a replica may still need them (P14).
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { decodeEntry, requestsOf } from "../../src/paxos/entry.ts";
import { REQUEST_MS, SimulatedNodes } from "../../src/sim/nodes.ts";

const KEY = userKey("k");

it.each([true, false])("lists only its own request after a rest of the whole group; fast path: %s", (fastPath) => {
  const cluster = new SimulatedNodes({ seed: 1, nodes: 3, tuning: { fastPath } });
  cluster.runUntil(() => cluster.isServing, 10_000);
  const { process } = cluster.host("n1");
  const listedAfter = (restMs: number): number => {
    cluster.runUntil(() => false, restMs);
    const sink = { onRead: () => undefined, onWrite: () => undefined };
    process?.events.enter(() => process.opened?.node.write(KEY, { kind: "add", delta: "1" }, sink, 0));
    cluster.runUntil(() => false, 100);
    const bytes = process?.store?.newest(KEY);
    const entry = bytes instanceof Uint8Array ? decodeEntry(bytes) : null;
    return entry === null ? 0 : requestsOf(entry).length;
  };
  expect([0, REQUEST_MS, 1.5 * REQUEST_MS, 5 * REQUEST_MS].map(listedAfter)).toEqual([1, 2, 3, 1]);
  cluster.kill(cluster.host("n3"));
  expect([0, 5 * REQUEST_MS].map(listedAfter)).toEqual([2, 3]);
  cluster.end();
});
