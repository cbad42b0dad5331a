/**
 * Stores the node's identity as a record of its own store. Each change writes the record again, one position higher,
 * and counts only when that is durable (P29). identity.ts defines the content.
 */
import { type Key, nodeKey } from "../../base/key.ts";
import { HEADER_BYTES, type Store, type StoreStatus } from "../../storage/store.ts";
import { Saves } from "../common/local-records.ts";
import { encodeIdentity, type Identity } from "./identity.ts";

/**
 * The identity is stored twice, in separate runs, so that damage to one run does not lose it. The second record is
 * written after the first.
 */
export const IDENTITY_KEYS = [nodeKey("identity"), nodeKey("identity-copy")] as const;

/** Byte 0 is the record's class. It marks the record as no user key. */
const HEADER = new Uint8Array(HEADER_BYTES);

export class IdentityRecord {
  readonly #store: Store;
  readonly #identity: Identity;
  readonly #saves = new Saves();
  #position: number;
  /** Position of the second record. */
  #copied = 0;
  /** These may be damaged. Each is deleted only with its own next record, so that a crash never leaves neither. */
  readonly #damaged: Set<Key>;

  /** `position`: of the newest readable record on disk, 0 = none. */
  constructor(store: Store, identity: Identity, position: number, isDamaged: boolean) {
    this.#store = store;
    this.#identity = identity;
    this.#position = position;
    this.#damaged = new Set(isDamaged ? IDENTITY_KEYS : []);
  }

  /** Adds the identity to the batch that will have `token`. `done` is called when the record is durable, or never. */
  put(token: number, done: () => void): void {
    this.#position++;
    this.#write(IDENTITY_KEYS[0]);
    this.#saves.add(token, done);
  }

  #write(key: Key): void {
    if (this.#damaged.delete(key)) this.#store.drop(key);
    this.#store.put(key, this.#position, this.#position, HEADER, encodeIdentity(this.#identity));
  }

  /** Adds the second record if the first is durable and no newer one is pending. Returns true if it did. */
  putCopy(): boolean {
    const isDue = this.#copied < this.#position && this.#saves.oldest === undefined;
    if (isDue) {
      this.#copied = this.#position;
      this.#write(IDENTITY_KEYS[1]);
    }
    return isDue;
  }

  /** A batch ended with `status`, and all batches up to `through` are complete. */
  onDurable(through: number, status: StoreStatus): void {
    this.#saves.end(0, through, status);
  }
}
