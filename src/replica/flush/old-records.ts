/**
 * Deletes the records that a flush has outdated, without any message (E6). The store hides them, and the first load of
 * such a key deletes it, so the walks here only have to load keys. A deletion names the horizon, and spares newer records.
 */
import { assert } from "../../base/assert.ts";
import type { Account } from "../../base/budget.ts";
import { databaseNamespace, type Key } from "../../base/key.ts";
import { headOf, isChosenTombstone, kindOf } from "../../codec/record.ts";
import type { Context } from "../../paxos/context.ts";
import { decodeEntry } from "../../paxos/entry.ts";
import { nextSelected } from "../../storage/bulk.ts";
import type { HiddenRecords, LoadedKey, Store } from "../../storage/store.ts";
import { RANKS } from "../../values/key-lists.ts";
import type { Database, Databases } from "../gate/databases.ts";
import type { TurnLoop } from "../loop/turn.ts";

const MOST_KEYS = 1024;
const KEYS_BESIDE_CLIENTS = 256;
const KEYS_WITHOUT_SPACE = 64;
/** The estimate for what a deleted key costs after its step: its report to listeners, and its record (B5). */
const LATER_US = 3;

export interface OldRecordsParts {
  readonly context: Context;
  readonly store: Store;
  readonly databases: Databases;
  readonly turns: TurnLoop;
  readonly account: Account;
}

type Walk = Generator<void, void, undefined>;

export class OldRecords implements HiddenRecords {
  readonly #parts: OldRecordsParts;
  readonly #loaded: LoadedKey[] = [];
  /** Keys whose deletion is not durable yet, with its batch. The store still shows them, but listeners were told. */
  readonly #dropping = new Map<Key, number>();
  /** By database, the horizon up to which no outdated key is among the names of the store. */
  readonly #unnamed = new Map<Database, number>();
  /** By database, where the walk over its names continues. */
  readonly #nextRanks = new Map<Database, number>();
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
    this.#nextRanks.delete(database);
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
    for (const database of databases.all) if (this.hasNames(database)) this.#stepNames(database);
    if (this.#nextRanks.size > 0 || !account.mayWork()) return;
    const walk = (this.#tombstoneWalk ??= this.#walkTombstones());
    this.#step(() => {
      if (walk.next().done === true) this.#tombstoneWalk = null;
    });
  }

  /** A batch of deletions alone may take space that no other one gets (D12). The next step waits until it is durable. */
  #step(work: () => void): void {
    const { turns, account } = this.#parts;
    account.run(() => turns.putApart(work));
    this.#awaitedToken = turns.nextToken - 1;
  }

  /** The first step needs no budget, so the flush of a small database is a command like any other. */
  #stepNames(database: Database): void {
    const { store, account } = this.#parts;
    const from = this.#nextRanks.get(database) ?? 0;
    if (from >= RANKS) {
      this.#nextRanks.delete(database);
      this.#unnamed.set(database, database.absent.position);
      return;
    }
    if (from > 0 && !account.mayWork()) return;
    const count = Math.min(this.#mostKeys(), from > 0 && account.hasClients ? KEYS_BESIDE_CLIENTS : Infinity);
    this.#step(() => {
      const { keys, facts, next } = store.bulk.listNames(databaseNamespace(database.number), from, count);
      const roots = keys.filter((_, at) => facts[3 * at + 2] !== 0);
      store.load([...roots, ...keys.filter((_, at) => facts[3 * at + 2] === 0)], this.#loaded, roots.length);
      account.spend(keys.length * LATER_US);
      this.#nextRanks.set(database, next);
    });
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
      assert(horizon <= database.absent.position, "only a horizon in force is cleared");
      database.cleared = horizon;
      databases.save(database);
    }
    if (!this.isWorking) store.hide?.(null);
  }

  #mostKeys(): number {
    return this.#parts.account.stepOf(this.#parts.store.isOutOfSpace() ? KEYS_WITHOUT_SPACE : MOST_KEYS);
  }
}
