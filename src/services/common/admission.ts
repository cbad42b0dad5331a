/**
 * Bounds the operations that are at the node at once, and lets clients beyond the bound wait for their turn. With a
 * fixed bound, a node that is slower than its clients has a queue so long that every request in it misses its deadline.
 * When requests wait too long, the bound therefore follows the node's throughput. It becomes the recent throughput
 * times the time that a request may spend in the queue (Little's law). More operations at once can raise the
 * throughput, because one flush serves many writes; then the bound rises again.
 *
 * Clients take turns in the order in which they began to wait (round robin), a few operations each. So a client with
 * one command waits for one short turn of each other client, however many commands they have pipelined. They wait for
 * as long as the node serves others, unless the overload does not end.
 */
import { type Clock, every, type TimerHandle } from "../../base/clock.js";

/** The part of a request's timeout that it may spend in the queue. */
const QUEUE_SHARE = 1 / 30;
/** The bound without load. It rises if the throughput in one measurement window allows more. */
const USUAL = 256;
/** The bound is never lower, even if the node completes nothing. */
const LEAST = 32;
/**
 * The bound falls below USUAL only if the node needs more than this part of a request's timeout to complete USUAL
 * operations. With slow disks or distant peers, a lower bound would cost throughput and save no time.
 */
const LATENCY_SHARE = 1 / 6;
/** A new process runs code that is not compiled yet. So it begins with few operations, and each outcome allows this much more. */
const START_GROWTH = 1 / 16;
const WINDOW_US = 50_000;
/**
 * A measurement window with fewer outcomes says little about the throughput, so it is extended up to LONGEST_WINDOW_US.
 */
const LEAST_OUTCOMES = 16;
const LONGEST_WINDOW_US = 500_000;
/** Weight of a new measurement in the bound. */
const GAIN = 0.3;
/** Factor per window by which a high bound returns to USUAL. */
const RETURN_RATE = 1.05;
/** Operations that a waiting client begins per turn. */
const OPERATIONS_PER_TURN = 4;
/**
 * In one iteration of the event loop, clients get turns for at most this long, so that messages of peers and of the
 * disk do not wait.
 */
const SHARE_US = 4000;
const EXPIRY_CHECK_MS = 100;
/** With fewer waiting clients, each has a large share of the node, and a long pipeline delays only its own client. */
const MANY_CLIENTS = 64;
const OVERLOAD_MS = 60_000;

/** A connection or request that waits for its turn. */
export interface Waiter {
  /** Its values are counted already. So it passes clients that wait for memory, which only it may be able to free. */
  readonly hasItsBytes?: boolean;
  /** The node can take more operations: begins them synchronously, while `admits` returns true. */
  onAdmitted(): void;
  /** No turn came within a request's timeout, and the node serves nobody or sheds load. */
  expire(): void;
}

interface Place {
  /** Bytes of values of the next operation. */
  readonly bytes: number;
  readonly sinceUs: number;
}

export interface AdmissionOptions {
  /** The highest bound. */
  readonly most: number;
  /** The timeout of a request, and of the wait for a turn. */
  readonly requestMs: number;
  /** The node sheds load when many clients have waited for this long. */
  readonly overloadMs?: number | undefined;
  /** Bound for the bytes of values at the node. */
  readonly maxBytes?: number;
  /** The bound of a new process. */
  readonly first?: number;
  readonly clock: Clock;
  /** See Platform. By default it is that of Node.js. */
  readonly soon?: (run: () => void) => void;
}

export class Admission {
  /** Operations at the node. */
  inFlight = 0;
  bound: number;
  /** Seeds of the simulator lower it, so that a few clients are shed. */
  manyClients: number = MANY_CLIENTS;
  readonly #options: AdmissionOptions;
  readonly #usual: number;
  readonly #queueUs: number;
  readonly #maxBytes: number;
  /** Bytes of values on their way to the node. */
  #bytes = 0;
  /** In the order of their turns. */
  readonly #waiting = new Map<Waiter, Place>();
  #turnOf: Waiter | null = null;
  #turnLeft = 0;
  #isScheduled = false;
  #timer: TimerHandle | null = null;
  #startBound: number;
  #completed = 0;
  #peak = 0;
  #windowUs = 0;
  #isOverloaded = false;
  /** An operation has succeeded since the last check, and when a check last found that. */
  #hasServed = false;
  #servedUs = -Infinity;
  /** The latest period in which many clients have waited, without a pause as long as a request's timeout. */
  readonly #crowded = { fromUs: 0, toUs: -Infinity };
  /** The clients that have flooded the node since `#floodingUs`. */
  readonly #flooding = new Set<number>();
  #floodingUs = 0;
  /** Refusals empty the backlogs. In a mild overload these grow old only slowly, which must not look like its end. */
  #shedsUntilUs = -Infinity;

