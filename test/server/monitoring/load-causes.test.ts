// Goal: operators see who causes the load, and nobody learns of names to which they have no right. Method: real servers.
import { get } from "node:http";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { clusterLoad } from "../../../src/tools/load/cluster-load.ts";
import type { LoadReport } from "../../../src/services/monitoring/cluster-report.ts";
import { Printed } from "../../backup/nodes.ts";
import { TestCluster } from "../../support/test-cluster.ts";
import { connected, refuses, request, run } from "../sharing/helpers.ts";

const repeated = (command: string): string[] => Array.from({ length: 20 }, () => command);

it("`cluster load` sums all nodes, and names those that are missing", async () => {
  const cluster = await TestCluster.start(3);
  await run(cluster.connect(0), "ACL SETUSER shop on >pw ~* +@all");
  for (const node of [1, 2]) await connected(cluster, node, "AUTH shop pw", ...repeated("SET shop/7/cart v"));
  const output = new Printed();
  expect(await clusterLoad({ config: cluster.config }, output)).toBe(0);
  expect(output.lines.join("\n")).toMatch(/^shop +[\d.]+ +\S+ +\S+ +40 +600B +210B$.*^shop\/7\/ +0 +[\d.]+$/ms);
  await cluster.stop(2);
  expect(await clusterLoad({ config: cluster.config }, output)).toBe(1);
  expect(output.lines.at(-1)).toContain("The load of n3 is missing");
});

it("shows a prefix only to a user who may read all its keys, and nothing to a scraper without the right", async () => {
  const cluster = await TestCluster.start(1);
  const admin = await connected(
    cluster,
    0,
    "ACL SETUSER scraper on >pw +replica|load %R~*",
    "ACL SETUSER shop on >pw +@all db=0 ~shop/* ~bank/ ~bank/?/ %W~bank/*",
    "ACL SETUSER guest on >pw +@all -@admin ~*",
    ...["GET shop/7/a", "GET bank/7/a"].flatMap(repeated),
    "SELECT 1",
    ...repeated("GET shop/other/a"),
  );
  const prefixesIn = (json: unknown): string[] =>
    (JSON.parse(String(json)) as LoadReport).prefixes.map(({ prefix }) => prefix).sort();
  const scraped = async (login: string): Promise<string[]> => {
    const page = await request(cluster, login, "GET", "/metrics?prefixes");
    expect(page.text).toContain("plogdb_clients ");
    return Array.from(page.text.matchAll(/prefix="(.*)"/g), ([, prefix = ""]) => prefix).sort();
  };
  const own = ["shop/", "shop/7/"];
  expect(prefixesIn(await run(await connected(cluster, 0, "AUTH shop pw"), "REPLICA LOAD"))).toEqual(own);
  expect(prefixesIn((await request(cluster, "shop:pw", "GET", "/v1/load")).text)).toEqual(own);
  expect(await scraped("shop:pw")).toEqual(own);
  expect((await request(cluster, "scraper:pw", "GET", "/metrics")).text).not.toMatch(/shop\/|bank/);
  expect(await scraped("scraper:pw")).toEqual(["bank/", "bank/7/", "shop/", "shop/", "shop/7/", "shop/other/"]);
  expect([await scraped("guest:pw"), await scraped("scraper:wrong")]).toEqual([[], []]);
  await refuses(await connected(cluster, 0, "AUTH guest pw"), "REPLICA LOAD", /^NOPERM/);
  expect((await request(cluster, "guest:pw", "GET", "/v1/load")).status).toBe(403);

  const anonymous = (host: string): Promise<string> =>
    new Promise((resolve) => {
      const target = {
        host: "127.0.0.1",
        port: cluster.servers[0]?.http?.port,
        path: "/metrics?prefixes",
        headers: { host },
      };
      get({ ...target, agent: false }, (response) => resolve(text(response)));
    });
  expect(await anonymous("localhost")).toContain('prefix="bank/7/"');
  expect(await anonymous("page.example")).not.toMatch(/bank|user=/);
  await run(admin, "ACL SETUSER default >root");
  expect(await anonymous("localhost")).not.toMatch(/bank|user=/);
});

it("gives each prefix of any bytes a valid label of its own", async () => {
  const cluster = await TestCluster.start(1);
  const names = [Buffer.of(0xff), Buffer.of(0xfe), ...["\\xff", 'a"\n', "é"].map((name) => Buffer.from(name))];
  const client = cluster.connect(0);
  for (const name of names)
    for (let at = 0; at < 10; at++) await client.ask("GET", Buffer.concat([name, Buffer.from("/k")]));
  const page = await (await cluster.fetch(0, "/metrics?prefixes")).text();
  expect(Array.from(page.matchAll(/prefix="(.*)"/g), ([, label]) => label).sort()).toEqual([
    String.raw`\\x5cxff/`,
    String.raw`\\xfe/`,
    String.raw`\\xff/`,
    String.raw`a\"\\x0a/`,
    "é/",
  ]);
});
