// Goal: the HTTP port bounds connections, time and memory, names each limit, and answers probes beyond all of them.
// Method: a real node with small limits; for JSON, generated bodies in random parts, compared with JSON.parse.
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { HttpError } from "../../../src/server/http/http-error.ts";
import { JsonValueReader } from "../../../src/server/http/json-value.ts";
import { until } from "../../support/processes.mjs";
import { ask, exchange, requestText, startHttpNode } from "./http-harness.ts";

async function open(port: number, text: string): Promise<Socket> {
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  socket.write(text);
  return socket;
}

it("answers probes when clients and silent connections have taken all places", async () => {
  const { port, client } = await startHttpNode({}, { maxHttpClients: 3 });
  const waiting = async () => JSON.stringify(await client.ask("INFO", "clients")).includes("blocked_clients:3");
  const waits = [1, 2, 3].map(() =>
    exchange(port, requestText("GET", "/v1/keys/a?waitMs=60000", ['If-None-Match: "0"'])),
  );
  await until("the clients wait", waiting);
  for (let i = 0; i < 300; i++) await open(port, "");
  expect(await exchange(port, requestText("GET", "/v1/keys/a"))).toMatch(/^HTTP.1.1 503.*limit of 3 clients/s);
  for (const path of ["/livez", "/readyz", "/metrics"]) {
    expect(await exchange(port, requestText("GET", path))).toMatch(/^HTTP.1.1 200/);
  }
  expect(JSON.stringify(await client.ask("INFO", "stats"))).toMatch(/rejected_connections:[1-9]/);
  expect(JSON.stringify(await client.ask("INFO", "plogdb"))).toMatch(/requests_refused_busy:1\b/);
  await client.ask("SET", "a", "news");
  for (const answer of await Promise.all(waits)) expect(answer).toMatch(/news$/);
});

it.each([
  ["a header that does not end", "GET /livez HTTP/1.1\r\n", /^HTTP.1.1 408.*within 300 ms/s],
  [
    "a body that pauses",
    requestText("PUT", "/v1/keys/a", [], "value").slice(0, -1),
    /^HTTP.1.1 408.*300 ms.*not-applied/s,
  ],
  ["a very long key", requestText("GET", `/v1/keys/${"k".repeat(163_840)}`), /^HTTP.1.1 431.*16384 bytes/s],
])("names the limit for %s", async (_name, text, answer) => {
  const { port } = await startHttpNode({}, { httpPauseMs: 300 });
  expect(await exchange(port, text)).toMatch(answer);
});

it("bounds the values that clients have not read, and frees them when a client leaves", async () => {
  const { port, base } = await startHttpNode({}, { maxHttpOutputBytes: 1 << 20 });
  expect((await ask(`${base}a`, "PUT", {}, "v".repeat(100_000))).status).toBe(200);
  const get = (path: string) => `GET /v1/keys/${path} HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: "0"\r\n\r\n`;
  const slow: Socket[] = [];
  await until("a read is refused", async () => {
    slow.push(await open(port, get("b?waitMs=60000") + get("a").repeat(4)));
    await ask(`${base}absent`); // these reads come first
    return (await ask(`${base}a`)).text.includes("limit of 1048576 bytes");
  });
  for (const socket of slow) socket.destroy();
  await ask(`${base}b`, "PUT", {}, "v"); // Node notices the end of a paused connection when it writes
  await until("a read succeeds", async () => (await ask(`${base}a`)).status === 200);
});

describe("a JSON body", () => {
  function decoded(body: Buffer, partBytes: number): string | null {
    const reader = new JsonValueReader(1000);
    try {
      for (let at = 0; at < body.length; at += partBytes) reader.add(body.subarray(at, at + partBytes));
      return reader.end().toString();
    } catch (error) {
      if (error instanceof HttpError) return null;
      throw error;
    }
  }

  function expected(body: Buffer): string | null {
    try {
      const { value, ...others } = JSON.parse(body.toString()) as { value: unknown };
      const isValid = typeof value === "string" && Buffer.from(value).toString() === value;
      return isValid && Object.keys(others).length === 0 ? value : null;
    } catch {
      return null;
    }
  }

  it("gives the value that JSON.parse finds, however it is divided", async () => {
    const valid = fc.constantFrom(
      "a",
      " ",
      "ü",
      "😀",
      "\\n",
      '\\"',
      "\\\\",
      "\\u0000",
      "\\ud83d\\ude00",
      "u",
      '" ,\n"v\\u0061lue":"',
    );
    const any = fc.constantFrom(
      "",
      "",
      "",
      '"',
      "\\",
      "\\u",
      "\\ud83d",
      "\n",
      "{",
      "}",
      "[",
      ",",
      "1",
      " ",
      '"value":1,',
    );
    await fc.assert(
      fc.property(
        fc.array(valid),
        any,
        fc.nat(),
        fc.integer({ min: 1, max: 20 }),
        (pieces, extra, place, partBytes) => {
          const text = `{"value":"${pieces.join("")}"}`;
          const at = place % (text.length + 1);
          const body = Buffer.from(text.slice(0, at) + extra + text.slice(at));
          expect(decoded(body, partBytes)).toBe(expected(body));
        },
      ),
      { numRuns: 3000 },
    );
  });

  it("may have the longest value in escapes or in base64, and not one byte more", () => {
    for (const encoding of ["utf-8", "base64"] as const) {
      const body = (bytes: number) =>
        Buffer.from(JSON.stringify({ value: Buffer.alloc(bytes).toString(encoding), encoding }));
      expect([1000, 1001].map((bytes) => decoded(body(bytes), 7)?.length)).toEqual([1000, undefined]);
    }
  });

  it.each([
    [`{"value":"${"a".repeat(6000)}`, "at most 1000 bytes"],
    ["[{},".repeat(2000), "more than 4096 characters"],
    ['""'.repeat(2000), "more than 4096 characters"],
  ])("is refused before its end (%#)", (text, message) => {
    expect(() => new JsonValueReader(1000).add(Buffer.from(text))).toThrow(message);
  });
});
