// Measures a list of points on plogdb and on other systems, in turns, and relates every rate to that of SET.
//
// A point has:
// - `name`, and `peers`: the other systems that run it, from "other" (the build of --against), "redis", "etcd" and SIZES;
// - `requests`: each client sends them by turns. A request is a list of commands, whose words may contain `anyOf`;
// - optionally `clients`, `isRead`, `warmsUp`, and `prepare()`, which yields commands that run once before the point;
// - instead of `requests`, `load(system, job, options)`, which stands for `measureLoad`.
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { namesFrom } from "../../../scripts/options.mjs";
import { hasRedis } from "../../../test/support/redis-server.mjs";
import { RespClient, valueOf } from "../../../test/support/resp-client.mjs";
import { etcdVersion, startEtcd } from "./etcd-system.mjs";
import { build } from "../../hdd/build.mjs";
import { withHome } from "../home.mjs";
import { measureLoad } from "../load-job.mjs";
import { startPlogdb } from "./plogdb-system.mjs";
import { startRedis } from "./redis-system.mjs";
import { anyOf } from "../requests.mjs";
import { medianRow, printTable } from "../table.mjs";

export const KEYS = 10_000;
export const VALUE = "v".repeat(120);
const PREPARE_MS = 60_000;
/** With the option `mechanical`, the files of each process lie on this share of its own model of a disk. */
const DISK_SHARE = "0.05";

/** Further clusters of this build, and of the other one. */
const SIZES = { one: 1, six: 6, nine: 9, "other-one": 1, "other-six": 6 };

/** Always measured, as the unit of `ofSet`. */
const SET = {
  name: "set",
  peers: ["other", "redis", ...Object.keys(SIZES)],
  requests: [[["SET", `string:${anyOf(KEYS)}`, VALUE]]],
};

/** The options of every comparison, for `readBenchOptions`. */
export function comparisonOptions(points, peers) {
  const names = points.map(({ name }) => name);
  return {
    points: [names, namesFrom(names)],
    peer: [peers, namesFrom(peers)],
    against: "",
    clients: 64,
    seconds: 2,
    "warm-up": 8,
    runs: 1,
    size: "1GiB",
    dir: tmpdir(),
  };
}

async function startSystems(home, { size, against, peer, mechanical }) {
  const lacks = (name) => new Error(`${name} is not installed (Debian: ${name}-server); --peer can leave it out`);
  if (peer.includes("redis") && !hasRedis) throw lacks("redis");
  if (peer.includes("etcd") && etcdVersion() === null) throw lacks("etcd");
  const enter = mechanical ? [build("on-disk"), home, DISK_SHARE] : [];
  const start = ({ nodes = 3, command }) => {
    const hosts = mechanical ? new Array(nodes).fill({ address: "127.0.0.1", enter }) : undefined;
    return startPlogdb(home, { size, nodes, command, hosts });
  };
  const systems = [await start({})];
  const other = { command: resolve(against, "dist/cli/main.js") };
  if (against !== "") systems.push(await start(other));
  for (const name of peer.filter((one) => one in SIZES)) {
    const isOther = name.startsWith("other");
    if (isOther && against === "") continue;
    systems.push(Object.assign(await start({ nodes: SIZES[name], ...(isOther ? other : {}) }), { name }));
  }
  if (peer.includes("redis")) systems.push(await startRedis(home, [enter, enter, enter]));
  if (peer.includes("etcd")) systems.push(await startEtcd(home));
  return systems;
}

async function prepare(system, point) {
  if (point.prepare === undefined) return;
  const client = new RespClient(system.ports[0]);
  for (const words of point.prepare()) valueOf(words, await client.call(words.map(String), PREPARE_MS));
  client.close();
}

