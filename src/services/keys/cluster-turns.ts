/**
 * The one queue of the cluster for transactions that have lost a conflict (C58). The first reachable node keeps it. It is only a hint:
 * without an answer a transaction runs anyway, and two queues cost only time.
 */
import { crc32 } from "node:zlib";
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PROTOCOL_20 } from "../../base/levels.ts";
import type { NodeCalls } from "../common/node-calls.ts";
import { encodeMessage } from "../common/node-message.ts";
import { KeyTurns, type Turn } from "./key-turns.ts";

/** A larger transaction queues for its first keys. */
const MOST_KEYS = 1024;
/** Beyond so many, the keeper lets each transaction run at once. */
const MOST_TURNS = 10_000;
const SILENCE_MS = 1000;

/** `hashes` stand for the keys. Without them, the request ends the turn. */
const shape = z.object({ node: z.string(), id: z.string(), hashes: z.array(z.int()).max(MOST_KEYS).optional() });
type Request = z.infer<typeof shape>;

export interface ClusterTurnsParts {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly random: () => number;
  readonly calls: NodeCalls;
  /** In the same order at all nodes. */
  readonly layout: { readonly nodeIds: readonly string[] };
  readonly service: { readonly clusterLevel: number; isReachable(nodeId: string): boolean };
}

export class ClusterTurns {
  readonly #parts: ClusterTurnsParts;
  readonly #queue: KeyTurns<number>;
  /** The turns that this node keeps, by their ids. */
  readonly #kept = new Map<string, Turn>();
  #last: number | undefined;

  constructor(parts: ClusterTurnsParts) {
    this.#parts = parts;
    this.#queue = new KeyTurns(parts.clock);
    parts.calls.serve("turns", shape, (request) => this.#serve(request));
  }

  take(keys: readonly Key[]): Turn {
    const { nodeId: node, layout, service, calls, random } = this.#parts;
    // A node of the previous release would not answer.
    const keeper = (service.clusterLevel >= PROTOCOL_20 && layout.nodeIds.find((id) => this.#isUp(id))) || node;
    this.#last = (this.#last ?? Math.floor(random() * 2 ** 40)) + 1;
    const id = `${node} ${this.#last}`;
    const send = (request: Request): Promise<unknown> =>
      keeper === node
        ? this.#serve(request)
        : new Promise((resolve) => calls.ask("turns", [keeper], encodeMessage(request), SILENCE_MS, resolve));
    const hashes = keys.slice(0, MOST_KEYS).map((key) => crc32(key));
    return { ready: send({ node, id, hashes }), end: () => void send({ node, id }) };
  }

  #isUp(id: string): boolean {
    return id === this.#parts.nodeId || this.#parts.service.isReachable(id);
  }

  async #serve({ node, id, hashes }: Request): Promise<null> {
    if (hashes === undefined) this.#kept.get(id)?.end();
    else if (this.#kept.size < MOST_TURNS) {
      const turn = this.#queue.take(hashes, () => this.#kept.delete(id));
      this.#kept.set(id, turn);
      await turn.ready;
      turn.limit();
      if (!this.#isUp(node)) turn.end();
    }
    return null;
  }
}