  constructor(options: AdmissionOptions) {
    const { most, requestMs, maxBytes } = options;
    this.#options = options;
    this.#usual = Math.min(most, USUAL);
    this.#maxBytes = maxBytes ?? Number.POSITIVE_INFINITY;
    this.bound = this.#usual;
    this.#startBound = options.first ?? Infinity;
    this.#queueUs = requestMs * 1000 * QUEUE_SHARE;
  }

  get inFlightBytes(): number {
    return this.#bytes;
  }

  /** Clients that wait for a turn. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /** The overload is no burst any more. So commands are refused that would get their replies too late. */
  #hasLasted(nowUs: number): boolean {
    const { fromUs, toUs } = this.#crowded;
    const { requestMs, overloadMs = OVERLOAD_MS } = this.#options;
    const isPresent = this.#waiting.size >= this.manyClients || nowUs - toUs <= requestMs * 1000;
    return isPresent && toUs - fromUs >= overloadMs * 1000;
  }

  /**
   * This client keeps sending behind commands that are old. Returns true if these are to be refused. Each of many clients
   * can have an operation at the node while its backlog grows. Then nobody waits for a turn, and only these calls show
   * the overload. `backlogs`: how many clients have commands behind those at the node.
   */
  shedsFlood(client: number, backlogs: number): boolean {
    if (Math.max(this.#waiting.size, backlogs) < this.manyClients) return false;
    const nowUs = this.#options.clock.microseconds();
    if (nowUs - this.#floodingUs > this.#options.requestMs * 1000) {
      this.#flooding.clear();
      this.#floodingUs = nowUs;
    }
    if (this.#flooding.add(client).size >= this.manyClients) this.#onCrowd(nowUs);
    if (nowUs > this.#shedsUntilUs && !this.#hasLasted(nowUs)) return false;
    this.#shedsUntilUs = nowUs + (this.#options.overloadMs ?? OVERLOAD_MS) * 1000;
    return true;
  }

  #onCrowd(nowUs: number): void {
    if (nowUs - this.#crowded.toUs > this.#options.requestMs * 1000) this.#crowded.fromUs = nowUs;
    this.#crowded.toUs = nowUs;
  }

  /** True while `waiter` uses its turn. */
  hasTurn(waiter: Waiter): boolean {
    return this.#turnOf === waiter;
  }

  isWaiting(waiter: Waiter): boolean {
    return this.#waiting.size > 0 && this.#waiting.has(waiter);
  }

  /**
   * Returns true if `waiter` may begin one more operation with `bytes` of values. Otherwise it is queued until
   * `onAdmitted` or `expire` is called.
   */
  admits(waiter: Waiter, bytes = 0): boolean {
    const isNext = this.#turnOf === waiter ? this.#turnLeft > 0 : this.#waiting.size === 0;
    if (isNext && this.#fits(bytes)) return true;
    if (!this.#waiting.has(waiter)) this.#enqueue(waiter, bytes);
    if (waiter.hasItsBytes === true && this.#fits(0)) this.#schedule();
    return false;
  }

  #enqueue(waiter: Waiter, bytes: number): void {
    const { clock } = this.#options;
    const sinceUs = clock.microseconds();
    if (this.#timer === null) this.#hasServed = false;
    this.#timer ??= every(clock, EXPIRY_CHECK_MS, this.#expire);
    if (this.#waiting.set(waiter, { bytes, sinceUs }).size >= this.manyClients) this.#onCrowd(sinceUs);
  }

  leave(waiter: Waiter): void {
    if (this.#waiting.delete(waiter)) this.#schedule();
  }

  begin(operations = 1): void {
    this.inFlight += operations;
    this.#turnLeft -= operations;
    // One call on many keys leaves room for others.
    if (operations >= this.#startBound) this.#startBound = operations + OPERATIONS_PER_TURN;
    if (this.inFlight > this.#peak) this.#peak = this.inFlight;
  }

  end(operations = 1): void {
    this.inFlight -= operations;
    this.#completed += operations;
    this.#startBound += operations * START_GROWTH;
    this.#schedule();
  }

  addBytes(bytes: number): void {
    this.#bytes += bytes;
  }

  removeBytes(bytes: number): void {
    this.#bytes -= bytes;
    this.#schedule();
  }

  /** While no other values are in flight, a value of any size is admitted. So no value waits forever. */
  #fits(bytes: number): boolean {
    if (this.inFlight >= this.bound || this.inFlight >= this.#startBound) return false;
    return bytes === 0 || this.#bytes === 0 || this.#bytes + bytes <= this.#maxBytes;
  }

  /**
   * Gives turns to the waiting clients after the present callback. So one round of turns follows all outcomes that the
   * node reports together.
   */
  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    if (this.#options.soon === undefined) process.nextTick(this.#giveTurns);
    else this.#options.soon(this.#giveTurns);
  }

  readonly #giveTurns = (): void => {
    const startUs = this.#options.clock.microseconds();
    this.adapt(startUs);
    let lacksBytes = false;
    for (const [waiter, { bytes }] of this.#waiting) {
      if (!this.#fits(0)) break;
      // The first one in the queue blocks the others, or a large value would wait forever.
      lacksBytes ||= !this.#fits(bytes);
      if (lacksBytes && waiter.hasItsBytes !== true) continue;
      if (this.#options.clock.microseconds() - startUs > SHARE_US) {
        this.#options.clock.defer(this.#giveTurns);
        return;
      }
      this.#waiting.delete(waiter);
      this.#turnOf = waiter;
      this.#turnLeft = OPERATIONS_PER_TURN;
      waiter.onAdmitted();
      this.#turnOf = null;
    }
    this.#isScheduled = false;
  };

  onServed(): void {
    this.#hasServed = true;
  }

  /**
   * An operation that began at this time has failed. If it has used up its whole time, the next ones probably will too. So
   * clients that have waited behind it are refused now, and not after a second timeout (C31).
   */
  onFailed(sinceUs: number): void {
    const { clock, requestMs } = this.#options;
    if (clock.microseconds() - sinceUs >= requestMs * 1000 * (1 - LATENCY_SHARE))
      this.#expire(requestMs * LATENCY_SHARE);
  }

  readonly #expire = (afterMs = this.#options.requestMs): void => {
    const nowUs = this.#options.clock.microseconds();
    if (this.#hasServed) this.#servedUs = nowUs;
    this.#hasServed = false;
    const oldestUs = nowUs - afterMs * 1000;
    for (const [waiter, { sinceUs }] of this.#waiting) {
      const isShedding = this.#waiting.size >= this.manyClients && this.#hasLasted(nowUs);
      if (sinceUs > oldestUs || (this.#servedUs > oldestUs && !isShedding)) break;
      this.#waiting.delete(waiter);
      waiter.expire();
    }
    this.#schedule();
    if (this.#waiting.size > 0 || this.#timer === null) return;
    this.#timer.cancel();
    this.#timer = null;
  };

  /** Adapts the bound once per window. Called before each batch of commands. */
  adapt(nowUs: number): void {
    const passedUs = nowUs - this.#windowUs;
    if (passedUs < WINDOW_US) return;
    if (this.inFlight > 0 && this.#completed < LEAST_OUTCOMES && passedUs < LONGEST_WINDOW_US) return;
    const perUs = this.#completed / passedUs;
    const sustainable = perUs * this.#queueUs;
    const least = Math.min(this.#usual, Math.max(LEAST, perUs * this.#options.requestMs * 1000 * LATENCY_SHARE));
    if (this.#peak < least || this.#peak < sustainable / 2) this.#isOverloaded = false;
    else if (this.#peak > sustainable) this.#isOverloaded = true;
    const bound = this.#isOverloaded
      ? Math.max(least, this.bound + (sustainable - this.bound) * GAIN)
      : Math.max(sustainable, this.#usual, this.bound / RETURN_RATE);
    this.bound = Math.min(this.#options.most, Math.round(bound));
    this.#windowUs = nowUs;
    this.#completed = 0;
    this.#peak = this.inFlight;
  }
}
