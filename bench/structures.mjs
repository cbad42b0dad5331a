// Writes to small and to large structures on three real nodes, beside Redis. --help explains the points.
import { comparisonOptions, KEYS, runComparison } from "./lib/clusters/comparison.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { anyOf, numbered } from "./lib/requests.mjs";

const PEERS = ["redis"];
const MEMBERS = 1_000_000;
const SMALL_MEMBERS = 16;
const FILL_MEMBERS = 2000;
/** It changes with each request, so that no write can be left out. */
const ELEMENT = `value: ${anyOf(10_000_000)}`;

/** For each type: the command that adds members, the words of one member, and the measured commands. */
const LARGE = {
  list: {
    add: "RPUSH",
    member: (name) => [`value: ${name}`],
    commands: (key) => [
      ["LPUSH", key, ELEMENT],
      ["RPOP", key],
    ],
  },
  hash: {
    add: "HSET",
    member: (name) => [name, `value: ${name}`],
    commands: (key, members) => [["HSET", key, anyOf(members), ELEMENT]],
  },
  zset: {
    add: "ZADD",
    member: (name) => [name, name],
    commands: (key, members) => [["ZADD", key, anyOf(members), anyOf(members)]],
  },
};

function small(name, ...words) {
  return { name, peers: PEERS, requests: [[[name, `${name}:${anyOf(KEYS)}`, ...words]]] };
}

function large(name, { add, member, commands }, members) {
  function* prepare() {
    for (let from = 0; from < members; from += FILL_MEMBERS) {
      const names = Array.from({ length: Math.min(FILL_MEMBERS, members - from) }, (_, i) => numbered(from + i));
      yield [add, name, ...names.flatMap(member)];
    }
  }
  return { name, peers: PEERS, prepare, requests: commands(name, members).map((words) => [words]) };
}

function pointsOf(members) {
  return [
    small("hset", anyOf(SMALL_MEMBERS), ELEMENT),
    small("lpush", ELEMENT),
    small("sadd", ELEMENT),
    small("zadd", anyOf(MEMBERS), anyOf(SMALL_MEMBERS)),
    ...Object.entries(LARGE).flatMap(([name, type]) => [
      { ...large(`${name}-tenth`, type, Math.ceil(members / 10)), peers: [] },
      large(name, type, Math.ceil(members)),
    ]),
  ];
}

/** How much more a command costs in a structure of ten times the size. */
function growthOf(rows) {
  const own = (name) => rows.find(({ point, peer }) => point === name && peer === "plogdb");
  const growth = {};
  for (const name of Object.keys(LARGE)) {
    const [tenth, whole] = [own(`${name}-tenth`), own(name)];
    if (tenth === undefined || whole === undefined) continue;
    growth[`${name}TimeGrowth`] = Number((tenth.opsPerSec / whole.opsPerSec).toFixed(2));
    growth[`${name}BytesGrowth`] = Number((whole.bytesPerOp / tenth.bytesPerOp).toFixed(2));
  }
  return growth;
}

const options = readBenchOptions("bench:structures", "Writes to hashes, lists, sets and sorted sets, beside Redis.", {
  ...comparisonOptions(pointsOf(MEMBERS), PEERS),
  members: MEMBERS,
});
await runComparison("bench:structures", pointsOf(options.members), options, growthOf);
