/**
 * Reports changes of keys, as this node learns of them, to subscribers (Redis keyspace notifications) and to
 * key-waits.ts.
 *
 * Events name the kind of change, not the command. "set": the key has a new value. "del": the key was deleted or has
 * expired. An event "expired" precedes either of these if the previous value expired. Each change is reported at most
 * once. If several changes of a key arrive together, only the latest is reported.
 *
 * A node can have one port for all clients, or two (Audience in connection/client.ts). Depending on its port, a
 * subscriber gets the changes of these keys:
 * - "any": the keys that this node holds;
 * - "single": all keys of the cluster;
 * - "cluster": the keys that this node lists for cluster clients, as in a Redis Cluster.
 */
import { clientBytes, databaseOf, type Key } from "../../base/key.js";
import type { KeyService } from "../../node/service.js";
import type { Client } from "../connection/client.js";
import { KeyWaits } from "./key-waits.js";
import type { ReplyWriter } from "../resp/reply-writer.js";
import { Subscriptions } from "./subscriptions.js";

/** Enabled notifications: K = keyspace, E = keyevent, "$" = set, "g" = del, "x" = expired. */
export interface NotifiedEvents {
  readonly keyspace: boolean;
  readonly keyevent: boolean;
  readonly set: boolean;
  readonly del: boolean;
  readonly expired: boolean;
}

/** "A" enables all events, but neither K nor E. */
const EVENT_TEXT = /^[KEAg$lshzxetdmn]*$/;

/** Parses notify-keyspace-events as Redis does. Null: it contains an unknown letter. */
export function parseEvents(text: string): NotifiedEvents | null {
  if (!EVENT_TEXT.test(text)) return null;
  const has = (letter: string): boolean => text.includes(letter) || text.includes("A");
  return {
    keyspace: text.includes("K"),
    keyevent: text.includes("E"),
    set: has("$"),
    del: has("g"),
    expired: has("x"),
  };
}

const NO_EVENTS: NotifiedEvents = { keyspace: false, keyevent: false, set: false, del: false, expired: false };

interface FeedHost {
  /** Used to encode messages. */
  readonly scratch: ReplyWriter;
  /** A subscriber read too slowly and missed a message. */
  onMissed(): void;
}

type Receives = (client: Client) => boolean;

export class ChangeFeed {
  readonly subscriptions = new Subscriptions(() => this.onInterest());
  /** Called when subscribers or events are added. */
  onInterest: () => void = () => undefined;
  /** Called for each change that this node learns of. */
  onChange: (key: Key, live: boolean, expired: boolean) => void = () => undefined;
  /** True if SCAN at this node lists the key for cluster clients. */
  isListed: (key: Key) => boolean = () => true;
  #events = NO_EVENTS;
  /** Null until the node is open. */
  waits: KeyWaits | null = null;
  readonly #host: FeedHost;

  constructor(host: FeedHost) {
    this.#host = host;
  }

  get events(): NotifiedEvents {
    return this.#events;
  }

  set events(events: NotifiedEvents) {
    this.#events = events;
    this.onInterest();
  }

  /** Some subscriber wants the changes of all keys, wherever they are held. */
  get wantsAllChanges(): boolean {
    const { keyspace, keyevent } = this.#events;
    return (keyspace || keyevent) && this.subscriptions.has((client) => client.audience === "single");
  }

  attach(service: KeyService): void {
    const waits = new KeyWaits(service);
    this.waits = waits;
    service.listen((key, version, live, expired) => {
      waits.onChange(key, version, live);
      this.onChange(key, live, expired);
      if (this.subscriptions.isEmpty) return;
      const isListed = this.isListed(key);
      this.#notify(key, live, expired, ({ audience }) => audience !== "cluster" || isListed);
    });
  }

  /** Another node reports a change of a key that this one does not hold. */
  onRemoteChange(key: Key, live: boolean, expired: boolean): void {
    this.#notify(key, live, expired, ({ audience }) => audience === "single");
  }

  /** Ends all waits as if they had timed out, and allows no new ones. */
  close(): void {
    this.waits?.close();
    this.waits = null;
  }

  #notify(key: Key, live: boolean, expired: boolean, isFor: Receives): void {
    const events = this.#events;
    const name = clientBytes(key);
    const database = databaseOf(key);
    if (expired && events.expired) this.#publishEvent(database, name, "expired", isFor);
    if (live ? events.set : events.del) this.#publishEvent(database, name, live ? "set" : "del", isFor);
  }

  #publishEvent(database: number, name: string, event: string, isFor: Receives): void {
    const { keyspace, keyevent } = this.#events;
    if (keyspace) this.publish(`__keyspace@${database}__:${name}`, Buffer.from(event, "latin1"), isFor);
    if (keyevent) this.publish(`__keyevent@${database}__:${event}`, Buffer.from(name, "latin1"), isFor);
  }

  /** Sends a message to the subscribers at this node. Returns their number. Names have one character per byte. */
  publish(channel: string, message: Uint8Array, isFor: Receives = () => true): number {
    let receivers = 0;
    // Encoded once for all subscribers of the same kind: a message can be large.
    const encoded = new Map<string, Uint8Array>();
    this.subscriptions.forEachReceiver(channel, (client, pattern) => {
      if (!isFor(client)) return;
      const kind = `${client.resp3 ? "3" : "2"}${pattern === null ? "" : `:${pattern}`}`;
      const bytes = encoded.get(kind) ?? this.#messageFor(client, pattern, channel, message);
      encoded.set(kind, bytes);
      receivers++;
      if (!client.push(bytes)) this.#host.onMissed();
    });
    return receivers;
  }

  #messageFor(client: Client, pattern: string | null, channel: string, message: Uint8Array): Uint8Array {
    const { scratch } = this.#host;
    scratch.resp3 = client.resp3;
    const names = pattern === null ? ["message", channel] : ["pmessage", pattern, channel];
    scratch.push(names.length + 1);
    for (const name of names) scratch.bulk(Buffer.from(name, "latin1"));
    scratch.bulk(message);
    return scratch.take();
  }
}
