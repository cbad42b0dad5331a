/**
 * Which nodes of a cluster with several groups are reachable: those that a replica of this node is connected to, and
 * those that such a peer reports as reachable. A peer's report about a node counts only if the peer is fewer hops from
 * that node than this one is. So reports never travel in a circle, and a node that dies is forgotten everywhere. This
 * is advice for clients only.
 */
import type { ReplicaId } from "../paxos/ballot.ts";
import type { Hops } from "./hops.ts";

/** The part of a replica that is needed here. */
export interface Reaching {
  readonly nodeIds: readonly string[];
  reaches(peer: ReplicaId): boolean;
  /**
   * True if `reaches` only says whether a connection is open. A peer that hangs keeps its connections for some seconds,
   * so this answer counts only for nodes that no serving replica of this node monitors.
   */
  readonly isCoarse?: boolean;
  /** False if the replica does not serve, and so does not monitor its peers yet. */
  readonly isServing?: boolean;
}

export class Reachability {
  #numbers: ReadonlyMap<string, number> = new Map();
  readonly #selfId: string;
  #self = -1;
  #hops: Hops = [];
  /** True if some nodes reach each other only through others. */
  #isSpread = false;
  #replicas: readonly Reaching[] = [];
  /** The last mask from each node, by node number. */
  readonly #reported: number[] = [];

  constructor(nodeIds: readonly string[], self: string, hops: Hops) {
    this.#selfId = self;
    this.follow(nodeIds, hops);
  }

  /** Takes over the present nodes of the cluster. A new node can have the place of one that has left. */
  follow(nodeIds: readonly string[], hops: Hops): void {
    if (hops === this.#hops) return;
    this.#hops = hops;
    this.#isSpread = hops.some((distances) => distances.some((distance) => distance > 1 && distance < Infinity));
    this.#numbers = new Map(nodeIds.map((id, number) => [id, number]));
    this.#self = this.#numbers.get(this.#selfId) ?? -1;
  }

  add(replica: Reaching): void {
    this.#replicas = [...this.#replicas, replica];
  }

  remove(replica: Reaching): void {
    this.#replicas = this.#replicas.filter((one) => one !== replica);
  }

  /** The mask for heartbeats: this node and all nodes that it can reach. */
  mask(): number {
    if (!this.#isSpread) return 0;
    const direct = this.#direct();
    let mask = 0;
    for (const number of this.#numbers.values()) if (this.#reaches(number, direct)) mask += 2 ** number;
    return mask;
  }

  /** Stores the mask that a peer reported. */
  note(nodeId: string, mask: number): void {
    const number = this.#numbers.get(nodeId);
    if (number !== undefined) this.#reported[number] = mask;
  }

  has(nodeId: string): boolean {
    const wanted = this.#numbers.get(nodeId);
    return wanted !== undefined && this.#reaches(wanted, this.#direct());
  }

  /** Ids of all nodes that can be reached. */
  all(): Set<string> {
    const direct = this.#direct();
    const all = new Set<string>();
    for (const [id, number] of this.#numbers) if (this.#reaches(number, direct)) all.add(id);
    return all;
  }

  #reaches(wanted: number, direct: ReadonlySet<number>): boolean {
    if (wanted === this.#self || direct.has(wanted)) return true;
    const distance = this.#hops[this.#self]?.[wanted] ?? 0;
    if (!this.#isSpread || distance < 2) return false;
    for (const peer of direct) {
      const isCloser = (this.#hops[peer]?.[wanted] ?? distance) < distance;
      if (isCloser && has(this.#reported[peer] ?? 0, wanted)) return true;
    }
    return false;
  }

  #direct(): Set<number> {
    const direct = new Set<number>();
    const judged = new Set<number>();
    for (const isCoarse of [false, true]) {
      for (const replica of this.#replicas) {
        if ((replica.isCoarse ?? false) !== isCoarse) continue;
        for (const [peer, nodeId] of replica.nodeIds.entries()) {
          const number = this.#numbers.get(nodeId);
          if (number === undefined || (isCoarse && judged.has(number))) continue;
          if (!isCoarse && replica.isServing !== false) judged.add(number);
          if (replica.reaches(peer)) direct.add(number);
        }
      }
    }
    return direct;
  }
}

/** Tests a bit of the mask. It uses arithmetic, because bitwise operators stop at 32 bits. */
function has(mask: number, number: number): boolean {
  return Math.floor(mask / 2 ** number) % 2 === 1;
}
