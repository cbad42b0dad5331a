// Computes what many machines cost: how much moves when some of them fail or join, and how much time a node needs for each
// version of the cluster map. No node runs. Their code makes the plans and follows the maps, and the duration of copies is
// calculated from the rates of repair.
//
// npm run bench:topology -- [--nodes 300] [--failed 1] [--joined 3] [--keys 10000000] [--gib 20] [--json]
//
// --help explains the columns.
import { wholeNumber } from "../scripts/options.mjs";
import { beginCopy, close, complete, take } from "../dist/map/map-changes.js";
import { KnownMap } from "../dist/map/known-map.js";
import { Reachability } from "../dist/mesh/reachability.js";
import { Relay } from "../dist/mesh/relay.js";
import { HEARTBEAT } from "../dist/replica/peers/heartbeats.js";
import { DEFAULT_REPAIR } from "../dist/replica/common/options.js";
import { completeReplacement, encodeMap, firstMap, placementOf } from "../dist/map/index.js";
import { withAddedNodes, withoutNodes } from "../dist/map/move-orders.js";
import { nextStep } from "../dist/map/move-steps.js";
import { KEYS_PER_MOVE } from "../dist/replica/moves/slot-counts.js";
import { SLOTS_PER_MOVE } from "../dist/node/move-service.js";
import { readBenchOptions } from "./lib/options.mjs";
import { printResult } from "./lib/table.mjs";

const SLOTS = 16_384;
/** Time for each range besides its copy: the nodes ask each other for their progress, and write four versions of the map. */
const STEPS_SECONDS = 0.25;
const REPEATS = 50;

const { nodes, failed, joined, keys, gib, json } = readBenchOptions(
  "bench:topology",
  "What moves in a large cluster when machines fail and join, and what its map costs.",
  { nodes: [300, wholeNumber()], failed: [1, wholeNumber(0)], joined: [3, wholeNumber(0)], keys: 10_000_000, gib: 20 },
);

function nodeOf(number) {
  const host = `10.0.${number >> 8}.${number & 255}`;
  const zone = "abc".charAt(number % 3);
  return { id: `n${number}`, zone, peer: { host, port: 7101 }, client: { host, port: 7001 } };
}

function nodesFrom(first, count) {
  return Array.from({ length: count }, (_, i) => nodeOf(first + i));
}

function checked(map) {
  if (typeof map !== "string") return map;
  console.error(map);
  process.exit(1);
}

/** Processor time of one run, in ms. */
function cpuMs(run) {
  for (let i = 0; i < REPEATS; i++) run(i);
  const before = process.cpuUsage();
  for (let i = 0; i < REPEATS; i++) run(REPEATS + i);
  const { user, system } = process.cpuUsage(before);
  return Number(((user + system) / 1000 / REPEATS).toFixed(2));
}

const keysPerSlot = (keys * nodes) / 3 / SLOTS;
const bytesPerSlot = (gib * 2 ** 30 * nodes) / 3 / SLOTS;
const slotsPerMove = Math.min(SLOTS_PER_MOVE, Math.max(1, Math.floor(KEYS_PER_MOVE / keysPerSlot)));

function secondsFor(slots) {
  // A move rests for most of its time, so it stays far below the limit for keys.
  const [keysPerSecond, { bytesPerSecond }] = [20_000, DEFAULT_REPAIR];
  return Math.max((slots * keysPerSlot) / keysPerSecond, (slots * bytesPerSlot) / bytesPerSecond) + STEPS_SECONDS;
}

/** Moves all slots to where the map wants them. */
function follow(first) {
  let map = first;
  const sum = { slots: 0, ranges: 0, seconds: 0 };
  for (let step = nextStep(map); step.kind !== "none"; step = nextStep(map)) {
    if (step.kind === "change") {
      map = completeReplacement(step.map);
      continue;
    }
    const slots = { first: step.slots.first, last: Math.min(step.slots.last, step.slots.first + slotsPerMove - 1) };
    const closed = checked(close(checked(beginCopy(map, slots, step.to)), slots, 1));
    map = checked(complete(checked(take(closed, slots, { digest: "", horizon: 0 })), slots));
    const size = slots.last - slots.first + 1;
    sum.slots += size;
    sum.ranges++;
    sum.seconds += secondsFor(size);
  }
  return { map, versions: map.version - first.version, ...sum };
}

/** What a node does for each version of the map: all nodes, and the one that moves the slots. */
function costsOf(map) {
  const bytes = encodeMap(map);
  const versions = Array.from({ length: 2 * REPEATS }, (_, i) => encodeMap({ ...map, version: i + 2 }));
  const layout = new KnownMap();
  layout.adopt({ ...map, version: 1 });
  const relay = new Relay(layout.nodeIds, "n2", layout.connections);
  const reachability = new Reachability(layout.nodeIds, "n2", relay.hops);
  layout.onChange(() => {
    relay.follow(layout.nodeIds, layout.connections);
    reachability.follow(layout.nodeIds, relay.hops);
  });
  return {
    mapKib: Math.round(bytes.length / 1024),
    followMs: cpuMs((i) => layout.offer(versions[i])),
    planMs: cpuMs(() => nextStep(map)),
  };
}

/** Connections of the busiest node: one for each member of each of its groups, and one for each node. */
function connectionsOf({ groups }) {
  const peers = new Map();
  for (const { members } of groups) {
    for (const id of members) peers.set(id, (peers.get(id) ?? 0) + members.length - 1);
  }
  const most = Math.max(...peers.values());
  return { peers: most, links: most + peers.size - 1, beats: (most * 1000) / HEARTBEAT.rest };
}

const present = nodesFrom(1, nodes).toSorted((a, b) => (a.id < b.id ? -1 : 1));
const placement = checked(placementOf(present));
const first = { nodes: present, placement, lineage: "0".repeat(16) };
// Not the nodes that keep the cluster map.
const gone = nodesFrom(nodes - failed + 1, failed).map(({ id }) => id);

const orders = [
  [`${failed} fail`, (map) => withoutNodes(map, first, gone)],
  [`${joined} join`, (map) => withAddedNodes(map, first, nodesFrom(nodes + 1, joined))],
];
let map = firstMap(placement);
for (const [i, [event, order]] of orders.entries()) {
  const { map: next, slots, ranges, versions, seconds } = follow(checked(order(map)));
  map = next;
  const moved = `${((100 * slots) / SLOTS).toFixed(2)} %`;
  const minutes = Number((seconds / 60).toFixed(1));
  printResult({ event, moved, ranges, versions, minutes, ...costsOf(map), ...connectionsOf(map) }, i === 0, json);
}
