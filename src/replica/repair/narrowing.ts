/**
 * Narrows buckets down to the parts in which this replica differs from a peer, so that only the keys of these parts are
 * listed (P38). A part is left out only if every peer that counts has reported this replica's own sum for it.
 */
import type { SumsReply } from "../../codec/anti-entropy.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { lacksVote, MAX_PART_BITS, PARTS_KEYS, SUM_BYTES, widthOfBuckets } from "../../storage/parts.ts";
import { DIGEST_BUCKETS } from "../../storage/store.ts";
import { type BucketRange, pickDifferences, RANGE_KEYS } from "./differences.ts";
import type { AntiEntropyHost } from "./host.ts";

/** On average, a part has at most this many keys. */
const PART_KEYS = 4;
const MAX_QUERIES = 8;
const MAX_QUERY_BUCKETS = 4096;
/** Summing this many keys costs about as much as listing one. */
const SUMMED_PER_LISTED = 64;

interface Query {
  readonly buckets: readonly number[];
  readonly replies: Map<ReplicaId, SumsReply>;
  readonly askedTick: number;
}

export interface NarrowingOptions {
  /** One byte per bucket from `first` on: 1 = it is compared. */
  readonly picked: Uint8Array;
  readonly first: number;
  /** An estimate of the keys in all buckets. */
  readonly storeKeys: number;
  readonly peers: readonly ReplicaId[];
  readonly newQuery: () => number;
}

export class Narrowing {
  readonly #host: AntiEntropyHost;
  readonly #options: NarrowingOptions;
  readonly #loss: number;
  readonly #bits: number;
  readonly #bucketKeys: number;
  readonly #unasked: number[] = [];
  readonly #queries = new Map<number, Query>();
  /** Rising. */
  readonly #parts: number[] = [];
  /** False: a peer has not answered, and buckets were given up. */
  isComplete = true;

  constructor(host: AntiEntropyHost, options: NarrowingOptions) {
    const { picked, first, storeKeys } = options;
    this.#host = host;
    this.#options = options;
    this.#loss = host.context.loss;
    const width = widthOfBuckets(host.store);
    this.#bucketKeys = (Math.max(1, storeKeys) * width) / DIGEST_BUCKETS;
    this.#bits = Math.max(0, Math.min(MAX_PART_BITS, Math.ceil(Math.log2(this.#bucketKeys / PART_KEYS))));
    for (let at = picked.indexOf(1); at >= 0; at = picked.indexOf(1, at + 1))
      if ((first + at) % width === 0) this.#unasked.push(first + at);
  }

  get isOver(): boolean {
    return this.#unasked.length + this.#queries.size + this.#parts.length === 0;
  }

  onSums(peer: ReplicaId, reply: SumsReply): void {
    const query = this.#queries.get(reply.query);
    if (query === undefined || reply.loss !== this.#loss || !this.#options.peers.includes(peer)) return;
    if (reply.sums.length === query.buckets.length * 2 ** this.#bits * SUM_BYTES) query.replies.set(peer, reply);
  }

  onGone(peer: ReplicaId): void {
    if (this.#options.peers.includes(peer) && this.#unasked.length + this.#queries.size > 0) this.#giveUp();
  }

  #giveUp(): void {
    this.isComplete = false;
    this.#unasked.length = 0;
    this.#queries.clear();
  }

  /** Compares the oldest answers, and asks for further sums. */
  step(): void {
    const { context, pace, answerTime } = this.#host;
    let summed = 0;
    for (const [number, query] of this.#queries) {
      const isAnswered = query.replies.size === this.#options.peers.length;
      if (!isAnswered && answerTime.endsWait(number, query.askedTick, context.tick)) this.#giveUp();
      if (!isAnswered || summed > PARTS_KEYS) break;
      this.#queries.delete(number);
      this.#compare(query);
      summed += query.buckets.length * this.#bucketKeys;
    }
    const count = Math.min(MAX_QUERY_BUCKETS, Math.ceil(PARTS_KEYS / this.#bucketKeys));
    for (let asked = 0; asked < 2 && this.#unasked.length > 0 && pace.mayList; asked++) {
      if (this.#queries.size < MAX_QUERIES && this.#parts.length < PARTS_KEYS)
        this.#ask(this.#unasked.splice(0, count));
    }
  }

  #ask(buckets: readonly number[]): void {
    const { context, pace } = this.#host;
    const query = this.#options.newQuery();
    pace.takeListed((buckets.length * this.#bucketKeys) / SUMMED_PER_LISTED);
    this.#queries.set(query, { buckets, replies: new Map(), askedTick: context.tick });
    for (const peer of this.#options.peers) {
      const sent = this.#host.send(peer, { type: "sums-query", loss: this.#loss, query, bits: this.#bits, buckets });
      if (!sent) this.#giveUp();
    }
  }

  #compare({ buckets, replies }: Query): void {
    const { store, context, slots, ranges } = this.#host;
    const perBucket = 2 ** this.#bits;
    const own = store.bulk.sumParts(buckets, this.#bits, context.lossAll);
    const picked = new Uint8Array(buckets.length * perBucket);
    for (const { sums, open } of replies.values()) {
      // A peer that is restoring all its keys repairs itself. But if both do, only the lists show what that means (P31).
      if (!open) pickDifferences(own, sums, picked);
      else if (context.lossOpen) picked.fill(1);
    }
    // This replica's state may be about to change (F15).
    if (slots.isFrozen || ranges.isFrozenAmong(buckets[0] ?? 0, (buckets.at(-1) ?? 0) + 1)) picked.fill(1);
    for (let at = 0; at < picked.length; at++) {
      if (picked[at] === 1 || lacksVote(own, at))
        this.#parts.push((buckets[Math.floor(at / perBucket)] ?? 0) * perBucket + (at % perBucket));
    }
  }

  /** The next parts to list. Null while they are few, and more can follow. */
  takeRange(): BucketRange | null {
    const [bits, partKeys] = [this.#bits, this.#bucketKeys / 2 ** this.#bits];
    // A part that differs has at least one key.
    const most = Math.max(1, Math.floor(RANGE_KEYS / Math.max(1, partKeys)));
    if (this.#parts.length < (this.#unasked.length + this.#queries.size > 0 ? most : 1)) return null;
    const numbers = this.#parts.splice(0, most);
    const [first = 0, last = 0] = [numbers[0], numbers.at(-1)].map((part = 0) => Math.floor(part / 2 ** bits));
    return { first, end: last + 1, keys: numbers.length * Math.max(1, partKeys), parts: { bits, numbers } };
  }
}
