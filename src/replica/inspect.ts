/**
 * Queries every replica for its state of one key, for operators (PLOG). No key instance takes part, because nothing is
 * decided with the answers.
 */
import type { Clock } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import { NO_BALLOT } from "../paxos/ballot.ts";
import type { Context } from "../paxos/context.ts";
import type { Message, StateReplyMessage } from "../paxos/message.ts";
import { INSPECTION } from "../paxos/reader.ts";
import type { TurnLoop } from "./loop/turn.ts";
import type { Identity } from "./peers/identity.ts";
import type { PLogView } from "./service.ts";

/** Waiting time for replicas that do not answer. */
const REPLY_TIMEOUT_TICKS = 500;

interface Inspection {
  readonly views: (PLogView | null)[];
  readonly untilTick: number;
  readonly done: (views: readonly PLogView[]) => void;
}

export class Inspections {
  readonly #context: Context;
  readonly #clock: Clock;
  readonly #identity: Pick<Identity, "nodeIds">;
  readonly #open = new Map<number, Inspection>();

  constructor(context: Context, clock: Clock, identity: Pick<Identity, "nodeIds">) {
    this.#context = context;
    this.#clock = clock;
    this.#identity = identity;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** Queries all replicas, this one included. A stopped node gets no answers. */
  ask(key: Key, turns: TurnLoop, isOver: boolean, done: Inspection["done"]): void {
    const query = ++this.#context.lastQuery;
    const views = this.#identity.nodeIds.map(() => null);
    this.#open.set(query, { views, untilTick: this.#clock.tick() + REPLY_TIMEOUT_TICKS, done });
    if (isOver) {
      turns.afterTurn(() => this.endAll());
      return;
    }
    const message: Message = { type: "state-query", key, query, knownPosition: INSPECTION };
    for (let to = 0; to < this.#context.replicas; to++) turns.send(to, message);
  }

  /** Returns true if the answer belongs to an inspection. */
  onReply(from: ReplicaId, message: StateReplyMessage): boolean {
    const inspection = this.#open.get(message.query);
    if (inspection === undefined) return false;
    const { votes, chosenPosition, leader, accepted } = message;
    const nodeId = this.#identity.nodeIds[from] ?? "";
    inspection.views[from] = {
      replica: from,
      nodeId,
      answered: true,
      votes,
      chosenIndex: chosenPosition,
      leader,
      accepted,
    };
    if (inspection.views.every((view) => view !== null)) this.#end(message.query, inspection);
    return true;
  }

  /** Ends inspections whose time is over. Missing replicas are shown as not answered. */
  expire(tick: number): void {
    for (const [query, inspection] of this.#open) if (tick >= inspection.untilTick) this.#end(query, inspection);
  }

  endAll(): void {
    this.expire(Number.POSITIVE_INFINITY);
  }

  #end(query: number, inspection: Inspection): void {
    this.#open.delete(query);
    inspection.done(
      inspection.views.map((view, replica) => view ?? silent(replica, this.#identity.nodeIds[replica] ?? "")),
    );
  }
}

function silent(replica: ReplicaId, nodeId: string): PLogView {
  return { replica, nodeId, answered: false, votes: false, chosenIndex: 0, leader: 0, accepted: NO_BALLOT };
}
