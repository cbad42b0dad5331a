// Goal: the key API follows RFC 9110 in everything that clients, proxies and caches rely on: preconditions, ranges,
// partial PUT, bodies and methods. Method: fetch and plain sockets with a real node and a memory store, and a simulated
// service for races.
import { connect } from "node:net";
import { describe, expect, it } from "vitest";
import type { Condition } from "../../../src/values/operation.ts";
import { parseRange } from "../../../src/server/http/byte-range.ts";
import { startTestServer } from "../harness.ts";
import { ask, exchange, requestText, startHttpNode } from "./http-harness.ts";

describe("preconditions (RFC 9110 section 13)", () => {
  it("apply to PUT: lists, any version, and the strong comparison for If-Match", async () => {
    const { base, client } = await startHttpNode();
    await client.ask("SET", "a", "one");
    await client.ask("SET", "a", "two");
    const put = async (headers: Record<string, string>) => (await ask(`${base}a`, "PUT", headers, "new")).status;
    for (const headers of [
      { "if-match": '"1", "3"' },
      { "if-match": 'W/"2"' },
      { "if-match": '"02"' },
      { "if-match": '"another-server"' },
      { "if-match": '"2"', "if-none-match": "*" },
      { "if-none-match": '"1", "2"' },
      { "if-none-match": 'W/"2"' },
    ]) {
      expect(await put(headers), JSON.stringify(headers)).toBe(412);
    }
    expect(await client.ask("VGET", "a")).toEqual([2, { bulk: "two" }]);
    expect(await put({ "if-match": '"1", , "a,b", "2"' })).toBe(200);
    expect(await put({ "if-none-match": '"1", "2"' })).toBe(200);
    expect(await put({ "if-match": '"4"', "if-none-match": '"3"' })).toBe(200);
    expect(await client.ask("VGET", "a")).toEqual([5, { bulk: "new" }]);
  });

  it("treat an absent key as version 0", async () => {
    const { base } = await startHttpNode();
    const put = async (headers: Record<string, string>) => (await ask(`${base}a`, "PUT", headers, "x")).status;
    expect(await put({ "if-match": '"1", "2"' })).toBe(412);
    expect(await put({ "if-none-match": '"0"' })).toBe(412);
    expect(await put({ "if-match": '"0"' })).toBe(200);
    expect(await put({ "if-match": '"0"' })).toBe(412);
    expect(await ask(`${base}a`, "DELETE")).toMatchObject({ status: 204 });
    expect(await put({ "if-none-match": '"1"' })).toBe(200);
  });

  it("apply to DELETE", async () => {
    const { base } = await startHttpNode();
    const remove = async (headers: Record<string, string>) => (await ask(`${base}a`, "DELETE", headers)).status;
    await ask(`${base}a`, "PUT", {}, "x");
    expect(await remove({ "if-match": 'W/"1"' })).toBe(412);
    expect(await remove({ "if-none-match": "*" })).toBe(412);
    expect(await remove({ "if-none-match": '"1"' })).toBe(412);
    expect(await remove({ "if-match": '"1", "5"' })).toBe(204);
    expect(await remove({ "if-none-match": '"5"' })).toBe(404);
    expect(await remove({ "if-match": "*" })).toBe(412);
  });

  it("apply to GET and HEAD, with the weak comparison for If-None-Match; an absent key stays 404", async () => {
    const { base } = await startHttpNode();
    await ask(`${base}a`, "PUT", {}, "x");
    for (const method of ["GET", "HEAD"]) {
      for (const tags of ['"1"', 'W/"1"', '"7", W/"1"', "*"]) {
        expect(await ask(`${base}a`, method, { "if-none-match": tags }), tags).toEqual({
          status: 304,
          etag: '"1"',
          text: "",
        });
      }
      expect(await ask(`${base}a`, method, { "if-match": '"2"', "if-none-match": '"1"' })).toMatchObject({
        status: 412,
      });
      expect(await ask(`${base}a`, method, { "if-match": '"1"' })).toMatchObject({ status: 200 });
      expect(await ask(`${base}b`, method, { "if-match": '"1"', "if-none-match": "*" })).toMatchObject({ status: 404 });
    }
  });

  it("ignore dates, because keys have none", async () => {
    const { base } = await startHttpNode();
    const [past, future] = ["Sat, 01 Jan 2000 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"];
    expect(await ask(`${base}a`, "PUT", { "if-unmodified-since": past }, "x")).toMatchObject({ status: 200 });
    expect(await ask(`${base}a`, "GET", { "if-modified-since": future })).toMatchObject({ status: 200, text: "x" });
  });

  it("reject a write if they are malformed, while a read returns the whole value", async () => {
    const { base } = await startHttpNode();
    await ask(`${base}a`, "PUT", {}, "x");
    for (const tags of ["1", "W/x", '"1', "", '"1" "2"', '*, "1"', ",".repeat(5000)]) {
      expect(await ask(`${base}a`, "PUT", { "if-match": tags }, "y"), tags).toMatchObject({ status: 400 });
      expect(await ask(`${base}a`, "PUT", { "if-none-match": tags }, "y"), tags).toMatchObject({ status: 400 });
      expect(await ask(`${base}a`, "GET", { "if-none-match": tags }), tags).toMatchObject({ status: 200, text: "x" });
    }
  });

  it("are checked again if another write comes between the check and the write", async () => {
    const { server, service } = await startTestServer();
    const url = `http://127.0.0.1:${server.http?.port}/v1/keys/a`;
    const conditions: Condition[] = [];
    const overtakenBy = (...versions: number[]): void => {
      conditions.length = 0;
      service.forceWrite = (_key, operation) => {
        if ("condition" in operation) conditions.push(operation.condition);
        const version = versions.shift();
        return version === undefined ? undefined : { status: "failed", reason: "version", version, result: null };
      };
    };
    overtakenBy(4, 0);
    expect(await ask(url, "PUT", { "if-none-match": '"5"' }, "x")).toMatchObject({ status: 200 });
    expect(conditions.map((condition) => condition.kind === "version" && condition.version)).toEqual([0, 4, 0]);
    overtakenBy(4, 5);
    expect(await ask(url, "PUT", { "if-none-match": '"5"' }, "x")).toMatchObject({ status: 412 });
    overtakenBy(...Array.from({ length: 100 }, (_, i) => 10 + i));
    const answer = await ask(url, "PUT", { "if-none-match": '"5"' }, "x");
    expect(answer.status).toBe(503);
    expect(JSON.parse(answer.text)).toMatchObject({ error: "BUSY", outcome: "not-applied" });
  });
});

