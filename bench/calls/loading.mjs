// How long a new process takes to import each entry of the package, and until its first call has ended.
import { execFile } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { openNode } from "../../src/index.ts";
import { root } from "../../scripts/steps.mjs";
import { freePort } from "../../test/support/processes.mjs";
import { withHome } from "../lib/home.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { medianOf, printResult } from "../lib/table.mjs";

const options = readBenchOptions(
  "bench:loading",
  "Milliseconds of a new process for an import, alone and with a first call. With --against, also those of that checkout.",
  { runs: 9, against: "", dir: tmpdir() },
);

async function nodeOptions(home) {
  const nodes = { n1: `127.0.0.1:${await freePort()}` };
  return { cluster: "c", node: "n1", data: mkdtempSync(join(home, "node-")), nodes, storage: { size: "64MiB" } };
}

/** `use` is an expression with the entry's `exported`. Its result is closed after the measurement. 0: the checkout lacks the call. */
async function msOf(checkout, entry, first, use) {
  const program = `
    const begun = performance.now();
    const exported = await import("${entry}");
    if (${first !== ""} && !("${first}" in exported)) process.exit();
    const opened = await ${use};
    await opened?.get("key");
    console.log(performance.now() - begun);
    await opened?.close();`;
  const run = promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { cwd: checkout });
  return Number((await run).stdout);
}

await withHome(options.dir, async (home) => {
  const served = await nodeOptions(home);
  const node = await openNode(served);
  const call = (name, given) => `exported.${name}(${JSON.stringify(given)})`;
  const store = () => ({ path: mkdtempSync(join(home, "store-")), size: "64MiB" });
  const points = [
    ...["", "/storage", "/level", "/keyv", "/sim"].map((path) => [`plogdb${path}`, "", () => "null"]),
    ["plogdb", "openNode", async () => call("openNode", await nodeOptions(home))],
    ["plogdb", "connect", () => call("connect", { cluster: "c", nodes: [served.nodes.n1] })],
    ["plogdb/storage", "openStore", () => call("openStore", store())],
  ];
  const checkouts = options.against === "" ? [root] : [root, resolve(options.against)];
  for (const [at, [entry, first, use]] of points.entries()) {
    const times = checkouts.map(() => []);
    for (let run = 0; run < options.runs; run++) {
      for (const [side, checkout] of checkouts.entries())
        times[side].push(await msOf(checkout, entry, first, await use()));
    }
    const [ms, otherMs] = times.map((all) => Math.round(medianOf(all)));
    printResult({ entry, first, ms, ...(otherMs === undefined ? {} : { otherMs }) }, at === 0, options.json);
  }
  await node.close();
});
