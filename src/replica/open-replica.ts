/** Starts a replica on an open store: the identity with a new incarnation (P29), the transport, and the node. */
import type { Clock } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { Random } from "../base/random.ts";
import type { KnownMap } from "../map/known-map.ts";
import type { Reachability } from "../mesh/reachability.ts";
import type { Relay } from "../mesh/relay.ts";
import type { PeerAddress } from "../net/options.ts";
import type { Transport } from "../net/transport.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import type { Context } from "../paxos/context.ts";
import { HandoffLog } from "../paxos/handoffs.ts";
import type { StoreOpenError } from "../storage/errors.ts";
import type { Store, StoreFacts, StoreSink, StoreStatus } from "../storage/store.ts";
import { REPLACED } from "./change-members.ts";
import { ClusterTime } from "./common/cluster-time.ts";
import { NodeError } from "./common/node-error.ts";
import { type CollectionOptions, DEFAULT_COLLECTION, DEFAULT_REPAIR, type RepairTuning } from "./common/options.ts";
import { type Background, newBackground } from "./common/allowance.ts";
import { HashRanges } from "./gate/ranges.ts";
import { SlotNotes } from "./gate/slot-notes.ts";
import { isDamaged, readLedger, type StoredLedger } from "./joint/ledger.ts";
import type { MoveParts } from "./moves/parts.ts";
import type { NodeEvents } from "./parts.ts";
import {
  firstIdentity,
  type Identity,
  type KnownMembers,
  numberTotalLoss,
  isUnconfirmedCopy,
  nextIdentity,
  recordRecoveredWatermark,
  trustVolumes,
  recordLostPlaces,
  storedMembers,
} from "./peers/identity.ts";
import { CUT_OFF_TICKS } from "./peers/majority.ts";
import { type FoundIdentity, readIdentity } from "./peers/read-identity.ts";
import { Replica } from "./replica.ts";
import { Space } from "../paxos/space/space.ts";

/** Age of an undecided position at which a replica recovers it (P27, level 2). */
const RECOVER_TICKS = 1000;
const FIRST_RETRY_TIMEOUT_TICKS = 20;
const KEYS_PER_STEP = 2048;
/**
 * Entries keep the ids of their requests when slots move to another group (P14). These ids contain the incarnation, and
 * must stay unique. So the replicas of an added group begin with an incarnation that no earlier group reaches.
 */
const INCARNATIONS_PER_GROUP = 2 ** 20;

/** What a replica needs to know, whatever its store and transport are. */
export interface ReplicaOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  /** All nodes of the group by replica number, this one included. */
  readonly nodes: readonly { readonly replica: ReplicaId; readonly nodeId: string }[];
  readonly epoch: number;
  /** Number of the group within the cluster, from 0, and digest of the placement of slots (Hello). */
  readonly group: number;
  readonly placement: number;
  /** See GroupInUse. An added group has a namespace of its own, which was emptied for it. */
  readonly isAdded?: boolean;
  /** True if an operator has accepted the loss of data that only this node had, or that its copied files may lack. */
  readonly acceptsLoss?: boolean;
  /** A client's request is decided or answered with an error within this time. */
  readonly requestMs: number;
  /** After this time without a majority, requests are refused at once. 0 = never. */
  readonly cutOffMs?: number;
  /** False: every input takes the general path. */
  readonly fastPath?: boolean;
  readonly events: NodeEvents;
  readonly repair?: Partial<RepairTuning>;
  readonly collection?: Partial<CollectionOptions>;
  /** For a node in several groups. */
  readonly reachability?: Reachability;
  readonly background?: Background;
  readonly time?: ClusterTime;
  readonly map?: KnownMap;
  /** Carries messages between nodes for the modules above `node`. */
  readonly relay?: Relay;
  readonly moves?: MoveParts;
}

export interface OpenedReplica {
  readonly node: Replica;
  readonly store: Store;
  readonly facts: StoreFacts;
}

