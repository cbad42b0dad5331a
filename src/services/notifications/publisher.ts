/** PUBLISH and SPUBLISH: sends a message to the subscribers of all nodes, and counts them. */
import { packedBuffer } from "../../buffers/kept-buffers.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { KnownReceivers, type ReceiversHost } from "./known-receivers.ts";
import type { MessagesHost, MessageStreams } from "./message-streams.ts";
import { SubscriberCounts } from "./subscriber-counts.ts";
import type { ChannelKind } from "./subscriptions.ts";

const LENGTH_BYTES = 4;
const KINDS = { channel: "publish", shard: "shard-publish" } as const;

type Host = ReceiversHost & Pick<MessagesHost, "inTurn">;

export class Publisher {
  /** Counts the subscribers that `publish` reaches. */
  readonly subscribers: SubscriberCounts;
  readonly receivers: KnownReceivers;
  readonly streams: MessageStreams;
  readonly #feed: ChangeFeed;
  readonly #host: Host;

  constructor(feed: ChangeFeed, streams: MessageStreams, host: Host) {
    this.receivers = new KnownReceivers(host, feed.subscriptions);
    this.subscribers = new SubscriberCounts(feed.subscriptions, host.calls, host.others);
    this.streams = streams;
    this.#feed = feed;
    this.#host = host;
    this.#serve("channel");
    this.#serve("shard");
  }

  #serve(kind: ChannelKind): void {
    this.streams.handle(KINDS[kind], (request, sentTick) => {
      const view = Buffer.from(request.buffer, request.byteOffset, request.length);
      const end = LENGTH_BYTES + (view.length < LENGTH_BYTES ? view.length : view.readUInt32LE(0));
      if (end > view.length) return 0; // malformed
      return this.#feed.publish(kind, view.toString("latin1", LENGTH_BYTES, end), request.subarray(end), sentTick);
    });
  }

  /**
   * The messages of one node keep their order, and those of one callback travel together. `counted` is called once, when all
   * nodes that answer have delivered the message. A caller that does not wait for that should wait for `streams.whenRoom`.
   */
  publish(
    channel: string,
    message: Uint8Array,
    counted: (receivers: number) => void,
    kind: ChannelKind = "channel",
  ): void {
    const { others, inTurn, clock } = this.#host;
    const request = packedBuffer(LENGTH_BYTES + channel.length + message.length);
    request.writeUInt32LE(channel.length);
    request.write(channel, LENGTH_BYTES, "latin1");
    request.set(message, LENGTH_BYTES + channel.length);
    let [parts, sum, least] = [2, 0, 0];
    const add = (receivers: number, isExact: boolean): void => {
      sum += receivers;
      if (!isExact) least = this.receivers.reported(kind, channel);
      if (--parts === 0) counted(Math.max(sum, least));
    };
    const tick = clock.tick();
    this.streams.send(KINDS[kind], others(), request, add);
    inTurn(() => add(this.#feed.publish(kind, channel, message, tick), true));
  }
}
