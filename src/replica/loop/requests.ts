/**
 * The entry point for client requests. Each request gets a deadline, or is refused at once. Each is answered exactly
 * once, and never during the call that brought it.
 */
import type { Clock } from "../../base/clock.ts";
import { isDataKey, isWarmUpKey, type Key } from "../../base/key.ts";
import type { Context } from "../../paxos/context.ts";
import { IGNORE_REPLIES, type ReplySink } from "../../values/keys.ts";
import type { AnyOperation, ReadOutcome, RefuseCode, WriteOutcome } from "../../values/operation.ts";
import type { Counters } from "../common/counters.ts";
import type { ClientTable } from "./client-table.ts";
import type { EventLoopStall } from "./event-loop-stall.ts";
import type { TurnLoop } from "./turn.ts";

/** Why the node refuses requests. */
export interface Refusal {
  readonly code: RefuseCode;
  readonly message: string;
}

interface RequestsParts {
  readonly clock: Clock;
  readonly context: Context;
  readonly turns: TurnLoop;
  readonly clients: ClientTable;
  readonly counters: Counters;
  /** A request is decided or answered with an error within this time. */
  readonly requestTicks: number;
  readonly stall: EventLoopStall;
  readonly majority: { readonly isCutOff: boolean };
}

export type NodeState = "loading" | "waiting" | "serving" | "failed" | "closed";

/** Why a node in this state refuses requests. `pendingLoss`: why its disk cannot be trusted, or empty (P29). */
export function refusalOf(
  state: Exclude<NodeState, "serving">,
  pendingLoss: string,
  sessions: { waitingFor(): readonly string[] },
  failure: string,
): Refusal {
  if (state === "loading") return { code: "LOADING", message: "the node is recovering its data" };
  if (state === "failed" || state === "closed") return { code: "FAILED", message: failure };
  const why = pendingLoss === "" ? "starts for the first time" : `lost state (${pendingLoss})`;
  const missing = sessions.waitingFor().join(", ");
  const step = missing === "" ? "has only just met the other nodes" : `waits for all other nodes; missing: ${missing}`;
  return { code: "LOADING", message: `the node ${why} and ${step}` };
}

export const CUT_OFF: Refusal = {
  code: "NOQUORUM",
  message:
    "this node is cut off from a majority of voters; the request was not applied and never will be; use another node",
};

const FULL: Refusal = { code: "BUSY", message: "too many requests are in flight at this node" };

export class Requests {
  readonly #parts: RequestsParts;

  constructor(parts: RequestsParts) {
    this.#parts = parts;
  }

  write(key: Key, operation: AnyOperation, sink: ReplySink, tag: number, closed: Refusal | null): void {
    const { clock, turns, clients, counters, stall, requestTicks } = this.#parts;
    const isCounted = !isWarmUpKey(key);
    counters.writes += Number(isCounted);
    const tick = clock.tick();
    // A node whose clock pauses has no ports for clients: its own callers were blocked with it.
    const ageTicks = clock.pausedTicks === undefined || sink.isRemote === true ? stall.at(tick) : 0;
    const refused = closed ?? this.#refusalFor(key) ?? this.#tooLate(ageTicks);
    if (refused !== null) {
      const outcome: WriteOutcome = { status: "not-applied", ...refused };
      turns.afterTurn(() => sink.onWrite(tag, outcome));
      return;
    }
    this.#enqueueWrite(key, operation, clients.add(sink, tag, true, isCounted), tick + requestTicks - ageTicks);
  }

  /** Proposes the tombstone of the key's value, if that has expired (P25). The table of clients must not be full. */
  expire(key: Key, sink: ReplySink, tag: number): void {
    const { context, clients, requestTicks } = this.#parts;
    this.#enqueueWrite(key, { kind: "expire-due" }, clients.add(sink, tag, false), context.tick + requestTicks);
  }

  #enqueueWrite(key: Key, operation: AnyOperation, client: number, deadlineTick: number): void {
    const { context, turns } = this.#parts;
    const request = { replica: context.self, incarnation: context.incarnation, counter: ++context.lastRequest };
    turns.enqueue(key, { type: "write", client, request, operation, deadlineTick });
  }

  read(key: Key, sink: ReplySink, tag: number, closed: Refusal | null, how: "past" | "strong"): void {
    const { turns, clients, counters } = this.#parts;
    counters.reads += Number(!isWarmUpKey(key));
    const refused = closed ?? this.#refusalFor(key);
    if (refused !== null) {
      const outcome: ReadOutcome = { status: "refused", ...refused };
      turns.afterTurn(() => sink.onRead(tag, outcome));
      return;
    }
    const client = clients.add(sink, tag, false);
    turns.enqueue(key, { type: "read", client, deadlineTick: this.#deadlineTick(), allowsPast: how === "past" });
  }

  #refusalFor(key: Key): Refusal | null {
    const { clients, majority } = this.#parts;
    // The node's own work has no other node to turn to, so it waits for a majority.
    if (majority.isCutOff && isDataKey(key)) return CUT_OFF;
    return clients.isFull ? FULL : null;
  }

  /** Reads the key without a client. This opens an instance, which takes care of an undecided position (P27). */
  openInstance(key: Key): void {
    const { turns, clients } = this.#parts;
    if (clients.isFull) return;
    const client = clients.add(IGNORE_REPLIES, 0, false);
    turns.enqueue(key, { type: "read", client, deadlineTick: this.#deadlineTick() });
  }

  /** Number of client requests without an answer. */
  get inFlight(): number {
    return this.#parts.clients.waiting;
  }

  /** See KeyService. */
  refusalOfInput(patienceTicks = Infinity): Refusal | null {
    const { stall, clock } = this.#parts;
    return this.#tooLate(stall.at(clock.tick()), patienceTicks);
  }

  /**
   * Refuses a write that may be older than its time limit (P12). The write may just as well be new, so the refusal
   * explains the reason.
   */
  #tooLate(ageTicks: number, patienceTicks = Infinity): Refusal | null {
    if (ageTicks < Math.min(patienceTicks, this.#parts.requestTicks)) return null;
    const message =
      `the event loop of this node was blocked for ${String(ageTicks)} ms; ` +
      "the write may be that old and was not started";
    return { code: "BUSY", message };
  }

  #deadlineTick(): number {
    return this.#parts.clock.tick() + this.#parts.requestTicks;
  }

  /** Answers all waiting clients, because the node stops serving. The outcome of their writes is unknown. */
  drain(why: string): void {
    const unknown: WriteOutcome = { status: "unknown", message: `${why}; the write may have been applied` };
    const refused: ReadOutcome = { status: "refused", code: "FAILED", message: why };
    this.#parts.clients.drain((sink, tag, isWrite) => {
      if (isWrite) sink.onWrite(tag, unknown);
      else sink.onRead(tag, refused);
    });
  }
}
