// Goal: with TLS, only clients with TLS 1.3 and the right certificates are served, and certificates can change without
// a restart. Method: certificates made by openssl, clients of node:tls, and redis-cli if it is installed.
import { spawnSync } from "node:child_process";
import { request, type RequestOptions } from "node:https";
import { connect as connectTcp } from "node:net";
import { pino } from "pino";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import type { TlsFiles } from "../../src/config/index.ts";
import { OpenError } from "../../src/services/common/open-error.ts";
import { startServer } from "../../src/server/server.ts";
import { freshDisk, memoryOpener } from "./memory-replica.ts";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { freePort, until } from "../support/processes.mjs";
import { RespClient } from "../support/resp-client.mjs";
import { startTestServer, testConfig, userEntry } from "./harness.ts";
import { directoryOfFile } from "../support/temporary-directory.ts";

const canTry = spawnSync("redis-cli", ["--version"]).status === 0;
const made = new Certificates(directoryOfFile());
const path = (name: string): string => made.path(name);
const bytes = (name: string): Buffer => made.bytes(name);

const files = (name: string, clientCa: string | null = null): TlsFiles => ({
  cert: path(`${name}.crt`),
  key: path(`${name}.key`),
  ca: null,
  clientCa: clientCa === null ? null : path(`${clientCa}.crt`),
});

/** The response of the HTTP port, or the reason why there is none. */
function fetchText(port: number, url: string, options: RequestOptions = {}): Promise<string> {
  return new Promise((resolve) => {
    const asked = request(
      { host: "127.0.0.1", servername: "localhost", port, path: url, agent: false, ...options },
      (answer) => {
        let text = "";
        answer.setEncoding("utf8");
        answer.on("data", (part: string) => (text += part));
        answer.on("end", () => resolve(`${answer.statusCode} ${text}`));
      },
    );
    asked.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    asked.end(options.method === "PUT" ? "value" : undefined);
  });
}

/** True if a command is answered. */
async function isServed(client: RespClient): Promise<boolean> {
  return JSON.stringify(await client.ask("PING")) === JSON.stringify({ simple: "PONG" });
}

