/**
 * Checks that the replicas on one disk never go back. It follows their writes, and judges each when it becomes durable:
 * against the record before it, and against what the store then shows. After a restart, it judges what was recovered.
 *
 * A promise, a vote or a chosen entry may vanish only below a horizon, with a slot that has left, or in a reported loss.
 * A key whose record has vanished must continue above it (F19).
 */
import { databaseOf, isDataKey, type Key, nodeKey } from "../../../../src/base/key.ts";
import { isAfter } from "../../../../src/codec/joint.ts";
import { ABSENT_HASH } from "../../../../src/paxos/plog.ts";
import { RANGE_FIELDS, rangeKey } from "../../../../src/replica/gate/hash-range.ts";
import { rangeOfBucket } from "../../../../src/replica/gate/survey.ts";
import { loadKey, newestRecord, visitLoaded } from "../../../../src/storage/loaded-key.ts";
import { keyInNamespace, NAMESPACE_BUCKETS, namespaceOf, NO_NAMESPACE } from "../../../../src/storage/namespace.ts";
import type { LoadedKey, Store, StoreStatus } from "../../../../src/storage/store.ts";
import { isAtLeast, standingOf } from "../../swarm/standing.ts";
import { type HeldSlots, type Import, importOf } from "./held-slots.ts";
import { isMortal, type LiveKeys } from "./live-keys.ts";
import { describeRecord, fieldOf, inStore, type Recorded, recordOf } from "./records.ts";

const DATABASE_NOTE = nodeKey("database-");
const JOINT_COMMIT = /^njoint-\d+$/;

export interface DiskCheckParts {
  readonly slots: HeldSlots;
  readonly live: LiveKeys;
  readonly report: (text: string) => void;
  readonly count: (name: string) => void;
  /** An injected fault may have taken records from this disk. */
  readonly mayHaveLost: () => boolean;
  readonly onCopied: () => void;
}

type Loads = Pick<Store, "load">;

type Change = { readonly token: number } & (
  | { readonly kind: "put"; readonly record: Recorded }
  | { readonly kind: "drop"; readonly through: number }
);

/** True if a record with the votes of `next` may replace `held`, whatever both say: nobody counts those (P30, P31). */
function isVoid({ head }: Recorded, next?: Recorded): boolean {
  return head !== null && (head.learner || head.loss < (next?.head?.loss ?? 0));
}

function keeps(next: Recorded, held: Recorded): boolean {
  if (held.head === null || next.head === null) return next.position >= held.position;
  const isSameEntry = held.head.entryHash === next.head.entryHash;
  if (held.head.chosen && next.position === held.position && !isSameEntry) return false;
  return isAtLeast(standingOf(next.position, next.head), standingOf(held.position, held.head));
}

/** True if `next` is the chosen entry on which `held` builds. */
function isBaseOf(next: Recorded, { position, head }: Recorded): boolean {
  return head?.chosen === false && next.position + 1 === position && next.head?.entryHash === head.baseHash;
}

export class DiskCheck {
  readonly #parts: DiskCheckParts;
  /** The highest record of each key, after all durable changes. */
  readonly #durable = new Map<Key, Recorded>();
  /** The last record of each key that a collection or a flush has removed. */
  readonly #removed = new Map<Key, Recorded>();
  /** The changes of each key that are not known to be durable, in their order. */
  readonly #pending = new Map<Key, Change[]>();
  /** The keys of each batch. */
  readonly #batches = new Map<number, Key[]>();
  #nextToken = 1;

  constructor(parts: DiskCheckParts) {
    this.#parts = parts;
  }

