/** Names for new pages. No name is used twice, so any copy of a page is right (C15). */
import { assert } from "../../base/assert.ts";
import { slotOfName } from "../../base/hash-slot.ts";
import { type Key, pageKey, rawKey } from "../../base/key.ts";
import { toBytes, toByteString, varint } from "./byte-string.ts";

export const PAGE_SEED_BYTES = 12;

/** A name to keep for long. A decoded name is a slice of its parent, and would keep the whole parent in memory. */
export function copyOfName(name: Key): Key {
  return rawKey(toByteString(toBytes(name)));
}

export class PageNames {
  readonly #seed: string;
  #counter = 0;

  /** `seed` must be random, or come from `fork`. It is never used for a second instance. */
  constructor(seed: Uint8Array | string) {
    assert(seed.length >= PAGE_SEED_BYTES, "page names have 96 random bits");
    this.#seed = typeof seed === "string" ? seed : toByteString(seed);
  }

  next(owner: Key): Key {
    return pageKey(slotOfName(owner), this.fork());
  }

  /** A seed for another instance, such as one in another thread. Their names never collide. */
  fork(): string {
    return this.#seed + varint(this.#counter++);
  }
}
