/**
 * The primary keys of commits by shares (G4). They are hidden keys of this process, so no client competes for them. The node
 * knows the stamp of each from its last commit, and the next commit there drops the record of that one. So a busy node needs
 * neither a read nor a write of its own for them.
 */
import { slotOfName } from "../../base/hash-slot.ts";
import { type Key, pageKey } from "../../base/key.ts";
import type { KeyState } from "../../values/content.ts";
import { IDLE_PRIMARY_TICKS } from "../tuning.ts";
import type { FinishedRecords } from "./finished-records.ts";
import type { TransactionHost } from "./host.ts";

/** It stands where the name of a page has 12 random bytes. */
const PRIMARY = "primary of: ";

export interface PrimaryKey {
  readonly key: Key;
  readonly base: KeyState;
}

/** A key that no transaction uses. */
interface Free {
  readonly key: Key;
  /** The finished transaction whose record it has. Null: its state is unknown. */
  last: { readonly id: string; readonly state: KeyState; readonly tick: number } | null;
}

export class PrimaryKeys {
  readonly #host: TransactionHost;
  readonly #finished: FinishedRecords;
  /** By group, the most recently used one last. */
  readonly #free = new Map<number, Free[]>();
  #count = 0;
  #isWaiting = false;

  constructor(host: TransactionHost, finished: FinishedRecords) {
    this.#host = host;
    this.#finished = finished;
  }

  /** Takes a key in the group of `neighbour`. Null: that group does not answer. `done` may be called at once. */
  take(neighbour: Key, done: (primary: PrimaryKey | null) => void): void {
    const host = this.#host;
    const group = host.groupOf(neighbour);
    const free = this.#free.get(group)?.pop();
    const hasMoved = free !== undefined && host.groupOf(free.key) !== group;
    const { key, last } = free === undefined || hasMoved ? this.#newKey(neighbour) : free;
    if (last !== null) {
      this.#finished.add(key, last.id);
      done({ key, base: last.state });
      return;
    }
    host.read(key, "strong", (found) =>
      done(
        found.status === "ok" ? { key, base: { content: null, stamp: found.stamp, position: found.position } } : null,
      ),
    );
  }

  #newKey(neighbour: Key): Free {
    const name = PRIMARY + this.#host.name + (++this.#count).toString(36);
    return { key: pageKey(slotOfName(neighbour), name), last: null };
  }

  /** The transaction has committed, and nobody needs its record any more. `state`: that of the key, if it is known. */
  onFinished(key: Key, id: string, state: KeyState | null): void {
    if (state === null) this.#finished.add(key, id);
    this.#add({ key, last: state && { id, state, tick: this.#host.clock.tick() } });
    this.#watch();
  }

  /** The transaction can never commit. A barrier may have changed the key (T7). */
  onAborted(key: Key): void {
    this.#add({ key, last: null });
  }

  #add(free: Free): void {
    const group = this.#host.groupOf(free.key);
    const all = this.#free.get(group);
    if (all === undefined) this.#free.set(group, [free]);
    else all.push(free);
  }

  /** An idle key loses its record. Then a collection can raise its stamp, so its next transaction reads it again. */
  #watch(): void {
    const { clock } = this.#host;
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    clock.after(IDLE_PRIMARY_TICKS, () => {
      this.#isWaiting = false;
      for (const free of [...this.#free.values()].flat()) {
        if (free.last === null) continue;
        if (clock.tick() - free.last.tick < IDLE_PRIMARY_TICKS) this.#watch();
        else {
          this.#finished.drop(free.key, [free.last.id]);
          free.last = null;
        }
      }
    });
  }
}
