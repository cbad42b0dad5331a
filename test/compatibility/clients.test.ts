// Clients of this release and of the previous one, at a node of the other.
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import * as present from "../../src/index.ts";
import { addresses, STORAGE } from "../api/real-nodes.ts";
import { PATIENT_MS } from "../support/patience.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { hasProgram, unpackProgram } from "./recorded.ts";

async function connectAcross(older: "node" | "client"): Promise<present.PlogClient> {
  const previous = (await import(join(unpackProgram(), "../../index.js"))) as typeof present;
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
});
