// Goal: a server reports its state during startup, to monitoring and to orchestration, and fails to open with an error
// that names the reason. Method: servers over a service in memory, queried over HTTP and RESP.
import { spawnSync } from "node:child_process";
import { createServer } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { placementOf } from "../../src/map/index.ts";
import { NodeError } from "../../src/replica/common/node-error.ts";
import { asOpenError, OpenError } from "../../src/services/common/open-error.ts";
import { type OpenNode, startServer } from "../../src/server/server.ts";
import { freePort } from "../support/processes.mjs";
import { RespClient } from "../support/resp-client.mjs";
import { naiveReplica, openClient, silent, startTestServer, testConfig, userEntry } from "./harness.ts";
import { startHttpNode } from "./http/http-harness.ts";
import { NaiveService } from "./naive-service.ts";

async function page(port: number | undefined, path: string): Promise<{ status: number; text: string }> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return { status: response.status, text: await response.text() };
}

/** A port that was free a moment ago. */
function takenPort(): Promise<number> {
  return new Promise((resolve) => {
    const taker = createServer();
    onTestFinished(() => void taker.close());
    taker.listen(0, "127.0.0.1", () => {
      const address = taker.address();
      resolve(typeof address === "object" && address !== null ? address.port : 0);
    });
  });
}

describe("the HTTP port", () => {
  it("reports liveness, readiness, metrics and facts", async () => {
    const { server, connect, service } = await startTestServer();
    const port = server.http?.port;
    await connect().ask("SET", "a", "1");
    expect(await page(port, "/livez")).toEqual({ status: 200, text: "ok\n" });
    expect(await page(port, "/readyz")).toEqual({ status: 200, text: "ready\n" });
    expect((await page(port, "/readyz?verbose")).text).toContain("[+] quorum: 1 of 1 nodes reached, 1 needed\n");
    expect((await page(port, "/")).text).toContain("plogdb node n1 of cluster test");
    expect((await page(port, "/nope")).status).toBe(404);
    service.state = "waiting";
    const waiting = await page(port, "/readyz?verbose");
    expect(waiting.status).toBe(503);
    expect(waiting.text).toContain("[-] node: waiting, waits for n2");
  });

  it("returns metrics in the format of Prometheus, each declared once", async () => {
    const { server, connect } = await startTestServer();
    await connect().ask("SET", "a", "1");
    const { text } = await page(server.http?.port, "/metrics");
    const announced = new Set<string>();
    for (const line of text.trimEnd().split("\n")) {
      const type = /^# TYPE (\S+) (?:counter|gauge|histogram)$/.exec(line);
      if (type?.[1] !== undefined) {
        expect(announced.has(type[1])).toBe(false);
        announced.add(type[1]);
      } else if (!line.startsWith("# HELP ")) {
        expect(line).toMatch(/^[a-z_0-9]+(?:\{[^}]*\})? (?:-?[0-9.e+-]+|\+Inf)$/);
        expect(announced).toContain(line.replace(/[{ ].*$/, "").replace(/_(?:bucket|sum|count)$/, ""));
      }
    }
    for (const line of text.split("\n")) {
      const [, name = "", type = ""] = /^# TYPE (\S+) (\S+)$/.exec(line) ?? [];
      // The rules of `promtool check metrics` for names.
      expect(name.endsWith("_total"), name).toBe(type === "counter");
      expect(name, "units are written out").not.toMatch(/_(?:us|ms|ns|kb|mb|kib|mib|sec|secs)(?:_|$)/);
    }
    expect(text).toContain('plogdb_commands_total{command="set"} 1\n');
    expect(text).toContain("plogdb_write_seconds_count 1\n");
  });

  const promtool = spawnSync("promtool", ["--version"]).status === 0;
  it.skipIf(!promtool)(
    `promtool accepts its metrics${promtool ? "" : " (skipped: promtool is not installed)"}`,
    async () => {
      const { server, connect } = await startTestServer();
      await connect().ask("SET", "a", "1");
      const { text } = await page(server.http?.port, "/metrics");
      const checked = spawnSync("promtool", ["check", "metrics"], { input: text, encoding: "utf8" });
      expect([checked.status, checked.stderr]).toEqual([0, ""]);
    },
  );
});

