/** Reads the identity from the disk, before the node exists. It has two records, and the newer readable one counts. */
import type { Key } from "../../base/key.ts";
import { loadKey, newestRecord } from "../../storage/loaded-key.ts";
import type { Store, StoreSink } from "../../storage/store.ts";
import { IDENTITY_KEYS } from "./identity-record.ts";

/** The identity record of the disk; `record` is null on a new one. */
export interface FoundIdentity {
  readonly record: Uint8Array | null;
  readonly position: number;
  /** One of the two records is damaged. */
  readonly isDamaged: boolean;
}

/** Forwards the store's events to `target`. */
interface Relay {
  target: StoreSink | null;
}

interface Place {
  readonly key: Key;
  readonly position: number;
  readonly value: Uint8Array | null;
}

export function readIdentity(store: Store, relay: Relay, done: (found: FoundIdentity) => void): void {
  let isDamaged = false;
  const places: Place[] = [];
  for (const key of IDENTITY_KEYS) {
    const found = loadKey(store, key);
    if (found.corrupt) isDamaged = true;
    else if (found.slots > 0) {
      const { position, value } = newestRecord(found);
      places.push({ key, position, value });
    }
  }
  places.sort((a, b) => b.position - a.position);
  const next = (): void => {
    const place = places.shift();
    if (place === undefined) {
      done({ record: null, position: 0, isDamaged });
      return;
    }
    const { key, position, value } = place;
    if (value !== null) {
      done({ record: value, position, isDamaged });
      return;
    }
    readValue(store, relay, key, position, (bytes) => {
      if (bytes !== null) done({ record: bytes, position, isDamaged });
      else {
        isDamaged = true;
        next();
      }
    });
  };
  next();
}

/** Reads the value of one record from the disk. `done` gets null if it is unreadable. */
export function readValue(
  store: Store,
  relay: Relay,
  key: Key,
  position: number,
  done: (value: Uint8Array | null) => void,
): void {
  relay.target = {
    onDurable: () => undefined,
    onFailed: () => undefined,
    onDamaged: () => undefined,
    onRead: (_tag, status, bytes) => {
      relay.target = null;
      done(status === "ok" ? bytes : null);
    },
  };
  store.read(0, key, position);
  store.submit();
}
