// Goal: calls of the executor keep the order of their connection, have their effects once, and fail without harming the
// other calls of their batch (C5 to C10). Method: a server with the real executor and script thread, over a service in
// memory that answers in random order.
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Random } from "../../src/base/random.ts";
import { userKey } from "../../src/base/key.ts";
import { ScriptThread } from "../../src/redis/scripts/script-thread.ts";
import { ShortRuns } from "../../src/redis/scripts/short-runs.ts";
import { until } from "../support/processes.mjs";
import { IGNORE_REPLIES } from "../../src/values/keys.ts";
import { startTestServer, testConfig } from "./harness.ts";
import { bulk, error, errorLike, OK } from "./sessions.ts";

const LOST = { status: "failed", reason: "version", version: 0, result: null } as const;
const FILL = "for i = 1, ARGV[1] do redis.call('rpush', KEYS[1], ('x'):rep(200) .. i) end";

function randomCommands(random: Random): string[][] {
  const key = (): string => `k${random.below(5)}`;
  const value = (): string => String(random.below(100));
  const forms = [
    () => [["SET", key(), value()]],
    () => [["GET", key()]],
    () => [["INCR", key()]],
    () => [["DEL", key()]],
    () => [["DEL", key(), key()]],
    () => [["MSET", key(), value(), key(), value()]],
    () => [["MGET", key(), key()]],
    () => [["RPUSH", key(), value()]],
    () => [["LRANGE", key(), "0", "-1"]],
    () => [["RENAME", key(), key()]],
    () => [["EVAL", "return redis.pcall('incr', KEYS[1])", "1", key()]],
    () => [["EVAL", "return redis.pcall('append', ARGV[1], 1)", "0", key()]],
    () => [["MULTI"], ["INCR", key()], ["TYPE", key()], ["EXEC"]],
  ].filter((_, at) => at < 2 || random.chance(0.6));
  return Array.from({ length: 200 }, () => forms[random.below(forms.length)]?.() ?? []).flat();
}

describe("a burst of scripts that takes longer than a request may", { tags: "slow" }, () => {
  it.each([
    ["one key", () => "k"],
    ["different keys", (at: number) => `k${at}`],
  ])("waits and is not refused: %s", async (_, keyOf) => {
    const { connect } = await startTestServer({ timeouts: { requestMs: 2500 } });
    const slow = "for i = 1, 6e6 do end return redis.call('incr', KEYS[1])";
    const clients = Array.from({ length: 90 }, connect);
    const replies = await Promise.all(clients.map((client, at) => client.ask("EVAL", slow, "1", keyOf(at))));
    expect(replies.filter((reply) => typeof reply !== "number")).toEqual([]);
  });
});

describe("a pipeline", () => {
  it("gets the same replies as its commands one by one", async () => {
    const { connect } = await startTestServer();
    const [single, pipelined] = [connect(), connect()];
    await pipelined.ask("SELECT", "1");
    for (let seed = 1; seed <= 12; seed++) {
      const commands = randomCommands(new Random(seed));
      const expected = [];
      for (const command of commands) expected.push(await single.ask(...command));
      pipelined.send(...commands);
      expect(await pipelined.receiveMany(commands.length), `seed ${seed}`).toEqual(expected);
    }
  });

  it("goes on while a GET waits for the SET of its key, with the order by key", async () => {
    const { client, service } = await startTestServer({ parameters: { "command-order": "key" } });
    service.held = true;
    for (let at = 0; at < 50; at++) client.send(["SET", `k${at}`, "v"], ["GET", `k${at}`]);
    await expect.poll(() => service.writes).toBe(50);
    expect(service.reads).toBe(0);
    service.release();
    expect((await client.receiveMany(100)).slice(-2)).toEqual([OK, bulk("v")]);
  });

  it("commits its calls on one key together", async () => {
    const { client, service } = await startTestServer();
    client.send(
      ...Array.from({ length: 100 }, (_, at) => (at % 2 === 0 ? ["HINCRBY", "h", "f", "1"] : ["EXPIRE", "h", "99"])),
    );
    expect((await client.receiveMany(100)).at(-2)).toBe(50);
    expect(service.writes).toBeLessThan(5);
  });

  it("shows a version that no later change of the same batch shares", async () => {
    const { client } = await startTestServer();
    client.send(["SETBIT", "a", "1", "1"], ["VGET", "a"], ["SET", "a", "x"], ["VSET", "a", "y", "1"]);
    expect(await client.receiveMany(4)).toEqual([0, [1, bulk("@")], OK, null]);
  });
});

