// Goal: with configured users, no connection can do more than its role allows, whatever it sends in whatever order.
// Method: a server with a simulated service, and raw RESP.
import { beforeAll, describe, expect, it } from "vitest";
import { hashPassword, type UserEntry } from "../../src/config/index.ts";
import { parsePasswordHash, verifyPassword } from "../../src/config/password.ts";
import { startTestServer, testConfig, userEntry } from "./harness.ts";
import { errorLike, OK } from "./sessions.ts";

const NO_AUTH = { error: "NOAUTH Authentication required." };
const WRONG = { error: "WRONGPASS invalid username-password pair or user is disabled." };

let users: readonly UserEntry[] = [];

beforeAll(async () => {
  users = [
    await userEntry("default", "read", "look"),
    await userEntry("app", "write", "pass word"),
    await userEntry("root", "admin", "s3cret"),
  ];
});

/** For tests that check dozens of passwords. Each check needs much CPU time. */
const start = () => startTestServer({ users });

describe("passwords", () => {
  it("are verified by their hash, and each hash has its own salt", async () => {
    const [one, two] = [await hashPassword("p"), await hashPassword("p")];
    expect(one).not.toBe(two);
    for (const text of [one, two]) {
      const hash = parsePasswordHash(text);
      if (hash === null) throw new Error(text);
      expect([await verifyPassword("p", hash), await verifyPassword("P", hash)]).toEqual([true, false]);
    }
  });

  it("refuses invalid hashes, and hashes that need too much memory", () => {
    const good = "scrypt$16384$8$1$AAAAAAAAAAAAAAAAAAAAAA==$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    expect(parsePasswordHash(good)).not.toBeNull();
    for (const bad of [
      "",
      "secret",
      good.replace("16384", "16383"),
      good.replace("16384", "512"),
      good.replace("16384", "4194304"),
      good.replace("$8$", "$0$"),
      good.replace("$1$", "$17$"),
      good.replace("AAAAAAAAAAAAAAAAAAAAAA==", "AAAA"),
    ]) {
      expect(parsePasswordHash(bad), bad).toBeNull();
    }
  });
});

describe("an unauthenticated connection", () => {
  it("may only authenticate, greet and quit", async () => {
    const { client } = await start();
    for (const words of [["GET", "k"], ["SET", "k", "v"], ["PING"], ["INFO"], ["MULTI"], ["NOSUCH"], ["SHUTDOWN"]]) {
      expect(await client.ask(...words), words[0]).toEqual(NO_AUTH);
    }
    expect(await client.ask("HELLO", "3")).toEqual(errorLike(/^NOAUTH HELLO must be/));
    expect(await client.ask("RESET")).toEqual({ simple: "RESET" });
    expect(await client.ask("QUIT")).toEqual(OK);
  });

  it("cannot send long commands", async () => {
    const { connect } = await start();
    const many = connect();
    many.send(["AUTH", ...Array.from({ length: 10 }, () => "x")]);
    expect(await many.receive()).toEqual({
      error: "ERR Protocol error: invalid multibulk length (11 arguments; the limit is 10)",
    });
    const long = connect();
    expect(await long.ask("AUTH", "app", "x".repeat(16 * 1024 + 1))).toEqual(errorLike(/too large/));
  });

  it("gets the same error for an unknown name and a wrong password", async () => {
    const { client } = await start();
    expect(await client.ask("AUTH", "app", "wrong")).toEqual(WRONG);
    expect(await client.ask("AUTH", "nobody", "look")).toEqual(WRONG);
    expect(await client.ask("AUTH", "wrong")).toEqual(WRONG);
    expect(await client.ask("GET", "k")).toEqual(NO_AUTH);
  });
});

