// Clients of this release and of the previous one, at a node of the other, and the library in a cluster of both.
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Trips } from "../../src/executor/hosts/trips.ts";
import * as present from "../../src/index.ts";
import { addresses, STORAGE } from "../api/real-nodes.ts";
import { PATIENT_MS } from "../support/patience.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { hasProgram, unpackProgram } from "./recorded.ts";

async function previousLibrary(): Promise<typeof present> {
  return (await import(join(unpackProgram(), "../../index.js"))) as typeof present;
}

async function connectAcross(older: "node" | "client"): Promise<present.PlogClient> {
  const previous = await previousLibrary();
  const [peer = ""] = await addresses(1);
  const common = { cluster: "test", requestMs: PATIENT_MS };
  const options = { ...common, node: "n1", nodes: { n1: peer }, data: temporaryDirectory(), storage: STORAGE };
  const node = await (older === "node" ? previous : present).openNode(options);
  onTestFinished(() => node.close());
  await node.ready;
  const db = await (older === "client" ? previous : present).connect({ ...common, nodes: [peer] });
  onTestFinished(() => db.close());
  return db;
}

describe.skipIf(!hasProgram)("beside the previous release", { tags: "slow" }, () => {
  it.each(["node", "client"] as const)("the old calls work with an older %s", async (older) => {
    const db = await connectAcross(older);
    const add = async (tx: present.NodeTransaction): Promise<void> => {
      await tx.set("a", "1");
      await tx.set("b", String(await tx.increment("count")));
      await tx.logs.append("log", String(await tx.get("a")));
    };
    await Promise.all([1, 2, 3].map(() => db.transaction(add)));
    await db.transaction((tx) => tx.set("a", "2"));
    expect((await db.getMany(["a", "b"])).join()).toBe("2,3");
    expect(await db.batch([{ type: "logs.append", key: "log", value: "", requestId: "a" }], { results: true })).toEqual(
      [4],
    );
  });

  it("the new calls name the upgrade that an older node needs", async () => {
    const db = await connectAcross("node");
    const calls = [
      () => db.transaction((tx) => Promise.all([tx.set("a", "1"), tx.batch([{ type: "increment", key: "b" }])])),
      () => db.batch([{ type: "check", key: "a", exists: true }]),
      () => db.batch([{ type: "put", key: "a", value: "" }], { orThrow: true }),
      () => db.logs.append("a", "", { maxLength: 1 }),
      () => db.logs.trim("a", { upTo: 1 }),
    ];
    for (const call of calls) await expect(call()).rejects.toThrow("0.12.0 or later; upgrade all nodes");
    expect(await db.keys().toArray()).toEqual([]);
  });

  it("an upgraded node commits the new calls on hot keys among older nodes, and refuses trims", async () => {
    const previous = await previousLibrary();
    const peers = await addresses(3);
    const nodes = Object.fromEntries(peers.map((peer, at) => [`n${at + 1}`, { peer, zone: `z${at}` }]));
    const open = async (library: typeof present, node: string): Promise<present.PlogNode> => {
      const options = { cluster: "test", requestMs: PATIENT_MS, node, nodes, storage: STORAGE };
      const opened = await library.openNode({ ...options, data: temporaryDirectory() });
      onTestFinished(() => opened.close());
      return opened;
    };
    // The node that has run longest is the host of hot keys.
    const host = await open(previous, "n1");
    const older = await open(previous, "n2");
    const newer = await open(present, "n3");
    await Promise.all([host.ready, older.ready, newer.ready]);
    const received = vi.spyOn(Trips.prototype, "receive");
    onTestFinished(() => received.mockRestore());
    const add = { type: "increment", key: "count" } as const;
    const append = (requestId: string): Promise<void> =>
      newer.transaction((tx) => tx.batch([add, { type: "logs.append", key: "log", value: "", requestId }]));
    const wasReturned = (): boolean =>
      received.mock.calls.some(([message]) => message.type === "returned" && message.reason === "unfit");
    let rounds = 0;
    for (; rounds < 5 || (rounds < 200 && !wasReturned()); rounds++) {
      await Promise.all([
        append(String(rounds)),
        ...[host, older, newer].flatMap((node) => [node.batch([add]), node.transaction((tx) => tx.increment("count"))]),
      ]);
    }
    expect(wasReturned()).toBe(true);
    await expect(append("0")).rejects.toMatchObject({ code: "REPEATED", index: 1 });
    expect(await newer.batch([add, { type: "check", key: "count", exists: false }])).toBe(false);
    expect(await newer.batch([add, { type: "check", key: "count", exists: true }], { orThrow: true })).toBe(true);
    expect(await host.increment("count", 0)).toBe(BigInt(7 * rounds + 1));
    expect(await older.logs.info("log")).toMatchObject({ last: rounds });
    const trims = [
      () => newer.logs.trim("log", { upTo: 1 }),
      () => newer.logs.append("log", "", { maxLength: 1 }),
      () => newer.batch([{ type: "logs.trim", key: "log", upTo: 1 }]),
      () => newer.transaction((tx) => tx.batch([{ type: "logs.append", key: "log", value: "", maxLength: 1 }])),
    ];
    for (const trim of trims) await expect(trim()).rejects.toThrow("upgrade all nodes");
  });
});
