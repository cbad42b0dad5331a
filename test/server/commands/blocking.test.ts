// Goal: a blocked client is woken by a push, in the order of arrival, and takes nothing after it has ended (C21 to C23).
// Method: a server with the real executor, over a service in memory that answers in random order.
import { describe, expect, it } from "vitest";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import { startTestServer, type TestServer } from "../harness.ts";
import { bulk, error, errorLike, OK } from "../sessions.ts";

const NOTHING = { nullArray: true };

function blocked({ service }: TestServer, count: number): Promise<unknown> {
  return until(`${count} clients are blocked`, () => service.executor.waiting === count);
}

async function block(server: TestServer, ...commands: string[][]): Promise<RespClient> {
  const client = server.connect();
  const before = server.service.executor.waiting;
  client.send(...commands);
  await blocked(server, before + 1);
  return client;
}

describe("blocked clients", () => {
  it("get one element each, the oldest first", async () => {
    const server = await startTestServer();
    const clients: RespClient[] = [];
    for (let at = 0; at < 20; at++) clients.push(await block(server, ["BLPOP", "other", "q", "0"]));
    const elements = Array.from({ length: 15 }, (_, at) => `e${at}`);
    expect(await server.client.ask("RPUSH", "q", ...elements)).toBe(15);
    for (const [at, element] of elements.entries())
      expect(await clients[at]?.receive()).toEqual([bulk("q"), bulk(element)]);
    expect(JSON.stringify(await server.client.ask("INFO", "clients"))).toContain("blocked_clients:5");
  });

  it("are served before the next command of the pusher", async () => {
    const server = await startTestServer();
    await block(server, ["BLMOVE", "q", "taken", "LEFT", "LEFT", "0"]);
    await server.client.ask("RPUSH", "q", "a");
    expect(await server.client.ask("EXISTS", "q")).toBe(0);
    expect(await server.client.ask("LRANGE", "taken", "0", "-1")).toEqual([bulk("a")]);
  });

  it("run their later commands only after the timeout", async () => {
    const { client } = await startTestServer();
    client.send(["BLPOP", "q", "0.01"], ["RPUSH", "q", "a"], ["BLPOP", "q", "0"]);
    expect(await client.receiveMany(3)).toEqual([NOTHING, 1, [bulk("q"), bulk("a")]]);
  });

  it("take nothing after they have gone", async () => {
    const server = await startTestServer();
    (await block(server, ["BLPOP", "q", "0"], ["SET", "later", "1"])).close();
    await blocked(server, 0);
    await server.client.ask("RPUSH", "q", "a");
    expect([await server.client.ask("LLEN", "q"), await server.client.ask("EXISTS", "later")]).toEqual([1, 0]);
  });

  it.each([
    ["TIMEOUT", NOTHING],
    ["ERROR", errorLike(/^UNBLOCKED /)],
  ])("end with CLIENT UNBLOCK %s", async (how, reply) => {
    const server = await startTestServer();
    const client = await block(server, ["CLIENT", "ID"], ["BZPOPMIN", "z", "0"]);
    const id = JSON.stringify(await client.receive());
    expect(await server.client.ask("CLIENT", "UNBLOCK", id, how)).toBe(1);
    expect(await client.receive()).toEqual(reply);
    expect(await server.client.ask("CLIENT", "UNBLOCK", id)).toBe(0);
  });

  it("are woken although the report of the change is lost", async () => {
    const server = await startTestServer();
    const client = await block(server, ["BLPOP", "q", "0"]);
    server.service.executor.onChange = () => undefined;
    await server.client.ask("RPUSH", "q", "a");
    expect(await client.receive()).toEqual([bulk("q"), bulk("a")]);
  });

  it("get an error when their key has no majority", async () => {
    const server = await startTestServer();
    const client = await block(server, ["BLPOP", "q", "0"]);
    server.service.forceRead = () => ({ status: "refused", code: "NOQUORUM", message: "alone" });
    expect(await client.receive()).toEqual(error("NOQUORUM alone"));
  });

  it("do not delay the end of the server, and get no null that they did not ask for", async () => {
    const server = await startTestServer();
    const client = await block(server, ["SET", "a", "1"], ["BLPOP", "q", "0"]);
    expect(await client.receive()).toEqual(OK);
    const closed = server.server.close();
    expect(await client.receive()).toBeUndefined();
    client.close();
    await closed;
  });
});
