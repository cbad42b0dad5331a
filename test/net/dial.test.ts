// Each dial with TLS checks which server it has reached, whatever the environment says.
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { type AddressInfo, createServer as createPlainServer } from "node:net";
import { join } from "node:path";
import tls, { type ConnectionOptions, createSecureContext, createServer } from "node:tls";
import { X509Certificate } from "node:crypto";
import { expect, it, onTestFinished, vi } from "vitest";
import { connect } from "../../src/index.ts";
import { dialTls, type Trust } from "../../src/net/dial.ts";
import { keyOfSecret, type SecretKey } from "../../src/net/secret-tls.ts";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

it.runIf(canMakeCertificates)(
  "takes a certificate only for its host or its cluster, and never for a secret",
  async () => {
    vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
    onTestFinished(() => void vi.unstubAllEnvs());
    const made = new Certificates(temporaryDirectory());
    for (const name of ["ca", "other"]) made.authority(name);
    made.certificate("server", "ca", { subject: "/O=demo/CN=n1" });
    const server = createServer({ cert: made.bytes("server.crt"), key: made.bytes("server.key") }).listen(
      0,
      "127.0.0.1",
    );
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const isAccepted = (proof: Trust | SecretKey): Promise<boolean> => {
      const socket = dialTls({ host: "127.0.0.1", port }, proof);
      return once(socket, "secureConnect")
        .then(
          () => true,
          () => false,
        )
        .finally(() => socket.destroy());
    };
    const context = createSecureContext({ ca: made.bytes("ca.crt") });
    const elsewhere = { context, serverName: "db.invalid" };
    const fingerprint = new X509Certificate(made.bytes("server.crt")).fingerprint256;
    const right = [
      { context },
      { ...elsewhere, cluster: "demo" },
      { ...elsewhere, hosts: ["localhost"] },
      { ...elsewhere, fingerprint },
    ];
    const wrong = [
      elsewhere,
      { ...elsewhere, cluster: "shop", hosts: ["shop.invalid"] },
      { context: createSecureContext({ ca: made.bytes("other.crt") }), cluster: "demo" },
      keyOfSecret("a secret that the server lacks", "demo"),
    ];
    expect(await Promise.all(right.map(isAccepted))).toEqual(right.map(() => true));
    expect(await Promise.all(wrong.map(isAccepted))).toEqual(wrong.map(() => false));
  },
);

it("blames the runtime if it ignores pre-shared keys, and only then", async () => {
  const server = createPlainServer((socket) => socket.once("data", () => socket.end("no TLS here")));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const nodes = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const attempt = () => connect({ cluster: "demo", nodes, secret: "9b41e07c5ad2f6388c1e74b0d95a26f3" });
  await expect(attempt()).rejects.toThrow("TLS has failed");

  const { connect: real } = tls;
  const withoutKey = ({ pskCallback: _ignored, ...others }: ConnectionOptions) => real(others);
  const spy = vi.spyOn(tls, "connect").mockImplementation(withoutKey as typeof real);
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
  await expect(attempt()).rejects.toMatchObject({ code: "DENIED", message: expect.stringContaining("Bun and Deno") });
});

it("is the only file that dials with TLS", () => {
  const source = join(import.meta.dirname, "../../src");
  const dials = (name: string): boolean =>
    /import (?:\* as \w+|\w+|\{[^}]*\bconnect\b[^}]*\}) from "node:tls"/.test(readFileSync(join(source, name), "utf8"));
  const files = readdirSync(source, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"));
  expect(files.filter(dials)).toEqual([join("net", "dial.ts")]);
});
