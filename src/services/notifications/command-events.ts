/**
 * Keyspace events that name their command, such as "hset". Only the node that ran the command knows them, so it sends them
 * to the nodes that have asked for them. Such a request expires unless it is renewed.
 */
import { z } from "zod";
import type { Clock, TimerHandle } from "../../base/clock.js";
import type { Executor } from "../../executor/executor.js";
import type { KeyEvent } from "../../executor/workspace.js";
import type { NodeCalls } from "../common/node-calls.js";
import { decodeMessage, encodeMessage, keyShape } from "../common/node-message.js";
import type { ChangeFeed } from "./change-feed.js";

const RENEW_MS = 1000;
const REQUEST_MS = 3000;
const EVENTS_PER_MESSAGE = 64;

const eventsShape = z.array(z.tuple([keyShape, z.string(), z.string()]));

export interface CommandEventsHost {
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly feed: ChangeFeed;
  readonly executor: Executor;
  readonly nodeId: string;
  readonly others: () => readonly string[];
}

export class CommandEvents {
  readonly #host: CommandEventsHost;
  /** The nodes that want events, each with the end of its request. */
  readonly #receivers = new Map<string, number>();
  #timer: TimerHandle | null = null;

  constructor(host: CommandEventsHost) {
    this.#host = host;
    host.calls.handle("watch-events", (request, { answer }) => {
      const node = decodeMessage(z.string(), request);
      if (node === null || !host.others().includes(node)) return;
      this.#receivers.set(node, this.#host.clock.tick() + REQUEST_MS);
      host.executor.onEvents = this.#send;
      answer(encodeMessage(true));
    });
    host.calls.handle("events", (request, { answer }) => {
      host.feed.onCommandEvents(decodeMessage(eventsShape, request) ?? []);
      answer(encodeMessage(true));
    });
  }

  /** Asks the other nodes for their events, and repeats that while this node has subscribers for them. */
  onInterest(): void {
    const { calls, feed, executor, nodeId, others } = this.#host;
    if (!feed.wantsEvents) return;
    executor.onEvents = this.#send;
    if (this.#timer !== null) return;
    if (executor.isEnabled) calls.ask("watch-events", others(), encodeMessage(nodeId), RENEW_MS, () => undefined);
    this.#timer = this.#host.clock.after(RENEW_MS, () => {
      this.#timer = null;
      this.onInterest();
    });
  }

  readonly #send = (events: readonly KeyEvent[]): void => {
    const { calls, feed, executor } = this.#host;
    feed.onCommandEvents(events);
    for (const [node, untilMs] of this.#receivers) if (this.#host.clock.tick() > untilMs) this.#receivers.delete(node);
    const nodes = [...this.#receivers.keys()];
    if (nodes.length === 0 && !feed.wantsEvents) executor.onEvents = null;
    for (let from = 0; nodes.length > 0 && from < events.length; from += EVENTS_PER_MESSAGE) {
      calls.ask(
        "events",
        nodes,
        encodeMessage(events.slice(from, from + EVENTS_PER_MESSAGE)),
        RENEW_MS,
        () => undefined,
      );
    }
  };
}
