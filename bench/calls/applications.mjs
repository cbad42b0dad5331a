// The shapes of real applications on shared connections, beside Redis and another build. --help explains the points.
import { comparisonOptions, runComparison } from "../lib/clusters/comparison.mjs";
import { measureLoad } from "../lib/load-job.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { contents, strings } from "./shapes.mjs";

/** `commands`: the figures are those of one of so many commands, and not of the whole request. */
function point(name, shape, job, commands = 1) {
  const load = async (system, usual) => {
    const found = await measureLoad(system, { ...usual, shape, ...job }, "application-load.mjs");
    return { ...found, writes: found.writes * commands };
  };
  return { name, peers: ["other", "redis", "six", "other-six"], warmsUp: true, prepare: contents, load };
}

const PROCESSES = { connections: 6, clients: 96 };
const ORDINARY = { connections: 64, rate: 1000 };

const POINTS = [
  point("web", "web", { clients: 64 }),
  point("web-paced", "web", { rate: 75 }),
  point("page", "page", { clients: 10 }),
  point("reply", "reply", { clients: 10 }),
  point("burst", "burst", { clients: 10 }, 2000),
  point("hget", "hget", { clients: 1 }, 200),
  point("hincrby", "hincrby", { clients: 1 }, 200),
  point("read-multi", "read-multi", { clients: 1 }, 2000),
  { ...point("web-by-key", "web", { rate: 75, setUp: [["CLIENT", "ORDER", "KEY"]] }), peers: [] },
  point("popular-web", "popular-web", PROCESSES),
  {
    ...point("popular-web-declared", "popular-web", { ...PROCESSES, setUp: [["CLIENT", "ORDER", "DECLARED"]] }),
    peers: ["six"],
  },
  point("popular-mixed", "popular-mixed", PROCESSES),
  point("limiter", "limiter", { connections: 64, clients: 64 }),
  point("large-session", "large-session", { connections: 6, clients: 6 }),
  { ...point("get-paced", "get", ORDINARY), prepare: strings },
  { ...point("set-paced", "set", { ...ORDINARY, waitsForReplica: true }), prepare: strings },
];

const options = readBenchOptions("bench:applications", "Web requests, a forum and bursts on shared connections.", {
  ...comparisonOptions(POINTS, ["redis", "six", "other-six"]),
  peer: comparisonOptions(POINTS, ["redis", "six", "other-six"]).peer.with(0, ["redis"]),
  mechanical: false,
  dir: "/dev/shm",
  size: "512MiB",
});
await runComparison("bench:applications", POINTS, options);
