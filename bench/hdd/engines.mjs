// Estimates how the engine and other stores perform on a mechanical disk. The engine runs in stepped mode on a model of
// such a disk; the recorded I/O of the other stores runs through the same model. The recording needs strace.
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { withHome } from "../lib/home.mjs";
import { preparePeer, recordPeer } from "../lib/hdd-trace.mjs";
import { installPeers } from "../lib/peers.mjs";
import { medianRow, printTable } from "../lib/table.mjs";
import { loadSystem, SYSTEMS } from "../lib/systems/index.mjs";
import { build, stop } from "./build.mjs";

export const PEERS = Object.keys(SYSTEMS).filter((name) => name !== "plogdb");
const WARM_SECONDS = 2;

export function runModel(mode, options, more) {
  const shared = ["--share", options.share, "--write-cache", options.writeCache];
  const { status, stdout } = spawnSync(build("hdd"), [mode, ...[...shared, ...more].map(String)], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (status !== 0) stop(`hdd ${mode} ended with ${status}`);
  return stdout
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line));
}

function runEngine({ callers, valueBytes, seconds, volumeMib, cacheMib, ...options }, run) {
  const load = ["--callers", callers, "--value-bytes", valueBytes, "--seconds", seconds, "--seed", run];
  const rows = runModel("engine", options, [...load, "--volume-mib", volumeMib, "--cache-mib", cacheMib]);
  return rows.map((row) => ({ system: "plogdb", run, ...row }));
}

async function runPeer(system, home, options, run) {
  const dir = join(home, system);
  mkdirSync(dir, { recursive: true });
  const job = {
    system,
    dir,
    keys: options.keys,
    valueBytes: options.valueBytes,
    callers: options.callers,
    warmSeconds: WARM_SECONDS,
    seconds: options.recordSeconds,
    seed: run,
  };
  if (run === 1) await preparePeer(job);
  const trace = join(home, `${system}.trace`);
  const recorded = await recordPeer(job, trace);
  if (recorded.unknown > 0) console.error(`bench:hdd: ${system}: ${recorded.unknown} unknown system calls`);
  return [false, true].flatMap((journal) =>
    runModel("replay", options, ["--trace", trace, "--journal", journal ? "1" : "0"]).map((row) => ({
      system,
      run,
      ...row,
      recordedPutsPerSec: Math.round(recorded.puts / recorded.seconds),
    })),
  );
}

/** One row per system, point and kind of replay, with medians over all runs. */
function medians(rows) {
  const groups = new Map();
  for (const row of rows) {
    const key = JSON.stringify([row.system, row.point, row.store ?? "", row.journal ?? false]);
    groups.set(key, [...(groups.get(key) ?? []), row]);
  }
  return [...groups.values()].map(medianRow);
}

function show(rows, summary) {
  const own = rows.filter((row) => row.system === "plogdb");
  const number = (value, digits) => (value === undefined ? "-" : value.toFixed(digits));
  const kind = (row) => row.store ?? (row.journal ? "with ext4's journal" : "data only");
  printTable([
    ["system", "", "puts/s", "seeks/put", "bytes/put", "read/put", "flushes/put", "copies/put"],
    ...rows
      .filter((row) => row.point !== "latency")
      .map((row) => [
        row.system,
        kind(row) + (row.diskFull ? ", DISK FULL" : ""),
        number(row.putsPerSec, 0),
        number(row.seeksPerPut, 4),
        number(row.bytesWrittenPerPut, 0),
        number(row.bytesReadPerPut, 0),
        number(row.flushesPerPut, 4),
        number(row.copiesPerPut, 2),
      ]),
  ]);
  console.log("\nopen loop, Poisson arrivals at half of saturation");
  printTable([
    ["store", "offered/s", "p50 ms", "p99 ms", "p99.9 ms", "max ms", "extents merged"],
    ...own
      .filter((row) => row.point === "latency")
      .map((row) => [
        row.store + (row.diskFull ? ", DISK FULL" : ""),
        ...["offeredPerSec", "p50Ms", "p99Ms", "p999Ms", "maxMs", "mergedExtents"].map((name, i) =>
          number(row[name], i === 0 || i === 5 ? 0 : 1),
        ),
      ]),
  ]);
  console.log(`\n${JSON.stringify(summary)}`);
}

function summarise(rows, options, missing) {
  const own = (point, store) =>
    rows.find((row) => row.system === "plogdb" && row.point === point && row.store.startsWith(store));
  const best = (journal) =>
    rows
      .filter((row) => row.point === "replay" && row.journal === journal && !/^(store|plogdb)/.test(row.system))
      .reduce((a, b) => (a === null || b.putsPerSec > a.putsPerSec ? b : a), null);
  const saturation = own("saturation", "aged").putsPerSec;
  const times = (peer) => (peer === null ? null : Number((saturation / peer.putsPerSec).toFixed(2)));
  const [merging, idle] = [own("latency", "aged"), own("latency", "fresh")];
  return {
    summary: "bench:hdd",
    runs: options.runs,
    putsPerSec: Math.round(saturation),
    diskFull: own("saturation", "aged").diskFull,
    bestPeer: best(false)?.system ?? null,
    timesBestPeer: times(best(false)),
    bestPeerWithJournal: best(true)?.system ?? null,
    timesBestPeerWithJournal: times(best(true)),
    p99MergeOverIdle: merging === undefined ? null : Number((merging.p99Ms / idle.p99Ms).toFixed(2)),
    missing,
  };
}

export async function measureEngines(options) {
  if (options.peers.length > 0) installPeers();
  const missing = [];
  const canRecord = spawnSync("strace", ["--version"], { stdio: "ignore" }).status === 0;
  if (!canRecord && options.peers.length > 0) missing.push("all peers: no strace (Debian: apt-get install strace)");
  const rows = [];
  await withHome(options.dir, async (home) => {
    for (let run = 1; run <= options.runs; run++) {
      rows.push(...runEngine(options, run));
      for (const peer of canRecord ? options.peers : []) {
        try {
          (await loadSystem(peer)).version(); // throws if it is not installed
          rows.push(...(await runPeer(peer, home, options, run)));
        } catch (error) {
          missing.push(`${peer}: ${error.message.split("\n")[0]}`);
        }
      }
    }
  });
  const table = medians(rows);
  const summary = summarise(table, options, missing);
  if (options.json) for (const row of [...table, summary]) console.log(JSON.stringify(row));
  else show(table, summary);
}
