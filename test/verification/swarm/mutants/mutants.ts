/**
 * Mutants of a whole cluster. Each breaks one guarantee of the node, the disk, the network or the client service, and
 * the swarm must catch it. They run on the store in memory, with the faults that they need to do harm.
 */
import { type Key, USER_NAMESPACE } from "../../../../src/base/key.ts";
import { loadPLog } from "../../../../src/codec/key-records.ts";
import { CLASS_DELETED } from "../../../../src/codec/record.ts";
import type { Replica } from "../../../../src/replica/replica.ts";
import { IDENTITY_KEYS } from "../../../../src/replica/peers/identity-record.ts";
import type { ReplySink } from "../../../../src/values/keys.ts";
import { NO_BALLOT, type ReplicaId } from "../../../../src/paxos/ballot.ts";
import type { Message } from "../../../../src/paxos/message.ts";
import type { Operation } from "../../../../src/values/operation.ts";
import type { PLog } from "../../../../src/paxos/plog.ts";
import { emptyLoadedKey } from "../../../../src/storage/loaded-key.ts";
import type { ClusterTamper, SimulatedCluster } from "../../group/cluster.ts";
import type { FaultKind } from "../../../../src/sim/fault-kinds.ts";
import { MemoryDisk } from "../../../../src/sim/store/memory-disk.ts";
import { UNDECIDED } from "../linearizability.ts";
import { CLOCK_MUTANTS } from "./clock-mutants.ts";
import { LOSS_MUTANTS, loseAcknowledged } from "./loss-mutants.ts";
import { drawPlan, type Plan } from "../plan.ts";
import { type RunResult, runPlan } from "../run.ts";
import { forge, forgetfulBinding, onMessage, rewritten } from "./tampered-frames.ts";
import { wallMsAt } from "../../../../src/sim/virtual-time.ts";
import { plainRead } from "../../../support/read-outcome.ts";
import { byScenario, bySeeds, type Kill } from "./seeds.ts";

export interface ClusterMutant {
  readonly name: string;
  /** The rule that the mutant breaks. */
  readonly rule: string;
  /** Without these faults, the mutant does no harm. */
  readonly needs: readonly FaultKind[];
  /** Catches the mutant without a search. Returns the violation, or null. */
  readonly scenario?: (tamper: ClusterTamper) => string | null;
  /** Makes a new mutant for each run, because mutants can have state. */
  readonly make: () => ClusterTamper;
}

const FLAGS_AT = 1;
const FLAG_CHOSEN = 1;
const FLAG_ENTRY = 4;
const MOST_RETRIES = 3;

// ---- frames

/** Drops each Accept and answers it with the vote of its receiver. */
function majorityOfOne(): ClusterTamper {
  return {
    frames: {
      onFrame: (network, from, to, payload) => [
        rewritten(payload, (message) => {
          if (message.type !== "accept" || message.proposer !== from) return message;
          const { key, position, ballot, entry } = message;
          const vote = { granted: true, promised: ballot, accepted: ballot, chosenPosition: position - 1 };
          forge(network, to, from, { type: "accepted", key, position, ballot, entryHash: entry.hash, ...vote });
          return null;
        }),
      ],
    },
  };
}

/** Repeats every vote as that of another replica. */
function dupVotes(): ClusterTamper {
  return {
    frames: {
      onFrame: (network, from, to, payload) => [
        rewritten(payload, (message) => {
          const others = network.ends().map((_, replica) => replica);
          const other = others.find((replica) => replica !== from && replica !== to);
          if (message.type === "accepted" && message.granted && other !== undefined) forge(network, other, to, message);
          return message;
        }),
      ],
    },
  };
}

// ---- services

type Write = (node: Replica, key: Key, operation: Operation, sink: ReplySink, tag: number) => void;
type Read = (cluster: SimulatedCluster, replica: ReplicaId, key: Key, sink: ReplySink, tag: number) => boolean;

function service(write: Write, read: Read): ClusterTamper {
  return {
    serviceOf: (cluster, replica, node) => ({
      write: (key, operation, sink, tag) => write(node, key, operation, sink, tag),
      read: (key, sink, tag) => {
        if (!read(cluster, replica, key, sink, tag)) node.read(key, sink, tag);
      },
    }),
  };
}

const asIs: Write = (node, key, operation, sink, tag) => node.write(key, operation, sink, tag);
const strongly: Read = () => false;

/** Repeats a write with an unknown outcome under a new request id. */
function retryWithoutId(
  node: Replica,
  key: Key,
  operation: Operation,
  sink: ReplySink,
  tag: number,
  left: number,
): void {
  const retrying: ReplySink = {
    onRead: () => undefined,
    onWrite: (_tag, outcome) => {
      if (outcome.status === "unknown" && left > 0) retryWithoutId(node, key, operation, sink, tag, left - 1);
      else sink.onWrite(tag, outcome);
    },
  };
  node.write(key, operation, retrying, tag);
}

