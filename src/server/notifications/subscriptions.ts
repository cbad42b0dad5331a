/** The channels and patterns that clients subscribe to with SUBSCRIBE and PSUBSCRIBE. */
import type { Client } from "../connection/client.js";
import { globMatches } from "../commands/glob.js";

/** Most channels and patterns of one client. */
export const MAX_SUBSCRIPTIONS = 1024;

export type SubscriptionKind = "channel" | "pattern";

interface Names {
  readonly channel: Set<string>;
  readonly pattern: Set<string>;
}

export class Subscriptions {
  readonly #names = new Map<Client, Names>();
  readonly #channels = new Map<string, Set<Client>>();
  readonly #patterns = new Map<string, Set<Client>>();

  readonly #onAdded: () => void;

  constructor(onAdded: () => void) {
    this.#onAdded = onAdded;
  }

  has(isWanted: (client: Client) => boolean): boolean {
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
  count(client: Client): number {
    const names = this.#names.get(client);
    return names === undefined ? 0 : names.channel.size + names.pattern.size;
  }

  namesOf(client: Client, kind: SubscriptionKind): readonly string[] {
    return [...(this.#names.get(client)?.[kind] ?? [])];
  }

  /** False: the client has reached MAX_SUBSCRIPTIONS. */
  add(client: Client, kind: SubscriptionKind, name: string): boolean {
    const names = this.#names.get(client) ?? { channel: new Set<string>(), pattern: new Set<string>() };
    if (names[kind].has(name)) return true;
    if (this.count(client) >= MAX_SUBSCRIPTIONS) return false;
    this.#names.set(client, names);
    names[kind].add(name);
    const all = this.#of(kind);
    const clients = all.get(name) ?? new Set<Client>();
    all.set(name, clients.add(client));
    this.#onAdded();
    return true;
  }

  remove(client: Client, kind: SubscriptionKind, name: string): void {
    if (this.#names.get(client)?.[kind].delete(name) !== true) return;
    if (this.count(client) === 0) this.#names.delete(client);
    const all = this.#of(kind);
    const clients = all.get(name);
    clients?.delete(client);
    if (clients?.size === 0) all.delete(name);
  }

  /** Removes all subscriptions of the client. */
  forget(client: Client): void {
    for (const kind of ["channel", "pattern"] as const) {
      for (const name of this.namesOf(client, kind)) this.remove(client, kind, name);
    }
  }

  /** The channels or patterns that have subscribers. */
  names(kind: SubscriptionKind, glob?: string): readonly string[] {
    return [...this.#of(kind).keys()].filter((name) => glob === undefined || globMatches(glob, name));
  }

  subscribers(kind: SubscriptionKind, name: string): number {
    return this.#of(kind).get(name)?.size ?? 0;
  }

  /** Calls `send` for each subscriber of the channel, and again for each pattern of theirs that matches it. */
  forEachReceiver(channel: string, send: (client: Client, pattern: string | null) => void): void {
    for (const client of this.#channels.get(channel) ?? []) send(client, null);
    for (const [pattern, clients] of this.#patterns) {
      if (!globMatches(pattern, channel)) continue;
      for (const client of clients) send(client, pattern);
    }
  }

  #of(kind: SubscriptionKind): Map<string, Set<Client>> {
    return kind === "channel" ? this.#channels : this.#patterns;
  }
}