describe("a message", () => {
  const transaction = [["MULTI"], ["SET", "a", "1"], ["PUBLISH", "news", "1"], ["EXEC"]];
  const message = (text: string) => ["message", "news", text].map(bulk);

  async function subscribed() {
    const { client, connect, service } = await startTestServer();
    const subscriber = connect();
    await subscriber.ask("SUBSCRIBE", "news");
    return { client, connect, service, subscriber };
  }

  it("of a transaction is sent although its client has gone", async () => {
    const { client, connect, service, subscriber } = await subscribed();
    const other = connect();
    const id = JSON.stringify(await client.ask("CLIENT", "ID"));
    service.held = true;
    client.send(...transaction);
    await until("the transaction has begun", () => service.pending > 0);
    await other.ask("CLIENT", "KILL", "ID", id);
    await other.ask("PING");
    service.release();
    await other.ask("SETBIT", "a", "0", "1");
    await other.ask("PUBLISH", "news", "last");
    expect(await subscriber.receive()).toEqual(message("1"));
  });

  it("keeps its place among those of its connection, and is dropped with its transaction", async () => {
    const { client, subscriber } = await subscribed();
    const script = (text: string) => ["EVAL", "redis.call('publish', 'news', ARGV[1])", "1", "a", text];
    await client.ask(...script("0"));
    client.send(...transaction, ["PUBLISH", "news", "2"], script("3"), ["PUBLISH", "news", "4"]);
    client.send(["WATCH", "a"], ["DEL", "a"], ...transaction, ["PUBLISH", "news", "5"]);
    expect((await client.receiveMany(4)).at(-1)).toEqual([OK, 1]);
    expect(await subscriber.receiveMany(6)).toEqual(["0", "1", "2", "3", "4", "5"].map(message));
  });

  it("contains no part of a reply that was switched off", async () => {
    const { client, subscriber } = await subscribed();
    client.send(["CLIENT", "REPLY", "OFF"], ["MULTI"], ["PUBLISH", "news", "1"], ["EXEC"]);
    expect(await subscriber.receive()).toEqual(message("1"));
  });
});

