/**
 * The one verdict on the load of a node, and all constants of flow control (C52). admission.ts has the queue, and a
 * connection's pipeline acts on the verdict. Safety depends on none of it.
 */

// Parts of a request's timeout:
/** Operations should spend this long at the node. */
export const QUEUE_SHARE = 1 / 30;
/** A command that has waited this long is *late*. */
export const LATE_SHARE = 1 / 6;
/** A round should take no longer. Between distant sites, each takes almost a third. */
const ROUND_SHARE = 0.4;

/** The bound of operations at a node without load, and at one that completes nothing. */
export const USUAL_BOUND = 256;
export const LEAST_BOUND = 32;
/** Each outcome allows this much more: in a new process, whose code is not compiled yet, and in the window. */
export const GROWTH = 1 / 16;
/** How often the bound and the waiting clients are checked, and the weight of a new measurement in the bound. */
export const CHECK_MS = 50;
export const GAIN = 0.3;
export const OPERATIONS_PER_TURN = 4;
/** Input, and turns, take so much of one iteration of the event loop. Peers would suspect a node that let them wait longer. */
export const LOOP_SHARE_US = 4000;

/** The *window* is the number of commands in the rounds of all connections with a backlog. */
const LEAST_WINDOW = 64;
/** A round that takes so many times a single write, beyond twice its time at the node, has waited for other rounds. */
const HINDERED_WRITES = 10;
const LEAST_ROUND = 8;
/** Rounds grow slowly, because the first ones of a process are quick: its compiler begins to take the processor only then. */
const ROUND_STEP = 16;
/** In a crowd, rounds only read, or keep to one key. Those are cheap. */
export const CROWDED_ROUND = 32;
/** With intents, a write in a round of several keys costs each node about this much: several times as much as a single one. */
const ROUND_WRITE_US = 125;
const LEAST_CROWD = 8;
/** A conflict counts for so many rounds. Then transactions get another try. */
const CONFLICT_ROUNDS = 2048;

/** With fewer clients, each has a large share of the node, and a long pipeline delays only its own client. */
const MANY_CLIENTS = 64;
const OVERLOAD_MS = 60_000;

type Crowd = "backlogs" | "conflicts";

export type FlowReport =
  | { readonly state: "normal"; readonly reason: "none" | "queue" }
  | { readonly state: "crowded"; readonly reason: Crowd }
  | { readonly state: "shedding"; readonly reason: "overload" | "stall" };

export interface FlowOptions {
  /** The timeout of a request, and of the wait for a turn. */
  readonly requestMs: number;
  /** The node sheds load when many clients have waited for this long. */
  readonly overloadMs?: number | undefined;
  /** The bound of a new process, and the size of its first round. */
  readonly first?: number;
  /** See KeyService. Only a node with connections needs them. */
  readonly load?: {
    leastWriteUs(): number;
    hasAwaitedSpace(): boolean;
    commitsJointly(): boolean;
  };
}

export class Flow {
  /** Connections that have commands behind their present round. */
  backlogs = 0;
  /** Seeds of the simulator lower both, so that a few connections are a crowd, and are shed. */
  leastCrowd: number = LEAST_CROWD;
  manyClients: number = MANY_CLIENTS;
  readonly #queue: { readonly size: number };
  readonly #load: FlowOptions["load"];
  readonly #requestUs: number;
  readonly #overloadUs: number;
  #mostRound: number;
  #window: number = USUAL_BOUND;
  #conflictRounds = 0;
  /** The latest period in which many clients have waited or flooded, without a pause as long as a request's timeout. */
  readonly #overload = { fromUs: 0, toUs: -Infinity };
  /** The clients that have flooded the node since `#floodingUs`. */
  readonly #flooding = new Set<number>();
  #floodingUs = 0;
  /** Refusals empty the backlogs. In a mild overload these grow old only slowly, which must not look like its end. */
  #shedsUntilUs = -Infinity;
  #stalledUntilUs = -Infinity;

  constructor({ requestMs, overloadMs = OVERLOAD_MS, first = Infinity, load }: FlowOptions, queue: { size: number }) {
    this.#queue = queue;
    this.#load = load;
    this.#requestUs = requestMs * 1000;
    this.#overloadUs = overloadMs * 1000;
    this.#mostRound = first;
  }

