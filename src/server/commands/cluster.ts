/**
 * CLUSTER and related commands, by which cluster clients find the nodes, in the formats of Redis 7. What Redis calls
 * the master of a slot is here the node to ask first (cluster-view.ts); the other nodes of its group serve the slot
 * too.
 */
import { slotOfName } from "../../base/hash-slot.ts";
import { databaseOf } from "../../base/key.ts";
import { SLOTS, slotOfKey } from "../../map/index.ts";
import { type ErrorPlan, error } from "../../redis/plans/data-plan.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { ServerContext } from "../state/server-context.ts";
import { digitsAt, NOT_INTEGER } from "../../redis/plans/arguments.ts";
import {
  clusterNodeId,
  hasOneMaster,
  type Member,
  members,
  type SlotRange,
  shownRanges,
  slotsServed,
} from "../state/cluster-view.ts";
import { ANY_TIME, AS_CONNECTION, flags, help, ORDERED, VARYING } from "../../redis/plans/command-entry.ts";
import { type Handler, OK, reply, type ServerFacts, keylessEntries } from "../calls/plan.ts";
import { type ReplyData, writeData } from "../../redis/plans/reply-data.ts";
import { countPlan, someKeysPlan } from "./scan.ts";
import { filterOf, writeKeys } from "../../redis/commands/key-lists.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { Slots } from "../../replica/group-names.ts";
import { MOST_NAMES } from "../../services/keys/questions.ts";
import { type KeyFilter, RANKS } from "../../values/key-lists.ts";

