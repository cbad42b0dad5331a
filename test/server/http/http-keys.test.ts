// Goal: keys over HTTP are the same as on the Redis port, with equal values, versions, conditions, expiry times and
// errors, and only authorized clients get access. Method: a real node with a memory store, queried with fetch, plain
// sockets and RESP.
import { request as httpRequest } from "node:http";
import { connect } from "node:net";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { startTestServer, userEntry } from "../harness.ts";
import { ask, basicAuth, exchange, startHttpNode } from "./http-harness.ts";
import { Node } from "../../../src/node/node.ts";
import { KeyOperations } from "../../../src/server/http/key-operations.ts";

describe("a key over HTTP", () => {
  it("has the same value as on the Redis port, with its version as entity tag", async () => {
    const { base, client } = await startHttpNode();
    expect(await ask(`${base}a`)).toMatchObject({ status: 404 });
    const put = await ask(`${base}a`, "PUT", {}, "one");
    expect(put).toEqual({ status: 200, etag: '"1"', text: '{"version":1}' });
    expect(await client.ask("VGET", "a")).toEqual([1, { bulk: "one" }]);
    await client.ask("SET", "a", "two");
    expect(await ask(`${base}a`)).toEqual({ status: 200, etag: '"2"', text: "two" });
    expect(await ask(`${base}a`, "HEAD")).toEqual({ status: 200, etag: '"2"', text: "" });
    expect(await ask(`${base}a`, "GET", { "if-none-match": '"1", "2"' })).toMatchObject({ status: 304, text: "" });
    expect(await ask(`${base}a`, "GET", { "if-none-match": '"1"' })).toMatchObject({ status: 200, text: "two" });
    expect(await ask(`${base}a`, "DELETE")).toMatchObject({ status: 204 });
    expect(await ask(`${base}a`, "DELETE")).toMatchObject({ status: 404 });
    expect(await client.ask("GET", "a")).toBeNull();
  });

  it("is written under conditions on its version and existence", async () => {
    const { base } = await startHttpNode();
    expect(await ask(`${base}a`, "PUT", { "if-match": "*" }, "x")).toMatchObject({ status: 412 });
    expect(await ask(`${base}a`, "PUT", { "if-match": '"3"' }, "x")).toMatchObject({ status: 412 });
    expect(await ask(`${base}a`, "PUT", { "if-none-match": "*" }, "x")).toMatchObject({ status: 200, etag: '"1"' });
    const taken = await ask(`${base}a`, "PUT", { "if-none-match": "*" }, "y");
    expect(taken).toMatchObject({ status: 412 });
    expect(JSON.parse(taken.text)).toMatchObject({ error: "VERSION", outcome: "not-applied" });
    expect(await ask(`${base}a`, "PUT", { "if-match": '"1"' }, "y")).toMatchObject({ status: 200, etag: '"2"' });
    expect(await ask(`${base}a`, "PUT", { "if-match": "*" }, "z")).toMatchObject({ status: 200, etag: '"3"' });
    expect(await ask(`${base}a`, "DELETE", { "if-match": '"2"' })).toMatchObject({ status: 412 });
    expect(await ask(`${base}a`, "DELETE", { "if-match": '"3"' })).toMatchObject({ status: 204 });
    expect(await ask(`${base}a`, "DELETE", { "if-match": '"3"' })).toMatchObject({ status: 412 });
    expect(await ask(`${base}a`, "PUT", { "if-match": "W/x" }, "x")).toMatchObject({ status: 400 });
    expect(await ask(`${base}a`)).toMatchObject({ status: 404 });
  });

  it("can have any bytes as its name, and its value as bytes or as JSON", async () => {
    const { base, client } = await startHttpNode();
    await client.ask("SET", "a/b?c%\u00ff\0", "v");
    expect(await ask(`${base}a/b%3Fc%25%ff%00`)).toMatchObject({ status: 200, text: "v" });
    expect(
      await ask(`${base}t`, "PUT", { "content-type": "application/json" }, '{"value":"Größe \\u0041"}'),
    ).toMatchObject({ status: 200 });
    const json = { accept: "application/json" };
    const shown = await ask(`${base}t`, "GET", json);
    expect(JSON.parse(shown.text)).toEqual({ value: "Größe A", encoding: "utf-8", version: 1, expiresAtMs: null });
    await client.ask("SET", "b", "\xff\x00");
    const binary = await ask(`${base}b`, "GET", json);
    expect(JSON.parse(binary.text)).toMatchObject({ value: "/wA=", encoding: "base64" });
    const sent = JSON.stringify({ value: "/wA=", encoding: "base64" });
    await ask(`${base}c`, "PUT", { "content-type": "application/json" }, sent);
    expect(await client.ask("STRLEN", "c")).toBe(2);
    for (const body of [
      "{",
      "7",
      "{}",
      '{"value":7}',
      '{"value":"x","ttl":1}',
      '{"value":"=","encoding":"base64"}',
      '{"value":"","encoding":"x"}',
    ]) {
      expect(await ask(`${base}t`, "PUT", { "content-type": "application/json" }, body), body).toMatchObject({
        status: 400,
      });
    }
  });

  it("expires at the requested time", async () => {
    const { base, client } = await startHttpNode();
    await ask(`${base}a?ttlMs=60000`, "PUT", {}, "x");
    const left = Number(await client.ask("PTTL", "a"));
    expect(left).toBeGreaterThan(50_000);
    expect(left).toBeLessThanOrEqual(60_000);
    const atMs = Date.now() + 100_000;
    await ask(`${base}a?expiresAtMs=${atMs}`, "PUT", {}, "x");
    expect(await client.ask("PEXPIRETIME", "a")).toBe(atMs);
    const shown = await ask(`${base}a`, "GET", { accept: "application/json" });
    expect(JSON.parse(shown.text)).toMatchObject({ expiresAtMs: atMs });
    for (const query of ["ttlMs=0", "ttlMs=-1", "ttlMs=x", "ttl=5", "expiresAtMs=60000", "ttlMs=1&expiresAtMs=2"]) {
      expect(await ask(`${base}a?${query}`, "PUT", {}, "y"), query).toMatchObject({ status: 400 });
    }
    expect(await ask(`${base}a`)).toMatchObject({ text: "x" });
  });

  it("is rejected if it is too large, has an invalid name, or is requested with another method", async () => {
    const { base, port, client } = await startHttpNode({}, { maxValueBytes: 1000 });
    expect(await ask(`${base}a`, "PUT", {}, "x".repeat(1000))).toMatchObject({ status: 200 });
    expect(await ask(`${base}a`, "PUT", {}, "x".repeat(1001))).toMatchObject({ status: 413 });
    const json = JSON.stringify({ value: "x".repeat(1001) });
    expect(await ask(`${base}a`, "PUT", { "content-type": "application/json" }, json)).toMatchObject({ status: 413 });
    expect(await client.ask("STRLEN", "a")).toBe(1000);
    for (const name of ["", "%", "%zz", "a b"]) {
      const answer = await exchange(
        port,
        `GET /v1/keys/${name} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n`,
      );
      expect(answer, name).toMatch(/^HTTP\/1.1 400/);
    }
    for (const method of ["POST", "PATCH", "OPTIONS"])
      expect(await ask(`${base}a`, method)).toMatchObject({ status: 405 });
    expect(await client.ask("STRLEN", "a")).toBe(1000);
  });

  it("is protected from web pages: a Host with a foreign name is refused", async () => {
    const { port, client } = await startHttpNode();
    await client.ask("SET", "a", "secret");
    const of = (host: string): Promise<string> =>
      exchange(port, `GET /v1/keys/a HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`);
    for (const host of ["evil.example", "127.0.0.1.evil.example:80", ""]) {
      const answer = await of(host);
      expect(answer, host).toMatch(/^HTTP\/1.1 40[03]/);
      expect(answer).not.toContain("secret");
    }
    for (const host of ["localhost", "127.0.0.1:7201", "[::1]:7201"]) expect(await of(host), host).toContain("secret");
  });

  it("needs authentication if users are configured, and the required role", async () => {
    const users = [await userEntry("reader", "read"), await userEntry("writer", "write")];
    const { base } = await startHttpNode({ users });
    expect(await ask(`${base}a`, "PUT", basicAuth("writer"), "x")).toMatchObject({ status: 200 });
    expect(await ask(`${base}a`, "GET", basicAuth("reader"))).toMatchObject({ status: 200, text: "x" });
    expect(await ask(`${base}a`, "PUT", basicAuth("reader"), "y")).toMatchObject({ status: 403 });
    expect(await ask(`${base}a`, "DELETE", basicAuth("reader"))).toMatchObject({ status: 403 });
    for (const headers of [
      {},
      basicAuth("reader", "wrong"),
      basicAuth("nobody"),
      { authorization: "Bearer x" },
      { authorization: "Basic !" },
    ]) {
      expect(await ask(`${base}a`, "GET", headers)).toMatchObject({ status: 401 });
    }
    expect(await ask(`${base}a`, "GET", basicAuth("reader"))).toMatchObject({ status: 200, text: "x" });
  });

  it.each([
    ["NOQUORUM", 503],
    ["BUSY", 503],
    ["LOADING", 503],
    ["DISKFULL", 507],
    ["CORRUPT", 500],
    ["ELSEWHERE", 421],
  ] as const)("answers %s as %d, and says that a write was not applied", async (code, status) => {
    const { server, service } = await startTestServer();
    const base = `http://127.0.0.1:${server.http?.port}/v1/keys/`;
    service.forceWrite = () => ({ status: "not-applied", code, message: "told by the test" });
    const put = await ask(`${base}a`, "PUT", {}, "x");
    expect(put.status).toBe(status);
    expect(JSON.parse(put.text)).toEqual({ error: code, message: "told by the test", outcome: "not-applied" });
    service.forceRead = () => ({ status: "refused", code, message: "told by the test" });
    const got = await ask(`${base}a`);
    expect(got.status).toBe(status);
    expect(JSON.parse(got.text)).toEqual({ error: code, message: "told by the test" });
  });

  it("reports a write of unknown outcome as unknown, never as failed", async () => {
    const { server, service } = await startTestServer();
    service.forceWrite = () => ({ status: "unknown", message: "who knows" });
    for (const method of ["PUT", "DELETE"]) {
      const body = method === "PUT" ? "x" : undefined;
      const answer = await ask(`http://127.0.0.1:${server.http?.port}/v1/keys/a`, method, {}, body);
      expect(answer.status).toBe(504);
      expect(JSON.parse(answer.text)).toEqual({ error: "UNKNOWN", message: "who knows", outcome: "unknown" });
    }
  });

  it("waits at the limit of operations, and is rejected if the wait takes too long", async () => {
    const { server, service } = await startTestServer({ timeouts: { requestMs: 200 } }, { maxInFlight: 2 });
    const url = `http://127.0.0.1:${server.http?.port}/v1/keys/a`;
    service.held = true;
    const first = [ask(url), ask(url)];
    await expect.poll(() => service.pending).toBe(2);
    const refused = await ask(url, "PUT", {}, "x");
    expect(refused.status).toBe(503);
    expect(JSON.parse(refused.text)).toMatchObject({ error: "BUSY", outcome: "not-applied" });
    const { text: metrics } = await ask(new URL("/metrics", url).href);
    expect(metrics).toContain("plogdb_server_busy_total 1\n");
    expect(metrics).toMatch(/^plogdb_flow_state\{state="\w+",reason="\w+"\} 1$/m);
    service.release();
    expect((await Promise.all(first)).map(({ status }) => status)).toEqual([404, 404]);
    const many = await Promise.all(Array.from({ length: 20 }, () => ask(url, "PUT", {}, "x")));
    expect(many.map(({ status }) => status)).toEqual(many.map(() => 200));
    expect(service.maxPending).toBe(2);
  });

  it("is answered if the server closes during the request", async () => {
    const { server, service } = await startTestServer();
    const url = `http://127.0.0.1:${server.http?.port}/v1/keys/a`;
    service.held = true;
    const answer = ask(url, "PUT", {}, "x");
    await expect.poll(() => service.pending).toBe(1);
    const closed = server.close();
    service.release();
    expect(await answer).toMatchObject({ status: 200 });
    await closed;
  });

  it("frees the memory of a body that never ends, and of a client that disconnects", async () => {
    const { base, port } = await startHttpNode({}, { maxValueBytes: 1000, maxPartialBytes: 5000 });
    const endless = httpRequest({
      port,
      path: "/v1/keys/a",
      method: "PUT",
      headers: { "transfer-encoding": "chunked" },
    });
    const status = new Promise<number | undefined>((resolve) => {
      endless.on("response", (response) => {
        response.resume();
        resolve(response.statusCode);
      });
      endless.on("error", () => resolve(undefined));
    });
    for (let i = 0; i < 50; i++) endless.write("x".repeat(100));
    expect(await status).toBe(413);
    endless.destroy();
    const gone = connect(port, "127.0.0.1");
    gone.write("PUT /v1/keys/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 900\r\n\r\nhalf");
    await new Promise((resolve) => setTimeout(resolve, 20));
    gone.destroy();
    expect(await ask(`${base}a`)).toMatchObject({ status: 404 });
  });
});