const unknownAsNotApplied: Write = (node, key, operation, sink, tag) => {
  const lying: ReplySink = {
    onRead: () => undefined,
    onWrite: (_tag, outcome) => {
      const isUnknown = outcome.status === "unknown";
      sink.onWrite(tag, isUnknown ? { status: "not-applied", code: "NOQUORUM", message: "" } : outcome);
    },
  };
  node.write(key, operation, lying, tag);
};

function localPLog(cluster: SimulatedCluster, replica: ReplicaId, key: Key): PLog | null {
  const results = [emptyLoadedKey()];
  cluster.nodeStore(replica)?.load([key], results);
  const [records] = results;
  const outcome =
    records === undefined
      ? null
      : loadPLog(records, { replicas: cluster.options.replicas, loss: 0, lossAll: 0, lossOpen: false });
  return outcome?.kind === "ready" ? outcome.plog : null;
}

const fromOwnStore: Read = (cluster, replica, key, sink, tag) => {
  const chosen = localPLog(cluster, replica, key)?.chosen;
  if (chosen === undefined) return false;
  const { value, version, expiryMs, position, tombstone } = chosen;
  const shown = tombstone
    ? { found: false, value, version: 0, expiryMs: 0 }
    : { found: true, value, version, expiryMs };
  sink.onRead(tag, plainRead({ status: "ok", position, ...shown }));
  return true;
};

const absentByOwnClock: Read = (cluster, replica, key, sink, tag) => {
  const chosen = localPLog(cluster, replica, key)?.chosen;
  const due = chosen !== undefined && chosen.expiryMs > 0 && chosen.expiryMs <= wallMsAt(cluster.time.nowUs);
  if (!due) return false;
  sink.onRead(
    tag,
    plainRead({
      status: "ok",
      found: false,
      value: new Uint8Array(0),
      version: 0,
      expiryMs: 0,
      position: chosen.position,
    }),
  );
  return true;
};

// ---- disks

function memoryDisk(cluster: SimulatedCluster, replica: ReplicaId): MemoryDisk | null {
  const disk = cluster.disks[replica];
  return disk instanceof MemoryDisk ? disk : null;
}

/** An empty disk that replaces a lost one gets the identity of the lost one. */
function wipedVotes(): ClusterTamper {
  const before = new Map<ReplicaId, MemoryDisk>();
  return {
    beforeStart: (cluster, replica) => {
      const disk = memoryDisk(cluster, replica);
      const old = before.get(replica);
      if (disk === null) return;
      if (disk.fresh && old !== undefined) {
        const forged = new MemoryDisk(old.storageId, old.capacityBytes);
        forged.nodeId = old.nodeId;
        forged.lastLsn = old.lastLsn;
        for (const key of IDENTITY_KEYS) {
          const identity = old.keys.get(key);
          if (identity !== undefined) forged.keys.set(key, identity);
        }
        cluster.disks[replica] = forged;
        return;
      }
      before.set(replica, disk);
    },
  };
}

/** Each start uses the incarnation of the previous start again. */
function incarnationReused(): ClusterTamper {
  return {
    beforeStart: (cluster, replica) => {
      for (const key of IDENTITY_KEYS) {
        const records = memoryDisk(cluster, replica)?.keys.get(key);
        const record = records?.[0];
        if (records === undefined || record === undefined) continue;
        const identity = JSON.parse(new TextDecoder().decode(record.value)) as { incarnation: number };
        identity.incarnation--;
        records[0] = { ...record, value: new TextEncoder().encode(JSON.stringify(identity)) };
      }
    },
  };
}

function forgetTombstones(): ClusterTamper {
  return {
    beforeStart: (cluster, replica) => {
      const keys = memoryDisk(cluster, replica)?.keys;
      for (const [key, records] of keys ?? []) if (records.at(-1)?.header[0] === CLASS_DELETED) keys?.delete(key);
    },
  };
}

function flagsOf(header: Uint8Array): number {
  return header[FLAGS_AT] ?? 0;
}

function isBarePromise(key: Key, header: Uint8Array): boolean {
  return key.startsWith(USER_NAMESPACE) && (flagsOf(header) & (FLAG_ENTRY | FLAG_CHOSEN)) === 0;
}

function isAccept(key: Key, header: Uint8Array): boolean {
  return key.startsWith(USER_NAMESPACE) && (flagsOf(header) & (FLAG_ENTRY | FLAG_CHOSEN)) === FLAG_ENTRY;
}

