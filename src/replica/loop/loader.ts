/**
 * Opens key instances from the store. All keys of a turn are loaded with one call. If a value is only on disk, the
 * key's inputs wait until it was read, unless its outline is probably enough for them (P36). A state query needs no
 * instance: the record headers answer it (P18).
 */
import { isDataKey, type Key } from "../../base/key.ts";
import { type LoadOutcome, loadPLog, stateOf } from "../../codec/key-records.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import type { Entry } from "../../paxos/entry.ts";
import { type KeyInstance, newKeyInstance } from "../../paxos/key-instance.ts";
import type { StateQueryMessage, StateReplyMessage } from "../../paxos/message.ts";
import type { Input } from "../../paxos/step.ts";
import type { LoadedKey, Store, StoreStatus } from "../../storage/store.ts";
import { mayWait, type WaitingInput } from "../gate/gate.ts";
import { rangeOfBucket } from "../gate/survey.ts";
import { isInPart, type KeyPart } from "./instance-table.ts";
import { headOf, isChosenTombstone } from "../../codec/record.ts";
import { isBlind } from "../../paxos/outline.ts";
import { newestRecord } from "../../storage/loaded-key.ts";
import { restedPositionOf } from "../common/rested-records.ts";

/** Bound for messages that wait for one key's value; more are dropped. Client operations have their own bound. */
const MAX_WAITING_INPUTS = 1024;

/** An operation of a client. */
export type ClientInput = Extract<Input, { readonly type: "read" | "write" }>;

interface Waiting {
  readonly key: Key;
  /** Number of the key's hash range. */
  readonly range: number;
  readonly inputs: Input[];
  /** Values read so far, by position; null = none. */
  values: Map<number, Uint8Array> | null;
  damaged: boolean;
}

export interface LoaderHost {
  readonly context: Context;
  readonly store: Pick<Store, "load" | "read">;
  /** The entry that stands for the key if this replica does not hold it (F1). `range`: the key's hash range. */
  absentAs(key: Key, range: number): Entry;
  /** An instance was opened, for a key of this hash range. `inputs` have waited for it. */
  onInstance(instance: KeyInstance, range: number, inputs: readonly Input[]): void;
  /** The key's records are damaged. This replica is a learner for the key (P30). */
  onDamaged(key: Key, reason: string): void;
}

export class Loader {
  readonly #host: LoaderHost;
  readonly #results: LoadedKey[] = [];
  readonly #waiting = new Map<Key, Waiting>();
  readonly #reads = new Map<number, (value: Uint8Array | null) => void>();
  #lastTag = 0;
  /** The store loads its cache. Meanwhile, reads take the cached copy of a peer if there is one. */
  prefersPeers = false;

  constructor(host: LoaderHost) {
    this.#host = host;
  }

  /** Number of keys whose values are being read. */
  get waiting(): number {
    return this.#waiting.size;
  }

  has(key: Key): boolean {
    return this.#waiting.size > 0 && this.#waiting.has(key);
  }

  /** Returns true if the key's value is being read. The input then waits for it. */
  enqueue(key: Key, input: Input): boolean {
    const waiting = this.#waiting.size === 0 ? undefined : this.#waiting.get(key);
    if (waiting === undefined) return false;
    if (input.type !== "message" || waiting.inputs.length < MAX_WAITING_INPUTS) waiting.inputs.push(input);
    return true;
  }

