/**
 * The replicas of a node: one for each group that the layout names it in. They share the store, the port and the clock.
 * The set follows the layout while the node runs.
 */
import { clusterMapKey } from "../base/key.ts";
import { Random } from "../base/random.ts";
import type { PeerAddress } from "../net/options.ts";
import type { PeerPort } from "../net/peer-port.ts";
import type { DialledAddress } from "../net/sockets.ts";
import { TcpTransport } from "../net/tcp-transport.ts";
import { NO_NAMESPACE } from "../storage/namespace.ts";
import type { SharedStore } from "../storage/shared-store.ts";
import type { Clock } from "../base/clock.ts";
import type { ClusterTime } from "../replica/common/cluster-time.ts";
import { NodeError } from "../replica/common/node-error.ts";
import type { NodeEvents } from "../replica/parts.ts";
import { type OnReplica, type ReplicaOptions, selfOf, SinkRelay, startReplica } from "../replica/open-replica.ts";
import type { Replica } from "../replica/replica.ts";
import type { KnownMap, GroupInUse } from "../map/known-map.ts";
import type { MoveChannel } from "../replica/moves/move-channel.ts";
import type { Spaces } from "./spaces.ts";
import { BOOTSTRAP_GROUP, groupOf } from "../map/cluster-map.ts";
import type { Placement } from "../map/placement.ts";

export interface ReplicaSetParts {
  /** Equal for all groups. */
  readonly facts: Omit<ReplicaOptions, "nodes" | "group" | "placement">;
  readonly layout: KnownMap;
  readonly shared: SharedStore;
  readonly spaces: Spaces;
  readonly port: PeerPort;
  readonly clock: Clock;
  readonly time: ClusterTime;
  readonly seed: number;
  readonly moves: MoveChannel;
  readonly addressOf: (nodeId: string) => DialledAddress | undefined;
}

type OnFollowed = (problem: Error | null) => void;

interface OpenNode {
  readonly group: GroupInUse;
  readonly replica: Replica;
}

export class ReplicaSet {
  readonly #parts: ReplicaSetParts;
  readonly #events: NodeEvents;
  readonly #open = new Map<number, OpenNode>();
  /** Namespaces that a replica uses, or that are being emptied. */
  readonly #used = new Set<number>();
  /** Replicas that are being opened or closed, and namespaces that are being emptied. */
  #changes = 0;
  #waiting: OnFollowed[] = [];
  #problem: Error | null = null;
  #isClosing = false;
  /**
   * Groups whose only copy was on a lost disk of this node, with their namespaces. They stay closed until an operator
   * decides.
   */
  readonly #lost = new Map<number, number>();
  /** Lost groups whose loss an operator has accepted. */
  readonly #givenUp = new Set<number>();
  /** Called when a replica was opened. */
  onOpened: (replica: Replica) => void = () => undefined;

  constructor(parts: ReplicaSetParts) {
    this.#parts = parts;
    this.#events = onceFatal(parts.facts.events);
  }

  get(group: number): Replica | undefined {
    return this.#open.get(group)?.replica;
  }

