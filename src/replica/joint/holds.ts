/** The life of a commit's keys at one replica: they are held, get their new entries after the verdict, and are released (J2, J5). */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { heldState } from "../../codec/key-records.ts";
import { type Commit, mayWrite, type Part } from "../../codec/joint.ts";
import { headOf } from "../../codec/record.ts";
import type { Entry } from "../../paxos/entry.ts";
import { takeStored } from "../../paxos/learner.ts";
import { emptyPLog, type PLog } from "../../paxos/plog.ts";
import { loadKey, newestRecord } from "../../storage/loaded-key.ts";
import { ELSEWHERE } from "../gate/slot-states.ts";
import type { HeldKey, HeldKeys } from "./held-keys.ts";
import type { JointHost } from "./host.ts";
import type { KeyView, KeyViews } from "./key-views.ts";

export interface Hold {
  readonly commit: Commit;
  /** Those of the commit, until a verdict puts its intents in their place (G2). */
  parts: readonly Part[];
  /** Later holds have higher numbers. */
  readonly number: number;
  /** For each part. */
  readonly keys: readonly HeldKey[];
  readonly views: readonly KeyView[];
  /** It is from before the start, so other holds can have changed its keys since `views` were taken. */
  readonly isRestored: boolean;
  /** Called when the keys are free, and their entries are durable. */
  readonly onEnded: () => void;
}

export interface Change {
  readonly key: Key;
  readonly before: Entry;
  readonly entry: Entry;
}

export class Holds {
  readonly #host: JointHost;
  readonly #keys: HeldKeys;
  readonly #views: KeyViews;
  /** The holds that have not ended, the oldest first. */
  #open = new Set<Hold>();
  /** Released holds, with the last batch that they depend on. */
  #saving: { readonly hold: Hold; readonly token: number }[] = [];
  #lastToken = 0;
  #waiters: { readonly number: number; readonly done: () => void }[] = [];
  #lastNumber = 0;
  /** The size of the commits whose entries are not written yet. */
  bytes = 0;

