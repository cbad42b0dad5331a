// Goal: a message arrives or its subscriber is closed, and a cache is invalidated before its client can use an old value.
import { expect, it } from "vitest";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { startTestServer } from "../harness.ts";
import { connected, run, untilBlocked } from "./helpers.ts";

const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at));

async function nextMessages(subscriber: RespClient, count: number): Promise<string[]> {
  const all: string[] = [];
  while (all.length < count) all.push(String(((await subscriber.next()) as unknown[]).at(-1)).trim());
  return all;
}

it("delivers bursts of a pipeline, a transaction and a script at every node", async () => {
  const cluster = await TestCluster.start(3);
  const subscribers = [await connected(cluster, 0, "SUBSCRIBE c"), await connected(cluster, 1, "PSUBSCRIBE *")];
  const publisher = cluster.connect(0);
  const small = numbers(2000).map((text) => ["PUBLISH", "c", text]);
  const large = numbers(100).map((text) => ["PUBLISH", "c", text.padEnd(100_000)]);
  const script = ["EVAL", "for i = 0, 1999 do redis.call('PUBLISH', 'c', i) end", "0"];
  for (const [count, commands] of [
    [2000, small],
    [2000, [script]],
    [100, [["MULTI"], ...large, ["EXEC"]]],
  ] as const) {
    publisher.send(...commands);
    for (const subscriber of subscribers) expect(await nextMessages(subscriber, count)).toEqual(numbers(count));
  }
});

it.each(["SUBSCRIBE c", "MONITOR"])("closes a client that does not read after %s", async (command) => {
  const { client, connect } = await startTestServer({}, { maxOutputBytes: 1 << 20, softOutputBytes: 1 << 19 });
  const slow = connect();
  await run(slow, command);
  slow.socket.pause();
  const burst = numbers(500).flatMap(() => [
    ["PUBLISH", "c", "x".repeat(2000)],
    ["ECHO", ...numbers(15).fill("\0".repeat(64))],
  ]);
  await until("it is closed", async () => {
    client.send(...burst);
    await client.receiveMany(burst.length);
    return String(await run(client, "INFO clients")).includes("connected_clients:1\r");
  });
});

it("sends a message past a blocked command, and behind the reply of its own PUBLISH", async () => {
  const { client, connect } = await startTestServer();
  await run(client, "HELLO 3", "SUBSCRIBE c");
  expect([await run(client, "PUBLISH c own"), ...(await nextMessages(client, 1))]).toEqual([1, "own"]);
  client.send(["BLPOP", "list", "0"]);
  const other = connect();
  await untilBlocked(other, 1);
  await run(other, "PUBLISH c past");
  expect(await nextMessages(client, 1)).toEqual(["past"]);
});

it("gives a subscriber no message from before its subscription, when its node returns", async () => {
  const cluster = await TestCluster.start(3);
  await cluster.stop(2);
  const publisher = await connected(cluster, 0, "PUBLISH c early");
  await cluster.open(2);
  const subscriber = await connected(cluster, 2, "SUBSCRIBE c");
  await run(publisher, "PUBLISH c late");
  expect(await nextMessages(subscriber, 1)).toEqual(["late"]);
});

it("invalidates with the reply to a client's own write, and before a later message of any node", async () => {
  const cluster = await TestCluster.start(3);
  const client = await connected(cluster, 0, "HELLO 3", "CLIENT TRACKING ON", "SUBSCRIBE c");
  const [writer, publisher] = [cluster.connect(1), cluster.connect(2)];
  /** What arrives up to the value. */
  const upTo = async (last: string): Promise<string> => {
    let text = "";
    while (!text.includes(last)) text += JSON.stringify(await client.next());
    return text;
  };
  for (const round of numbers(20)) {
    const [own, other] = [`own:${round}`, `other:${round}`];
    client.send(["GET", own], ["SET", own, "1"], ["PUBLISH", "d", ""], ["ECHO", "behind"]);
    expect(await upTo("behind")).toContain(own);
    client.send(["GET", other], ["ECHO", "cached"]);
    const before = await upTo("cached");
    await run(writer, Number(round) % 2 === 0 ? `SET ${other} 1` : `MSET ${other} 1 x 1`);
    await run(publisher, "PUBLISH c reload");
    expect(before + (await upTo("reload"))).toContain(other);
  }
});
