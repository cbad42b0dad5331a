/**
 * Decides when a server rehearses, and how fast (S6). A process is slow until V8 has compiled its code. That concerns a node
 * that has restarted, and one that has only followed while all clients used another.
 */
import { every, type TimerHandle } from "../../base/clock.js";
import type { Services } from "../../services/services.js";
import type { ServerContext } from "../state/server-context.js";
import { Rehearsal } from "./rehearsal.js";

/** V8 optimizes a short function after a few thousand calls. */
const REQUESTS = 8000;
const LOOK_MS = 250;
/** A follower begins when only other nodes have had clients at so many looks in a row. A restarted node waits for any sign of them. */
const LOOKS = { restarted: 2, follower: 12 } as const;
/** Requests per step. Nobody waits for a follower, so it yields to clients. */
const STEP = { ms: 10, restarted: 32, follower: 8, underPressure: 1 } as const;
/** The clients of other nodes need the answers of this one. */
const MOST_OWN_WAIT_US = 10_000;
/** Clients return after this time even if the node is not warm. */
const MOST_WAIT_MS = 20_000;

export class WarmUp {
  readonly #context: ServerContext;
  readonly #node: Services;
  #timer: TimerHandle;
  #rehearsal: Rehearsal | null = null;
  /** Looks since the node has joined, and those in a row at which only other nodes had clients. */
  #looks = 0;
  #looksWithClients = 0;
  #reports = 0;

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
    return (this.#rehearsal?.sent ?? 0) + this.#context.counters.readHits >= REQUESTS;
  }

  #look(): void {
    const [{ service, clock, executor }, { vitals }] = [this.#node, this.#context];
    if (this.#isWarm()) this.close();
    if (this.#isWarm() || !service.isJoined) return;
    if (++this.#looks === 1) vitals.isWarming = this.#hasRestarted();
    // Catching up comes first, and takes other paths than usual work.
    if (vitals.isWarming && !service.stats().hasCompared) return;
    const { peerClientReports, report } = service.budget.signal;
    const havePeersClients = peerClientReports > this.#reports && executor.isEnabled;
    this.#reports = peerClientReports;
    this.#looksWithClients = havePeersClients && !report.hasClients ? this.#looksWithClients + 1 : 0;
    vitals.isWarming &&= havePeersClients || this.#looks < LOOKS.restarted;
    if (vitals.isWarming ? !havePeersClients : this.#looksWithClients < LOOKS.follower) return;
    const rehearsal = (this.#rehearsal = new Rehearsal(this.#context, this.#node));
    const untilTick = clock.tick() + MOST_WAIT_MS;
    this.#timer.cancel();
    this.#timer = every(clock, STEP.ms, () => this.#step(rehearsal, untilTick));
  }

  #step(rehearsal: Rehearsal, untilTick: number): void {
    const [{ service, clock, config }, { vitals }] = [this.#node, this.#context];
    const { hasPressure, ownWaitUs } = service.budget.signal;
    vitals.isWarming &&= clock.tick() < untilTick;
    const mustYield = vitals.isWarming ? ownWaitUs > MOST_OWN_WAIT_US : hasPressure;
    if (this.#isWarm() || rehearsal.hasFailed) {
      if (rehearsal.cleanUp()) this.close();
    } else if (service.health.of(config.nodeId) === undefined && !this.#context.restoreHold.isHeld)
      rehearsal.send(mustYield ? STEP.underPressure : vitals.isWarming ? STEP.restarted : STEP.follower);
  }

  /** The next warm-up of this node deletes the keys of an interrupted one. */
  close(): void {
    this.#timer.cancel();
    this.#rehearsal = null;
    this.#context.vitals.isWarming = false;
  }
}
