// Goal: any node reports the whole cluster over HTTP, as JSON for programs and as a page for browsers, to users who may see
// it. Method: real nodes over stores in memory.
import { describe, expect, it } from "vitest";
import type { ClusterReport, HotKeysReport, PlogReport } from "../../../src/services/monitoring/cluster-report.ts";
import { until } from "../../support/processes.mjs";
import { userEntry } from "../harness.ts";
import { ask, basicAuth, startHttpNode } from "./http-harness.ts";
import { startNodes } from "../three-nodes.ts";

const BROWSER = { accept: "text/html,application/xhtml+xml,*/*;q=0.8" };

describe("the cluster over HTTP", () => {
  it("is reported by any node: all nodes, hot keys, and one key on every replica", async () => {
    const { servers, connect } = await startNodes();
    const url = `http://127.0.0.1:${servers[1]?.http?.port}/v1`;
    const client = connect(0);
    client.send(...Array.from({ length: 300 }, (_, i) => ["SET", "hot \u00c3\u00a4", String(i)]));
    await client.receiveMany(300);
    const cluster = JSON.parse((await ask(`${url}/cluster`)).text) as ClusterReport;
    expect(cluster).toMatchObject({ cluster: "test", node: "n2", slots: { served: 16_384 }, user: { role: "admin" } });
    expect(cluster.nodes.map(({ id, reachable, report }) => [id, reachable, report?.mode])).toEqual([
      ["n1", true, "voter"],
      ["n2", true, "voter"],
      ["n3", true, "voter"],
    ]);
    expect(cluster.nodes[0]?.report?.writes.count).toBeGreaterThanOrEqual(300);
    const { keys } = JSON.parse((await ask(`${url}/hotkeys`)).text) as HotKeysReport;
    expect(keys[0]).toMatchObject({ name: { value: "hot \u00e4", encoding: "utf-8" }, database: 0 });
    const plog = JSON.parse((await ask(`${url}/plog/hot%20%C3%A4`)).text) as PlogReport;
    expect(plog.replicas).toMatchObject(["n1", "n2", "n3"].map((node) => ({ node, answered: true, votes: true })));
    expect(Math.max(...plog.replicas.map(({ chosenIndex }) => chosenIndex ?? 0))).toBeGreaterThan(0);

    await servers[2]?.close();
    await until("the missing node is reported", async () => {
      const { nodes } = JSON.parse((await ask(`${url}/cluster`)).text) as ClusterReport;
      return nodes[2]?.report === null && !nodes[2].reachable;
    });
  });

  it("is changed by PUT and DELETE: a node is drained, and a comparison starts", async () => {
    const { servers } = await startNodes();
    const url = `http://127.0.0.1:${servers[0]?.http?.port}/v1/cluster`;
    const drained = async () =>
      (JSON.parse((await ask(url)).text) as ClusterReport).nodes.filter((node) => node.drained).map(({ id }) => id);
    expect(await ask(`${url}/drained/n2`, "PUT")).toMatchObject({ status: 204 });
    await until("n2 is drained", async () => (await drained()).join() === "n2");
    expect(await ask(`${url}/drained/n2`, "DELETE")).toMatchObject({ status: 204 });
    await until("n2 is not drained", async () => (await drained()).length === 0);
    expect(await ask(`${url}/drained/n9`, "PUT")).toMatchObject({ status: 404 });
    expect(JSON.parse((await ask(`${url}/verification`, "PUT")).text)).toEqual({ started: ["n1", "n2", "n3"] });
    expect(await ask(`${url}/verification`)).toMatchObject({ status: 405 });
  });

  it("needs the role of the command with the same content", async () => {
    const { port } = await startHttpNode({
      users: [await userEntry("reader", "read"), await userEntry("ops", "admin")],
    });
    const url = `http://127.0.0.1:${port}/v1`;
    for (const path of ["cluster", "hotkeys", "plog/a"]) {
      expect(await ask(`${url}/${path}`)).toMatchObject({ status: 401 });
      expect(await ask(`${url}/${path}`, "GET", basicAuth("ops"))).toMatchObject({ status: 200 });
    }
    expect(await ask(`${url}/cluster`, "GET", basicAuth("reader"))).toMatchObject({ status: 200 });
    expect(await ask(`${url}/plog/a`, "GET", basicAuth("reader"))).toMatchObject({ status: 200 });
    expect(await ask(`${url}/hotkeys`, "GET", basicAuth("reader"))).toMatchObject({ status: 403 });
    expect(await ask(`${url}/cluster/drained/n1`, "PUT", basicAuth("reader"))).toMatchObject({ status: 403 });
    expect(await ask(`${url}/cluster/verification`, "PUT", basicAuth("reader"))).toMatchObject({ status: 403 });
  });

  it("refuses names that are no keys", async () => {
    const { port } = await startHttpNode();
    const url = `http://127.0.0.1:${port}/v1/plog/`;
    expect(await ask(url)).toMatchObject({ status: 400 });
    expect(await ask(`${url}a?database=16`)).toMatchObject({ status: 400 });
    expect(await ask(`${url}${"a".repeat(16_385)}`)).toMatchObject({ status: 414 });
  });
});

describe("the first page", () => {
  it("is text for programs, and the console for browsers", async () => {
    const { port } = await startHttpNode();
    const url = `http://127.0.0.1:${port}/`;
    for (const accept of ["*/*", "text/plain", "application/json", "text/html;q=0, */*"]) {
      const response = await fetch(url, { headers: { accept } });
      expect(response.headers.get("content-type")).toBe("text/plain; charset=utf-8");
      expect(await response.text()).toMatch(/^plogdb node n1 of cluster test\n/);
    }
    const page = await fetch(url, { headers: BROWSER });
    expect(page.headers.get("content-type")).toBe("text/html; charset=utf-8");
    expect(page.headers.get("vary")).toBe("accept");
    expect(page.headers.get("content-security-policy")).toContain("default-src 'none'; script-src 'self'");
    const html = await page.text();
    // Nothing from elsewhere, and nothing that the policy forbids.
    expect(html.match(/(?:src|href)="(?!console\/|readyz|metrics|v1\/|#)[^"]*"/g)).toBeNull();
    expect(html).not.toMatch(/<style|\bstyle=|\bon[a-z]+=|<script(?! type="module" src)/);
    for (const [, file = ""] of html.matchAll(/(?:src|href)="(console\/[^"]*)"/g)) {
      expect((await fetch(`${url}${file}`)).status).toBe(200);
    }
    for (const path of ["console/", "console/nothing.js", "console/..%2Fserver%2Fserver.js"]) {
      expect((await fetch(`${url}${path}`)).status).toBe(404);
    }
  });

  it("asks browsers for a password if there are users, and programs for none", async () => {
    const { port } = await startHttpNode({ users: [await userEntry("reader", "read")] });
    const url = `http://127.0.0.1:${port}/`;
    const refused = await fetch(url, { headers: BROWSER });
    expect([refused.status, refused.headers.get("www-authenticate")]).toEqual([401, expect.stringMatching(/^Basic /)]);
    expect(await refused.text()).toMatch(/^The console needs a login/);
    expect((await fetch(url, { headers: { ...BROWSER, ...basicAuth("reader") } })).status).toBe(200);
    expect((await fetch(url)).status).toBe(200);
  });
});