describe.runIf(canMakeCertificates)("TLS for clients", () => {
  beforeAll(() => {
    for (const name of ["ca", "other"]) made.authority(name);
    for (const name of ["node", "client"]) made.certificate(name, "ca");
    made.certificate("foreign", "other");
    made.certificate("expired", "ca", { days: 0 });
  });

  it("accepts TLS 1.3, and neither older versions nor plain text", async () => {
    const { connect } = await startTestServer({ tls: files("node") });
    const client = connect({ ca: bytes("ca.crt") });
    expect(await client.ask("SET", "k", "v".repeat(100_000))).toEqual({ simple: "OK" });
    expect(await client.ask("GET", "k")).toEqual({ bulk: "v".repeat(100_000) });
    expect(await isServed(connect({ ca: bytes("ca.crt"), maxVersion: "TLSv1.2" }))).toBe(false);
    expect(await isServed(connect({ ca: bytes("other.crt") }))).toBe(false); // that client does not trust the node
    const plain = connect();
    plain.raw("PING\r\n");
    await plain.untilEnded();
    expect(await isServed(connect({ ca: bytes("ca.crt") }))).toBe(true);
  });

  it("closes a connection that its client ends during the handshake, without waiting for the timeout", async () => {
    const lines: string[] = [];
    const config = { ...testConfig(), tls: files("node"), peer: { host: "127.0.0.1", port: await freePort() } };
    const log = pino({ level: "debug" }, { write: (line) => lines.push(line) });
    const server = await startServer(config, log, memoryOpener(freshDisk(1)));
    onTestFinished(() => server.close());
    connectTcp(server.client.port, "127.0.0.1").end().resume();
    await until("the handshake has failed", () => lines.join().includes("handshake with a client failed"));
    expect(lines.join()).not.toContain("timeout");
  });

  it("continues a pipeline that its output limit has stopped, however few bytes waited", async () => {
    const { connect } = await startTestServer({ tls: files("node") }, { softOutputBytes: 1000 });
    const client = connect({ ca: bytes("ca.crt") });
    const value = "v".repeat(2000);
    await client.ask("SET", "k", value);
    client.send(...Array.from({ length: 50 }, () => ["GET", "k"]));
    expect(await client.receiveMany(50)).toEqual(Array.from({ length: 50 }, () => ({ bulk: value })));
  });

  it("needs a client certificate of its authority, and rejects foreign, expired and missing ones", async () => {
    const { connect } = await startTestServer({ tls: files("node", "ca") });
    const as = (name: string) => ({ ca: bytes("ca.crt"), cert: bytes(`${name}.crt`), key: bytes(`${name}.key`) });
    expect(await isServed(connect(as("client")))).toBe(true);
    expect(await isServed(connect(as("foreign")))).toBe(false);
    expect(await isServed(connect(as("expired")))).toBe(false);
    expect(await isServed(connect({ ca: bytes("ca.crt") }))).toBe(false);
    expect(await isServed(connect(as("client")))).toBe(true);
  });

  it("reloads certificates without a restart, and keeps open connections", async () => {
    const clusterClientPort = await freePort();
    const nodes = testConfig().nodes.map((node) => ({ ...node, clusterClientPort }));
    const { connect, server } = await startTestServer({ tls: files("node"), nodes });
    const before = connect({ ca: bytes("ca.crt") });
    expect(await isServed(before)).toBe(true);
    const second = async (authority: string): Promise<boolean> => {
      const client = new RespClient(clusterClientPort, { tls: { ca: bytes(authority) } });
      const served = await isServed(client);
      client.close();
      return served;
    };
    expect(await second("ca.crt")).toBe(true);
    expect(() => {
      server.reload({ ...testConfig(), tls: { ...files("node"), key: path("client.key") } });
    }).toThrow(OpenError);
    expect(await isServed(connect({ ca: bytes("ca.crt") }))).toBe(true);
    server.reload({ ...testConfig(), tls: files("foreign") });
    expect(await isServed(connect({ ca: bytes("ca.crt") }))).toBe(false);
    expect(await isServed(connect({ ca: bytes("other.crt") }))).toBe(true);
    expect(await second("other.crt")).toBe(true);
    expect(await isServed(before)).toBe(true);
  });

  it("works on the HTTP port, with client certificates if configured, and with any host name", async () => {
    const { server } = await startTestServer({ httpTls: files("node", "ca") });
    const port = server.http?.port ?? 0;
    const as = (name: string) => ({ ca: bytes("ca.crt"), cert: bytes(`${name}.crt`), key: bytes(`${name}.key`) });
    expect(await fetchText(port, "/livez", as("client"))).toBe("200 ok\n");
    expect(await fetchText(port, "/metrics", as("client"))).toMatch(/^200 # HELP/);
    const named = { ...as("client"), headers: { host: `n1.example:${port}` } };
    expect(await fetchText(port, "/v1/keys/k", { ...named, method: "PUT" })).toMatch(/^200 .*"version":1/);
    expect(await fetchText(port, "/v1/keys/k", named)).toBe("200 value");
    for (const refused of [as("foreign"), as("expired"), { ca: bytes("ca.crt") }]) {
      expect(await fetchText(port, "/livez", refused)).not.toMatch(/^\d/);
    }
    expect(await fetchText(port, "/livez", { ...as("client"), ca: bytes("other.crt") })).toMatch(/CERT|SIGNATURE/);
    expect(await fetchText(port, "/livez", { ...as("client"), maxVersion: "TLSv1.2" })).not.toMatch(/^\d/);
  });

  it("reloads certificates of the HTTP port, too, and none at all if one is invalid", async () => {
    const { connect, server } = await startTestServer({ tls: files("node"), httpTls: files("node") });
    const port = server.http?.port ?? 0;
    const wrong = { ...files("node"), key: path("client.key") };
    expect(() => server.reload({ ...testConfig(), tls: files("foreign"), httpTls: wrong })).toThrow(/^httpTls: /);
    expect(() => server.reload({ ...testConfig(), tls: files("node") })).toThrow(/restart/);
    expect(await isServed(connect({ ca: bytes("ca.crt") }))).toBe(true);
    expect(await fetchText(port, "/livez", { ca: bytes("ca.crt") })).toBe("200 ok\n");
    server.reload({ ...testConfig(), tls: files("node"), httpTls: files("foreign") });
    expect(await fetchText(port, "/livez", { ca: bytes("other.crt") })).toBe("200 ok\n");
  });

  it("names the key if a file is missing, or is not a certificate", async () => {
    const missing = startTestServer({ tls: { ...files("node"), cert: path("nothing.crt") } });
    await expect(missing).rejects.toThrow(/^tls\.cert: .*nothing\.crt cannot be read \(ENOENT\)/);
    await expect(startTestServer({ tls: { ...files("node"), key: path("extensions") } })).rejects.toThrow(/^tls: /);
  });

  it("limits the number of handshakes, and continues to serve", async () => {
    const { connect, server } = await startTestServer({ tls: files("node") }, { maxClients: 20 });
    const client = connect({ ca: bytes("ca.crt") });
    expect(await isServed(client)).toBe(true);
    const silent = Array.from({ length: 400 }, () => connect());
    await Promise.all(silent.slice(300).map((one) => one.untilEnded()));
    expect(await isServed(client)).toBe(true);
    expect(server.client.port).toBeGreaterThan(0);
  });

  it("closes without waiting for unfinished handshakes, which have ten seconds", { timeout: 9000 }, async () => {
    const { connect, server } = await startTestServer({ tls: files("node") });
    const silent = connect();
    expect(await isServed(connect({ ca: bytes("ca.crt") }))).toBe(true); // so the earlier connection has been accepted, too
    await server.close();
    await silent.untilEnded();
  });

  it.runIf(canTry)("is spoken by redis-cli", async () => {
    const { server } = await startTestServer({ tls: files("node") });
    const words = ["--tls", "--cacert", path("ca.crt"), "-p", String(server.client.port)];
    // The asynchronous call is necessary, because this process is the server.
    const { execFile } = await import("node:child_process");
    const said = await new Promise<string>((resolve) => {
      execFile("redis-cli", [...words, "SET", "a", "b"], (_error, stdout, stderr) => resolve(stdout + stderr));
    });
    expect(said).toBe("OK\n");
  });
});

it.runIf(canMakeCertificates)(
  "logs failed handshakes and logins once, without their secrets, and counts them all",
  async () => {
    made.authority("own");
    made.certificate("server", "own");
    const lines: string[] = [];
    const log = pino({ level: "warn" }, { write: (line: string) => void lines.push(line) });
    const config = {
      ...testConfig(),
      http: { host: "127.0.0.1", port: 0 },
      httpTls: files("server"),
      users: [await userEntry("ops", "admin")],
    };
    const server = await startServer(config, log, memoryOpener(freshDisk(1)));
    onTestFinished(() => server.close());
    const [port, trusting] = [server.http?.port ?? 0, { rejectUnauthorized: false }];
    connectTcp(server.client).end("AUTH secret ops\r\nAUTH secret ops\r\n").resume();
    await fetchText(port, "/livez", { ...trusting, maxVersion: "TLSv1.2" });
    await until("both are counted", async () =>
      (await fetchText(port, "/metrics", trusting)).includes("failed_logins_total 2"),
    );
    expect(lines.filter((line) => line.includes("a login as an unknown user"))).toHaveLength(1);
    expect(lines.join()).toContain("needs TLS 1.3");
    expect(lines.join()).not.toContain("secret");
  },
);
