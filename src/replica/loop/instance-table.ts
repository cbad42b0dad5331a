/**
 * The key instances in memory, with what the turn loop stores beside each. An instance exists only while something
 * about its key is in flight. Whoever looks at instances sees the flights of the fast path too, which become instances.
 */
import { slotOfName } from "../../base/hash-slot.ts";
import { databaseOf, isDataKey, type Key } from "../../base/key.ts";
import type { Sleeper } from "../../base/timing-wheel.ts";
import { TransientMap } from "../../base/transient-map.ts";
import { HASH_RANGES } from "../../codec/collection.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import type { KeyInstance } from "../../paxos/key-instance.ts";
import type { Input } from "../../paxos/step.ts";
import type { FastPath } from "../fast/fast-path.ts";
import type { Entry } from "../../paxos/entry.ts";

/** Some client keys and pages: those of a hash range, by its number, of some slots, or of some databases. */
export type KeyPart = number | SlotInterval | { readonly databases: readonly number[] };

/** `range`: number of the key's hash range. */
export function isInPart(part: KeyPart, key: Key, range: number): boolean {
  if (!isDataKey(key)) return false;
  if (typeof part === "number") return range === part;
  if ("databases" in part) return part.databases.includes(databaseOf(key));
  const slot = slotOfName(key);
  return slot >= part.first && slot <= part.last;
}

export interface OpenInstance extends Sleeper<OpenInstance> {
  readonly instance: KeyInstance;
  /** Number of the key's hash range. */
  readonly range: number;
  /** Token of the last batch with a record of this instance, 0 = none. */
  lastToken: number;
  /** Token of the instance's last batch that was submitted separately because of a large value (D14). */
  largeToken: number;
  /** Whether the header of the newest record on disk names the expiry time of its value; null = not known yet. */
  namesExpiry: boolean | null;
  /** The last turn with a step of this instance. */
  touchedTurn: number;
  /** Only the settler uses the key, and this entry is from before the start. So it is no news if it was chosen. */
  settling: Entry | null;
  /** Neighbours in the list of the instances of its hash range. */
  next: OpenInstance | null;
  previous: OpenInstance | null;
}

export class InstanceTable {
  readonly #open = new TransientMap<Key, OpenInstance>();
  /**
   * The head of each hash range's list of instances. A freeze needs only the instances of one hash range, among
   * possibly thousands.
   */
  readonly #first = new Array<OpenInstance | null>(HASH_RANGES).fill(null);

  flights: Pick<FastPath, "size" | "release" | "releaseAll"> | null = null;

  get size(): number {
    return this.#open.size + (this.flights?.size ?? 0);
  }

  /** Like `get`, but leaves a flight as it is. */
  peek(key: Key): OpenInstance | undefined {
    return this.#open.size === 0 ? undefined : this.#open.get(key);
  }

  get(key: Key): OpenInstance | undefined {
    this.flights?.release(key);
    return this.peek(key);
  }

  add(instance: KeyInstance, range = 0): OpenInstance {
    const next = this.#first[range] ?? null;
    const open: OpenInstance = {
      instance,
      range,
      lastToken: 0,
      largeToken: 0,
      namesExpiry: null,
      touchedTurn: 0,
      settling: null,
      next,
      previous: null,
      wakeTick: 0,
      wakeList: 0,
      wakesAfter: null,
      wakesBefore: null,
    };
    if (next !== null) next.previous = open;
    this.#first[range] = open;
    this.#open.set(instance.key, open);
    return open;
  }

  in(part: KeyPart): OpenInstance[] {
    this.flights?.releaseAll(({ key, range }) => isInPart(part, key, range));
    const found: OpenInstance[] = [];
    if (typeof part !== "number") {
      for (const open of this.#open.values()) if (isInPart(part, open.instance.key, open.range)) found.push(open);
      return found;
    }
    for (let open = this.#first[part] ?? null; open !== null; open = open.next) {
      if (isDataKey(open.instance.key)) found.push(open);
    }
    return found;
  }

  remove(open: OpenInstance): void {
    if (this.#open.get(open.instance.key) !== open) return;
    this.#open.delete(open.instance.key);
    const { next, previous, range } = open;
    if (next !== null) next.previous = previous;
    if (previous === null) this.#first[range] = next;
    else previous.next = next;
    // Otherwise a dropped instance would keep its neighbours in memory until it is garbage-collected itself.
    open.next = open.previous = null;
  }

  clear(): void {
    this.flights?.releaseAll();
    this.#open.clear();
    this.#first.fill(null);
  }

  values(): IterableIterator<OpenInstance> {
    this.flights?.releaseAll();
    return this.peekAll();
  }

  /** Like `values`, but without the flights. */
  peekAll(): IterableIterator<OpenInstance> {
    return this.#open.values();
  }
}

/**
 * True for inputs that answer a question of an instance. If the instance is gone, they have come too late and have no
 * effect. That is usual for the third of three votes.
 */
export function isForCurrentInstance(input: Input): boolean {
  if (input.type === "tick" || input.type === "persisted") return true;
  if (input.type !== "message") return false;
  switch (input.message.type) {
    case "promise":
    case "accepted":
    case "submit-refused":
    case "forward-reply":
    case "state-reply":
      return true;
    default:
      return false;
  }
}
