// Goal: POST /v1/transaction applies one of its two lists as a whole or refuses, and the routes show structures properly.
import { expect, it, vi } from "vitest";
import { Node } from "../../../src/node/node.ts";
import { ask, startHttpNode } from "./http-harness.ts";

async function start() {
  const node = await startHttpNode();
  const url = (path: string): string => `http://127.0.0.1:${node.port}/v1/${path}`;
  const send = async (...request: Parameters<typeof ask>) => {
    const { status, text } = await ask(...request);
    return { status, ...JSON.parse(text) };
  };
  const post = (body: unknown, type = "application/json") =>
    send(url("transaction"), "POST", { "content-type": type }, typeof body === "string" ? body : JSON.stringify(body));
  return { client: node.client, url, post, get: (path: string) => send(url(path)) };
}

const PUT = { op: "put", key: "a", value: "1" };

it("takes the list that the conditions choose, for only one of several clients", async () => {
  const { client, post } = await start();
  await client.must("MSET", "state", "new", "old", "v");
  const request = {
    conditions: [
      { key: "state", version: 1, value: "new" },
      { key: "a", exists: false },
    ],
    success: [
      { ...PUT, ttlMs: 600_000 },
      { op: "delete", key: "old" },
    ],
    failure: [
      { op: "get", key: "a" },
      { op: "get", key: "old" },
    ],
  };
  const answers = await Promise.all([request, request, request].map((one) => post(one)));
  const lost = {
    succeeded: false,
    results: [{ value: "1", version: 1, expiresAtMs: expect.any(Number) }, { value: null }],
  };
  const won = { succeeded: true, results: [{ version: 1 }, { deleted: true, version: 0 }] };
  expect(answers.sort((a, b) => b.succeeded - a.succeeded)).toMatchObject([won, lost, lost]);
  for (const wrong of [{ version: 2 }, { value: "old" }]) {
    expect(await post({ conditions: [{ key: "state", ...wrong }] })).toEqual({
      status: 200,
      succeeded: false,
      results: [],
    });
  }
  await post({ encoding: "base64", success: [{ op: "put", key: "/w==", value: "AP8=" }] });
  expect(await client.must("GET", "\xff")).toBe("\x00\xff");
});

it("refuses a wrong request as a whole", async () => {
  const { client, post, get } = await start();
  await client.must("SADD", "set", "a");
  const refusals = [
    [400, "{"],
    [400, { condition: [], success: [PUT] }],
    [400, { conditions: [{ key: "a" }], success: [PUT] }],
    [400, { success: [PUT, { ...PUT, value: "\ud800" }] }],
    [400, { success: new Array(1001).fill(PUT) }],
    [409, { success: [PUT, { op: "get", key: "set" }] }],
    [413, { success: [PUT, { ...PUT, key: "k".repeat(20_000) }] }],
    [413, { success: [PUT, { ...PUT, value: "v".repeat(3 << 20) }] }],
    [413, " ".repeat(5 << 20)],
  ] as const;
  for (const [status, body] of refusals) expect(await post(body)).toMatchObject({ status, outcome: "not-applied" });
  for (const type of ["text/plain", "application/json;,text/plain"]) {
    expect(await post({ success: [PUT] }, type), "what any web page can send").toMatchObject({ status: 415 });
  }
  expect([(await get("transaction")).status, await client.must("EXISTS", "a")]).toEqual([405, 0]);
});

it("shows a structure in pages, and never as the value of its key", async () => {
  const { client, get } = await start();
  await client.must("RPUSH", "list", ...Array.from({ length: 26 }, (_, i) => String(i).padEnd(2000)));
  expect(await get("keys/list")).toMatchObject({ status: 409, error: "WRONGTYPE" });
  const cells = [{ value: "25" }, { value: "25".padEnd(1024), bytes: 2000 }];
  expect(await get("contents/list?from=25")).toMatchObject({ type: "list", size: 26, rows: [{ cells }] });
  expect([(await get("contents/list?database=1")).status, (await get("contents/list?from=-1")).status]).toEqual([
    404, 400,
  ]);
});

it("refuses writes that may have waited in their sockets for too long, but still reads", async () => {
  const { client, post, get, url } = await start();
  await client.must("SET", "a", "before");
  const stall = vi.spyOn(Node.prototype, "refusalOfInput").mockReturnValue({ code: "BUSY", message: "too old" });
  expect(await post({ success: [PUT] })).toMatchObject({ status: 503 });
  expect(await ask(url("keys/a"), "PUT", {}, "after")).toMatchObject({ status: 503 });
  expect(await ask(url("keys/a"), "DELETE")).toMatchObject({ status: 503 });
  expect(await get("keys/b")).toMatchObject({ status: 404 });
  expect(await post({ success: [{ op: "get", key: "a" }] })).toMatchObject({ results: [{ value: "before" }] });
  expect(await client.must("EVAL_RO", "return redis.call('get', KEYS[1])", "1", "a")).toBe("before");
  stall.mockRestore();
  expect(await client.must("SET", "a", "after")).toBe("OK");
});
