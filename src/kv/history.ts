/**
 * The earlier states of keys that open snapshots need. Before the first write to a key after a snapshot, the key's
 * value is copied into memory. So a snapshot holds nothing in the store, and merge never waits for one. If the memory
 * is used up, the values go to a temporary file, or the oldest snapshots end.
 */
import type { Key } from "../base/key.ts";
import { StoreError, statusError } from "../storage/errors.ts";
import type { Store } from "../storage/store.ts";
import { expiryOf, NEVER } from "./expiry.ts";
import { stateOf } from "./reads.ts";
import { sortedKeys } from "../storage/sorted-keys.ts";
import type { CallBatch } from "./call-batch.ts";
import { getHeapStatistics } from "node:v8";
import { Spill, SpilledValue } from "./spill.ts";

/** The state of a key before a write. */
export interface Earlier {
  /** The newest moment before the write. */
  readonly moment: number;
  /** Null: the key was absent. A promise is that of a read from the disk. */
  value: Uint8Array | null | StoreError | SpilledValue | Promise<Uint8Array | StoreError>;
  readonly expiresAtMs: number;
  /** Its memory. */
  bytes: number;
}

/** What a state counts besides its key and value. */
const STATE_BYTES = 256;
/** States that no snapshot needs are dropped when the memory has doubled, but not below this size. */
const LEAST_TRIM_BYTES = 256 << 10;
/** The keys of values in a file stay in memory, up to this share of the heap. */
const HEAP_SHARE = 1 / 2;
const NO_FILES = new Set<never>();

/** The state that a key had at a moment. Undefined: it was not written since. */
export function stateAt(states: readonly Earlier[] | undefined, moment: number): Earlier | undefined {
  return states?.[states.findLastIndex((state) => state.moment < moment) + 1];
}

export class History {
  /** For each key, by rising moment. */
  readonly states = sortedKeys<Earlier[]>();
  readonly maxBytes: number;
  readonly #store: Store;
  readonly #turn: CallBatch;
  /** The open moments in rising order, each with its number of users. */
  readonly #open = new Map<number, number>();
  readonly #spill: Spill | null;
  #newest = 0;
  #wasWritten = false;
  #bytes = 0;
  #trimBytes = 0;

  constructor(store: Store, turn: CallBatch, maxBytes: number, directory?: string) {
    this.#spill = directory === undefined ? null : new Spill(directory);
    this.#store = store;
    this.#turn = turn;
    this.maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Opens the present moment. No write may be under way. */
  open(): number {
    if (this.#wasWritten || !this.#open.has(this.#newest)) this.#newest++;
    this.#wasWritten = false;
    this.#open.set(this.#newest, (this.#open.get(this.#newest) ?? 0) + 1);
    return this.#newest;
  }

  /** False if the moment was closed, or has ended for lack of memory. */
  isOpen(moment: number): boolean {
    return this.#open.has(moment);
  }

  /** True if nothing was written since this open moment, so that no state matters to it. */
  isPresent(moment: number): boolean {
    return moment === this.#newest && !this.#wasWritten;
  }

  close(moment: number): void {
    const users = this.#open.get(moment) ?? 0;
    if (users > 1) this.#open.set(moment, users - 1);
    else if (this.#open.delete(moment) && this.#open.size === 0) this.clear();
  }

  clear(): void {
    this.#open.clear();
    this.states.clear();
    this.#spill?.keepOnly(NO_FILES);
    this.#bytes = 0;
    this.#trimBytes = 0;
  }

  /**
   * Called before each write to the key. If an open moment has no state of the key yet, the key was not written since
   * that moment. So no write of it is under way, and the store shows the state that the moment needs.
   */
  keep(key: Key): void {
    if (this.#open.size === 0) return;
    this.#wasWritten = true;
    const states = this.states.get(key);
    if (states?.at(-1)?.moment === this.#newest) return;
    const state = this.#present(key);
    if (states === undefined) this.states.set(key, [state]);
    else states.push(state);
    this.#bytes += state.bytes;
    if (this.#bytes > this.#trimBytes) this.#trim();
  }

  #present(key: Key): Earlier {
    const slot = stateOf(this.#store, key);
    const [moment, bytes] = [this.#newest, STATE_BYTES + key.length];
    if (slot === null || slot === "corrupt") {
      return { moment, value: slot === null ? null : statusError(slot), expiresAtMs: NEVER, bytes };
    }
    // A copy, because the value shares its memory with others.
    const value = slot.value?.slice() ?? this.#read(key, slot.position);
    const state: Earlier = { moment, value, expiresAtMs: expiryOf(slot.header), bytes: bytes + slot.valueBytes };
    if (value instanceof Promise && this.#spill !== null) void value.then((read) => (state.value = read));
    return state;
  }

  /** The engine holds the record's place before it sees the write. So only a damaged record is not found. */
  async #read(key: Key, position: number): Promise<Uint8Array | StoreError> {
    try {
      return (await this.#turn.readWithoutLimit(key, position))?.slice() ?? statusError("corrupt");
    } catch (error) {
      if (error instanceof StoreError) return error;
      throw error;
    }
  }

  /** Drops the states that no moment needs. Ends the older moments while the others take too much memory. */
  #trim(): void {
    for (;;) {
      const moments = [...this.#open.keys()];
      this.#bytes = 0;
      this.states.editAll((_key, states) => {
        const needed = states.filter(({ moment }, at) => firstAbove(moments, states[at - 1]?.moment ?? 0) <= moment);
        for (const { bytes } of needed) this.#bytes += bytes;
        return needed.length === 0 ? { delete: true } : { value: needed };
      });
      if (this.#spill !== null && this.#spillTo(this.#spill)) {
        this.#trimBytes =
          this.#bytes + Math.max(Math.min(this.#bytes, this.maxBytes), this.#bytes / 8, LEAST_TRIM_BYTES);
        return;
      }
      if (this.#bytes <= this.maxBytes) break;
      for (const moment of moments.slice(0, Math.ceil(moments.length / 4))) this.#open.delete(moment);
    }
    // The margin above the limit keeps the cost of trimming in proportion to the writes.
    this.#trimBytes = Math.min(
      Math.max(2 * this.#bytes, LEAST_TRIM_BYTES),
      Math.max(this.maxBytes, this.#bytes * 1.125),
    );
  }

  /** Moves the values to the file if the memory is used up. False: that is not possible, or not enough. */
  #spillTo(spill: Spill): boolean {
    const [held, values]: [Earlier[], Uint8Array[]] = [[], []];
    const files = new Set<SpilledValue["file"]>();
    let keyBytes = 0;
    this.states.forEachPair((key, states) => {
      for (const state of states) {
        keyBytes += STATE_BYTES + key.length;
        if (state.value instanceof SpilledValue) files.add(state.value.file);
        if (!(state.value instanceof Uint8Array)) continue;
        held.push(state);
        values.push(state.value);
      }
    });
    spill.keepOnly(files);
    if (this.#bytes <= this.maxBytes) return true;
    const spilled = keyBytes > getHeapStatistics().heap_size_limit * HEAP_SHARE ? null : spill.write(values);
    if (spilled === null) return false;
    for (const [at, state] of held.entries()) {
      state.value = spilled[at] ?? state.value;
      state.bytes -= values[at]?.length ?? 0;
      this.#bytes -= values[at]?.length ?? 0;
    }
    return true;
  }
}

function firstAbove(sorted: readonly number[], bound: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] ?? 0) > bound) high = middle;
    else low = middle + 1;
  }
  return sorted[low] ?? Number.POSITIVE_INFINITY;
}
