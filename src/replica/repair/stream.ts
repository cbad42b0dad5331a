/**
 * Repairs many keys in the order of one peer's disk (P37). The peer names its keys page by page. Each page is compared
 * like a range of buckets, and the missing entries come from one bulk read. A stream may leave out any key, because a
 * whole pass follows it.
 */
import type { Key } from "../../base/key.js";
import type { ListReply, OrderReply, ValuesReply } from "../../codec/anti-entropy.js";
import type { ReplicaId } from "../../paxos/ballot.js";
import { decodeExpected, type Entry } from "../../paxos/entry.js";
import type { AntiEntropyHost } from "./host.js";
import type { Lacking, RangeJob } from "./range-job.js";

/** Pages between the question for their keys and the last step. The source merges the reads that wait together. */
const MAX_PAGES = 16;
const MAX_ORDER_QUERIES = 4;
const ORDER_TICKS = 2000;
/** Bulk reads wait behind those of clients. */
const VALUES_TICKS = 30_000;
/** No more values are requested while this much waits for the pace. */
const MAX_WAITING_BYTES = 8 << 20;

export interface StreamOptions {
  /** The first one that does not decline sends the stream. */
  readonly sources: readonly ReplicaId[];
  readonly isOptional: boolean;
  readonly newQuery: () => number;
  readonly compare: (keys: readonly Key[], source: ReplicaId) => RangeJob;
}

interface Arrived {
  readonly lacking: Lacking;
  /** Null: the source does not have it any more, or it is damaged. */
  readonly entry: Entry | null;
}

export class Stream {
  readonly #host: AntiEntropyHost;
  readonly #options: StreamOptions;
  readonly #number: number;
  readonly #loss: number;
  readonly #sources: ReplicaId[];
  #orderQueries = 0;
  #orderTick = 0;
  #hasAllKeys = false;
  #jobs: RangeJob[] = [];
  readonly #unasked: (readonly Lacking[])[] = [];
  readonly #asked = new Map<number, { readonly page: readonly Lacking[]; readonly untilTick: number }>();
  readonly #arrived: Arrived[][] = [];
  #arrivedBytes = 0;
  /** From 0 to 65,535. */
  progress = 0;
  /** Keys that were handed to their instances. */
  repaired = 0;
  readonly startedTick: number;

  constructor(host: AntiEntropyHost, options: StreamOptions) {
    this.#host = host;
    this.#options = options;
    this.#number = options.newQuery();
    this.#loss = host.context.loss;
    this.#sources = [...options.sources];
    this.startedTick = host.context.tick;
  }

  #pages(): number {
    return this.#jobs.length + this.#unasked.length + this.#asked.size + this.#arrived.length;
  }

  get isOver(): boolean {
    const isBroken = this.#sources.length === 0 || this.#loss !== this.#host.context.loss;
    return isBroken || (this.#hasAllKeys && this.#pages() === 0);
  }

  get backlog(): number {
    const asked = [...this.#asked.values()].map(({ page }) => page);
    return [...this.#unasked, ...asked, ...this.#arrived].reduce((sum, page) => sum + page.length, 0);
  }

  get waitsForRanges(): boolean {
    return this.#jobs.some((job) => job.waitsForRanges);
  }

  onOrder(peer: ReplicaId, { stream, rest, progress, keys }: OrderReply): void {
    if (peer !== this.#sources[0] || stream !== this.#number) return;
    if (rest === "declined") {
      this.onGone(peer);
      return;
    }
    this.#orderQueries = Math.max(0, this.#orderQueries - 1);
    this.#hasAllKeys ||= rest === "none";
    this.progress = progress;
    this.#host.pace.takeListed(keys.length);
    if (keys.length > 0) this.#jobs.push(this.#options.compare(keys, peer));
  }

  onList(peer: ReplicaId, reply: ListReply): void {
    this.#jobs.find((job) => job.query === reply.query)?.onList(peer, reply);
  }

  onValues({ query, values }: ValuesReply): void {
    const page = this.#asked.get(query)?.page;
    if (page === undefined) return;
    this.#asked.delete(query);
    if (values.length < page.length) this.#unasked.unshift(page.slice(values.length));
    const arrived = page
      .slice(0, values.length)
      .map((lacking, at) => ({ lacking, entry: decodeExpected(values[at] ?? null, lacking) }));
    for (const { entry } of arrived) this.#arrivedBytes += entry?.bytes.length ?? 0;
    this.#arrived.push(arrived.reverse());
  }

  /** If it was the source, the next one begins with its first key. */
  onGone(peer: ReplicaId): void {
    for (const job of this.#jobs) job.onGone(peer);
    if (peer !== this.#sources[0]) return;
    this.#sources.shift();
    this.#orderQueries = this.progress = this.#jobs.length = this.#unasked.length = this.#arrivedBytes = 0;
    this.#arrived.length = 0;
    this.#asked.clear();
    this.#hasAllKeys = false;
  }

  drive(): void {
    const [source] = this.#sources;
    if (source === undefined || this.isOver) return;
    for (const job of this.#jobs) {
      job.compare();
      if (job.isOver && job.lacking.length > 0) this.#unasked.push(job.lacking);
    }
    this.#jobs = this.#jobs.filter((job) => !job.isOver);
    if (this.#host.pace.hasPortion) this.#apply();
    this.#askForValues(source);
    this.#askForKeys(source);
    if (!this.#host.isReady(source)) this.onGone(source);
  }

  #askForKeys(source: ReplicaId): void {
    const { context, pace } = this.#host;
    if (context.tick >= this.#orderTick + ORDER_TICKS) this.#orderQueries = 0;
    // Until the first keys come, each query costs the source a step of its walk through the index.
    const most = Math.min(this.progress === 0 ? 1 : MAX_ORDER_QUERIES, MAX_PAGES - this.#pages());
    for (; !this.#hasAllKeys && pace.mayList && this.#orderQueries < most; this.#orderQueries++) {
      this.#orderTick = context.tick;
      this.#host.send(source, { type: "order-query", stream: this.#number, isOptional: this.#options.isOptional });
    }
  }

  #askForValues(source: ReplicaId): void {
    const { tick } = this.#host.context;
    for (const [query, { untilTick }] of this.#asked) if (tick >= untilTick) this.#asked.delete(query);
    if (this.#arrivedBytes > MAX_WAITING_BYTES) return;
    for (const page of this.#unasked.splice(0)) {
      const query = this.#options.newQuery();
      if (!this.#host.send(source, { type: "values-query", query, records: page })) this.#unasked.push(page);
      else this.#asked.set(query, { page, untilTick: tick + VALUES_TICKS });
    }
  }

  /** At most one page, so that a turn stays short. */
  #apply(): void {
    const { pace } = this.#host;
    const [page = []] = this.#arrived;
    while (pace.mayTake) {
      const next = page.pop();
      if (next === undefined) break;
      if (next.entry !== null) this.#take(next.lacking, next.entry);
    }
    if (page.length === 0) this.#arrived.shift();
  }

  #take({ key, from, position, votesFrom }: Lacking, entry: Entry): void {
    const { pace, counters, context } = this.#host;
    this.#arrivedBytes -= entry.bytes.length;
    this.repaired++;
    pace.takeKey();
    counters.keysFetched++;
    counters.bytesFetched += entry.bytes.length;
    if (votesFrom !== null)
      this.#host.enqueue(key, { type: "restore", loss: this.#loss, votesFrom, from: context.self, position });
    this.#host.enqueue(key, { type: "message", from, message: { type: "learn", key, entry } });
  }
}
