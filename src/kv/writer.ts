/** The path of every write of a store: limits, the gate, the history for snapshots, the engine, and the listeners. */
import type { Key } from "../base/key.ts";
import { StoreError } from "../storage/errors.ts";
import type { NativeStore } from "../storage/native/native-store.ts";
import type { Store } from "../storage/store.ts";
import { EXPIRING_CLASS, timedNow } from "./expiry.ts";
import { History } from "./history.ts";
import { CallBatch } from "./call-batch.ts";
import { isJournalKey, keyBytes, keyTooLong, type Write } from "./values.ts";
import { WriteGate } from "./write-gate.ts";
import { queueMicrotask } from "../storage/real-timers.ts";
import type { InContext } from "../callers/context.ts";

export type Engine = Store & Pick<NativeStore, "buildOrder" | "range" | "fail">;

export interface Bounds {
  readonly maxValueBytes: number;
  readonly maxBatchBytes: number;
  readonly maxTransactionBytes: number;
  readonly maxSnapshotBytes: number;
  readonly snapshotDirectory?: string | undefined;
}

/** A write that has become durable. "expire": the store has deleted an expired key. */
export interface Change {
  readonly type: "put" | "delete" | "expire";
  readonly key: Uint8Array;
}

export function costOf(writes: readonly Write[]): number {
  let bytes = 0;
  for (const { key, value } of writes) bytes += CallBatch.costOf(key, value?.length ?? 0);
  return bytes;
}

/** A write that the caller cannot change any more. */
export function copyOf(write: Write): Write {
  return { ...write, value: write.value === null ? null : new Uint8Array(write.value) };
}

export class Writer {
  readonly store: Engine;
  readonly turn: CallBatch;
  readonly bounds: Bounds;
  readonly gate: WriteGate;
  readonly history: History;
  readonly listeners = new Map<(change: Change) => void, InContext>();
  /** They get each key before it is written, for backups. */
  readonly watchers = new Set<(key: Key) => void>();
  /** False while no key has had an expiry. Reads then need not look at headers. */
  mayExpire = false;
  readonly #onExpiring: () => void;

  /** `onExpiring` is called once, when the store has its first key with an expiry. */
  constructor(store: Engine, turn: CallBatch, bounds: Bounds, onExpiring: (writer: Writer) => void) {
    this.store = store;
    this.turn = turn;
    this.bounds = bounds;
    this.gate = new WriteGate(turn);
    this.history = new History(store, turn, bounds.maxSnapshotBytes, bounds.snapshotDirectory);
    this.#onExpiring = () => {
      this.mayExpire = true;
      onExpiring(this);
    };
    if ((store.stats().keysByClass[EXPIRING_CLASS] ?? 0) > 0) this.#onExpiring();
  }

  tooLarge({ key, value }: Write): StoreError | null {
    if (isJournalKey(key)) throw new RangeError("this key is reserved for the store's transactions");
    const { maxValueBytes } = this.bounds;
    if (value === null || value.length <= maxValueBytes) return keyTooLong(key);
    return new StoreError("too-large", `a value has at most ${maxValueBytes} bytes, not ${value.length}`);
  }

  /** Why a caller's writes, which cost `bytes`, cannot be taken; or null. */
  refusal(writes: readonly Write[], bytes: number, maxBytes = Number.POSITIVE_INFINITY): StoreError | null {
    let refused: StoreError | null = null;
    for (const write of writes) refused ??= this.tooLarge(write);
    if (bytes > maxBytes)
      refused ??= new StoreError("too-large", `a batch has at most ${maxBytes} bytes, not ${bytes}`);
    return refused ?? this.turn.refusal(bytes);
  }

  /** Checks writes of a caller to one volume, and passes them to the engine together as soon as the gate allows. */
  write(writes: readonly Write[], maxBytes?: number): Promise<void> {
    const bytes = costOf(writes);
    const refused = this.refusal(writes, bytes, maxBytes);
    if (refused !== null) return Promise.reject(refused);
    return writes.length === 0 ? Promise.resolve() : this.pass(writes, bytes);
  }

  /** Like `write`, without the checks. */
  pass(writes: readonly Write[], bytes = costOf(writes)): Promise<void> {
    if (!this.gate.isShut) return this.#applyTogether(writes);
    const copies = writes.map(copyOf);
    const { done, release } = this.turn.hold(bytes);
    this.gate.hold(() => {
      release(this.#applyTogether(copies.map(timedNow)));
    });
    return done;
  }

  #applyTogether(writes: readonly Write[]): Promise<void> {
    const done = this.apply(writes);
    if (writes.length > 1) this.turn.isolate(writes.map(({ key }) => key));
    return done;
  }

  /** Passes writes to the engine now. The gate is open, or the caller has it. */
  apply(writes: readonly Write[], deletion: Change["type"] = "delete"): Promise<void> {
    const { store, turn, history } = this;
    let spaceClass = CallBatch.leastClass;
    for (const { key, value } of writes) {
      if (!isJournalKey(key)) {
        history.keep(key);
        if (this.watchers.size > 0) for (const watch of this.watchers) watch(key);
      }
      const own = turn.classOf(key, value === null ? null : value.length);
      if (own > spaceClass) spaceClass = own;
    }
    const done = turn.admit(costOf(writes), spaceClass);
    for (const write of writes) {
      const { kind, key, position, floor, header, value } = write;
      turn.note(write);
      if (value !== null) store.put(key, position, floor, header, value);
      else if (kind === "mark") store.updateHeader(key, position, floor, header);
      else store.drop(key);
      if (header[0] === EXPIRING_CLASS && !this.mayExpire) this.#onExpiring();
    }
    if (this.listeners.size > 0) turn.afterSuccess(() => this.#announce(writes, deletion));
    return done;
  }

  #announce(writes: readonly Write[], deletion: Change["type"]): void {
    for (const { kind, key } of writes) {
      if (kind === "mark" || isJournalKey(key)) continue;
      const change = { type: kind === "put" ? kind : deletion, key: keyBytes(key) };
      // An exception of a listener is uncaught, and does not make a durable write look failed.
      for (const [listener, inContext] of this.listeners) queueMicrotask(() => inContext(() => listener(change)));
    }
  }
}
