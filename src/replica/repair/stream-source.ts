/**
 * The sending side of a stream (P37). It names this replica's keys in the order of its disk, and sends the values of
 * records. It claims nothing about them: the receiver checks each value against the lists.
 */
import { isReplicated, type Key } from "../../base/key.js";
import type { LackingSample, OrderQuery, OrderReply, ValuesQuery, ValuesReply } from "../../codec/anti-entropy.js";
import type { ReplicaId } from "../../paxos/ballot.js";
import { needsSeeks } from "../../storage/bulk.js";
import { DiskOrder } from "../../storage/disk-order.js";
import { newestRecord } from "../../storage/loaded-key.js";
import { keysIn, readRecords } from "../../storage/read-records.js";
import { DIGEST_BUCKETS, type LoadedKey } from "../../storage/store.js";
import type { AntiEntropyHost } from "./host.js";

const PAGE_KEYS = 512;
const PAGE_BYTES = 512 << 10;
/** The order of a receiver that is silent for this long is dropped. */
const IDLE_TICKS = 600_000;

/** A stream begins this share of the sample's span of LSNs before the sample. */
const MARGIN = 1 / 8;

/** What a sample of the lacking keys shows. It only decides what a stream costs. */
interface Guess {
  readonly stream: number;
  /** The receiver has probably missed only what was written from here on. */
  readonly leastLsn: number;
  readonly areCached: boolean;
}

interface Session {
  readonly stream: number;
  readonly order: DiskOrder;
  readonly pageKeys: number;
  /** Answers that wait for room in the connection. */
  unsent: ValuesReply[];
  askedTick: number;
}

export class StreamSource {
  readonly #host: AntiEntropyHost;
  readonly #sessions = new Map<ReplicaId, Session>();
  readonly #guesses = new Map<ReplicaId, Guess>();

  constructor(host: AntiEntropyHost) {
    this.#host = host;
  }

  onSample(peer: ReplicaId, { stream, keys }: LackingSample): void {
    const loaded: LoadedKey[] = [];
    this.#host.store.load(keys, loaded);
    const records = loaded.filter(({ slots }) => slots > 0).map(newestRecord);
    if (records.length === 0) return;
    const lsns = records.map(({ lsn }) => lsn);
    const [least, most] = [Math.min(...lsns), Math.max(...lsns)];
    const leastLsn = Math.max(0, least - Math.ceil((most - least) * MARGIN));
    this.#guesses.set(peer, { stream, leastLsn, areCached: records.every(({ value }) => value !== null) });
  }

  /** `isSettling`: many entries are not yet known as chosen here, so the stream would leave them out. */
  onOrderQuery(peer: ReplicaId, query: OrderQuery, isSettling: boolean): void {
    const { slots, context } = this.#host;
    const session = this.#sessionOf(peer, query);
    const keys: Key[] = [];
    let rest: OrderReply["rest"] = "declined";
    if (session !== null) {
      const { order, pageKeys } = session;
      session.askedTick = context.tick;
      if (!isSettling) {
        order.step(pageKeys, (key) => {
          if (isReplicated(key) && slots.isOpen(key)) keys.push(key);
        });
      }
      rest = order.done ? "none" : "some";
    }
    const progress = Math.floor((session?.order.progress ?? 0) * (DIGEST_BUCKETS - 1));
    this.#host.send(peer, { type: "order", stream: query.stream, rest, progress, keys });
  }

  #sessionOf(peer: ReplicaId, { stream, isOptional }: OrderQuery): Session | null {
    const { store } = this.#host;
    const known = this.#sessions.get(peer);
    if (known?.stream === stream) return known;
    const guess = this.#guesses.get(peer);
    const { leastLsn = 0, areCached = false } = guess?.stream === stream ? guess : {};
    if (isOptional && (areCached || !needsSeeks(store.stats()))) return null;
    const order = new DiskOrder(store, store.beginIteration(), 0, leastLsn);
    const pageKeys = keysIn(store, PAGE_BYTES, PAGE_KEYS);
    const session = { stream, order, pageKeys, unsent: [], askedTick: 0 };
    this.#sessions.set(peer, session);
    return session;
  }

  onValuesQuery(peer: ReplicaId, { query, records }: ValuesQuery): void {
    const session = this.#sessions.get(peer);
    if (session === undefined) return;
    readRecords(this.#host.store, records, 2 * PAGE_BYTES, (values) => {
      const reply: ValuesReply = { type: "values", query, values };
      if (this.#sessions.get(peer) === session && !this.#host.send(peer, reply)) session.unsent.push(reply);
    });
  }

  beat(): void {
    for (const [peer, session] of this.#sessions) {
      const [reply] = session.unsent;
      if (reply !== undefined && this.#host.send(peer, reply)) session.unsent.shift();
      if (this.#host.context.tick > session.askedTick + IDLE_TICKS) this.#sessions.delete(peer);
    }
  }

  onGone(peer: ReplicaId): void {
    this.#guesses.delete(peer);
    this.#sessions.delete(peer);
  }

  end(): void {
    this.#sessions.clear();
  }
}
