/** The sending side of a stream (P37): pages of this replica's chosen entries, in the order of its disk. */
import { isReplicated, type Key } from "../../base/key.ts";
import type { PageQuery, PageReply } from "../../codec/anti-entropy.ts";
import { heldState } from "../../codec/key-records.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { needsSeeks } from "../../storage/bulk.ts";
import { DiskOrder } from "../../storage/disk-order.ts";
import { newestRecord } from "../../storage/loaded-key.ts";
import { keysIn } from "../../storage/read-records.ts";
import { DIGEST_BUCKETS, type LoadedKey } from "../../storage/store.ts";
import { completePage, draftPage, type EntryName, PAGE } from "../common/page-reader.ts";
import { vouches } from "../peers/voice.ts";
import type { AntiEntropyHost } from "./host.ts";

/** Pages of a stream that are under way. The engine merges the reads that wait together. */
export const MAX_PAGES = 32;
/** Further pages are empty while this much waits for the disk or the connection. */
const MAX_UNSENT_BYTES = 32 << 20;
/** The stream of a receiver that is silent for this long is dropped. */
const IDLE_TICKS = 600_000;
/** A stream begins this share of the sample's span of LSNs before the sample. */
const MARGIN = 1 / 8;
/** Fetching one key alone costs as much as streaming this much: from the cache, and with a seek. */
const SINGLE = { cached: { keys: 16, bytes: 32 << 10 }, sought: { keys: 1000, bytes: 1 << 20 } } as const;
/** The receiver's estimate can be too low by this factor. */
const LEAST_GAIN = 2;

interface Session {
  readonly stream: number;
  readonly order: DiskOrder;
  /** If the order has more keys, fetching the lacking ones alone costs less. */
  readonly mostKeys: number;
  /** Keys that the order has handed out, and that no page has yet. */
  keys: Key[];
  /** In the order of their queries. They wait for the disk, or for room in the connection. */
  readonly unsent: { readonly reply: PageReply; readonly bytes: number; isRead: boolean }[];
  askedTick: number;
}

export class StreamSource {
  readonly #host: AntiEntropyHost;
  readonly #sessions = new Map<ReplicaId, Session>();

  constructor(host: AntiEntropyHost) {
    this.#host = host;
  }

  /** `isSettling`: many entries are not yet known as chosen here, so the stream would leave them out. */
  onQuery(peer: ReplicaId, query: PageQuery, isSettling: boolean): void {
    const { store, context } = this.#host;
    const session = this.#sessionOf(peer, query);
    const { order, keys, unsent } = session;
    session.askedTick = context.tick;
    if (unsent.length >= MAX_PAGES) return;
    const most = isSettling ? 0 : Math.min(query.keys, PAGE.keys);
    if (keys.length < most) order.step(most - keys.length, (key) => keys.push(key));
    if (order.size > session.mostKeys) {
      this.#sessions.delete(peer);
      this.#host.send(peer, emptyPage(query, "declined"));
      return;
    }
    const unsettled: Key[] = [];
    const hasRoom = unsent.reduce((sum, { bytes }) => sum + bytes, 0) < MAX_UNSENT_BYTES;
    const page = draftPage(store, hasRoom ? keys : [], (key, records) => this.#chosenOf(key, records, unsettled));
    session.keys = keys.slice(page.keys);
    const rest = order.done && session.keys.length === 0 ? "none" : "some";
    const progress = Math.floor(order.progress * (DIGEST_BUCKETS - 1));
    const answer = {
      reply: { ...emptyPage(query, rest), progress, entries: page.entries, unsettled },
      bytes: page.bytes,
      isRead: false,
    };
    unsent.push(answer);
    completePage(page, store.bulk, () => {
      answer.isRead = true;
      if (this.#sessions.get(peer) === session) this.#send(peer, session);
    });
  }

  /** Judges a key as a list does (P28). */
  #chosenOf(key: Key, records: LoadedKey, unsettled: Key[]): EntryName | null {
    const { context, ranges, slots } = this.#host;
    if (!isReplicated(key) || !slots.isOpen(key)) return null;
    const { position: top, header } = newestRecord(records);
    const held = heldState(top, header, context, () => ranges.horizonOf(key));
    if (held === null || held.chosenHash === 0 || held.chosenPosition > top) return null;
    if (!held.votes || !vouches(context) || held.chosenPosition < top) unsettled.push(key);
    return { key, position: held.chosenPosition, hash: held.chosenHash };
  }

  /** The sample only decides what a stream costs: the receiver has probably missed nothing that lies long before it. */
  #sessionOf(peer: ReplicaId, { stream, sample, lacking }: PageQuery): Session {
    const known = this.#sessions.get(peer);
    if (known?.stream === stream) return known;
    const { store } = this.#host;
    const loaded: LoadedKey[] = [];
    store.load(sample, loaded, 0);
    const lsns = loaded.filter(({ slots }) => slots > 0).map((records) => newestRecord(records).lsn);
    const [least, most] = lsns.length === 0 ? [0, 0] : [Math.min(...lsns), Math.max(...lsns)];
    const leastLsn = Math.max(0, least - Math.ceil((most - least) * MARGIN));
    const order = new DiskOrder(store, store.beginIteration(), { leastLsn });
    const single = needsSeeks(store.stats()) ? SINGLE.sought : SINGLE.cached;
    const mostKeys = PAGE.keys + lacking * Math.max(LEAST_GAIN, keysIn(store, single.bytes, single.keys));
    const session = { stream, order, mostKeys, keys: [], unsent: [], askedTick: 0 };
    this.#sessions.set(peer, session);
    return session;
  }

  #send(peer: ReplicaId, { unsent }: Session): void {
    while (unsent[0]?.isRead === true && this.#host.send(peer, unsent[0].reply)) unsent.shift();
  }

  beat(): void {
    for (const [peer, session] of this.#sessions) {
      this.#send(peer, session);
      if (this.#host.context.tick > session.askedTick + IDLE_TICKS) this.#sessions.delete(peer);
    }
  }

  onGone(peer: ReplicaId): void {
    this.#sessions.delete(peer);
  }

  end(): void {
    this.#sessions.clear();
  }
}

function emptyPage({ loss, stream, isPoll }: PageQuery, rest: PageReply["rest"]): PageReply {
  return { type: "page", loss, stream, isPoll, rest, progress: 0, entries: [], unsettled: [] };
}
