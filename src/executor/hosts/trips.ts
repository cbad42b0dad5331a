/**
 * The calls of this node that run at a host. Such a call can commit only in the transaction whose offer this node has
 * confirmed last. So this node finds its outcome without the host, and can then run it itself (H3, H4). A *direct*
 * call has no offers, so only its host knows the outcome (H6).
 */
import type { Clock } from "../../base/clock.ts";
import { TransientMap } from "../../base/transient-map.ts";
import type { SeenKey } from "../../codec/call-message.ts";
import { type CallFailure, STALLED, UNDECIDED } from "../call.ts";
import type { Errand, Job } from "../job.ts";
import type { Commits } from "../transactions/commits.ts";
import { CHECK_TICKS, fromText, type MessageOf, type Neighbours, silenceTicksOf, toText } from "./parts.ts";
import type { Route, Routes } from "./routes.ts";

/** An overdue call waits for this part of the request timeout for the primary key's answer. */
const INQUIRY_SHARE = 1 / 10;

export interface Arrival {
  readonly result: unknown;
  readonly changes: readonly SeenKey[];
  readonly seen: readonly SeenKey[];
}

export interface TripsParts {
  readonly clock: Clock;
  readonly requestTicks: number;
  readonly commits: Pick<Commits, "inquire" | "name" | "figures">;
  readonly neighbours: Neighbours;
  readonly routes: Routes;
  readonly onDone: (job: Job, arrival: Arrival) => void;
  /** The call has not taken effect, and no host can make it do so. */
  readonly onBack: (job: Job) => void;
  readonly finish: (job: Job, failure: CallFailure) => void;
}

export class Trip implements Errand {
  readonly id: string;
  readonly job: Job;
  readonly route: Route;
  readonly isWhole: boolean;
  heardTick: number;
  confirmed: MessageOf<"offer"> | null = null;
  /** It confirms nothing any more. */
  isRecalled = false;
  lacksMajority = false;
  stalledTick = Infinity;

  constructor(id: string, job: Job, route: Route, isWhole: boolean, tick: number) {
    this.id = id;
    this.job = job;
    this.route = route;
    this.isWhole = isWhole;
    this.heardTick = tick;
  }

  /** Its client has left or timed out, and the call has not been allowed to change anything yet (C23, C32). */
  get isUnwanted(): boolean {
    const { job, confirmed, isRecalled } = this;
    return (job.isWithdrawn || (job.isCancelled && job.isWaiting)) && confirmed === null && !isRecalled;
  }

  /** The host reports its progress by messages. */
  progressTickAt(): number {
    return -Infinity;
  }

  /** The host keeps the deadline while it has the call. */
  outcomeAtDeadline(tick: number): CallFailure | null {
    return tick < this.stalledTick ? null : UNDECIDED;
  }

  /** A host makes a further offer only when the earlier ones have lost, but its messages can overtake each other. */
  mayConfirm({ count }: MessageOf<"offer">): boolean {
    return !this.isRecalled && count > (this.confirmed?.count ?? 0);
  }
}

export class Trips {
  readonly #parts: TripsParts;
  readonly #trips = new TransientMap<string, Trip>();
  #last = 0;
  #isWatching = false;
  #isClosed = false;

  constructor(parts: TripsParts) {
    this.#parts = parts;
  }

  begin(job: Job, route: Route, isWhole = false): void {
    const { clock, commits, neighbours } = this.#parts;
    const { call, keys } = job;
    const [id, tick] = [commits.name + (++this.#last).toString(36), clock.tick()];
    const trip = new Trip(id, job, route, isWhole, tick);
    const body = toText(call.pack?.(isWhole ? "whole" : "brief"));
    const [ageMs, mayWait] = [Math.round(job.clock.silenceAt(tick)), call.wait !== undefined];
    job.attempt = trip;
    commits.figures.callsSent++;
    this.#trips.set(id, trip);
    this.#watch();
    neighbours.send(
      route.host,
      { type: "call", id, keys, access: call.access, ageMs, way: route.way, mayWait, body },
      () => this.#comeBack(trip),
    );
  }

  receive(message: MessageOf<"offer" | "done" | "returned" | "working">, tick: number, from: string): void {
    const trip = this.#trips.get(message.id);
    // The host has missed the recall, and its whole batch would wait.
    if (trip?.isRecalled !== false && (message.type === "offer" || message.type === "working"))
      this.#parts.neighbours.send(from, { type: "recall", id: message.id });
    if (trip === undefined) return;
    trip.heardTick = tick;
    if (message.type === "done") this.#onDone(trip, message, tick);
    else if (message.type === "returned") this.#onReturned(trip, message, tick);
    else if (message.type === "working") trip.job.clock.onWait(tick - message.ageMs);
    else if (trip.isUnwanted) this.#giveUp(trip, tick);
    else if (trip.mayConfirm(message)) {
      trip.confirmed = message;
      this.#parts.neighbours.send(trip.route.host, { type: "confirm", id: trip.id, count: message.count });
    }
  }

  #onDone(trip: Trip, { result, changes, seen, hot }: MessageOf<"done">, tick: number): void {
    for (const at of hot) {
      const key = trip.job.keys[at];
      if (key !== undefined) this.#parts.routes.hot.mark(key, tick);
    }
    if (trip.job.mayGather) this.#parts.routes.gathering.onHosted(trip.job.keys.length, hot.length, tick);
    this.#succeed(trip, result ?? trip.confirmed?.result ?? "", changes, seen);
  }

  #onReturned(trip: Trip, { reason, lacksMajority }: MessageOf<"returned">, tick: number): void {
    const { job, route } = trip;
    if (trip.isRecalled) return;
    trip.lacksMajority = lacksMajority;
    if (reason === "unfit") job.clock.onWait(tick); // it gets its error here, however long that has taken there
    const { routes, neighbours } = this.#parts;
    const isOwnFault = routes.isLate(neighbours.nodeId);
    if (reason === "refused" || (reason === "unknown" && !isOwnFault)) routes.avoid(route.host, tick);
    if (reason === "unknown") this.recall(trip, tick);
    else if (reason !== "incomplete" || trip.isWhole) this.#comeBack(trip);
    else if (this.#end(trip)) this.begin(job, route, true);
  }

  #giveUp(trip: Trip, tick: number): void {
    this.#parts.neighbours.send(trip.route.host, { type: "recall", id: trip.id }, () => undefined);
    this.recall(trip, tick);
  }