describe("ranges (RFC 9110 section 14)", () => {
  it.each([
    ["bytes=0-3", { start: 0, end: 4 }],
    ["BYTES=3-", { start: 3, end: 10 }],
    ["bytes=-3", { start: 7, end: 10 }],
    ["bytes=-30", { start: 0, end: 10 }],
    ["bytes=9-99999999999999999999999", { start: 9, end: 10 }],
    ["bytes=10-", "unsatisfiable"],
    ["bytes=99999999999999999999999-", "unsatisfiable"],
    ["bytes=-0", "unsatisfiable"],
    ["bytes=4-3", null],
    ["bytes=-", null],
    ["bytes=0-1,3-4", null],
    ["bytes=0x1-2", null],
    ["lines=0-1", null],
    [undefined, null],
  ])("%s of ten bytes is %j", (field, expected) => {
    expect(parseRange(field, 10)).toEqual(expected);
  });

  it("are answered with the part, its place, and the tag of the whole value", async () => {
    const { base, port } = await startHttpNode();
    await ask(`${base}a`, "PUT", {}, "0123456789");
    const part = await exchange(port, requestText("GET", "/v1/keys/a", ["Range: bytes=2-4"]));
    expect(part).toMatch(/^HTTP\/1.1 206 /);
    expect(part).toMatch(/\r\ncontent-range: bytes 2-4\/10\r\n/);
    expect(part).toMatch(/\r\netag: "1"\r\n/);
    expect(part).toMatch(/\r\ncontent-length: 3\r\n[^]*\r\n\r\n234$/);
    const behind = await exchange(port, requestText("GET", "/v1/keys/a", ["Range: bytes=10-"]));
    expect(behind).toMatch(/^HTTP\/1.1 416 [^]*\r\ncontent-range: bytes \*\/10\r\n/);
  });

  it("apply to the version that If-Range names, to GET, and to the bytes of a value", async () => {
    const { base } = await startHttpNode();
    await ask(`${base}a`, "PUT", {}, "0123456789");
    const range = { range: "bytes=0-1" };
    expect(await ask(`${base}a`, "GET", { ...range, "if-range": '"1"' })).toMatchObject({ status: 206, text: "01" });
    for (const other of ['"2"', 'W/"1"', "Fri, 01 Jan 2100 00:00:00 GMT"]) {
      const whole = await ask(`${base}a`, "GET", { ...range, "if-range": other });
      expect(whole, other).toMatchObject({ status: 200, text: "0123456789" });
    }
    expect(await ask(`${base}a`, "HEAD", range)).toMatchObject({ status: 200 });
    expect(await ask(`${base}a`, "GET", { ...range, "if-none-match": '"1"' })).toMatchObject({ status: 304 });
    const json = await ask(`${base}a`, "GET", { ...range, accept: "application/json" });
    expect(JSON.parse(json.text)).toMatchObject({ value: "0123456789" });
    await ask(`${base}empty`, "PUT", {}, "");
    expect(await ask(`${base}empty`, "GET", range)).toMatchObject({ status: 200, text: "" });
  });

  it("cannot be written: a PUT with Content-Range is 400 and leaves the value unchanged (section 14.5)", async () => {
    const { base, port, client } = await startHttpNode();
    await ask(`${base}a`, "PUT", {}, "0123456789");
    // The form that `curl -T file -C 5` sends.
    const headers = ["Content-Range: bytes 5-9/10", "Content-Length: 5", "Expect: 100-continue"];
    const answer = await exchange(port, requestText("PUT", "/v1/keys/a", headers));
    expect(answer).toMatch(/^HTTP\/1.1 400 [^]*"outcome":"not-applied"/);
    expect(await client.ask("VGET", "a")).toEqual([1, { bulk: "0123456789" }]);
  });
});