  constructor(host: JointHost, keys: HeldKeys, views: KeyViews) {
    this.#host = host;
    this.#keys = keys;
    this.#views = views;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** `views`: the states of its keys, or null for a commit that was held before the start. */
  begin(commit: Commit, views: readonly KeyView[] | null, onEnded: () => void): Hold {
    const { ranges, keys: host } = this.#host;
    const keys = commit.parts.map((part, at) => {
      const held = this.#keys.hold(commit, part);
      held.isAwaited ||= views?.[at]?.instance !== undefined;
      if (mayWrite(commit, part)) {
        ranges.databases.onRecord(part.key);
        host.onHeld(part.key);
      }
      return held;
    });
    const number = ++this.#lastNumber;
    const isRestored = views === null;
    const hold = {
      commit,
      parts: commit.parts,
      number,
      keys,
      views: views ?? this.#views.of(commit.parts, "outlines"),
      isRestored,
      onEnded,
    };
    this.#open.add(hold);
    this.bytes += commit.bytes.length;
    return hold;
  }

  /**
   * Only a hold from before the start can meet a freeze, because a replica does not freeze beside a hold (J2, F19). Without
   * a map, its keys may also have left the group.
   */
  waitsForFreeze({ isRestored, views }: Hold): boolean {
    const { records, slots } = this.#host;
    return isRestored && !(slots.areKnown && views.every(({ key, range }) => records.takes(key, range)));
  }

  /** Writes the new entries as chosen, and releases the keys. */
  commit(hold: Hold): void {
    const { records } = this.#host;
    const changes = this.write(hold, () => records.submitIfLarge());
    if (changes.length > 0) records.onOwnRecord(0, this.#waiters.length > 0);
    this.release(hold, changes);
  }

  /** Adds the entries to the open batch. Until `release`, nobody sees them. */
  write(hold: Hold, afterEach: () => void): Change[] {
    const { slots, records, batches, context } = this.#host;
    const views = hold.isRestored ? this.#views.of(hold.commit.parts, "outlines") : hold.views;
    const changes: Change[] = [];
    for (let at = 0; at < views.length; at++) {
      const view = views[at] as KeyView;
      const held = hold.keys[at] as HeldKey;
      const { key } = view;
      const entry = hold.parts[at]?.entry ?? null;
      const plog = entry === null ? null : (view.plog ?? this.#fromHeaders(view));
      // A repair brings the entry of a key without a vote.
      if (entry === null || plog === null || plog.learner || entry.position <= plog.chosen.position) continue;
      if (slots.stateOf(key) === ELSEWHERE) continue;
      records.writeChosen(key, view.range, entry, plog);
      this.#lastToken = batches.nextToken;
      if (context.replicas > 1) held.unsaved = { entry, rights: plog };
      changes.push({ key, before: plog.chosen, entry });
      afterEach();
    }
    return changes;
  }

  /** After a start, the cache is empty. What `write` needs of a key is also in the header of its newest record. */
  #fromHeaders({ key, range }: KeyView): PLog | null {
    const { context, ranges } = this.#host;
    const found = loadKey(this.#keys, key);
    if (found.corrupt) return null;
    const { position, header } = newestRecord(found);
    const absent = ranges.absentAs(key, range);
    const [head, state] = [
      headOf(header, context.replicas),
      heldState(position, header, context, () => absent.position),
    ];
    if (head === null || state === null) return null;
    const { learner, loss, chosenPosition } = state;
    return { ...emptyPLog({ ...absent, position: chosenPosition }), learner, loss, votesFrom: head.votesFrom };
  }

  release(hold: Hold, changes: readonly Change[] = []): void {
    const { keys } = this.#host;
    const awaited = hold.keys.filter((held) => this.#keys.release(held, hold.commit)).map(({ key }) => key);
    this.bytes -= hold.commit.bytes.length;
    for (const { key, entry } of changes) {
      const instance = keys.instanceOf(key);
      if (instance !== undefined) takeStored(instance, entry);
    }
    if (awaited.length > 0) keys.onReleased(awaited);
    this.#saving.push({ hold, token: this.#lastToken });
    // All entries are in place before a listener learns of the first one.
    for (const { key, before, entry } of changes)
      if (before.version !== entry.version) keys.onChange(key, before, entry);
    this.onDurable();
  }

  onDurable(): void {
    const { batches } = this.#host;
    if (this.#saving.length === 0) return;
    const { endedThrough } = batches;
    while ((this.#saving[0]?.token ?? Infinity) <= endedThrough) {
      const hold = this.#saving.shift()?.hold;
      if (hold !== undefined) this.#end(hold);
    }
    const [oldest] = this.#open;
    while ((this.#waiters[0]?.number ?? Infinity) < (oldest?.number ?? Infinity)) this.#waiters.shift()?.done();
  }

  #end(hold: Hold): void {
    const { keys, parts } = hold;
    for (let at = 0; at < keys.length; at++) {
      const entry = parts[at]?.entry ?? null;
      if (entry !== null) this.#keys.onSaved(keys[at] as HeldKey, entry);
    }
    const wasOpen = this.#open.delete(hold);
    assert(wasOpen, "a hold ends once");
    if (this.#open.size === 0) this.#open = new Set(); // see TransientMap
    hold.onEnded();
  }

  /** Calls `done` when all present holds have ended. Then the store shows each commit for which this replica has voted so far. */
  whenEnded(done: () => void): void {
    if (this.#open.size === 0) done();
    else this.#waiters.push({ number: this.#lastNumber, done });
  }

  stopWaiting(done: () => void): void {
    this.#waiters = this.#waiters.filter((waiter) => waiter.done !== done);
  }

  /** True if a hold has not ended whose key is wanted. */
  some(isWanted: (key: Key, range: number) => boolean): boolean {
    for (const { views } of this.#open) for (const { key, range } of views) if (isWanted(key, range)) return true;
    return false;
  }

  /** The keys that the holds change. */
  changedKeys(): Key[] {
    return [...this.#open].flatMap(({ commit }) =>
      commit.parts.flatMap((part) => (mayWrite(commit, part) ? part.key : [])),
    );
  }

  /** The replica stops, or has lost all state. */
  clear(): void {
    this.#open = new Set();
    this.#saving = [];
    this.bytes = 0;
    this.#keys.clear();
    for (const { done } of this.#waiters.splice(0)) this.#host.clock.defer(done);
  }
}
