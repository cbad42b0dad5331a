/**
 * Finds out when all nodes of the cluster support a level, and then raises the replicas of this node to it
 * (P35). Until then, each node can go back to the older release.
 */
import type { Clock, TimerHandle } from "../base/clock.js";
import { ByteWriter } from "../base/cursor.js";
import { FLUSH_LEVEL, GROWTH_LEVEL, JOINT_LEVEL, STAGING_LEVEL, TRANSACTIONS_LEVEL } from "../base/levels.js";
import { encodeKeyCall, type LevelCall } from "../codec/key-call.js";
import type { Relay } from "../mesh/relay.js";

export interface ClusterLevelParts {
  readonly level: number;
  readonly clock: Clock;
  readonly relay: Pick<Relay, "send">;
  /** The other nodes that have replicas. */
  readonly others: () => readonly string[];
  /** The replicas of this node. Without any, it may not know the whole cluster. */
  readonly replicas: () => readonly { readonly isServing: boolean; readonly knownLevel: number }[];
  /** Called once. */
  readonly onReached: (level: number) => void;
}

const REPORT_TICKS = 200;
/** A report counts for this long, because its sender may go back to the older release. */
const VALID_TICKS = 500;
/** A node that has served during this many reports would have heard of the level, if the cluster had it. */
const REPORTS_UNTIL_BELOW = 5;

export class ClusterLevel {
  readonly #parts: ClusterLevelParts;
  readonly #reportedTicks = new Map<string, number>();
  #timer: TimerHandle;
  #isReached = false;
  #reportsWhileServing = 0;

  constructor(parts: ClusterLevelParts) {
    this.#parts = parts;
    this.#timer = parts.clock.after(REPORT_TICKS, this.#report);
  }

  get isReached(): boolean {
    return this.#isReached;
  }

  /** True if the cluster is being upgraded. A node on a new disk at first knows neither this nor the opposite. */
  get isBelow(): boolean {
    if (this.#isReached) return false;
    const hasOlderPeer = this.#parts.replicas().some(({ knownLevel }) => knownLevel < this.#parts.level);
    return hasOlderPeer || this.#reportsWhileServing >= REPORTS_UNTIL_BELOW;
  }

  /** A replica was opened below the level. One that serves at once has its disk from before the upgrade. */
  onOpened({ isServing }: { readonly isServing: boolean }): void {
    if (isServing) this.#reportsWhileServing = REPORTS_UNTIL_BELOW;
    this.#ask();
  }

  /** Called with any proof that some node has reached the level. */
  reach(): void {
    if (this.#isReached) return;
    this.#isReached = true;
    this.close();
    this.#parts.onReached(this.#parts.level);
    this.#send("has-level", this.#parts.others());
  }

  /** Reaches the level if all other nodes have just reported that they support it. */
  #judge(): void {
    const sinceTick = this.#parts.clock.tick() - VALID_TICKS;
    const supports = (nodeId: string): boolean => (this.#reportedTicks.get(nodeId) ?? -Infinity) >= sinceTick;
    if (this.#parts.replicas().length > 0 && this.#parts.others().every(supports)) this.reach();
  }

  receive(from: string, { type, number }: LevelCall): void {
    if (number < this.#parts.level) return;
    if (type === "has-level") this.reach();
    else if (this.#isReached) this.#send("has-level", [from]);
    else {
      this.#reportedTicks.set(from, this.#parts.clock.tick());
      this.#judge();
    }
  }

  readonly #report = (): void => {
    this.#timer = this.#parts.clock.after(REPORT_TICKS, this.#report);
    if (this.#parts.replicas().some(({ isServing }) => isServing)) this.#reportsWhileServing++;
    this.#ask();
  };

  #ask(): void {
    this.#send("supports", this.#parts.others());
    this.#judge();
  }

  /** Older releases pass messages of this channel on, and drop those that they do not know. */
  #send(type: LevelCall["type"], to: readonly string[]): void {
    const out = new ByteWriter();
    encodeKeyCall(out, { type, number: this.#parts.level });
    this.#parts.relay.send("keys", to, out.copy());
  }

  close(): void {
    this.#timer.cancel();
  }
}

/** The levels that need all nodes. A higher one is always reported first, so that a replica stores only one of them. */
export class ClusterLevels {
  readonly transactions: ClusterLevel;
  readonly growth: ClusterLevel;
  readonly staging: ClusterLevel;
  /** The highest first. */
  readonly #all: readonly (readonly [level: number, one: ClusterLevel])[];

  constructor(parts: Omit<ClusterLevelParts, "level">) {
    const onReached = (level: number): void => {
      parts.onReached(level);
      this.reach(level - 1);
    };
    const joint = new ClusterLevel({ ...parts, level: JOINT_LEVEL, onReached });
    const flush = new ClusterLevel({ ...parts, level: FLUSH_LEVEL, onReached });
    this.staging = new ClusterLevel({ ...parts, level: STAGING_LEVEL, onReached });
    this.growth = new ClusterLevel({ ...parts, level: GROWTH_LEVEL, onReached });
    this.transactions = new ClusterLevel({ ...parts, level: TRANSACTIONS_LEVEL, onReached });
    this.#all = [
      [JOINT_LEVEL, joint],
      [FLUSH_LEVEL, flush],
      [STAGING_LEVEL, this.staging],
      [GROWTH_LEVEL, this.growth],
      [TRANSACTIONS_LEVEL, this.transactions],
    ];
  }

  /** The highest level that is reached, or 0. */
  get reached(): number {
    return this.#all.find(([, one]) => one.isReached)?.[0] ?? 0;
  }

  /** True from the lowest of these levels on. */
  get isReached(): boolean {
    return this.transactions.isReached;
  }

  reach(level: number): void {
    this.#all.find(([own]) => own <= level)?.[1].reach();
  }

  onOpened(replica: { readonly isServing: boolean; raiseLevel(level: number): void }): void {
    replica.raiseLevel(this.reached);
    for (const [, one] of this.#all) if (!one.isReached) one.onOpened(replica);
  }

  receive(from: string, call: LevelCall): void {
    for (const [, one] of this.#all) one.receive(from, call);
  }

  close(): void {
    for (const [, one] of this.#all) one.close();
  }
}
