/**
 * Deletes the records that a flush has outdated, without any message (E6). The store hides them, and the first load of
 * such a key deletes it, so the walks here only have to load keys. A deletion names the horizon, and spares newer records.
 */
import type { Account } from "../../base/budget.js";
import { databaseNamespace, type Key } from "../../base/key.js";
import { headOf, isChosenTombstone, kindOf } from "../../codec/record.js";
import type { Context } from "../../paxos/context.js";
import { decodeEntry } from "../../paxos/entry.js";
import { nextSelected } from "../../storage/bulk.js";
import type { HiddenRecords, LoadedKey, Store } from "../../storage/store.js";
import { RANKS } from "../../values/key-lists.js";
import type { Database, Databases } from "../gate/databases.js";
import type { TurnLoop } from "../loop/turn.js";

const MOST_KEYS = 1024;
const LEAST_KEYS = 64;
/** The estimate for the deletion of a key (B5). */
const DROP_US = 4;

export interface OldRecordsParts {
  readonly context: Context;
  readonly store: Store;
  readonly databases: Databases;
  readonly turns: TurnLoop;
  readonly account: Account;
}

/** Each step begins when the deletions of the last one are durable. */
type Walk = Generator<void, void, undefined>;

export class OldRecords implements HiddenRecords {
  readonly #parts: OldRecordsParts;
  readonly #loaded: LoadedKey[] = [];
  /** Keys whose deletion is not durable yet, with its batch. The store still shows them, but listeners were told. */
  readonly #dropping = new Map<Key, number>();
  /** By database, the horizon up to which no outdated key is among the names of the store. */
  readonly #unnamed = new Map<Database, number>();
  readonly #nameWalks = new Map<Database, Walk>();
  #tombstoneWalk: Walk | null = null;
  #isSearching = false;
  #awaitedToken = 0;

  constructor(parts: OldRecordsParts) {
    this.#parts = parts;
    if (this.isWorking) parts.store.hide?.(this);
  }

  get isWorking(): boolean {
    return this.#parts.databases.all.some(({ absent, cleared }) => cleared < absent.position);
  }

  /** True while lists and counts of the store may show keys that a flush has removed. */
  hasNames(database: Database): boolean {
    return (this.#unnamed.get(database) ?? database.cleared) < database.absent.position;
  }

  /** A higher horizon is in force. The keys with an instance get no load before their next record. */
  onHorizon(database: Database, inMemory: readonly Key[]): void {
    this.#parts.store.hide?.(this);
    this.#nameWalks.delete(database);
    this.#parts.store.load(inMemory, this.#loaded);
  }

  /** A record that shows a lack of votes above the horizon is left to the repair (P31). */
  isHidden(key: Key, position: number, header: Uint8Array): boolean {
    const { databases, context } = this.#parts;
    if (this.#isSearching || !databases.isFlushed(key, position)) return false;
    const head = headOf(header, context.replicas);
    return head !== null && !head.learner && head.votesFrom <= databases.absentAs(key).position + 1;
  }

  onHidden(key: Key, header: Uint8Array, value: Uint8Array | null): void {
    const { turns, databases, context } = this.#parts;
    // After its batch has ended, the record is a newer one, which a further flush has outdated.
    const earlier = this.#dropping.get(key);
    if (earlier !== undefined && !turns.hasEnded(earlier)) return;
    turns.records.dropThrough(key, databases.absentAs(key).position);
    this.#dropping.set(key, turns.nextToken);
    turns.schedule();
    if (isChosenTombstone(header)) return;
    // The sweep finds the pages of the other roots.
    const isOwnRoot = kindOf(header) !== "string" && headOf(header, context.replicas)?.leader === context.self;
    const root = isOwnRoot && value !== null ? decodeEntry(value.slice()) : null;
    turns.reportFlushed(key, databases.absentAs(key).version, root?.value ?? null);
  }

  advance(): void {
    const { turns, databases, account } = this.#parts;
    if (turns.endedThrough < this.#awaitedToken) return;
    for (const [key, token] of this.#dropping) if (turns.hasEnded(token)) this.#dropping.delete(key);
    if (!this.isWorking) return;
    // A batch of deletions alone may take space that no other one gets (D12).
    turns.putApart(() => {
      for (const database of databases.all) if (this.hasNames(database)) this.#stepNames(database);
      if (this.#nameWalks.size > 0 || !account.mayWork()) return;
      const walk = (this.#tombstoneWalk ??= this.#walkTombstones());
      account.run(() => {
        if (walk.next().done === true) this.#tombstoneWalk = null;
      });
    });
    this.#awaitedToken = turns.nextToken - 1;
  }

  /** The first step and the last one need no budget, so the flush of a small database is a command like any other. */
  #stepNames(database: Database): void {
    const walk = this.#nameWalks.get(database) ?? this.#walkNames(database);
    this.#nameWalks.set(database, walk);
    if (walk.next().done === true) this.#nameWalks.delete(database);
  }

  *#walkNames(database: Database): Walk {
    const { store, account } = this.#parts;
    const horizon = database.absent.position;
    for (let from = 0; from < RANKS; yield) {
      const most = this.#mostKeys();
      const count = from === 0 ? most : account.portion(DROP_US, LEAST_KEYS, most);
      if (count === 0) continue;
      const { keys, facts, next } = store.bulk.listNames(databaseNamespace(database.number), from, count);
      const roots = keys.filter((_, at) => facts[3 * at + 2] !== 0);
      store.load([...roots, ...keys.filter((_, at) => facts[3 * at + 2] === 0)], this.#loaded, roots.length);
      account.spend(keys.length * DROP_US);
      from = next;
    }
    this.#unnamed.set(database, horizon);
  }

  *#walkTombstones(): Walk {
    const { store, databases } = this.#parts;
    const horizons = databases.all.map(({ absent }) => absent.position);
    let valuelessIn = 0;
    for (const { number, cleared, absent } of databases.all) if (cleared < absent.position) valuelessIn |= 1 << number;
    for (const cursor = store.beginIteration(); !cursor.done; yield) {
      this.#isSearching = true;
      const keys = nextSelected(store, cursor, this.#mostKeys(), { valuelessIn });
      this.#isSearching = false;
      store.load(keys, this.#loaded, 0);
    }
    for (const database of databases.all) {
      const horizon = horizons[database.number] ?? 0;
      if (horizon <= database.cleared) continue;
      database.cleared = horizon;
      databases.save(database);
    }
    if (!this.isWorking) store.hide?.(null);
  }

  #mostKeys(): number {
    return this.#parts.account.stepOf(this.#parts.store.isOutOfSpace() ? LEAST_KEYS : MOST_KEYS);
  }
}
