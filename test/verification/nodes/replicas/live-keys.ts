/** The keys that certainly have a value, by the records of all voters. A replica that imports their slots must hold them (M8). */
import { slotOfName } from "../../../../src/base/hash-slot.ts";
import { databaseOf, isDataKey, type Key } from "../../../../src/base/key.ts";
import { CLASS_LIVE, CLASS_PAGE, expiryTimeOf, isPinned } from "../../../../src/codec/record.ts";
import type { SlotInterval } from "../../../../src/map/cluster-map.ts";
import { ABSENT_HASH } from "../../../../src/paxos/plog.ts";
import type { Recorded } from "./records.ts";

interface Life {
  readonly slot: number;
  /** By group, the highest position that a replica has recorded as chosen. */
  readonly chosen: Map<number, number>;
  /** The highest position with an entry that may be collected. */
  mortal: number;
}

/** True if a collection may forget the key (F12). */
export function isMortal({ header }: Recorded): boolean {
  const isLive = header[0] === CLASS_LIVE || header[0] === CLASS_PAGE;
  return !isLive || (expiryTimeOf(header) !== 0 && !isPinned(header));
}

export class LiveKeys {
  readonly #keys = new Map<Key, Life>();
  /** By database, the highest horizon that any replica has learned. */
  readonly #flushed = new Map<number, number>();

  /** `key` has no namespace. */
  onRecord(key: Key, group: number, record: Recorded): void {
    const { position, head } = record;
    if (head === null || !isDataKey(key)) return;
    const life = this.#keys.get(key) ?? { slot: slotOfName(key), chosen: new Map<number, number>(), mortal: 0 };
    this.#keys.set(key, life);
    if (isMortal(record)) life.mortal = Math.max(life.mortal, position);
    const chosen = head.chosen ? position : head.baseHash === ABSENT_HASH ? 0 : position - 1;
    life.chosen.set(group, Math.max(life.chosen.get(group) ?? 0, chosen));
  }

  onFlush(database: number, horizon: number): void {
    this.#flushed.set(database, Math.max(this.#flushed.get(database) ?? 0, horizon));
  }

  /** What `group` inherits in these slots: the keys, with the positions that other groups have chosen. */
  *inheritedBy(group: number, { first, last }: SlotInterval): Generator<readonly [Key, number]> {
    for (const [key, { slot, chosen, mortal }] of this.#keys) {
      if (slot < first || slot > last) continue;
      const position = Math.max(0, ...[...chosen].filter(([by]) => by !== group).map(([, at]) => at));
      if (position > Math.max(mortal, this.#flushed.get(databaseOf(key)) ?? 0)) yield [key, position];
    }
  }
}
