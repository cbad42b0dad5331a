// The recipes of docs/operate/security.md for secrets and certificates, while a Redis client and a client of `connect` count.
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import { expect, it, onTestFinished, vi } from "vitest";
import { proofsOf } from "../../../src/api/client/proofs.ts";
import { sessionsOf } from "../../../src/api/sessions/sessions.ts";
import { loadConfig } from "../../../src/config/index.ts";
import { keepingSecrets } from "../../../src/config/secret.ts";
import { type ClientOptions, connect, type PlogClient } from "../../../src/index.ts";
import { dial } from "../../../src/net/dial.ts";
import { silent } from "../../server/harness.ts";
import { canMakeCertificates, Certificates } from "../../support/certificates.mjs";
import { PATIENT_MS } from "../../support/patience.mjs";
import { RespClient } from "../../support/resp-client.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { TestCluster } from "../../support/test-cluster.ts";
import { openCluster, PATIENT } from "../real-nodes.ts";

const [OLD, NEW] = ["9b41e07c5ad2f6388c1e74b0d95a26f3", "77aa07c5d0b2f6388c1e74b0d95a1e04"];
const KEYS = 6;

async function client(nodes: readonly string[], options: Partial<ClientOptions> = {}): Promise<PlogClient> {
  const db = await connect({ cluster: "test", nodes, requestMs: PATIENT_MS, ...options });
  onTestFinished(() => db.close());
  return db;
}

/** By node. They send its clients away, as the command does before it closes a server. */
const closers = new Map<number, () => Promise<void>>();

async function open(cluster: TestCluster, node: number): Promise<void> {
  const sessions = sessionsOf((await cluster.open(node)).hosted);
  closers.set(node, () => sessions.close());
}

async function start(count: number, settings: object): Promise<TestCluster> {
  const cluster = await TestCluster.plan(count, { settings });
  await Promise.all(Array.from({ length: count }, (_, node) => open(cluster, node)));
  return cluster;
}

/** Changes the file of a node. */
function edit(cluster: TestCluster, node: number, change: object): string {
  const path = join(cluster.directory, `n${node + 1}.yaml`);
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), ...change }));
  return path;
}

/** Each counter must rise by one with each call. */
class Counting {
  readonly #counts: number[] = [];
  readonly #all: Promise<unknown>;
  #isOver = false;