const info = reply((out, context) => {
  const all = members(context);
  const served = slotsServed(context, all);
  const epoch = epochOf(context);
  const fields = {
    cluster_enabled: 1,
    cluster_state: served === SLOTS ? "ok" : "fail",
    cluster_slots_assigned: SLOTS,
    cluster_slots_ok: served,
    cluster_slots_pfail: 0,
    cluster_slots_fail: SLOTS - served,
    cluster_known_nodes: all.size,
    cluster_size: new Set(shownRanges(context, all).map((range) => range.members[0]?.id)).size,
    cluster_current_epoch: epoch,
    cluster_my_epoch: epoch,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`);
  out.verbatim(lines.join(""));
});

/** The epoch, with which Redis counts changes of slot ownership. Here it is the version of the cluster map. */
function epochOf({ node }: ServerContext): number {
  return node?.map.map.version ?? 1;
}

const myId = reply((out, { config }) => out.text(clusterNodeId(config.clusterId, config.nodeId)));

/**
 * A node that others stand in for is listed as a replica, because ioredis drops its requests at a node that is not listed. But
 * redis-py 4, which gives no name, would never scan that node again. So it is left out there, as a failed replica is in Redis.
 */
const slots: Handler = (_args, { libName, name }) =>
  reply((out, context) => {
    const { layout } = context;
    const all = members(context);
    const keepsRoles = libName === "" && !name.startsWith("ioredis") && !hasOneMaster(context);
    const hidden = new Set(
      keepsRoles ? layout.ranges.flatMap(({ group }) => layout.membersOf(group).map((id) => all.get(id))) : [],
    );
    const listed = shownRanges(context, all).map((range) => [
      ...[range.first, range.last],
      ...range.members
        .filter((one, at) => at === 0 || !hidden.has(one))
        .map(({ host, port, id }) => [host, port, id, []]),
    ]);
    writeData(out, listed);
  });

/** One shard per master, with all its ranges. Each node is in one shard, in the role that CLUSTER NODES gives it. */
const shards = reply((out, context) => {
  const ranges = shownRanges(context);
  const byMaster = new Map<Member, { readonly slots: number[]; readonly nodes: Member[] }>();
  for (const {
    first,
    last,
    members: [master],
  } of ranges) {
    if (master === undefined) continue;
    const shard = byMaster.getOrInsertComputed(master, () => ({ slots: [], nodes: [master] }));
    if (shard.slots.at(-1) === first - 1) shard.slots.splice(-1, 1, last);
    else shard.slots.push(first, last);
  }
  for (const member of new Set(ranges.flatMap((range) => range.members))) {
    const master = masterOf(member, ranges);
    if (master !== null) byMaster.get(master)?.nodes.push(member);
  }
  const listed = [...byMaster.values()].map((shard) => ({ ...shard, nodes: shard.nodes.map(shardMember) }));
  writeData(out, listed);
});

function shardMember({ id, host, port, health }: Member, place: number): ReplyData {
  const role = place === 0 ? "master" : "replica";
  return { id, port, ip: host, endpoint: host, role, "replication-offset": 0, health };
}

/** One line per node, with the slots for which clients should ask this node first. */
const nodes = reply((out, context) => {
  const all = members(context);
  const ranges = shownRanges(context, all);
  out.verbatim([...all.values()].map((member) => `${nodeLine(member, ranges, epochOf(context))}\n`).join(""));
});

/**
 * The node to report as the member's master. Null: the member is the first node to ask for some slot, so it is a master
 * itself.
 */
function masterOf({ id }: Member, ranges: readonly SlotRange[]): Member | null {
  if (ranges.some(({ members: [first] }) => first?.id === id)) return null;
  return ranges.find((range) => range.members.some((one) => one.id === id))?.members[0] ?? null;
}

function nodeLine(member: Member, ranges: readonly SlotRange[], epoch: number): string {
  const own = ranges.filter(({ members: [first] }) => first?.id === member.id);
  const master = masterOf(member, ranges);
  const role = master === null ? "master" : "slave";
  const flags = `${member.isSelf ? "myself," : ""}${role}${member.health === "online" ? "" : ",fail"}`;
  const link = member.health === "online" ? "connected" : "disconnected";
  const served = own.map(({ first, last }) => ` ${first}-${last}`).join("");
  const address = `${member.host}:${member.port}@${member.peerPort}`;
  return `${member.id} ${address} ${flags} ${master?.id ?? "-"} 0 0 ${epoch} ${link}${served}`;
}

const keySlot: Handler = (args) => reply((out) => out.integer(slotOfKey(args.bytes(2))));

/** A transaction cannot wait for other nodes. It gets the keys that this node stores, in at most so many steps. */
const STORED_STEPS = 20;

/** As in Redis, a node has no keys in the slots of others. */
function ifHeld(slot: number, { cluster: { layout, config } }: ServerFacts): Slots {
  return layout.bySlot[slot]?.members.includes(config.nodeId) === true ? [{ first: slot, last: slot }] : [];
}

function writeStored(out: ReplyWriter, filter: KeyFilter, slot: number, most: number, server: ServerFacts): void {
  const names = server.service?.groupNames(server.cluster.layout.bySlot[slot]?.number ?? -1) ?? null;
  const unsaved = (names?.source.unsaved?.() ?? []).filter(
    ({ key, live }) => live !== 0 && databaseOf(key) === filter.database && slotOfName(key) === slot,
  );
  const changed = new Set(unsaved.map(({ key }) => key));
  const keys = unsaved.flatMap(({ key, live }) => (live > 0 ? key : []));
  for (let [from, steps] = [0, 0]; names !== null && from < RANKS && (steps === 0 || keys.length < most); steps++) {
    if (steps === STORED_STEPS || !names.source.hasAllVotes || filter.visible !== undefined) {
      out.error("ERR this node cannot list the slot at once; send the command outside of a transaction");
      return;
    }
    const page = names.list(filter, ifHeld(slot, server), from, MOST_NAMES);
    keys.push(...page.keys.filter((key) => !changed.has(key)));
    from = page.next;
  }
  writeKeys(out, keys.slice(0, most));
}

const countKeysInSlot: Handler = (args, client, server) => {
  const [slot, filter] = [slotAt(args), filterOf(client)];
  if (typeof slot !== "number") return slot;
  const plan = countPlan(filter, ifHeld(slot, server));
  if (filter.visible !== undefined) return plan;
  return { ...plan, atOnce: (out) => out.integer(server.service?.countBySlot(filter.database)[slot] ?? 0) };
};

const getKeysInSlot: Handler = (args, client, server) => {
  const [slot, filter] = [slotAt(args), filterOf(client)];
  if (typeof slot !== "number") return slot;
  const digits = digitsAt(args, 3);
  if (digits === null) return NOT_INTEGER;
  const most = Number(digits);
  if (most < 0) return error("ERR Invalid number of keys");
  return {
    ...someKeysPlan(filter, ifHeld(slot, server), most),
    atOnce: (out) => writeStored(out, filter, slot, most, server),
  };
};

function slotAt(args: Arguments): number | ErrorPlan {
  const digits = digitsAt(args, 2);
  if (digits === null) return NOT_INTEGER;
  const slot = Number(digits);
  return slot >= 0 && slot < SLOTS ? slot : error("ERR Invalid slot");
}

const VARYING_ORDERED = { ...VARYING, ...ORDERED, reach: "database" } as const;

const CLUSTER = [
  ...keylessEntries("cluster", ANY_TIME, [
    help("cluster", "5.0.0"),
    ["cluster|info", 2, "3.0.0", "Returns the state of the cluster and its counters.", () => info, VARYING],
    ["cluster|keyslot", 3, "3.0.0", "Returns the slot of a key.", keySlot],
    ["cluster|myid", 2, "3.0.0", "Returns this node's id.", () => myId],
    ["cluster|nodes", 2, "3.0.0", "Describes the nodes, one per line.", () => nodes, VARYING],
    ["cluster|shards", 2, "7.0.0", "Returns each master with its slots and replicas.", () => shards, VARYING],
    ["cluster|slots", 2, "3.0.0", "Returns the nodes to ask for each range of slots.", slots, VARYING],
  ]),
  ...keylessEntries("cluster", flags("stale"), [
    ["cluster|countkeysinslot", 3, "3.0.0", "Counts the keys of a slot at this node.", countKeysInSlot, ORDERED],
    ["cluster|getkeysinslot", 4, "3.0.0", "Returns keys of a slot at this node.", getKeysInSlot, VARYING_ORDERED],
  ]),
];

/** Every node serves reads and writes of all its keys at any time, so there is no mode to switch. */
const accept: Handler = () => OK;

export const CLUSTER_COMMANDS = [
  ...keylessEntries("cluster", flags("fast"), [
    ["asking", 1, "3.0.0", "Accepted without effect: every replica serves its keys.", accept, AS_CONNECTION],
  ]),
  ...keylessEntries("cluster", flags("loading", "stale", "fast"), [
    ["readonly", 1, "3.0.0", "Accepted without effect: every replica serves strong reads.", accept, AS_CONNECTION],
    ["readwrite", 1, "3.0.0", "Accepted without effect: every replica serves writes.", accept, AS_CONNECTION],
  ]),
  ...keylessEntries("cluster", flags(), [
    ["cluster", -2, "3.0.0", "Commands about the cluster.", null, { subcommands: CLUSTER }],
  ]),
];
