/**
 * The errors of the wall clocks of a simulated cluster. The clocks of a minority, the `wrongClocks`, can show any time.
 * Checkers compare expiry times with the earliest and the latest time that the remaining clocks can show.
 */
import type { Random } from "../../../src/base/random.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { ClusterParameters } from "./cluster-options.ts";
import { type VirtualTime, wallMsAt } from "../../../src/sim/virtual-time.ts";

/** Largest error of a wrong clock at the start of its process. */
const WRONG_MS = 864_000_000;
/** Largest error when a node measures the clocks of its peers. */
const ERROR_MS = 10;
/** Longest time between two measurements. Meanwhile the node's own monotonic clock can run fast or slow. */
const UNMEASURED_MS = 10_000;
/** When most clocks jump, a node takes 3 s to adopt the new time. */
const STEP_MS = 3100;

type ClockParameters = Pick<ClusterParameters, "wallSkewMs" | "wrongClocks" | "rateSkew">;

export class WallClocks {
  readonly #time: VirtualTime;
  readonly #parameters: ClockParameters;
  readonly #wrong: readonly ReplicaId[];
  #mostOffsetMs = 0;
  #leastOffsetMs = 0;

  constructor(time: VirtualTime, parameters: ClockParameters) {
    this.#time = time;
    this.#parameters = parameters;
    this.#wrong = parameters.wrongClocks ?? [];
  }

  /** Draws the clock error of a new process. */
  drawOffset(replica: ReplicaId, random: Random): number {
    const mostMs = this.#wrong.includes(replica) ? WRONG_MS : this.#parameters.wallSkewMs;
    const offsetMs = mostMs === 0 ? 0 : random.below(2 * mostMs) - mostMs;
    this.note(replica, offsetMs);
    return offsetMs;
  }

  /** Draws the speed of the monotonic clock of a new process. */
  drawRate(random: Random): number {
    const { rateSkew = 0 } = this.#parameters;
    return rateSkew === 0 ? 1 : 1 + rateSkew * (random.below(2001) / 1000 - 1);
  }

  /** A wrong clock jumps to any time, or that of `victim` by some seconds. Null: the chosen process does not run. */
  drawJump(victim: ReplicaId, random: Random, isUp: (replica: ReplicaId) => boolean): [ReplicaId, byMs: number] | null {
    const wrong = this.#wrong[random.below(Math.max(1, this.#wrong.length))];
    const isFar = wrong !== undefined && random.chance(0.8);
    const replica = isFar ? wrong : victim;
    if (!isUp(replica)) return null;
    const mostMs = isFar ? 10 ** (2 + random.below(8)) : 2000;
    return [replica, random.below(2 * mostMs) - mostMs];
  }

  /** Registers a new clock error of the replica. */
  note(replica: ReplicaId, offsetMs: number): void {
    if (this.#wrong.includes(replica)) return;
    this.#mostOffsetMs = Math.max(this.#mostOffsetMs, offsetMs);
    this.#leastOffsetMs = Math.min(this.#leastOffsetMs, offsetMs);
  }

  #errorMs(): number {
    return ERROR_MS + (this.#parameters.rateSkew ?? 0) * UNMEASURED_MS;
  }

  /** The latest time that any node can believe it is now. */
  latestWallMs(): number {
    return wallMsAt(this.#time.nowUs) + this.#mostOffsetMs + this.#errorMs();
  }

  /** The earliest time from which a node can count expiry times. */
  earliestWallMs(): number {
    return wallMsAt(this.#time.nowUs) + this.#leastOffsetMs - this.#errorMs();
  }

  /**
   * At the virtual time `atUs`, all nodes treat expiry times up to the returned time as expired. Returns 0 if the
   * cluster has `wrongClocks`, because nodes keep values while the time is uncertain.
   */
  expiredWallMs(atUs: number): number {
    return this.#wrong.length > 0 ? 0 : wallMsAt(atUs) + this.#leastOffsetMs - this.#errorMs() - STEP_MS;
  }
}
