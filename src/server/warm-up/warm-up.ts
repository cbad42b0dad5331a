/**
 * Decides when a server rehearses, and how fast (S6). A process is slow until V8 has compiled its code. That concerns a node
 * that has restarted, and one that has only followed while all clients used another.
 */
import { every, type TimerHandle } from "../../base/clock.js";
import { GROWTH_LEVEL } from "../../base/levels.js";
import type { Services } from "../../services/services.js";
import type { ServerContext } from "../state/server-context.js";
import { Rehearsal } from "./rehearsal.js";

/** V8 optimizes a short function after a few thousand calls. */
const REQUESTS = 8000;
const LOOK_MS = 250;
/** A follower begins when only other nodes have had clients at so many looks in a row. A restarted node waits for any sign of them. */
const LOOKS = { restarted: 2, follower: 4 } as const;
/** Requests per step. A long warm-up would disturb for longer, because V8 compiles until its end. */
const STEP = { ms: 10, usual: 32, yielding: 1 } as const;
/** With a longer wait for an event loop of the group, the warm-up yields to clients (B1). */
const MOST_WAIT_US = 10_000;
/** Each request of its own clients delays a follower's rehearsal. So a busy node pauses, and a rare request hardly matters. */
const PAUSE = { msPerRequest: 50, mostMs: 1000 } as const;
/** For this long, a follower takes pressure for a burst, and lets it pass. Under a lasting load it must still get warm. */
const BURST_MS = 10_000;
/** Clients return after this time even if the node is not warm. */
const MOST_DELAY_MS = 20_000;

export class WarmUp {
  readonly #context: ServerContext;
  readonly #node: Services;
  #timer: TimerHandle;
  #rehearsal: Rehearsal | null = null;
  /** Looks since the node has joined, and those in a row at which only other nodes had clients. */
  #looks = 0;
  #looksWithClients = 0;
  #reports = 0;
  /** The requests of clients until the last step, and those of them that came during the rehearsal. */
  #served = 0;
  #servedMeanwhile = 0;
  #pausedUntilTick = 0;

  constructor(context: ServerContext, node: Services) {
    this.#context = context;
    this.#node = node;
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

  #look(): void {
    const [{ service, clock }, { vitals }] = [this.#node, this.#context];
    if (this.#isWarm()) this.close();
    if (this.#isWarm() || !service.isJoined) return;
    if (++this.#looks === 1) vitals.isWarming = this.#hasRestarted();
    // Catching up comes first, and takes other paths than usual work.
    if (vitals.isWarming && !service.stats().hasCompared) return;
    const { peerClientReports, report } = service.budget.signal;
    // An older node would not know that the hidden keys begin at a horizon, and take their records for damaged (F13).
    const havePeersClients = peerClientReports > this.#reports && service.clusterLevel >= GROWTH_LEVEL;
    this.#reports = peerClientReports;
    this.#looksWithClients = havePeersClients && !report.hasClients ? this.#looksWithClients + 1 : 0;
    vitals.isWarming &&= havePeersClients || this.#looks < LOOKS.restarted;
    if (vitals.isWarming ? !havePeersClients : this.#looksWithClients < LOOKS.follower) return;
    const rehearsal = (this.#rehearsal = new Rehearsal(this.#context, this.#node));
    this.#takeNewRequests();
    const beganTick = clock.tick();
    this.#timer.cancel();
    this.#timer = every(clock, STEP.ms, () => this.#step(rehearsal, clock.tick() - beganTick));
  }

  #step(rehearsal: Rehearsal, passedMs: number): void {
    const [{ service, clock, config }, { vitals }] = [this.#node, this.#context];
    vitals.isWarming &&= passedMs < MOST_DELAY_MS;
    if (this.#isWarm() || rehearsal.hasFailed) {
      if (rehearsal.cleanUp()) this.close();
      return;
    }
    const { hasPressure, waitUs } = service.budget.signal;
    const isBurst = hasPressure && passedMs < BURST_MS;
    // Its own clients warm a node as well, and would only lose the time that the rehearsal takes.
    const pauses = (this.#hasOwnClients(clock.tick()) || isBurst) && !vitals.isWarming;
    if (pauses || service.health.of(config.nodeId) !== undefined || this.#context.restoreHold.isHeld) return;
    rehearsal.send(waitUs > MOST_WAIT_US ? STEP.yielding : STEP.usual);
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