  constructor(db: PlogClient, port: number, tls: ConnectionOptions | null = null) {
    const calls = Array.from({ length: KEYS }, (_, at) => {
      const redis = new RespClient(port, { tls });
      onTestFinished(() => redis.close());
      return [async () => Number(await db.increment(`library ${at}`)), () => redis.ask("INCR", `redis ${at}`)];
    });
    const inTransaction = async () => Number(await db.transaction((tx) => tx.increment("transaction")));
    this.#all = Promise.all([...calls.flat(), inTransaction].map((call, at) => this.#count(call, at)));
    this.#all.catch(() => (this.#isOver = true));
    onTestFinished(() => void (this.#isOver = true));
  }

  async #count(call: () => Promise<unknown>, at: number): Promise<void> {
    for (let count = 0; !this.#isOver;) {
      this.#counts[at] = count;
      expect(await call()).toBe(++count);
      await new Promise((resolve) => setTimeout(resolve, at % 3)); // spares the processor
    }
  }

  /** Resolves when each counter has risen again. */
  async goesOn(): Promise<void> {
    const before = [...this.#counts];
    const haveRisen = () => this.#isOver || before.every((count, at) => (this.#counts[at] ?? 0) > count + 1);
    await expect.poll(haveRisen, PATIENT).toBe(true);
    if (this.#isOver) await this.#all;
  }

  async end(): Promise<void> {
    await this.goesOn();
    this.#isOver = true;
    await this.#all;
  }
}

const portOf = (cluster: TestCluster, node: number): number => cluster.servers[node]?.client.port ?? 0;

async function rotations(db: PlogClient): Promise<string[]> {
  const { problems } = await db.status();
  return problems.filter(({ kind }) => kind === "secret-rotation").map(({ text }) => text);
}

it.for([3, 6])(
  "changes the secret of %i servers by reloads, and shuts out the old one",
  { tags: "slow" },
  async (count) => {
    const cluster = await start(count, { secret: OLD });
    const secretFile = join(temporaryDirectory(), "secret");
    writeFileSync(secretFile, OLD);
    const [db, leaked] = [await client(cluster.peers, { secretFile }), await client(cluster.peers, { secret: OLD })];
    for (let node = 0; node < count; node++) await cluster.serving(node);
    const load = new Counting(db, portOf(cluster, 0));
    for (const secret of [[NEW, OLD], [NEW]]) {
      writeFileSync(secretFile, secret.join("\n"));
      for (const [node, server] of cluster.servers.entries()) {
        await load.goesOn();
        const changes = server.reload(loadConfig(edit(cluster, node, { secret }), {}, {}));
        expect(changes).toEqual({ applied: ["secret"], needsRestart: [] });
      }
      await expect.poll(() => rotations(db), PATIENT).toHaveLength(secret.length === 2 ? count : 0);
    }
    expect((await leaked.failed).code).toBe("DENIED");
    await expect(leaked.get("redis 0")).rejects.toMatchObject({ code: "DENIED" });
    await load.end();
  },
);

it("changes the secret of nodes in programs by their file, all at once", { tags: "slow" }, async () => {
  const secretFile = join(temporaryDirectory(), "secret");
  writeFileSync(secretFile, `${OLD}\n`);
  const { peers, first } = await openCluster(3, { secretFile });
  const db = await client(peers, { secretFile });
  let [isOver, added] = [false, 0];
  const count = async (from: Pick<PlogClient, "increment">): Promise<void> => {
    for (; !isOver; added++) await from.increment("n").then(() => new Promise((resolve) => setTimeout(resolve, 2)));
  };
  const load = Promise.all([db, db, first].map(count));
  for (const text of [`\ufeff${NEW}\r\n${OLD}\r\n`, NEW]) {
    writeFileSync(secretFile, text);
    await Promise.race([load, expect.poll(() => rotations(db), PATIENT).toHaveLength(text === NEW ? 0 : 3)]);
  }
  await expect(client(peers, { secret: OLD })).rejects.toMatchObject({ code: "DENIED" });
  isOver = true;
  await load;
  expect(await db.increment("n", 0)).toBe(BigInt(added));
});

it("keeps its secret while the file has another text, at a node and at its client", { tags: "slow" }, async () => {
  const secretFile = join(temporaryDirectory(), "secret");
  const failure = "the vault is sealed";
  writeFileSync(secretFile, OLD);
  const cluster = await start(1, { secretFile });
  const db = await client(cluster.peers, { secretFile });
  const warnings = vi.spyOn(silent, "warn");
  onTestFinished(() => warnings.mockRestore());
  writeFileSync(secretFile, failure);
  await expect.poll(() => warnings.mock.calls.join(), PATIENT).toContain("none of the present secrets");
  await expect(client(cluster.peers, { secret: failure })).rejects.toMatchObject({ code: "DENIED" });
  await (await client(cluster.peers, { secret: OLD })).set("key", "value");
  expect(String(await db.get("key"))).toBe("value");
  const keys = keepingSecrets(
    vi.fn().mockReturnValueOnce([OLD]).mockReturnValueOnce([failure]).mockReturnValue([NEW, OLD]),
    (secret) => ({ secret }),
  );
  const read = () => keys().map((key) => key?.secret);
  expect([read(), read(), read()]).toEqual([[OLD], [failure, OLD], [NEW, OLD]]);
});

it("trusts the old secret no longer, once a node has proved the new one of the file", { tags: "slow" }, async () => {
  const secretFile = join(temporaryDirectory(), "secret");
  writeFileSync(secretFile, OLD);
  const proofs = proofsOf({ cluster: "test", nodes: [], secretFile });
  const isAccepted = ({ peers: [address = ""] }: TestCluster): Promise<boolean> =>
    new Promise((resolve) =>
      dial<Socket>({ host: "127.0.0.1", port: Number(address.split(":")[1]) }, proofs(), {
        plain: () => expect.unreachable(),
        secure: (socket) => socket,
        socketOf: (socket) => socket,
        onOpen: (socket) => resolve(socket.destroy().destroyed),
        onFailure: () => resolve(false),
      }),
    );
  const retired = await start(1, { secret: OLD });
  const present = await start(1, { secret: NEW });
  writeFileSync(secretFile, NEW);
  expect([await isAccepted(retired), await isAccepted(present), await isAccepted(retired)]).toEqual([
    true,
    true,
    false,
  ]);
});

it("gives a running cluster its first secret", { tags: "slow" }, async () => {
  const cluster = await start(3, {});
  const [db, stranger] = [
    await client(cluster.peers, { secret: [NEW, "none"] }),
    await client(cluster.peers, { requestMs: 500 }),
  ];
  const restart = async (node: number): Promise<void> => {
    await closers.get(node)?.();
    await cluster.stop(node);
    edit(cluster, node, { secret: [NEW, "none"] });
    await open(cluster, node);
    await cluster.serving(node);
  };
  await restart(0); // a Redis client loses its connection with its node
  const load = new Counting(db, portOf(cluster, 0));
  for (const node of [1, 2]) await load.goesOn().then(() => restart(node));
  await expect.poll(() => rotations(db), PATIENT).toContain("n1 still accepts peers without a secret.");
  for (const [node, server] of cluster.servers.entries()) {
    await load.goesOn();
    server.reload(loadConfig(edit(cluster, node, { secret: NEW }), {}, {}));
  }
  await load.end();
  await expect(stranger.get("redis 0")).rejects.toMatchObject({ code: "NOQUORUM" });
  await expect.poll(() => rotations(db), PATIENT).toEqual([]);
});

it.runIf(canMakeCertificates)("renews certificates, and changes their authority", { tags: "slow" }, async () => {
  const made = new Certificates(temporaryDirectory());
  const filesOf = (name: string) => ({
    cert: made.path(`${name}.crt`),
    key: made.path(`${name}.key`),
    ca: made.path("ca.crt"),
  });
  const issue = (by: string): void => {
    for (const name of ["n1", "n2", "n3", "app"]) made.certificate(name, by, { subject: `/O=test/CN=${name}` });
  };
  for (const name of ["first", "second"]) made.authority(name);
  copyFileSync(made.path("first.crt"), made.path("ca.crt"));
  issue("first");
  const settingsOf = (id: string) => ({ peerTls: filesOf(id), tls: { ...filesOf(id), clientCa: made.path("ca.crt") } });
  const cluster = await TestCluster.plan(3, { settingsOf });
  await Promise.all([0, 1, 2].map((node) => open(cluster, node)));
  const db = await client([`127.0.0.1:${portOf(cluster, 0)}`], { tls: filesOf("app") });
  const tlsNow = () => ({ ca: made.bytes("ca.crt"), cert: made.bytes("app.crt"), key: made.bytes("app.key") });
  await expect.poll(() => db.status(), PATIENT).toMatchObject({ ready: true });
  const load = new Counting(db, portOf(cluster, 0), tlsNow());
  const trust = (...names: string[]) =>
    writeFileSync(made.path("ca.crt"), names.map((name) => made.bytes(`${name}.crt`)).join(""));
  for (const step of [() => trust("first", "second"), () => issue("second"), () => trust("second")]) {
    step();
    for (const [node, server] of cluster.servers.entries()) server.reload(loadConfig(edit(cluster, node, {}), {}, {}));
    await load.goesOn();
  }
  await load.end();
  // Now each connection is made anew, by the client that has run all along.
  for (const node of [0, 1, 2]) await closers.get(node)?.();
  await cluster.stopAll();
  await Promise.all([0, 1, 2].map((node) => open(cluster, node)));
  await expect.poll(() => db.has("redis 0").catch(String), PATIENT).toBe(true);
  expect(await (await client([`127.0.0.1:${portOf(cluster, 1)}`], { tls: tlsNow() })).has("redis 0")).toBe(true);
});
