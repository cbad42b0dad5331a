// Measures on a model of a mechanical disk: clusters of real nodes, and storage engines alone. Needs cmake and g++.
//
// npm run bench -- hdd [--parts six,three,etcd,redis,queue,engines,start] [--keys N] [--rewrites N] [--cache SIZE] [--json]
//
// --help explains the parts, and bench/README.md the limits of the model.
import { tmpdir } from "node:os";
import { namesFrom } from "../scripts/options.mjs";
import { stop } from "./hdd/build.mjs";
import { CLUSTERS, PHASES } from "./hdd/clusters.mjs";
import { measureEngines, PEERS } from "./hdd/engines.mjs";
import { measureStart } from "./hdd/start.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { useSlowClock } from "./lib/slow-clock.mjs";

const PARTS = { ...CLUSTERS, engines: measureEngines, start: measureStart };
/** etcd is written in Go, which reads the clock without the C library. Its timers would run faster than all others. */
const FOLLOW_SLOW_CLOCK = ["three", "six", "redis"];

const options = readBenchOptions("bench:hdd", "Clusters and storage engines on a model of a mechanical disk.", {
  parts: [Object.keys(PARTS), namesFrom(Object.keys(PARTS))],
  callers: 64,
  "value-bytes": 120,
  keys: 1_000_000,
  share: 0.25,
  dir: tmpdir(),
  // Of the clusters:
  "phase-seconds": 15,
  until: "replaced",
  cache: "1GiB",
  rewrites: 0,
  eager: false,
  cores: 0.2,
  "slow-clock": 1,
  cgroup: "",
  unlimited: false,
  // Of the engines:
  seconds: 60,
  "record-seconds": 60,
  "volume-mib": 512,
  "cache-mib": 0,
  "write-cache": "1",
  peers: [PEERS, namesFrom(PEERS)],
  runs: 1,
  // Of the start:
  "disk-gib": 4096,
  "data-mib": 1024,
  "data-value-bytes": 4000,
  "data-rewrites": 20,
});
if (!PHASES.includes(options.until)) stop(`--until takes one of ${PHASES.join(", ")}`);
if (options.slowClock !== 1 && !options.parts.every((part) => FOLLOW_SLOW_CLOCK.includes(part)))
  stop(`--slow-clock works only with --parts from ${FOLLOW_SLOW_CLOCK.join(", ")}`);
useSlowClock(options.slowClock, 0); // the model of the disk has the time of an fsync
for (const part of options.parts) await PARTS[part](options);