async function measure(system, point, options) {
  const { clients, seconds } = options;
  const job = {
    ...(point.isRead && system.protocol === "resp-wait" ? { protocol: "resp" } : {}),
    requests: point.requests,
    clients: point.clients ?? clients,
    warmupMs: Math.min(2000, seconds * 500),
    measureMs: seconds * 1000,
  };
  const load = await (point.load?.(system, job, options) ?? measureLoad(system, job));
  const perRequest = (amount) => Number((amount / load.writes).toFixed(amount < 100 * load.writes ? 1 : 0));
  return {
    point: point.name,
    peer: system.name,
    opsPerSec: Math.round(load.writes / load.seconds),
    cpuUsPerOp: perRequest(load.cpuSeconds * 1e6),
    bytesPerOp: perRequest(load.counters?.diskBytes),
    entriesPerOp: perRequest(load.counters?.entries),
    flushesPerOp: Number((load.counters?.flushes / load.writes).toPrecision(2)),
    p50Us: load.p50Us ?? Number.NaN,
    p99Us: load.p99Us ?? Number.NaN,
    fairness: Number(load.fairness?.toFixed(2)),
    errors: load.errors,
  };
}

async function measureAll(home, points, options) {
  const systems = await startSystems(home, options);
  // V8 needs some seconds to compile the code of new nodes.
  for (const system of systems.filter(({ protocol }) => protocol === "resp")) {
    await measure(system, SET, { ...options, seconds: options.warmUp });
  }
  const pairs = [SET, ...points.filter(({ name }) => options.points.includes(name))].flatMap((point) =>
    systems
      .filter(({ name }) => name === "plogdb" || point.peers.includes(name))
      .map((system) => ({ point, system, runs: [] })),
  );
  // Transactions and structures use code that SET does not.
  const first = pairs.find(
    ({ point }) => !point.peers.includes("other") && !point.warmsUp && point.prepare === undefined,
  );
  if (first !== undefined) await measure(first.system, first.point, { ...options, home, seconds: options.warmUp });
  for (let run = 0; run < options.runs; run++) {
    for (const { point, system, runs } of pairs) {
      if (run === 0) await prepare(system, point);
      // The pages that the preparation has replaced are freed some seconds later. That is no cost of the point.
      const isCold = point.warmsUp
        ? system.protocol === "resp"
        : point.prepare !== undefined && system.name === "plogdb";
      if (run === 0 && isCold) {
        await measure(system, point, { ...options, seconds: options.warmUp });
      }
      runs.push(await measure(system, point, { ...options, home }));
      console.error(`${point.name}, ${system.name}: ${runs[run].opsPerSec} per second`);
    }
  }
  const rows = pairs.map(({ runs }) => ({
    ...medianRow(runs),
    errors: runs.reduce((sum, one) => sum + one.errors, 0),
  }));
  const unit = rows.find(({ peer }) => peer === "other") ?? rows[0];
  return rows.map((row) => ({ ...row, ofSet: Number((row.opsPerSec / unit.opsPerSec).toFixed(3)) }));
}

/** Prints the medians, and the figures that `summarise` derives from them. Exit code 1: a request failed, or none ended. */
export async function runComparison(script, points, options, summarise = () => ({})) {
  try {
    const rows = await withHome(options.dir, (home) => measureAll(home, points, options));
    const figures = { ...summarise(rows), errors: rows.reduce((sum, row) => sum + row.errors, 0) };
    if (options.json) for (const row of [...rows, { summary: script, ...figures }]) console.log(JSON.stringify(row));
    else {
      const cells = rows.map((row) => Object.values(row).map((cell) => (Number.isNaN(cell) ? "-" : cell)));
      printTable([Object.keys(rows[0]), ...cells]);
      for (const [name, figure] of Object.entries(figures)) console.log(`${name}: ${figure}`);
    }
    process.exitCode = figures.errors === 0 && rows.every(({ opsPerSec }) => opsPerSec > 0) ? 0 : 1;
  } catch (error) {
    console.error(`${script}: ${error.message}`);
    process.exitCode = 1;
  }
}