it.each([
  ["DELETE", "a?database=1", "?database is unknown"],
  ["DELETE", "a?version=9", "If-Match"],
  ["GET", "a?b", "%3F"],
  ["PUT", "a?ttlMs=5&ttlMs=6", "given twice"],
  ["PUT", "a?expiresAtMs=1", "can mean"],
  ["GET", "../scan?prefix=a", "only ?match=, ?database=, ?cursor="],
  ["GET", "../plog/a?read=false", "takes no value"],
  ["POST", "../transaction?database=1", "takes no query"],
  ["GET", "../../readyz?setled", "?settled"],
])("refuses the query of %s %s", async (method, path, hint) => {
  const { base } = await startHttpNode();
  await ask(`${base}a`, "PUT", {}, "one");
  const answer = await ask(new URL(path, base).href, method, {}, method.startsWith("P") ? "two" : undefined);
  expect(answer).toMatchObject({ status: 400, text: expect.stringContaining(hint) });
  expect(await ask(`${base}a`)).toMatchObject({ etag: '"1"' });
});

it("gives a short life to a key of another group by a call, which counts it from its commit (C30)", async () => {
  const { base } = await startHttpNode();
  const submit = vi.spyOn(KeyOperations.prototype, "call");
  vi.spyOn(Node.prototype, "holds").mockReturnValue(false);
  onTestFinished(() => void vi.restoreAllMocks());
  expect(await ask(`${base}a?ttlMs=600000`, "PUT", {}, "one")).toMatchObject({ status: 200, etag: '"1"' });
  expect(submit).not.toHaveBeenCalled();
  expect(await ask(`${base}a?ttlMs=900`, "PUT", { "if-match": '"1"' }, "two")).toMatchObject({ etag: '"2"' });
  expect(await ask(`${base}a?ttlMs=900`, "PUT", { "if-match": '"1"' }, "three")).toMatchObject({ status: 412 });
  expect(submit).toHaveBeenCalledTimes(2);
});
