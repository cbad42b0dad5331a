// What access rules and CLIENT TRACKING cost GET and SET, on three real nodes. --help explains the points.
import { RespClient } from "../test/support/resp-client.mjs";
import { comparisonOptions, KEYS, runComparison, VALUE } from "./lib/clusters/comparison.mjs";
import { measureLoad } from "./lib/load-job.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { anyOf } from "./lib/requests.mjs";

const KEY = `string:${anyOf(KEYS)}`;
const GET = { isRead: true, requests: [[["GET", KEY]]] };
const SET = { requests: [[["SET", KEY, VALUE]]] };

/** Measures between two lists of commands, which go to each node. */
const between = (before, after) => async (system, job) => {
  const clients = system.ports.map((port) => new RespClient(port));
  const send = async (commands) => {
    for (const client of clients) for (const command of commands) await client.must(...command.split(" "));
  };
  try {
    await send(before);
    const load = await measureLoad(system, job);
    await send(after);
    return load;
  } finally {
    for (const client of clients) client.close();
  }
};

const withRules = between(
  ["ACL SETUSER default resetkeys %R~shared:* ~cache:*:? ~string:* db=0 -@dangerous +acl +info"],
  ["ACL SETUSER default ~* alldbs +@all"],
);

const POINTS = [
  { name: "set-rules", peers: [], ...SET, load: withRules },
  { name: "set-tracked", peers: [], ...SET, load: between(["CLIENT TRACKING ON"], []) },
  { name: "get", peers: ["other"], ...GET },
  { name: "get-rules", peers: [], ...GET, load: withRules },
];

function shares(rows) {
  const rateOf = (name) => rows.find(({ point, peer }) => point === name && peer === "plogdb")?.opsPerSec;
  const all = POINTS.map(({ name }) => [name, Number((rateOf(name) / rateOf(name.split("-")[0])).toFixed(3))]);
  return Object.fromEntries(all.filter(([name, share]) => name.includes("-") && !Number.isNaN(share)));
}

const about = "GET and SET with access rules and tracking, as shares of their plain rates.";
await runComparison(
  "bench:sharing",
  POINTS,
  readBenchOptions("bench:sharing", about, comparisonOptions(POINTS, [])),
  shares,
);