  report(nowUs: number): FlowReport {
    if (nowUs < this.#stalledUntilUs) return { state: "shedding", reason: "stall" };
    if (this.#isOverloaded(nowUs)) return { state: "shedding", reason: "overload" };
    const reason = this.crowd();
    if (reason !== null) return { state: "crowded", reason };
    return { state: "normal", reason: this.#queue.size > 0 ? "queue" : "none" };
  }

  /** Why single commands, one of each busy connection at a time, serve more than transactions of many would. */
  crowd(): Crowd | null {
    if (this.backlogs < this.leastCrowd || this.#load === undefined) return null;
    // A joint commit costs less than its single commands, unless it loses.
    if (!this.#load.commitsJointly() && this.backlogs * ROUND_WRITE_US >= this.#load.leastWriteUs()) return "backlogs";
    return this.#conflictRounds > 0 ? "conflicts" : null;
  }

  /** Called when a connection with a backlog begins a round. Returns its size. */
  beginRound(): number {
    const isCrowded = this.crowd() !== null;
    if (this.#conflictRounds > 0) this.#conflictRounds--;
    if (isCrowded) return (this.#mostRound = Math.min(this.#mostRound, CROWDED_ROUND));
    return Math.min(this.#mostRound, Math.ceil(this.#window / this.backlogs));
  }

  /** A few callers gain less from a common round than their wait costs, unless they have the node to themselves (C5). */
  mayLinger(callers: number, hasBacklog: boolean): boolean {
    return callers >= LEAST_ROUND || this.backlogs === Number(hasBacklog);
  }

  /** A round has the time limit of one request, and fails as a whole. So a starved process gets smaller ones. */
  onRound(commands: number, durationUs: number, losses = 0): void {
    // Popular keys conflict in rounds of any size, and a small round loses little.
    const hasLost = losses > 0 && commands >= LEAST_ROUND;
    if (hasLost && this.backlogs >= this.leastCrowd) this.#conflictRounds = CONFLICT_ROUNDS;
    const hinderedUs = 2 * QUEUE_SHARE * this.#requestUs + HINDERED_WRITES * (this.#load?.leastWriteUs() ?? 0);
    if (hasLost || (this.backlogs > 1 && durationUs > hinderedUs))
      this.#window = Math.max(LEAST_WINDOW, this.#window / 2);
    // A window that is not used is not known to be harmless.
    else if (this.#window < Math.max(USUAL_BOUND, 2 * commands * this.backlogs)) this.#window += commands * GROWTH;
    const fitting = Math.min(commands + ROUND_STEP, Math.ceil((commands * this.#requestUs * ROUND_SHARE) / durationUs));
    if (fitting >= commands) this.#mostRound = Math.max(this.#mostRound, fitting);
    else if (commands > LEAST_ROUND) this.#mostRound = Math.max(LEAST_ROUND, Math.min(this.#mostRound, fitting));
  }

  /** So many clients wait for a turn, or flood the node. */
  onWaiting(clients: number, nowUs: number): void {
    if (clients < this.manyClients) return;
    if (nowUs - this.#overload.toUs > this.#requestUs) this.#overload.fromUs = nowUs;
    this.#overload.toUs = nowUs;
  }

  /** The overload is no burst any more. */
  #isOverloaded(nowUs: number): boolean {
    const { fromUs, toUs } = this.#overload;
    const isPresent = this.#queue.size >= this.manyClients || nowUs - toUs <= this.#requestUs;
    return nowUs <= this.#shedsUntilUs || (isPresent && toUs - fromUs >= this.#overloadUs);
  }

  /** True if a client is refused that has had no turn in time. `hasServed`: others have succeeded meanwhile. */
  shedsOverdue(hasServed: boolean, nowUs: number): boolean {
    // Writes that wait for merge end soon, and reads and deletions behind them will succeed.
    if (hasServed || this.#load?.hasAwaitedSpace() === true)
      return this.#queue.size >= this.manyClients && this.#isOverloaded(nowUs);
    this.#stalledUntilUs = nowUs + this.#requestUs;
    return true;
  }

  /**
   * True if a client is refused that keeps sending behind late commands. Each of many clients can have an operation at the
   * node while its backlog grows. Then nobody waits for a turn, and only these calls show the overload.
   */
  shedsFlood(client: number, nowUs: number): boolean {
    if (Math.max(this.#queue.size, this.backlogs) < this.manyClients) return false;
    if (nowUs - this.#floodingUs > this.#requestUs) {
      this.#flooding.clear();
      this.#floodingUs = nowUs;
    }
    this.onWaiting(this.#flooding.add(client).size, nowUs);
    if (!this.#isOverloaded(nowUs)) return false;
    this.#shedsUntilUs = nowUs + this.#overloadUs;
    return true;
  }
}
