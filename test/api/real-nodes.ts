// Nodes of `openNode`, and servers beside them, in this process, on real stores and sockets. They close when the test ends.
import { expect, onTestFinished } from "vitest";
import { type KeyList, type NodeOptions, openNode, type PlogNode } from "../../src/index.ts";
import { freePorts } from "../support/processes.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { TestCluster } from "../support/test-cluster.ts";
import { PATIENT_MS } from "../support/patience.mjs";

export const PATIENT = { timeout: 60_000 };
export const STORAGE = { size: "64MiB", durability: "none" } as const;

export async function addresses(count: number): Promise<string[]> {
  return (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
}

export async function open(options: Partial<NodeOptions> & Pick<NodeOptions, "node" | "nodes">): Promise<PlogNode> {
  const node = await openNode({
    cluster: "test",
    data: temporaryDirectory(),
    storage: STORAGE,
    requestMs: PATIENT_MS,
    ...options,
  });
  onTestFinished(() => node.close());
  return node;
}

export async function openCluster(count: number, options: Partial<NodeOptions> = {}) {
  const peers = await addresses(count);
  const nodes = Object.fromEntries(peers.map((peer, at) => [`n${at + 1}`, { peer, zone: `z${at % 3}` }]));
  const all = await Promise.all(Object.keys(nodes).map((node) => open({ node, nodes, ...options })));
  for (const node of all) await expect.poll(() => node.status(), PATIENT).toMatchObject({ ready: true });
  return { all, peers, first: all[0] as PlogNode, last: all.at(-1) as PlogNode };
}

export async function openSpare(node: string, peers: readonly string[], options: Partial<NodeOptions> = {}) {
  const [peer = ""] = await addresses(1);
  return open({ node, nodes: { [node]: peer }, join: peers, ...options });
}

export async function openServers(count: number, settings: object = {}) {
  const options = { store: "files", settings: { storage: STORAGE, ...settings } } as const;
  const { servers, peers, directory, config, connect } = await TestCluster.start(count, options);
  const clients = servers.map((_, node) => connect(node));
  return { servers, peers, directory, config, clients, client: clients[0] as RespClient };
}

/** Returns the keys, sorted. Each value equals its key. */
export async function fill(node: PlogNode, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}${at}`).sort();
  for (let at = 0; at < count; at += 200) await Promise.all(keys.slice(at, at + 200).map((key) => node.set(key, key)));
  return keys;
}

export async function sorted(list: KeyList): Promise<string[]> {
  return (await list.toArray()).map((key) => Buffer.from(key).toString("latin1")).sort();
}