  /** Finds the outcome without the host (H4). */
  recall(trip: Trip, tick: number): void {
    const { commits, requestTicks } = this.#parts;
    const { confirmed } = trip;
    trip.isRecalled = true;
    trip.stalledTick = tick + requestTicks * INQUIRY_SHARE;
    commits.figures.callsRecalled++;
    if (trip.route.way === "direct") this.#fail(trip, UNDECIDED);
    else if (confirmed === null) this.#comeBack(trip);
    else {
      commits.inquire(confirmed.receipt, (outcome) => {
        if (outcome === "committed") this.#succeed(trip, confirmed.result, confirmed.changes, []);
        else if (outcome === "aborted") this.#comeBack(trip);
        else this.#fail(trip, UNDECIDED);
      });
    }
  }

  #succeed(trip: Trip, text: string, changes: Arrival["changes"], seen: Arrival["seen"]): void {
    const result = fromText(text);
    if (result === undefined) this.#fail(trip, UNDECIDED);
    else if (this.#end(trip)) this.#parts.onDone(trip.job, { result, changes, seen });
  }

  #comeBack(trip: Trip): void {
    const { clock, requestTicks, onBack } = this.#parts;
    if (trip.lacksMajority && trip.job.clock.silenceAt(clock.tick()) > requestTicks / 2) this.#fail(trip, STALLED);
    else if (this.#end(trip)) {
      const next = this.#nextRoute(trip, clock.tick());
      if (next === null) onBack(trip.job);
      else this.begin(trip.job, next);
    }
  }

  /**
   * The calls of a dead or sick host go to the next one. At their origins they would meet each other's intents. A call that
   * this node has confirmed too late goes again, as a direct one.
   */
  #nextRoute({ job, route, isRecalled }: Trip, tick: number): Route | null {
    const { routes, neighbours, requestTicks } = this.#parts;
    if (this.#isClosed || job.isCancelled) return null;
    const hasFailed = routes.isGone(route.host, tick) || neighbours.health.isAside(route.host);
    const wasLate = isRecalled && routes.isLate(neighbours.nodeId);
    const next = hasFailed || wasLate ? routes.ofHot(job.keys, tick, job.call) : null;
    if (next === null || next.host === neighbours.nodeId) return null;
    if (wasLate && next.way === "direct" && !job.isWithdrawn) return next;
    const mostAgeTicks = neighbours.health.isAside(route.host) ? requestTicks : silenceTicksOf(requestTicks);
    return next.host !== route.host && job.clock.ageAt(tick) < mostAgeTicks ? next : null;
  }

  #fail(trip: Trip, failure: CallFailure): void {
    if (this.#end(trip)) this.#parts.finish(trip.job, failure);
  }

  /** False if the trip or its job has ended before. */
  #end({ id, job, route, confirmed }: Trip): boolean {
    if (!this.#trips.has(id)) return false;
    this.#trips.delete(id);
    job.attempt = null;
    if (confirmed !== null) this.#parts.neighbours.send(route.host, { type: "received", id }, () => undefined);
    return !job.isOver;
  }

  /** The check follows the input of its turn. After a stall of this process, that input may have the answers. */
  #watch(): void {
    const { clock } = this.#parts;
    if (this.#isWatching) return;
    this.#isWatching = true;
    clock.after(CHECK_TICKS, () => clock.defer(this.#check));
  }

  readonly #check = (): void => {
    const { clock, routes, requestTicks, neighbours } = this.#parts;
    const tick = clock.tick();
    this.#isWatching = false;
    for (const trip of [...this.#trips.values()]) {
      const { host, way } = trip.route;
      const isGone = routes.isGone(host, tick) || neighbours.health.isAside(host);
      const silentTicks = tick - trip.heardTick;
      // A direct call would end as unknown, so its host gets as much time as for a plain write.
      const isLost =
        way === "direct"
          ? silentTicks > (isGone ? requestTicks / 2 : requestTicks)
          : isGone || silentTicks > silenceTicksOf(requestTicks);
      if (trip.isUnwanted) this.#giveUp(trip, tick);
      if (trip.isRecalled || !isLost) continue;
      if (!isGone) routes.avoid(host, tick);
      this.#giveUp(trip, tick);
    }
    if (this.#trips.size > 0) this.#watch();
  };

  close(): void {
    this.#isClosed = true;
    const tick = this.#parts.clock.tick();
    for (const trip of [...this.#trips.values()]) if (!trip.isRecalled) this.#giveUp(trip, tick);
  }
}
