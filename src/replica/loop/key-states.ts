/**
 * What this replica holds of many keys, with one call into the engine and without a turn (P39). It handles only the plain
 * case. Any other key is an exception, which the caller reads by itself.
 */
import { keep } from "../../base/byte-pool.ts";
import type { Key } from "../../base/key.ts";
import { stateOf } from "../../codec/key-records.ts";
import { headOf } from "../../codec/record.ts";
import { mayVote } from "../../paxos/acceptor.ts";
import { isBallot } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import { decodeEntry, type Entry } from "../../paxos/entry.ts";
import { isOutline } from "../../paxos/outline.ts";
import type { PLog } from "../../paxos/plog.ts";
import { newestRecord, resultAt } from "../../storage/loaded-key.ts";
import type { LoadedKey } from "../../storage/store.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import type { FastPath } from "../fast/fast-path.ts";
import type { OpenSlots } from "../gate/open-slots.ts";
import type { HashRanges } from "../gate/ranges.ts";
import { rangeOfBucket } from "../gate/survey.ts";
import type { HeldKeys } from "../joint/held-keys.ts";
import type { InstanceTable } from "./instance-table.ts";
import type { Loader } from "./loader.ts";

export interface KeyStatesParts {
  readonly context: Context;
  readonly held: HeldKeys;
  readonly ranges: HashRanges;
  readonly slots: OpenSlots;
  readonly instances: InstanceTable;
  readonly loader: Loader;
  readonly flights: FastPath | null;
}

type Held = Pick<PLog, "chosen" | "acceptedEntry">;

export class KeyStates {
  readonly #parts: KeyStatesParts;
  readonly #records: LoadedKey[] = [];

  constructor(parts: KeyStatesParts) {
    this.#parts = parts;
  }

  /** The chosen entry of each key, or null. For a strong read, this replica must have accepted nothing above it (P19). */
  entries(keys: readonly Key[], how: "past" | "strong", wallMs: number): (Entry | null)[] {
    this.#parts.held.load(keys, this.#records, keys.length);
    return keys.map((key, at) => this.entryOf(key, resultAt(this.#records, at), how, wallMs));
  }

  /** The same for a key whose records were just loaded. */
  entryOf(key: Key, records: LoadedKey, how: "past" | "strong", wallMs: number): Entry | null {
    if (!this.takesPart(key, records)) return null;
    const held = this.inMemory(key);
    if (held === null || (how === "strong" && held !== undefined && this.hasAccepted(held))) return null;
    const entry = held?.chosen ?? this.#stored(key, records);
    if (entry === null || isOutline(entry) || this.isPastExpiry(entry, wallMs)) return null;
    keep(entry.bytes); // a flight may own it
    return entry;
  }

  /** The indexes of the keys for which this replica cannot say that it has accepted nothing above the position. */
  doubts(keys: readonly Key[], positions: readonly number[]): number[] {
    const doubted: number[] = [];
    this.#parts.held.load(keys, this.#records, 0);
    keys.forEach((key, at) => {
      if (this.highestPosition(key, resultAt(this.#records, at)) > (positions[at] ?? -1)) doubted.push(at);
    });
    return doubted;
  }

  /** The highest position with a chosen or accepted entry. Infinity if this replica's state does not count (P18). */
  highestPosition(key: Key, records: LoadedKey): number {
    const held = this.takesPart(key, records) ? this.inMemory(key) : null;
    if (held === null) return Infinity;
    if (held !== undefined) return held.chosen.position + (this.hasAccepted(held) ? 1 : 0);
    const state = stateOf(key, records, this.#parts.context, this.absentAs(key, records));
    return state?.votes === true ? state.chosenPosition + (isBallot(state.accepted) ? 1 : 0) : Infinity;
  }

  hasStoredVote(key: Key, records: LoadedKey): boolean {
    return stateOf(key, records, this.#parts.context, this.absentAs(key, records))?.votes === true;
  }

  /**
   * False while this replica has no vote, the key's slot is closed (M5), its hash range or database is frozen (F4, E3), or a
   * joint commit may change it (J2).
   */
  takesPart(key: Key, { bucket, corrupt }: LoadedKey): boolean {
    const { context, slots, ranges, loader, held } = this.#parts;
    if (!context.mayVote || !context.storeWorks || context.lossOpen || corrupt || loader.has(key)) return false;
    if (held.mayChange(key) || ranges.databases.pauseOf(key) === "frozen") return false;
    return slots.isOpen(key) && ranges.pauseOf(rangeOfBucket(bucket), key) !== "frozen";
  }

  /** Undefined: the store has all of the key. Null: this replica is a learner for it. */
  inMemory(key: Key): Held | null | undefined {
    const { context, instances, flights } = this.#parts;
    const instance = instances.peek(key)?.instance;
    if (instance !== undefined) return mayVote(context, instance) ? instance.plog : null;
    const flight = flights?.flightOf(key);
    return flight?.isOpen === true && flight.needsEntry ? flight : undefined;
  }

  hasAccepted({ acceptedEntry }: Held): boolean {
    return acceptedEntry !== null;
  }

  /** Only its tombstone decides that a value has expired (P25). */
  isPastExpiry({ tombstone, expiryMs }: Entry, wallMs: number): boolean {
    return !tombstone && expiryMs !== NO_EXPIRY && expiryMs <= wallMs;
  }

  /** An absent key stands at the horizon of its hash range (F1). */
  absentAs(key: Key, { bucket }: LoadedKey): Entry {
    return this.#parts.ranges.absentAs(key, rangeOfBucket(bucket));
  }

  /** Null unless the newest record is chosen, in the cache, and that of a voter. */
  #stored(key: Key, records: LoadedKey): Entry | null {
    if (records.slots === 0) return this.absentAs(key, records);
    const { replicas, lossAll } = this.#parts.context;
    const { position, header, value } = newestRecord(records);
    const head = records.slots === 1 || records.slot[0].position < position ? headOf(header, replicas) : null;
    if (value === null || head?.chosen !== true || head.learner || head.loss < lossAll || position + 1 < head.votesFrom)
      return null;
    const entry = decodeEntry(value, head.entryHash);
    return entry?.hash === head.entryHash && entry.position === position ? entry : null;
  }
}
