// Goal: a new node whose own entry has a wrong address is refused before any slot moves, and the address is named.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { freePort, until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";

it("names the address at which a new node cannot be reached", async () => {
  const cluster = await TestCluster.plan(3, { spares: ["a"] });
  const [file, wrong] = [join(cluster.directory, "n4.yaml"), `127.0.0.1:${await freePort()}`];
  const config = JSON.parse(readFileSync(file, "utf8")) as { nodes: { n4: object } };
  writeFileSync(file, JSON.stringify({ ...config, nodes: { n4: { ...config.nodes.n4, peer: wrong } } }));
  await Promise.all([0, 1, 2, 3].map((node) => cluster.open(node)));
  await cluster.serving(0);
  await until("n4 is a spare", () => cluster.node(0).spares().length > 0);
  const refusal = expect.stringContaining(`n1 cannot reach n4 at ${wrong} (connect ECONNREFUSED`);
  expect(await cluster.ask(0, "REPLICA", "MOVES", "ADD", "n4")).toEqual({ error: refusal });
});
