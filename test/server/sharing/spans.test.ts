// Goal: a range or watch of a prefix shows no value that `get` would deny, whatever selectors the user has.
import { expect, it, onTestFinished } from "vitest";
import { sessionsOf } from "../../../src/api/sessions/sessions.ts";
import { connect, type PlogError } from "../../../src/index.ts";
import { PATIENT_MS } from "../../support/patience.mjs";
import { TestCluster } from "../../support/test-cluster.ts";

it.for([
  ["(+get ~config/[^_]*)", "DENIED"],
  ["(+get ~config/)", "DENIED"],
  ["(+get ~config/c*)", "DENIED"],
  ["(+get %W~config/*)", "DENIED"],
  ["(+get ~con*)", "hidden"],
] as const)("judges a whole prefix by the selector %s", async ([selector, expected]) => {
  const cluster = await TestCluster.plan(1);
  const sessions = sessionsOf((await cluster.open(0)).hosted);
  onTestFinished(() => sessions.close());
  await cluster.serving(0);
  const admin = cluster.connect(0);
  await admin.must("SET", "config/_password", "hidden");
  await admin.must("ACL", "SETUSER", "support", "on", ">password", "~config/*", "+scan", "+multi", selector);
  const login = { user: "support", password: "password" };
  const db = await connect({ cluster: "test", nodes: cluster.peers, requestMs: PATIENT_MS, ...login });
  onTestFinished(() => db.close());
  const prefix = "config/";
  const watch = db.watch({ prefix, initial: true });
  const calls = [
    db.get("config/_password"),
    db
      .range({ prefix })
      .toArray()
      .then(([first]) => first?.value),
    db.transaction((tx) => tx.range({ prefix }).toArray()).then(([first]) => first?.value),
    (async () => {
      for await (const change of watch) return "value" in change ? change.value : null;
      return null;
    })(),
  ];
  const shown = await Promise.all(
    calls.map((call) => call.then(String, (error: unknown) => (error as PlogError).code)),
  );
  expect(shown).toEqual(calls.map(() => expected));
});