describe("a key in a path", () => {
  it("may be as long as on the Redis port, whatever its bytes are", async () => {
    const { base, client } = await startHttpNode();
    const longest = "\xff".repeat(16 * 1024);
    const path = "%FF".repeat(16 * 1024);
    expect(await ask(`${base}${path}`, "PUT", {}, "x")).toMatchObject({ status: 200 });
    expect(await client.ask("GET", longest)).toEqual({ bulk: "x" });
    expect(await ask(`${base}${path}`, "DELETE")).toMatchObject({ status: 204 });
    expect(await ask(`${base}${path}a`)).toMatchObject({ status: 414 });
  });

  it("keeps its slashes and dots", async () => {
    const { port, client } = await startHttpNode();
    for (const name of ["a/", "/a", "a//b", "a.", ".", "../..", "a/../b", "a/./", "http://x/y"]) {
      const put = await exchange(port, requestText("PUT", `/v1/keys/${name}`, [], "x"));
      expect(put, name).toMatch(/^HTTP\/1.1 200 /);
      expect(await client.ask("DEL", name), name).toBe(1);
    }
    expect(await client.ask("DBSIZE")).toBe(0);
  });

  it("is also found in the absolute form, whose host replaces the Host field (RFC 9112 section 3.2.2)", async () => {
    const { base, port } = await startHttpNode();
    await ask(`${base}a`, "PUT", {}, "secret");
    expect(await exchange(port, requestText("GET", "http://localhost:1/v1/keys/a"))).toMatch(
      /^HTTP\/1.1 200 [^]*secret$/,
    );
    expect(await exchange(port, requestText("GET", "http://evil.example/v1/keys/a"))).toMatch(/^HTTP\/1.1 403 /);
  });
});

