/**
 * Reports changes of keys, as this node learns of them, to subscribers (Redis keyspace notifications) and to
 * key-waits.ts.
 *
 * Commands on structures announce events of their own (command-events.ts).
 * All others name the kind of change, not the command. "set": the key has a new string. "del": the key was deleted.
 * "expired": the previous value has expired; a "set" can follow. "new" can precede a "set", and
 * "expire" or "persist" can follow it. Each change is reported at most once.
 * If several changes of a key arrive together, only the latest is reported.
 *
 * A node can have one port for all clients, or two (Audience in subscriptions.ts). Depending on its port, a
 * subscriber gets the changes of these keys:
 * - "any" and "single": all keys of the cluster;
 * - "cluster": the keys that this node lists for cluster clients, as in a Redis Cluster.
 */
import { packedBytesOf } from "../../buffers/kept-buffers.ts";
import type { Clock } from "../../base/clock.ts";
import { clientBytes, databaseOf, type Key } from "../../base/key.ts";
import { hasEventClass } from "../../config/parameters.ts";
import { CREATED, EXPIRY_DROPPED, EXPIRY_SET, STRUCTURE } from "../../replica/loop/change-details.ts";
import type { ServedKeys } from "../../replica/service.ts";
import type { KeyEvent } from "../../executor/workspace.ts";
import { KeyWaits } from "./key-waits.ts";
import {
  type ChannelKind,
  Subscriptions,
  type Delivery,
  type Subscriber,
  type SubscriptionKind,
} from "./subscriptions.ts";
import { nextTick } from "../../storage/real-timers.ts";
import type { ChangeReceiver, ChangeStreams } from "./change-streams.ts";

type Receives = (client: Subscriber) => boolean;

const [ALL, NOW]: [Receives, number] = [() => true, Number.POSITIVE_INFINITY];
const NOTIFYING = "__key";

