/** What must hold when a run has come to rest: the replicas of each group have the same keys, none is behind, and none holds or freezes a key. */
import { slotOfName } from "../../../../src/base/hash-slot.ts";
import { isDataKey, type Key } from "../../../../src/base/key.ts";
import { type ClusterMap, groupOf, type MapGroup, rangeOfSlot } from "../../../../src/map/cluster-map.ts";
import { ABSENT_HASH } from "../../../../src/paxos/plog.ts";
import type { Host, SimulatedNodes } from "../../../../src/sim/nodes.ts";
import { keyInNamespace, namespaceOf, NO_NAMESPACE } from "../../../../src/storage/namespace.ts";
import { pinnedKeys } from "../transactions/workload.ts";
import { type Recorded, recordOf } from "./records.ts";

/** By group and key, the newest entry. */
type Entries = Map<number, Map<Key, string>>;

/** Returns the first thing that does not hold yet, or null. No slots may be moving. */
export function findDisagreement(cluster: SimulatedNodes): string | null {
  const { members, map } = cluster;
  for (const host of members) {
    const unrest = unrestAt(host);
    if (unrest !== null) return `${host.id} ${unrest}`;
  }
  const [pinned] = pinnedKeys(cluster);
  if (pinned !== undefined) return `a transaction still holds ${pinned}`;
  const entries = new Map(members.map((host) => [host.id, entriesAt(host, map)]));
  for (const group of map.groups) {
    const replicas = group.members.map((id) => ({ id, keys: entries.get(id)?.get(group.number) }));
    for (const { id, keys } of replicas) {
      for (const [key, entry] of keys ?? []) {
        const other = replicas.find((one) => one.keys?.get(key) !== entry);
        if (other === undefined) continue;
        const name = JSON.stringify(key.slice(0, 40));
        return `in group ${group.number}, ${name} has ${entry} at ${id}, and ${other.keys?.get(key) ?? "no entry"} at ${other.id}`;
      }
    }
  }
  return null;
}

function unrestAt({ process }: Host): string | null {
  if (!process?.opened || process.store === null) return "does not run";
  const { jointRemembered, frozenRanges, lacksKeys, peers } = process.opened.node.stats();
  if (frozenRanges > 0) return "is frozen for a collection";
  if (jointRemembered > 0) return "still remembers a commit";
  if (lacksKeys) return "lacks keys";
  const behind = peers.find(({ isBehind }) => isBehind);
  return behind === undefined ? null : `reports that ${behind.nodeId} is behind`;
}

function entriesAt({ process }: Host, map: ClusterMap): Entries {
  const entries: Entries = new Map();
  process?.store?.forEachKey((stored, position, header) => {
    const key = keyInNamespace(stored);
    const group = isDataKey(key) ? groupOf(map, rangeOfSlot(map, slotOfName(key)).group) : undefined;
    if (!group || namespaceOf(stored) !== namespaceOfGroup(map, group)) return;
    const entry = newestEntryOf(recordOf(stored, position, header));
    const keys = entries.get(group.number) ?? new Map<Key, string>();
    if (entry !== null) entries.set(group.number, keys.set(key, entry));
  });
  return entries;
}

function namespaceOfGroup({ placement = 0 }: ClusterMap, { isAdded, space }: MapGroup): number {
  return !isAdded && placement === 0 ? NO_NAMESPACE : space;
}

/** A bare promise counts for nothing, and an accepted entry like a chosen one (F5). */
function newestEntryOf({ position, head }: Recorded): string | null {
  if (head === null) return "an unreadable record";
  if (head.hasEntry) return `entry ${head.entryHash} at position ${position}`;
  return head.baseHash === ABSENT_HASH ? null : `entry ${head.baseHash} at position ${position - 1}`;
}
