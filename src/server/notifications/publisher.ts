/**
 * PUBLISH: sends a message to the subscribers of all nodes. Delivery is not guaranteed: a subscriber or node that reads
 * too slowly misses messages.
 */
import type { NodeCalls } from "../node-calls.js";
import type { ChangeFeed } from "./change-feed.js";
import { SubscriberCounts } from "./subscriber-counts.js";

/** A node that does not answer in this time is left out of the number of receivers. */
const COUNT_MS = 1000;
const LENGTH_BYTES = 4;

export class Publisher {
  /** Counts the subscribers that `publish` reaches. */
  readonly subscribers: SubscriberCounts;
  readonly #feed: ChangeFeed;
  readonly #calls: NodeCalls;
  readonly #others: () => readonly string[];

  /** `others`: all other nodes of the cluster at the time of the call. */
  constructor(feed: ChangeFeed, calls: NodeCalls, others: () => readonly string[]) {
    this.subscribers = new SubscriberCounts(feed.subscriptions, calls, others);
    this.#feed = feed;
    this.#calls = calls;
    this.#others = others;
    calls.handle("publish", (request, { answer }) => {
      const view = Buffer.from(request.buffer, request.byteOffset, request.length);
      const end = LENGTH_BYTES + (view.length < LENGTH_BYTES ? view.length : view.readUInt32LE(0));
      if (end > view.length) return; // malformed
      const receivers = feed.publish(view.toString("latin1", LENGTH_BYTES, end), request.subarray(end));
      const count = Buffer.alloc(LENGTH_BYTES);
      count.writeUInt32LE(receivers);
      answer(count);
    });
  }

  /** Returns the receivers at this node. `counted` is called once with the receivers at all nodes that answered. */
  publish(channel: string, message: Uint8Array, counted: (receivers: number) => void): number {
    const here = this.#feed.publish(channel, message);
    const request = Buffer.allocUnsafe(LENGTH_BYTES + channel.length + message.length);
    request.writeUInt32LE(channel.length);
    request.write(channel, LENGTH_BYTES, "latin1");
    request.set(message, LENGTH_BYTES + channel.length);
    this.#calls.ask("publish", this.#others(), request, COUNT_MS, (answers) => {
      let receivers = here;
      for (const bytes of answers.values()) {
        if (bytes.length === LENGTH_BYTES) receivers += Buffer.from(bytes).readUInt32LE(0);
      }
      counted(receivers);
    });
    return here;
  }
}