export type OnReplica = (error: NodeError | StoreOpenError | null, replica: OpenedReplica | null) => void;

/** Forwards the store's events: first to the reader of the identity, then to the node. */
export class SinkRelay implements StoreSink {
  target: StoreSink | null = null;

  onDurable(token: number, status: StoreStatus): void {
    this.target?.onDurable(token, status);
  }

  onRead(tag: number, status: StoreStatus, value: Uint8Array | null): void {
    this.target?.onRead(tag, status, value);
  }

  onFailed(message: string): void {
    this.target?.onFailed(message);
  }

  onDamaged(key: Key, position: number): void {
    this.target?.onDamaged(key, position);
  }
}

export function selfOf({ nodes, nodeId }: Pick<ReplicaOptions, "nodes" | "nodeId">): number {
  const self = nodes.find((node) => node.nodeId === nodeId);
  if (self === undefined) throw new NodeError("foreign", `node ${nodeId} is not one of the nodes`);
  return self.replica;
}

/**
 * Starts a replica on an open store and clock. `connect` creates its transport for these members of the group; null =
 * those in the options. The simulator calls this function too.
 */
export function startReplica(
  options: ReplicaOptions,
  store: Store,
  relay: SinkRelay,
  connect: (members: readonly PeerAddress[] | null) => Transport,
  random: Random,
  clock: Clock,
  opened: OnReplica,
): void {
  const giveUp = (error: NodeError): void => {
    store.close(() => opened(error, null));
  };
  const start = (found: FoundIdentity, hasKeys: boolean, ledger: StoredLedger): void => {
    const members = membersOf(options, found);
    const facts = members === null ? options : { ...options, nodes: members.nodes };
    let identity: Identity;
    let notes: ReturnType<typeof loadNotes>;
    try {
      if (members?.nodes.every(({ nodeId }) => nodeId !== options.nodeId)) throw new NodeError("foreign", REPLACED);
      identity = identityOf(facts, members, store.facts, found, hasKeys);
      notes = loadNotes(options, identity, store, hasKeys, ledger);
    } catch (problem) {
      if (!(problem instanceof NodeError)) throw problem;
      giveUp(problem);
      return;
    }
    const time = options.time ?? new ClusterTime(clock, options.nodeId, options.events.onWarning.bind(options.events));
    time.addPeers(identity.nodeIds);
    const parts = {
      ...notes,
      ledger,
      collection: { ...DEFAULT_COLLECTION, ...options.collection },
      context: newContext(selfOf(facts), identity, random, clock.tick(), time.earliestMs(), store.facts),
      identity,
      identityPosition: found.position,
      isAdded: options.isAdded === true,
      identityDamaged: found.isDamaged,
      store,
      transport: connect(members?.nodes ?? null),
      clock,
      time,
      epoch: options.epoch,
      group: options.group,
      placement: options.placement,
      nonce: random.next32(),
      requestTicks: options.requestMs,
      fastPath: options.fastPath ?? true,
      cutOffTicks: options.cutOffMs ?? Math.max(CUT_OFF_TICKS, options.requestMs),
      repair: { ...DEFAULT_REPAIR, ...options.repair },
      ...(options.background ?? newBackground(options, clock)),
      reachability: options.reachability ?? null,
      map: options.map ?? null,
      relay: options.relay ?? null,
      events: options.events,
    };
    const node = new Replica(parts, options.moves ?? null);
    options.reachability?.add(node);
    options.relay?.add(node);
    relay.target = node;
    node.start((problem) => {
      if (problem === null) opened(null, { node, store, facts: store.facts });
      else node.close(() => opened(problem, null));
    });
  };
  findIdentity(store, relay, clock, (found, hasKeys) => {
    // An empty store is not searched, and the only replica of a group has no such records (J9).
    const replicas = hasKeys && options.nodes.length > 1 ? options.nodes.length : 0;
    readLedger(store, replicas, (ledger) => start(found, hasKeys, ledger));
  });
}

