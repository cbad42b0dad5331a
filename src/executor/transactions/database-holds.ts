/** While a flush holds a database, new commits on its keys wait here. Those under way can end meanwhile (E2). */
import { databaseOf, type Key } from "../../base/key.ts";
import type { Branch } from "./commits.ts";

function maskOf(databases: Iterable<number>): number {
  let mask = 0;
  for (const database of databases) mask |= 1 << database;
  return mask;
}

/** One bit for each database of the keys. The bit of other keys is that of no database. */
export function databasesOf(branches: readonly Branch[]): number {
  let mask = 0;
  for (const { key } of branches) mask |= 1 << databaseOf(key);
  return mask;
}

export class DatabaseHolds {
  #held = 0;
  readonly #waiting: (() => void)[] = [];
  /** The number of commits under way, by their databases. */
  readonly #open = new Map<number, number>();

  /** From now on, exactly these databases are held. */
  set(databases: ReadonlySet<number>): void {
    const before = this.#held;
    this.#held = maskOf(databases);
    if ((before & ~this.#held) !== 0) for (const retry of this.#waiting.splice(0)) retry();
  }

  isHeld(mask: number): boolean {
    return (mask & this.#held) !== 0;
  }

  heldAmong(keys: readonly Key[]): readonly Key[] {
    return this.#held === 0 ? [] : keys.filter((key) => this.isHeld(1 << databaseOf(key)));
  }

  /** Calls `retry` when some database is free again. */
  wait(retry: () => void): void {
    this.#waiting.push(retry);
  }

  count(mask: number, change: 1 | -1): void {
    this.#open.set(mask, (this.#open.get(mask) ?? 0) + change);
  }

  hasCommitsIn(databases: readonly number[]): boolean {
    const wanted = maskOf(databases);
    return [...this.#open].some(([mask, commits]) => commits > 0 && (mask & wanted) !== 0);
  }
}
