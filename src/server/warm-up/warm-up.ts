/**
 * Decides when a server rehearses, and how fast (S6). A process is slow until V8 has compiled its code. That concerns a node
 * that has restarted, and one that has only followed, but only if the other nodes have a load that it may have to take over.
 */
import { setFlagsFromString } from "node:v8";
import { every, type TimerHandle } from "../../base/clock.js";
import { GROWTH_LEVEL } from "../../base/levels.js";
import { MOST_WAIT_US } from "../../base/load-signal.js";
import type { Services } from "../../services/services.js";
import type { ServerContext } from "../state/server-context.js";
import { PeerLoad } from "./peer-load.js";
import { Rehearsal } from "./rehearsal.js";

/** V8 optimizes a short function after a few thousand calls. */
const REQUESTS = 8000;
const LOOK_MS = 250;
/** Within so many looks, the heartbeats tell whether the peers have any clients. */
const IDLE_LOOKS = 2;
/**
 * The load of all other nodes together that is worth a warm-up. A follower may never get it, so it lets bursts pass. Under
 * pressure (B1) its warm-up would take its time from clients, so it waits longer.
 */
const WORTH = {
  restarted: { perSecond: 150, windowMs: 750, windows: 1, windowsUnderPressure: 1 },
  follower: { perSecond: 500, windowMs: 5000, windows: 2, windowsUnderPressure: 12 },
} as const;
/** The weight of one look in the mean wait, which so covers about two seconds. */
const LOOK_WEIGHT = 1 / 8;
/** Requests per step. A long warm-up would disturb for longer, because V8 compiles until its end. */
const STEP = { ms: 10, usual: 32, yielding: 1 } as const;
/** With a longer wait for an event loop of the group, the warm-up yields to clients (B1). */
const YIELD_WAIT_US = 10_000;
/** Each request of its own clients delays a follower's rehearsal. So a busy node pauses, and a rare request hardly matters. */
const PAUSE = { msPerRequest: 50, mostMs: 1000 } as const;
/** Clients return after this time even if the node is not warm. */
const MOST_DELAY_MS = 20_000;

/** V8 would discard the code of a warm-up while no client uses it. Other nodes keep the default, which saves memory. */
function keepUnusedCode(): void {
  if (!("bun" in process.versions) && !/flush.bytecode/.test(process.execArgv.join()))
    setFlagsFromString("--no-flush-bytecode");
}

type Requests = Pick<Rehearsal, "sent" | "hasFailed" | "send" | "cleanUp">;

export class WarmUp {
  readonly #context: ServerContext;
  readonly #node: Services;
  readonly #load: PeerLoad;
  readonly #rehearse: () => Requests;
  #timer: TimerHandle;
  #rehearsal: Requests | null = null;
  /** Looks since the node has joined. */
  #looks = 0;
  #busyWindows = 0;
  #meanWaitUs = 0;
  #caughtUpTick: number | null = null;
  /** The requests of clients until the last step, and those of them that came during the rehearsal. */
  #served = 0;
  #servedMeanwhile = 0;
  #pausedUntilTick = 0;

  constructor(context: ServerContext, node: Services, rehearse = (): Requests => new Rehearsal(context, node)) {
    this.#rehearse = rehearse;
    this.#context = context;
    this.#node = node;
    this.#load = new PeerLoad(node.config.nodeId, () => node.queries.reports());
    context.vitals.isWarming = this.#hasRestarted();
    this.#timer = every(node.clock, LOOK_MS, () => this.#look());
  }

