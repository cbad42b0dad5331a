// Goal: a script is one atomic change, also among other writers. No script blocks the others or the node. A
// script whose write may have been applied is not run again. Method: servers over a service in memory, with real script
// threads.
import { describe, expect, it, onTestFinished } from "vitest";
import { startServer } from "../../../src/server/server.ts";
import { naiveReplica, openClient, silent, startTestServer, testConfig, userEntry } from "../harness.ts";
import { NaiveService } from "../naive-service.ts";
import { bulk, error, errorLike, OK, playSessions, type Sessions } from "../sessions.ts";
import { until } from "../../support/processes.mjs";

const INCR = "return redis.call('INCR', KEYS[1])";
const GET = "return redis.call('GET', KEYS[1])";
const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0";
const NO_SCRIPT = error("NOSCRIPT No matching script. Please use EVAL.");

/** The words of a command are split at spaces, so these scripts contain none. */
const SESSIONS: Sessions = {
  "a script knows its keys and arguments": [
    ["EVAL return{KEYS[1],ARGV[1],#KEYS,#ARGV} 1 a b c", [bulk("a"), bulk("b"), 1, 2]],
    ["eval return{#KEYS,#ARGV} 0 b", [0, 1]],
    ["EVAL return{#KEYS,#ARGV} 0", [0, 0]],
  ],
  "the number of keys fits the arguments": [
    ["EVAL return", error("ERR wrong number of arguments for 'eval' command")],
    ["EVAL return x a", error("ERR value is not an integer or out of range")],
    ["EVAL return -1 a", error("ERR Number of keys can't be negative")],
    ["EVAL return 2 a", error("ERR Number of keys can't be greater than number of args")],
  ],
  "a script is known by its SHA-1 after EVAL or SCRIPT LOAD, until SCRIPT FLUSH": [
    ["EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0", NO_SCRIPT],
    ["SCRIPT LOAD return(1)", bulk("930269f31393d0be681588b6ab08dccee7d6bb67")],
    ["EVALSHA 930269F31393d0be681588b6ab08dccee7d6bb67 0", 1],
    ["EVAL return(2) 0", 2],
    ["SCRIPT EXISTS 930269f31393d0be681588b6ab08dccee7d6bb67 x", [1, 0]],
    ["EVALSHA_RO 930269f31393d0be681588b6ab08dccee7d6bb67 0", 1],
    ["SCRIPT FLUSH x", error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")],
    ["SCRIPT FLUSH ASYNC", OK],
    ["EVALSHA 930269f31393d0be681588b6ab08dccee7d6bb67 0", NO_SCRIPT],
    [
      "SCRIPT LOAD return(",
      error("ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'"),
    ],
    ["SCRIPT KILL", error("NOTBUSY No scripts in execution right now.")],
  ],
  "later commands see the effect of a script, and a script that of earlier ones": [
    ["SET a 1", OK],
    ["EVAL return(redis.call('incr',KEYS[1])) 1 a", 2],
    ["GET a", bulk("2")],
    ["INCR a", 3],
    ["EVAL return(redis.call('incr',KEYS[1])) 1 a", 4],
    ["EVAL return(redis.call('incr',KEYS[1])) 1 a", 5],
    // Without KEYS the script itself shows which key it uses.
    ["EVAL return(redis.call('incr','a')) 0", 6],
    ["EVAL return(redis.call('incr',KEYS[2])) 2 b a", 7],
    ["GET a", bulk("7")],
    ["MULTI", OK],
    ["INCR a", { simple: "QUEUED" }],
    ["EVAL return(redis.call('incr','a')) 0", { simple: "QUEUED" }],
    ["GET a", { simple: "QUEUED" }],
    ["EXEC", [8, 9, bulk("9")]],
  ],
  "a script can list subcommands": [["EVAL return(#redis.call('xinfo','help')) 0", 5]],
  "a read-only script cannot write": [
    ["EVAL_RO return(redis.call('get',KEYS[1])) 1 a", null],
    [
      "EVAL_RO return(redis.call('incr',KEYS[1])) 1 a",
      error(
        "ERR Write commands are not allowed from read-only scripts. " +
          "script: a79a73d4efb6d4d8861290b54f6770d6422c2144, on @user_script:1.",
      ),
    ],
    ["GET a", null],
  ],
};

playSessions("scripts", SESSIONS);

describe("scripts on one key", () => {
  it("are atomic: each of many concurrent ones counts, among other writes", async () => {
    const { connect } = await startTestServer();
    const [one, two, three] = [connect(), connect(), connect()];
    const times = 100;
    for (let i = 0; i < times; i++) {
      one.send(["EVAL", INCR, "1", "n"]);
      two.send(["EVAL", INCR, "1", "n"]);
      three.send(["INCR", "n"]);
    }
    const replies = (await Promise.all([one, two, three].map((client) => client.receiveMany(times)))).flat();
    expect(replies.toSorted((a, b) => Number(a) - Number(b))).toEqual(replies.map((_, index) => index + 1));
  });

  it("commit together when many wait, and keep their order", async () => {
    const { service, client } = await startTestServer();
    const times = 50;
    client.send(...Array.from({ length: times }, () => ["EVAL", INCR, "1", "n"]), ["EVAL", GET, "1", "n"]);
    const replies = await client.receiveMany(times + 1);
    expect(replies).toEqual([...Array.from({ length: times }, (_, index) => index + 1), bulk(String(times))]);
    expect(service.writes).toBeLessThan(times / 2);
  });

  it("see the writes of others that came between two commits", async () => {
    const { service, connect } = await startTestServer();
    const [client, other] = [connect(), connect()];
    expect(await client.ask("EVAL", INCR, "1", "n")).toBe(1);
    service.held = true;
    client.send(["EVAL", INCR, "1", "n"], ["EVAL", INCR, "1", "n"], ["EVAL", GET, "1", "n"]);
    other.send(["SET", "n", "10"]);
    await until("both writes have begun", () => service.writes === 2);
    service.release();
    expect(await other.receive()).toEqual(OK);
    expect(await client.receiveMany(3)).toEqual([11, 12, bulk("12")]);
  });

  it("run again when another write came between", async () => {
    const { service, client } = await startTestServer();
    let conflicts = 3;
    service.forceWrite = (_key, { kind }) =>
      kind === "replace" && conflicts-- > 0
        ? { status: "failed", reason: "version", version: 9, result: null }
        : undefined;
    expect(await client.ask("EVAL", INCR, "1", "n")).toBe(1);
    expect(conflicts).toBe(-1);
    expect(await client.ask("GET", "n")).toEqual(bulk("1"));
  });

  it("give up with an error after the time of a request, and nothing is changed", async () => {
    const { service, client } = await startTestServer({ timeouts: { requestMs: 100 } });
    service.forceWrite = () => ({ status: "failed", reason: "version", version: 9, result: null });
    expect(await client.ask("EVAL", INCR, "1", "n")).toEqual(errorLike(/^BUSY /));
  });

  it("are not run again when the outcome is unknown", async () => {
    const { service, client } = await startTestServer();
    service.forceWrite = () => ({ status: "unknown", message: "who knows" });
    expect(await client.ask("EVAL", INCR, "1", "n")).toEqual(error("UNKNOWN who knows"));
    service.forceWrite = () => ({ status: "not-applied", code: "NOQUORUM", message: "alone" });
    expect(await client.ask("EVAL", INCR, "1", "n")).toEqual(error("NOQUORUM alone"));
    expect(service.writes).toBe(2);
    service.forceRead = () => ({ status: "refused", code: "NOQUORUM", message: "alone" });
    expect(await client.ask("EVAL", GET, "1", "n")).toEqual(error("NOQUORUM alone"));
  });

  it("that only read are answered, even if the write of others fails", async () => {
    const { service, client, connect } = await startTestServer();
    expect(await client.ask("EVAL", INCR, "1", "n")).toBe(1);
    service.forceWrite = () => ({ status: "unknown", message: "who knows" });
    client.send(["EVAL", INCR, "1", "n"], ["EVAL", INCR, "1", "n"]);
    const unknown = error("UNKNOWN who knows");
    expect(await client.receiveMany(2)).toEqual([unknown, unknown]);
    expect(await connect().ask("EVAL", GET, "1", "n")).toEqual(bulk("1"));
  });

  it("write only what they changed", async () => {
    const { service, client } = await startTestServer();
    expect(await client.ask("EVAL", GET, "1", "n")).toBeNull();
    expect(await client.ask("EVAL", RELEASE, "1", "n", "me")).toBe(0);
    expect(service.writes).toBe(0);
    expect(await client.ask("SET", "n", "me", "PX", "100000")).toEqual(OK);
    expect(await client.ask("EVAL", "return redis.call('PTTL', KEYS[1]) > 0", "1", "n")).toBe(1);
    expect(await client.ask("EVAL", RELEASE, "1", "n", "me")).toBe(1);
    expect(await client.ask("EXISTS", "n")).toBe(0);
  });

  it("keep a deadline, and can set one", async () => {
    const { client } = await startTestServer();
    const limit =
      "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n";
    expect(await client.ask("EVAL", limit, "1", "n", "100000")).toBe(1);
    expect(await client.ask("EVAL", limit, "1", "n", "1")).toBe(2);
    expect(await client.ask("PTTL", "n")).toBeGreaterThan(1000);
    expect(await client.ask("EVAL", "redis.call('PEXPIRE', KEYS[1], 0) return 1", "1", "n")).toBe(1);
    expect(await client.ask("EXISTS", "n")).toBe(0);
  });
});

describe("a store whose limit for values is below the configured one", () => {
  it("limits scripts like other commands", async () => {
    const config = testConfig();
    const replica = { ...naiveReplica(new NaiveService(1), config), maxValueBytes: 100 };
    const server = await startServer(config, silent, () => Promise.resolve(replica));
    onTestFinished(() => server.close());
    const client = openClient(server.client.port);
    const set = "return redis.pcall('SET', KEYS[1], string.rep('v', ARGV[1]))";
    expect(await client.ask("EVAL", set, "1", "k", "100")).toEqual(OK);
    const refusal = error("ERR value is too long (101 bytes; the limit is 100)");
    expect(await client.ask("SET", "k", "v".repeat(101))).toEqual(refusal);
    expect(await client.ask("EVAL", set, "1", "k", "101")).toEqual(refusal);
    expect(await client.ask("STRLEN", "k")).toBe(100);
  });
});

describe("errors of scripts", () => {
  it("are counted by their code, for a limited number of plain codes", async () => {
    const { client } = await startTestServer();
    const made = "return {err = ARGV[1]}";
    expect(await client.ask("EVAL", made, "0", "MINE it is")).toEqual(error("MINE it is"));
    expect(await client.ask("EVAL", made, "0", "A\r\nforged:1")).toEqual(error("A  forged:1"));
    const info = JSON.stringify(await client.ask("INFO", "errorstats"));
    expect(info).toMatch(/errorstat_MINE:count=1.*errorstat_ERR:count=1/);
    expect(info).not.toContain("forged");
    for (let i = 0; i < 200; i++) await client.ask("EVAL", made, "0", `CODE${i} text`);
    expect(JSON.stringify(await client.ask("INFO", "errorstats")).match(/errorstat_/g)).toHaveLength(128);
  });
});

describe("many scripts without end", () => {
  it("neither block other commands nor run long after their time limit", { tags: "slow" }, async () => {
    const { connect } = await startTestServer({ timeouts: { requestMs: 500 } });
    const [bad, good] = [connect(), connect()];
    const times = 300;
    bad.send(...Array.from({ length: times }, (_, index) => ["EVAL", "while true do end", "1", `k${index}`]));
    const replies = bad.receiveMany(times);
    expect(await good.ask("SET", "a", "1")).toEqual(OK);
    const texts = (await replies).map((reply) => JSON.stringify(reply));
    expect(texts.filter((text) => text.includes("BUSY")).length).toBeGreaterThan(times - 10);
    expect(await good.ask("EVAL", INCR, "1", "a")).toBe(2);
  });
});

describe("a script without end", () => {
  it("is stopped, while other clients are served; scripts that ran with it are not lost", async () => {
    const { connect } = await startTestServer({ timeouts: { requestMs: 60_000 } });
    const [bad, good, other] = [connect(), connect(), connect()];
    expect(await good.ask("EVAL", INCR, "1", "n")).toBe(1);
    bad.send(["EVAL", "while true do end", "1", "n"]);
    good.send(["EVAL", INCR, "1", "n"], ["EVAL", INCR, "1", "m"]);
    let served = 0;
    const stopped = bad.receive().then((reply) => ({ reply, served }));
    while ((await Promise.race([stopped, other.ask("INCR", "other")])) === served + 1) served++;
    const { reply } = await stopped;
    expect(reply).toEqual(error("ERR the script was stopped after 1000 ms, and nothing was changed"));
    expect(served).toBeGreaterThan(10);
    expect(await good.receiveMany(2)).toEqual([2, 1]);
  });

  it("cannot catch its end", async () => {
    const { client } = await startTestServer();
    const text = "while true do pcall(string.find, string.rep('a', 50000), string.rep('a-', 20) .. 'b') end";
    expect(await client.ask("EVAL", text, "0")).toEqual(errorLike(/stopped after/));
  });
});

describe("the user of a script", () => {
  it("needs the role of the commands that the script calls", async () => {
    const { client } = await startTestServer({ users: [await userEntry("default", "read", "look")] });
    expect(await client.ask("EVAL", GET, "1", "n")).toEqual(error("NOAUTH Authentication required."));
    expect(await client.ask("AUTH", "look")).toEqual(OK);
    expect(await client.ask("EVAL", GET, "1", "n")).toBeNull();
    expect(await client.ask("EVAL", INCR, "1", "n")).toEqual(
      errorLike(/^ERR ACL failure in script: User default has no permissions to run the 'incr/),
    );
  });
});
