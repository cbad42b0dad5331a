// Goal: the calls of the library that free space work on a full store (D12).
import { expect, it } from "vitest";
import { openCluster, STORAGE } from "./real-nodes.ts";

it("removes, consumes and checkpoints on a full store, also if that writes far more than it frees", {
  tags: "slow",
}, async () => {
  const { first: node } = await openCluster(1, { storage: { ...STORAGE, size: "16MiB" } });
  const [hash, list, stream] = [node.hash("hash"), node.list("list"), node.stream("stream")];
  const names = Array.from({ length: 3000 }, (_, at) => `name ${at}`);
  await hash.setMany(names.map((name) => [name, "value"] as const));
  await list.push(names);
  const id = await stream.add({ text: "t".repeat(9000) });
  await stream.createGroup("group");
  for (let entry = 0; entry < 3; entry++) await node.logs.append("log", "e".repeat(9000));
  let keys = 0;
  const fill = async (): Promise<void> => {
    for (;;) await node.set(`ballast ${keys++}`, "v".repeat(20_000));
  };
  const untilFull = () => expect(fill()).rejects.toMatchObject({ code: "DISKFULL" });

  await untilFull();
  expect(await stream.readGroup("group", "worker")).toHaveLength(1);
  expect([await stream.acknowledge("group", id), await stream.trim(0)]).toEqual([1, 1]);
  await untilFull();
  expect(await node.logs.checkpoint("log", 3, "state")).toBe(true);
  await node.transaction(async (tx) => [await tx.list("list").pop(), await tx.delete("ballast 0")]);
  // Together they write several times the reserve.
  for (const name of names.slice(0, 500)) {
    await untilFull();
    expect(await hash.delete(name)).toBe(1);
  }
  expect([await hash.size(), await list.size()]).toEqual([2500, 2999]);
  await node.deletePrefix("ballast 1");
  const { fence } = await node.lock("lock", { ttlMs: 600_000 });
  await untilFull();
  expect(await node.deletePrefix("ballast", { fence })).toBeGreaterThan(100);
  expect(await node.keys({ prefix: "ballast" }).toArray()).toEqual([]);
});
