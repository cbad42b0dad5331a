/**
 * The keys that joint commits hold (J2). It also keeps their new entries until those are durable, because the store shows
 * a record only then. So nobody has to wait for that flush (J5).
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { TransientMap } from "../../base/transient-map.ts";
import type { KeyEntry } from "../../codec/entry-page.ts";
import { type Commit, mayWrite, type Part } from "../../codec/joint.ts";
import type { Entry } from "../../paxos/entry.ts";
import type { VotingRights } from "../../paxos/plog.ts";
import { resultAt, newestRecord } from "../../storage/loaded-key.ts";
import type { LoadedKey, Store } from "../../storage/store.ts";

export interface Grip {
  readonly commit: Commit;
  readonly part: Part;
  /** Commits share a key that they only read. After a restart, successive ones can hold any key together. */
  next: Grip | null;
}

export interface HeldKey {
  readonly key: Key;
  grips: Grip | null;
  /** An input or an instance waits for the end of the holds. */
  isAwaited: boolean;
  /** The chosen entry whose record is not durable yet. */
  unsaved: { readonly entry: Entry; readonly rights: VotingRights } | null;
}

type EncodeHeader = (key: Key, entry: Entry, rights: VotingRights, header: Uint8Array) => void;

export class HeldKeys {
  readonly #keys = new TransientMap<Key, HeldKey>();
  readonly #store: Store;
  readonly #encodeHeader: EncodeHeader;

  constructor(store: Store, encodeHeader: EncodeHeader) {
    this.#store = store;
    this.#encodeHeader = encodeHeader;
  }

  get(key: Key): HeldKey | undefined {
    return this.#keys.size === 0 ? undefined : this.#keys.get(key);
  }

  isHeld(key: Key): boolean {
    return (this.get(key)?.grips ?? null) !== null;
  }

  /** True if a commit that holds the key would change it. */
  mayChange(key: Key): boolean {
    let grip = this.get(key)?.grips ?? null;
    while (grip !== null && !mayWrite(grip.commit, grip.part)) grip = grip.next;
    return grip !== null;
  }

  /** Like `isHeld`, for an input that then waits. */
  stops(key: Key): boolean {
    const held = this.get(key);
    if (held === undefined || held.grips === null) return false;
    held.isAwaited = true;
    return true;
  }

  hold(commit: Commit, part: Part): HeldKey {
    let held = this.get(part.key);
    if (held === undefined) {
      held = { key: part.key, grips: null, isAwaited: false, unsaved: null };
      this.#keys.set(part.key, held);
    }
    held.grips = { commit, part, next: held.grips };
    return held;
  }

  /** Returns true if the key is free now, and something has waited for that. */
  release(held: HeldKey, commit: Commit): boolean {
    held.grips = without(held.grips, commit);
    if (held.grips !== null) return false;
    const { isAwaited } = held;
    held.isAwaited = false;
    if (held.unsaved === null) this.#keys.delete(held.key);
    return isAwaited;
  }

  /** The record of the entry is durable. */
  onSaved(held: HeldKey, entry: Entry): void {
    if (held.unsaved?.entry !== entry) return;
    held.unsaved = null;
    if (held.grips === null) this.#keys.delete(held.key);
  }

  /** `Store.load`, as it will be when the new entries are durable. */
  load(keys: readonly Key[], results: LoadedKey[], newestValues?: number): void {
    this.#store.load(keys, results, newestValues);
    if (this.#keys.size === 0) return;
    for (let at = 0; at < keys.length; at++) {
      const held = this.#keys.get(keys[at] as Key);
      if (held !== undefined) this.#show(held, resultAt(results, at));
    }
  }

  #show({ key, unsaved }: HeldKey, found: LoadedKey): void {
    if (unsaved === null || found.corrupt) return;
    const { entry, rights } = unsaved;
    if (found.slots > 0 && newestRecord(found).position > entry.position) return;
    const [slot] = found.slot;
    found.slots = 1;
    slot.position = slot.floor = entry.position;
    slot.lsn = Number.MAX_SAFE_INTEGER;
    slot.value = new Uint8Array(entry.bytes); // it belongs to the caller
    slot.valueBytes = entry.bytes.length;
    this.#encodeHeader(key, entry, rights, slot.header);
  }

  /** The chosen entries that the store does not show yet. */
  unsaved(): KeyEntry[] {
    return [...this.#keys.values()].flatMap(({ key, unsaved }) =>
      unsaved === null ? [] : { key, entry: unsaved.entry },
    );
  }

  clear(): void {
    this.#keys.clear();
  }
}

function without(grip: Grip | null, commit: Commit): Grip | null {
  assert(grip !== null, "a commit releases only keys that it holds");
  if (grip.commit === commit) return grip.next;
  grip.next = without(grip.next, commit);
  return grip;
}
