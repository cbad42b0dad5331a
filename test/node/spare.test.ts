// Goal: a node without a group joins a running cluster, and gets a replica when the cluster map names it in one.
import { expect, it } from "vitest";
import { mapAfter } from "../../src/node/promises.ts";
import { until } from "../support/processes.mjs";
import { newNodes } from "./real-nodes.ts";

it("becomes a member of a group while it runs, and stays one after a restart", async () => {
  const nodes = await newNodes();
  await nodes.start("n1", "n2", "n3", "n4");
  await nodes.serving("n1", "n2", "n3");
  expect(nodes.get("n4").service.stats()).toMatchObject({ state: "spare", mode: "learner" });
  await expect(nodes.read("n4", "a")).rejects.toThrow("does not know yet which nodes hold the key");
  await nodes.write("n1", "a", "1");
  await until("n1 knows the spare", () => nodes.get("n1").spares().length === 1);
  const [spare] = nodes.get("n1").spares();
  expect(spare?.id).toBe("n4");
  if (spare === undefined) return;
  await mapAfter((done) => nodes.get("n1").map.replace("n3", spare, done));
  await nodes.serving("n4");
  expect(await nodes.read("n4", "a")).toBe("1");
  await nodes.write("n4", "a", "2");
  // The old machine passes its clients' operations on.
  await until("n3 reaches the others", () => nodes.get("n3").service.servesAllKeys);
  await nodes.write("n3", "b", "3");
  expect(await nodes.read("n3", "a")).toBe("2");
  expect(nodes.get("n4").layout.membersOf(0)).toEqual(["n1", "n2", "n4"]);
  // It votes for each key when it has asked all others for it.
  await nodes.restored("n4");
  // All of them at once: n4 is needed for a majority, and no other node reports the group to it.
  await nodes.stop("n1", "n2", "n3", "n4");
  await nodes.start("n4", "n1");
  await nodes.serving("n4", "n1");
  expect([await nodes.read("n4", "a"), await nodes.read("n1", "b")]).toEqual(["2", "3"]);
});

it("lets the old node pass on the calls that it gets in the moment of the replacement", async () => {
  const nodes = await newNodes();
  await nodes.start("n1", "n2", "n3", "n4");
  await nodes.serving("n1", "n2", "n3");
  await nodes.write("n1", "a", "1");
  await until("n1 knows the spare", () => nodes.get("n1").spares().length === 1);
  const [spare] = nodes.get("n1").spares();
  if (spare === undefined) throw new Error("no spare");
  const { layout } = nodes.get("n3");
  const replaced = Promise.withResolvers<null>();
  layout.listen(() => {
    if (!layout.hasReplica("n3")) replaced.resolve(null);
  });
  await mapAfter((done) => nodes.get("n1").map.replace("n3", spare, done));
  // The node has not stored the new map yet.
  await replaced.promise;
  const [value] = await Promise.all([nodes.read("n3", "a"), nodes.write("n3", "b", "2")]);
  expect([value, await nodes.read("n1", "b")]).toEqual(["1", "2"]);
});

it("takes the place of a node that is down, and that learns of it when it returns", async () => {
  const nodes = await newNodes();
  await nodes.start("n1", "n2", "n3", "n4");
  await nodes.serving("n1", "n2", "n3");
  await nodes.write("n1", "a", "1");
  await nodes.stop("n3");
  await until("n1 knows the spare", () => nodes.get("n1").spares().length === 1);
  const [spare] = nodes.get("n1").spares();
  if (spare === undefined) throw new Error("no spare");
  await mapAfter((done) => nodes.get("n1").map.replace("n3", spare, done));
  await nodes.serving("n4");
  await nodes.start("n3");
  await until("n3 is in no group", () => nodes.get("n3").service.stats().state === "spare");
  await until("n3 reaches the others", () => nodes.get("n3").service.servesAllKeys);
  expect(await nodes.read("n3", "a")).toBe("1");
  // Its disk holds old data, so it is no new machine for another replacement.
  expect(nodes.get("n1").spares()).toEqual([]);
});

it("takes the place of the first node, and the others find theirs again on an empty disk", async () => {
  const nodes = await newNodes();
  await nodes.start("n1", "n2", "n3", "n4");
  await nodes.serving("n1", "n2", "n3");
  await nodes.write("n1", "a", "1");
  await until("n2 knows the spare", () => nodes.get("n2").spares().length === 1);
  const [spare] = nodes.get("n2").spares();
  if (spare === undefined) throw new Error("no spare");
  await mapAfter((done) => nodes.get("n2").map.replace("n1", spare, done));
  await nodes.serving("n4");
  await nodes.restored("n4");
  await nodes.stop("n1", "n2");
  await nodes.startAnew("n2");
  await nodes.serving("n2");
  await nodes.restored("n2");
  expect(await nodes.read("n2", "a")).toBe("1");
  expect(nodes.get("n2").layout.membersOf(0)).toEqual(["n4", "n2", "n3"]);
});

it("takes the place of another one in several groups", { tags: "slow" }, async () => {
  const ids = ["n1", "n2", "n3", "n4", "n5", "n6"];
  const nodes = await newNodes(6);
  await nodes.start(...ids, "n7");
  await nodes.serving(...ids);
  const keys = Array.from({ length: 60 }, (_, i) => `k${i}`);
  for (const key of keys) await nodes.write("n1", key, "1");
  const holder = nodes.get("n1").layout.membersOf(0)[0] ?? "";
  await until("the spare is known", () => nodes.get(holder).spares().length === 1);
  const [spare] = nodes.get(holder).spares();
  if (spare === undefined) throw new Error("no spare");
  await mapAfter((done) => nodes.get(holder).map.replace("n6", spare, done));
  await until("n7 has four groups", () => nodes.get("n7").service.groupStats().length === 4);
  await nodes.serving("n7");
  await nodes.restored("n7");
  await nodes.stop("n6");
  for (const key of keys) expect(await nodes.read("n7", key)).toBe("1");
  for (const key of keys) await nodes.write("n7", key, "2");
  await nodes.stop("n7");
  await nodes.start("n7");
  await nodes.serving("n7");
  for (const key of keys) expect(await nodes.read("n7", key)).toBe("2");
});
