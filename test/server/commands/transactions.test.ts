// Goal: MULTI to EXEC is one change, answers as Redis does, and WATCH notices every change in between.
// Method: sessions on connections to a server over a service in memory that answers in random order.
import { describe, expect, it } from "vitest";
import { MAX_STEPS } from "../../../src/values/operation.ts";
import { startTestServer } from "../harness.ts";
import { bulk, error, errorLike, OK, playSessions, type Sessions } from "../sessions.ts";
import type { Reply } from "../../support/reply.ts";

const QUEUED: Reply = { simple: "QUEUED" };
const ABORTED = error("EXECABORT Transaction discarded because of previous errors.");
const NOTHING: Reply = { nullArray: true };

const SESSIONS: Sessions = {
  "a transaction answers as its commands would": [
    ["MULTI", OK],
    ["SET a 1", QUEUED],
    ["INCR a", QUEUED],
    ["GET a", QUEUED],
    ["PING", QUEUED],
    ["APPEND a x", QUEUED],
    ["INCR a", QUEUED],
    ["MGET a a", QUEUED],
    ["EXISTS a a", QUEUED],
    ["EXPIRE a 100", QUEUED],
    ["TTL a", QUEUED],
    ["INCRBY a x", QUEUED],
    ["DEL a a", QUEUED],
    ["GET a", QUEUED],
    [
      "EXEC",
      [
        OK,
        2,
        bulk("2"),
        { simple: "PONG" },
        2,
        error("ERR value is not an integer or out of range"),
        [bulk("2x"), bulk("2x")],
        2,
        1,
        100,
        error("ERR value is not an integer or out of range"),
        1,
        null,
      ],
    ],
    ["GET a", null],
  ],
  "a transaction raises the version of its key by one": [
    ["VSET a 1 0", 1],
    ["MULTI", OK],
    ["SET a 2", QUEUED],
    ["APPEND a 3", QUEUED],
    ["VGET a", QUEUED],
    ["EXEC", [OK, 2, [2, bulk("23")]]],
    ["VGET a", [2, bulk("23")]],
    ["MULTI", OK],
    ["GET a", QUEUED],
    ["EXEC", [bulk("23")]],
    ["VGET a", [2, bulk("23")]],
  ],
  "an error while commands are queued breaks the transaction": [
    ["EXEC", error("ERR EXEC without MULTI")],
    ["DISCARD", error("ERR DISCARD without MULTI")],
    ["MULTI", OK],
    ["MULTI", error("ERR MULTI calls can not be nested")],
    ["WATCH a", error("ERR WATCH inside MULTI is not allowed")],
    ["SET a", error("ERR wrong number of arguments for 'set' command")],
    ["SET a 1", QUEUED],
    ["EXEC", ABORTED],
    ["EXISTS a", 0],
    ["MULTI", OK],
    ["NOPE", error("ERR unknown command 'NOPE', with args beginning with: ")],
    ["EXEC", ABORTED],
    ["MULTI", OK],
    ["EXEC x", error("EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command")],
    ["EXEC", error("ERR EXEC without MULTI")],
    ["MULTI", OK],
    ["SET a 1", QUEUED],
    ["DISCARD", OK],
    ["EXISTS a", 0],
    ["MULTI", OK],
    ["EXEC", []],
    ["MULTI", OK],
    ["PING x", QUEUED],
    ["EXEC", [bulk("x")]],
    ["MULTI", OK],
    ["MONITOR", error("ERR Command not allowed inside a transaction")],
    ["EXEC", ABORTED],
  ],
  "a transaction uses several keys, kinds and databases": [
    ["MULTI", OK],
    ["SET a 1", QUEUED],
    ["RPUSH b x y", QUEUED],
    ["INCR b", QUEUED],
    ["BLPOP none 0", QUEUED],
    ["RENAME b c", QUEUED],
    ["SELECT 1", QUEUED],
    ["SET a 2", QUEUED],
    ["EXEC", [OK, 2, errorLike(/^WRONGTYPE /), NOTHING, OK, OK, OK]],
    ["GET a", bulk("2")],
    ["SELECT 0", OK],
    ["MGET a b c", [bulk("1"), null, null]],
    ["LRANGE c 0 -1", [bulk("x"), bulk("y")]],
  ],
  "WATCH notices that an absent key was created and deleted again": [
    ["WATCH a b", OK],
    ["RPUSH b 1", 1],
    ["LPOP b", bulk("1")],
    ["MULTI", OK],
    ["SET a 1", QUEUED],
    ["EXEC", NOTHING],
    ["EXISTS a b", 0],
  ],
  "EXEC takes place if the watched key has not changed": [
    ["WATCH a", OK],
    ["MULTI", OK],
    ["SET a 1", QUEUED],
    ["EXEC", [OK]],
    ["WATCH a", OK],
    ["SET a 2", OK],
    ["MULTI", OK],
    ["SET a 3", QUEUED],
    ["EXEC", NOTHING],
    ["GET a", bulk("2")],
    ["WATCH a", OK],
    ["SET a 4", OK],
    ["UNWATCH", OK],
    ["MULTI", OK],
    ["SET a 5", QUEUED],
    ["EXEC", [OK]],
    ["WATCH a", OK],
    ["SET a 6", OK],
    ["MULTI", OK],
    ["EXEC", NOTHING],
    ["WATCH a", OK],
    ["SET a 7", OK],
    ["MULTI", OK],
    ["DISCARD", OK],
    ["MULTI", OK],
    ["GET a", QUEUED],
    ["EXEC", [bulk("7")]],
  ],
  "RESET ends a transaction": [
    ["WATCH a", OK],
    ["MULTI", OK],
    ["SET a 1", QUEUED],
    ["RESET", { simple: "RESET" }],
    ["EXEC", error("ERR EXEC without MULTI")],
    ["SET a 1", OK],
    ["MULTI", OK],
    ["GET a", QUEUED],
    ["EXEC", [bulk("1")]],
  ],
};

