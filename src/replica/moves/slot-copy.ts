/**
 * The receiving side of a move (M3, M8): a replica of the new group makes its records of some slots equal to those of
 * another replica, the source. Until the replica has imported the slots, it has no vote in them, so it may store and
 * delete whatever the source shows. Any source will do, because the digest in the map decides whether the copy is
 * complete.
 *
 * If the old group has dropped the slots already, the source is a member of the replica's own group that has imported
 * them. That member may have taken part in later decisions, but it holds everything that the old group has decided.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { bytesOfPage, type KeyEntry } from "../../codec/entry-page.ts";
import { PAGE } from "../common/page-reader.ts";
import type { SlotHorizon, SlotInterval, SlotRange } from "../../map/cluster-map.ts";
import { matchEntries } from "./entry-match.ts";
import {
  type EntriesReply,
  FIRST_PAGE,
  type HeldKey,
  type HorizonsReply,
  type KeysReply,
  type Member,
  type MoveMessage,
  type PagePlace,
} from "./exchange.ts";

/** Queries that are open at a time, while all keys are compared. */
const MAX_QUERIES = 6;
/** If at least this many keys differed, the next comparison begins at once. */
const MANY_KEYS = 100;
/** Pause between two comparisons while the old group serves. */
const PAUSE_TICKS = 500;
/** A query without an answer is repeated after this time. After MAX_REPEATS repetitions, another replica is asked. */
const ANSWER_TICKS = 250;
const MAX_REPEATS = 3;
/** Limit for repeated queries of entries. It is higher, because a large value can take long on a busy network. */
const MAX_ENTRY_REPEATS = 40;
/** Each silent source doubles these limits, up to this factor. Otherwise no copy would end while all sources are slow. */
const MOST_PATIENCE = 32;
/** Pause after a source could not answer. */
const RETRY_TICKS = 20;
/** Pauses while the store is out of space. They double, because the entries are fetched again after each pause. */
const FIRST_FULL_TICKS = 50;
const MAX_FULL_TICKS = 2000;
/** One step compares about so many own keys with the list of the source. A usual range needs one step. */
const MOST_EXAMINED = 32_768;

export interface CopyHost {
  readonly self: Member;
  /** The newest entry that is recorded of each key, null = none. A damaged record has a hash of -1. */
  held(keys: readonly Key[]): readonly (HeldKey | null)[];
  /** Begins to find the keys for `keysOf`. */
  prepare(slots: SlotInterval): void;
  /** All keys of the slots that may have a record here. Null if they are not known yet. */
  keysOf(slots: SlotInterval): readonly Key[] | null;
  /** True if it is known that the slots have no record here. */
  isEmpty(slots: SlotInterval): boolean;
  /** Digest of what is recorded in the slots, for the attempt `token` to close them. Null if it is not known yet. */
  digestOf(slots: SlotInterval, token: number): string | null;
  /**
   * Stores `entries` as chosen, in place of all records of their keys, and deletes the records of the keys in
   * `dropped`. Returns the entries that have found no space. If there is none, calls `done` when all is durable.
   * `areNew`: no entry's key has a record.
   */
  write(entries: readonly KeyEntry[], dropped: readonly Key[], done: () => void, areNew: boolean): readonly KeyEntry[];
  /** True if this replica has lost all state and was not restored yet (P31). */
  hasOpenLoss(): boolean;
  /** True while this replica has a write that is not durable yet, in any of the slots that it is importing. */
  isWriting(): boolean;
  /** False while the copy has to rest, so that clients come first. Only called while the old group serves. */
  mayFetch(): boolean;
  /** The entries to ask for with one query, or the keys to delete with one batch. 0 while many writes wait for the disk. */
  pageKeys(): number;
  /** Records the import. `done` is called when the record is durable, and this replica may vote from then on. */
  import(horizons: readonly SlotHorizon[], done: () => void): void;
  /** A number that was not used before, also not before a restart. */
  newNumber(): number;
  /** Returns false if the message was not sent. */
  send(to: Member, message: MoveMessage): boolean;
}

