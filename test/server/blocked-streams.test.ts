// Goal: XREAD and XREADGROUP wait across nodes, and waiting consumers write nothing. Method: three nodes in this process.
import { expect, it } from "vitest";
import type { RespClient } from "../support/resp-client.mjs";
import { startNodes } from "./three-nodes.ts";

const words = (line: string) => line.split(" ");

async function startWithGroup() {
  const { connect } = await startNodes();
  const client = connect(0);
  const run = (line: string) => client.must(...words(line));
  await run("XGROUP CREATE s g 0 MKSTREAM");
  /** One client can wait at each node. */
  const block = async (node: number, line: string): Promise<RespClient> => {
    const [waiting, observer] = [connect(node), connect(node)];
    waiting.send(words(line));
    await expect.poll(() => observer.must("INFO", "clients")).toContain("blocked_clients:1");
    return waiting;
  };
  return { client, run, block };
}

it("XREAD keeps the meaning of $ while it waits", async () => {
  const { run, block } = await startWithGroup();
  await run("XADD s 1 f old");
  const reader = await block(1, "XREAD BLOCK 0 STREAMS other s $ $");
  for (const line of ["SET other text", "MULTI", "XADD s 2 f a", "XADD s 3 f b", "EXEC"]) await run(line);
  expect(await reader.next()).toEqual([["s", await run("XRANGE s 2 3")]]);
  expect(await run("XREAD BLOCK 1 STREAMS s $")).toBeNull();
});

it("a waiting consumer is told that its stream is gone", async () => {
  const { run, block } = await startWithGroup();
  await run("XGROUP CREATE t g 0 MKSTREAM");
  const deleted = await block(1, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >");
  const replaced = await block(2, "XREADGROUP GROUP g c BLOCK 0 STREAMS t >");
  for (const line of ["DEL s", "SET t text"]) await run(line);
  for (const consumer of [deleted, replaced]) expect(await consumer.next()).toMatchObject({ prefix: "UNBLOCKED" });
});

it("waiting consumers change nothing until one of them gets an entry", async () => {
  const { client, run, block } = await startWithGroup();
  const consumers = await Promise.all(
    [1, 2].map((node) => block(node, `XREADGROUP GROUP g c${node} BLOCK 0 STREAMS s >`)),
  );
  const before = await run("XINFO STREAM s FULL");
  for (let wakes = 0; wakes < 20; wakes++) await run(wakes % 2 === 0 ? "XGROUP CREATE s h 0" : "XGROUP DESTROY s h");
  expect(await run("XINFO STREAM s FULL")).toEqual(before);

  const replies = consumers.map((consumer) => consumer.next());
  await client.must("EVAL", "return redis.call('XADD', 's', '1', 'f', 'v')", "0");
  expect(await Promise.race(replies)).toEqual([["s", [["1-0", ["f", "v"]]]]]);
  await run("XGROUP DESTROY s g");
  expect(await Promise.all(replies)).toContainEqual(expect.objectContaining({ prefix: "NOGROUP" }));
});