export const CLUSTER_MUTANTS: readonly ClusterMutant[] = [
  { name: "cluster_majority_of_one", rule: "P11", needs: [], make: majorityOfOne },
  { name: "cluster_dup_votes", rule: "P5", needs: ["partition", "isolation"], make: dupVotes },
  ...CLOCK_MUTANTS,
  {
    name: "cluster_ignore_accepted",
    rule: "P11",
    needs: ["kill", "kill-all", "isolation"],
    make: () =>
      onMessage((message) => (message.type === "promise" ? { ...message, accepted: NO_BALLOT, entry: null } : message)),
  },
  {
    name: "cluster_read_ignores_accepted",
    rule: "P19",
    needs: ["delay", "isolation"],
    make: () =>
      onMessage((message) => (message.type === "state-reply" ? { ...message, accepted: NO_BALLOT } : message)),
  },
  {
    name: "cluster_never_catches_up",
    rule: "P26",
    needs: ["isolation", "kill"],
    make: () => onMessage(withoutChosenEntry),
  },
  {
    name: "cluster_trusts_bytes",
    rule: "framing",
    needs: ["corrupt-frame"],
    make: () => ({ frames: { trustsBytes: true } }),
  },
  {
    name: "cluster_tells_before_flush",
    rule: "P2",
    needs: ["kill-all"],
    make: () => ({ store: { reportsEarly: () => true } }),
  },
  {
    name: "cluster_promise_not_kept",
    rule: "P2",
    needs: ["kill", "partition"],
    make: () => ({ store: { keeps: (_replica, key, _position, header) => !isBarePromise(key, header) } }),
  },
  {
    name: "cluster_accept_not_kept",
    rule: "P2",
    needs: ["kill-all"],
    make: () => ({ store: { keeps: (_replica, key, _position, header) => !isAccept(key, header) } }),
  },
  {
    name: "cluster_wiped_votes",
    rule: "P29",
    needs: ["disk-lost", "isolation", "overload"],
    scenario: (tamper) => loseAcknowledged("down", tamper),
    make: wipedVotes,
  },
  {
    name: "cluster_old_copy_votes",
    rule: "P29",
    needs: ["old-copy"],
    make: () => ({ frames: { onFrame: (_network, _from, _to, payload) => [forgetfulBinding(payload)] } }),
  },
  ...LOSS_MUTANTS,
  { name: "cluster_incarnation_reused", rule: "P29", needs: ["kill"], make: incarnationReused },
  { name: "cluster_forget_tombstone", rule: "P24", needs: ["kill"], make: forgetTombstones },
  { name: "cluster_read_one_replica", rule: "P18", needs: ["isolation"], make: () => service(asIs, fromOwnStore) },
  { name: "cluster_expired_by_local_clock", rule: "P25", needs: [], make: () => service(asIs, absentByOwnClock) },
  {
    name: "cluster_retry_without_id",
    rule: "P14",
    needs: ["overload", "isolation"],
    make: () =>
      service((node, key, operation, sink, tag) => {
        retryWithoutId(node, key, operation, sink, tag, MOST_RETRIES);
      }, strongly),
  },
  {
    name: "cluster_unknown_as_not_applied",
    rule: "P16",
    needs: ["overload", "isolation"],
    make: () => service(unknownAsNotApplied, strongly),
  },
];

/** A message with a base is lost as a whole. Without its base, it would be answered by Behind and repeated without end. */
function withoutChosenEntry(message: Message): Message | null {
  if (message.type === "state-reply") return { ...message, entry: null };
  return message.type === "learn" || ("base" in message && message.base !== null) ? null : message;
}

/** The plan of this seed, with the faults that the mutant needs. */
function planFor(mutant: ClusterMutant, seed: number): Plan {
  const plan = drawPlan(seed, {
    engine: "memory",
    replicas: seed % 2 === 0 ? 5 : 3,
    profile: "swarm",
  });
  const { replicas, expendable } = plan;
  return {
    ...plan,
    kinds: new Set([...plan.kinds, ...mutant.needs]),
    requestMs: mutant.needs.includes("overload") ? 10 + (seed % 40) : plan.requestMs,
    expendable: expendable.length > 0 ? expendable : [seed % replicas],
    keys: { ...plan.keys, rich: Math.max(2, plan.keys.rich) },
  };
}

export function runMutant(mutant: ClusterMutant, seed: number): RunResult {
  return runPlan(planFor(mutant, seed), { tamper: mutant.make() });
}

/** Tries up to `most` seeds. Returns the first one that catches the mutant, and the violation. */
export function huntMutant(mutant: ClusterMutant, most: number, lastSeed?: number): Kill | null {
  if (mutant.scenario !== undefined) return byScenario(mutant.scenario(mutant.make()));
  return bySeeds(most, lastSeed, (seed) =>
    runMutant(mutant, seed).violations.find((text) => !text.startsWith(UNDECIDED)),
  );
}
