// A client stays with its own cluster, and follows its addresses.
import { expect, it, onTestFinished, vi } from "vitest";
import { OwnCluster } from "../../../src/api/client/own-cluster.ts";
import { sessionsOf } from "../../../src/api/sessions/sessions.ts";
import { connect, type PlogClient } from "../../../src/index.ts";
import { PATIENT_MS } from "../../support/patience.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { addresses, open, openCluster, PATIENT } from "../real-nodes.ts";

async function client(nodes: readonly string[], requestMs = PATIENT_MS): Promise<PlogClient> {
  const db = await connect({ cluster: "test", nodes, requestMs });
  onTestFinished(() => db.close());
  return db;
}

const BLANK = { lineage: null };
const [OURS, THEIRS] = [{ lineage: "a" }, { lineage: "b" }];

it.each([
  ["another lineage", [OURS, THEIRS, OURS], ["own", "foreign", "own"]],
  ["a node that does not know its lineage", [OURS, BLANK], ["own", "unknown"]],
  ["any node, while the named one knows no lineage", [BLANK, THEIRS], ["own", "unknown"]],
])("judges %s", (_name, states, verdicts) => {
  const cluster = new OwnCluster();
  expect(states.map((state, at) => cluster.judge(state, at === 0))).toEqual(verdicts);
});

it("writes nothing into a cluster of the same name at an announced address", async () => {
  const [near, [listen = ""]] = [await openCluster(1), await addresses(1)];
  const far = await open({ node: "n1", nodes: { n1: near.peers[0] ?? "" }, listen });
  await far.ready;
  const db = await client([listen], 300);
  await db.set("before", "paid");
  await far.close();
  await expect(db.set("after", "paid")).rejects.toThrow("another cluster of the same name");
  expect(await near.first.getMany(["before", "after"])).toEqual([null, null]);
});

it("fails with FOREIGN at a cluster that was set up anew", async () => {
  const { first, peers } = await openCluster(1);
  const db = await client(peers);
  await first.close();
  await open({ node: "n1", nodes: { n1: peers[0] ?? "" } });
  expect((await db.failed).code).toBe("FOREIGN");
});

it("learns the addresses that change while it is connected", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3);
  const all = cluster.servers.map(({ hosted }) => sessionsOf(hosted));
  const db = await client(cluster.peers);
  const readAll = () => Promise.all(Array.from({ length: 20 }, (_, at) => db.get(`key ${at}`)));
  await readAll();
  for (const [node, sessions] of all.entries()) {
    await sessions.close();
    await cluster.stop(node);
    await cluster.readdress(node);
    const asked = vi.spyOn(sessionsOf((await cluster.open(node)).hosted), "isReady"); // each greeting asks it
    await expect.poll(() => readAll().then(() => asked.mock.calls.length), PATIENT).toBeGreaterThan(0);
  }
  expect(await db.set("key", "value")).toBe(1);
});