  /** The open replicas with the numbers of their groups. */
  get all(): readonly (readonly [group: number, replica: Replica])[] {
    return [...this.#open].map(([number, { replica }]) => [number, replica]);
  }

  get first(): Replica | undefined {
    return this.#open.values().next().value?.replica;
  }

  get size(): number {
    return this.#open.size;
  }

  /** True if a replica reaches no majority of its group. */
  get isCutOff(): boolean {
    return this.all.some(([, replica]) => {
      const reached = replica.nodeIds.filter((id, peer) => id === this.#parts.facts.nodeId || replica.reaches(peer));
      return reached.length * 2 <= replica.nodeIds.length;
    });
  }

  /** True if all replicas wait for their bootstrap. */
  get isBlank(): boolean {
    return this.all.every(([, { disk }]) => disk === "blank");
  }

  get isConfirmed(): boolean {
    return this.all.every(([, { disk }]) => disk === "confirmed");
  }

  /** The disks that the replicas remember of a node. */
  storageIdsOf(nodeId: string): string[] {
    return this.all.map(([, replica]) => replica.storageIdOf(nodeId)).filter((id) => id !== "");
  }

  /** Reads the last cluster maps that this node has accepted or learned as a member of the map's home. */
  readVotedMaps(each: (bytes: Uint8Array) => void): void {
    const { home } = this.#parts.layout;
    this.get(home)?.readStored(clusterMapKey(home), each);
  }

  alarm(text: string): void {
    this.#parts.facts.events.onAlarm(text);
  }

  /** See Replica. */
  suspend(reason: string | null): void {
    for (const [, replica] of this.all) replica.suspend(reason);
  }

  /** All groups share the disk. So what one peer has shown also holds for groups whose peers cannot show it (P29). */
  readonly #onOldCopy = (reason: string): void => {
    for (const [, replica] of this.all) replica.distrustDisk(reason);
  };

  /**
   * Opens and closes replicas until they are those of the layout. `done` is called once, later, with the first problem.
   * Whatever could not be opened is tried again with the next layout.
   */
  follow(done: OnFollowed): void {
    this.#waiting.push(done);
    this.#changeAll();
    this.#endIfDone();
  }

  #changeAll(): void {
    if (this.#isClosing) return;
    const { layout, facts } = this.#parts;
    const wanted = layout.groups.filter(({ replicas }) => replicas.includes(facts.nodeId));
    for (const one of this.#open.values()) {
      if (!wanted.some(({ number }) => number === one.group.number)) this.#closeOne(one);
    }
    // A group can take over the namespace of an ended group only after that namespace was emptied.
    for (const group of wanted) if (!this.#used.has(group.space)) this.#openOne(group);
  }

  #begin(space: number): void {
    this.#changes++;
    this.#used.add(space);
  }

  /** Ends a change, and begins further ones if the layout has changed again meanwhile. */
  #end(problem: Error | null): void {
    this.#changes--;
    this.#problem ??= problem;
    if (problem === null) this.#changeAll();
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#changes > 0) return;
    const [waiting, problem] = [this.#waiting, this.#problem];
    this.#waiting = [];
    this.#problem = null;
    this.#parts.clock.defer(() => {
      for (const done of waiting) done(problem);
    });
  }

  #openOne(group: GroupInUse): void {
    const { number, space } = group;
    this.#begin(space);
    const fail = (problem: Error): void => {
      if (problem instanceof NodeError && problem.code === "only-copy") {
        this.#lost.set(number, space);
        this.#eventsOf(group).onAlarm(problem.message);
        this.#end(null);
        return;
      }
      this.#used.delete(space);
      // The problem does not count if this node has left the group while the replica was being opened.
      const { layout, facts } = this.#parts;
      this.#end(layout.group(number)?.replicas.includes(facts.nodeId) === true ? problem : null);
    };
    this.#parts.spaces.prepare(group, (problem) => {
      if (problem !== null) {
        fail(problem);
        return;
      }
      this.#start(group, (error, opened) => {
        if (opened === null) {
          fail(error ?? new NodeError("io", `group ${String(number)} did not open`));
          return;
        }
        this.#open.set(number, { group, replica: opened.node });
        this.onOpened(opened.node);
        this.#end(null);
      });
    });
  }

  #start(group: GroupInUse, opened: OnReplica): void {
    const { number, space, isAdded } = group;
    const { facts, layout, shared, port, clock, time, seed, addressOf } = this.#parts;
    const relay = new SinkRelay();
    const random = new Random(seed + number);
    const nodes = layout.addressesOf(group);
    // The first placement does not contain groups that were added later.
    const placement = isAdded ? 0 : layout.placement;
    const moves = this.#parts.moves.partsOf({ group: number, replica: group.replicas.indexOf(facts.nodeId) });
    const acceptsLoss = facts.acceptsLoss === true || this.#givenUp.has(number);
    const whose = { nodes, group: number, isAdded, acceptsLoss, placement };
    const onReplaced = (): void => this.#closeReplaced(number);
    const events = { ...this.#eventsOf(group), onOldCopy: this.#onOldCopy, onReplaced };
    const own = { ...facts, ...whose, time, moves, events };
    const sharesGroups = (id: string): boolean =>
      layout.groups.filter(({ replicas }) => replicas.includes(id) && replicas.includes(facts.nodeId)).length > 1;
    const connect = (members: readonly PeerAddress[] | null): TcpTransport => {
      const all = members ?? nodes;
      return new TcpTransport(
        { self: selfOf({ ...own, nodes: all }), nodes: all, random, sharesGroups, addressOf },
        port,
      );
    };
    startReplica(own, shared.open(space, relay), relay, connect, random, clock, opened);
  }

  /** Opens the lost groups, without data. Returns false if there is none. */
  acceptLoss(): boolean {
    const lost = [...this.#lost];
    this.#lost.clear();
    for (const [group, space] of lost) {
      this.#givenUp.add(group);
      this.#used.delete(space);
    }
    this.#changeAll();
    return lost.length > 0;
  }

  /** Does not wait until the new map is stored: meanwhile, the replica would refuse calls that other nodes can serve. */
  #closeReplaced(group: number): void {
    const one = this.#open.get(group);
    if (one !== undefined) this.#closeOne(one);
  }

  /** Closes a replica. Its data are deleted only if the group has ended, and not if it continues without this node. */
  #closeOne({ group, replica }: OpenNode): void {
    const { time, facts, layout, spaces } = this.#parts;
    this.#changes++;
    this.#open.delete(group.number);
    facts.relay?.remove(replica);
    facts.reachability?.remove(replica);
    replica.close(() => {
      const others = this.all.flatMap(([, { nodeIds }]) => nodeIds);
      time.removePeers(replica.nodeIds.filter((id) => !others.includes(id)));
      const end = (problem: Error | null): void => {
        this.#used.delete(group.space);
        this.#end(problem);
      };
      if (layout.group(group.number) === undefined && !this.#isClosing) spaces.release(group, end);
      else end(null);
    });
  }

  /** Deletes the data of ended groups that the last process did not delete. */
  emptyReleased(first: Placement): void {
    const { spaces, layout, facts } = this.#parts;
    const { slots } = layout;
    const firstGroupIn = (space: number): number | undefined =>
      space === NO_NAMESPACE
        ? layout.placement === 0
          ? BOOTSTRAP_GROUP
          : undefined
        : first.groups.find((one) => first.digest !== 0 && one.space === space && one.members.includes(facts.nodeId))
            ?.number;
    // Numbers of groups are never used again.
    const hasEnded = (space: number, owner: number | null): boolean => {
      const group = owner ?? firstGroupIn(space);
      return slots !== null && group !== undefined && group < slots.nextGroup && groupOf(slots, group) === undefined;
    };
    spaces.findReleased((space, isReleased) => {
      if (this.#used.has(space) || this.#isClosing) return;
      this.#begin(space);
      const end = (problem: Error | null): void => {
        this.#used.delete(space);
        this.#end(problem);
      };
      if (isReleased) spaces.empty(space, end);
      else spaces.release({ space }, end);
    }, hasEnded);
  }

  /** Closes all replicas. `done` is called when none is open or being opened. */
  close(done: () => void): void {
    this.#isClosing = true;
    this.#parts.spaces.close();
    this.follow(() => {
      closeAll(
        this.all.map(([, replica]) => replica),
        done,
      );
    });
  }

  /** The events of one replica. Their texts name the group, unless the cluster has only one. */
  #eventsOf({ number, space }: GroupInUse): NodeEvents {
    const events = this.#events;
    if (space === NO_NAMESPACE) return events;
    const where = `group ${String(number)}: `;
    return {
      onBootstrapped: () => {
        events.onPeer(`${where}the replica votes and serves`);
      },
      onFatal: (error) => {
        events.onFatal(new NodeError(error.code, where + error.message));
      },
      onAlarm: (text) => {
        events.onAlarm(where + text);
      },
      onWarning: (text) => {
        events.onWarning(where + text);
      },
      onPeer: (text) => {
        events.onPeer(where + text);
      },
    };
  }
}

/** A failure of one replica, such as a failed disk, ends the whole node and is reported once. */
function onceFatal(events: NodeEvents): NodeEvents {
  let isReported = false;
  return {
    ...events,
    onFatal: (error) => {
      if (!isReported) events.onFatal(error);
      isReported = true;
    },
  };
}

export function closeAll(all: readonly { close(done: () => void): void }[], done: () => void): void {
  let left = all.length;
  if (left === 0) done();
  for (const one of all) {
    one.close(() => {
      if (--left === 0) done();
    });
  }
}
