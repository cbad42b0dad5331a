// Clients at ports with certificates.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { type ClientOptions, connect, loadConfig, openServer } from "../../../src/index.ts";
import { canMakeCertificates, Certificates } from "../../support/certificates.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { addresses, STORAGE } from "../real-nodes.ts";

it.runIf(canMakeCertificates)("gets in only with a certificate that the port accepts", async () => {
  const made = new Certificates(temporaryDirectory());
  for (const name of ["ca", "other-ca"]) made.authority(name);
  made.certificate("n1", "ca", { subject: "/O=test/CN=n1" });
  made.certificate("app", "ca", { subject: "/O=test/CN=app" });
  made.certificate("foreign", "ca", { subject: "/O=other/CN=app" });
  made.certificate("forged", "other-ca", { subject: "/O=test/CN=app" });
  const ca = made.path("ca.crt");
  const filesOf = (name: string) => ({ cert: made.path(`${name}.crt`), key: made.path(`${name}.key`) });
  const [[peer = "", listen = ""], file] = [await addresses(2), join(temporaryDirectory(), "n1.yaml")];
  const ports = { peer, listen, peerTls: { ca, ...filesOf("n1") }, tls: filesOf("n1") };
  const nodes = { n1: { peer, client: listen } };
  writeFileSync(
    file,
    JSON.stringify({ cluster: "test", node: "n1", data: ["data"], nodes, storage: STORAGE, ...ports }),
  );
  const server = await openServer(loadConfig(file, {}, {}));
  onTestFinished(() => server.close());
  await server.node.ready;
  const visit = async (address: string, tls: ClientOptions["tls"], requestMs = 20_000): Promise<bigint> => {
    const db = await connect({ cluster: "test", nodes: [address], tls, requestMs });
    return db.increment("visits").finally(() => db.close());
  };
  expect([await visit(peer, { ca, ...filesOf("app") }), await visit(listen, { ca })]).toEqual([1n, 2n]);
  const distrusting = { ca: made.path("other-ca.crt"), ...filesOf("app") };
  for (const tls of [{ ca }, { ca, ...filesOf("foreign") }, distrusting])
    await expect(visit(peer, tls), JSON.stringify(tls)).rejects.toMatchObject({ code: "DENIED" });
  await expect(visit(listen, distrusting)).rejects.toMatchObject({ code: "DENIED" });
  // TLS ends these connections without a reason.
  await expect(visit(peer, { ca, ...filesOf("forged") }, 300)).rejects.toThrow("`tls`");
  for (const address of [peer, listen]) await expect(visit(address, undefined, 300)).rejects.toThrow("`tls`");
  expect(await server.node.increment("visits")).toBe(3n);
});