  /** The last change of each key in the batch. A deletion has no record. */
  changesIn(token: number): (readonly [Key, Recorded | undefined])[] {
    return (this.#batches.get(token) ?? []).flatMap((key) => {
      const change = this.#pending.get(key)?.findLast((one) => one.token === token);
      return change === undefined ? [] : [[key, change.kind === "put" ? change.record : undefined] as const];
    });
  }

  onOpened(store: Pick<Store, "load" | "forEachKey">): void {
    const known = [...this.#durable.keys()];
    if (known.length > 0 && !this.#parts.mayHaveLost()) this.#compare(store, known, "after a restart");
    visitLoaded(store, known, (key, { slots }) => slots === 0 && this.#noteRemoval(key));
    for (const key of known) this.#set(key, undefined);
    this.#pending.clear();
    this.#batches.clear();
    this.#nextToken = 1;
    const keys: Key[] = [];
    store.forEachKey((key) => keys.push(key));
    visitLoaded(store, keys, (key, found) => this.#set(key, highestOf(key, found)));
  }

  onPut(key: Key, position: number, header: Uint8Array, value: Uint8Array): void {
    const { slots, live, report } = this.#parts;
    const record = recordOf(key, position, header);
    const name = keyInNamespace(key);
    this.#add(key, { kind: "put", record, token: this.#nextToken });
    if (name.startsWith(DATABASE_NOTE)) live.onFlush(Number(name.slice(DATABASE_NOTE.length)), fieldOf(record, 0));
    const violation = record.head === null ? slots.onNotePut(key, value) : null;
    if (violation !== null) report(violation);
    // The only replica of a group chooses an entry by making it durable (J9).
    if (isMortal(record) || slots.voterOf(key)?.members.length !== 1) this.#tell(key, record);
  }

  onHeaderUpdate(key: Key, position: number, header: Uint8Array): void {
    this.#tell(key, recordOf(key, position, header));
  }

  #tell(key: Key, record: Recorded): void {
    const group = record.head === null ? undefined : this.#parts.slots.voterOf(key);
    if (group !== undefined) this.#parts.live.onRecord(keyInNamespace(key), group.number, record);
  }

  onDrop(key: Key, through = Infinity): void {
    this.#add(key, { kind: "drop", through, token: this.#nextToken });
  }

  #add(key: Key, change: Change): void {
    const changes = this.#pending.get(key) ?? [];
    const keys = this.#batches.get(change.token) ?? [];
    if (changes.at(-1)?.token !== change.token) keys.push(key);
    changes.push(change);
    this.#pending.set(key, changes);
    this.#batches.set(change.token, keys);
  }

  onSubmit(token: number): void {
    if (token > 0) this.#nextToken = token + 1;
  }

  /** The changes of a key become durable in order, so a batch also stands for the earlier ones of its keys (D14). */
  onDurable(store: Loads, token: number, status: StoreStatus): void {
    const keys = this.#batches.get(token) ?? [];
    this.#batches.delete(token);
    if (status === "failed" || status === "closed") return; // the next opening shows what it has left
    for (const key of keys) {
      const changes = this.#pending.get(key) ?? [];
      const ended = changes.filter((change) => (status === "ok" ? change.token <= token : change.token === token));
      if (ended.length === changes.length) this.#pending.delete(key);
      else
        this.#pending.set(
          key,
          changes.filter((change) => !ended.includes(change)),
        );
      if (status === "ok") for (const [at, change] of ended.entries()) this.#apply(store, key, change, ended[at + 1]);
    }
    if (status !== "ok") return;
    this.#compare(store, keys, "after a write");
    const [first] = keys;
    const isCopy = first !== undefined && this.#durable.get(first)?.head?.chosen === true;
    if (isCopy && this.#parts.slots.voterOf(first) === undefined) this.#parts.onCopied();
  }

  #apply(store: Loads, key: Key, change: Change, next: Change | undefined): void {
    const held = this.#durable.get(key);
    if (change.kind === "put") {
      const { record } = change;
      if (held !== undefined && isBaseOf(record, held) && !isVoid(held, record)) return;
      if (held !== undefined && !isVoid(held, record) && !keeps(record, held) && !this.#parts.mayHaveLost())
        this.#report(key, `writes ${describeRecord(record)} over ${describeRecord(held)}`);
      if (held !== undefined && JOINT_COMMIT.test(keyInNamespace(key)) && !this.#mayVanish(store, key, held, undefined))
        this.#report(key, "replaces a commit that it has not settled");
      if (held === undefined) this.#checkReturn(key, record);
      this.#tell(key, record);
      this.#set(key, record);
      const slots = importOf(key, record);
      if (slots !== null) this.#checkImport(store, namespaceOf(key), slots);
    } else if (held !== undefined && held.position > change.through) this.#parts.count("late deletion");
    else if (held !== undefined) {
      const successor = next?.kind === "put" && next.token === change.token ? next.record : undefined;
      if (!this.#mayVanish(store, key, held, successor)) this.#report(key, `deletes ${describeRecord(held)}`);
      if (successor === undefined) this.#noteRemoval(key);
      this.#set(key, undefined);
    }
  }

  #noteRemoval(key: Key): void {
    const held = this.#durable.get(key);
    const counts = held?.head?.hasEntry === true && !isVoid(held) && this.#parts.slots.voterOf(key) !== undefined;
    if (counts) this.#removed.set(key, held);
  }

  #checkReturn(key: Key, record: Recorded): void {
    const { slots, mayHaveLost } = this.#parts;
    const removed = this.#removed.get(key);
    if (removed === undefined || record.position >= removed.position || isVoid(removed, record)) return;
    if (record.head?.learner === true || slots.voterOf(key) === undefined || mayHaveLost()) return;
    this.#report(key, `writes ${describeRecord(record)} after it has removed ${describeRecord(removed)}`);
  }

  #set(key: Key, record: Recorded | undefined): void {
    if ((record ?? this.#durable.get(key))?.head === null) this.#parts.slots.onNote(key, record);
    if (record === undefined) this.#durable.delete(key);
    else this.#durable.set(key, record);
  }

  /** `successor`: the record that replaces `held` in the same batch. */
  #mayVanish(store: Loads, key: Key, held: Recorded, successor: Recorded | undefined): boolean {
    const { slots, mayHaveLost } = this.#parts;
    if (slots.voterOf(key) === undefined || mayHaveLost()) return true;
    if (held.head === null) return successor !== undefined || this.#isSettled(key, held);
    if (isVoid(held, successor) || successor?.head?.learner === true) return true;
    // An import replaces records in this way. It can begin anew although the note of an earlier try is durable.
    if (successor !== undefined && keeps(successor, held)) return true;
    const namespace = namespaceOf(key);
    const name = keyInNamespace(key);
    const noteOf = (note: Key): Recorded | undefined => this.#durable.get(inStore(namespace, note));
    if (held.position <= fieldOf(noteOf(`${DATABASE_NOTE}${databaseOf(name)}` as Key), 0)) return true;
    const { bucket } = loadKey(store, key);
    // A namespace has one bucket for each hash range.
    const range = namespace === NO_NAMESPACE ? rangeOfBucket(bucket) : bucket % NAMESPACE_BUCKETS;
    const isFrozen = fieldOf(noteOf(rangeKey(range)), RANGE_FIELDS.indexOf("attempt")) > 0;
    return isDataKey(name) && isMortal(held) && isFrozen;
  }

  /** True for the record of a joint commit that the durable marks of its coordinator cover (J6). */
  #isSettled(key: Key, held: Recorded): boolean {
    if (!JOINT_COMMIT.test(keyInNamespace(key))) return false;
    const marks = this.#durable.get(inStore(namespaceOf(key), nodeKey(`joint-marks-${fieldOf(held, 1)}`)));
    const [incarnation, sequence] = [fieldOf(held, 2), fieldOf(held, 3)];
    return !isAfter({ incarnation, sequence }, { incarnation: fieldOf(marks, 3), sequence: fieldOf(marks, 4) });
  }

  #compare(store: Loads, keys: readonly Key[], when: string): void {
    visitLoaded(store, keys, (key, found) => {
      const held = this.#durable.get(key);
      if (held === undefined || found.corrupt) return;
      const shown = highestOf(key, found);
      if (!this.#explains(key, held, shown))
        this.#report(key, `has ${describeRecord(shown)} ${when}, and had ${describeRecord(held)}`);
      else if (shown?.head?.chosen === false && shown.head.baseHash !== ABSENT_HASH && found.slots < 2)
        this.#report(key, `lacks the chosen entry below ${describeRecord(shown)} ${when}`);
    });
  }

  /** The store can show changes whose batches it has not reported yet. */
  #explains(key: Key, held: Recorded, shown: Recorded | undefined): boolean {
    const changes = this.#pending.get(key) ?? [];
    if (changes.length === 0) return shown?.position === held.position && keeps(shown, held);
    if (shown !== undefined && keeps(shown, held)) return true;
    return changes.some((one) => (one.kind === "drop" ? one.through >= held.position : isVoid(held, one.record)));
  }

  #checkImport(store: Loads, namespace: number, slots: Import): void {
    const group = this.#parts.slots.groupIn(namespace);
    if (group === undefined || slots.followsLoss || this.#parts.mayHaveLost()) return;
    for (const [name, position] of this.#parts.live.inheritedBy(group.number, slots)) {
      const key = inStore(namespace, name);
      // A slot can have moved on before a late replica imports it.
      if (this.#parts.slots.voterOf(key) === undefined) continue;
      const shown = highestOf(key, loadKey(store, key));
      if ((shown?.position ?? 0) >= position) this.#parts.count("imported key");
      else this.#report(key, `takes a slot over with ${describeRecord(shown)}, although ${position} is chosen`);
    }
  }

  #report(key: Key, text: string): void {
    this.#parts.report(`${JSON.stringify(keyInNamespace(key))} in namespace ${namespaceOf(key)}: it ${text}`);
  }
}

function highestOf(key: Key, found: LoadedKey): Recorded | undefined {
  if (found.slots === 0 || found.corrupt) return undefined;
  const { position, header } = newestRecord(found);
  return recordOf(key, position, header);
}
