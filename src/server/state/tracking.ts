/**
 * Which clients of this node may have cached which keys. A key is remembered before it is read, so no change can fall between
 * the two. After a gap in the changes of the cluster, all caches are invalidated.
 */
import { Generations } from "../../base/generations.ts";
import { type Clock, every, type TimerHandle } from "../../base/clock.ts";
import { clientBytes, type Key } from "../../base/key.ts";
import { keyAt } from "../../redis/plans/arguments.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { ChangeReceiver, ChangeStreams } from "../../services/notifications/change-streams.ts";
import type { Services } from "../../services/services.ts";
import type { Client } from "./client.ts";
import { Invalidations } from "./invalidations.ts";
import type { Settings } from "./settings.ts";
import { Tracker, type TrackingOptions } from "./tracker.ts";
import { assert } from "../../base/assert.ts";

/** Beyond this memory, the oldest keys are invalidated. Each pair of key and client counts with its name and ITEM_BYTES. */
const MAX_BYTES = 128 << 20;
const ITEM_BYTES = 256;
/** For each of the two generations of recent changes. */
const MAX_RECENT_BYTES = 2 << 20;
const NAMES_PER_MESSAGE = 256;
const BEAT_MS = 100;
/** The changes of the cluster are followed for so many beats after the last client, because the next one often comes soon. */
const IDLE_BEATS = 50;

interface Server {
  readonly clock: Clock;
  readonly clients: { readonly redis: Iterable<Client> };
  readonly settings: Settings;
  readonly counters: { trackingGaps: number };
  schedule(work: { flush(): void }): void;
}

interface Change {
  /** The highest one that was reported. */
  version: number;
  isSingle: boolean;
  /** Null: another node has made it, or several clients have. */
  by: Client | null;
}

export class Tracking implements ChangeReceiver {
  readonly clients = new Set<Client>();
  readonly #server: Server;
  readonly #invalidations: Invalidations;
  #streams: ChangeStreams | null = null;
  readonly #readers = new Map<Key, Set<Client>>();
  /** It lasts while keys are evicted, because a new one would first skip all deleted entries. */
  #oldest: Iterator<Key, undefined> | null = null;
  #bytes = 0;
  readonly #byPrefix = new Map<string, Set<Client>>();
  /** The changes of this turn, so that a replica's report and the outcome of a client's write become one. */
  #fresh = new Map<Key, Change>();
  /** Two generations of earlier changes. They are complete from `#knownSinceUs` on. */
  readonly #changes = new Generations<Key, { readonly version: number; readonly atUs: number }>();
  #young = { bytes: 0, sinceUs: 0 };
  #knownSinceUs = 0;
  /** The clients that have got the message of the newest flush. */
  #emptied = new WeakSet<Client>();
  #timer: TimerHandle | null = null;
  #idleBeats = 0;

  constructor(server: Server) {
    this.#server = server;
    this.#invalidations = new Invalidations(server.clients.redis);
  }

  attach({ calls, changeStreams }: Services): void {
    this.#streams = changeStreams;
    this.#invalidations.attach(calls);
  }

  get hasClients(): boolean {
    return this.clients.size > 0;
  }

