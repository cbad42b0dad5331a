/**
 * Carries the messages between replicas of different groups while slots move, also between two replicas of this node.
 * For the node that coordinates a move, it asks replicas for their progress. A message is delivered once or never.
 */
import type { Clock } from "../../base/clock.ts";
import { ByteReader, ByteWriter, joinPieces } from "../../base/cursor.ts";
import type { KnownMap } from "../../map/known-map.ts";
import { groupOf } from "../../map/cluster-map.ts";
import { Calls } from "../../mesh/calls.ts";
import type { Relay } from "../../mesh/relay.ts";
import type { MemberProgress, ProgressQuery } from "./agreement.ts";
import type { Member } from "./exchange.ts";
import { decodeMoveCall, encodeMoveCall, type MoveCall } from "./move-call.ts";
import type { MoveParts, MovingReplica } from "./parts.ts";

/** A replica that has not reported its progress after this time counts as down. */
const SILENCE_TICKS = 500;
/**
 * A replica holds a query for up to this time, and answers as soon as it has news (long polling). So the coordinator
 * learns of progress at once, without many queries.
 */
const NEWS_TICKS = 25;

export interface MoveChannelParts {
  readonly nodeId: string;
  readonly relay: Relay;
  readonly map: KnownMap;
  readonly clock: Clock;
  /** See Calls. */
  readonly firstCall: number;
  /** The replica of the group on this node. */
  readonly replicaOf: (group: number) => MovingReplica | undefined;
}

export class MoveChannel {
  readonly #parts: MoveChannelParts;
  readonly #queries: Calls<MemberProgress | null>;

  constructor(parts: MoveChannelParts) {
    this.#parts = parts;
    this.#queries = new Calls(parts.clock, parts.firstCall);
    parts.relay.listen("moves", this.#receive);
  }

  /** What the replica `from` needs to send messages to replicas of other groups. */
  partsOf(from: Member): MoveParts {
    return {
      send: (to, message) => {
        const node = this.#nodeOf(to);
        return node !== undefined && this.#send(node, { type: "message", from, to, message });
      },
    };
  }

  /** Calls `done` once. Null: the node does not answer, or has no replica of the group. */
  askProgress(
    node: string,
    group: number,
    query: ProgressQuery,
    done: (progress: MemberProgress | null) => void,
  ): void {
    const send = (number: number): string[] =>
      this.#send(node, { type: "progress-query", number, group, query }) ? [] : [node];
    this.#queries.ask([node], SILENCE_TICKS, send, (answers) => done(answers.get(node) ?? null));
  }

  /**
   * The node that runs a replica. It is looked up in the newest map, because another node can take over a replica
   * number.
   */
  #nodeOf({ group, replica }: Member): string | undefined {
    const { slots } = this.#parts.map;
    return slots === null ? undefined : groupOf(slots, group)?.members[replica];
  }

  #send(node: string, call: MoveCall): boolean {
    const { nodeId, relay, clock } = this.#parts;
    if (node === nodeId) {
      clock.defer(() => this.#deliver(nodeId, call));
      return true;
    }
    const out = new ByteWriter();
    encodeMoveCall(out, call);
    return relay.send("moves", [node], joinPieces(out.pieces())).length === 0;
  }

  readonly #receive = (from: string, bytes: Uint8Array): void => {
    const call = decodeMoveCall(new ByteReader(bytes));
    if (call !== null) this.#deliver(from, call);
  };

  #deliver(node: string, call: MoveCall): void {
    const { nodeId, replicaOf } = this.#parts;
    if (call.type === "message") {
      const { from, to, message } = call;
      if (this.#nodeOf(from) === node && this.#nodeOf(to) === nodeId) replicaOf(to.group)?.receiveMove(from, message);
    } else if (call.type === "progress-query") {
      this.#answer(node, call, this.#parts.clock.tick() + NEWS_TICKS);
    } else this.#queries.onAnswer(node, call.number, call.progress);
  }

  #answer(node: string, call: Extract<MoveCall, { type: "progress-query" }>, untilTick: number): void {
    const { clock, replicaOf } = this.#parts;
    const { number, group, query } = call;
    const replica = replicaOf(group);
    const progress = replica?.moveProgress(query) ?? null;
    const mayWait = query.version > 0 && clock.tick() < untilTick;
    if (mayWait && progress !== null && replica?.hasMoveNews(query, progress) === false)
      clock.after(1, () => this.#answer(node, call, untilTick));
    else this.#send(node, { type: "progress", number, progress });
  }

  /** Ends all open queries without an answer. */
  close(): void {
    this.#parts.relay.listen("moves", null);
    this.#queries.close();
  }
}
