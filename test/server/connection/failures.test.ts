// Goal: a failure refuses the commands behind it and changes nothing, durations count from the change, and no call outlives
// its time (C29 to C32). Method: a server over a service in memory that refuses operations, or holds its answers back.
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { LATE, LATE_FOR_SPACE } from "../../../src/executor/call.ts";
import { Executor } from "../../../src/executor/executor.ts";
import { until } from "../../support/processes.mjs";
import { startTestServer } from "../harness.ts";
import { bulk, error, errorLike, OK } from "../sessions.ts";

const notExecuted = (code: string) => errorLike(new RegExp(`^${code} not executed`));
const NO_MAJORITY = { status: "not-applied", code: "NOQUORUM", message: "no majority" } as const;
const multi = (...commands: string[][]) => [["MULTI"], ...commands, ["EXEC"]];

describe("a failure", () => {
  it("lets earlier commands commit, and refuses all later ones", async () => {
    const { client, service } = await startTestServer();
    await client.ask("SET", "lock", "held");
    client.send(["SET", "a", "1"]);
    await client.receive();
    service.forceWrite = (key) => (key === "udocument" ? NO_MAJORITY : undefined);
    client.send(["SET", "document", "new"], ["DEL", "lock"], ["MGET", "a", "lock"], ["PUBLISH", "news", "x"]);
    expect(await client.receiveMany(4)).toEqual(Array(4).fill(errorLike(/^NOQUORUM /)));
    expect(await client.ask("DEL", "lock")).toBe(1);
  });

  it("is not a full disk, which concerns only its write", async () => {
    const { client, service } = await startTestServer();
    await client.ask("SET", "lock", "held");
    service.forceWrite = (key) =>
      key === "udocument" ? { status: "not-applied", code: "DISKFULL", message: "full" } : undefined;
    client.send(["SET", "a", "1"], ["SET", "document", "new"], ["DEL", "lock"], ["MGET", "a", "lock"]);
    expect(await client.receiveMany(4)).toEqual([OK, error("DISKFULL full"), 1, [bulk("1"), null]]);
  });

  it("leaves the writes of a pipeline to go one by one on a full disk", async () => {
    const { client, service } = await startTestServer();
    let tries = 0;
    service.forceWrite = () => {
      tries++;
      return { status: "not-applied", code: "DISKFULL", message: "full" };
    };
    client.send(...Array.from({ length: 128 }, (_, at) => ["SET", `k${at}`, "v"]));
    expect(await client.receiveMany(128)).toEqual(Array(128).fill(error("DISKFULL full")));
    expect(tries).toBeLessThanOrEqual(2 * 128);
  });

  it.each([
    ["waits for merge, and its writes go one by one", LATE_FOR_SPACE, [1, 1, 2], bulk("2")],
    ["other calls, and is refused", LATE, Array(3).fill(errorLike(/^BUSY /)), null],
  ])("is avoided only if single writes can do better: a round is late from %s", async (_, late, replies, value) => {
    const { client } = await startTestServer();
    onTestFinished(() => void vi.restoreAllMocks());
    const submit = vi.spyOn(Executor.prototype, "submit").mockImplementation((_call, done) => {
      setImmediate(() => done(late));
      return { losses: 0 } as ReturnType<Executor["submit"]>;
    });
    client.send(["INCR", "a"], ["INCR", "b"], ["INCR", "a"]);
    expect(await client.receiveMany(3)).toEqual(replies);
    expect(await client.ask("GET", "a")).toEqual(value);
    expect(submit).toHaveBeenCalledOnce();
  });

  it.each(["connection", "key"])("refuses a read behind a write of unknown outcome (order: %s)", async (order) => {
    const { client, service } = await startTestServer();
    await client.ask("CLIENT", "ORDER", order);
    service.forceWrite = () => ({ status: "unknown", message: "who knows" });
    client.send(["SET", "a", "1"], ["GET", "a"], ["PING"]);
    expect(await client.receiveMany(3)).toEqual([error("UNKNOWN who knows"), errorLike(/^BUSY /), { simple: "PONG" }]);
  });

  it("does not call a read refused if the write behind it may be applied", async () => {
    const { client, service } = await startTestServer();
    await client.ask("SET", "a", "1");
    service.forceWrite = () => ({ status: "unknown", message: "who knows" });
    client.send(["GET", "a"], ["DEL", "a"]);
    expect(await client.receiveMany(2)).toEqual([error("UNKNOWN who knows"), error("UNKNOWN who knows")]);
  });

  it("refuses all of a pipeline that is longer than the buffers", async () => {
    const { client, service } = await startTestServer();
    service.clockRefusal = "the time is unknown";
    const sets = Array.from({ length: 3000 }, (_, at) => ["SET", `k${at}`, "x".repeat(500)]);
    client.send(["SET", "a", "1", "EX", "60"], ...sets);
    expect((await client.receiveMany(3001)).at(-1)).toEqual(notExecuted("NOQUORUM"));
    expect(service.writes).toBe(0);
  });

  it.each([
    [["SWAPDB", "0", "1"]],
    [["GET", "a-long-key"]],
    [["ZADD", "z", "1", "x".repeat(70_000)]],
    [["SETRANGE", "a", String(2 ** 29), "x"]],
    [["SCAN", "no cursor"]],
  ])("is no limit, missing command or wrong argument: %#", async (words) => {
    const { client } = await startTestServer({}, { maxKeyBytes: 8 });
    client.send(["SET", "b", "1"], words, ["INCR", "b"], ["GET", "b"]);
    expect(await client.receiveMany(4)).toEqual([OK, errorLike(/^ERR /), 2, bulk("2")]);
  });

  it("is not an error that Redis has too", async () => {
    const { client } = await startTestServer();
    client.send(["SET", "a", "x"], ["INCR", "a"], ["LPOP", "a"], ["NOPE"], ["SETRANGE", "a", "600000000", "x"]);
    client.send(["EVAL", "return {err = 'NOQUORUM made up'}", "0"], ["DEL", "a"]);
    expect((await client.receiveMany(7)).at(-1)).toBe(1);
  });

  it.each([
    [[["WATCH", "a-long-key"]]],
    [
      [
        ["SET", "b", "1", "EX", "60"],
        ["WATCH", "a"],
      ],
    ],
  ])("of WATCH fails its EXEC: %j", async (commands) => {
    const { client, service } = await startTestServer({}, { maxKeyBytes: 8 });
    service.clockRefusal = "the time is unknown";
    client.send(...commands);
    await client.receiveMany(commands.length);
    client.send(...multi(["SET", "a", "1"]));
    expect((await client.receiveMany(3)).at(-1)).toEqual({ nullArray: true });
  });

  it("of one command refuses its whole transaction or script", async () => {
    const { client, service } = await startTestServer();
    service.clockRefusal = "the time is unknown";
    await client.must("SETBIT", "full", String(2 ** 32 - 1), "1");
    for (const words of [
      ["EXPIRE", "n", "60"],
      ["GETEX", "other", "EX", "60"],
      ["APPEND", "full", "x"],
      ["GETDEL", "full"],
      ["PLOG", "n"],
      ["SWAPDB", "0", "1"],
    ]) {
      client.send(...multi(["INCR", "n"], words));
      expect((await client.receiveMany(4)).at(-1)).toHaveProperty("error");
      expect(
        await client.ask("EVAL", "redis.call('INCR', 'n') redis.call(unpack(ARGV))", "0", ...words),
      ).toHaveProperty("error");
      expect([words, await client.ask("GET", "n")]).toEqual([words, null]);
    }
  });
});

