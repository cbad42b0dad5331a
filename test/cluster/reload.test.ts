// Goal: passwords, certificates, addresses and limits change while nodes run, and no client loses a reply.
// Method: servers and embedded nodes in this process.
import { copyFileSync, writeFileSync } from "node:fs";
import { pino } from "pino";
import { expect, it, onTestFinished } from "vitest";
import { openServing } from "../../src/api/node/serving.ts";
import { loadConfig } from "../../src/config/index.ts";
import { openWithPorts } from "../../src/server/embedded.ts";
import { startServer } from "../../src/server/server.ts";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { until } from "../support/processes.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { TestCluster, WITH_SECRET } from "../support/test-cluster.ts";
import { openClient, testConfig, userEntry } from "../server/harness.ts";
import { freshDisk, memoryOpener } from "../server/memory-replica.ts";
import { connect } from "node:tls";

const NO_PORTS = { http: undefined, httpTls: undefined, probes: undefined, protectedMode: undefined };

it("applies what it can, and keeps naming the keys that need a restart", async () => {
  const [config, log] = [testConfig(), pino({ level: "error" }, { write: () => undefined })];
  const server = await startServer(config, log, memoryOpener(freshDisk(1)));
  onTestFinished(() => server.close());
  const first = openClient(server.client.port);
  await first.must("PING");
  const limits = { ...config.limits, maxClients: 1, maxOutputBytes: 1 << 30 };
  const next = { ...config, limits, logLevel: "debug", parameters: { timeout: 5 } } as const;
  const needsRestart = ["limits.maxOutput", "parameters.timeout"];
  expect(server.reload(next)).toEqual({ applied: ["limits.maxClients", "logLevel"], needsRestart });
  expect(server.reload(next)).toEqual({ applied: [], needsRestart });
  expect(log.level).toBe("debug");
  expect(JSON.stringify(await openClient(server.client.port).receive())).toContain("max number of clients");
  expect(server.reload(config).needsRestart).toEqual([]);
  for (const client of [first, openClient(server.client.port)]) expect(await client.must("PING")).toBe("PONG");
});

/** Returns the last reply before the end of the connection. */
async function countUntilClosed(client: RespClient, key: string): Promise<number> {
  for (let last = 0; ; last++) if ((await client.ask("INCR", key)) === undefined) return last;
}

it.each(["password", "user", "CLIENT KILL USER"])(
  "answers every write of a client that is removed by %s",
  async (way) => {
    const [old, fresh, ops] = await Promise.all([
      userEntry("app", "write", "old"),
      userEntry("app", "write", "new"),
      userEntry("ops", "admin", "ops"),
    ]);
    const cluster = await TestCluster.start(3, WITH_SECRET);
    const setUsers = (...users: (typeof ops)[]) =>
      cluster.servers[0]?.reload({ ...loadConfig(cluster.config, {}, {}), users });
    setUsers(ops, { ...fresh, otherPasswords: [old.password] });
    const logIn = async (name: string, password: string) => {
      const client = cluster.connect(0);
      await client.must("AUTH", name, password);
      return client;
    };
    const [admin, renewed, keys] = [await logIn("ops", "ops"), await logIn("app", "new"), "abcdefgh".split("")];
    const counts = keys.map(async (key) => countUntilClosed(await logIn("app", "old"), key));
    await until("all write", async () => (await admin.must("EXISTS", ...keys)) === keys.length);
    if (way === "CLIENT KILL USER") await admin.must("CLIENT", "KILL", "USER", "app");
    else setUsers(ops, ...(way === "password" ? [fresh] : []));
    expect((await Promise.all(counts)).map(String)).toEqual(await admin.must("MGET", ...keys));
    expect(await renewed.ask("PING")).toEqual(way === "password" ? { simple: "PONG" } : undefined);
  },
);

it.runIf(canMakeCertificates)(
  "uses renewed certificates without a signal, but no half-written ones",
  { tags: "slow" },
  async () => {
    const made = new Certificates(temporaryDirectory());
    made.authority("ca");
    for (const name of ["old", "new"]) made.certificate(name, "ca", { subject: `/O=test/CN=n1/OU=${name}` });
    const files = { cert: made.path("old.crt"), key: made.path("old.key"), ca: made.path("ca.crt") };
    const plan = async () =>
      loadConfig((await TestCluster.plan(1, { settings: { tls: files, peerTls: files } })).config, {}, {});
    const [ofServer, ofLibrary] = [await plan(), { ...(await plan()), tls: null }]; // openNode has no Redis port
    let text = "";
    const log = pino({}, { write: (line) => (text += line) });
    for (const one of [
      await startServer(ofServer, log, memoryOpener(freshDisk(1))),
      await openServing(ofLibrary, log, openWithPorts.bind(null, NO_PORTS)),
    ])
      onTestFinished(() => one.close());
    const login = { ca: made.bytes("ca.crt"), cert: made.bytes("new.crt"), key: made.bytes("new.key") };
    const shownAt = (address: object) =>
      new Promise((resolve) => {
        const socket = connect({ ...address, ...login }, () => resolve(socket.end().getPeerCertificate().subject.OU));
        socket.on("error", resolve).resume();
      });
    const shown = () => Promise.all([ofServer.listen, ofServer.peer, ofLibrary.peer].map(shownAt));

    copyFileSync(made.path("new.crt"), files.cert);
    writeFileSync(files.key, "");
    await until("all three refuse the files", () => text.match(/keeps the certificates/g)?.length === 3);
    expect(await shown()).toEqual(["old", "old", "old"]);
    copyFileSync(made.path("new.key"), files.key);
    await until("all three take them", () => text.match(/use the renewed/g)?.length === 3);
    expect(await shown()).toEqual(["new", "new", "new"]);
  },
);

async function move(cluster: TestCluster, node: number, others: readonly number[]): Promise<void> {
  await cluster.stop(node);
  const port = await cluster.readdress(node);
  await cluster.open(node);
  await until("it reaches all its peers", () =>
    cluster
      .node(node)
      .service.stats()
      .peers.every(({ role }) => role === "voter"),
  );
  for (const other of others)
    await until("clients get the new address", async () =>
      JSON.stringify(await cluster.ask(other, "CLUSTER", "NODES")).includes(`:${port}@`),
    );
}

it("connects to a node at its new address", async () => {
  const cluster = await TestCluster.start(3);
  await move(cluster, 0, [1, 2]);
  await cluster.stop(1);
  expect(await cluster.connect(2).must("INCR", "n")).toBe(1);
});

it("learns the new address of a node that no other file lists, and that does not hold the map", {
  tags: "slow",
}, async () => {
  const cluster = await TestCluster.start(6, { spares: ["a"], settings: { groups: "separate" } });
  await cluster.stop(3);
  let reply: unknown;
  const isReplaced = async () => {
    reply = await cluster.ask(0, "REPLICA", "REPLACE", "n4", "n7");
    return cluster.node(6).layout.isMember("n7");
  };
  await until("n7 has replaced n4", isReplaced, undefined, () => JSON.stringify(reply));
  await until("n7 votes", () =>
    cluster
      .node(4)
      .service.stats()
      .peers.some(({ nodeId, role }) => nodeId === "n7" && role === "voter"),
  );
  await move(cluster, 6, [0, 4, 5]);
  await move(cluster, 4, [0, 6]);
});