type Query = Extract<MoveMessage, { readonly type: `${string}-query` }>;

/** One comparison with a source. */
interface Round {
  readonly source: Member;
  /** True if all keys of the slots are compared, false if only those that have changed since the last comparison. */
  readonly isComplete: boolean;
  /** The place in the source's list of changes at which the next comparison with this source begins. */
  changes: PagePlace | null;
  /** The horizons of the slots, if the source is in this replica's own group. Null = not known yet. */
  horizons: readonly SlotHorizon[] | null;
  /** Where the next page of keys begins. Null: all keys were listed. */
  from: PagePlace | null;
  /** The open queries, oldest first. At most one of them asks for something other than entries. */
  readonly queries: Query[];
  /** The oldest query is repeated at this tick. */
  againTick: number;
  repeats: number;
  /** How often in succession the query could not be sent. */
  unsent: number;
  /**
   * The slots had no record here when the first list came, and this is a list of all keys. So nothing is compared or
   * deleted. Null before that list.
   */
  isFirstCopy: boolean | null;
  /** All keys that the source has listed, unless this is a first copy. */
  readonly seen: Set<Key>;
  /** Keys that the source does not hold, and that are still to be deleted. */
  readonly gone: Key[];
  /** Listed entries that this replica lacks and has not asked for yet. */
  readonly wanted: HeldKey[];
  /** Number of listed entries that this replica lacked. */
  differing: number;
  /** The source did not send all that it had listed. */
  hasGaps: boolean;
  /** The source's list cannot change any more, and this replica has recorded all that it lists. */
  isFinal: boolean;
  /** The next slot in which to look for keys that the source does not hold. */
  uncleanSlot: number;
}

export class SlotCopy {
  readonly slots: SlotInterval;
  readonly #host: CopyHost;
  #range: SlotRange;
  #sources: readonly Member[] = [];
  /** Index of the next source, to be taken modulo the number of sources. */
  #next = 0;
  #round: Round | null = null;
  /**
   * Result of the last comparison: this replica equals `source`, except for the keys that the source lists as changed
   * from `changes` on.
   */
  #compared: { readonly source: Member; readonly changes: PagePlace } | null = null;
  #tick = 0;
  /** The next round, or the next query, does not begin before this tick. */
  #waitTick = 0;
  #patience = 1;
  #fullTicks = FIRST_FULL_TICKS;
  /** The entries that probably fit into an answer. With more, the queries would advance at distant slots. 0 = not known. */
  #fittingKeys = 0;
  /** No round has ended since the stage changed. */
  #isFirstRound = true;
  /** The source no longer takes part in these slots, and has sent all that it holds. */
  #isSourceDone = false;
  /** The import is recorded, or the copy has ended. Nothing else is written from then on. */
  #isOver = false;
  /** Number of keys that differed in the last comparison, -1 = none has ended yet. */
  missingKeys = -1;

  constructor(host: CopyHost, range: SlotRange, slots: SlotInterval) {
    this.#host = host;
    this.slots = { first: slots.first, last: slots.last };
    this.#range = range;
  }

