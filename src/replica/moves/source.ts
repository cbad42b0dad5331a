/**
 * The sending side of a move: it lists what this replica holds of some slots, and sends entries. It answers replicas of
 * the group to which the slots move, and replicas of its own group that have not imported the slots yet.
 */
import { rangeOfSlot, type SlotInterval } from "../../map/cluster-map.ts";
import { EntrySource } from "./entry-source.ts";
import type { HorizonsQuery, KeysQuery, Member, PagePlace } from "./exchange.ts";
import { UNUSABLE_HASH, type Wanted } from "./parts.ts";
import type { KeyPage } from "./slot-index.ts";
import type { SourceHost } from "./source-host.ts";

const KEYS_PER_PAGE = 500;

interface Asked {
  readonly from: Member;
  readonly query: KeysQuery;
}

export class Source {
  readonly #host: SourceHost;
  /** Queries about a range that is being indexed, or about to be frozen. One for each replica that asks. */
  #waiting: Asked[] = [];
  readonly entries: EntrySource;

  constructor(host: SourceHost) {
    this.#host = host;
    this.entries = new EntrySource(host);
  }

  get isWorking(): boolean {
    return this.#waiting.length > 0 || this.entries.isReadingAhead;
  }

  onKeysQuery(from: Member, query: KeysQuery): void {
    const { group, open, isWhole } = this.#host;
    if (from.group === group) {
      // The other replica will vote with what it gets, so nothing may be missing here.
      const isReady = isWhole() && open.isOpenIn(query);
      this.#list(from, query, isReady ? "chosen" : null, false);
      return;
    }
    const map = this.#host.map();
    const range = map === null ? null : rangeOfSlot(map, query.first);
    const isLeaving = range !== null && range.group === group && range.to === from.group && range.last >= query.last;
    if (!isLeaving) this.#list(from, query, null, false);
    else if (range.stage !== "close") this.#list(from, query, "newest", range.stage === "take");
    else if (this.#host.isFrozen(range)) this.#list(from, query, "newest", true);
    else if (this.#host.index.hasChanges(query, query.from)) this.#list(from, query, "newest", false);
    else {
      // Nothing has changed since the last answer. The next answer waits until the range is frozen, and is then final.
      this.#defer(from, query);
    }
  }

  #defer(from: Member, query: KeysQuery): void {
    this.#waiting = this.#waiting.filter((one) => one.from.replica !== from.replica || one.from.group !== from.group);
    this.#waiting.push({ from, query });
  }

  /** Answers the queries that need not wait any longer. */
  answerWaiting(): void {
    for (const { from, query } of this.#waiting.splice(0)) this.onKeysQuery(from, query);
  }

  /** `wanted`: null = this replica cannot list the slots now. */
  #list(from: Member, query: KeysQuery, wanted: Wanted | null, isFinal: boolean): void {
    if (wanted !== null && !this.#host.index.has(query)) {
      this.#defer(from, query);
      return;
    }
    const page = wanted === null ? null : this.#page(query, query.from, wanted);
    const isUsable = page?.keys.every(({ hash }) => hash !== UNUSABLE_HASH) ?? false;
    const answer = page !== null && isUsable ? { isListed: true, ...page } : { isListed: false, keys: [], next: null };
    const changes = page === null || wanted === "chosen" ? null : this.#host.index.placeOfChanges;
    this.#host.send(from, { type: "keys", query: query.query, isFinal, changes, ...answer });
  }

  #page(slots: SlotInterval, from: PagePlace, wanted: Wanted): KeyPage | null {
    const { index } = this.#host;
    index.settle(slots);
    const page = index.page(slots, from, Math.min(KEYS_PER_PAGE, this.#host.mostPageKeys));
    if (page === null || wanted === "newest") return page;
    const names = page.keys.map(({ key }) => key);
    return { keys: this.#host.held.of(names, wanted).filter((one) => one !== null), next: page.next };
  }

  onHorizonsQuery(from: Member, { query, first, last }: HorizonsQuery): void {
    const { group, open, notes, isWhole, send } = this.#host;
    const isReady = from.group === group && isWhole() && open.isOpenIn({ first, last });
    send(from, { type: "horizons", query, horizons: isReady ? notes.horizonsOf({ first, last }) : [] });
  }

  clear(): void {
    this.#waiting = [];
    this.entries.clear();
  }
}
