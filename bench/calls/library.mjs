// Pages, batches and idle watches of the library on real nodes, each as a ratio within one run. --help explains the points.
import { execFile } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { namesFrom } from "../../scripts/options.mjs";
import { VALUE } from "../lib/clusters/comparison.mjs";
import { withLibraryNodes } from "../lib/clusters/library-system.mjs";
import { startPlogdb } from "../lib/clusters/plogdb-system.mjs";
import { withHome } from "../lib/home.mjs";
import { measureLoad } from "../lib/load-job.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { anyOf } from "../lib/requests.mjs";
import { medianRow, printResult } from "../lib/table.mjs";
import { deletionCost } from "./deletion.mjs";
import { idleWatches } from "./idle-watches.mjs";

const SIZE = 2 ** 30;
const FEW_KEYS = 1000;
const IDS = 99_999_999;
const CALLERS = 24;
const FILL = join(import.meta.dirname, "../keys/fill-node.mjs");

/** The first third of the runs only warms the nodes up. */
async function medianOfRuns(runs, measure) {
  const rows = [];
  while (rows.length < 1.5 * runs) rows.push(await measure());
  return medianRow(rows.slice(-runs));
}

function page(home, { keys, runs, seconds }) {
  const withKeys = (count, body) =>
    withLibraryNodes(
      home,
      SIZE,
      async (nodes) => {
        await Promise.all(nodes.map((ask) => ask("settle")));
        return body(() => nodes[0]("page", { keys: count, limit: 20, seconds }));
      },
      (directory, node) =>
        promisify(execFile)(process.execPath, [FILL, directory, node, SIZE, count, 0, VALUE].map(String)),
    );
  return withKeys(keys, (amongMany) =>
    withKeys(FEW_KEYS, (amongFew) =>
      medianOfRuns(runs, async () => {
        const [few, { getUs, pageUs }] = [await amongFew(), await amongMany()];
        return { getUs, pageUs, pageInGets: pageUs / getUs, manyOfFew: pageUs / few.pageUs };
      }),
    ),
  );
}

async function batch(home, { runs, seconds }) {
  const servers = await startPlogdb(home, { size: "1GiB" });
  const requests = [[["MULTI"], ["SET", `doc/${anyOf(IDS)}`, VALUE], ["ZADD", "index", "0", anyOf(IDS)], ["EXEC"]]];
  return withLibraryNodes(home, SIZE, (nodes) =>
    medianOfRuns(runs, async () => {
      const multi = await measureLoad(servers, { requests, clients: CALLERS, warmupMs: 0, measureMs: seconds * 1000 });
      const job = { callers: CALLERS / nodes.length, seconds, ids: IDS, value: VALUE };
      const loads = await Promise.all(nodes.map((ask) => ask("batch", job)));
      const batchPerSec = loads.reduce((sum, load) => sum + load.writes / load.seconds, 0);
      const multiPerSec = multi.writes / multi.seconds;
      return { multiPerSec, multiErrors: multi.errors, batchPerSec, batchOfMulti: batchPerSec / multiPerSec };
    }),
  );
}

async function watches(home, { watches: count, runs }) {
  const rows = [];
  for (const nodes of [3, 6])
    for await (const row of idleWatches(home, nodes, { watches: count, rounds: 2 * runs })) rows.push(row);
  return rows;
}

async function deletion(home, given) {
  const rows = [];
  for (const nodes of given.nodes) rows.push(await deletionCost(home, Number(nodes), given));
  return rows;
}

const POINTS = { page, batch, watches, deletion };
const given = readBenchOptions(
  "bench:library",
  "Pages beside get, batches beside MULTI, calls beside idle watches, and deletePrefix.",
  {
    points: [Object.keys(POINTS), namesFrom(Object.keys(POINTS))],
    keys: 1_000_000,
    watches: 10_000,
    nodes: [["3", "6"], namesFrom(["1", "3", "6"])],
    runs: 6,
    seconds: 3,
    dir: tmpdir(),
    checkout: join(import.meta.dirname, "../.."),
  },
);
for (const point of given.points) {
  const rows = [await withHome(given.dir, (home) => POINTS[point](home, given))].flat();
  for (const [at, row] of rows.entries()) printResult({ point, ...row }, at === 0, given.json);
}