  /** Loads all `keys` with one native call and passes the records of each key to `each`. */
  load(keys: readonly Key[], each: (key: Key, records: LoadedKey, i: number) => void): void {
    this.#host.store.load(keys, this.#results);
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i];
      const records = this.#results[i];
      if (key !== undefined && records !== undefined) each(key, records, i);
    }
  }

  /** Answers a state query from the record headers. Returns null if the answer needs a key instance. */
  answerFromHeaders(records: LoadedKey, query: StateQueryMessage): StateReplyMessage | null {
    const { context } = this.#host;
    const { key } = query;
    const state = stateOf(key, records, context, this.#host.absentAs(key, rangeOfBucket(records.bucket)));
    if (state === null) return null;
    // The answer may include an entry, but never waits for the disk.
    if (state.chosenPosition > query.knownPosition && !isOnDisk(records, state.chosenPosition)) return null;
    const { chosenPosition, chosenBallot, leader, accepted, proposer } = state;
    const votes = state.votes && context.mayVote && context.storeWorks;
    return {
      type: "state-reply",
      key,
      query: query.query,
      votes,
      chosenPosition,
      chosenBallot,
      leader,
      accepted,
      proposer,
      entry: null,
    };
  }

  /** Opens the instance of `key`, after its values were read if necessary. */
  open(key: Key, records: LoadedKey, inputs: Input[]): void {
    const [first] = inputs;
    if (first?.type === "open") {
      for (const slot of records.slot.slice(0, records.slots)) {
        const wanted = headOf(slot.header, this.#host.context.replicas)?.entryHash;
        slot.value ??= first.entries.find(({ hash }) => hash === wanted)?.bytes ?? null;
      }
    }
    this.#proceed({ key, range: rangeOfBucket(records.bucket), inputs, values: null, damaged: false }, records);
  }

  /** Opens the instance of a learner, after a value of the key could not be read (P30). */
  openDamaged(key: Key, range: number, inputs: Input[]): void {
    this.load([key], (_key, records) => this.#proceed({ key, range, inputs, values: null, damaged: true }, records));
  }

  /** Starts with the next batch. Null: the record is missing or damaged. */
  read(key: Key, position: number, done: (value: Uint8Array | null) => void): void {
    this.#reads.set(++this.#lastTag, done);
    this.#host.store.read(this.#lastTag, key, position);
  }

  /** Only a guess: an instance asks for the bytes of an outline when it needs them. */
  readonly #needsValue = (input: Input): boolean => {
    if (input.type === "read") return !this.prefersPeers;
    if (input.type === "write") return !isBlind(input.operation);
    return input.type === "message" && input.message.type === "fetch";
  };

  #proceed(waiting: Waiting, records: LoadedKey): void {
    const { context } = this.#host;
    const { key, range } = waiting;
    if (waiting.values !== null) fillIn(records, waiting.values);
    if (waiting.damaged) records.corrupt = true;
    const isDeleted = records.slots > 0 && isChosenTombstone(newestRecord(records).header);
    const form = isDataKey(key) && (isDeleted || !waiting.inputs.some(this.#needsValue)) ? "outlines" : "whole";
    const outcome: LoadOutcome = loadPLog(records, context, this.#host.absentAs(key, range), form);
    if (outcome.kind === "needs-value") {
      if (!this.has(key) && waiting.inputs.every(({ type }) => type === "open")) return; // not worth a seek
      this.#waiting.set(key, waiting);
      this.read(key, outcome.position, (value) => {
        if (this.#waiting.get(key) !== waiting) return; // see `cancel`
        if (value !== null) (waiting.values ??= new Map()).set(outcome.position, value);
        this.load([key], (_key, again) => {
          // The repair may have deleted the key meanwhile (F14).
          waiting.damaged ||= value === null && again.slots > 0;
          this.#proceed(waiting, again);
        });
      });
      return;
    }
    if (this.#waiting.size > 0) this.#waiting.delete(key);
    // A void record can lie above the log of its learner, and would stay the newest one (F14).
    const isAboveLog = records.slots > 0 && newestRecord(records).position > outcome.plog.chosen.position + 1;
    const instance = newKeyInstance(key, outcome.plog, outcome.kind === "damaged" || isAboveLog);
    instance.restedPosition = restedPositionOf(records, context.restedLsn);
    if (!context.space.hasEnough && records.slots === 0 && !records.corrupt && isDataKey(key))
      instance.newInRange = range;
    if (outcome.kind === "damaged") this.#host.onDamaged(key, outcome.reason);
    this.#host.onInstance(instance, range, waiting.inputs);
  }

  /** True if a step of consensus waits for the value of a key in `part`. Steady readers would never leave a pause. */
  hasWorkIn(part: KeyPart): boolean {
    return this.#waitingIn(part).some(({ inputs }) => !inputs.every(beginsNothing));
  }

  /** Gives up the loads of these keys, and returns their requests and messages. The disk's answers are ignored. */
  cancel(part: KeyPart): WaitingInput[] {
    const taken: WaitingInput[] = [];
    for (const { key, inputs } of this.#waitingIn(part)) {
      this.#waiting.delete(key);
      for (const input of inputs) if (mayWait(input)) taken.push({ key, input });
    }
    return taken;
  }

  #waitingIn(part: KeyPart): Waiting[] {
    return [...this.#waiting.values()].filter(({ key, range }) => isInPart(part, key, range));
  }

  /**
   * Removes and returns the clients' operations whose deadline has passed. None of them was started. A damaged disk can
   * take minutes to return a value.
   */
  takeOverdue(tick: number): ClientInput[] {
    const overdue: ClientInput[] = [];
    for (const { inputs } of this.#waiting.values()) {
      const kept = inputs.filter((input) => {
        if ((input.type !== "read" && input.type !== "write") || input.deadlineTick > tick) return true;
        overdue.push(input);
        return false;
      });
      if (kept.length < inputs.length) inputs.splice(0, inputs.length, ...kept);
    }
    return overdue;
  }

  /** Drops messages that the peer sent before its loss (P31). */
  fencePeer(replica: ReplicaId): void {
    for (const { inputs } of this.#waiting.values()) removeMessagesFrom(inputs, replica, (input) => input);
  }

  clear(): void {
    this.#waiting.clear();
    this.#reads.clear();
  }

  onRead(tag: number, status: StoreStatus, value: Uint8Array | null): void {
    const done = this.#reads.get(tag);
    this.#reads.delete(tag);
    done?.(status === "ok" ? value : null);
  }
}

/** Removes the messages of `replica` from a list of items that hold inputs. */
export function removeMessagesFrom<T>(list: T[], replica: ReplicaId, inputOf: (item: T) => Input): void {
  const kept = list.filter((item) => {
    const input = inputOf(item);
    return input.type !== "message" || input.from !== replica;
  });
  list.splice(0, list.length, ...kept);
}

/** True for a request that was never proposed, and for the question of a reader at another replica. */
function beginsNothing(input: Input): boolean {
  if (input.type !== "message") return input.type === "read" || input.type === "write";
  return input.message.type === "fetch" || input.message.type === "state-query";
}

function isOnDisk({ slots, slot }: LoadedKey, wanted: number): boolean {
  return slot.some(({ position, value }, at) => at < slots && position === wanted && value === null);
}

/** Puts values that were read from disk beside their headers. */
function fillIn(records: LoadedKey, values: ReadonlyMap<number, Uint8Array>): void {
  for (const slot of records.slot) slot.value ??= values.get(slot.position) ?? null;
}