playSessions("transactions", SESSIONS);

describe("a transaction", () => {
  it("is one operation at the node", async () => {
    const { service, client } = await startTestServer();
    client.send(["MULTI"], ["INCR", "a"], ["INCR", "a"], ["GET", "a"], ["EXEC"]);
    expect((await client.receiveMany(5)).at(-1)).toEqual([1, 2, bulk("2")]);
    expect([service.writes, service.reads]).toEqual([1, 0]);
  });

  it("does not take place after another connection changed the watched key", async () => {
    const { connect } = await startTestServer();
    const [client, other] = [connect(), connect()];
    await client.ask("WATCH", "a");
    await other.ask("SET", "a", "theirs");
    client.send(["MULTI"], ["SET", "a", "ours"], ["EXEC"]);
    expect((await client.receiveMany(3)).at(-1)).toEqual(NOTHING);
    expect(await client.ask("GET", "a")).toEqual(bulk("theirs"));
  });

  it("answers each command in the array, CLIENT REPLY OFF too", async () => {
    const { client } = await startTestServer();
    client.send(["MULTI"], ["SET", "a", "1"], ["CLIENT", "REPLY", "OFF"], ["GET", "a"], ["EXEC"], ["PING"]);
    client.send(["CLIENT", "REPLY", "ON"], ["ECHO", "end"]);
    const replies = await client.receiveMany(7);
    expect(replies.slice(0, 5)).toEqual([OK, QUEUED, QUEUED, QUEUED, [OK, OK, bulk("1")]]);
    expect(replies.slice(5)).toEqual([OK, bulk("end")]);
  });

  it("watches while replies are off", async () => {
    const { client } = await startTestServer();
    client.send(["CLIENT", "REPLY", "OFF"], ["WATCH", "a"], ["CLIENT", "REPLY", "ON"]);
    expect(await client.receive()).toEqual(OK);
    client.send(["MULTI"], ["SET", "a", "1"], ["EXEC"]);
    expect((await client.receiveMany(3)).at(-1)).toEqual([OK]);
  });

  it("is answered with the outcome of its operation", async () => {
    const { service, client } = await startTestServer();
    service.forceWrite = () => ({ status: "unknown", message: "nobody can say" });
    client.send(["MULTI"], ["INCR", "a"], ["EXEC"]);
    expect((await client.receiveMany(3)).at(-1)).toEqual(error("UNKNOWN nobody can say"));
    service.forceWrite = () => ({ status: "not-applied", code: "NOQUORUM", message: "no majority" });
    client.send(["MULTI"], ["INCR", "a"], ["EXEC"]);
    expect((await client.receiveMany(3)).at(-1)).toEqual(error("NOQUORUM no majority"));
  });

  it("does not take place if WATCH could not read the key", async () => {
    const { service, client } = await startTestServer();
    service.forceRead = () => ({ status: "refused", code: "NOQUORUM", message: "no majority" });
    expect(await client.ask("WATCH", "a")).toEqual(error("NOQUORUM no majority"));
    client.send(["MULTI"], ["SET", "a", "1"], ["EXEC"]);
    expect((await client.receiveMany(3)).at(-1)).toEqual(NOTHING);
  });

  it("has a bounded number of keys", async () => {
    const { client } = await startTestServer();
    const keys = Array.from({ length: 16_384 }, (_, at) => `k${at}`);
    const refused = (limit: string) => error(`ERR too much is queued in this transaction (the limit is ${limit})`);
    client.send(["MULTI"], ["SET", "a", "1"], ["DEL", ...keys], ["EXEC"]);
    expect(await client.receiveMany(4)).toEqual([OK, QUEUED, refused("16384 keys"), ABORTED]);
  });

  it("is refused while the transactions of all connections exceed their bound", async () => {
    const { connect } = await startTestServer({}, { maxPartialBytes: 1000 });
    const [first, second] = [connect(), connect()];
    first.send(["MULTI"], ["SET", "a", "x".repeat(700)]);
    expect((await first.receiveMany(2)).at(-1)).toEqual(QUEUED);
    second.send(["MULTI"], ["SET", "b", "x".repeat(700)], ["EXEC"]);
    expect((await second.receiveMany(3)).slice(1)).toEqual([
      error("ERR too much is queued in this transaction (all transactions together may have 1000 bytes)"),
      ABORTED,
    ]);
    expect(await first.ask("EXEC")).toEqual([OK]);
    second.send(["MULTI"], ["SET", "b", "x".repeat(700)], ["EXEC"]);
    expect((await second.receiveMany(3)).at(-1)).toEqual([OK]);
    first.send(["MULTI"], ["SET", "a", "x".repeat(700)]);
    await first.receiveMany(2);
    first.raw("QUIT\r\n");
    await first.untilEnded();
    first.close();
    await expect
      .poll(async () => {
        second.send(["MULTI"], ["SET", "b", "x".repeat(700)], ["EXEC"]);
        return (await second.receiveMany(3)).at(-1);
      })
      .toEqual([OK]);
  });

  it.each([MAX_STEPS, MAX_STEPS + 1])("runs %i commands on one key", async (count) => {
    const { client } = await startTestServer();
    client.send(["MULTI"], ...Array.from({ length: count }, () => ["INCR", "a"]), ["EXEC"], ["VGET", "a"]);
    expect((await client.receiveMany(count + 3)).at(-1)).toEqual([1, bulk(String(count))]);
  });

  it("changes nothing if its answers would be too large", async () => {
    const { client } = await startTestServer();
    await client.ask("SET", "a", "x".repeat(500_000));
    client.send(["MULTI"], ["SET", "a", "y".repeat(499_999)], ...Array.from({ length: 5 }, () => ["GET", "a"]), [
      "EXEC",
    ]);
    expect((await client.receiveMany(8)).at(-1)).toEqual(
      error("ERR string exceeds maximum allowed size (storage.maxValue is 1048576 bytes)"),
    );
    expect(await client.ask("STRLEN", "a")).toBe(500_000);
  });

  it("refuses REPLICA commands", async () => {
    const { client } = await startTestServer();
    client.send(["MULTI"], ["REPLICA", "STATUS"], ["REPLICA", "LEARNER", "OFF"], ["EXEC"], ["PING"]);
    const refused = error("ERR Command not allowed inside a transaction");
    expect(await client.receiveMany(5)).toEqual([OK, refused, refused, ABORTED, { simple: "PONG" }]);
  });

  it("changes the connection only if EXEC takes place, and before the next command", async () => {
    const { connect } = await startTestServer();
    const [client, other] = [connect(), connect()];
    await client.ask("WATCH", "a");
    await other.ask("SET", "a", "1");
    const commands = [["MULTI"], ["CLIENT", "SETNAME", "new"], ["HELLO", "3"], ["GET", "a"], ["EXEC"]];
    client.send(...commands, ["CLIENT", "GETNAME"], ["CONFIG", "GET", "port"]);
    expect((await client.receiveMany(7)).slice(4)).toEqual([NOTHING, null, [bulk("port"), expect.anything()]]);
    client.send(...commands, ["CLIENT", "GETNAME"], ["CONFIG", "GET", "port"]);
    const [replies, name, port] = (await client.receiveMany(7)).slice(4);
    expect([replies, name]).toEqual([[OK, expect.anything(), bulk("1")], bulk("new")]);
    expect(port).toHaveProperty("map");
  });

  it("uses the protocol that a queued HELLO selects", async () => {
    const { client } = await startTestServer();
    client.send(["MULTI"], ["GET", "a"], ["HELLO", "3"], ["GET", "a"], ["EXEC"], ["GET", "a"]);
    const replies = await client.receiveMany(6);
    const [before, greeting, after] = replies[4] as Reply[];
    expect([before, after, replies[5]]).toEqual([null, null, null]);
    expect(greeting).toHaveProperty("map");
  });
});
