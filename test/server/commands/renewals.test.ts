// Goal: renewing the expiry time of a long string writes its bytes once more, into one page, and then never again (C40).
// Method: servers in this process, and the bytes that their stores have written.
import { randomBytes } from "node:crypto";
import { expect, it } from "vitest";
import { TestCluster } from "../../support/test-cluster.ts";

const VALUE = `${randomBytes(45_000).toString("hex")}\0\0`;

async function startSession() {
  const client = (await TestCluster.start(1, { store: "files" })).connect(0);
  const figure = async (name: string) =>
    Number(new RegExp(`^${name}:(\\d+)`, "m").exec((await client.must("INFO", "everything")) as string)?.[1]);
  await client.must("SET", "session", VALUE, "EX", "100");
  return { client, figure };
}

it.each<[string, string[][]]>([
  ["EXPIRE", [["EXPIRE", "session", "5000"]]],
  ["PEXPIRE XX", [["PEXPIRE", "session", "5000000", "XX"]]],
  ["GETEX", [["GETEX", "session", "EX", "5000"]]],
  ["MULTI", [["MULTI"], ["GET", "session"], ["EXPIRE", "session", "5000"], ["EXEC"]]],
  ["MULTI without a read", [["MULTI"], ["EXPIRE", "session", "5000"], ["EXEC"]]],
  ["a script", [["EVAL", "return redis.call('EXPIRE', KEYS[1], 5000)", "1", "session"]]],
])("writes little for each renewal by %s, with the same reply", async (_name, commands) => {
  const { client, figure } = await startSession();
  const renew = () => Promise.all(commands.map((words) => client.must(...words)));
  const first = await renew();
  expect(await renew()).toEqual(first);
  const before = await figure("bytes_written");
  for (let count = 0; count < 10; count++) expect(await renew()).toEqual(first);
  expect(((await figure("bytes_written")) - before) / 10).toBeLessThan(VALUE.length / 4);
  expect(await figure("pages_written")).toBe(1);
  expect(await client.must("GET", "session")).toBe(VALUE);
  expect(await client.ask("TTL", "session")).toBeGreaterThan(4000);
});

it("keeps changes of a part cheap after a renewal", async () => {
  const { client, figure } = await startSession();
  for (const seconds of ["4000", "5000"]) expect(await client.ask("EXPIRE", "session", seconds)).toBe(1);
  expect(await client.must("GETRANGE", "session", "1000", "1999")).toBe(VALUE.slice(1000, 2000));
  await client.must("APPEND", "session", "end");
  const before = await figure("page_bytes_written");
  await client.must("SETRANGE", "session", "0", "start");
  expect((await figure("page_bytes_written")) - before).toBeLessThan(VALUE.length / 4);
  expect(await client.must("GET", "session")).toBe(`start${VALUE.slice(5)}end`);
  expect(await client.ask("TTL", "session")).toBeGreaterThan(4000);
});
