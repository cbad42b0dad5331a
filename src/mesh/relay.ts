/**
 * Carries messages between nodes for the modules above, such as published messages. Nodes without a group in common may
 * have no connection. Then a message travels through nodes that are closer to its target. A message is sent at most
 * once, and no node queues it: if too many bytes already wait for the next peer, the message is dropped. The sender
 * learns of that only if it happens on the first hop. So later hops let many more bytes wait before they drop a call on keys.
 */
import type { RelayChannel, RelayMessage } from "../codec/control.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import { type Hops, hopsBetween } from "./hops.ts";

/** A replica, as the relay uses it. */
export interface RelayLink {
  /** The members of its group by replica number. */
  readonly nodeIds: readonly string[];
  /** Returns false if the peer does not take the message now. */
  sendRelay(peer: ReplicaId, message: RelayMessage): boolean;
}

/** Connections to nodes of the same zone with which this node shares no group (contacts.ts). */
export interface Shortcuts {
  /** Returns false if the node has no such connection, or does not take the message now. */
  sendShort(nodeId: string, message: RelayMessage): boolean;
  /** True if such a connection has just ended or is silent, so that messages on it may be lost. */
  isBroken(nodeId: string): boolean;
  hasShortcut(nodeId: string): boolean;
}

/** The listener may keep `bytes` after the call. */
export type RelayListener = (from: string, bytes: Uint8Array) => void;

export class Relay {
  #nodeIds: readonly string[] = [];
  readonly #listeners = new Map<RelayChannel, RelayListener>();
  readonly #selfId: string;
  #self = -1;
  #hops: Hops = [];
  /** The nodes and groups from which `#hops` was computed, as text. Most versions of the map do not change them. */
  #network = "";
  #links: readonly RelayLink[] = [];
  shortcuts: Shortcuts | null = null;
  /** A message that keeps no order passes through such a node only if it has no other way (S3). */
  isSick: (nodeId: string) => boolean = () => false;

  constructor(nodeIds: readonly string[], self: string, groups: readonly (readonly string[])[]) {
    this.#selfId = self;
    this.follow(nodeIds, groups);
  }

  /**
   * Sets the present nodes of the cluster. A node keeps its place in the list while it is in the cluster. A new node
   * can take the place of one that has left.
   * `groups`: the members of each group of the cluster.
   */
  follow(nodeIds: readonly string[], groups: readonly (readonly string[])[]): void {
    const network = JSON.stringify([nodeIds, groups]);
    if (network === this.#network) return;
    this.#network = network;
    this.#nodeIds = nodeIds;
    this.#self = nodeIds.indexOf(this.#selfId);
    this.#hops = hopsBetween(nodeIds, groups);
  }

  /** All nodes of the cluster; messages contain their numbers in this list. */
  get nodeIds(): readonly string[] {
    return this.#nodeIds;
  }

  get hops(): Hops {
    return this.#hops;
  }

  add(link: RelayLink): void {
    this.#links = [...this.#links, link];
  }

  remove(link: RelayLink): void {
    this.#links = this.#links.filter((one) => one !== link);
  }

  /** Sets the listener for the messages of a channel. Null removes it. */
  listen(channel: RelayChannel, listener: RelayListener | null): void {
    if (listener === null) this.#listeners.delete(channel);
    else this.#listeners.set(channel, listener);
  }

  /** Sends to other nodes. Returns the nodes for which no peer could take the message. */
  send(channel: RelayChannel, to: readonly string[], bytes: Uint8Array): string[] {
    const targets = to.map((id) => this.nodeIds.indexOf(id));
    const message = { type: "relay", channel, origin: this.#self, targets, bytes } as const;
    return this.#forward(message).map((node) => this.nodeIds[node] ?? "");
  }

  /** Sends by the quickest way, on which the message can overtake earlier ones. Returns false if no peer takes it. */
  sendUnordered(channel: RelayChannel, to: string, bytes: Uint8Array): boolean {
    const message = { type: "relay", channel, origin: this.#self, targets: [this.nodeIds.indexOf(to)], bytes } as const;
    if (this.distanceTo(to) === 1) return this.#sendTo(to, message);
    if (this.shortcuts?.sendShort(to, message) === true) return true;
    return this.#forward(message, this.isSick).length === 0 || this.#forward(message).length === 0;
  }

  /** The number of hops to a node. */
  distanceTo(id: string): number {
    return this.hops[this.#self]?.[this.nodeIds.indexOf(id)] ?? Number.POSITIVE_INFINITY;
  }

  /** Handles a message from a peer. Numbers of unknown nodes have no effect. */
  receive(message: RelayMessage): void {
    const { channel, origin, targets, bytes } = message;
    const others = targets.filter((node) => node !== this.#self);
    if (others.length > 0) this.#forward({ ...message, targets: others, isPassedOn: true });
    const from = this.nodeIds[origin];
    if (others.length < targets.length && from !== undefined) this.#listeners.get(channel)?.(from, bytes);
  }

  /** Sends one message to each peer that is closer to some of the targets. Returns the targets that are left. */
  #forward(message: RelayMessage, isLeftOut?: (nodeId: string) => boolean): number[] {
    let left = [...message.targets];
    for (const [hop, id] of this.nodeIds.entries()) {
      const targets = left.filter((target) => this.#isCloser(hop, target));
      if (targets.length > 0 && isLeftOut?.(id) !== true && this.#sendTo(id, { ...message, targets })) {
        left = left.filter((target) => !targets.includes(target));
      }
    }
    return left;
  }

  /** True if the peer is closer to the target than this node. So no message travels in a circle. */
  #isCloser(hop: number, target: number): boolean {
    const own = this.hops[this.#self]?.[target] ?? 0;
    const theirs = this.hops[hop]?.[target] ?? own;
    return theirs < own && (hop === target || this.hops[this.#self]?.[hop] === 1);
  }

  #sendTo(id: string, message: RelayMessage): boolean {
    return this.#links.some((link) => {
      const peer = link.nodeIds.indexOf(id);
      return peer >= 0 && link.sendRelay(peer, message);
    });
  }
}
