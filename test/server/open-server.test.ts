// Goal: a program that opens a server needs nothing but a configuration. Method: the built package in a process of its
// own.
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { DIST } from "../support/built.mjs";
import { freePort } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

it("openServer serves without a logger, and prints nothing", async () => {
  const directory = temporaryDirectory();
  const [client, peer, http] = [await freePort(), await freePort(), await freePort()].map(
    (port) => `127.0.0.1:${port}`,
  );
  const config = {
    cluster: "test",
    node: "n1",
    data: ["data"],
    listen: client,
    peer,
    http,
    nodes: { n1: { peer, client } },
    storage: { size: "64MiB" },
  };
  writeFileSync(join(directory, "plogdb.yaml"), JSON.stringify(config));
  const program = `
    import { loadConfig, openServer } from ${JSON.stringify(join(DIST, "index.js"))};
    const server = await openServer(loadConfig("plogdb.yaml", {}, {}));
    const url = "http://${http}/v1/keys/a";
    let status = 0;
    while (status !== 200) ({ status } = await fetch(url, { method: "PUT", body: "served" }));
    process.stderr.write(await (await fetch(url)).text());
    await server.close();`;
  const output = await new Promise((resolve) => {
    execFile(process.execPath, ["--input-type=module", "--eval", program], { cwd: directory }, (error, out, err) => {
      resolve({ code: error?.code ?? 0, out, err });
    });
  });
  expect(output).toEqual({ code: 0, out: "", err: "served" });
});
