// What operators need of a node inside a program: ports, a planned stop, a restore. And the library's calls at a server.
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { simulate } from "../../src/api/simulation.ts";
import { parseConfig } from "../../src/config/config.ts";
import { openServer, type PlogNode } from "../../src/index.ts";
import { PATIENT_MS } from "../support/patience.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { addresses, fill, open, openCluster, STORAGE } from "./real-nodes.ts";

const ask = ({ http }: PlogNode, path: string, accept = "*/*") =>
  fetch(`http://127.0.0.1:${http?.port}${path}`, { headers: { accept, connection: "close" } });

it("serves metrics of its calls, probes and the console", async () => {
  const { first } = await openCluster(1, { http: "127.0.0.1:0" });
  await first.settled;
  await fill(first, "k", 7);
  expect(await first.status()).toMatchObject({ settled: true });
  for (const path of [
    "/",
    "/livez",
    "/readyz?settled",
    ...["cluster", "clients", "events", "users", "slowlog", "hotkeys", "scan", "keys/k1", "plog/k1", "contents/k1"].map(
      (one) => `/v1/${one}`,
    ),
  ])
    expect([path, (await ask(first, path)).status]).toEqual([path, 200]);
  expect(await (await ask(first, "/", "text/html")).text()).toContain("<script");
  expect(await (await ask(first, "/metrics")).text()).toContain("\nplogdb_write_seconds_count 7\n");
  await first.close();
  await expect(ask(first, "/livez")).rejects.toThrow("fetch failed");
});

it("counts its failed calls, and has not settled, while it waits for the others", async () => {
  const [n1 = "", n2 = "", n3 = ""] = await addresses(3);
  const node = await open({ node: "n1", nodes: { n1, n2, n3 }, http: "127.0.0.1:0", requestMs: 50 });
  await expect(node.get("k")).rejects.toMatchObject({ retryable: true });
  expect(await (await ask(node, "/metrics")).text()).toContain('plogdb_failed_requests_total{outcome="refused"} 1\n');
  expect([(await node.status()).settled, (await ask(node, "/readyz?settled")).status]).toEqual([false, 503]);
});

it("refuses an unprotected or taken port, and leaves nothing open", async () => {
  const [n1 = "", probes] = await addresses(2);
  const options = { node: "n1", nodes: { n1 }, data: temporaryDirectory() };
  await expect(open({ ...options, http: "0.0.0.0:0" })).rejects.toThrow(/^http: .*protectedMode/);
  await expect(open({ ...options, http: probes, probes: n1 })).rejects.toMatchObject({ code: "CONFIG" });
  await (await open({ ...options, probes })).ready;
  expect((await fetch(`http://${probes}/readyz`)).status).toBe(200);
});

it("gives a server the calls of the library, and completes them when it closes", async () => {
  const [peer, client] = await addresses(2);
  const file = { cluster: "c", node: "n1", data: [temporaryDirectory()], listen: client, peer, http: "127.0.0.1:0" };
  const server = await openServer(
    parseConfig(
      JSON.stringify({
        ...file,
        nodes: { n1: { peer, client } },
        storage: STORAGE,
        timeouts: { requestMs: PATIENT_MS },
      }),
      "n1.yaml",
      {},
      {},
    ),
  );
  onTestFinished(() => server.close());
  const { node } = server;
  const watch = node.watch({});
  await node.set("k", "v");
  expect(await (await ask(node, "/v1/keys/k")).text()).toBe("v");
  expect((await watch.next()).value).toMatchObject({ key: Buffer.from("k") });
  const running = Array.from({ length: 10 }, () => node.transaction((tx) => tx.increment("n")));
  await server.close();
  expect(new Set(await Promise.all(running)).size).toBe(10);
});

it("says that a transaction was not applied if it outlasts the close", async () => {
  await simulate({ faults: [], requestMs: 100 }, async (sim) => {
    const node = sim.nodes[0] as PlogNode;
    const late = node.transaction((tx) =>
      tx
        .get("a")
        .then(() => sim.sleep(500))
        .then(() => tx.set("b", "1")),
    );
    await node.close();
    await expect(late).rejects.toMatchObject({ code: "FAILED", outcome: "not-applied" });
  });
});

it("restores its backup, but not over other keys or from damaged files", async () => {
  const [{ first: from }, { first: to }] = [await openCluster(1), await openCluster(1)];
  const [full, later] = [temporaryDirectory(), temporaryDirectory()];
  await fill(from, "k", 300);
  const elements = Array.from({ length: 600 }, (_, at) => String(at).padEnd(1000));
  await Promise.all([from.list("list").push(elements), from.logs.append("log", "a")]);
  await from.backup(full);
  await Promise.all([from.delete("k1"), from.set("k2", "new", { ttlMs: 3_600_000 })]);
  await from.backup(later, { since: full });
  expect(await to.restore(later)).toBe(301);
  const stateOf = async (node: PlogNode) => [
    (await node.range().toArray()).map((entry) => ({ ...entry, version: 0 })),
    Buffer.concat(await node.list("list").slice()).toString(),
    await node.logs.read("log"),
  ];
  expect(await stateOf(to)).toEqual(await stateOf(from));
  await expect(to.restore(full)).rejects.toMatchObject({ code: "INVALID" });
  expect([await to.restore(full, { replace: true }), await to.delete("k1")]).toEqual([302, true]);
  writeFileSync(join(full, readdirSync(full).findLast((name) => name.endsWith(".data")) ?? ""), "?", { flag: "r+" });
  await expect(to.restore(full, { replace: true })).rejects.toMatchObject({ code: "DAMAGED" });
  expect(await to.has("k1")).toBe(false);
});
