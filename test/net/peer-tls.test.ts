// Goal: over TLS a node accepts only the nodes of its cluster, each under its own id. Method: transports on loopback,
// certificates made by openssl.
import { beforeAll, describe, expect, it } from "vitest";
import type { PeerTls } from "../../src/net/options.ts";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { start } from "./harness.ts";
import { directoryOfFile } from "../support/temporary-directory.ts";

const made = new Certificates(directoryOfFile());

function tls(name: string, ca = "ca"): PeerTls {
  return { cert: made.bytes(`${name}.crt`), key: made.bytes(`${name}.key`), ca: made.bytes(`${ca}.crt`) };
}

describe.runIf(canMakeCertificates)("TLS between nodes", () => {
  beforeAll(() => {
    for (const name of ["ca", "other"]) made.authority(name);
    for (const name of ["n0", "n1", "n2"]) made.certificate(name, "ca", { subject: `/O=test/CN=${name}` });
    made.certificate("elsewhere", "ca", { subject: "/O=another/CN=n1" });
    made.certificate("nameless", "ca", { subject: "/CN=n1" });
    made.certificate("foreign", "other", { subject: "/O=test/CN=n1" });
    made.certificate("expired", "ca", { subject: "/O=test/CN=n1", days: 0 });
  });

  it.each([false, true])(
    "carries frames both ways between nodes with valid certificates (trunk: %s)",
    async (isShared) => {
      const a = await start(0, {}, { tls: tls("n0") });
      const b = await start(1, { 0: a.port }, { tls: tls("n1"), isShared });
      await Promise.all([a.sink.event("connected 1"), b.sink.event("connected 0")]);
      const large = new Uint8Array(300_000).fill(7);
      expect([a.transport.send(1, [large]), b.transport.send(0, [Buffer.from("hello")])]).toEqual([true, true]);
      await Promise.all([a.sink.until(() => a.sink.frames.length > 0), b.sink.until(() => b.sink.frames.length > 0)]);
      expect(b.sink.frames[0]?.payload.equals(large)).toBe(true);
      expect(a.sink.frames[0]?.payload.toString()).toBe("hello");
    },
  );

  it.each([
    ["n2", /node n1 of cluster test presents a certificate of .*"CN":"n2"/],
    ["elsewhere", /presents a certificate of \{"O":"another","CN":"n1"\}/],
    ["nameless", /presents a certificate of \{"CN":"n1"\}/],
    ["foreign", /TLS handshake with a client failed/],
    ["expired", /TLS handshake with a client failed/],
  ])("refuses who dials with the certificate %s", async (name, reason) => {
    const a = await start(0, {}, { tls: tls("n0") });
    const b = await start(1, { 0: a.port }, { tls: tls(name) });
    await a.sink.until(() => a.sink.events.some((event) => reason.test(event)));
    expect([a.sink.count("connected"), b.sink.count("connected")]).toEqual([0, 0]);
    expect([a.sink.frames.length, b.sink.frames.length]).toEqual([0, 0]);
  });

  it("refuses another node's certificate on a trunk too", async () => {
    const a = await start(0, {}, { tls: tls("n0") });
    await start(1, { 0: a.port }, { tls: tls("n2"), isShared: true });
    await a.sink.until(() => a.sink.events.some((event) => event.includes("presents a certificate")));
    expect(a.sink.count("connected")).toBe(0);
  });

  it("refuses a listening node with another node's certificate, or with one of another authority", async () => {
    for (const name of ["n2", "foreign"]) {
      const a = await start(0, {}, { tls: tls(name, name === "foreign" ? "other" : "ca") });
      const b = await start(1, { 0: a.port }, { tls: tls("n1") });
      if (name === "n2") await b.sink.event("refused 0: node n0 of cluster test presents a certificate");
      else await a.sink.event("refused -1: TLS handshake");
      expect([a.sink.count("connected"), b.sink.count("connected")]).toEqual([0, 0]);
    }
  });

  it("refuses a plain connection to a TLS node, and a TLS connection to a plain node", async () => {
    const a = await start(0, {}, { tls: tls("n0") });
    const plain = await start(1, { 0: a.port });
    await a.sink.event("refused -1: TLS handshake");
    const c = await start(0);
    const d = await start(2, { 0: c.port }, { tls: tls("n2") });
    await c.sink.event("refused -1");
    for (const { sink } of [a, plain, c, d]) expect(sink.count("connected")).toBe(0);
  });

  it("uses renewed certificates for new connections", async () => {
    const a = await start(0, {}, { tls: tls("foreign", "other") });
    const b = await start(1, { 0: a.port }, { tls: tls("n1") });
    await a.sink.event("refused -1: TLS handshake");
    expect(b.sink.count("connected")).toBe(0);
    a.sockets.renewCertificates(tls("n0"));
    await b.sink.event("connected 0");
    expect(() => a.sockets.renewCertificates({ ...tls("n0"), key: made.bytes("n1.key") })).toThrow();
    b.sockets.renewCertificates(tls("n1"));
    b.transport.disconnect(0, "again");
    await b.sink.until(() => b.sink.count("connected 0") === 2);
  });
});
