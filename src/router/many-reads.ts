/**
 * Reads many keys as one operation, at all replicas of this node (P39). It takes all entries at one moment, and then asks
 * each group whether they were the newest ones. The keys of other groups are exceptions, like those that a replica declines.
 */
import type { Clock } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { Entry } from "../paxos/entry.ts";
import type { ManyKeysReader } from "../replica/service.ts";

const KEYS_PER_LOAD = 256;
/** The read ends early at these, because the caller keeps all values in memory, and does not know those of exceptions. */
const MAX_EXCEPTIONS = 128;
const MAX_BYTES = 4 << 20;

export interface ManyReadsParts {
  readonly clock: Clock;
  /** The group whose replica at this node serves the key, or -1. */
  localGroupOf(key: Key): number;
  /** Null for -1, and while the replica cannot read many keys. */
  readerOf(group: number, how: "past" | "strong"): ManyKeysReader | null;
}

type Done = (first: readonly (Entry | null)[], isStrong: boolean) => void;

/** The keys of one group, and their indexes among all. */
interface Share {
  readonly group: number;
  readonly keys: Key[];
  readonly indexes: number[];
}

export class ManyReads {
  readonly #parts: ManyReadsParts;

  constructor(parts: ManyReadsParts) {
    this.#parts = parts;
  }

  /** See TransactionHost. */
  read(
    keys: readonly Key[],
    wanted: "past" | "strong" | "joint" | "stored",
    done: Done,
    when: "later" | "at-once" = "later",
  ): void {
    const parts = this.#parts;
    // Single strong reads of all clients share their messages.
    const groupOf = (key: Key): number => (keys.length === 1 && wanted !== "past" ? -1 : parts.localGroupOf(key));
    const groups = wanted === "joint" ? keys.map(groupOf) : [];
    const mayBeJoint = (): boolean => distinct(groups).every((group) => parts.readerOf(group, "strong") !== null);
    const how = wanted === "past" || (wanted === "joint" && !mayBeJoint()) ? "past" : "strong";
    const entries = firstEntries(
      keys,
      (at) => (groups[at] ??= groupOf(keys[at] as Key)),
      (group) => parts.readerOf(group, how),
      wanted === "stored" ? wanted : how,
    );
    const needsPeers = (group: number): boolean => parts.readerOf(group, how)?.isMajority() !== true;
    const asked = (at: number): number => (entries[at] === null ? -1 : (groups[at] ?? -1));
    const mustAsk = how === "strong" && distinct(groups).some(needsPeers);
    const shares = mustAsk ? [...sharesOf(keys, 0, entries.length, asked)] : [];
    let left = shares.length;
    if (left === 0 && when === "at-once") done(entries, how === "strong");
    else if (left === 0) parts.clock.defer(() => done(entries, how === "strong"));
    for (const [group, share] of shares) {
      const positions = share.indexes.map((at) => entries[at]?.position ?? 0);
      parts.readerOf(group, how)?.confirm(share.keys, positions, (doubted) => {
        for (const at of doubted?.flatMap((one) => share.indexes[one] ?? []) ?? share.indexes) entries[at] = null;
        if (--left === 0) done(entries, true);
      });
    }
  }
}

/** A node has few groups, and neighbours usually have the same one. */
function distinct(groups: readonly number[]): number[] {
  const all: number[] = [];
  for (const group of groups) if (group !== all[0] && !all.includes(group)) all.push(group);
  return all;
}

function firstEntries(
  keys: readonly Key[],
  groupAt: (at: number) => number,
  readerOf: (group: number) => ManyKeysReader | null,
  how: "past" | "strong" | "stored",
): (Entry | null)[] {
  const entries: (Entry | null)[] = [];
  let [exceptions, bytes] = [0, 0];
  while (entries.length < keys.length) {
    const [from, end] = [entries.length, Math.min(entries.length + KEYS_PER_LOAD, keys.length)];
    while (entries.length < end) entries.push(null);
    for (const [group, share] of sharesOf(keys, from, end, groupAt))
      readerOf(group)
        ?.entries(share.keys, how)
        .forEach((entry, at) => (entries[share.indexes[at] ?? 0] = entry));
    for (let at = from; at < end; at++) {
      bytes += (keys[at]?.length ?? 0) + (entries[at]?.bytes.length ?? 0);
      if (entries[at] === null) exceptions++;
      if (exceptions >= MAX_EXCEPTIONS || bytes >= MAX_BYTES) return entries.slice(0, at + 1);
    }
  }
  return entries;
}

/** Leaves out the keys whose group is -1. */
function sharesOf(
  keys: readonly Key[],
  from: number,
  end: number,
  groupAt: (at: number) => number,
): Map<number, Share> {
  const shares = new Map<number, Share>();
  let share: Share | undefined;
  for (let at = from; at < end; at++) {
    const key = keys[at];
    const group = groupAt(at);
    if (key === undefined || group < 0) continue;
    if (share?.group !== group) share = shares.get(group);
    if (share === undefined) shares.set(group, (share = { group, keys: [], indexes: [] }));
    share.keys.push(key);
    share.indexes.push(at);
  }
  return shares;
}