/**
 * Reads the identity. If there is none, this function finds out whether the store has any record. It searches in steps,
 * because it may have to skip all records of other groups on this node.
 */
function findIdentity(
  store: Store,
  relay: SinkRelay,
  clock: Clock,
  done: (found: FoundIdentity, hasKeys: boolean) => void,
): void {
  readIdentity(store, relay, (found) => {
    let hasKeys = found.record !== null || found.isDamaged;
    const cursor = store.beginIteration();
    const step = (): void => {
      hasKeys ||= store.bulk.listPlaces(cursor, KEYS_PER_STEP, {}).length > 0;
      if (hasKeys || cursor.done) done(found, hasKeys);
      else clock.defer(step);
    };
    step();
  });
}

/**
 * Loads what the replica has stored about hash ranges and slots. An unreadable record counts as a loss of all state, and
 * so does one of the ledger.
 */
function loadNotes(
  { group, isAdded = false }: ReplicaOptions,
  identity: Identity,
  store: Store,
  hasKeys: boolean,
  ledger: StoredLedger,
): { readonly ranges: HashRanges; readonly slotNotes: SlotNotes } {
  const slotNotes = new SlotNotes(store, group);
  const ranges = new HashRanges(store, slotNotes);
  // Up to one note for each slot is looked up, and clients of other groups on this node wait meanwhile. So an empty
  // store is not searched.
  const hasSlots = slotNotes.load(identity.lossAll, isAdded && hasKeys);
  const hasRanges = ranges.load(identity.lossAll, identity.nodeIds.length);
  if (hasSlots && hasRanges && !isDamaged(ledger)) return { ranges, slotNotes };
  const reason = `the record of ${!hasSlots ? "moved slots" : hasRanges ? "a joint commit" : "a hash range"} is damaged`;
  if (identity.nodeIds.length === 1) {
    throw new NodeError("damaged", `${reason}, and there is no other node to restore the data from`);
  }
  if (identity.pendingLoss === "") numberTotalLoss(identity, reason, { incarnation: 0, loss: 0 });
  ranges.reset();
  slotNotes.reset();
  return { ranges, slotNotes };
}

/**
 * The members of the group that the newest known map names. That is the map in the cache, or the one whose members the
 * identity has stored. Null if only the configuration names them (P33).
 */
function membersOf({ map, group }: ReplicaOptions, { record }: FoundIdentity): KnownMembers | null {
  const stored = storedMembers(record);
  const nodes = map?.storedAddressesOf(group) ?? null;
  if (map === undefined || nodes === null || map.version < (stored?.version ?? 0)) return stored;
  return { version: map.version, nodes };
}

/**
 * The identity for this start. If the disk has lost records of unknown keys since the last start, that loss gets its
 * number here (P29, P31).
 */