describe("a script", () => {
  it("publishes once although it runs several times, and not at all if it fails to commit", async () => {
    const { client, connect, service } = await startTestServer();
    const subscriber = connect();
    await subscriber.ask("SUBSCRIBE", "news");
    const script = "redis.call('publish', 'news', ARGV[1]) return redis.call('incr', KEYS[1])";
    let losses = 2;
    service.forceWrite = (_key, { kind }) => (kind === "replace" && losses-- > 0 ? LOST : undefined);
    expect(await client.ask("EVAL", script, "1", "n", "first")).toBe(1);
    service.forceWrite = () => ({ status: "not-applied", code: "NOQUORUM", message: "alone" });
    expect(await client.ask("EVAL", script, "1", "n", "refused")).toEqual(error("NOQUORUM alone"));
    await client.ask("PUBLISH", "news", "last");
    expect(await subscriber.receiveMany(2)).toEqual(
      ["first", "last"].map((text) => ["message", "news", text].map(bulk)),
    );
  });

  it("succeeds although it would loop if an undeclared key were absent", async () => {
    const { client } = await startTestServer({ timeouts: { requestMs: 60_000 } });
    await client.ask("SET", "flag", "1");
    expect(await client.ask("EVAL", "local v = redis.call('get', 'flag') while not v do end return v", "0")).toEqual(
      bulk("1"),
    );
  });

  it("runs once if an undeclared key is as a script left it, and sees any change of it", async () => {
    const { client } = await startTestServer();
    const runs = vi.spyOn(ScriptThread.prototype, "run");
    onTestFinished(() => runs.mockRestore());
    // The thread and the event loop each have their guesses, and a busy machine would choose between them.
    const onLoop = vi.spyOn(ShortRuns.prototype, "run").mockReturnValue(null);
    onTestFinished(() => onLoop.mockRestore());
    const count = () => client.ask("EVAL", "return {redis.call('incr', 'n'), redis.call('expiretime', 'n')}", "0");
    expect([await count(), await count(), runs.mock.calls.length]).toEqual([[1, -1], [2, -1], 2]);
    await client.ask("SET", "n", "7");
    expect(await count()).toEqual([8, -1]);
    await client.ask("EXPIREAT", "n", "9999999999");
    expect(await count()).toEqual([9, 9_999_999_999]);
    await client.ask("DEL", "n");
    expect(await count()).toEqual([1, -1]);
  });

  it("frees the pages of an undeclared key that it deletes", async () => {
    const { client, service } = await startTestServer();
    await client.ask("EVAL", FILL, "1", "q", "200");
    expect(service.storedPages.size).toBeGreaterThan(0);
    await client.ask("EVAL", "redis.call('del', 'q')", "0");
    expect(service.storedPages.size).toBe(0);
  });

  it("that never ends fails alone, although other runs went to the thread with it", async () => {
    // The others wait until the script is stopped and a new thread has started, which can take long on a busy machine.
    const { connect } = await startTestServer({ timeouts: { ...testConfig().timeouts, requestMs: 120_000 } });
    const script = "while KEYS[1] == 'c' do end return redis.call('incr', KEYS[1])";
    const replies = await Promise.all(["a", "b", "c", "d", "e"].map((key) => connect().ask("EVAL", script, "1", key)));
    expect(replies).toEqual([1, 1, errorLike(/was stopped after/), 1, 1]);
  });

  it("walks through pages that its thread does not have", async () => {
    const { client } = await startTestServer();
    await client.ask("RPUSH", "q", ...Array.from({ length: 1500 }, () => "x".repeat(200)));
    const drain =
      "local n = 0 while redis.call('llen', KEYS[1]) > 0 do redis.call('lpop', KEYS[1]) n = n + 1 end return n";
    expect(await client.ask("EVAL", drain, "1", "q")).toBe(1500);
  });

  it("that is stopped changes nothing, and the commands around it succeed", async () => {
    const { client } = await startTestServer();
    const stopped = "redis.call('set', 'a', 9) redis.call('set', 'b', 9) local t = {} t[1] = t return t";
    client.send(["EVAL", "return redis.call('incr', 'a')", "0"], ["EVAL", stopped, "0"], ["INCR", "a"], ["GET", "b"]);
    expect(await client.receiveMany(4)).toEqual([1, errorLike(/stack limit/), 2, null]);
  });

  it("is refused beyond the limit of keys", async () => {
    const { client } = await startTestServer();
    const script =
      "for i = 0, 170 do local t = {} for j = 1, 100 do t[j] = i .. ':' .. j end redis.call('del', 'a', unpack(t)) end";
    await client.ask("SET", "a", "1");
    expect(await client.ask("EVAL", script, "0")).toEqual(
      errorLike(/at most 16384 keys \(limits.maxCallKeys\); nothing was changed/),
    );
    expect(await client.ask("EXISTS", "a")).toBe(1);
  });
});

