/** The channels and patterns that clients subscribe to with SUBSCRIBE, SSUBSCRIBE and PSUBSCRIBE. */
import { globMatches } from "../../base/glob.ts";
import type { Key } from "../../base/key.ts";
import { SENTINEL_CHANNELS } from "../../base/sentinel-channels.ts";

/** Sharded channels are separate from other channels of the same name, and no pattern matches them. */
export type ChannelKind = "channel" | "shard";
export type SubscriptionKind = ChannelKind | "pattern";

/**
 * The clients that a port is for. "cluster": cluster clients, which know all nodes and ask each for its part of the
 * keys. "single": clients that know a single address; the node answers them for the whole cluster. "any": the node has
 * one port, and cannot tell the two apart. "sentinel": clients that only ask which node to use.
 */
export type Audience = "any" | "single" | "cluster" | "sentinel";

/** A published message, as all subscribers of one channel or pattern get it. Names have one character per byte. */
export interface Delivery {
  readonly kind: ChannelKind;
  /** Null: for the subscribers of the channel itself. */
  readonly pattern: string | null;
  readonly channel: string;
  readonly message: Uint8Array;
  /** Subscribers share their encodings here, because a message can be large. */
  readonly encodings: Uint8Array[];
}

export interface Subscriber {
  readonly audience: Audience;
  /** Notifications name only such keys. Absent: all. */
  mayRead?(key: Key): boolean;
  deliver(delivery: Delivery): void;
  /** It may have missed a message. Closing its connection is the only way to tell the client. */
  onMissed(): void;
}

type CountListener = (kind: SubscriptionKind, name: string, subscribers: number) => void;

type Names = Readonly<Record<SubscriptionKind, Set<string>>>;

export class Subscriptions {
  readonly #names = new Map<Subscriber, Names>();
  /** For each name, its subscribers with the ticks at which they have subscribed. */
  readonly #clients: Readonly<Record<SubscriptionKind, Map<string, Map<Subscriber, number>>>> = {
    channel: new Map(),
    shard: new Map(),
    pattern: new Map(),
  };

  readonly #onAdded: () => void;

  #onCount: CountListener = () => undefined;

  constructor(onAdded: () => void) {
    this.#onAdded = onAdded;
  }

  /** Reports the present subscriptions to the listener, and then each change. It replaces an earlier listener. */
  follow(listener: CountListener): void {
    this.#onCount = listener;
    for (const kind of ["channel", "shard", "pattern"] as const) {
      for (const [name, { size }] of this.#clients[kind]) listener(kind, name, size);
    }
  }

  has(isWanted: (client: Subscriber) => boolean): boolean {
    for (const client of this.#names.keys()) if (isWanted(client)) return true;
    return false;
  }

  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  get clients(): number {
    return this.#names.size;
  }

  /** Number of channels and patterns of one client. */
  count(client: Subscriber): number {
    const names = this.#names.size === 0 ? undefined : this.#names.get(client);
    return names === undefined ? 0 : names.channel.size + names.shard.size + names.pattern.size;
  }

  countOf(client: Subscriber, kind: SubscriptionKind): number {
    return this.#names.get(client)?.[kind].size ?? 0;
  }

  includes(client: Subscriber, kind: SubscriptionKind, name: string): boolean {
    return this.#names.get(client)?.[kind].has(name) === true;
  }

  namesOf(client: Subscriber, kind: SubscriptionKind): readonly string[] {
    return [...(this.#names.get(client)?.[kind] ?? [])];
  }

  add(client: Subscriber, kind: SubscriptionKind, name: string, tick: number): void {
    const names: Names = this.#names.get(client) ?? { channel: new Set(), shard: new Set(), pattern: new Set() };
    if (names[kind].has(name)) return;
    const isNew = !this.#names.has(client);
    this.#names.set(client, names);
    names[kind].add(name);
    // Subscriptions for a Sentinel get only its announcements, so PUBLISH must not count them.
    if (client.audience !== "sentinel" && !SENTINEL_CHANNELS.has(name)) {
      const all = this.#clients[kind];
      const clients = all.get(name) ?? new Map<Subscriber, number>();
      all.set(name, clients.set(client, tick));
      this.#onCount(kind, name, clients.size);
    }
    if (isNew) this.#onAdded();
  }

  remove(client: Subscriber, kind: SubscriptionKind, name: string): void {
    if (this.#names.get(client)?.[kind].delete(name) !== true) return;
    if (this.count(client) === 0) this.#names.delete(client);
    const all = this.#clients[kind];
    const clients = all.get(name);
    clients?.delete(client);
    if (clients?.size === 0) all.delete(name);
    this.#onCount(kind, name, clients?.size ?? 0);
  }

  /** Removes all subscriptions of the client. */
  forget(client: Subscriber): void {
    for (const kind of ["channel", "shard", "pattern"] as const) {
      for (const name of this.namesOf(client, kind)) this.remove(client, kind, name);
    }
  }

  /** The channels or patterns that have subscribers. */
  names(kind: SubscriptionKind, glob?: string): readonly string[] {
    return [...this.#clients[kind].keys()].filter((name) => glob === undefined || globMatches(glob, name));
  }

  subscribers(kind: SubscriptionKind, name: string): number {
    return this.#clients[kind].get(name)?.size ?? 0;
  }

  /** The clients that had one of the chosen subscriptions at that tick. */
  subscribedAt(tick: number, isChosen: (kind: SubscriptionKind, name: string) => boolean): ReadonlySet<Subscriber> {
    const found = new Set<Subscriber>();
    for (const kind of ["channel", "shard", "pattern"] as const) {
      for (const [name, clients] of this.#clients[kind])
        if (isChosen(kind, name)) for (const [client, since] of clients) if (since <= tick) found.add(client);
    }
    return found;
  }

  /**
   * Calls `send` for each subscriber of the channel, and again for each pattern of theirs that matches it. Subscriptions
   * after `sentTick` are left out.
   */
  forEachReceiver(
    kind: ChannelKind,
    channel: string,
    sentTick: number,
    send: (client: Subscriber, pattern: string | null) => void,
  ): void {
    for (const [client, since] of this.#clients[kind].get(channel) ?? []) if (since <= sentTick) send(client, null);
    if (kind === "shard") return;
    for (const [pattern, clients] of this.#clients.pattern) {
      if (!globMatches(pattern, channel)) continue;
      for (const [client, since] of clients) if (since <= sentTick) send(client, pattern);
    }
  }
}