function identityOf(
  options: ReplicaOptions,
  members: KnownMembers | null,
  facts: StoreFacts,
  found: FoundIdentity,
  hasKeys: boolean,
): Identity {
  const nodeIds = options.nodes.map((node) => node.nodeId);
  const { clusterId, nodeId } = options;
  const firstIncarnation = 1 + (options.isAdded === true ? options.group * INCARNATIONS_PER_GROUP : 0);
  const own = { clusterId, nodeId, nodeIds, storageId: facts.storageId, members, firstIncarnation };
  if (found.record === null) {
    // Records without an identity may belong to another cluster, so nothing that they call chosen can be trusted (P29).
    const isEmpty = !hasKeys;
    const isAdded = options.isAdded === true;
    // An added group with peers can ignore lost records of unknown keys. If its own records were among them, its peers
    // notice that. Losses from before the group was added do not concern it.
    if (isEmpty && (facts.unknownLosses === 0 || (isAdded && nodeIds.length > 1))) {
      // If the map names the members of one of the cluster's first groups, that group has run before. So an empty disk
      // is not the first disk of the replica.
      const isFirst = members === null || isAdded;
      const isOnly = nodeIds.length === 1;
      if (!isFirst && isOnly && options.acceptsLoss !== true) throw new NodeError("only-copy", ONLY_COPY);
      const identity = firstIdentity(own, isFirst || isOnly ? "" : "this machine has replaced another one");
      recordLostPlaces(identity, facts);
      identity.timesCopied = facts.timesCopied;
      return identity;
    }
    const text =
      "the disk holds records but no readable identity: " +
      "move the data directory aside, and the node restores its data from the others; without others, restore a backup";
    throw new NodeError("damaged", text);
  }
  const identity = nextIdentity(own, found.record);
  recordRecoveredWatermark(identity, facts.recoveredWatermark);
  if (!isUnconfirmedCopy(identity, facts) || nodeIds.length === 1 || options.acceptsLoss === true)
    trustVolumes(identity, facts);
  if (recordLostPlaces(identity, facts)) {
    const reason = `${String(facts.unknownLosses)} places on the disk have lost records of unknown keys`;
    if (nodeIds.length === 1 && options.acceptsLoss !== true)
      throw new NodeError("damaged", `${reason}, ${LOST_ALONE}`);
    if (nodeIds.length > 1 && identity.pendingLoss === "")
      numberTotalLoss(identity, reason, { incarnation: 0, loss: 0 });
  }
  return identity;
}

const LOST_ALONE =
  "and there is no other node to restore them from. Any key can have an older value or none, and deleted keys can be back: " +
  "restore a backup into a new store, or start once with storage.acceptLoss (--accept-loss true) to continue with what is left";

const ONLY_COPY =
  "the only copy of some keys was on a disk of this node that is lost, so nobody can read or write them: restore a backup " +
  "into a new cluster, or continue without them by plogdb cluster accept-loss";

/** The engine takes values of up to a quarter of an extent (D1 in disk-format.md). */
function largestEntryBytes({ volumes }: StoreFacts): number {
  return Math.min(...volumes.map((volume) => volume.extentBytes)) / 4;
}

function newContext(
  self: number,
  identity: Identity,
  random: Random,
  tick: number,
  wallMs: number,
  facts: StoreFacts,
): Context {
  const replicas = identity.nodeIds.length;
  const peerOrder: number[] = [];
  for (let replica = 0; replica < replicas; replica++) if (replica !== self) peerOrder.push(replica);
  return {
    self,
    replicas,
    incarnation: identity.incarnation,
    level: identity.level,
    random,
    tick,
    stallTicks: 0,
    turn: 0,
    wallMs,
    doubtMs: 0,
    voice: "unproven",
    mayVote: false,
    loss: 0,
    lossAll: 0,
    lossOpen: false,
    storeWorks: true,
    space: new Space(),
    maxEntryBytes: largestEntryBytes(facts),
    restedLsn: 0,
    doubtsMajority: false,
    mayBeBehind: false,
    suspected: Array.from({ length: replicas }, (_, replica) => replica !== self),
    nextLeader: self,
    lagging: new Array<boolean>(replicas).fill(false),
    avoided: new Array<boolean>(replicas).fill(false),
    aside: new Array<boolean>(replicas).fill(false),
    peerOrder,
    retryTimeoutTicks: FIRST_RETRY_TIMEOUT_TICKS,
    leavesOut: false,
    lateTicks: FIRST_RETRY_TIMEOUT_TICKS,
    lateVoters: 0,
    recoverTicks: RECOVER_TICKS,
    peerIncarnations: new Array<number>(replicas).fill(0),
    handoffsSent: new Array<number>(replicas).fill(0),
    handoffsTaken: Array.from({ length: replicas }, () => new HandoffLog()),
    lastRequest: 0,
    lastQuery: 0,
  };
}
