/**
 * Finds out when all nodes of the cluster support the newest level, and then raises the replicas of this node to it
 * (P35). Until then, each node can go back to the older release.
 */
import type { Clock, TimerHandle } from "../base/clock.js";
import { ByteWriter } from "../base/cursor.js";
import { NEWEST_LEVEL } from "../base/levels.js";
import { encodeKeyCall, type LevelCall } from "../codec/key-call.js";
import type { Relay } from "../mesh/relay.js";

export interface ClusterLevelParts {
  readonly clock: Clock;
  readonly relay: Pick<Relay, "send">;
  /** The other nodes that have replicas. Null while this node has none, and so knows no cluster. */
  readonly others: () => readonly string[] | null;
  /** Called once. */
  readonly onReached: () => void;
}

const REPORT_TICKS = 200;
/** A report counts for this long, because its sender may go back to the older release. */
const VALID_TICKS = 500;

export class ClusterLevel {
  readonly #parts: ClusterLevelParts;
  readonly #reportedTicks = new Map<string, number>();
  #timer: TimerHandle;
  #isReached = false;

  constructor(parts: ClusterLevelParts) {
    this.#parts = parts;
    this.#timer = parts.clock.after(REPORT_TICKS, this.#report);
  }

  get isReached(): boolean {
    return this.#isReached;
  }

  /** Called with any proof that some node has reached the level. */
  reach(): void {
    if (this.#isReached) return;
    this.#isReached = true;
    this.close();
    this.#parts.onReached();
    this.#send("has-level", this.#parts.others() ?? []);
  }

  /** Reaches the level if all other nodes have just reported that they support it. */
  judge(): void {
    const sinceTick = this.#parts.clock.tick() - VALID_TICKS;
    const supports = (nodeId: string): boolean => (this.#reportedTicks.get(nodeId) ?? -Infinity) >= sinceTick;
    if (this.#parts.others()?.every(supports) === true) this.reach();
  }

  receive(from: string, { type, number }: LevelCall): void {
    if (number < NEWEST_LEVEL) return;
    if (type === "has-level") this.reach();
    else if (this.#isReached) this.#send("has-level", [from]);
    else {
      this.#reportedTicks.set(from, this.#parts.clock.tick());
      this.judge();
    }
  }

  readonly #report = (): void => {
    this.#timer = this.#parts.clock.after(REPORT_TICKS, this.#report);
    this.#send("supports", this.#parts.others() ?? []);
    this.judge();
  };

  /** Older releases pass messages of this channel on, and drop those that they do not know. */
  #send(type: LevelCall["type"], to: readonly string[]): void {
    const out = new ByteWriter();
    encodeKeyCall(out, { type, number: NEWEST_LEVEL });
    this.#parts.relay.send("keys", to, out.copy());
  }

  close(): void {
    this.#timer.cancel();
  }
}
