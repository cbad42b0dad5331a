/** Which peers a replica can compare itself with, and whether it was cut off from its group. */
import type { ReplicaId } from "../../paxos/ballot.ts";

export class Contact {
  /** Tick of the first contact since the start, 0 = none yet. */
  firstTick = 0;
  /** Last tick at which this replica and the peers in contact were no majority. */
  cutOffTick = 0;
  readonly #peers = new Set<ReplicaId>();
  readonly #replicas: number;

  /** `replicas`: the size of the group. */
  constructor(replicas: number) {
    this.#replicas = replicas;
  }

  get isMajority(): boolean {
    return this.#peers.size + 1 > this.#replicas / 2;
  }

  /** Returns true if the peer has returned. */
  note(peer: ReplicaId, isReady: boolean, tick: number): boolean {
    const hasReturned = isReady && !this.#peers.has(peer);
    if (hasReturned) {
      this.#peers.add(peer);
      if (this.firstTick === 0) this.firstTick = tick;
    } else if (!isReady) this.#peers.delete(peer);
    return hasReturned;
  }

  lose(peer: ReplicaId, tick: number): void {
    this.#peers.delete(peer);
    this.judge(tick);
  }

  /** Called after all peers were noted. */
  judge(tick: number): void {
    if (!this.isMajority) this.cutOffTick = tick;
  }
}
