// Goal: replies have the order of the commands, pipelined commands take effect in that order, and every
// bound holds. Method: a service that answers in random order and reads at random moments, or holds its answers back.
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { startTestServer, userEntry } from "../harness.ts";
import { bulk, OK } from "../sessions.ts";
import type { Reply } from "../../support/reply.ts";
import { SystemClock } from "../../../src/node/system-clock.ts";

const BUSY = { error: "BUSY too many requests are under way, try again later" };
const NOT_EXECUTED = { error: expect.stringMatching(/^BUSY not executed/) as string };

/** The replies of a single-threaded Redis. */
class Model {
  readonly #values = new Map<string, string>();

  run([name = "", ...args]: readonly string[]): Reply {
    const [key = "", value = ""] = args;
    switch (name) {
      case "SET":
        this.#values.set(key, value);
        return OK;
      case "GET":
        return this.#get(key);
      case "APPEND":
        this.#values.set(key, (this.#values.get(key) ?? "") + value);
        return this.#values.get(key)?.length ?? 0;
      case "DEL":
        return args.filter((one) => this.#values.delete(one)).length;
      case "MGET":
        return args.map((one) => this.#get(one));
      case "MSET":
        for (let i = 0; i < args.length; i += 2) this.#values.set(args[i] ?? "", args[i + 1] ?? "");
        return OK;
      case "DBSIZE":
        return this.#values.size;
      default:
        return { simple: "PONG" };
    }
  }

  #get(key: string): Reply {
    const value = this.#values.get(key);
    return value === undefined ? null : bulk(value);
  }
}

const key = fc.constantFrom("a", "b", "c");
const value = fc.stringMatching(/^[a-z]{1,4}$/);
const command: fc.Arbitrary<string[]> = fc.oneof(
  fc.tuple(fc.constant("SET"), key, value),
  fc.tuple(fc.constant("GET"), key),
  fc.tuple(fc.constant("APPEND"), key, value),
  fc.tuple(fc.constant("DEL"), key, key).filter(([, one, two]) => one !== two),
  fc.tuple(fc.constant("MGET"), key, key),
  fc.tuple(fc.constant("MSET"), key, value, key, value),
  fc.tuple(fc.constant("DBSIZE")),
  fc.tuple(fc.constant("PING")),
);

describe("a pipeline", () => {
  it.each(["connection", "key", "declared"] as const)(
    "answers as if its commands ran one after the other (order: %s)",
    async (order) => {
      const run = fc.property(fc.array(command, { maxLength: 60 }), fc.integer(), async (commands, seed) => {
        const { client, server } = await startTestServer({ parameters: { "command-order": order } }, {}, seed);
        const model = new Model();
        client.send(...commands);
        expect(await client.receiveMany(commands.length)).toEqual(commands.map((args) => model.run(args)));
        client.close();
        await server.close();
      });
      await fc.assert(run, { numRuns: 40 });
    },
  );

  it("runs commands on different keys concurrently after CLIENT ORDER KEY", async () => {
    const { client, service } = await startTestServer();
    expect(await client.ask("CLIENT", "ORDER", "KEY")).toEqual(OK);
    service.held = true;
    client.send(...Array.from({ length: 100 }, (_, index) => ["SET", `k${index}`, "v"]), ["PING"]);
    await expect.poll(() => service.pending).toBe(100);
    service.release();
    const replies = await client.receiveMany(101);
    expect(replies).toEqual([...Array.from({ length: 100 }, () => OK), { simple: "PONG" }]);
    expect([service.reads, service.writes]).toEqual([0, 100]);
  });

  it("runs commands on different keys concurrently for a user with the rule order=key", async () => {
    const users = [{ ...(await userEntry("web", "write", "secret")), rules: "order=key" }];
    const { client, service } = await startTestServer({ users });
    const writes = Array.from({ length: 100 }, (_, index) => ["SET", `k${index}`, "v"]);
    expect(await client.ask("AUTH", "web", "secret")).toEqual(OK);
    service.held = true;
    client.send(...writes);
    await expect.poll(() => service.pending).toBe(100);
    service.release();
    expect(await client.receiveMany(100)).toEqual(writes.map(() => OK));
  });

  it("pauses only after writes that leave dead keys, while collections cannot keep up (B4)", async () => {
    const { client, service } = await startTestServer();
    const [brakeTicks, timers] = [37, vi.spyOn(SystemClock.prototype, "after")];
    onTestFinished(() => timers.mockRestore());
    Object.defineProperty(service.budget, "brakeTicks", { get: () => brakeTicks, set: vi.fn() });
    const pauses = (): number => timers.mock.calls.filter(([ticks]) => ticks === brakeTicks).length;
    for (const command of ["SET k 1", "INCR k", "GET k"]) await client.ask(...command.split(" "));
    expect(pauses()).toBe(0);
    for (const command of ["SET k 1 EX 100", "DEL k"]) await client.ask(...command.split(" "));
    expect([await client.ask("GET", "k"), pauses()]).toEqual([null, 2]);
  });

  it("lets a script wait only for its declared keys with the rule order=declared", async () => {
    const users = [{ ...(await userEntry("web", "admin", "secret")), rules: "order=declared" }];
    const { client, service } = await startTestServer({ users });
    expect(await client.ask("AUTH", "web", "secret")).toEqual(OK);
    expect(JSON.stringify(await client.ask("ACL", "LIST"))).toContain("order=declared");
    service.held = true;
    const count = (name: string) => ["EVAL", "return redis.call('INCR', KEYS[1])", "1", name];
    client.send(["SET", "a", "5"], count("a"), count("b"), ["SET", "c", "v"], ["GET", "a"]);
    await expect.poll(() => service.pending).toBe(3);
    service.release();
    expect(await client.receiveMany(5)).toEqual([OK, 6, 1, OK, bulk("6")]);
  });

  it.each([
    ["key", ["1", "other"]],
    ["declared", ["0"]],
  ])(
    "keeps a script in order with all keys, and then writes without a transaction (order: %s)",
    async (order, keys) => {
      const { client, service } = await startTestServer();
      await client.ask("CLIENT", "ORDER", order);
      const writes = Array.from({ length: 20 }, (_, index) => ["SET", `k${index}`, "later"]);
      client.send(["SET", "k0", "earlier"], ["EVAL", "return redis.call('GET', 'k0')", ...keys], ...writes);
      expect(await client.receiveMany(22)).toEqual([OK, bulk("earlier"), ...writes.map(() => OK)]);
      expect(service.writes).toBe(21);
      client.send(
        ["EVAL", "return 1", ...keys],
        ["SET", "a", "1"],
        ["SET", "b", "2"],
        ["MGET", "a", "b"],
        ["DEL", "b"],
      );
      expect(await client.receiveMany(5)).toEqual([1, OK, OK, [bulk("1"), bulk("2")], 1]);
    },
  );

  describe("with the order by key, and writes between scripts", () => {
    const script = ["EVAL", "return redis.call('GET', 'k0')", "1", "other"];
    const series = (count: number) =>
      Array.from({ length: count }, (_, at) => [["SET", "k0", `${at}`], ["SET", `k${at + 1}`, "v"], script]).flat();
    const replies = (count: number) => Array.from({ length: count }, (_, at) => [OK, OK, bulk(`${at}`)]).flat();
    const start = () => startTestServer({ parameters: { "command-order": "key" } });

    it("writes without a transaction while few scripts wait", async () => {
      const { client, service } = await start();
      client.send(script, ...series(3));
      expect(await client.receiveMany(10)).toEqual([null, ...replies(3)]);
      expect(service.writes).toBe(6);
    });

    it("commits a long pipeline together", async () => {
      const { client, service } = await start();
      const written: string[] = [];
      service.forceWrite = (name) => void written.push(name);
      client.send(script, ...series(50));
      expect(await client.receiveMany(151)).toEqual([null, ...replies(50)]);
      expect(written.filter((name) => name === "uk0").length).toBeLessThan(25);
    });

    it("refuses the script behind a failed write", async () => {
      const { client, service } = await start();
      service.forceWrite = (name) => (name === "uk1" ? { status: "unknown", message: "doubt" } : undefined);
      client.send(script, ...series(2));
      const refused = { error: expect.stringMatching(/^BUSY not executed/) as string };
      expect(await client.receiveMany(7)).toEqual([
        null,
        OK,
        { error: "UNKNOWN doubt" },
        ...Array<unknown>(4).fill(refused),
      ]);
    });
  });

  it("uses one read for the reads of a key that arrive together", async () => {
    const { client, service } = await startTestServer();
    client.send(["SET", "a", "1"], ["PING"]);
    await client.receiveMany(2);
    client.send(...Array.from({ length: 16 }, () => ["GET", "a"]));
    expect(await client.receiveMany(16)).toEqual(Array.from({ length: 16 }, () => bulk("1")));
    expect(service.reads).toBeLessThanOrEqual(2);
  });

  it("shows a version only together with its value", async () => {
    const { client } = await startTestServer();
    client.send(["SET", "a", "1"], ["VGET", "a"], ["SET", "a", "2"], ["VGET", "a"]);
    expect(await client.receiveMany(4)).toEqual([OK, [1, bulk("1")], OK, [2, bulk("2")]]);
  });

  it("writes no intent for the keys that it reads between writes (T23)", async () => {
    const { client, service } = await startTestServer();
    const written = new Set<string>();
    service.forceWrite = (name) => void written.add(name);
    client.send(["GET", "x"], ["SET", "a", "1"], ["GET", "y"], ["SET", "b", "1"], ["GET", "z"]);
    expect(await client.receiveMany(5)).toEqual([null, OK, null, OK, null]);
    expect([...written]).toEqual(["ua", "ub"]);
  });

  it("commits reads and writes that take turns on one key together", async () => {
    const { client, service } = await startTestServer();
    const counts = Array.from({ length: 50 }, (_, at) => at + 1);
    client.send(
      ...counts.flatMap(() => [
        ["INCR", "a"],
        ["GET", "a"],
      ]),
    );
    expect(await client.receiveMany(100)).toEqual(counts.flatMap((count) => [count, bulk(String(count))]));
    expect(service.writes + service.reads).toBeLessThan(15);
  });

  it("reads the key behind a SET with a condition or an expiry time", async () => {
    const { client } = await startTestServer();
    client.send(["SET", "a", "1", "XX"], ["GET", "a"], ["SET", "b", "1", "PXAT", "1"], ["GET", "b"]);
    expect(await client.receiveMany(4)).toEqual([null, null, OK, null]);
  });

  it("answers thousands of commands", async () => {
    const { client, service } = await startTestServer();
    const count = 5000;
    client.send(...Array.from({ length: count }, (_, index) => ["SET", `k${index}`, "v"]));
    const replies = await client.receiveMany(count);
    expect(replies.every((reply) => JSON.stringify(reply) === JSON.stringify(OK))).toBe(true);
    expect(service.maxPending).toBeLessThanOrEqual(1024);
  });

  it("is slowed down and not closed when its replies exceed the output bound", async () => {
    const { client } = await startTestServer({}, { softOutputBytes: 10_000 });
    await client.ask("SET", "big", "x".repeat(50_000));
    client.send(
      ...Array.from({ length: 200 }, () => ["GET", "big"]),
      ...Array.from({ length: 200 }, () => ["COMMAND"]),
    );
    const replies = await client.receiveMany(400);
    expect(replies.slice(0, 200).every((reply) => JSON.stringify(reply).length > 50_000)).toBe(true);
    expect(replies.slice(200).every((reply) => Array.isArray(reply))).toBe(true);
  });

  it("is answered completely after the client has ended its side", async () => {
    const { client } = await startTestServer();
    client.send(["SET", "a", "1"], ["GET", "a"]);
    client.socket.end();
    expect(await client.receiveMany(3)).toEqual([OK, bulk("1"), undefined]);
  });

  it("takes a long command right behind AUTH", async () => {
    const { client } = await startTestServer({ users: [await userEntry("app", "write", "secret")] });
    const long = "x".repeat(20_000);
    client.send(["AUTH", "app", "secret"], ["SET", "a", long], ["GET", "a"]);
    expect(await client.receiveMany(3)).toEqual([OK, OK, bulk(long)]);
  });

  it("ends with QUIT", async () => {
    const { client } = await startTestServer();
    client.send(["SET", "a", "1"], ["QUIT"], ["PING"]);
    expect(await client.receiveMany(3)).toEqual([OK, OK, undefined]);
  });

  it("omits the replies that CLIENT REPLY switches off", async () => {
    const { client } = await startTestServer();
    client.send(["CLIENT", "REPLY", "SKIP"], ["SET", "a", "1"], ["GET", "a"]);
    expect(await client.receive()).toEqual(bulk("1"));
    client.send(["CLIENT", "REPLY", "OFF"], ["PING"], ["GET", "a"], ["CLIENT", "REPLY", "ON"], ["PING"]);
    expect(await client.receiveMany(2)).toEqual([OK, { simple: "PONG" }]);
  });
});

describe("outcomes", () => {
  const message = "forced by the test";

  it.each(["NOQUORUM", "BUSY", "DISKFULL", "CORRUPT", "LOADING"] as const)(
    "%s is the prefix of its error",
    async (code) => {
      const { client, service } = await startTestServer();
      service.forceWrite = () => ({ status: "not-applied", code, message });
      service.forceRead = () => ({ status: "refused", code, message });
      const error = { error: `${code} ${message}` };
      for (const args of [
        ["SET", "a", "1"],
        ["INCR", "a"],
        ["DEL", "a"],
        ["MSET", "a", "1"],
      ]) {
        expect(await client.ask(...args)).toEqual(error);
      }
      const advice = ["DISKFULL", "OOM", "CORRUPT"].includes(code) ? ". No key was deleted: send a DEL for each" : "";
      expect(await client.ask("DEL", "a", "b")).toEqual({ error: error.error + advice });
      for (const args of [
        ["GET", "a"],
        ["MGET", "a", "b"],
        ["EXISTS", "a"],
        ["TTL", "a"],
        ["VGET", "a"],
      ]) {
        expect(await client.ask(...args)).toEqual(error);
      }
    },
  );

  it("FAILED has no prefix of its own", async () => {
    const { client, service } = await startTestServer();
    service.forceWrite = () => ({ status: "not-applied", code: "FAILED", message });
    service.forceRead = () => ({ status: "refused", code: "FAILED", message });
    for (const words of [
      ["SET", "a", "1"],
      ["GET", "a"],
      ["MGET", "a", "b"],
      ["WATCH", "a"],
    ]) {
      expect(await client.ask(...words)).toEqual({ error: `ERR ${message}` });
    }
  });

  it("a write of unknown outcome is answered UNKNOWN, never OK and never another error", async () => {
    const { client, service } = await startTestServer();
    service.forceWrite = () => ({ status: "unknown", message });
    for (const args of [
      ["SET", "a", "1"],
      ["SET", "a", "1", "NX"],
      ["INCR", "a"],
      ["EXPIRE", "a", "1"],
      ["VSET", "a", "1", "0"],
    ]) {
      expect(await client.ask(...args)).toEqual({ error: `UNKNOWN ${message}` });
    }
  });
});

const BY_KEY = { parameters: { "command-order": "key" } } as const;

describe("bounds", () => {
  it("commands beyond the total wait for their turn and are never refused", async () => {
    const { connect, service } = await startTestServer(BY_KEY, { maxInFlight: 10 });
    const clients = Array.from({ length: 50 }, () => connect());
    service.held = true;
    for (const [number, client] of clients.entries()) {
      client.send(...Array.from({ length: 16 }, (_, index) => ["SET", `k${number}-${index}`, "v"]));
    }
    await expect.poll(() => service.pending).toBe(10);
    service.release();
    for (const client of clients) expect(await client.receiveMany(16)).toEqual(Array.from({ length: 16 }, () => OK));
    expect(service.maxPending).toBe(10);
    expect(JSON.stringify(await connect().ask("INFO", "plogdb"))).toContain("requests_refused_busy:0");
  });

  it("at the total, reads, transactions, commands on many keys and on one key wait too", async () => {
    const { connect, service } = await startTestServer({}, { maxInFlight: 1 });
    const [first, client] = [connect(), connect()];
    service.held = true;
    first.send(["SET", "x", "1"]);
    await expect.poll(() => service.pending).toBe(1);
    client.send(["MSET", "a", "1", "b", "2"], ["MGET", "a", "b"], ["GET", "a"], ["MULTI"], ["INCR", "a"], ["EXEC"]);
    client.socket.end();
    await expect.poll(async () => JSON.stringify(await connect().ask("INFO", "plogdb"))).toContain("clients_waiting:1");
    service.release();
    const expected = [OK, [bulk("1"), bulk("2")], bulk("1"), OK, { simple: "QUEUED" }, [2], undefined];
    expect(await client.receiveMany(7)).toEqual(expected);
  });

  it("a node that completes nothing refuses commands after the timeout of a request", async () => {
    const { connect, service } = await startTestServer({ timeouts: { requestMs: 200 } }, { maxInFlight: 1 });
    const [client, other, operator] = [connect(), connect(), connect()];
    service.held = true;
    client.send(["SET", "a", "1"]);
    await expect.poll(() => service.pending).toBe(1);
    other.send(["SET", "b", "1"], ["GET", "b"], ["MSET", "b", "1"], ["PING"]);
    expect(await operator.ask("REPLICA", "VERIFY")).not.toHaveProperty("error");
    expect(JSON.stringify(await operator.ask("REPLICA", "STATUS"))).toContain("serving");
    expect(await other.receiveMany(4)).toEqual([BUSY, NOT_EXECUTED, NOT_EXECUTED, { simple: "PONG" }]);
    expect(JSON.stringify(await operator.ask("INFO", "plogdb"))).toContain("requests_refused_busy:3");
    service.release();
    expect(await client.receiveMany(1)).toEqual([OK]);
    expect(await other.ask("SET", "b", "1")).toEqual(OK);
  });

  it.each([
    ["SET", "b", "v", "IFEQ"],
    ["SET", "b", "v", "IFNE"],
    ["DELEX", "b", "IFEQ"],
    ["DELIFEQ", "b"],
    ["SET", "b"],
  ])("values beyond the total of bytes wait, those of conditions too: %s %s %s %s", async (...words) => {
    const { client, service } = await startTestServer({}, { maxInFlightBytes: 1000 });
    service.held = true;
    client.send(["SET", "a", "x".repeat(600)], [...words, "x".repeat(600)], ["SET", "c", "x".repeat(2000)]);
    await expect.poll(() => service.pending).toBe(1);
    service.release();
    const replies = await client.receiveMany(3);
    expect(JSON.stringify(replies)).not.toContain("error");
    expect(service.maxPending).toBe(1);
  });

  it("a command on many keys has a bounded number of operations at the node", async () => {
    const { client, service } = await startTestServer({}, { maxInFlight: 50 });
    const pairs = Array.from({ length: 2000 }, (_, index) => [`k${index}`, "v"]).flat();
    expect(await client.ask("MSET", ...pairs)).toEqual(OK);
    expect(service.maxPending).toBeLessThanOrEqual(256);
    expect(await client.ask("DBSIZE")).toBe(2000);
  });

  it("keys and values beyond their bounds are refused, and the connection stays open", async () => {
    const { client } = await startTestServer({}, { maxKeyBytes: 1024 });
    const tooLong = { error: "ERR key is too long (1025 bytes; the limit is 1024)" };
    expect(await client.ask("SET", "k".repeat(1025), "v")).toEqual(tooLong);
    expect(await client.ask("GET", "k".repeat(1025))).toEqual(tooLong);
    client.raw("*4\r\n$5\r\nSETEX\r\n$1\r\na\r\n$1048577\r\n");
    expect(JSON.stringify(await client.receive())).toMatch(/1048577 bytes is too large .*1048576 by storage.maxValue/);
    client.raw(`${"x".repeat((1 << 20) + 1)}\r\n$1\r\nv\r\n`);
    expect(await client.ask("SET", "a", "x".repeat((1 << 20) + 1))).toHaveProperty("error");
    expect(await client.ask("SET", "a", "x".repeat(1 << 20))).toEqual(OK);
    expect(await client.ask("SETRANGE", "a", String(2 ** 29 - 1), "y")).toBe(2 ** 29);
    expect(await client.ask("APPEND", "a", "y")).toEqual({
      error: "ERR string exceeds maximum allowed size (512 MiB)",
    });
    expect(await client.ask("STRLEN", "a")).toBe(2 ** 29);
  });

  it("a protocol error is reported behind earlier replies, and closes the connection", async () => {
    const { client } = await startTestServer();
    client.send(["SET", "a", "1"]);
    client.raw("*1\r\n!bad\r\n");
    expect(await client.receiveMany(3)).toEqual([
      OK,
      { error: "ERR Protocol error: expected '$', got '!'" },
      undefined,
    ]);
  });

  it("a browser gets an error, and the connection closes", async () => {
    const { client } = await startTestServer();
    client.raw("POST / HTTP/1.1\r\nHost: x\r\n\r\n");
    expect(await client.receiveMany(2)).toEqual([{ error: "ERR Protocol error: this is not an HTTP port" }, undefined]);
  });

  it("connections beyond the bound are refused", async () => {
    const { connect } = await startTestServer({}, { maxClients: 1 });
    expect(await connect().ask("PING")).toEqual({ simple: "PONG" });
    expect(await connect().receiveMany(2)).toEqual([{ error: "ERR max number of clients reached" }, undefined]);
  });

  it("incomplete commands beyond the total close their connection", async () => {
    const { client } = await startTestServer({}, { maxPartialBytes: 10_000 });
    client.raw(`*2\r\n$4\r\nECHO\r\n$50000\r\n${"x".repeat(20_000)}`);
    expect(await client.receiveMany(2)).toEqual([
      { error: "ERR Protocol error: too many unfinished commands on this server" },
      undefined,
    ]);
  });

  it("pending replies beyond the bound close their connection", async () => {
    const { connect, client, service } = await startTestServer(BY_KEY, { maxOutputBytes: 200_000 });
    const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);
    for (const one of keys) await client.ask("SET", one, "x".repeat(100_000));
    service.held = true;
    client.send(...keys.map((one) => ["GET", one]));
    await expect.poll(() => service.pending).toBe(50);
    service.release();
    await client.untilEnded();
    expect(await connect().ask("PING")).toEqual({ simple: "PONG" });
  });

  it("operations of a closed connection leave the total when the node answers them", async () => {
    const { connect, client, service } = await startTestServer(BY_KEY, { maxInFlight: 20 });
    service.held = true;
    client.send(...Array.from({ length: 10 }, (_, index) => ["SET", `k${index}`, "v"]), ["MGET", "x", "y", "z"]);
    await expect.poll(() => service.pending).toBe(13);
    client.socket.resetAndDestroy();
    const other = connect();
    await expect.poll(async () => JSON.stringify(await other.ask("INFO", "clients"))).toContain("connected_clients:1");
    expect(JSON.stringify(await other.ask("INFO", "plogdb"))).toContain("requests_in_flight:13");
    service.release();
    await expect.poll(async () => JSON.stringify(await other.ask("INFO", "plogdb"))).toContain("requests_in_flight:0");
  });

  it("a connection without a first command is closed only if it has to log in", async () => {
    const open = await startTestServer({}, { handshakeMs: 1 });
    const spare = open.connect();
    const guarded = await startTestServer({ users: [await userEntry("app", "write", "secret")] }, { handshakeMs: 1 });
    await guarded.connect().untilEnded();
    expect(await spare.ask("PING")).toEqual({ simple: "PONG" });
  });
});

describe("closing", () => {
  it("answers all commands that have arrived, including waiting ones", async () => {
    const { client, server, service } = await startTestServer(BY_KEY, { maxInFlight: 2 });
    service.held = true;
    client.send(...Array.from({ length: 20 }, (_, index) => ["APPEND", `k${index % 3}`, "x"]), ["GET", "k0"]);
    await expect.poll(() => service.pending).toBe(2);
    const closed = server.close();
    service.release();
    const lengths = Array.from({ length: 20 }, (_, index) => 1 + Math.floor(index / 3));
    expect(await client.receiveMany(22)).toEqual([...lengths, bulk("x".repeat(7)), undefined]);
    client.close();
    await closed;
  });

  it("answers pending commands and accepts no further ones", async () => {
    const { client, server, service } = await startTestServer();
    service.held = true;
    client.send(["SET", "a", "1"]);
    await expect.poll(() => service.pending).toBe(1);
    const closed = server.close();
    service.release();
    expect(await client.receiveMany(2)).toEqual([OK, undefined]);
    client.close();
    await closed;
  });
});