describe("a message in a pipeline", () => {
  it("splits no round, and leaves after the commit", async () => {
    const { client, connect, service } = await startTestServer({ timeouts: { requestMs: 600_000 } });
    const subscriber = connect();
    await subscriber.ask("SUBSCRIBE", "news");
    service.held = true;
    client.send(
      ...["a", "b", "c"].flatMap((key) => [
        ["SET", key, "1"],
        ["PUBLISH", "news", key],
      ]),
    );
    await until("the round has begun", () => service.pending > 0);
    expect(await subscriber.ask("PING")).toEqual([bulk("pong"), bulk("")]);
    service.release();
    expect(await client.receiveMany(6)).toEqual([OK, 1, OK, 1, OK, 1]);
    expect(await subscriber.receiveMany(3)).toEqual(["a", "b", "c"].map((key) => ["message", "news", key].map(bulk)));
    expect(service.commits.figures.committed).toBe(1);
  });
});

describe("a duration", () => {
  /** Lets an hour pass on the wall clock. */
  function skipHour(): void {
    const later = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 3_600_000);
    onTestFinished(() => later.mockRestore());
  }

  it.each([
    [[["SET", "n", "1", "EX", "60"]]],
    [multi(["SET", "n", "0", "EX", "60", "NX"], ["INCR", "n"])],
    [multi(["HSET", "n", "f", "v"], ["EXPIRE", "n", "60"], ["HSET", "n", "g", "v"])],
  ])("counts from the change, however long it has waited: %j", async (commands) => {
    const { client, service } = await startTestServer({ timeouts: { requestMs: 600_000 } });
    service.held = true;
    client.send(["SET", "first", "1"]);
    await until("the first write has begun", () => service.pending > 0);
    const now = vi.spyOn(service, "now");
    client.send(...commands);
    await until("the commands are planned", () => now.mock.calls.length > 0);
    skipHour();
    service.release();
    await client.receiveMany(commands.length + 1);
    expect(await client.ask("PTTL", "n")).toBe(60_000);
  });

  it("counts anew if it has passed while the intents were placed", async () => {
    const { client, service } = await startTestServer();
    service.forceWrite = () => {
      service.forceWrite = () => undefined;
      skipHour();
      return undefined;
    };
    // So large a value is not staged.
    client.send(...multi(["SET", "a", "1".repeat(70_000), "EX", "60"], ["SET", "b", "1", "EX", "60"]));
    await client.receiveMany(4);
    expect(await client.ask("PTTL", "a")).toBe(60_000);
  });
});

