/**
 * Finds and deletes extra keys: those of the selection that the cluster has and the backup lacks. A key that has expired in
 * the backup counts as lacking. A lock of the library is never extra, because its holder relies on it (K5).
 */
import { tmpdir } from "node:os";
import { databaseKey, type Key } from "../../base/key.ts";
import type { KeyValue } from "../../codec/key-value.ts";
import { RANKS } from "../../values/key-lists.ts";
import { type AskGroup, MOST_NAMES } from "../cluster/calls.ts";
import { readKeys } from "../cluster/key-copies.ts";
import { isLock } from "../saved-keys.ts";
import { SpooledMap } from "../spooled-map.ts";
import { isExpired, type KeyAccess, type Place } from "./key-writer.ts";
import type { Selection } from "./selection.ts";
import type { SavedState } from "./source.ts";

export type ExtraKey = Pick<KeyValue, "database" | "key" | "version">;

export interface ExtraKeysTarget {
  readonly keys: Pick<KeyAccess, "job">;
  readonly ask: AskGroup;
  nowMs(): number;
}

export class ExtraKeys {
  readonly #target: ExtraKeysTarget;
  readonly #saved: SavedState;
  readonly #selection: Selection;
  /** The expiry time of each selected key of the backup, as text. It is filled only if the cluster has a selected key. */
  readonly #expiries = new SpooledMap(tmpdir());
  #isFilled = false;

  /** `saved` must be verified and loaded before the first call. */
  constructor(target: ExtraKeysTarget, saved: SavedState, selection: Selection) {
    this.#target = target;
    this.#saved = saved;
    this.#selection = selection;
  }

  /** Passes on each extra key once, at most MOST_NAMES at a time. `onListed` gets the number of names of each page. */
  async each(take: (keys: readonly ExtraKey[]) => unknown, onListed: (count: number) => void): Promise<void> {
    for await (const names of this.#listed()) {
      onListed(names.length);
      if (names.length > 0 && !this.#isFilled) await this.#fill();
      const nowMs = this.#target.nowMs();
      const doubtful = names.filter((name) => {
        const expiryMs = this.#savedExpiry(name);
        return expiryMs === null || isExpired({ expiryMs }, nowMs);
      });
      for await (const found of readKeys(this.#target.ask, doubtful)) {
        const extra = found.filter((one) => this.#isExtra(one));
        if (extra.length > 0) await take(extra);
      }
    }
  }

  /** A key that has changed since `each` has read it stays. */
  async delete(keys: readonly ExtraKey[]): Promise<void> {
    const stamps = keys.map(({ version }) => version);
    await this.#target.ask({ call: "delete", job: this.#target.keys.job, keys: keys.map(nameOf), stamps });
  }

  close(): void {
    this.#expiries.close();
  }

  #isExtra(found: KeyValue): boolean {
    if (found.kind === "absent" || isLock(found) || !this.#selection.has(found)) return false;
    return found.expiryMs !== this.#savedExpiry(nameOf(found)); // with the saved time, it is expiring just now
  }

  #savedExpiry(name: Key): number | null {
    const text = this.#expiries.get(name);
    return text === undefined ? null : Number(Buffer.from(text).toString());
  }

  async #fill(): Promise<void> {
    await this.#saved.each((keys) => {
      for (const one of keys)
        if (this.#selection.has(one) && !isLock(one))
          this.#expiries.set(nameOf(one), Buffer.from(String(one.expiryMs)));
    });
    this.#isFilled = true;
  }

  async *#listed(): AsyncGenerator<readonly Key[]> {
    const { databases, prefixes, names } = this.#selection;
    for (const database of databases) {
      const named = [...names].map((name) => databaseKey(database, name));
      for (let at = 0; at < named.length; at += MOST_NAMES) yield named.slice(at, at + MOST_NAMES);
      for (const prefix of names.size > 0 ? [] : prefixes) {
        for (let from = 0; from < RANKS;) {
          const { keys, next } = await this.#target.ask({ call: "names", prefix: databaseKey(database, prefix), from });
          yield keys;
          from = Number(next);
        }
      }
    }
  }
}

function nameOf({ database, key }: Place): Key {
  return databaseKey(database, key);
}