describe("CLIENT KILL USER", () => {
  it("closes only the connections that CLIENT LIST shows with that user", async () => {
    const { connect } = await start();
    const [admin, reader, writer, unauthenticated] = [connect(), connect(), connect(), connect()];
    await admin.ask("AUTH", "root", "s3cret");
    await reader.ask("AUTH", "look");
    await writer.ask("AUTH", "app", "pass word");
    expect(await unauthenticated.ask("PING")).toEqual(NO_AUTH);
    const listed = async () => JSON.stringify(await admin.ask("CLIENT", "LIST")).match(/(?<=user=)\w+/g);
    // As in Redis, a connection belongs to "default" until it authenticates.
    expect((await listed())?.toSorted()).toEqual(["app", "default", "default", "root"]);
    expect(await admin.ask("CLIENT", "KILL", "USER", "default")).toBe(2);
    await Promise.all([reader.untilEnded(), unauthenticated.untilEnded()]);
    expect(await writer.ask("SET", "k", "v")).toEqual(OK);
    expect(await admin.ask("CLIENT", "KILL", "USER", "app")).toBe(1);
    await writer.untilEnded();
    expect(await admin.ask("CLIENT", "KILL", "USER", "app")).toBe(0);
    expect(await admin.ask("CLIENT", "KILL", "USER", "nobody")).toEqual({ error: "ERR No such user 'nobody'" });
  });

  it("knows only the default user if no users are configured", async () => {
    const { connect, client } = await startTestServer();
    const other = connect();
    await other.ask("PING");
    expect(await client.ask("CLIENT", "KILL", "USER", "app")).toEqual({ error: "ERR No such user 'app'" });
    expect(await client.ask("CLIENT", "KILL", "USER", "default")).toBe(1);
    await other.untilEnded();
  });
});