describe("a call whose replicas never answer", () => {
  it("is refused at its deadline, also in the queue, and does not commit later", async () => {
    const { connect, service } = await startTestServer({ timeouts: { requestMs: 100 } });
    const client = connect();
    service.held = true;
    const first = client.ask("MSET", "a", "1", "b", "1");
    await until("the first call has begun", () => service.pending > 0);
    const replies = await Promise.all([first, connect().ask("MSET", "a", "2", "b", "2")]);
    expect(replies).toEqual([errorLike(/^NOQUORUM /), errorLike(/^BUSY /)]);
    service.release();
    await until("the attempt has ended", () => service.commits.figures.conflicts + service.commits.figures.refused > 0);
    expect([await client.ask("GET", "a"), await client.ask("GET", "b")]).toEqual([null, null]);
  });
});

describe("a client that leaves without reading", () => {
  it("has all its commands carried out", async () => {
    const { client, connect, service } = await startTestServer({ timeouts: { requestMs: 600_000 } });
    const other = connect();
    service.held = true;
    client.send(
      ...Array.from({ length: 30 }, () => [
        ...multi(["RPUSH", "q", "x"], ["INCR", "n"]),
        ["PUBLISH", "news", "x"],
      ]).flat(),
    );
    await until("the first transaction has begun", () => service.pending > 0);
    client.socket.resetAndDestroy();
    await until("the client is gone", async () =>
      JSON.stringify(await other.ask("INFO", "clients")).includes("connected_clients:1"),
    );
    service.release();
    await until("all are stored", async () => (await other.ask("LLEN", "q")) === 30);
    expect(await other.ask("GET", "n")).toEqual(bulk("30"));
  });
});