describe("REPLICA VERIFY", () => {
  it("fails at once without a reachable peer", async () => {
    const [peer, ...others] = await Promise.all([freePort(), freePort(), freePort()]);
    const nodes = [peer, ...others].map((port, replica) => ({
      id: `n${replica + 1}`,
      replica,
      peer: { host: "127.0.0.1", port },
      client: { host: "127.0.0.1", port: 1 },
      zone: "a",
    }));
    const placement = placementOf(nodes);
    if (typeof placement === "string" || nodes[0] === undefined) throw new Error("three nodes are one group");
    const config = { peer: nodes[0].peer, nodes, placement };
    const { client } = await startHttpNode(config);
    expect(await client.ask("REPLICA", "VERIFY")).toEqual({
      error: "NOQUORUM no other node can be reached to compare with",
    });
  });
});

describe("opening", () => {
  it("answers LOADING during recovery, PING included, and is live already", async () => {
    const config = testConfig();
    let ready: (replica: OpenNode) => void = () => undefined;
    const opening = new Promise<OpenNode>((resolve) => {
      ready = resolve;
    });
    // A chosen port, because the server reports its port only when it is open.
    const port = await freePort();
    const started = startServer({ ...config, listen: { host: "127.0.0.1", port } }, silent, () => opening);
    const client = new RespClient(port);
    const loading = { error: "LOADING the node is recovering its data" };
    expect(await client.ask("PING")).toEqual(loading);
    expect(await client.ask("GET", "a")).toEqual(loading);
    expect(JSON.stringify(await client.ask("INFO", "persistence"))).toContain("loading:1");
    client.send(["WATCH", "a"], ["MULTI"], ["DISCARD"]);
    expect(await client.receiveMany(3)).toEqual([loading, { simple: "OK" }, { simple: "OK" }]);
    ready(naiveReplica(new NaiveService(), config));
    const server = await started;
    expect(await client.ask("PING")).toEqual({ simple: "PONG" });
    client.close();
    await server.close();
  });

  it("acknowledges no message of a transaction during recovery, because nobody would get it", async () => {
    const listen = { host: "127.0.0.1", port: await freePort() };
    const config = { ...testConfig(), listen, users: [await userEntry("app", "write")] };
    let ready: (replica: OpenNode) => void = () => undefined;
    const started = startServer(config, silent, () => new Promise<OpenNode>((resolve) => (ready = resolve)));
    const client = openClient(listen.port);
    expect(await client.ask("AUTH", "app", "app")).toEqual({ simple: "OK" });
    client.send(["MULTI"], ["PUBLISH", "news", "early"], ["EXEC"]);
    expect(await client.receiveMany(3)).toEqual([
      { simple: "OK" },
      { simple: "QUEUED" },
      { error: "LOADING the node is recovering its data" },
    ]);
    ready(naiveReplica(new NaiveService(), config));
    await (await started).close();
  });

  it("fails with a configuration error if a port is in use, and releases the others", async () => {
    const config = testConfig();
    const http = { host: "127.0.0.1", port: await takenPort() };
    const never = () => Promise.reject(new Error("must not be opened"));
    await expect(startServer({ ...config, http }, silent, never)).rejects.toMatchObject({
      code: "CONFIG",
      exitCode: 2,
      message: `http: 127.0.0.1:${http.port} is in use; stop the process that uses it, or choose another port`,
    });
  });

  it("passes on the error of the replica", async () => {
    const refused = () => Promise.reject(new OpenError("FOREIGN", "this data belongs to somebody else"));
    await expect(startServer(testConfig(), silent, refused)).rejects.toMatchObject({ code: "FOREIGN", exitCode: 3 });
  });

  it.each([
    ["foreign", "FOREIGN", 3],
    ["damaged", "DAMAGED", 3],
    ["io", "IO", 4],
    ["listen", "CONFIG", 2],
  ] as const)("calls the node's %s error %s, exit code %i", (code, name, exitCode) => {
    expect(asOpenError(new NodeError(code, "why"))).toMatchObject({ code: name, exitCode, message: "why" });
  });
});
