/**
 * PUBLISH and SPUBLISH: sends a message to the subscribers of all nodes. Delivery is not guaranteed: a subscriber or
 * node that reads too slowly misses messages.
 */
import type { NodeCalls } from "../common/node-calls.js";
import type { ChangeFeed } from "./change-feed.js";
import { SubscriberCounts } from "./subscriber-counts.js";
import type { ChannelKind } from "./subscriptions.js";
import { KnownReceivers, type ReceiversHost } from "./known-receivers.js";

/** A node that does not answer in this time is left out of the number of receivers. */
const COUNT_MS = 1000;
const LENGTH_BYTES = 4;
const CALLS = { channel: "publish", shard: "shard-publish" } as const;

export class Publisher {
  /** Counts the subscribers that `publish` reaches. */
  readonly subscribers: SubscriberCounts;
  readonly receivers: KnownReceivers;
  readonly #feed: ChangeFeed;
  readonly #calls: NodeCalls;
  readonly #host: ReceiversHost;
  /** The nodes that have not answered their last message. */
  readonly #silent = new Set<string>();

  constructor(feed: ChangeFeed, host: ReceiversHost) {
    const { calls, others } = host;
    this.receivers = new KnownReceivers(host, feed.subscriptions);
    this.subscribers = new SubscriberCounts(feed.subscriptions, calls, others);
    this.#feed = feed;
    this.#calls = calls;
    this.#host = host;
    this.#serve("channel");
    this.#serve("shard");
  }

  #serve(kind: ChannelKind): void {
    this.#calls.handle(CALLS[kind], (request, { answer }) => {
      const view = Buffer.from(request.buffer, request.byteOffset, request.length);
      const end = LENGTH_BYTES + (view.length < LENGTH_BYTES ? view.length : view.readUInt32LE(0));
      if (end > view.length) return; // malformed
      const channel = view.toString("latin1", LENGTH_BYTES, end);
      const receivers = this.#feed.publish(channel, request.subarray(end), undefined, kind);
      const count = Buffer.alloc(LENGTH_BYTES);
      count.writeUInt32LE(receivers);
      answer(count);
    });
  }

  /** `counted` is called once with the receivers at all nodes that answered. */
  publish(
    channel: string,
    message: Uint8Array,
    counted: (receivers: number) => void,
    kind: ChannelKind = "channel",
  ): void {
    const here = this.#feed.publish(channel, message, undefined, kind);
    const request = Buffer.allocUnsafe(LENGTH_BYTES + channel.length + message.length);
    request.writeUInt32LE(channel.length);
    request.write(channel, LENGTH_BYTES, "latin1");
    request.set(message, LENGTH_BYTES + channel.length);
    // The later commands of the publisher wait for the count, so it waits only once for a node that is down.
    const { others, isReachable } = this.#host;
    const [awaited, doubted]: [string[], string[]] = [[], []];
    for (const node of others()) (this.#silent.has(node) && !isReachable(node) ? doubted : awaited).push(node);
    if (doubted.length > 0) this.#calls.ask(CALLS[kind], doubted, request, 0, () => undefined);
    this.#calls.ask(CALLS[kind], awaited, request, COUNT_MS, (answers) => {
      for (const node of awaited) {
        if (answers.has(node)) this.#silent.delete(node);
        else this.#silent.add(node);
      }
      let receivers = here;
      for (const bytes of answers.values()) {
        if (bytes.length === LENGTH_BYTES) receivers += Buffer.from(bytes).readUInt32LE(0);
      }
      counted(doubted.length === 0 ? receivers : Math.max(receivers, this.receivers.reported(kind, channel)));
    });
  }
}
