/**
 * The newer cluster maps that contacts have sent and that this node has not followed yet (M14). Most such doubts end by
 * themselves: a peer connects, or the node finds the map among its own votes. So the maps are judged again and again, and
 * only a doubt that lasts is reported.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { ClusterMap } from "../map/cluster-map.ts";
import type { KnownMap } from "../map/known-map.ts";
import { doubtAbout, isVouchedBy, judgeMap, type MapStanding } from "./map-trust.ts";

/** A map, with the disk that its sender had. */
export interface Offer {
  readonly sender: string;
  readonly storageId: string | undefined;
  readonly map: ClusterMap;
  readonly bytes: Uint8Array;
}

export interface MapOffersParts {
  readonly map: KnownMap;
  readonly clock: Clock;
  /** See ReplicaSet. */
  readonly replicas: {
    readVotedMaps(each: (bytes: Uint8Array) => void): void;
    suspend(reason: string | null): void;
  };
  standingFor(offer: Offer): Omit<MapStanding, "hasVoted">;
  /** True if the senders can vouch for a map together, although this node knows none of their disks. */
  areHomeMajority(offers: readonly Offer[]): boolean;
  onAlarm(text: string): void;
}

interface Doubt {
  readonly offer: Offer;
  hasVoted: boolean;
  looks: number;
}

const LOOK_TICKS = 200;
/**
 * Ten seconds: peers need up to eight to give up a dead connection and open another one. An event-loop stall counts as
 * one look, however long it was.
 */
const LOOKS_BEFORE_ALARM = 50;
/** With more senders, the oldest offer is dropped. */
const MOST_DOUBTS = 64;

export class MapOffers {
  readonly #parts: MapOffersParts;
  /** By sender, so that the map of one sender cannot end the doubt that another one has raised. */
  readonly #doubts = new Map<string, Doubt>();
  #timer: TimerHandle | null = null;

  constructor(parts: MapOffersParts) {
    this.#parts = parts;
  }

  take(offer: Offer): void {
    const doubts = this.#doubts;
    doubts.set(offer.sender, { offer, hasVoted: false, looks: doubts.get(offer.sender)?.looks ?? 0 });
    this.judge();
    const [oldest = ""] = doubts.keys();
    if (doubts.size > MOST_DOUBTS) doubts.delete(oldest);
    this.#investigate();
  }

  /** Follows the maps that can be trusted by now. The replicas are suspended while any other map requires it. */
  judge(): void {
    if (this.#doubts.size === 0) return;
    const { map, replicas } = this.#parts;
    let reason: string | null = null;
    for (const { offer, hasVoted } of this.#doubts.values()) {
      const verdict = judgeMap(offer.map, {
        ...this.#parts.standingFor(offer),
        hasVoted: hasVoted || this.#isSeconded(offer),
      });
      if (verdict === "follow") map.adopt(offer.map, offer.bytes);
      if (offer.map.version <= map.version) this.#doubts.delete(offer.sender);
      else if (verdict === "suspend") reason ??= doubtAbout(offer.sender);
    }
    replicas.suspend(reason);
  }

  #isSeconded({ map }: Offer): boolean {
    if (this.#parts.map.slots !== null) return false; // the lineage decides
    const offers = [...this.#doubts.values()].map(({ offer }) => offer);
    return this.#parts.areHomeMajority(offers.filter(({ bytes }) => isVouchedBy(bytes, map)));
  }

  #investigate(): void {
    if (this.#doubts.size === 0) return;
    const { map, clock, replicas } = this.#parts;
    this.#timer ??= clock.after(LOOK_TICKS, () => this.#look());
    if (map.slots !== null) return; // the lineage decides
    replicas.readVotedMaps((voted) => {
      for (const doubt of this.#doubts.values()) doubt.hasVoted ||= isVouchedBy(voted, doubt.offer.map);
      clock.defer(() => this.judge());
    });
  }

  #look(): void {
    this.#timer = null;
    this.judge();
    for (const [sender, doubt] of this.#doubts) {
      if (++doubt.looks === LOOKS_BEFORE_ALARM) this.#parts.onAlarm(doubtAbout(sender));
    }
    this.#investigate();
  }

  close(): void {
    this.#doubts.clear();
    this.#timer?.cancel();
  }
}