describe("a user", () => {
  it("may do what its role allows", async () => {
    const { client } = await start();
    expect(await client.ask("AUTH", "look")).toEqual(OK);
    expect(await client.ask("GET", "k")).toBeNull();
    const denied = (command: string) => ({
      error: `NOPERM User default has no permissions to run the '${command}' command`,
    });
    expect(await client.ask("SET", "k", "v")).toEqual(denied("set"));
    expect(await client.ask("CONFIG", "GET", "*")).toEqual(denied("config|get"));
    expect(await client.ask("AUTH", "app", "pass word")).toEqual(OK);
    expect(await client.ask("SET", "k", "v")).toEqual(OK);
    expect(await client.ask("REPLICA", "LEARNER", "ON")).toEqual(errorLike(/^NOPERM/));
    expect(await client.ask("SHUTDOWN")).toEqual(errorLike(/^NOPERM/));
    expect(await client.ask("AUTH", "root", "s3cret")).toEqual(OK);
    expect(await client.ask("CONFIG", "GET", "maxclients")).toMatchObject([{ bulk: "maxclients" }, {}]);
    const info = await client.ask("CLIENT", "INFO");
    expect(JSON.stringify(info)).toContain("user=root");
    expect(await client.ask("AUTH", "root", "wrong")).toEqual(WRONG);
    expect(await client.ask("DEL", "k")).toBe(1); // the user is unchanged
    expect(await client.ask("RESET")).toEqual({ simple: "RESET" });
    expect(await client.ask("GET", "k")).toEqual(NO_AUTH);
  });

  it("sees the commands of others only while its role allows it", async () => {
    const { connect } = await start();
    const [client, other] = [connect(), connect()];
    await client.ask("AUTH", "root", "s3cret");
    await other.ask("AUTH", "app", "pass word");
    expect(await client.ask("MONITOR")).toEqual(OK);
    await other.ask("SET", "k", "seen");
    expect(JSON.stringify(await client.receive())).toContain("seen");
    client.send(["AUTH", "app", "pass word"]);
    expect(await client.receive()).toEqual(OK);
    await other.ask("SET", "k", "unseen");
    expect(await client.ask("GET", "k")).toEqual({ bulk: "unseen" });
  });

  it("is authenticated before the commands after its password run", async () => {
    const { connect, client } = await start();
    client.send(["AUTH", "app", "pass word"], ["SET", "k", "v"], ["GET", "k"], ["AUTH", "x"], ["DEL", "k"]);
    expect(await client.receiveMany(5)).toEqual([OK, OK, { bulk: "v" }, WRONG, 1]);
    const other = connect();
    other.send(
      ["AUTH", "app", "wrong"],
      ["SET", "k", "v"],
      ["AUTH", "default", "look"],
      ["SET", "k", "v"],
      ["GET", "k"],
    );
    const noPermission = { error: "NOPERM User default has no permissions to run the 'set' command" };
    expect(await other.receiveMany(5)).toEqual([WRONG, NO_AUTH, OK, noPermission, null]);
  });

  it("can authenticate with HELLO, which also sets the client's name", async () => {
    const { client } = await start();
    expect(await client.ask("HELLO", "3", "AUTH", "app", "wrong", "SETNAME", "a")).toEqual(WRONG);
    const hello = await client.ask("HELLO", "3", "AUTH", "app", "pass word", "SETNAME", "a");
    expect(hello).toMatchObject({ map: expect.arrayContaining([[{ bulk: "proto" }, 3]]) as unknown });
    expect(await client.ask("CLIENT", "GETNAME")).toEqual({ bulk: "a" });
  });

  it("has the same rights in a transaction as outside, and cannot change its user there", async () => {
    const { client } = await start();
    await client.ask("AUTH", "look");
    expect(await client.ask("MULTI")).toEqual(OK);
    expect(await client.ask("SET", "k", "v")).toEqual(errorLike(/^NOPERM/));
    expect(await client.ask("EXEC")).toEqual(errorLike(/^EXECABORT/));
    expect(await client.ask("MULTI")).toEqual(OK);
    expect(await client.ask("AUTH", "root", "s3cret")).toEqual({ simple: "QUEUED" });
    expect(await client.ask("GET", "k")).toEqual({ simple: "QUEUED" });
    expect(await client.ask("EXEC")).toEqual([{ error: "ERR Command not allowed inside a transaction" }, null]);
    expect(await client.ask("SET", "k", "v")).toEqual(errorLike(/^NOPERM/));
  });

  it("is rejected at once if too many password checks wait, while other clients are served", {
    tags: "slow",
  }, async () => {
    const { connect } = await start();
    const good = connect();
    await good.ask("AUTH", "app", "pass word");
    const flood = Array.from({ length: 90 }, () => connect());
    for (const [i, client] of flood.entries()) client.send(["AUTH", "app", `guess ${i}`]);
    expect(await good.ask("SET", "k", "v")).toEqual(OK);
    expect(await connect().ask("AUTH", "app", "pass word")).toEqual(OK); // its password is cached by now
    const replies = await Promise.all(flood.map((client) => client.receive()));
    const busy = replies.filter((reply) => JSON.stringify(reply).includes("BUSY")).length;
    expect(busy).toBeGreaterThanOrEqual(20);
    expect(replies.filter((reply) => JSON.stringify(reply) === JSON.stringify(WRONG)).length).toBe(
      replies.length - busy,
    );
  });

  it("is closed if its user was removed or has a new role; the others stay open", async () => {
    const { connect, server } = await start();
    const [reader, writer] = [connect(), connect()];
    await reader.ask("AUTH", "look");
    await writer.ask("AUTH", "app", "pass word");
    const [kept, , admin] = users;
    if (kept === undefined || admin === undefined) throw new Error("users");
    server.reload({ ...testConfig(), users: [{ ...kept }, { ...admin, role: "write" }] });
    await writer.untilEnded();
    expect(await reader.ask("GET", "k")).toBeNull();
    const client = connect();
    expect(await client.ask("AUTH", "app", "pass word")).toEqual(WRONG);
    expect(await client.ask("AUTH", "root", "s3cret")).toEqual(OK);
    expect(await client.ask("SHUTDOWN")).toEqual(errorLike(/^NOPERM/));
  });
});
