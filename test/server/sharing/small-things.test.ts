// Goal: WAIT, WAITAOF, CLIENT PAUSE, LASTSAVE and the Unix socket tell and do only what is true of the whole cluster.
import { once } from "node:events";
import { existsSync, linkSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { expect, it } from "vitest";
import { PasswordChecks } from "../../../src/server/state/access/password-checks.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { TestCluster } from "../../support/test-cluster.ts";
import { startTestServer, userEntry } from "../harness.ts";
import { connected, refuses, request, run, untilBlocked } from "./helpers.ts";

it("WAIT counts a replica only when it has the writes", async () => {
  const cluster = await TestCluster.start(3, { settings: { storage: { size: "64MiB", durability: "flush" } } });
  const client = await connected(cluster, 0, "SET a 1", "HSET h f v", "MSET b 1 c 1", "DEL b");
  expect(await run(client, "WAIT 2 0")).toBe(2);
  expect(await run(client, "WAITAOF 1 1 0")).toEqual([1, 1]);
  await refuses(client, "WAITAOF 1 2 0", /at most 1/);
  expect(await run(client, "LASTSAVE")).toBeGreaterThan(1.7e9);
  expect(await run(client, "FLUSHDB", "WAIT 2 0")).toBe(2);
  await cluster.stop(2);
  // So many bytes of names that the connection forgets the first ones.
  const [first, ...more] = ["1", "2", "3", "4"].map((name) => name.repeat(9000));
  expect(await run(client, ...[first, ...more].map((key) => `SET ${key} 1`), "SET a 2", "WAIT 2 50")).toBe(1);
  const waiting = run(client, "WAIT 2 0");
  await cluster.open(2);
  expect(await waiting).toBe(2);
  for (const key of [first, "a"]) {
    const replicas = (await run(client, `PLOG ${key}`)) as unknown[][];
    expect(new Set(replicas.map((fields) => fields[fields.indexOf("chosen-index") + 1])).size).toBe(1);
  }
});

it("a single node without durability claims no copy and no flush", async () => {
  const { client } = await startTestServer();
  expect(await run(client, "SET a 1", "WAIT 1 10")).toBe(0);
  expect(await run(client, "WAITAOF 0 0 0")).toEqual([0, 0]);
  for (const command of ["WAITAOF 1 0 0", "LASTSAVE"]) await refuses(client, command, /durability is none/);
  expect(await run(client, "ROLE")).toEqual(["master", 0, []]);
  expect(await run(client, "INFO")).toMatch(/used_memory_peak_human:\d/);
});

it("CLIENT PAUSE holds back the writes of all nodes, also after a restart", async () => {
  const cluster = await TestCluster.start(3);
  const admin = await connected(cluster, 1, "CLIENT PAUSE 600000 WRITE");
  await cluster.stop(0);
  await cluster.open(0);
  await cluster.serving(0);
  const writers = [["INCR n"], ["MULTI", "INCR n", "EXEC"], ["EVAL redis.call('incr','n') 0"]].map((all) =>
    connected(cluster, 0, ...all),
  );
  const leaving = cluster.connect(0);
  leaving.socket.end("INCR n\r\n");
  await leaving.untilEnded();
  await untilBlocked(cluster.connect(0), 3);
  expect((await request(cluster, "", "DELETE", "/v1/keys/n")).status).toBe(503);
  expect(await run(admin, "GET n")).toBeNull();
  await run(admin, "CLIENT UNPAUSE");
  await Promise.all(writers);
  expect(await run(admin, "CLIENT PAUSE 100", "GET n")).toBe("3");
});

it("a Unix socket serves, and replaces only a socket that nobody listens on", async () => {
  const unixSocket = join(temporaryDirectory(), "s");
  const first = await startTestServer({ unixSocket });
  await expect(startTestServer({ unixSocket })).rejects.toThrow(/^unixSocket: .*in use/);
  linkSync(unixSocket, `${unixSocket}2`);
  await first.server.close();
  expect(existsSync(unixSocket)).toBe(false);
  writeFileSync(unixSocket, "kept");
  await expect(startTestServer({ unixSocket })).rejects.toThrow(/^unixSocket: /);
  expect(readFileSync(unixSocket, "utf8")).toBe("kept");
  renameSync(`${unixSocket}2`, unixSocket);
  await startTestServer({ unixSocket });
  expect(String(await once(connect(unixSocket).end("SET k v\r\n"), "data"))).toBe("+OK\r\n");
});

it("takes every expiry time that Redis takes", async () => {
  const client = (await TestCluster.start(1)).connect(0);
  const never = Number.MAX_SAFE_INTEGER;
  for (const command of [`SET a 1 EX ${never}`, `PEXPIRE a ${never}`, `GETEX a PXAT ${2n ** 63n - 1n}`])
    expect(await run(client, command, "PEXPIRETIME a")).toBe(never);
  expect(await run(client, "HSET h f v", `EXPIRE h ${never} NX`, "PEXPIRETIME h")).toBe(never);
  await refuses(client, `EXPIRE a ${2n ** 62n}`, /invalid expire time/);
});

it("TIME is the time that decides expiry, and does not fall", async () => {
  const { client, service } = await startTestServer();
  service.now = () => ({ wallMs: 1_234_567, refusal: null });
  const [first, second] = [await run(client, "TIME"), await run(client, "TIME")] as string[][];
  expect(first).toEqual(["1234", "567000"]);
  expect(Number(second?.[1])).toBeGreaterThan(567_000);
  expect(Number(second?.[1])).toBeLessThan(568_000);
});

it("a pool of 1,000 connections logs in at once", async () => {
  const checks = new PasswordChecks();
  const { password } = await userEntry("app", "write");
  const logins = Array.from({ length: 1000 }, (_, at) => checks.verify("app", at % 10 > 0 ? "app" : "old", [password]));
  expect(await Promise.all(logins)).toEqual(logins.map((_, at) => (at % 10 > 0 ? password : "wrong")));
});