describe("a body", () => {
  it("is requested with 100 Continue only if the request can succeed (RFC 9110 section 10.1.1)", async () => {
    const { port, client } = await startHttpNode({}, { maxValueBytes: 1000 });
    const put = (target: string, length: number, ...more: string[]): Promise<string> => {
      const headers = ["Expect: 100-continue", `Content-Length: ${length}`, ...more];
      return exchange(port, requestText("PUT", target, headers) + (length === 1 ? "x" : ""));
    };
    expect(await put("/v1/keys/a", 1)).toMatch(/^HTTP\/1.1 100 Continue\r\n\r\nHTTP\/1.1 200 /);
    expect(await put("/v1/keys/a", 1001)).toMatch(/^HTTP\/1.1 413 /);
    expect(await put("/v1/keys/a", 9, 'If-Match: "7", "8"')).toMatch(/^HTTP\/1.1 412 /);
    expect(await put("/v1/keys/%", 9)).toMatch(/^HTTP\/1.1 400 /);
    expect(await put("/livez", 9)).toMatch(/^HTTP\/1.1 405 [^]*\r\nconnection: close\r\n/i);
    expect(await client.ask("VGET", "a")).toEqual([1, { bulk: "x" }]);
  });

  it("that ends before its Content-Length, or has a coding other than chunked, is not stored", async () => {
    const { port, client } = await startHttpNode();
    const chunks = "1\r\nx\r\n0\r\n\r\n";
    const chunked = (coding: string): Promise<string> =>
      exchange(port, requestText("PUT", "/v1/keys/a", [`Transfer-Encoding: ${coding}`]) + chunks);
    expect(await chunked("gzip, chunked")).toMatch(/^HTTP\/1.1 501 /);
    await new Promise<void>((resolve) => {
      const socket = connect(port, "127.0.0.1", () => {
        socket.end(`${requestText("PUT", "/v1/keys/a", ["Content-Length: 9"])}half`);
      });
      socket.on("close", () => resolve());
      socket.resume();
    });
    expect(await client.ask("EXISTS", "a")).toBe(0);
    expect(await chunked("Chunked")).toMatch(/^HTTP\/1.1 200 /);
    expect(await client.ask("GET", "a")).toEqual({ bulk: "x" });
  });

  it("that is too large is answered while the client is still sending", async () => {
    const { base } = await startHttpNode({}, { maxValueBytes: 1000 });
    expect(await ask(`${base}a`, "PUT", {}, "x".repeat(20_000_000))).toMatchObject({ status: 413 });
  });

  it("of a client that disconnects early does no harm", async () => {
    const { server, service } = await startTestServer();
    const port = server.http?.port ?? 0;
    service.held = true;
    // The condition makes the server read the key before the body.
    const request = requestText("PUT", "/v1/keys/a", ['If-None-Match: "5"'], "whole");
    const socket = connect(port, "127.0.0.1", () => socket.end(request));
    const closed = new Promise((resolve) => socket.resume().once("close", resolve));
    await expect.poll(() => service.pending).toBe(1);
    await closed;
    service.release();
    expect(await ask(`http://127.0.0.1:${port}/v1/keys/a`)).toMatchObject({ status: 404 });
  });

  it("that is longer than its Content-Length is truncated there and stored", async () => {
    const { port, client } = await startHttpNode();
    const reply = await exchange(port, `${requestText("PUT", "/v1/keys/a", ["Content-Length: 2"])}ab\u0001 more`);
    expect(reply).toMatch(/^HTTP\/1.1 200 /);
    expect(await client.ask("GET", "a")).toEqual({ bulk: "ab" });
    expect(await exchange(port, "\u0001 no request\r\n\r\n")).toMatch(/^HTTP\/1.1 400 /);
  });

  it("is JSON only if its whole media type says so", async () => {
    const { base, client } = await startHttpNode();
    await ask(`${base}a`, "PUT", { "content-type": "application/json-seq" }, '{"value":"x"}');
    expect(await client.ask("GET", "a")).toEqual({ bulk: '{"value":"x"}' });
    await ask(`${base}a`, "PUT", { "content-type": "Application/JSON; charset=utf-8" }, '{"value":"x"}');
    expect(await client.ask("GET", "a")).toEqual({ bulk: "x" });
    const half = await ask(`${base}a`, "PUT", { "content-type": "application/json" }, '{"value":"\\ud800"}');
    expect(half).toMatchObject({ status: 400 });
  });
});

describe("a method that a path does not have", () => {
  it("is answered with 405 and the allowed methods (RFC 9110 section 15.5.6)", async () => {
    const { port } = await startHttpNode();
    const allowed = async (method: string, path: string) =>
      /^HTTP\/1.1 405 [^]*\r\nallow: ([^\r]*)\r\n/i.exec(await exchange(port, requestText(method, path)))?.[1];
    expect(await allowed("POST", "/v1/keys/a")).toBe("GET, HEAD, PUT, DELETE");
    expect(await allowed("PUT", "/metrics")).toBe("GET, HEAD");
  });
});
