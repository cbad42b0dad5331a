// Goal: rights follow from what a connection has proved, and never from its port or from a setting.
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { makeCertificates } from "../../../src/cli/admin/certificates.ts";
import { connect, type PlogError } from "../../../src/index.ts";
import { TcpWire } from "../../../src/net/tcp-sockets.ts";
import { canMakeCertificates, Certificates } from "../../support/certificates.mjs";
import { PATIENT_MS } from "../../support/patience.mjs";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { TestCluster } from "../../support/test-cluster.ts";
import { Printed } from "../../backup/nodes.ts";
import { addresses, open } from "../../api/real-nodes.ts";
import { openClient } from "../harness.ts";
import { run } from "../sharing/helpers.ts";
import { libraryVisitor, startCluster } from "./entrances.ts";

const secret = "a secret of this test only";
const RESTRICT = ["ACL SETUSER shop on >shop ~shop:* +@all", "ACL SETUSER default resetkeys ~public:*"];

it.each([{}, { protectedMode: false }, { secret: ["none", secret] }, { secret: [secret, "none"] }])(
  "with %j, a client without a proof has the rights of default",
  async (settings) => {
    const cluster = await startCluster(1, { store: "files", settings });
    await run(cluster.connect(0), ...RESTRICT);
    const guest = await libraryVisitor({ nodes: cluster.peers });
    expect([await guest.get("public:1"), await guest.get("salary")]).toEqual(["OK", "DENIED"]);
  },
);

it("a client with the secret has all rights, and operators see, pause and close it", async () => {
  const cluster = await startCluster(1, { store: "files", settings: { secret: ["none", secret] } });
  const admin = cluster.connect(0);
  await run(admin, ...RESTRICT);
  const [peer, shop] = [{}, { user: "shop", password: "shop" }].map((login) =>
    libraryVisitor({ nodes: cluster.peers, secret, ...login }),
  );
  expect([await (await peer)?.set("salary", "v"), await (await shop)?.get("salary")]).toEqual(["OK", "DENIED"]);
  expect(await run(admin, "CLIENT LIST")).toMatch(/cmd=plogdb.set user=\(peer\) /);
  await run(admin, "CLIENT PAUSE 600000 WRITE");
  expect(await (await peer)?.set("salary", "v")).toBe("BUSY");
  expect(await run(admin, "CLIENT UNPAUSE", "CLIENT KILL USER default")).toBe(0);
});

it("a single node inside a program takes no peers while it restricts default", async () => {
  const [peer = "", spare = ""] = await addresses(2);
  await (await open({ node: "n1", nodes: { n1: peer } })).ready;
  await run(openClient(Number(peer.split(":")[1])), ...RESTRICT);
  await expectRefusal("`secret`", () => open({ node: "n2", nodes: { n2: spare }, join: [peer] }));
});

async function expectRefusal(reason: string, arrive: () => Promise<unknown>): Promise<void> {
  const judge = vi.spyOn(TcpWire.prototype, "judge");
  onTestFinished(() => judge.mockRestore());
  await arrive();
  await until("the peer is refused", () => judge.mock.results.some(({ value }) => String(value).includes(reason)));
}

describe.runIf(canMakeCertificates)("the files of `plogdb certificates`", () => {
  async function certified() {
    const to = temporaryDirectory();
    const filesOf = (name: string) => ({
      ca: join(to, "ca.crt"),
      cert: join(to, `${name}.crt`),
      key: join(to, `${name}.key`),
    });
    makeCertificates({ config: (await TestCluster.plan(3)).config, to, days: 1 }, new Printed());
    new Certificates(to).certificate("app", "ca", { subject: "/O=test/CN=app" });
    return filesOf;
  }

  it("give all rights only to a node of the cluster, and let no client be a peer", async () => {
    const filesOf = await certified();
    const cluster = await startCluster(1, { store: "files", settings: { peerTls: filesOf("n1") } });
    await run(cluster.connect(0), ...RESTRICT);
    const reads = async (name: string, key: string, login = {}): Promise<string> =>
      (await libraryVisitor({ nodes: cluster.peers, tls: filesOf(name), ...login })).get(key);
    expect(await Promise.all(["n1", "n2", "client", "app"].map((name) => reads(name, "salary")))).toEqual([
      "OK",
      "DENIED",
      "DENIED",
      "DENIED",
    ]);
    expect(await reads("client", "shop:1", { user: "shop", password: "shop" })).toBe("OK");
    const [peer = ""] = await addresses(1);
    await expectRefusal("only for clients", () =>
      open({ node: "client", nodes: { client: peer }, join: cluster.peers, peerTls: filesOf("client") }),
    );
    expect(cluster.node(0).layout.nodes).toHaveLength(1);
  });

  it("do not let a client around the users of servers, through a node inside a program", async () => {
    const filesOf = await certified();
    const [peer = "", lone = "", other = "", third = "", client = ""] = await addresses(5);
    await open({ node: "n1", nodes: { n1: peer, n2: { peer: other, client }, n3: third }, peerTls: filesOf("n1") });
    await open({ node: "n1", nodes: { n1: lone }, peerTls: filesOf("n1") });
    const entry = (address: string, name: string): Promise<string> =>
      connect({ cluster: "test", nodes: [address], tls: filesOf(name), requestMs: PATIENT_MS }).then(
        (db) => db.close().then(() => "OK"),
        (error: unknown) => (error as PlogError).code,
      );
    expect([await entry(peer, "client"), await entry(peer, "n2"), await entry(lone, "client")]).toEqual([
      "DENIED",
      "OK",
      "OK",
    ]);
  });
});
