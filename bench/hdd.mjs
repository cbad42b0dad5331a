// Measures on a model of a mechanical disk: clusters of real nodes, and storage engines alone. Needs cmake and g++.
//
// npm run bench -- hdd [--parts six,three,etcd,redis,queue,engines,start] [--keys N] [--rewrites N] [--cache SIZE] [--json]
//
// --help explains the parts, and bench/README.md the limits of the model.
import { tmpdir } from "node:os";
import { namesFrom } from "../scripts/options.mjs";
import { CLUSTERS } from "./hdd/clusters.mjs";
import { measureEngines, PEERS } from "./hdd/engines.mjs";
import { measureStart } from "./hdd/start.mjs";
import { readBenchOptions } from "./lib/options.mjs";

const PARTS = { ...CLUSTERS, engines: measureEngines, start: measureStart };

const options = readBenchOptions("bench:hdd", "Clusters and storage engines on a model of a mechanical disk.", {
  parts: [Object.keys(PARTS), namesFrom(Object.keys(PARTS))],
  callers: 64,
  "value-bytes": 120,
  keys: 1_000_000,
  share: 0.25,
  dir: tmpdir(),
  // Of the clusters:
  "phase-seconds": 15,
  cache: "1GiB",
  rewrites: 0,
  eager: false,
  cores: 0.2,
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
for (const part of options.parts) await PARTS[part](options);