  get totals(): { keys: number; items: number; prefixes: number } {
    const items = [...this.clients].reduce((sum, { tracker }) => sum + (tracker?.keys.size ?? 0), 0);
    return { keys: this.#readers.size, items, prefixes: this.#byPrefix.size };
  }

  /** Follows the changes of the cluster. A client that waits for `onBegun` does not get the gaps of the start. */
  begin(onBegun: () => void): void {
    this.#idleBeats = 0;
    this.#timer ??= every(this.#server.clock, BEAT_MS, () => this.#onBeat());
    this.#streams?.follow(this, onBegun);
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#streams?.stop(this);
  }

  #onBeat(): void {
    this.#oldest = null;
    for (const { tracker } of this.clients) tracker?.onBeat();
    if (this.clients.size === 0 && ++this.#idleBeats > IDLE_BEATS) this.close();
  }

  enable(client: Client, options: TrackingOptions): void {
    this.begin(() => undefined);
    const tracker: Tracker =
      client.tracker ?? new Tracker(options, client, (names) => this.#invalidations.send(client, tracker, names));
    client.tracker = Object.assign(tracker, { options, isRedirectBroken: false });
    this.clients.add(client);
    for (const prefix of options.prefixes) this.#byPrefix.getOrInsert(prefix, new Set()).add(client);
  }

  disable(client: Client): void {
    this.#invalidations.forget(client);
    if (client.tracker === null) return;
    for (const key of client.tracker.keys.keys()) this.#forget(client, key);
    for (const prefix of client.tracker.options.prefixes) leave(this.#byPrefix, prefix, client);
    this.clients.delete(client);
    client.tracker = null;
  }

  // ---- reads

  /** The reply of the command has its place, and its read has not ended. */
  onCommand(client: Client, tracker: Tracker, command: Command | null, args: Arguments): void {
    if (client.queuedCommands !== null) return;
    if (command !== null && tracker.options.mode === "bcast" && mayShowValues(command)) tracker.onRead(null);
    if (command !== null && tracker.isCaching) {
      const keys = command.spec.name === "exec" ? tracker.queued : keysReadBy(command, args, client.database);
      for (const key of keys) this.#remember(client, key);
    }
    if (command?.spec.flags.includes("readonly") === false) tracker.lastWrite = client.queuedReplies;
    if (tracker.queued.length > 0) tracker.queued = [];
    if (!client.lastCommand.startsWith("client|")) tracker.hasException = false;
  }

  /** Only its run shows what a script reads. A key that may have changed since the script arrived is invalidated at once. */
  onScript(client: Client, keys: Iterable<Key>, sinceUs: number): void {
    for (const key of keys) {
      const changedUs = Math.max(this.#knownSinceUs, this.#changes.get(key)?.atUs ?? 0);
      if (changedUs >= sinceUs) client.tracker?.invalidate([clientBytes(key)], client.queuedReplies);
      else this.#remember(client, key);
    }
  }

  #remember(client: Client, key: Key): void {
    const isKnown = client.tracker?.keys.has(key);
    client.tracker?.onRead(key);
    if (isKnown !== false) return;
    this.#readers.set(key, (this.#readers.get(key) ?? new Set<Client>()).add(client));
    this.#bytes += key.length + ITEM_BYTES;
    this.trim();
  }

  #forget(client: Client, key: Key): void {
    if (client.tracker?.forget(key) === true) this.#bytes -= key.length + ITEM_BYTES;
    leave(this.#readers, key, client);
  }

  trim(): void {
    const most = this.#server.settings.parameters["tracking-table-max-keys"] || Number.POSITIVE_INFINITY;
    while (this.#readers.size > most || this.#bytes > MAX_BYTES) {
      const key = (this.#oldest ??= this.#readers.keys()).next().value;
      assert(key !== undefined, "all keys before the oldest one are forgotten");
      this.#invalidate(key, null);
    }
  }

  // ---- changes

  /** This node is about to acknowledge the write. */
  onWritten(key: Key, version: number, by: Client | null): void {
    this.#streams?.source.onWritten(key, version);
    this.onChange(key, version, by);
  }

  /** The invalidations for a client's own writes must not be later than their replies. */
  beforeReplies({ options: { redirect } }: Tracker): void {
    this.flush();
    if (redirect?.node === null) this.#invalidations.hurry(redirect.id);
  }

  beforeMessages(): void {
    this.flush();
    for (const { tracker } of this.clients) tracker?.hurry();
  }

  onChange(key: Key, version: number, by: Client | null = null): void {
    if (this.clients.size === 0) return;
    // Several nodes report a change, and a late report can follow that of a later change.
    if (version !== 0 && version <= (this.#changes.get(key)?.version ?? 0)) return;
    const fresh = this.#fresh.get(key);
    if (fresh !== undefined) {
      const isSame = fresh.isSingle && fresh.version === version && version !== 0 && (fresh.by === null || by === null);
      fresh.by = isSame ? (fresh.by ?? by) : fresh.by === by ? by : null;
      // After two different changes, no client may count as the only writer.
      fresh.isSingle &&= isSame;
      fresh.version = Math.max(fresh.version, version);
    } else {
      if (this.#fresh.size === 0) this.#server.schedule(this);
      this.#fresh.set(key, { version, by, isSingle: true });
    }
  }

  flush(): void {
    if (this.#fresh.size === 0) return;
    const [changes, nowUs] = [[...this.#fresh], this.#server.clock.microseconds()];
    this.#fresh = new Map();
    for (const [key, change] of changes) {
      this.#changes.set(key, { version: change.version || (this.#changes.get(key)?.version ?? 0), atUs: nowUs });
      this.#young.bytes += key.length + ITEM_BYTES;
      this.#invalidate(key, change.by);
    }
    for (const [prefix, clients] of this.#byPrefix) {
      const matching = changes.filter(([key]) => key.startsWith(prefix, 1));
      for (const client of matching.length === 0 ? [] : clients) {
        const own = matching.filter(([key, { by }]) => !isSpared(client, by) && client.user?.rights.mayRead(key));
        if (own.length > 0)
          client.tracker?.invalidateReads(
            null,
            own.map(([key]) => clientBytes(key)),
          );
      }
    }
    if (this.#young.bytes <= MAX_RECENT_BYTES) return;
    this.#knownSinceUs = Math.max(this.#knownSinceUs, this.#young.sinceUs);
    this.#changes.age();
    this.#young = { bytes: 0, sinceUs: nowUs };
  }

  /** With NOLOOP the writer's key stays tracked, because a read behind the write may have been remembered already. */
  #invalidate(key: Key, by: Client | null): void {
    for (const client of this.#readers.get(key) ?? []) {
      if (isSpared(client, by)) continue;
      client.tracker?.invalidateReads(key, [clientBytes(key)]);
      this.#forget(client, key);
    }
  }

  onGap(): void {
    this.#knownSinceUs = this.#server.clock.microseconds();
    // Versions can fall when an operator accepts a loss.
    this.#young = { bytes: 0, sinceUs: this.#knownSinceUs };
    this.#changes.clear();
    if (this.clients.size > 0) this.#server.counters.trackingGaps++;
    for (const client of this.clients) this.invalidateAll(client);
  }

  onFlush(): void {
    this.#emptied = new WeakSet();
    this.#emptyCaches();
  }

  /** This node replies to FLUSHDB or FLUSHALL. There was no `onFlush` if it holds no keys, or if none were flushed at once. */
  onFlushed(): void {
    this.#emptyCaches();
    this.#emptied = new WeakSet();
    this.#streams?.source.reportGap();
  }

  /** After a flush, clients expect one message without names. */
  #emptyCaches(): void {
    for (const client of this.clients) {
      const { tracker } = client;
      if (tracker === null || tracker.options.mode === "bcast") continue;
      if (client.pendingReplies > 0 || this.#emptied.has(client)) continue;
      this.#emptied.add(client);
      for (const key of tracker.keys.keys()) this.#forget(client, key);
      tracker.invalidate(null, 0);
    }
  }

  /** It names the keys, because node-redis still caches a reply that arrives together with a message without names. */
  invalidateAll(client: Client): void {
    const { tracker } = client;
    if (tracker === null) return;
    if (tracker.options.mode === "bcast") tracker.invalidateReads(null, null);
    const byReply = new Map<number, Key[]>();
    for (const key of tracker.keys.keys()) {
      const replies = tracker.pendingReadsOf(key);
      for (const reply of replies.length > 0 ? replies : [0])
        if (byReply.get(reply)?.push(key) === undefined) byReply.set(reply, [key]);
      this.#forget(client, key);
    }
    for (const [reply, keys] of byReply)
      while (keys.length > 0) tracker.invalidate(keys.splice(-NAMES_PER_MESSAGE).map(clientBytes), reply);
  }
}

export function keysReadBy(command: Command, args: Arguments, database: number): readonly Key[] {
  return command.rule.categories.includes("@read")
    ? command.keyIndexes(args).map((at) => keyAt(args, at, { database }))
    : [];
}

function mayShowValues({ rule, spec }: Command): boolean {
  return spec.name === "exec" || rule.categories.includes("@read") || rule.categories.includes("@scripting");
}

function isSpared(client: Client, writer: Client | null): boolean {
  return client === writer && client.tracker?.options.isNoLoop === true;
}

function leave<Name>(all: Map<Name, Set<Client>>, name: Name, client: Client): void {
  const clients = all.get(name);
  if (clients?.delete(client) === true && clients.size === 0) all.delete(name);
}
