/**
 * Opens a node: the store and the port once, then a replica for each of its groups, and contacts to other nodes. A node
 * without a group waits for one.
 *
 * The store contains the placement of slots with which it was created. With another placement, the node would look for
 * keys in the wrong groups, so it refuses to start. Once the cluster map names other nodes than the configuration, the
 * store also contains the newest map. So the node continues in the right groups after a restart.
 */
import { SLOTS } from "../base/hash-slot.js";
import { Random } from "../base/random.js";
import { RECORD_HASH_OFFSET } from "../codec/record.js";
import { BOOTSTRAP_GROUP, fixedSlotMap } from "../map/slot-map.js";
import { slotMapText } from "../map/slot-map-text.js";
import type { DialledAddress } from "../net/node-links.js";
import type { PeerTls, TcpLimits } from "../net/options.js";
import { PeerPort } from "../net/peer-port.js";
import type { StoreOpenError } from "../storage/errors.js";
import { type NativeStoreOptions, openNativeStore } from "../storage/native/open-native.js";
import { namespaceOf, NO_NAMESPACE } from "../storage/namespace.js";
import { SharedStore } from "../storage/shared-store.js";
import type { Store, StoreFacts } from "../storage/store.js";
import { SystemClock } from "./system-clock.js";
import { ClusterTime } from "../replica/common/cluster-time.js";
import type { MovingReplica } from "../replica/moves/parts.js";
import { NodeError } from "../replica/common/node-error.js";
import { type NodeFacts, SinkRelay } from "../replica/open-replica.js";
import { isAlone } from "../replica/peers/identity.js";
import { readIdentity } from "../replica/peers/read-identity.js";
import type { ClusterMapCache } from "../map/cluster-map-cache.js";
import { Contacts } from "../mesh/contacts.js";
import { Node, type ValueOptions } from "./node.js";
import type { ClusterLayout, LayoutNode } from "../map/layout.js";
import { MoveChannel } from "../replica/moves/move-channel.js";
import { NodeNotes, NOTES_NAMESPACE } from "./node-notes.js";
import { Reachability } from "../mesh/reachability.js";
import type { Relay } from "../mesh/relay.js";
import { ReplicaSet } from "./replica-set.js";
import { Spaces } from "./spaces.js";
import { StoreLimits } from "../mesh/store-limits.js";

export interface GroupsOptions extends ValueOptions, Omit<NodeFacts, "nodes" | "group" | "reachability" | "time"> {
  /** Changes with `map`. */
  readonly layout: ClusterLayout;
  readonly map: ClusterMapCache;
  readonly relay: Relay;
  /** This node, with the addresses of its configuration. */
  readonly self: LayoutNode;
  /** For a node without a group: the nodes that it asks for the cluster map. */
  readonly join: readonly DialledAddress[];
  readonly listen: DialledAddress;
  readonly storage: Omit<NativeStoreOptions, "nodeId" | "digestOffset">;
  /** Keeps the keys in byte order too, for listings by prefix. */
  readonly isOrdered?: boolean;
  /** Seed of back-off and nonces; it must differ between starts. */
  readonly seed: number;
  readonly transportLimits?: Partial<TcpLimits>;
  /** Without it, nodes use plain TCP. */
  readonly peerTls?: PeerTls;
}

export interface OpenedGroups {
  readonly node: Node;
  readonly store: Store;
  readonly facts: StoreFacts;
  /** Connected nodes that are in no group. */
  readonly spares: () => readonly LayoutNode[];
  readonly limits: StoreLimits;
  /** With TLS. Throws if certificate and key do not belong together. */
  renewCertificates(tls: PeerTls): void;
}

type OnGroups = (error: Error | null, opened: OpenedGroups | null) => void;

const PLACEMENT_NOTE = "placement";
const MAP_NOTE = "map";
const KEYS_PER_STEP = 1024;
const ORDERED_PER_STEP = 20_000;
/** Pause before a cluster map that could not be stored is stored again. */
const SAVE_AGAIN_TICKS = 1000;

/** `opened` is called once, when all replicas listen and the node may serve clients. */
export function openGroups(options: GroupsOptions, opened: OnGroups): void {
  const clock = new SystemClock();
  const shared = new SharedStore((run) => {
    clock.defer(run);
  });
  const storage = { ...options.storage, nodeId: options.nodeId, digestOffset: RECORD_HASH_OFFSET };
  openNativeStore(storage, shared, (error: StoreOpenError | null, store) => {
    if (store === null) {
      opened(error ?? new NodeError("io", "the store did not open"), null);
      return;
    }
    shared.attach(store);
    const notes = new NodeNotes(shared);
    keepPlacement(notes, options.placement, (problem) => {
      if (problem !== null) {
        notes.close(() => {
          opened(problem, null);
        });
        return;
      }
      notes.read(MAP_NOTE, (map) => {
        const begin = (): void => {
          if (options.isOrdered === true && !store.buildOrder(ORDERED_PER_STEP)) clock.after(1, begin);
          else start(options, { clock, shared, store, notes }, opened);
        };
        if (map !== null) options.map.offer(map);
        if (map !== null || options.join.length === 0) begin();
        else offerOwnCluster(options, shared, begin);
      });
    });
  });
}

/**
 * A cluster of one node can grow only if its configuration has `join` (M13). But a node with `join` normally waits for
 * the map of another cluster. So if the disk shows that this node is a cluster of its own, this function offers the map
 * of that cluster to the cache.
 */
