/**
 * Makes the backup of a store one moment. It notes the keys that are written during the copy, and reads them again in
 * rounds. The last round has the gate, so no write follows it.
 */
import { inLots, shareWork } from "../backup/cluster/share-work.ts";
import { SpooledMap } from "../backup/spooled-map.ts";
import type { Key } from "../base/key.ts";
import { nextTurn } from "../storage/real-timers.ts";
import type { PresentView } from "./views.ts";

/** Writes wait for a round of so many keys, or for one that is not much smaller than the one before. */
const FEW_KEYS = 256;
const SHRINKING = 0.7;
const KEYS_AT_ONCE = 512;
const READS_AT_ONCE = 32;

export class StoreCorrections {
  /** By key, what `read` has returned last. */
  readonly items: SpooledMap;
  /** The keys of a commit that a failed disk has left unfinished. */
  torn = 0;
  readonly #present: PresentView;
  readonly #directory: string;
  #noted: SpooledMap;
  #failure: { readonly error: unknown } | null = null;

  /** `directory` gets temporary files. */
  constructor(present: PresentView, directory: string) {
    this.#present = present;
    this.#directory = directory;
    this.items = new SpooledMap(directory);
    this.#noted = new SpooledMap(directory);
  }

  /** Call it before the first key is read. */
  begin(): Promise<void> {
    return this.#atRest(() => void this.#present.writer.watchers.add(this.#note));
  }

  /** Call it after the last key was read. `read` returns the item of a key. */
  async settle(read: (key: Key) => Promise<Uint8Array>): Promise<void> {
    for (let before = Infinity; this.#noted.size > FEW_KEYS && this.#noted.size < before * SHRINKING;) {
      before = this.#noted.size;
      // A key is noted before the engine has its write.
      await this.#readAll(await this.#atRest(() => this.#take()), read);
    }
    await this.#atRest(async () => {
      this.#present.writer.watchers.delete(this.#note);
      this.torn = this.#present.committing?.keys.size ?? 0;
      await this.#readAll(this.#take(), read);
    });
  }

  close(): void {
    this.#present.writer.watchers.delete(this.#note);
    this.#noted.close();
    this.items.close();
  }

  /** A full disk of the backup must not fail the write. */
  readonly #note = (key: Key): void => {
    try {
      if (this.#failure === null) this.#noted.add(key);
    } catch (error) {
      this.#failure = { error };
    }
  };

  #take(): SpooledMap {
    if (this.#failure !== null) throw this.#failure.error;
    const noted = this.#noted;
    this.#noted = new SpooledMap(this.#directory);
    return noted;
  }

  #atRest<T>(run: () => Promise<T> | T): Promise<T> {
    const { gate, turn } = this.#present.writer;
    return turn.call(() =>
      gate.exclusive(async () => {
        await turn.settled();
        return run();
      }),
    );
  }

  async #readAll(keys: SpooledMap, read: (key: Key) => Promise<Uint8Array>): Promise<void> {
    const correct = async (key: Key): Promise<void> => this.items.set(key, await read(key));
    try {
      for (const lot of inLots(keys.keys(), KEYS_AT_ONCE)) {
        await this.#present.writer.turn.call(() => shareWork(lot, READS_AT_ONCE, correct));
        await nextTurn();
      }
    } finally {
      keys.close();
    }
  }
}
