/** Implements `NameAccess` for a store in memory, by a walk over all keys. native/index/name_index.cc has the same rules. */
import { slotOfName } from "../../base/hash-slot.ts";
import { hashKey } from "../../base/hash.ts";
import type { Key } from "../../base/key.ts";
import { CLASS_LIVE, expiryTimeOf, hasIntent, kindOf, outlinedVersion } from "../../codec/record.ts";
import type { NameAccess, StoredNames, StoredRange, StoredTally } from "../../storage/names.ts";
import { keyInNamespace, NAMESPACE_BITS } from "../../storage/namespace.ts";
import { KINDS } from "../../values/content.ts";
import { partOfPage, RANKS } from "../../values/key-lists.ts";
import type { MemoryRecord } from "./memory-disk.ts";

const [FLAG_CHOSEN, FLAG_LEARNER] = [1, 2];
const VOTES_FROM_AT = 56;
const NEVER = 0xffff_ffff;

type Records = readonly Pick<MemoryRecord, "position" | "current" | "corrupt">[];

/** The headers of which one describes the key's value. */
type Presence = readonly Uint8Array[] | "doubtful";

export class MemoryNames implements NameAccess {
  readonly #keys: () => Iterable<readonly [Key, Records]>;

  constructor(keys: () => Iterable<readonly [Key, Records]>) {
    this.#keys = keys;
  }

  listNames(prefix: string, from: number, limit: number, slots?: ArrayBuffer): StoredNames {
    const present = this.#present((key) => key.startsWith(prefix));
    const wanted = slots === undefined ? null : new Uint8Array(slots);
    const all = [...present.keys()].filter((key) => rankOf(key) >= from && wanted?.[slotOfName(key)] !== 0);
    all.sort((a, b) => rankOf(a) - rankOf(b));
    const { keys, next } = partOfPage({ keys: all, ranks: all.map(rankOf), next: RANKS }, 0, limit);
    return { keys, facts: keys.flatMap((key) => [rankOf(key), ...factsOf(present.get(key))]), next };
  }

  rangeNames(low: string, high: string, reverse: boolean, limit: number, slots?: ArrayBuffer): StoredRange {
    const present = this.#present((key) => low <= key && key < high);
    const wanted = slots === undefined ? null : new Uint8Array(slots);
    const all = [...present.keys()].filter((key) => wanted?.[slotOfName(key)] !== 0).sort();
    if (reverse) all.reverse();
    const [keys, next] = [all.slice(0, limit), all[limit]];
    return {
      keys,
      facts: keys.flatMap((key) => [0, ...factsOf(present.get(key))]),
      versions: keys.map((key) => versionOf(present.get(key))),
      rest: next === undefined ? null : reverse ? `${next}\0` : next,
    };
  }

  tallyNames(database: string): StoredTally {
    const bySlot = new Map<number, readonly number[]>();
    const doubtful: Key[] = [];
    for (const [key, presence] of this.#present((key) => key.startsWith(database))) {
      const [keys = 0, sum = 0] = bySlot.get(slotOfName(key)) ?? [];
      bySlot.set(slotOfName(key), [keys + 1, (sum + hashKey(key)) >>> 0, 0]);
      if (presence === "doubtful") doubtful.push(key);
    }
    const slots = [...bySlot.keys()].sort((a, b) => a - b);
    return { slots, tallies: slots.flatMap((slot) => bySlot.get(slot) ?? []), doubtful };
  }

  #present(isWanted: (stored: Key) => boolean): Map<Key, Presence> {
    const present = new Map<Key, Presence>();
    for (const [key, records] of this.#keys()) {
      const presence = isWanted(key) ? presenceOf(records) : null;
      if (presence !== null) present.set(keyInNamespace(key), presence);
    }
    return present;
  }
}

function rankOf(key: Key): number {
  return hashKey(key) >>> NAMESPACE_BITS;
}

function isPlain({ current, position }: Records[number]): boolean {
  const flags = current[1] ?? 0;
  const votesFrom = new DataView(current.buffer, current.byteOffset).getBigUint64(VOTES_FROM_AT, true);
  return (flags & FLAG_LEARNER) === 0 && !hasIntent(current) && votesFrom <= position + (flags & FLAG_CHOSEN);
}

function presenceOf(records: Records): Presence | null {
  const [base, top] = [records[0], records.at(-1)];
  if (base === undefined || top === undefined) return null;
  if (base.corrupt || top.corrupt || !isPlain(top)) return "doubtful";
  const isLive = top.current[0] === CLASS_LIVE;
  if (((top.current[1] ?? 0) & FLAG_CHOSEN) !== 0) return isLive ? [top.current] : null;
  const wasLive = base.position + 1 === top.position && isPlain(base) && base.current[0] === CLASS_LIVE;
  return isLive && wasLive ? [base.current, top.current] : "doubtful";
}

function factsOf(presence: Presence = "doubtful"): readonly [liveUntil: number, kind: number] {
  if (presence === "doubtful") return [0, 0];
  const [kind = "string", other = kind] = presence.map(kindOf);
  const seconds = presence.map((header) => ((expiryTimeOf(header) ?? 1) || NEVER) - 1);
  return kind === other ? [Math.min(...seconds), KINDS.indexOf(kind)] : [0, 0];
}

function versionOf(presence: Presence = "doubtful"): number {
  const newest = presence === "doubtful" ? undefined : presence.at(-1);
  return newest === undefined ? 0 : outlinedVersion(newest);
}