/** False if no channel of notifications can match. */
function mayNotify(kind: SubscriptionKind, name: string): boolean {
  const fixed = kind === "pattern" ? name.replace(/[*?[\\].*/s, "") : name;
  return kind !== "shard" && (fixed.startsWith(NOTIFYING) || (fixed !== name && NOTIFYING.startsWith(fixed)));
}

const wantsAllKeys: Receives = ({ audience }) => audience === "single" || audience === "any";

export class ChangeFeed {
  readonly subscriptions = new Subscriptions(() => this.onInterest());
  /** Called when subscribers or events are added. */
  onInterest: () => void = () => undefined;
  /** Called for each change that this node learns of. */
  onChange: (key: Key, live: boolean, expired: boolean, details: number, version: number) => void = () => undefined;
  /** The same with the new version. An expiry can keep the version, so it has 0. */
  onVersion: (key: Key, version: number) => void = () => undefined;
  /** True if SCAN at this node lists the key for cluster clients. */
  isListed: (key: Key) => boolean = () => true;
  /** True while the executor of this node may still announce an event of the key. */
  isCommitting: (key: Key) => boolean = () => false;
  #holds: (key: Key) => boolean = () => true;
  #classes = "";
  /** Null until the node is open. */
  waits: KeyWaits | null = null;
  readonly #followers = new Set<(key: Key) => void>();
  readonly #watches = new Set<ChangeReceiver>();
  #streams: ChangeStreams | null = null;

  /** `classes`: the value of notify-keyspace-events. */
  enable(classes: string): void {
    this.#classes = classes;
    this.onInterest();
  }

  /** Reports changed keys of the whole cluster to a caller in this process. Returns the function that ends this. */
  follow(onKey: (key: Key) => void): () => void {
    this.#followers.add(onKey);
    if (this.#followers.size === 1) this.onInterest();
    return () => this.#followers.delete(onKey);
  }

  /** Like `follow`, but a change that is not reported is followed by a gap. */
  watch(receiver: ChangeReceiver): () => void {
    this.#watches.add(receiver);
    this.#streams?.follow(receiver, () => undefined);
    return () => {
      this.#watches.delete(receiver);
      this.#streams?.stop(receiver);
    };
  }

  /** `watch` needs this. A simulated node has new streams after each start, which begin with a gap. */
  connect(streams: ChangeStreams): void {
    this.#streams = streams;
    for (const receiver of this.#watches) this.watch(receiver);
  }

  /** Some subscriber wants the changes of all keys, wherever they are held. */
  get wantsAllChanges(): boolean {
    if (this.#followers.size > 0) return true;
    return this.#isEnabled() && this.subscriptions.has(wantsAllKeys);
  }

  get wantsEvents(): boolean {
    return !this.subscriptions.isEmpty && this.#isEnabled();
  }

  onCommandEvents(events: readonly KeyEvent[]): void {
    for (const [key, eventClass, event] of events) {
      const isFor: Receives = (client) => wantsAllKeys(client) || (this.#holds(key) && this.isListed(key));
      this.#publishEvent(key, eventClass, event, isFor);
    }
  }

  #isEnabled(): boolean {
    return this.#classes.includes("K") || this.#classes.includes("E");
  }

  attach(service: ServedKeys, clock: Clock): void {
    const waits = new KeyWaits(service, clock);
    this.waits = waits;
    this.#holds = (key) => service.holds(key);
    service.listen((key, version, live, expired, details = 0) => {
      waits.onChange(key, version, live);
      this.onVersion(key, expired ? 0 : version);
      this.onChange(key, live, expired, details, version);
      if (this.#followers.size > 0) for (const onKey of this.#followers) onKey(key);
      if (!this.wantsEvents) return;
      const isListed = this.isListed(key);
      const isFor: Receives = ({ audience }) => audience !== "cluster" || isListed;
      // The event of the command that has emptied a structure comes before "del".
      if (!live && this.isCommitting(key)) nextTick(() => this.#notify(key, live, expired, details, isFor));
      else this.#notify(key, live, expired, details, isFor);
    });
  }

  /** Another node reports a change of a key that this one does not hold. */
  onRemoteChange(key: Key, live: boolean, expired: boolean, details: number): void {
    for (const onKey of this.#followers) onKey(key);
    this.#notify(key, live, expired, details, wantsAllKeys);
  }

  /** Messages of any kind were lost, none of them sent after this tick. */
  onMessagesLost(sentTick: number): void {
    for (const client of this.subscriptions.subscribedAt(sentTick, () => true)) client.onMissed();
  }

  /** Notifications may have been lost. "remote": only those that `onRemoteChange` reports. */
  onEventsLost(which: "remote" | "any"): void {
    if (!this.wantsEvents) return;
    for (const client of this.subscriptions.subscribedAt(NOW, mayNotify))
      if (which === "any" || wantsAllKeys(client)) client.onMissed();
  }

  /** Ends all waits as if they had timed out, and allows no new ones. */
  close(): void {
    this.waits?.close();
    this.waits = null;
  }

  #notify(key: Key, live: boolean, expired: boolean, details: number, isFor: Receives): void {
    if (expired) this.#publishEvent(key, "x", "expired", isFor);
    if ((details & CREATED) !== 0) this.#publishEvent(key, "n", "new", isFor);
    if (!live && !expired) this.#publishEvent(key, "g", "del", isFor);
    if (live && (details & STRUCTURE) === 0) this.#publishEvent(key, "$", "set", isFor);
    if ((details & EXPIRY_SET) !== 0) this.#publishEvent(key, "g", "expire", isFor);
    if ((details & EXPIRY_DROPPED) !== 0) this.#publishEvent(key, "g", "persist", isFor);
  }

  /** `eventClass`: the letter in notify-keyspace-events that enables the event. */
  #publishEvent(key: Key, eventClass: string, event: string, isAtPort: Receives): void {
    const classes = this.#classes;
    if (!hasEventClass(classes, eventClass)) return;
    const isFor: Receives = (client) => isAtPort(client) && client.mayRead?.(key) !== false;
    const name = clientBytes(key);
    const database = databaseOf(key);
    const send = (channel: string, text: string): number =>
      this.publish("channel", channel, packedBytesOf(text, "latin1"), NOW, isFor);
    if (classes.includes("K")) send(`__keyspace@${database}__:${name}`, event);
    if (classes.includes("E")) send(`__keyevent@${database}__:${event}`, name);
  }

  /**
   * Sends a message to the subscribers that this node had at `sentTick`. Returns their number. Names have one character
   * per byte.
   */
  publish(to: ChannelKind, channel: string, message: Uint8Array, sentTick: number, isFor = ALL): number {
    let receivers = 0;
    let delivery: Delivery | undefined;
    this.subscriptions.forEachReceiver(to, channel, sentTick, (client, pattern) => {
      if (!isFor(client)) return;
      if (delivery?.pattern !== pattern) delivery = { kind: to, pattern, channel, message, encodings: [] };
      receivers++;
      client.deliver(delivery);
    });
    return receivers;
  }
}
