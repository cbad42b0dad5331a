// Goal: commands that list keys or describe the server answer as Redis does.
// Method: sessions as in commands.test.ts, one command at a time and all in one pipeline.
import { describe, expect, it } from "vitest";
import { startTestServer } from "../harness.ts";
import { arity, bulk, error, NOT_INTEGER, OK, SYNTAX, playSessions, type Sessions } from "../sessions.ts";
import type { Reply } from "../../support/reply.ts";

const SESSIONS: Sessions = {
  "iteration over keys": [
    ["SCAN 0", [bulk("0"), []]],
    ["MSET other c k1 a k2 b", OK],
    ["SCAN 0 MATCH k* COUNT 100", [bulk("0"), [bulk("k1"), bulk("k2")]]],
    ["SCAN 0 TYPE string MATCH other", [bulk("0"), [bulk("other")]]],
    ["SCAN 0 TYPE hash", [bulk("0"), []]],
    ["DEL k1", 1],
    ["SET k2 b PXAT 1", OK],
    ["SCAN 0", [bulk("0"), [bulk("other")]]],
    ["KEYS *", [bulk("other")]],
    ["KEYS [^o]*", []],
    ["DBSIZE", 1],
    ["SCAN x", error("ERR invalid cursor")],
    ["SCAN 18446744073709551616", error("ERR invalid cursor")],
    ["SCAN 0 COUNT 0", SYNTAX],
    ["SCAN 0 COUNT x", NOT_INTEGER],
    ["SCAN 0 COUNT", SYNTAX],
    ["SCAN 0 BLA 1", SYNTAX],
    ["MSETNX m 1 m 2", 1],
    ["GET m", bulk("2")],
    ["MSETNX m 1 n 2", 0],
    ["MSETNX n 1 o 2", 1],
    ["MGET m n o", [bulk("2"), bulk("1"), bulk("2")]],
    ["MSETNX m 1 n", arity("msetnx")],
  ],
  diagnostics: [
    ["CONFIG SET slowlog-log-slower-than -1", OK],
    ["CONFIG GET slowlog-log-slower-than", [bulk("slowlog-log-slower-than"), bulk("-1")]],
    ["SLOWLOG RESET", OK],
    ["SLOWLOG LEN", 0],
    ["SLOWLOG GET", []],
    ["SLOWLOG GET -2", error("ERR count should be greater than or equal to -1")],
    ["CONFIG SET slowlog-max-len 1 slowlog-max-len 2", duplicate("slowlog-max-len")],
    ["CONFIG SET slowlog-max-len x", failed("slowlog-max-len", "argument couldn't be parsed into an integer")],
    ["CONFIG SET slowlog-max-len -1", failed("slowlog-max-len", "argument must be between 0 and 4096 inclusive")],
    ["CONFIG SET timeout", arity("config|set")],
    ["CONFIG RESETSTAT", OK],
    ["LATENCY LATEST", []],
    ["LATENCY HISTORY command", []],
    ["LATENCY RESET", 0],
    ["DEBUG SLEEP 0", error("ERR DEBUG command not allowed.")],
    ["SHUTDOWN ABORT", error("ERR No shutdown in progress.")],
    ["SHUTDOWN BLA", SYNTAX],
    ["CLIENT KILL 127.0.0.1:1", error("ERR No such client")],
    ["CLIENT KILL ID 12345", 0],
    ["CLIENT KILL ID 0", error("ERR client-id should be greater than 0")],
    ["CLIENT KILL SKIPME maybe", SYNTAX],
    ["CLIENT LIST TYPE pubsub", bulk("")],
    ["CLIENT LIST TYPE bla", error("ERR Unknown client type 'bla'")],
    ["CLIENT LIST ID 12345", bulk("")],
    ["COMMAND LIST FILTERBY PATTERN DELE*", [bulk("delex")]],
    ["COMMAND LIST FILTERBY BLA x", SYNTAX],
    ["AUTH default anything", OK],
    ["AUTH other anything", error("WRONGPASS invalid username-password pair or user is disabled.")],
  ],
};

function failed(name: string, why: string): Reply {
  return error(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`);
}

function duplicate(name: string): Reply {
  return failed(name, "duplicate parameter");
}

playSessions("commands answer as Redis does", SESSIONS);

describe("SCAN", () => {
  it("returns every key exactly once", async () => {
    const { client } = await startTestServer();
    for (let i = 0; i < 100; i++) await client.ask("SET", `k${i}`, "v");
    const seen: string[] = [];
    let cursor = "0";
    let calls = 0;
    do {
      const reply = await client.ask("SCAN", cursor, "COUNT", "7");
      if (!Array.isArray(reply)) throw new Error("SCAN answers with an array");
      const [next, keys] = reply as [{ bulk: string }, { bulk: string }[]];
      expect(keys.length).toBeLessThanOrEqual(7);
      seen.push(...keys.map((key) => key.bulk));
      cursor = next.bulk;
      calls++;
    } while (cursor !== "0");
    expect(calls).toBe(15);
    expect(seen.toSorted()).toEqual(Array.from({ length: 100 }, (_, i) => `k${i}`).toSorted());
  });
});
