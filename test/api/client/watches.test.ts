// A watch of a client costs only what it concerns, and delays no other call.
import { expect, it, onTestFinished, vi } from "vitest";
import { Connection } from "../../../src/api/client/connection.ts";
import { MOST_OPEN } from "../../../src/api/client/protocol.ts";
import { simulate } from "../../../src/api/simulation.ts";
import { connect } from "../../../src/index.ts";
import { Rights } from "../../../src/redis/access/rights.ts";
import { PrefixWatch } from "../../../src/services/keys/prefix-watch.ts";
import { redisAddresses, startCluster } from "../../server/gate/entrances.ts";
import { run } from "../../server/sharing/helpers.ts";
import { PATIENT_MS } from "../../support/patience.mjs";

it("holds back only the writes under a new prefix, and reports them", () =>
  simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    await db.set("warm", "v");
    const send = vi.spyOn(Connection.prototype, "send");
    onTestFinished(() => send.mockRestore());
    const watch = db.watch({ prefix: "inbox/" });
    const calls = [
      db.set("inbox/own", "v"),
      db.batch([
        { type: "put", key: "outside/1", value: "v" },
        { type: "put", key: "inbox/batch", value: "v" },
      ]),
      db.set("outside/2", "v"),
      db.get("inbox/read"),
    ];
    await Promise.resolve();
    const sent = Buffer.concat(send.mock.calls.map(([{ bytes }]) => bytes)).toString("latin1");
    expect(["inbox/own", "inbox/batch", "outside/2", "inbox/read"].filter((key) => sent.includes(key))).toEqual([
      "outside/2",
      "inbox/read",
    ]);
    await Promise.all(calls);
    const keys = [await watch.next(), await watch.next()].map(({ value }) => Buffer.from(value?.key ?? "").toString());
    expect(keys.sort()).toEqual(["inbox/batch", "inbox/own"]);
    await watch.return?.();
  }));

it("checks the rights to prefixes when they change, and a refused one disturbs no other", async () => {
  const cluster = await startCluster(1);
  const admin = cluster.connect(0);
  await run(admin, "ACL SETUSER ann on >ann ~a/* ~b/* +@all");
  const db = await connect({
    cluster: "test",
    nodes: redisAddresses(cluster),
    user: "ann",
    password: "ann",
    requestMs: PATIENT_MS,
  });
  onTestFinished(() => db.close());
  const [kept, lost] = [db.watch({ prefix: "a/0/" }), db.watch({ prefix: "b/" })];
  const idle = Array.from({ length: 100 }, (_, at) => db.watch({ prefix: `a/${at + 1}/` }));
  await Promise.all([kept, lost, ...idle].map(({ ready }) => ready));
  // A prefix that was followed late is listed once more, which needs rights too.
  await Promise.all(idle.flatMap((watch, at) => [watch.next(), db.set(`a/${at + 1}/k`, "v")]));
  const [checks, gaps] = [vi.spyOn(Rights.prototype, "denial"), vi.spyOn(PrefixWatch.prototype, "onGap")];
  onTestFinished(() => [checks, gaps].forEach((spy) => spy.mockRestore()));
  await Promise.all([kept.next(), run(admin, "SET a/0/k v")]);
  expect(checks.mock.calls.length).toBeLessThan(idle.length);
  await expect(db.watch({ prefix: "c/" }).next()).rejects.toMatchObject({ code: "DENIED" });
  expect(gaps.mock.calls.length).toBeLessThan(idle.length);

  await run(admin, "ACL SETUSER ann resetkeys ~a/*", "SET b/k v");
  await expect(lost.next()).rejects.toMatchObject({ code: "DENIED" });
  expect((await Promise.all([kept.next(), run(admin, "SET a/0/k later")]))[0].value).toMatchObject({ version: 2 });
  await Promise.all(idle.map(async (watch) => watch.return?.()));
});

it("refuses a watch beyond the limit, and still commits transactions", { tags: "slow" }, async () => {
  const cluster = await startCluster(1);
  const db = await connect({ cluster: "test", nodes: cluster.peers, requestMs: PATIENT_MS });
  onTestFinished(() => db.close());
  const watches = Array.from({ length: MOST_OPEN }, (_, at) => db.watch({ prefix: `inbox/${at}/` }));
  await expect(db.watch({ prefix: "further/" }).next()).rejects.toMatchObject({ code: "BUSY" });
  await expect(db.logs.follow("log").next()).rejects.toMatchObject({ code: "BUSY" });
  watches.push(db.watch({ prefix: "inbox/0/" }));
  await Promise.all(watches.map(({ ready }) => ready));
  await db.transaction((tx) => tx.increment("orders"));
  await watches[1]?.return?.();
  const further = db.watch({ prefix: "further/" });
  expect((await Promise.all([further.next(), db.set("further/k", "v")]))[0].value).toMatchObject({ version: 1 });
  await Promise.all(watches.map(async (watch) => watch.return?.()));
});