describe("a call", () => {
  it.each([
    ["UNWATCH", [OK], 0],
    ["WATCH a b", { nullArray: true }, 1],
  ])("loses to a new stamp of an absent key only if it depends on the stamp: %s", async (first, reply, conflicts) => {
    const { client, service } = await startTestServer();
    await client.ask(...first.split(" "));
    service.forceWrite = (key) => {
      if (!key.endsWith("b")) return undefined; // the transaction names the stamp of its primary key
      service.forceWrite = () => undefined;
      // A value that has expired already leaves the key absent, with a higher stamp, as a collection does.
      const set = {
        kind: "set",
        value: Buffer.from("x"),
        expiryMs: 1,
        condition: { kind: "none" },
        returnOld: false,
      } as const;
      service.write(key, set, IGNORE_REPLIES, 0);
      return undefined;
    };
    client.send(["MULTI"], ["MSET", "a", "1", "b", "1"], ["EXEC"]);
    expect((await client.receiveMany(3)).at(-1)).toEqual(reply);
    expect(service.commits.figures.conflicts).toBe(conflicts);
  });

  it("that joins a batch after its claim sees a write that ended before it arrived", async () => {
    const { client, service } = await startTestServer();
    const { commits, executor } = service;
    const key = userKey("k");
    const claim = commits.claim.bind(commits);
    const claimed = new Promise<() => void>((resolve) => {
      commits.claim = (keys, ageMs, ms, done) => claim(keys, ageMs, ms, (all) => resolve(() => done(all)));
    });
    service.forceWrite = (_key, { kind }) => (kind === "replace" ? LOST : undefined);
    let runs = 0;
    // It loses, claims the key, and then has nothing to change.
    executor.submit(
      { keys: [key], access: "write", run: (keys) => runs++ > 0 || keys.setString(key, Buffer.from("x")) },
      () => undefined,
    );
    const goOn = await claimed;
    commits.release([key]);
    const set = {
      kind: "set",
      value: Buffer.from("v"),
      expiryMs: 0,
      condition: { kind: "none" },
      returnOld: false,
    } as const;
    await new Promise((onWrite) => service.write(key, set, { ...IGNORE_REPLIES, onWrite }, 0));
    const seen = new Promise((done) =>
      executor.submit({ keys: [key], access: "write", run: (keys) => keys.kindOf(key) }, done),
    );
    goOn();
    expect(await seen).toEqual({ status: "ok", result: "string" });
    expect(await client.ask("GET", "k")).toEqual(bulk("v"));
  });

  it("is stopped if it is a transaction that would block the node for minutes", { tags: "slow" }, async () => {
    const { client } = await startTestServer();
    client.send(["MULTI"], ["MSET", "a", "ab".repeat(1000), "b", "ba".repeat(1000)]);
    client.raw(`${"LCS a b LEN\r\n".repeat(20_000)}EXEC\r\nEXISTS a b\r\n`);
    expect((await client.receiveMany(20_004)).slice(-2)).toEqual([errorLike(/may compute .*nothing was changed/), 0]);
  });

  it("does not run again after a later call whose outcome is unknown", async () => {
    const { client, service } = await startTestServer();
    service.forceWrite = () => ({ status: "unknown", message: "who knows" });
    client.send(["LPOP", "q"], ["RPUSH", "q", "a"], ["LLEN", "q"]);
    expect(await client.receiveMany(3)).toEqual([
      error("UNKNOWN who knows"),
      error("UNKNOWN who knows"),
      errorLike(/^BUSY /),
    ]);
    expect(service.writes).toBe(1);
  });

  it("changes no key if one of them is refused", async () => {
    const { client, service } = await startTestServer();
    service.forceWrite = (key) =>
      key === "ub" ? { status: "not-applied", code: "NOQUORUM", message: "alone" } : undefined;
    expect(await client.ask("MSET", "a", "1", "b", "1", "c", "1")).toEqual(error("NOQUORUM alone"));
    expect(await client.ask("EXISTS", "a", "b", "c")).toBe(0);
  });

  it("reports a lost page instead of a shorter structure, and DEL still works", async () => {
    const { client, service } = await startTestServer();
    await client.ask("EVAL", FILL, "1", "q", "200");
    service.storedPages.clear();
    expect(await client.ask("LRANGE", "q", "0", "-1")).toEqual(errorLike(/^CORRUPT /));
    expect(await client.ask("DEL", "q")).toBe(1);
  });

  it("is refused as a whole if it is an MSET, MGET or DEL beyond the limits", async () => {
    const { client } = await startTestServer();
    const keys = Array.from({ length: 16_385 }, (_, at) => `k${at}`);
    await client.must("SET", "k0", "old");
    client.send(["MSET", ...keys.flatMap((key) => [key, "1"])], ["MGET", ...keys], ["DEL", ...keys]);
    expect(await client.receiveMany(3)).toEqual(new Array(3).fill(errorLike(/at most 16384 keys/)));
    expect([await client.must("GET", "k0"), await client.must("DBSIZE")]).toEqual(["old", 1]);
  });

  it("counts keys whose values exceed the limit of output", async () => {
    const { client } = await startTestServer({}, { maxOutputBytes: 100_000 });
    await client.ask("SET", "a", "x".repeat(60_000));
    expect(await client.ask("EXISTS", "a", "a", "a", "b")).toBe(3);
  });

  it("copies, renames and moves a large structure with its expiry", async () => {
    const { client } = await startTestServer();
    await client.ask("EVAL", FILL, "1", "a", "200");
    const elements = await client.ask("LRANGE", "a", "0", "-1");
    client.send(
      ["EXPIREAT", "a", "9999999999"],
      ["COPY", "a", "b"],
      ["RENAMENX", "a", "b"],
      ["RENAME", "b", "a"],
      ["MOVE", "a", "2"],
    );
    client.send(["EXISTS", "a", "b"], ["SELECT", "2"], ["EXPIRETIME", "a"], ["LRANGE", "a", "0", "-1"]);
    expect(await client.receiveMany(9)).toEqual([1, 1, 0, OK, 1, 0, OK, 9_999_999_999, elements]);
  });
});
