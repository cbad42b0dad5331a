// Goal: with a secret, a node talks only to nodes that have it, and a running cluster can get or change one. Method:
// transports on loopback.
import { expect, it } from "vitest";
import { keyOfSecret } from "../../src/net/secret-tls.ts";
import { start } from "./harness.ts";

const KEYS = {
  old: keyOfSecret("the secret of last year", "test"),
  new: keyOfSecret("the secret of this year", "test"),
  foreign: keyOfSecret("the secret of last year", "another cluster"),
  none: null,
};

async function pair(...lists: readonly string[]) {
  const [listening, dialling] = lists.map((list) =>
    list === "" ? {} : { tls: { keys: list.split(" ").map((name) => KEYS[name as keyof typeof KEYS]) } },
  );
  const a = await start(0, {}, listening);
  return [a, await start(1, { 0: a.port }, dialling)] as const;
}

it.each([
  ["old", "old"],
  ["old new", "new old"],
  ["none old", ""],
  ["", "none old"],
  ["none old", "old none"],
  ["old none", "none old"],
  ["old", "old none"],
  ["old", "none old"],
  ["new", "old new"],
  ["", "new none"],
])("a node with [%s] takes one with [%s]", async (...lists) => {
  const [a, b] = await pair(...lists);
  await Promise.all([a.sink.event("connected 1"), b.sink.event("connected 0")]);
  const large = new Uint8Array(300_000).fill(7);
  expect([a.transport.send(1, [large]), b.transport.send(0, [Buffer.from("hello")])]).toEqual([true, true]);
  await Promise.all([a, b].map(({ sink }) => sink.until(() => sink.frames.length > 0)));
  expect([b.sink.frames[0]?.payload.equals(large), a.sink.frames[0]?.payload.toString()]).toEqual([true, "hello"]);
});

it.each(["new", "foreign", "", "none new"])("a node with a secret refuses one with [%s]", async (list) => {
  const [a, b] = await pair("old", list);
  await a.sink.until(() => a.sink.events.some((event) => event.includes("does not have the same secret")));
  expect([a.sink.count("connected"), b.sink.count("connected")]).toEqual([0, 0]);
});