  /** On a new disk, the node learns that from its peers. */
  #hasRestarted(): boolean {
    const { incarnation, peers } = this.#node.service.stats();
    return incarnation > 1 && peers.length > 1;
  }

  #isWarm(): boolean {
    return (this.#rehearsal?.sent ?? 0) + Math.max(this.#context.counters.readHits, this.#servedMeanwhile) >= REQUESTS;
  }

  #limitDelay(tick: number): void {
    this.#context.vitals.isWarming &&= tick < (this.#caughtUpTick ??= tick) + MOST_DELAY_MS;
  }

  #look(): void {
    const [{ service, clock }, { vitals }] = [this.#node, this.#context];
    if (this.#isWarm()) this.close();
    if (this.#isWarm() || !service.isJoined) return;
    if (++this.#looks === 1) vitals.isWarming = this.#hasRestarted();
    // Catching up comes first, and takes other paths than usual work.
    if (vitals.isWarming && !service.stats().hasCompared) return;
    this.#limitDelay(clock.tick());
    // An older node would not know that the hidden keys begin at a horizon, and take their records for damaged (F13).
    if (!service.budget.signal.havePeersClients || service.clusterLevel < GROWTH_LEVEL) {
      vitals.isWarming &&= this.#looks < IDLE_LOOKS;
      return;
    }
    this.#meanWaitUs += LOOK_WEIGHT * (service.budget.signal.waitUs - this.#meanWaitUs);
    const worth = vitals.isWarming ? WORTH.restarted : WORTH.follower;
    const rates = this.#load.measure(clock.tick(), worth.windowMs);
    if (rates === null) return;
    const isUnused = vitals.isWarming || rates.own < 1000 / PAUSE.msPerRequest;
    this.#busyWindows = isUnused && rates.others >= worth.perSecond ? this.#busyWindows + 1 : 0;
    const windows = this.#meanWaitUs > MOST_WAIT_US ? worth.windowsUnderPressure : worth.windows;
    if (this.#busyWindows >= windows) this.#begin();
    else vitals.isWarming = false;
  }

  #begin(): void {
    const rehearsal = (this.#rehearsal = this.#rehearse());
    keepUnusedCode();
    this.#tell(
      "warms up, because other nodes are busy. Its requests on hidden keys can show as undecided writes and repairs.",
    );
    this.#takeNewRequests();
    this.#timer.cancel();
    this.#timer = every(this.#node.clock, STEP.ms, () => this.#step(rehearsal));
  }

  #tell(text: string): void {
    this.#context.vitals.events.note(`${this.#node.config.nodeId} ${text}`, this.#node.clock.wallMs());
  }

  #step(rehearsal: Requests): void {
    const [{ service, clock, config }, { vitals }] = [this.#node, this.#context];
    this.#limitDelay(clock.tick());
    if (this.#isWarm() || rehearsal.hasFailed) {
      if (!rehearsal.cleanUp()) return;
      this.#tell("has ended its warm-up.");
      this.close();
      return;
    }
    // Its own clients warm a node as well, and would only lose the time that the rehearsal takes.
    const pauses = this.#hasOwnClients(clock.tick()) && !vitals.isWarming;
    if (pauses || service.health.of(config.nodeId) !== undefined || this.#context.restoreHold.isHeld) return;
    rehearsal.send(service.budget.signal.waitUs > YIELD_WAIT_US ? STEP.yielding : STEP.usual);
  }

  /** The load signal cannot tell, because it counts the rehearsal too. */
  #hasOwnClients(tick: number): boolean {
    const requests = this.#takeNewRequests();
    this.#servedMeanwhile += requests;
    const pauseMs = Math.max(0, this.#pausedUntilTick - tick) + requests * PAUSE.msPerRequest;
    this.#pausedUntilTick = tick + Math.min(pauseMs, PAUSE.mostMs);
    return pauseMs > 0;
  }

  #takeNewRequests(): number {
    const [{ readLatency, writeLatency }, before] = [this.#context.vitals, this.#served];
    this.#served = readLatency.count + writeLatency.count;
    return Math.max(0, this.#served - before);
  }

  /** The next warm-up of this node cleans up the keys of an interrupted one. */
  close(): void {
    this.#timer.cancel();
    this.#rehearsal = null;
    this.#context.vitals.isWarming = false;
  }
}