  /** Applies the stage that a newer map gives the slots. `sources`: replicas that may have the data. */
  follow(range: SlotRange, sources: readonly Member[]): void {
    const isSame = range.stage === this.#range.stage && range.token === this.#range.token;
    this.#range = range;
    this.#sources = sources;
    if (isSame || this.#isOver) return;
    if (this.#mayImport()) {
      this.#import([{ ...this.slots, horizon: range.content?.horizon ?? 0 }]);
      return;
    }
    if (range.stage !== "take") this.#isSourceDone = false;
    // A source that is slow to answer may be dead.
    if ((this.#round?.repeats ?? 0) > 0) this.#next++;
    this.#round = null;
    this.#waitTick = 0;
    this.#isFirstRound = true;
    this.beat(this.#tick);
  }

  /** Digest of what is recorded here, empty = not known yet, or not needed. */
  get digest(): string {
    const { stage, token = 0 } = this.#range;
    if (stage !== "close" && stage !== "take") return "";
    return (this.#host.isWriting() ? null : this.#host.digestOf(this.slots, token)) ?? "";
  }

  /** Nothing more comes from the source, as far as this replica knows. */
  get isCurrent(): boolean {
    return this.#isSourceDone && !this.#host.isWriting();
  }

  /**
   * Ends the copy, because nobody needs it any more. It writes nothing from here on, even if an earlier write ends
   * later.
   */
  end(): void {
    this.#isOver = true;
    this.#round = null;
  }

  /** Called every few ticks. */
  beat(tick: number): void {
    this.#tick = tick;
    if (this.#isOver || tick < this.#waitTick) return;
    const round = this.#round;
    if (round === null) {
      // Otherwise the records would change during the comparison.
      if (!this.#host.isWriting()) this.#begin();
      return;
    }
    const [oldest] = round.queries;
    if (oldest === undefined || tick < round.againTick) this.#ask(round);
    else {
      const most = oldest.type === "entries-query" ? MAX_ENTRY_REPEATS : MAX_REPEATS;
      const isAwaited = this.#range.stage === "close" || this.#range.stage === "take";
      const isSilent = ++round.repeats > most * (isAwaited ? 1 : this.#patience);
      if (isSilent && round.unsent === 0) this.#patience = Math.min(MOST_PATIENCE, 2 * this.#patience);
      if (isSilent || round.unsent > MAX_REPEATS) this.#giveUp();
      else this.#send(round, oldest);
    }
  }

  #begin(): void {
    if (this.#isSourceDone) this.#next++;
    this.#isSourceDone = false;
    const own = this.#sources.filter(({ group }) => group === this.#host.self.group);
    const sources = this.#host.hasOpenLoss() ? own : this.#sources;
    const source = sources[this.#next % Math.max(1, sources.length)];
    if (source === undefined) return;
    // The index gets ready while the source makes its lists.
    this.#host.prepare(this.slots);
    const changes = isEqual(this.#compared?.source, source) ? (this.#compared?.changes ?? null) : null;
    this.#round = {
      source,
      isComplete: changes === null,
      changes: null,
      horizons: null,
      from: changes ?? FIRST_PAGE,
      queries: [],
      againTick: 0,
      repeats: 0,
      unsent: 0,
      isFirstCopy: null,
      seen: new Set(),
      gone: [],
      wanted: [],
      differing: 0,
      hasGaps: false,
      isFinal: true,
      uncleanSlot: changes === null ? this.slots.first : this.slots.last + 1,
    };
    this.#ask(this.#round);
  }

  /** Ends the round without a result. The next one uses the next source. */
  #giveUp(): void {
    this.#next++;
    this.#compared = null;
    this.#round = null;
    this.#waitTick = this.#tick + RETRY_TICKS;
  }

  #isOwn({ source }: Round): boolean {
    return source.group === this.#host.self.group;
  }

  /**
   * Sends the next queries of the round, or ends the round. A list of changes can name a key twice, so there each step
   * waits until the one before is durable.
   */
  #ask(round: Round): void {
    const { queries, isComplete } = round;
    if (this.#tick < this.#waitTick || (!isComplete && this.#host.isWriting())) return;
    if (round.from === null && round.wanted.length + queries.length === 0) {
      if (!this.#host.isWriting()) this.#end(round);
      return;
    }
    // Clients come first; the next beat tries again.
    while (queries.length < (isComplete ? MAX_QUERIES : 1) && (this.#range.stage !== "copy" || this.#host.mayFetch())) {
      const query = this.#nextQuery(round);
      if (query === null) return;
      queries.push(query);
      this.#send(round, query);
    }
  }

  #nextQuery(round: Round): Query | null {
    const [host, { slots }, { from, wanted }] = [this.#host, this, round];
    const pageKeys = Math.min(host.pageKeys(), this.#fittingKeys || Infinity);
    if (pageKeys === 0 || (this.#fittingKeys === 0 && round.queries.length > 0)) return null;
    if (wanted.length >= (from === null ? 1 : pageKeys))
      return { type: "entries-query", query: host.newNumber(), keys: wanted.splice(0, pageKeys) };
    if (from === null || round.queries.some(({ type }) => type !== "entries-query")) return null;
    if (this.#isOwn(round) && round.horizons === null)
      return { type: "horizons-query", query: host.newNumber(), ...slots };
    return { type: "keys-query", query: host.newNumber(), ...slots, from };
  }

  /** A repeated query keeps its number, so that a late answer counts too. */
  #send(round: Round, query: Query): void {
    const isSent = this.#host.send(round.source, query);
    if (query !== round.queries[0]) return;
    // A dead node must not delay the search for another source.
    round.againTick = this.#tick + (isSent ? ANSWER_TICKS : RETRY_TICKS);
    round.unsent = isSent ? 0 : round.unsent + 1;
  }

  /** Closes the query with this number. Null if it is not open. */
  #roundOf(number: number): Round | null {
    const round = this.#round;
    const at = round?.queries.findIndex(({ query }) => query === number) ?? -1;
    if (this.#isOver || round === null || at < 0) return null;
    round.queries.splice(at, 1);
    round.repeats = 0;
    if (at === 0) round.againTick = this.#tick + ANSWER_TICKS;
    return round;
  }

  onHorizons({ query, horizons }: HorizonsReply): void {
    const round = this.#roundOf(query);
    if (round === null) return;
    if (!covers(horizons, this.slots)) {
      this.#giveUp();
      return;
    }
    round.horizons = horizons;
    // After a state loss, keys are not copied. Each one is restored with its vote, when all members of the group were
    // polled about it (P31).
    if (this.#host.hasOpenLoss()) round.from = null;
    this.#ask(round);
  }

  onKeys({ query, isListed, isFinal, keys, next, changes }: KeysReply): void {
    const round = this.#roundOf(query);
    if (round === null) return;
    if (!isListed) {
      this.#giveUp();
      return;
    }
    round.isFinal &&= isFinal;
    round.from = next;
    round.changes ??= changes;
    const isFirstCopy = (round.isFirstCopy ??= round.isComplete && this.#host.isEmpty(this.slots));
    const held = isFirstCopy ? [] : this.#host.held(keys.map(({ key }) => key));
    for (const [i, listed] of keys.entries()) {
      if (round.isComplete && !isFirstCopy) round.seen.add(listed.key);
      const own = held[i] ?? null;
      if (listed.hash === 0) {
        if (own !== null) round.gone.push(listed.key);
        continue;
      }
      if (own?.position === listed.position && own.hash === listed.hash) continue;
      round.wanted.push(listed);
      round.differing++;
    }
    this.#ask(round);
  }

  onEntries({ query, entries }: EntriesReply): void {
    const sent = this.#round?.queries.find((one) => one.query === query);
    if (sent?.type !== "entries-query") return;
    const round = this.#roundOf(query);
    if (round === null) return;
    if (entries.length > 0)
      this.#fittingKeys = Math.max(1, Math.floor((PAGE.bytes * entries.length) / bytesOfPage(entries)));
    const isOwn = this.#isOwn(round);
    const { usable, rest, isAsListed } = matchEntries(sent.keys, entries, isOwn);
    if (isOwn && usable.length === 0) {
      this.#giveUp(); // this source must send all that it has listed
      return;
    }
    round.isFinal &&= isAsListed;
    const refused = this.#tick < this.#waitTick ? usable : this.#write(usable, [], round.isFirstCopy === true);
    if (refused.length > 0) {
      // Only these are asked for again. A small store may never have space for a whole page at once.
      const keys = new Set(refused.map(({ key }) => key));
      round.wanted.unshift(...sent.keys.filter(({ key }) => keys.has(key)), ...rest);
      return;
    }
    // A large answer comes in parts, and the rest is asked for again. An empty answer means that the source has changed
    // since it listed the keys.
    if (usable.length === 0) {
      round.isFinal = false;
      round.hasGaps = true;
    } else round.wanted.unshift(...rest);
    this.#ask(round);
  }

  /** The round continues when the records are durable, or after a pause if this returns entries that found no space. */
  #write(entries: readonly KeyEntry[], dropped: readonly Key[], areNew = false): readonly KeyEntry[] {
    if (entries.length === 0 && dropped.length === 0) return [];
    assert(!this.#isOver, "a copy writes nothing after its import or its end");
    const refused = this.#host.write(entries, dropped, () => this.beat(this.#tick), areNew);
    if (refused.length > 0) this.#waitTick = this.#tick + this.#fullTicks;
    const isFull = refused.length > 0 && refused.length === entries.length;
    this.#fullTicks = isFull ? Math.min(MAX_FULL_TICKS, this.#fullTicks * 2) : FIRST_FULL_TICKS;
    return refused;
  }

  #end(round: Round): void {
    const { stage } = this.#range;
    if (!this.#clean(round)) return;
    this.missingKeys = round.differing;
    this.#round = null;
    if (this.#isOwn(round)) {
      this.#import(round.horizons ?? []);
      return;
    }
    const { source, changes, hasGaps } = round;
    this.#compared = changes === null || hasGaps ? null : { source, changes };
    if (this.#mayImport()) {
      this.#import([{ ...this.slots, horizon: this.#range.content?.horizon ?? 0 }]);
      return;
    }
    if (!round.isFinal) {
      const isPause = stage === "copy" && round.differing < MANY_KEYS;
      this.#waitTick = isPause ? this.#tick + PAUSE_TICKS : 0;
      // The source may have learned a moment later than this replica that the range is closed, so compare again at
      // once.
      const isFirst = this.#isFirstRound;
      this.#isFirstRound = false;
      if (stage !== "copy" && isFirst) this.#begin();
      return;
    }
    // The copy equals a source that no longer changes, but cannot be imported yet. Either the map with the next stage
    // is on its way, or this source differs from the majority of the old group. So wait, and then compare with the next
    // source.
    this.#isSourceDone = true;
    this.#waitTick = this.#tick + ANSWER_TICKS;
  }

  /** One step of deleting what the source does not hold. Returns true if nothing is left. Otherwise a beat continues. */
  #clean(round: Round): boolean {
    if (round.isFirstCopy === true) return true;
    const { gone } = round;
    const most = this.#host.pageKeys();
    if (gone.length < most) this.#findGone(round);
    const some = gone.slice(Math.max(0, gone.length - most));
    const held = this.#host.held(some);
    const dropped = some.filter((_, i) => (held[i] ?? null) !== null);
    this.#write([], dropped);
    gone.length -= some.length;
    return dropped.length === 0 && gone.length === 0 && round.uncleanSlot > this.slots.last;
  }

  #findGone(round: Round): void {
    this.#host.prepare(this.slots);
    for (let examined = 0; round.uncleanSlot <= this.slots.last && examined < MOST_EXAMINED; round.uncleanSlot++) {
      const keys = this.#host.keysOf({ first: round.uncleanSlot, last: round.uncleanSlot });
      if (keys === null) return;
      for (const key of keys) if (!round.seen.has(key)) round.gone.push(key);
      examined += keys.length;
    }
  }

  /**
   * True if the map names a digest, and this replica's records have the same digest. Then the replica holds all that
   * the old group has decided.
   */
  #mayImport(): boolean {
    const { stage, content } = this.#range;
    if (stage !== "take" || content === undefined || this.#host.hasOpenLoss()) return false;
    return this.digest === content.digest;
  }

  /** Records the import. Nothing else is written to the slots until that record is durable. */
  #import(horizons: readonly SlotHorizon[]): void {
    assert(!this.#isOver, "a copy imports its slots once");
    this.#isOver = true;
    this.#round = null;
    this.#host.import(horizons, () => undefined);
  }
}

function covers(horizons: readonly SlotHorizon[], { first, last }: SlotInterval): boolean {
  let next = first;
  for (const one of horizons) {
    if (one.first !== next) return false;
    next = one.last + 1;
  }
  return next === last + 1;
}

function isEqual(a: Member | undefined, b: Member): boolean {
  return a?.group === b.group && a.replica === b.replica;
}
