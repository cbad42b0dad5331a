/**
 * Finds the nodes of a running cluster. A configuration file names the nodes of the cluster's first start. If nodes
 * were added or replaced since then, only the cluster map names all nodes. Any running node can send the map.
 */
import { loadConfig, type NodeEntry } from "../../config/index.ts";
import { digestOf, holdingGroups, placesOf } from "../../map/places.ts";
import { type ClusterMap, decodeMap, type Group, mapHolders, placedGroups, type Placement } from "../../map/index.ts";
import { CommandError, EXIT } from "./exit.ts";
import { type Access, askNode, canAsk } from "./node-client.ts";
import { askFacts, type ClusterFacts } from "./peers.ts";
import { type AdminOptions, accessOf } from "./access.ts";

const ASK_MS = 2000;
/** While the nodes are busy, an answer can be late. */
const MOST_TRIES = 10;

/** Slots are moving or have moved, so a reader of all keys may have missed some. */
export class SlotsMoved extends CommandError {}

export interface RunningCluster extends Pick<ClusterFacts, "clusterId" | "maxValueBytes"> {
  /** The members of all groups. */
  readonly nodes: readonly NodeEntry[];
  /** The group of each range of slots. */
  readonly placement: Placement;
  /** The groups that hold slots, each once. */
  readonly groups: readonly Group[];
  /** The nodes that hold the cluster map, and can change it. */
  readonly holders: readonly string[];
}

/** A peer that has answered once need not answer again, as while a tool waits for its restart. */
const askedFacts = new WeakMap<AdminOptions, ClusterFacts>();

async function factsOf(options: AdminOptions, access: Access): Promise<ClusterFacts> {
  if (options.peers === undefined) {
    const { clusterId, nodes, placement, storage } = loadConfig(options.config, process.env, {});
    return { clusterId, nodes, placement, maxValueBytes: storage.maxValueBytes };
  }
  const facts = askedFacts.get(options) ?? (await askFacts(options, access));
  askedFacts.set(options, facts);
  return facts;
}

export async function runningCluster(options: AdminOptions, access = accessOf(options)): Promise<RunningCluster> {
  const { nodes, placement, ...facts } = await factsOf(options, access);
  const { map, refusal } = await askForMap(nodes, access);
  if (map?.nodes === undefined) {
    const groups = placement.groups.length > 0 ? placement.groups : map === null ? [] : placedGroups(map);
    const isKnown = (id: string): boolean => nodes.some((node) => node.id === id);
    // A file with `join` has no placement, so the groups come from the map. The file must name all of their members.
    if (groups.length > 0 && groups.every(({ members }) => members.every(isKnown))) {
      return { ...facts, nodes, placement: { ...placement, groups }, groups, holders: mapHolders({ groups }) };
    }
    // Do not fall back to the nodes in the file. A file with `join` names only the joining node, so a backup made from
    // that list would be empty.
    const text = `no running node in ${options.peers ?? options.config} knows the members of the cluster: use the file of another node`;
    throw new CommandError(EXIT.failed, refusal === null ? text : `${text}. A node answers: ${refusal}`);
  }
  const placed = placedGroups(map);
  const members = new Set(map.groups.flatMap((group) => group.members));
  return {
    ...facts,
    nodes: map.nodes
      .filter(({ id }) => members.has(id))
      .map((node, replica) => ({
        ...entryOf(node),
        replica,
        client: access.usesPeers === true ? node.peer : node.client,
      })),
    placement: { groups: placed, digest: digestOf(map, placement) },
    groups: holdingGroups(map),
    holders: mapHolders(map),
  };
}

/**
 * Returns `placesOf` for the present cluster map. Rejects while slots move to other groups, because a reader of all
 * keys could miss a moving key or read it twice.
 */
export async function currentPlaces(nodes: readonly NodeEntry[], access: Access): Promise<string> {
  let { map, refusal } = await askForMap(nodes, access);
  for (let tries = 1; map === null && tries < MOST_TRIES; tries++) ({ map, refusal } = await askForMap(nodes, access));
  if (map === null) throw new CommandError(EXIT.failed, refusal ?? "no node answers");
  if (map.ranges.some(({ stage }) => stage !== "held")) {
    const fix = "run plogdb cluster moves pause first, and plogdb cluster moves resume afterwards";
    throw new SlotsMoved(EXIT.failed, `slots are moving to other nodes: ${fix}`);
  }
  return placesOf(placedGroups(map));
}

export async function clusterNodes(options: AdminOptions, access = accessOf(options)): Promise<readonly NodeEntry[]> {
  return (await runningCluster(options, access)).nodes;
}

type MapNode = NonNullable<ClusterMap["nodes"]>[number];

function entryOf({ clusterClientPort, ...node }: MapNode): Omit<NodeEntry, "replica"> {
  return clusterClientPort === undefined ? node : { ...node, clusterClientPort };
}

/** The newest map that any of these nodes has; null = no node answers with one. */
export async function newestMap(nodes: readonly NodeEntry[], access: Access): Promise<ClusterMap | null> {
  return (await askForMap(nodes, access)).map;
}

/** `refusal`: the error with which a node refused to send its map, for example because of a missing password. */
async function askForMap(
  nodes: readonly NodeEntry[],
  access: Access,
): Promise<{ readonly map: ClusterMap | null; readonly refusal: string | null }> {
  const answers = await Promise.all(
    nodes
      .filter((node) => canAsk(node, access))
      .map(({ client }) => askNode(client, ["REPLICA", "MAP"], ASK_MS, access)),
  );
  let newest: ClusterMap | null = null;
  for (const { kind, text } of answers) {
    const map = kind === "text" ? decodeMap(new TextEncoder().encode(text)) : null;
    if (map !== null && map.version > (newest?.version ?? 0)) newest = map;
  }
  return { map: newest, refusal: answers.find(({ kind }) => kind === "error")?.text ?? null };
}