function offerOwnCluster({ clusterId, nodeId, self, map }: GroupsOptions, shared: SharedStore, done: () => void): void {
  const relay = new SinkRelay();
  const store = shared.open(NO_NAMESPACE, relay);
  readIdentity(store, relay, ({ record }) => {
    if (isAlone(record, clusterId, nodeId)) {
      const only = { number: BOOTSTRAP_GROUP, space: 0, members: [nodeId], first: 0, last: SLOTS - 1 };
      map.offer(new TextEncoder().encode(slotMapText({ ...fixedSlotMap([only]), nodes: [self] })));
    }
    store.close(done);
  });
}

const OTHER_PLACEMENT =
  "this data directory was written with another placement of slots, because the configuration named other nodes or " +
  "zones; restore the previous ones";

/**
 * Compares the placement with the stored one, and stores it on a new disk. A cluster of one group stores no placement.
 */
function keepPlacement(notes: NodeNotes, placement: number, done: (problem: NodeError | null) => void): void {
  if (placement === 0) {
    done(null);
    return;
  }
  notes.read(PLACEMENT_NOTE, (note) => {
    // The note is also missing if a damaged disk has lost it. A wrong configuration is still noticed then, because the
    // identity of each replica names the members of its group.
    if (note === null) {
      notes.save(PLACEMENT_NOTE, new TextEncoder().encode(String(placement)), (status) => {
        const text = `the record of the slot placement could not be written (${status})`;
        done(status === "ok" ? null : new NodeError("io", text));
      });
    } else if (new TextDecoder().decode(note) === String(placement)) done(null);
    else done(new NodeError("foreign", OTHER_PLACEMENT));
  });
}

interface Opened {
  readonly clock: SystemClock;
  readonly shared: SharedStore;
  readonly store: Store;
  readonly notes: NodeNotes;
}

function start(options: GroupsOptions, { clock, shared, store, notes }: Opened, opened: OnGroups): void {
  const { layout, relay, map, events, nodeId, clusterId, seed, requestMs: requestTicks } = options;
  const port = new PeerPort({
    listen: options.listen,
    ...(options.transportLimits === undefined ? {} : { limits: options.transportLimits }),
    ...(options.peerTls === undefined ? {} : { tls: options.peerTls }),
  });
  const reachability = new Reachability(layout.nodeIds, nodeId, relay.hops);
  const time = new ClusterTime(clock, nodeId, events.onWarning.bind(events));
  const spaces = new Spaces(shared, notes, clock);
  const replicaOf = (group: number): MovingReplica | undefined => set.get(group)?.moves;
  const moves = new MoveChannel({ nodeId, relay, map, clock, replicaOf });
  const facts = { ...options, reachability };
  const set = new ReplicaSet({ facts, layout, shared, spaces, port, clock, time, seed, moves });
  const random = new Random(seed - 1);
  const { self, join } = options;
  const known = { clusterId, nodeId, self, join, layout, map, relay, port, random, nonce: random.next32() };
  const limits = new StoreLimits(layout, Math.min(...store.facts.volumes.map(({ extentBytes }) => extentBytes)));
  const contacts = new Contacts({
    ...known,
    clock,
    limits,
    replicas: set,
    storageId: store.facts.storageId,
    hasData: () => hasGroupData(store),
    onPeer: events.onPeer.bind(events),
    onAlarm: events.onAlarm.bind(events),
  });
  reachability.add(contacts);
  const node = new Node({
    ...{ ...options, set, store, layout, reachability, clock, time, relay, moves, requestTicks, nodeId, clusterId },
    limits,
    firstCall: seed * 2 ** 20,
    onClosed: (done) => {
      moves.close();
      contacts.close(() => {
        notes.close(done);
      });
    },
  });
  const end = (problem: Error): void => {
    node.close(() => {
      opened(problem, null);
    });
  };
  layout.onChange(() => {
    reachability.follow(layout.nodeIds, relay.hops);
    saveMap(map, notes, clock, () => {
      set.follow((problem) => {
        if (problem !== null) events.onAlarm(problem.message);
      });
    });
  });
  set.follow((problem) => {
    if (problem !== null) {
      end(problem);
      return;
    }
    contacts.start((error) => {
      if (error !== null) {
        end(new NodeError("listen", `cannot listen for peers: ${error.message}`));
        return;
      }
      set.emptyReleased();
      const { facts } = store;
      const renewCertificates = port.renewCertificates.bind(port);
      opened(null, { node, store, facts, limits, spares: () => contacts.spares, renewCertificates });
    });
  });
}

function saveMap(map: ClusterMapCache, notes: NodeNotes, clock: SystemClock, done: () => void): void {
  notes.save(MAP_NOTE, map.bytes, (status) => {
    if (status === "ok") done();
    else if (status === "disk-full") clock.after(SAVE_AGAIN_TICKS, () => saveMap(map, notes, clock, done));
  });
}

/** True if the store has records of any group, also of one that this node has left. */
function hasGroupData(store: Store): boolean {
  const cursor = store.beginIteration();
  let hasFound = false;
  while (!cursor.done && !hasFound) {
    store.iterate(cursor, KEYS_PER_STEP, (key) => {
      if (namespaceOf(key) !== NOTES_NAMESPACE) hasFound = true;
    });
  }
  return hasFound;
}
